"""Finds partitions that add up, because an earlier one has not ended."""

import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from raftfast.scenarios.faults.fault_events import RANDOM_SIDES, group_numbers
from raftfast.scenarios.schema import EVENTS, Event
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.systems.caveats import begins_too_late
from raftfast.scenarios.values.distributions import fraction_above

_OVERLAP_PROBABILITY_MIN = 0.5
"""Partitions that overlap with a lower probability do so by chance, and get no warning."""


_Moment = tuple[float, int]
"""A time in ms, and the number of an event, which orders the events at the same time."""


class _Entry(NamedTuple):
    number: int
    event: Event

    def earliest(self) -> _Moment:
        return self.event.at_ms[0] if self.event.at_ms else -math.inf, self.number

    def latest(self) -> _Moment:
        return self.event.at_ms[1] if self.event.at_ms else math.inf, self.number


class _Timetable:
    """The partitions and the repairs, sorted so that only neighbouring partitions are compared."""

    def __init__(self, partitions: Sequence[_Entry], repairs: Sequence[_Entry]) -> None:
        self._repeating = [entry for entry in partitions if entry.event.at_ms is None]
        timed = (entry for entry in partitions if entry.event.at_ms is not None)
        self._timed = sorted(timed, key=_Entry.earliest)
        # Ranges of times can overlap, so the binary searches need running maxima.
        self._all_begun = list(accumulate(map(_Entry.latest, self._timed), max))
        self._repairs = sorted(repairs, key=_Entry.latest)
        self._repair_starts = list(accumulate(map(_Entry.earliest, self._repairs), max))
        periods_ms = (repair.event.every_ms or math.inf for repair in repairs)
        self._repair_period_ms = min(periods_ms, default=math.inf)

    def overlapping(self, earlier: _Entry) -> Iterator[_Entry]:
        """Yield the partitions that can follow `earlier`, and usually begin before it ends."""
        for later in (*self._repeating, *self._before_end(earlier)):
            gap_ms = _gap_ms(earlier, later)
            if gap_ms is not None and self._lasts(earlier, gap_ms):
                yield later

    def _before_end(self, earlier: _Entry) -> Iterator[_Entry]:
        """Yield the timed partitions from around the start of `earlier` until it has ended."""
        place = bisect_left(self._repair_starts, earlier.latest())
        first_repair = self._repairs[place] if place < len(self._repairs) else None
        for i in range(bisect_left(self._all_begun, earlier.earliest()), len(self._timed)):
            later = self._timed[i]
            if first_repair and _precedes(first_repair, later):
                return
            gap_min_ms = later.earliest()[0] - earlier.latest()[0]
            if gap_min_ms > 0 and not self._lasts(earlier, gap_min_ms):
                return
            yield later

    def _lasts(self, partition: _Entry, gap_ms: float) -> bool:
        if self._repair_period_ms < gap_ms:
            return False
        duration = partition.event.for_ms
        return duration is None or fraction_above(duration, gap_ms) >= _OVERLAP_PROBABILITY_MIN


def cumulative_partition_warnings(simulated: Simulated) -> Iterator[str]:
    """Yield a warning for the first two partitions that usually add up."""
    entries = [
        _Entry(number, event)
        for number, event in enumerate(simulated.scenario.event)
        if not begins_too_late(event, simulated.stop.horizon_ms)
    ]
    partitions = [entry for entry in entries if entry.event.do == "partition"]
    repairs = [entry for entry in entries if entry.event.do in ("heal", "unblock")]
    timetable = _Timetable(partitions, repairs)
    for earlier in partitions:
        for later in sorted(timetable.overlapping(earlier)):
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


def _gap_ms(earlier: _Entry, later: _Entry) -> float | None:
    """Return the typical time from `earlier` to `later`, or None if `later` does not follow."""
    if earlier.event.at_ms is None or later.event.at_ms is None:
        return later.event.every_ms or earlier.event.every_ms
    if earlier is later or _precedes(later, earlier):
        return None
    return max(0.0, (sum(later.event.at_ms) - sum(earlier.event.at_ms)) / 2)


def _precedes(first: _Entry, second: _Entry) -> bool:
    """Return whether `first` always happens before `second`. Ties are broken by list order."""
    return first.latest() < second.earliest()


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
