"""Selects the backend: the compiled simulator if it was built, else the same code in Python."""

from __future__ import annotations

import importlib
import os
import warnings
from contextlib import suppress
from functools import cache
from typing import Any

from .errors import InputError, Notice

COMPILED = "compiled"
PYTHON = "python"

PORTABLE = "portable"
VECTOR_WIDTHS = {"avx512": 8, "avx2": 4, PORTABLE: 1}
"""The vector paths of lanes (core/shortcuts/lanes.py), fastest first, with their numbers of
lanes."""


@cache
def name() -> str:
    """ "compiled" or "python". The environment variable RAFTFAST_PURE=1 selects the latter.

    A `Notice` says once that the latter is slow, and how to get the other.
    """
    if not _is_set("RAFTFAST_PURE"):
        with suppress(ImportError):
            load(COMPILED)
            return COMPILED
    slow = "this is the interpreted backend, which is far slower than the compiled one"
    # Without the line of a module of raftfast, it is one line in Python, too.
    warnings.warn_explicit(f"{slow}; {_missing()}", Notice, __file__, 0)
    return PYTHON


def reason() -> str:
    """Why this backend was chosen, in one sentence."""
    return "the compiled extension is installed" if name() == COMPILED else _missing()


def _missing() -> str:
    if _is_set("RAFTFAST_PURE"):
        return "RAFTFAST_PURE is set; unset it to use that one"
    folder = os.path.dirname(__file__)
    return (
        f"there is no compiled extension in {folder}; with a C compiler, reinstall raftfast (in a "
        "clone: pip install -e .)"
    )


def simulates_every_event() -> bool:
    """Whether to take none of the shortcuts of the engine; results are the same.

    The environment variable RAFTFAST_EVERY_EVENT=1 asks for that, to test the shortcuts.
    """
    return _is_set("RAFTFAST_EVERY_EVENT")


def _is_set(variable: str) -> bool:
    return os.environ.get(variable, "") not in ("", "0")


def load(backend: str | None = None) -> Any:
    """Import the module with the simulator's classes, such as `Ensemble`; by default of `name()`.

    Both backends can be loaded in one process. Raises ImportError if the compiled one is missing.
    """
    package = "core" if (backend or name()) == PYTHON else "_compiled"
    return importlib.import_module(f"raftfast.{package}.simulator")


def vector_path(backend: str | None = None) -> str:
    """Return the name of the path in VECTOR_WIDTHS that lanes take with a backend.

    That is the fastest of `vector_paths`. The environment variable RAFTFAST_VECTORS names the
    fastest path that may be taken; InputError is raised if it names none.
    """
    names = [*VECTOR_WIDTHS]
    limit = os.environ.get("RAFTFAST_VECTORS") or names[0]
    if limit not in names:
        raise InputError(f"{limit!r}: must be one of {', '.join(names)}", key="RAFTFAST_VECTORS")
    return next(path for path in names[names.index(limit) :] if _has_path(backend or name(), path))


def vector_paths(backend: str | None = None) -> list[str]:
    """Return the paths that were built for a backend and that this processor can run."""
    return [path for path in VECTOR_WIDTHS if _has_path(backend or name(), path)]


@cache
def _has_path(backend: str, path: str) -> bool:
    if path == PORTABLE:
        return True
    # Importing a module for another processor would end the process.
    if backend == PYTHON or not load(COMPILED).runs_width(VECTOR_WIDTHS[path]):
        return False
    try:
        module = importlib.import_module(f"raftfast._compiled.{path}")
    except ImportError:
        return False
    return bool(module.BUILD == load(COMPILED).BUILD)  # An older build may have left it.


def load_vectorised(backend: str) -> Any:
    """Import the module with `Lanes` and `HistogramBuilder` for the `vector_path` of a backend."""
    path = vector_path(backend)
    if path == PORTABLE:
        return load(backend)
    return importlib.import_module(f"raftfast._compiled.{path}")
