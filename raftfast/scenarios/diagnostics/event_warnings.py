"""Warnings about events that never happen, and about partitions that add up."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from raftfast.scenarios.faults.fault_events import RANDOM_SIDES, group_numbers
from raftfast.scenarios.schema import EVENTS, Event
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.systems.caveats import begins_too_late, late_events
from raftfast.scenarios.values.distributions import fraction_above

_OVERLAP_PROBABILITY_MIN = 0.5
"""Partitions that overlap with a lower probability do so by chance, and get no warning."""


class _Entry(NamedTuple):
    number: int
    event: Event


def event_warnings(simulated: Simulated) -> list[str]:
    return [
        *late_events(simulated.scenario, simulated.stop),
        *cumulative_partition_warnings(simulated),
    ]


def cumulative_partition_warnings(simulated: Simulated) -> Iterator[str]:
    """Yield a warning for the first two partitions that usually add up."""
    entries = [
        _Entry(number, event)
        for number, event in enumerate(simulated.scenario.event)
        if not begins_too_late(event, simulated.stop.horizon_ms)
    ]
    partitions = [entry for entry in entries if entry.event.do == "partition"]
    repairs = [entry for entry in entries if entry.event.do in ("heal", "unblock")]
    for earlier, later in itertools.product(partitions, repeat=2):
        if not _lasts_until(earlier, later, repairs):
            continue
        if _leaves_other_cuts(earlier, later, simulated.cluster.nodes):
            yield _warning(earlier, later)
            return


def _warning(earlier: _Entry, later: _Entry) -> str:
    for_ms = "for_ms" if earlier.event.for_ms is None else "a shorter for_ms"
    if earlier is later:
        return (
            f"the repetitions of {EVENTS}[{earlier.number}] (partition) add up, because earlier "
            f'cuts remain; end them with {for_ms} or a "heal" event, or use groups = "random"'
        )
    return (
        f"the partitions {EVENTS}[{earlier.number}] and [{later.number}] add up, because the "
        f'cuts of [{earlier.number}] remain; end them with {for_ms} or a "heal" event'
    )


def _lasts_until(earlier: _Entry, later: _Entry, repairs: Sequence[_Entry]) -> bool:
    """Return whether `later` can follow `earlier`, and usually begins before `earlier` ends."""
    gap_ms = _gap_ms(earlier, later)
    if gap_ms is None:
        return False
    duration = earlier.event.for_ms
    if duration is not None and fraction_above(duration, gap_ms) < _OVERLAP_PROBABILITY_MIN:
        return False
    for repair in repairs:
        if repair.event.every_ms is not None and repair.event.every_ms < gap_ms:
            return False
        if _precedes(earlier, repair) and _precedes(repair, later):
            return False
    return True


def _gap_ms(earlier: _Entry, later: _Entry) -> float | None:
    """Return the typical time from `earlier` to `later`, or None if `later` does not follow."""
    if earlier.event.at_ms is None or later.event.at_ms is None:
        return later.event.every_ms or earlier.event.every_ms
    if earlier is later or _precedes(later, earlier):
        return None
    return max(0.0, (sum(later.event.at_ms) - sum(earlier.event.at_ms)) / 2)


def _precedes(first: _Entry, second: _Entry) -> bool:
    """Return whether `first` always happens before `second`. Ties are broken by list order."""
    if first.event.at_ms is None or second.event.at_ms is None:
        return False
    return (first.event.at_ms[1], first.number) < (second.event.at_ms[0], second.number)


def _leaves_other_cuts(earlier: _Entry, later: _Entry, nodes: int) -> bool:
    """Return whether `earlier` can separate two servers that `later` puts on one side."""
    if RANDOM_SIDES in (earlier.event.groups, later.event.groups):
        return earlier is not later
    old = group_numbers(earlier.event)
    new = group_numbers(later.event)
    if any(isinstance(server, str) for server in old | new):
        return True
    new_sides = {new.get(server, 0) for server in range(nodes)}
    real_sides = {(old.get(server, 0), new.get(server, 0)) for server in range(nodes)}
    return len(real_sides) > len(new_sides)
