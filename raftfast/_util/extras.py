"""Imports the optional libraries that only some features need."""

import importlib.util
from typing import Any

from raftfast.errors import InputError

_PACKAGES = {"dask": "dask distributed", "python_calamine": "python-calamine"}
"""The packages to install for each library whose import name differs from its package names."""


def load(module: str, key: str | None = None) -> Any:
    """Import a module from an optional library. Raises InputError for `key` if it is missing."""
    try:
        return importlib.import_module(module)
    except ImportError:
        raise InputError(_needs(module.partition(".")[0]), key=key) from None


def check(library: str, path: str, key: str) -> None:
    """Raise InputError if the library needed to write `path` is not installed.

    Call this function before a long computation, so that the user does not lose its result.
    """
    if importlib.util.find_spec(library) is None:
        raise InputError(f"{path}: {_needs(library)}", key=key)


def _needs(library: str) -> str:
    return f"needs {library}: pip install {_PACKAGES.get(library, library)}"
