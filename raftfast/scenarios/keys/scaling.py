"""Applies timeouts.scale to the times that determine when a leader is presumed dead."""

from msgspec.structs import replace

from raftfast._util.units import MS_MAX
from raftfast.scenarios.schema import Protocol, Server, Timeouts
from raftfast.scenarios.values.value_types import NANOSECOND_MS

_RANGES = ("election_ms", "candidate_ms")
_DELAYS = ("rank_ms", "escape_ms", "fast_forward_ms", "backoff_ms", "backoff_max_ms")


def scaled(timeouts: Timeouts, protocol: Protocol) -> tuple[Timeouts, Protocol]:
    """Return both tables with their times multiplied by timeouts.scale.

    The key itself remains, because a formula or a class still has to be scaled.
    """
    factor = timeouts.scale
    if factor is None:
        return timeouts, protocol
    timeouts = _scaled_table(timeouts, (*_RANGES, "first_ms"), factor)
    # Keep delays at one tick or more, because shorter ones would be rounded down to 0.
    timeouts = _scaled_table(timeouts, _DELAYS, factor, minimum_ms=timeouts.tick_ms)
    servers = tuple(_scaled_table(server, _RANGES, factor) for server in timeouts.server)
    protocol = _scaled_table(protocol, ("sticky", "check_quorum_ms"), factor)
    return replace(timeouts, server=servers), protocol


def _scaled_table[Table: (Timeouts, Server, Protocol)](
    table: Table, names: tuple[str, ...], factor: float, minimum_ms: float = NANOSECOND_MS
) -> Table:
    fields = {name: _scaled_value(getattr(table, name), factor, minimum_ms) for name in names}
    return replace(table, **fields)


def _scaled_value(value: object, factor: float, minimum_ms: float) -> object:
    """Scale a time or a range. 0, None and words such as "off" stay unchanged."""
    if isinstance(value, tuple):
        return tuple(_scaled_value(end, factor, minimum_ms) for end in value)
    if isinstance(value, int | float) and value > 0:
        return min(max(value * factor, minimum_ms), MS_MAX)
    return value
