"""Finds scripts in which one event can disturb the end of another.

Before 0.10.0, the end of an event applied the opposite action, and a crash or a pause of a server
that already had that fault was dropped. Before 0.11.0, an event could begin before a hold ended at
the same moment, and a disk stall could replace another. Results have changed only for the scripts
found here.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import lru_cache
from itertools import combinations

from raftfast._util.limits import ns
from raftfast.scenarios.faults.fault_events import RANDOM_SIDES, group_numbers
from raftfast.scenarios.schema import Event
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.systems.caveats import timely_events
from raftfast.scenarios.values.distributions import fraction_above, median_ms

_CUTS = ("isolate", "partition", "block")
_RELEASED_BY = {"crash": ("restart",), "pause": ("resume", "crash")}
_ROUNDING_MS = 1e-5
_REPEATED_MS = (1e-6, math.inf)  # A repetition practically never falls on the first nanosecond.


def has_interfering_events(simulated: Simulated) -> bool:
    has_spare_servers = len(simulated.cluster.running) > 2
    return _events_interfere(timely_events(simulated), has_spare_servers)


def has_end_at_an_event(simulated: Simulated) -> bool:
    """Return whether a hold can end at the very moment at which an event begins."""
    return _ends_at_an_event(timely_events(simulated))


def has_meeting_disk_stalls(simulated: Simulated) -> bool:
    """Return whether a disk can stall again before its stalled write has finished."""
    stalls = [event for event in timely_events(simulated) if event.do == "disk-stall"]
    if any(stall.every_ms is not None for stall in stalls):
        return True
    return any(_may_share_server(*pair) for pair in combinations(stalls, 2))


@lru_cache(maxsize=64)
def _ends_at_an_event(events: Sequence[Event]) -> bool:
    fixed = [event for event in events if event.at_ms and event.at_ms[0] == event.at_ms[1]]
    starts_ns = {ns(event.at_ms[0]) for event in fixed if event.at_ms}
    for event in fixed:
        if event.for_ms is None or event.at_ms is None or event.do == "disk-stall":
            continue
        start_ns = ns(event.at_ms[0])
        if event.for_ms.kind in ("mixture", "samples") and max(starts_ns) > start_ns:
            return True  # Some of its values may be round numbers.
        length_ns = ns(median_ms(event.for_ms))
        if length_ns and start_ns + length_ns in starts_ns:
            return True
    return False


@lru_cache(maxsize=64)  # The points of a sweep share their scripts.
def _events_interfere(events: Sequence[Event], has_spare_servers: bool) -> bool:
    may_lack_servers = not has_spare_servers or any(event.do == "crash" for event in events)
    for index, event in enumerate(events):
        if event.for_ms is None and event.groups != RANDOM_SIDES:
            continue
        others = [*events[:index], *events[index + 1 :]]
        if event.do in _RELEASED_BY and _may_hit_server_again(event, others):
            return True
        if event.do in ("isolate", "partition") and _may_cut_link_again(event, others):
            return True
        if event.do == "partition" and _may_lack_its_server(event, others, may_lack_servers):
            return True
    return False


def _may_hit_server_again(event: Event, others: Sequence[Event]) -> bool:
    """Return whether a server can crash or pause again before the event's scheduled end."""
    overlapping = [
        other
        for other in others
        if _may_begin_during(event, other) and _may_share_server(event, other)
    ]
    may_end_early = any(other.do in _RELEASED_BY[event.do] for other in overlapping)
    if may_end_early and event.every_ms is not None:
        return True
    for other in overlapping:
        # A placeholder never chooses a server that is down.
        skips_affected_server = other.do == "crash" and isinstance(other.who, str)
        if other.do == event.do and (may_end_early or not skips_affected_server):
            return True
    return False


def _may_cut_link_again(event: Event, others: Sequence[Event]) -> bool:
    """Return whether a link can be unblocked, and cut again, before the event's scheduled end."""
    actions = {other.do for other in others if _may_begin_during(event, other)}
    return "unblock" in actions and (event.every_ms is not None or not actions.isdisjoint(_CUTS))


def _may_lack_its_server(partition: Event, others: Sequence[Event], may_lack_servers: bool) -> bool:
    """Return whether a partition's placeholder may match no server, in a way that matters."""
    members = list(group_numbers(partition))
    has_placeholder = any(isinstance(member, str) for member in members)
    if "leader" not in members and not (has_placeholder and may_lack_servers):
        return False
    has_other_cuts = partition.every_ms is not None or any(other.do in _CUTS for other in others)
    return len(members) > 1 or has_other_cuts


def _may_begin_during(event: Event, other: Event) -> bool:
    """Return whether `other` can begin between the start of `event` and its scheduled end."""
    earliest_ms, latest_ms = event.at_ms or _REPEATED_MS
    other_earliest_ms, other_latest_ms = other.at_ms or _REPEATED_MS
    if other_latest_ms < earliest_ms:
        return False
    gap_ms = other_earliest_ms - latest_ms - _ROUNDING_MS
    return event.for_ms is None or gap_ms < 0 or fraction_above(event.for_ms, gap_ms) > 0


def _may_share_server(event: Event, other: Event) -> bool:
    """Return whether two events can act on the same server."""
    if isinstance(event.who, tuple) and isinstance(other.who, tuple):
        return not set(event.who).isdisjoint(other.who)
    return True
