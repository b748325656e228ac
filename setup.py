"""Builds the compiled backend. pyproject.toml has the rest, and build_support/ the details."""

import os
import sys

from setuptools import setup

sys.path.insert(0, "")
from build_support.extensions import Build, extensions

setup(
    ext_modules=extensions(),
    cmdclass={"build_ext": Build},
    # Without the extra job, one of two cores would be idle while the last extension compiles.
    options={"build_ext": {"parallel": (os.cpu_count() or 1) + 1}},
)
