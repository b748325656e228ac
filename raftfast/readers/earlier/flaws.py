"""The corrected flaws of the readers, which a block of code can turn on again."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

IGNORES_LONGEST_SYNC = "ignores the longest sync"
COUNTS_WRITES_AS_SYNCS = "counts writes as syncs"
READS_PAUSES_AS_LATENCIES = "reads pauses as latencies"

_flaws: ContextVar[frozenset[str]] = ContextVar("flaws", default=frozenset())


@contextmanager
def turned_on(flaws: Iterable[str]) -> Iterator[None]:
    token = _flaws.set(frozenset(flaws))
    try:
        yield
    finally:
        _flaws.reset(token)


def is_on(flaw: str) -> bool:
    return flaw in _flaws.get()
