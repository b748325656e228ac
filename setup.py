"""Builds the compiled backend. pyproject.toml has the rest, and build_support/ the details."""

import sys

from setuptools import setup

sys.path.insert(0, "")
from build_support.extensions import Build, extensions

setup(
    ext_modules=extensions(),
    cmdclass={"build_ext": Build},
    options={"build_ext": {"parallel": True}},
)
