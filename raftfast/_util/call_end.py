"""Lets lower layers run callbacks when the outermost API call or command ends."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from typing import Any


class Call(ExitStack):
    """Runs its callbacks at the end of the call, and keeps `notes` until then."""

    def __init__(self) -> None:
        super().__init__()
        self.notes: dict[object, Any] = {}


_call: ContextVar[Call | None] = ContextVar("call", default=None)


@contextmanager
def calling() -> Iterator[None]:
    with Call() as call:
        token = _call.set(call)
        try:
            yield
        finally:
            _call.reset(token)


def current_call() -> Call | None:
    """Return the call in progress, or None outside of one, as in a worker's thread."""
    return _call.get()
