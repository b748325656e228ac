"""The libraries that only some features need."""

from __future__ import annotations

import importlib.util
from typing import Any

from ..errors import InputError

_EXTRAS = {
    "matplotlib": "plot",
    "pyarrow": "parquet",
    "dask": "dask",
    "python_calamine": "workbooks",
}


def load(module: str, key: str | None = None) -> Any:
    """Import a module of such a library. Raises InputError with `key` if it is missing."""
    try:
        return importlib.import_module(module)
    except ImportError:
        raise InputError(_needs(module.partition(".")[0]), key=key) from None


def check(library: str, path: str, key: str) -> None:
    """Raise InputError before the work if the library that writes `path` after it is missing."""
    if importlib.util.find_spec(library) is None:
        raise InputError(f"{path}: {_needs(library)}", key=key)


def _needs(library: str) -> str:
    package = f"'raftfast[{_EXTRAS[library]}]'" if library in _EXTRAS else library
    return f"needs {library}: pip install {package}"
