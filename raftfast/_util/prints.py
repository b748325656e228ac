"""Keeps a strategy's print calls out of a command's JSON or CSV, and hides repeated calls."""

import io
import os
import sys
import threading
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from typing import TextIO

from .arguments import is_command
lazy from .processes import is_alone

_VARIABLE = "RAFTFAST_PRINTS_DIVERTED"
_stdout: list[TextIO] = []


def hidden() -> AbstractContextManager[object]:
    """Discard what a block prints, unless the program's other threads share `sys.stdout`."""
    if not is_command() and threading.active_count() > 1 and not is_alone():
        return nullcontext()
    return redirect_stdout(io.StringIO())


def divert() -> None:
    """Send stdout to stderr until `restore` is called, also in worker processes."""
    if not _stdout:
        _stdout.append(sys.stdout)
        sys.stdout = sys.stderr
        os.environ[_VARIABLE] = "1"


def follow_parent() -> None:
    """Divert stdout if this is a worker that was spawned while its parent's stdout was diverted."""
    if os.environ.get(_VARIABLE):
        divert()


def restore() -> None:
    """Undo `divert`, if it was called."""
    if _stdout:
        sys.stdout = _stdout.pop()
        del os.environ[_VARIABLE]
