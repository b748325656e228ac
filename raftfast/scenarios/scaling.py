"""Applies timeouts.scale to the times that decide when a leader is given up."""

from __future__ import annotations

from typing import TypeVar

from msgspec.structs import replace

from .._util.units import MS_MAX
from .schema import Protocol, Server, Timeouts
from .value_types import NANOSECOND_MS

_Table = TypeVar("_Table", Timeouts, Server, Protocol)
_RANGES = ("election_ms", "candidate_ms")
_DELAYS = ("rank_ms", "escape_ms", "fast_forward_ms", "backoff_ms", "backoff_max_ms")


def scaled(timeouts: Timeouts, protocol: Protocol) -> tuple[Timeouts, Protocol]:
    """Return both tables with their times multiplied by timeouts.scale.

    The key itself remains, because a formula or a class still has to be scaled.
    """
    if (factor := timeouts.scale) is None:
        return timeouts, protocol

    def times(table: _Table, *names: str, least_ms: float = NANOSECOND_MS) -> _Table:
        def of(value: object) -> object:
            if isinstance(value, tuple):
                return tuple(map(of, value))
            is_time = isinstance(value, int | float) and value > 0
            return min(max(value * factor, least_ms), MS_MAX) if is_time else value  # type: ignore[operator]

        return replace(table, **{name: of(getattr(table, name)) for name in names})

    timeouts = times(timeouts, *_RANGES, "first_ms")
    # A delay of less than a tick would vanish.
    timeouts = times(timeouts, *_DELAYS, least_ms=timeouts.tick_ms)
    servers = tuple(times(server, *_RANGES) for server in timeouts.server)
    return replace(timeouts, server=servers), times(protocol, "sticky", "check_quorum_ms")
