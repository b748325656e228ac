"""Finds the periods in which a cluster was down because its members had stopped.

A member is down from a logged exit until its next start. A power failure leaves no such line, but
the members then start without finding a leader, which does not happen in a rolling restart.
"""

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, pairwise
from typing import NamedTuple

from .cluster_data import Outage, Shutdown
from .file_labels import file_labels
from .logs.process_log import EXIT_STATUS, ProcessEvent
from .metrics.member_series import Spans
from .outages import GAP_S, shortest_outage_s

_IMMEDIATE_S = 10.0
"""A member that exits within this many seconds of its start has not recovered. Crashes that are
this close together count as simultaneous, unless the logs show a start between them."""
_REBOOT_S = 600.0
"""A rolling restart keeps a member down for less than this many seconds."""

Events = Mapping[str, Sequence[ProcessEvent]]
"""The events of each member."""


class Downtime(NamedTuple):
    """A period in which one member was down. It has an infinite end if the member stayed down."""

    start_s: float
    end_s: float
    member: str
    error: str = ""
    is_timed: bool = True


def add_unnamed_files(
    identified: Events,
    covered: Mapping[str, list[tuple[float, float]]],
    files: Iterable[tuple[str, Sequence[ProcessEvent]]],
) -> dict[str, list[ProcessEvent]]:
    """Add the events of files that do not name their member, given as pairs of path and events.

    Each host counts as one member. A file without hosts is taken for a rotated log of the nearest
    member whose `covered` periods it does not overlap. Choosing the wrong member hardly changes the
    number of members that were down.
    """
    events = {member: list(logged) for member, logged in identified.items()}
    spans = {
        member: list(covered.get(member, [_span(logged)])) for member, logged in identified.items()
    }
    hosts = {event.host: member for member, logged in identified.items() for event in logged}
    with_events = [(path, logged) for path, logged in files if logged]
    labels = file_labels(path for path, _ in with_events)
    for path, logged in sorted(with_events, key=lambda file: _span(file[1])):
        if logged[0].host:
            for event in logged:
                host = event.host or logged[0].host
                events.setdefault(hosts.get(host, host), []).append(event)
            continue
        first_s, last_s = _span(logged)
        gaps = (
            (min(max(first_s - b, a - last_s) for a, b in spans[member]), member)
            for member in spans
        )
        _, member = min((gap for gap in gaps if gap[0] > 0), default=(0.0, labels[path]))
        events.setdefault(member, []).extend(logged)
        spans.setdefault(member, []).append((first_s, last_s))
    return events


def _span(events: Sequence[ProcessEvent]) -> tuple[float, float]:
    return min(event.at_s for event in events), max(event.at_s for event in events)


def downtimes(events: Events) -> list[Downtime]:
    return sorted(
        down
        for member, member_events in events.items()
        for down in _downtimes(member, member_events)
    )


def _downtimes(member: str, events: Sequence[ProcessEvent]) -> Iterator[Downtime]:
    ordered = sorted(events, key=lambda event: event.at_s)
    lives_s = [event.at_s for event in ordered if event.kind not in ("start", "exit")]
    changes = [event for event in ordered if event.kind in ("start", "exit")]
    # A higher term shows that the member ran before this start, but that log is missing.
    terms = pairwise((event.term, event) for event in ordered if event.term is not None)
    after_gap = {event for (old, _), (new, event) in terms if new > old + 1}
    exits: list[ProcessEvent] = []
    for event, following in pairwise([*changes, ProcessEvent(math.inf, "start")]):
        if event.kind == "exit":
            exits.append(event)
            # A process also logs while it shuts down and while it starts.
            first = bisect_left(lives_s, event.at_s + GAP_S)
            if first < bisect_left(lives_s, following.at_s - GAP_S) or following in after_gap:
                if error := _error(exits):
                    yield Downtime(
                        start_s=exits[0].at_s,
                        end_s=event.at_s + _IMMEDIATE_S,
                        member=member,
                        error=error,
                        is_timed=False,
                    )
                exits = []
        elif exits and not (following.error and following.at_s < event.at_s + _IMMEDIATE_S):
            yield _downtime(member, exits, event.at_s)
            exits = []
    if exits:
        yield _downtime(member, exits, math.inf)


def _downtime(member: str, exits: Sequence[ProcessEvent], end_s: float) -> Downtime:
    first = next((event for event in exits if event.is_timed), exits[0])
    return Downtime(
        start_s=first.at_s, end_s=end_s, member=member, error=_error(exits), is_timed=first.is_timed
    )


def _error(exits: Sequence[ProcessEvent]) -> str:
    """Return the error that ended a process. A requested shutdown has none, even if it fails."""
    reasons = (event.error for event in exits if event.error and EXIT_STATUS not in event.error)
    return exits[0].error and next(reasons, exits[0].error)


def shutdowns(
    events: Events, size: int, timeout_ms: float, outages: Iterable[Outage], patience_s: float = 0.0
) -> tuple[Shutdown, ...]:
    """Return the shutdowns in the logs of a cluster of `size` members.

    If followers do not log that they have found a leader, `patience_s` is the time within which a
    member campaigns if it starts without a leader.
    """
    downs = _proven_downtimes(events)
    logged = list(overlapping_downtimes(downs, len(events), size, timeout_ms))
    explained = [(shutdown.start_s, shutdown.end_s + GAP_S) for shutdown in logged]
    explained += [(outage.start_s, outage.end_s) for outage in outages]
    inferred = _shutdowns_from_starts(events, downs, Spans(explained), size, patience_s)
    return tuple(sorted([*logged, *inferred], key=lambda shutdown: shutdown.start_s))


def _proven_downtimes(events: Events) -> list[Downtime]:
    """Return the downtimes, without the parts in which a member may have been running."""
    downs = downtimes(events)
    all_events = list(chain(*events.values()))
    starts_s = {event.at_s for event in all_events if event.kind == "start"}
    last_s = max((event.at_s for event in all_events), default=-math.inf)
    has_survivors = sum(down.end_s == math.inf for down in downs) < len(events)
    proven = []
    for down in downs:
        others_carried_on = has_survivors and last_s >= down.start_s + GAP_S
        if down.end_s == math.inf and others_carried_on:
            continue  # The member may have been replaced, or its next log is missing.
        if not down.is_timed and down.end_s in starts_s:
            # An exit without a timestamp shows only that the member was down before its start.
            proven.append(down._replace(start_s=down.end_s))
        else:
            proven.append(down)
    return proven


def _shutdowns_from_starts(
    events: Events, downs: Iterable[Downtime], explained: Spans, size: int, patience_s: float
) -> Iterator[Shutdown]:
    """Yield a shutdown whenever a majority started without a leader, except in `explained`."""
    by_end = {(down.member, down.end_s): down for down in downs}
    began_s = {member: _span(logged)[0] for member, logged in events.items()}
    majority = size // 2 + 1
    needed = max(2, majority)
    if patience_s:
        # Without lines about the leader, a quick rolling restart resembles the start of a majority.
        needed = max(needed, len(events))
    for by_member in _leaderless_starts(events, patience_s):
        starts = list(by_member.values())
        if len(starts) < needed or explained.has(starts[0].at_s):
            continue
        if all(start.at_s < began_s[start.member] + GAP_S for start in starts):
            continue  # The logs begin with these starts, so the cluster may be new.
        ends = ((start.member, start.at_s) for start in starts)
        logged_downs = [by_end[end] for end in ends if end in by_end]
        is_logged = sum(down.is_timed for down in logged_downs) >= majority
        if not is_logged:
            yield _unlogged_shutdown(starts, size, _commonest_error(logged_downs))


def overlapping_downtimes(
    downs: Iterable[Downtime], observed: int, size: int, timeout_ms: float
) -> Iterator[Shutdown]:
    """Yield the periods in which a majority, or each of the `observed` members, was down.

    Without a logged error, a period counts only if it is as long as an outage. If the logs cover
    only a minority, it must also be too long for a rolling restart.
    """
    needed = min(observed, size // 2 + 1)
    is_minority = needed <= size // 2
    shortest_s = _REBOOT_S if is_minority else shortest_outage_s(timeout_ms)
    for start_s, end_s, group in _overlaps(downs, needed):
        error = _commonest_error(group)
        is_ongoing = end_s == math.inf
        if end_s - start_s >= shortest_s or (error and EXIT_STATUS not in error):
            is_timed = all(down.is_timed for down in group)
            known_end_s = end_s if is_timed and not is_ongoing else start_s
            members = tuple(sorted(down.member for down in group))
            yield Shutdown(
                start_s=start_s,
                end_s=known_end_s,
                members=members,
                size=size,
                is_ongoing=is_ongoing,
                is_timed=is_timed,
                error=error,
            )


def _overlaps(downs: Iterable[Downtime], needed: int) -> list[tuple[float, float, list[Downtime]]]:
    """Return each period with at least `needed` members down, and its largest such group."""
    periods: list[tuple[float, float, list[Downtime]]] = []
    group: list[Downtime] = []
    for down in sorted(downs):
        group = [earlier for earlier in group if earlier.end_s > down.start_s]
        group.append(down)
        if len(group) >= needed:
            start_s = down.start_s
            largest = group
            if periods and start_s < periods[-1][1]:
                start_s, _, largest = periods.pop()
            end_s = sorted(other.end_s for other in group)[-needed]
            periods.append((start_s, end_s, max(largest, group, key=len)))
    return periods


def _leaderless_starts(events: Events, patience_s: float) -> Iterator[dict[str, ProcessEvent]]:
    """Yield the first start of each member between one sign of a leader and the next."""
    ordered = sorted(
        (
            event._replace(member=member)
            for member, member_events in events.items()
            for event in member_events
        ),
        key=lambda event: event.at_s,
    )
    voting = Spans(
        (event.at_s - patience_s, event.at_s)
        for event in ordered
        if event.kind in ("campaign", "found")
    )
    starts: dict[str, ProcessEvent] = {}
    for event in ordered:
        if event.kind == "start" and (not patience_s or voting.has(event.at_s)):
            starts.setdefault(event.member, event)
        elif event.kind == "found":
            yield starts
            starts = {}
    yield starts


def _unlogged_shutdown(starts: Sequence[ProcessEvent], size: int, error: str) -> Shutdown:
    """Return a shutdown from the time at which the logs fell silent until the first start."""
    end_s = starts[0].at_s
    silences_s = (start.at_s - start.silent_s for start in starts)
    start_s = max((at_s for at_s in silences_s if at_s < end_s - _IMMEDIATE_S), default=end_s)
    members = tuple(sorted(start.member for start in starts))
    return Shutdown(start_s, end_s, members, size, is_ongoing=False, is_timed=False, error=error)


def _commonest_error(downs: Iterable[Downtime]) -> str:
    errors = Counter(down.error for down in downs if down.error)
    return max(errors, key=errors.__getitem__, default="")


def as_outages(periods: Iterable[Shutdown], timeout_ms: float) -> Iterator[Outage]:
    """Yield an outage for each long shutdown of a majority whose start and end are known."""
    for shutdown in periods:
        is_long = shutdown.end_s - shutdown.start_s >= shortest_outage_s(timeout_ms)
        if shutdown.is_timed and shutdown.is_majority and is_long:
            yield Outage(shutdown.start_s, shutdown.end_s, (), is_ongoing=False)


def crashes(events: Events) -> Iterator[Downtime]:
    """Yield the crashes for which a log gives a reason."""
    return (down for down in downtimes(events) if down.error and EXIT_STATUS not in down.error)
