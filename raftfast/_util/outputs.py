"""Prevents a command from overwriting a file that it reads.

A command declares its outputs first, and any code that opens a user's file calls `check_input`.
This also protects inputs that are named only inside another file, and reports a conflict before the
work starts.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from raftfast.errors import InputError
from .type_aliases import FilePath

_outputs: ContextVar[tuple[tuple[str, FilePath], ...]] = ContextVar("outputs", default=())


@contextmanager
def declared_output(option: str, path: FilePath | None) -> Iterator[None]:
    """Declare that `option` writes to `path`. Raises InputError if another option does too."""
    if path and (other := _option_writing(path, excluding=option)):
        problem = f"is the file given to {other}; must be another file"
        raise InputError(problem, source=os.fspath(path), key=option)
    token = _outputs.set((*_outputs.get(), (option, path)) if path else _outputs.get())
    try:
        yield
    finally:
        _outputs.reset(token)


def check_input(path: FilePath, renewed_by: str | None = None) -> None:
    """Raise InputError if `path` is the output of any option other than `renewed_by`."""
    if option := _option_writing(path, excluding=renewed_by):
        problem = f"{option} would overwrite this input; give {option} another file"
        raise InputError(problem, source=os.fspath(path))


def is_same_file(first: FilePath, second: FilePath) -> bool:
    """Return whether two paths lead to one regular file, which need not exist yet."""
    try:
        return os.path.samefile(first, second) and os.path.isfile(first)
    except OSError:
        return os.path.realpath(first) == os.path.realpath(second)
    except ValueError:  # A path contains a NUL.
        return False


def _option_writing(path: FilePath, excluding: str | None) -> str | None:
    for option, output in _outputs.get():
        if option != excluding and is_same_file(path, output):
            return option
    return None
