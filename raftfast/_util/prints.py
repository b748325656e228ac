"""Prevents a strategy's print calls from corrupting the JSON or CSV on a command's stdout."""

from __future__ import annotations

import os
import sys
from typing import TextIO

_VARIABLE = "RAFTFAST_PRINTS_DIVERTED"
_stdout: list[TextIO] = []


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
