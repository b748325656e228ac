"""Builds the compiled backend. pyproject.toml has the rest, and build_support/ the details."""

import sys

from setuptools import setup

sys.path.insert(0, "")
from build_support.extensions import extensions
from build_support.reuse import BuildOnce

setup(
    ext_modules=extensions(),
    cmdclass={"build_ext": BuildOnce},
    options={"build_ext": {"parallel": 2}},
)
