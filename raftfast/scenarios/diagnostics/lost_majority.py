"""Recognises scenarios in which no cluster could keep a leader, as no majority is left."""

from __future__ import annotations

import math
from collections.abc import Sequence

from raftfast.scenarios.schema import Event
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.values.distributions import median_ms

_SILENCING = ("crash", "pause", "isolate", "disk-stall")
_CUTTING = ("partition", "block")
_REPAIRS = {"crash": "restart", "pause": "resume", "block": "unblock"}


def loses_majority(scenario: Simulated) -> bool:
    """Return whether the events take down or cut off a majority at the same time."""
    events = scenario.scenario.event
    faults = [event for event in events if event.do in (*_SILENCING, *_CUTTING)]
    spans = [(fault, *_span_ms(fault, events)) for fault in faults if fault.at_ms is not None]
    repeated = [fault for fault in faults if fault.at_ms is None]
    if any(fault.for_ms is None and fault.do in _SILENCING for fault in repeated):
        return True  # Without an end, such an event hits every server.
    under_way = [fault for fault in repeated for _ in range(_usual_count(fault, scenario))]
    for at_ms in {0.0, *(first_ms for _, first_ms, _ in spans)}:
        timed = [fault for fault, first_ms, end_ms in spans if first_ms <= at_ms < end_ms]
        for beginning in ([], *([fault] for fault in repeated)):
            together = timed + under_way + beginning
            if (timed or beginning) and not _keeps_majority(scenario, together):
                return True
    return False


def _usual_count(fault: Event, scenario: Simulated) -> int:
    """Return how many repetitions of a fault are usually under way."""
    if fault.for_ms is None or not fault.every_ms:
        return 0
    return min(round(median_ms(fault.for_ms) / fault.every_ms), scenario.cluster.nodes)


def _moments_ms(event: Event) -> tuple[float, float]:
    """Return the earliest and the latest time of an event."""
    return event.at_ms or (0.0, math.inf)


def _span_ms(fault: Event, events: Sequence[Event]) -> tuple[float, float]:
    first_ms, last_ms = _moments_ms(fault)
    end_ms = math.inf if fault.for_ms is None else last_ms + median_ms(fault.for_ms)
    for event in events:
        earliest_ms, latest_ms = _moments_ms(event)
        if earliest_ms > last_ms and _repairs(event, fault):
            end_ms = min(end_ms, latest_ms)
    return first_ms, end_ms


def _repairs(event: Event, fault: Event) -> bool:
    """Return whether an event certainly ends an earlier fault."""
    if event.do == "heal":
        return fault.do in ("isolate", *_CUTTING)
    if _REPAIRS.get(fault.do) != event.do or event.one_way != fault.one_way:
        return False
    servers = fault.who, fault.from_, fault.to
    has_only_ids = not any(isinstance(named, str) for named in servers)
    return has_only_ids and servers == (event.who, event.from_, event.to)


def _keeps_majority(scenario: Simulated, events: Sequence[Event]) -> bool:
    """Return whether some voter certainly reaches a majority while all these events hold."""
    cluster = scenario.cluster
    voters = set(cluster.voters) & set(cluster.running)
    if any(_splits_majority(event, len(voters), cluster.votes_needed) for event in events):
        return False
    unnamed = int(scenario.scenario.kind == "leader-crash")  # lost servers whose ids are unknown
    for event in events:
        if isinstance(event.who, tuple):
            voters -= set(event.who)
        elif any(isinstance(servers, str) for servers in (event.who, event.from_, event.to)):
            unnamed += 1
        elif not _has_fixed_sides(event):
            unnamed += 1  # Such a partition cuts off at least one server.
    for server in voters:
        reached = voters.difference(*(_cut_off(server, event, voters) for event in events))
        if len(reached | {server}) - unnamed >= cluster.votes_needed:
            return True
    return False


def _cut_off(server: int, event: Event, voters: set[int]) -> set[int]:
    """Return the voters with which an event certainly keeps a server from exchanging messages."""
    others: set[int] = set()
    if isinstance(event.from_, tuple) and isinstance(event.to, tuple):
        others.update(event.to if server in event.from_ else ())
        others.update(event.from_ if server in event.to else ())
    if not _has_fixed_sides(event):
        return others
    for group in event.groups:
        side = voters.intersection(group)
        others |= voters - side if server in side else side
    return others


def _has_fixed_sides(event: Event) -> bool:
    if event.groups == "random":
        return False
    return all(isinstance(server, int) for group in event.groups for server in group)


def _splits_majority(event: Event, voters: int, votes_needed: int) -> bool:
    if event.do != "partition" or not isinstance(event.groups, tuple):
        return False
    sizes = [len(group) for group in event.groups]
    return max(*sizes, voters - sum(sizes)) < votes_needed
