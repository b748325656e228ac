"""Recognises scenarios whose faults may leave the cluster without a majority.

An event either occurs once, within the range `at_ms`, or repeats every `every_ms` on average. It
lasts for a time from the distribution `for_ms`. Without `for_ms`, only another event can end it.
A fault affects the servers `who`, the links between `from_` and `to`, or a partition's `groups`.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from raftfast.scenarios.schema import Event
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.values.distributions import median_ms

_SILENCING = ("crash", "pause", "isolate", "disk-stall")
_CUTTING = ("partition", "block")
_REPAIRS = {"crash": "restart", "pause": "resume", "block": "unblock"}


class _Span(NamedTuple):
    """The period in which a fault that occurs once may be active, if it has its median length."""

    fault: Event
    start_ms: float
    end_ms: float


def loses_majority(scenario: Simulated) -> bool:
    """Return whether the events take down or cut off a majority at the same time."""
    events = scenario.scenario.event
    faults = [event for event in events if event.do in (*_SILENCING, *_CUTTING)]
    spans = [_span(fault, events) for fault in faults if fault.at_ms is not None]
    repeated = [fault for fault in faults if fault.at_ms is None]
    if any(_silences_for_good(fault) and _picks_by_role(fault) for fault in repeated):
        return True  # Such a fault is assumed to take down every server eventually.

    background = [fault for fault in repeated for _ in range(_usual_count(fault, scenario))]
    # The situation can get worse only when a fault starts, so other moments need no check.
    for now_ms in {0.0, *(span.start_ms for span in spans)}:
        timed = [span.fault for span in spans if span.start_ms <= now_ms < span.end_ms]
        active = timed + background
        if timed and not _keeps_majority(scenario, active):
            return True
        for fault in repeated:  # One more repetition can start at any moment.
            if not _keeps_majority(scenario, [*active, fault]):
                return True
    return False


def _silences_for_good(fault: Event) -> bool:
    return fault.for_ms is None and fault.do in _SILENCING


def _usual_count(fault: Event, scenario: Simulated) -> int:
    """Estimate how many repetitions of a fault are usually active at the same time."""
    if _silences_for_good(fault):
        return 1  # Further repetitions hit the same servers.
    if fault.for_ms is None or not fault.every_ms:
        return 0
    return min(round(median_ms(fault.for_ms) / fault.every_ms), scenario.cluster.nodes)


def _start_range_ms(event: Event) -> tuple[float, float]:
    return event.at_ms or (0.0, math.inf)


def _span(fault: Event, events: Sequence[Event]) -> _Span:
    earliest_start_ms, latest_start_ms = _start_range_ms(fault)
    end_ms = math.inf if fault.for_ms is None else latest_start_ms + median_ms(fault.for_ms)
    for event in events:
        event_earliest_ms, event_latest_ms = _start_range_ms(event)
        is_certainly_later = event_earliest_ms > latest_start_ms
        if is_certainly_later and _repairs(event, fault):
            end_ms = min(end_ms, event_latest_ms)
    return _Span(fault, earliest_start_ms, end_ms)


def _repairs(event: Event, fault: Event) -> bool:
    """Return whether an event certainly ends an earlier fault."""
    if event.do == "heal":
        return fault.do in ("isolate", *_CUTTING)
    if _REPAIRS.get(fault.do) != event.do or event.one_way != fault.one_way:
        return False
    if _picks_by_role(fault):
        return False  # The same role may stand for another server by then.
    if isinstance(fault.who, tuple) and isinstance(event.who, tuple):
        return set(fault.who) <= set(event.who)
    return (fault.who, fault.from_, fault.to) == (event.who, event.from_, event.to)


def _picks_by_role(event: Event) -> bool:
    """Return whether `who`, `from_` or `to` is "leader", "follower" or "random"."""
    return any(isinstance(servers, str) for servers in (event.who, event.from_, event.to))


def _keeps_majority(scenario: Simulated, events: Sequence[Event]) -> bool:
    """Return whether some voter certainly reaches a majority while all these events hold."""
    cluster = scenario.cluster
    voters = set(cluster.voters) & set(cluster.running)
    if any(_splits_majority(event, voters, cluster.votes_needed) for event in events):
        return False

    # The initial crash, and each event with a role or "random", is assumed to hit one more voter.
    unknown_losses = 1 if scenario.scenario.kind == "leader-crash" else 0
    for event in events:
        if isinstance(event.who, tuple):
            voters -= set(event.who)
        elif _picks_by_role(event) or not _has_fixed_sides(event):
            unknown_losses += 1

    for server in voters:
        reachable = set(voters)
        for event in events:
            reachable -= _unreachable_voters(server, event, voters)
        votes = len(reachable | {server}) - unknown_losses
        if votes >= cluster.votes_needed:
            return True
    return False


def _unreachable_voters(server: int, event: Event, voters: set[int]) -> set[int]:
    unreachable: set[int] = set()
    if isinstance(event.from_, tuple) and isinstance(event.to, tuple):
        if server in event.from_:
            unreachable.update(event.to)
        if server in event.to:
            unreachable.update(event.from_)
    if _has_fixed_sides(event):
        for group in event.groups:
            side = voters.intersection(group)
            if server in side:
                unreachable |= voters - side
            else:
                unreachable |= side
    return unreachable


def _has_fixed_sides(event: Event) -> bool:
    """Return whether a partition lists only ids. Other events have no sides, and give True."""
    if event.groups == "random":
        return False
    return all(isinstance(server, int) for group in event.groups for server in group)


def _splits_majority(event: Event, voters: set[int], votes_needed: int) -> bool:
    if event.do != "partition" or not isinstance(event.groups, tuple):
        return False
    # A role is assumed to stand for a voter. Learners and servers that are down add no vote.
    sizes = [
        sum(isinstance(server, str) or server in voters for server in group)
        for group in event.groups
    ]
    unlisted = len(voters) - sum(sizes)  # These servers form one more side.
    return max(*sizes, unlisted) < votes_needed
