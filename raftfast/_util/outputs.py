"""Checks a command's output files before its work, and collects the failures to write them.

A command declares its outputs first, and any code that opens a user's file calls `check_input`.
This also protects inputs that are named only inside another file.
"""

import os
import re
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar

from raftfast.errors import InputError, RaftfastError
from .type_aliases import FilePath

_outputs: ContextVar[tuple[tuple[str, FilePath], ...]] = ContextVar("outputs", default=())
_failures: ContextVar[list[RaftfastError] | None] = ContextVar("failures", default=None)

_STDOUT_AND_STDERR = (1, 2)
_DESCRIPTOR_PATH = re.compile(r"/(?:dev|proc/self)/fd/([0-9]{1,9})")
_WRITE_BITS = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


@contextmanager
def declared_output(option: str, path: FilePath | None) -> Iterator[None]:
    """Declare that `option` writes to `path`.

    Raises InputError if another option does too, or if the path fails `check_writable`.
    """
    if path:
        check_writable(path, option)
    if path and (other := _option_writing(path, excluding=option)):
        problem = f"is the file given to {other}; must be another file"
        raise InputError(problem, source=os.fspath(path), key=option)
    with _outputs.set((*_outputs.get(), (option, path)) if path else _outputs.get()):
        yield


def check_writable(path: FilePath, key: str | None = None) -> None:
    """Raise InputError for `key` if a file is write-protected, or if its folder is missing."""
    if inherited_descriptor(path) is not None:
        return
    if not os.path.isdir(os.path.dirname(os.path.abspath(path))):
        raise InputError("its directory does not exist", source=os.fspath(path), key=key)
    if is_write_protected(path):
        problem = "is write-protected; make it writable, or choose another file"
        raise InputError(problem, source=os.fspath(path), key=key)


def is_write_protected(path: FilePath) -> bool:
    """Return whether a file exists, and must not be changed."""
    if not os.path.isfile(path):
        return False
    # The system would let root write to any file, but the file's owner has asked us not to.
    return not os.stat(path).st_mode & _WRITE_BITS or not os.access(path, os.W_OK)


def inherited_descriptor(path: FilePath) -> int | None:
    """Return the descriptor for a path such as /dev/stdout or /dev/fd/3, and otherwise None.

    The file to which stdout or stderr is redirected counts as that stream under any name.
    """
    named = _DESCRIPTOR_PATH.fullmatch(os.fspath(path))
    for descriptor in [int(named[1])] if named else _STDOUT_AND_STDERR:
        with suppress(OSError, ValueError):  # A ValueError means a NUL in the path.
            status = os.stat(path)
            has_identity = status.st_ino != 0  # On Windows, devices and pipes have none.
            if has_identity and os.path.samestat(status, os.fstat(descriptor)):
                return descriptor
    return None


@contextmanager
def collected_failures() -> Iterator[list[RaftfastError]]:
    """Yield a list that receives the errors of all `deferring_failure` blocks within this one."""
    failures: list[RaftfastError] = []
    with _failures.set(failures):
        yield failures


@contextmanager
def deferring_failure() -> Iterator[None]:
    """Let a command go on if a block cannot write its file. Python callers get the error at once.

    The failure then hides neither the report, nor the other files, nor a breached threshold.
    """
    try:
        yield
    except RaftfastError as error:
        failures = _failures.get()
        if failures is None:
            raise
        failures.append(error)


def has_deferred_failure() -> bool:
    return bool(_failures.get())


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
