"""Reconstructs the sequence of etcd's leaders and their stalls from log events.

Each term that a member won counts as a leader change. Members' clocks can differ, so events are
ordered by term.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import Literal

from raftfast.tuning.clusters.cluster_data import FIRST_TERM, Stall
from raftfast.tuning.clusters.outages import Sign, is_brief
from .log import LoggedCampaign, Pause, RaftEvent

_AFTER_STALL_S = 5.0
"""If a follower regains its leader within this many seconds of a stall ending, the stall is assumed
to be the reason why the follower lost the leader."""
_FOUND = ("led", "elected")
_SIGNS: Mapping[str, Literal["lacks", "found", "start"]] = {
    "lost": "lacks",
    "elected": "found",
    "led": "found",
    "started": "start",
}
_end_s = attrgetter("end_s")
_term = attrgetter("term")


@dataclass(frozen=True)
class _Term:
    """The facts about a term that had a leader."""

    leader: str
    at_s: float
    seen: bool = False
    """Whether a log shows the start of the term. Otherwise, a member only found its leader."""
    old_leader: str | None = None

    def merge(self, other: _Term) -> _Term:
        """Combine the facts that two members have logged about the same term."""
        first, second = sorted((self, other), key=lambda term: (not term.seen, term.at_s))
        return replace(first, old_leader=first.old_leader or second.old_leader)


@dataclass(frozen=True)
class Succession:
    """A term that `leader` won, with the facts about the previous leader.

    Attributes:
        events: Each member's events from the old term up to and including the new term.
        end: The old leader's first event that shows that its term is over.
        since_s: The Unix time of the old leader's election, by its own clock if possible.
        led_again_s: The Unix time of the old leader's next election.
    """

    term: int
    leader: str
    at_s: float
    old_leader: str | None
    old_term: int | None
    events: Mapping[str, Sequence[RaftEvent]]
    end: RaftEvent | None
    since_s: float
    led_again_s: float

    @property
    def ended_s(self) -> float:
        """The Unix time at which the old term ended, by the old leader's clock if possible."""
        return self.end.at_s if self.end and self.end.kind != "started" else self.at_s


class TermHistory:
    """The sequence of terms in a cluster. `leader` is used if the logs show no term."""

    def __init__(
        self, events: Iterable[RaftEvent], campaigns: Iterable[LoggedCampaign], leader: str | None
    ) -> None:
        self.members: dict[str, list[RaftEvent]] = {}
        """The events of each member, in order."""
        # Remove duplicates, because a file may be given under both its old and its rotated name.
        for event in sorted(dict.fromkeys(events), key=attrgetter("term", "at_s")):
            self.members.setdefault(event.member, []).append(event)
        self._regained_s: defaultdict[str, list[float]] = defaultdict(list)
        """The Unix times at which each member regained a leader that it had lost."""
        self._terms: dict[int, _Term] = {}
        self._wins: defaultdict[str | None, list[RaftEvent]] = defaultdict(list)
        logged = {
            (campaign.member, campaign.term) for campaign in campaigns if campaign.kind == "vote"
        }
        logged |= {
            (event.member, event.term)
            for member_events in self.members.values()
            for event in member_events
        }
        self._corrected = {
            member: list(_without_false_leaders(member_events, logged))
            for member, member_events in self.members.items()
        }
        for member_events in self._corrected.values():
            self._read(member_events)
        terms = [term for _, term in sorted(self._terms.items())]
        # List the leader before the first known term, and then each later leader with its start
        # time.
        first = terms[0].old_leader if terms else leader
        self._reigns = [(-math.inf, first), *((term.at_s, term.leader) for term in terms)]
        self._reigns.sort(key=lambda reign: reign[0])

    def _read(self, events: Iterable[RaftEvent]) -> None:
        lost: str | None = None
        has_started = False  # Whether the member has seen no leader since it started up.
        first_term = math.inf
        known_term = -1
        for event in events:
            first_term = min(first_term, event.term)
            if event.kind == "started":
                has_started = True
            elif event.kind == "lost":
                lost = event.leader
            elif event.leader:
                old = event.old_leader or lost
                is_new_term = first_term < event.term and event.term != known_term
                if event.leader == event.member:
                    self._wins[event.member].append(event)
                    seen = True
                elif old == event.leader and not is_new_term:
                    self._regained_s[event.member].append(event.at_s)
                    seen = False
                else:
                    seen = not has_started and bool(old or is_new_term or event.term <= FIRST_TERM)
                if event.term != known_term or event.old_leader:
                    term = _Term(event.leader, event.at_s, seen, old)
                    existing = self._terms.get(event.term)
                    self._terms[event.term] = existing.merge(term) if existing else term
                lost = None
                has_started = False
                known_term = event.term

    def successions(self) -> Iterator[Succession]:
        """Yield the terms that were won during the logged period."""
        before: int | None = None
        for number, term in sorted(self._terms.items()):
            if term.seen or before is not None:
                yield self._succession(before, number)
            before = number

    def _succession(self, before: int | None, number: int) -> Succession:
        term = self._terms[number]
        events = {
            member: member_events[
                bisect_left(member_events, before or 0, key=_term) : bisect_right(
                    member_events, number, key=_term
                )
            ]
            for member, member_events in self.members.items()
        }
        old = term.old_leader
        since_s = -math.inf
        if before is not None:
            old = self._terms[before].leader
            since_s = self._terms[before].at_s
        member_events = events.get(old or "", [])
        elected = [
            i
            for i, event in enumerate(member_events)
            if event.term == before and event.kind in _FOUND
        ]
        if elected:
            since_s = member_events[elected[0]].at_s
            member_events = member_events[elected[-1] + 1 :]
        end = next(
            (event for event in member_events if event.kind not in ("transfer", "asked")), None
        )
        wins = self._wins[old]
        index = bisect_left(wins, number, key=_term)
        again_s = wins[index].at_s if index < len(wins) else math.inf
        return Succession(
            term=number,
            leader=term.leader,
            at_s=term.at_s,
            old_leader=old,
            old_term=before,
            events=events,
            end=end,
            since_s=since_s,
            led_again_s=again_s,
        )

    def signs(self, timeout_ms: float) -> Iterator[Sign]:
        """Yield the times at which members started, and lost or found a leader."""
        brief = set(self._brief_terms(timeout_ms))
        counted = set()
        for member_events in self._corrected.values():
            for event in member_events:
                if event.kind in _FOUND and event.term in brief:
                    if event.term not in counted:
                        counted.add(event.term)
                        yield Sign(event.at_s, event.member, "brief")
                elif event.kind in _SIGNS:
                    yield Sign(event.at_s, event.member, _SIGNS[event.kind])

    def _brief_terms(self, timeout_ms: float) -> Iterator[int]:
        """Yield the terms whose leader was deposed at once."""
        held_s: defaultdict[int, dict[str, float]] = defaultdict(dict)
        for member, member_events in self._corrected.items():
            for number, seconds in _held_s(member_events).items():
                held_s[number][member] = seconds
        for number, term in self._terms.items():
            by_member = held_s[number]
            if term.leader in by_member:
                if is_brief(by_member[term.leader], timeout_ms):
                    yield number
            # A follower takes up to two timeouts to notice that its leader is gone.
            elif is_brief(max(by_member.values()), 2 * timeout_ms):
                yield number

    def last_step_down(self) -> RaftEvent | None:
        """Return the event with which a leader lost its role, if no later term had a leader."""
        leader = self._terms[max(self._terms)].leader if self._terms else None
        for member, events in self.members.items():
            last = next((event for event in reversed(events) if event.leader), None)
            if last and last.kind == "lost" and last.leader == member == (leader or member):
                return last
        return None

    def lone_losses(self, member: str, stalls: Sequence[Stall]) -> int:
        """Return how often a member lost and regained its leader without a stall at that time.

        `stalls` must be sorted by end time.
        """
        return sum(
            bisect_left(stalls, at_s - _AFTER_STALL_S, key=_end_s)
            == bisect_right(stalls, at_s + _AFTER_STALL_S, key=_end_s)
            for at_s in self._regained_s.get(member, ())
        )

    def leader_at(self, at_s: float) -> str | None:
        return self._reigns[bisect_right(self._reigns, at_s, key=lambda reign: reign[0]) - 1][1]

    def leader_seconds(self, covered: dict[str, list[tuple[float, float]]]) -> float:
        """Return for how many seconds the leader's own log is among the `covered` periods."""
        ends = [at_s for at_s, _ in self._reigns[1:]] + [math.inf]
        return sum(
            max(0.0, min(end_s, last_s) - max(start_s, first_s))
            for (start_s, leader), end_s in zip(self._reigns, ends, strict=True)
            for first_s, last_s in covered.get(leader or "", ())
        )

    def stalls(self, pauses: Iterable[Pause]) -> tuple[Stall, ...]:
        """Return the leader stalls, without duplicates. Slow writes on followers are ignored."""
        distinct: list[Pause] = []
        for pause in pauses:
            leader = self.leader_at(pause.start_s)
            if pause.known_from == "heartbeats":  # Only leaders send heartbeats.
                distinct.append(replace(pause, leader=pause.leader or leader))
            elif leader and pause.leader == leader:
                distinct.append(pause)
        distinct.sort(key=lambda pause: (pause.leader or "", pause.end_s))
        merged: list[Pause] = []
        for pause in distinct:
            longest = pause
            # One late heartbeat can span several slow writes.
            while merged and merged[-1].leader == pause.leader and merged[-1].overlaps(longest):
                longest = max(merged.pop(), longest, key=lambda pause: pause.length_ms)
            merged.append(longest)
        merged.sort(key=_end_s)
        return tuple(Stall(p.end_s, p.length_ms, p.leader, p.known_from) for p in merged)


def _held_s(events: Iterable[RaftEvent]) -> dict[int, float]:
    """Return how long a member had the leader of each term, or inf if its log shows no end."""
    found_s: dict[int, float] = {}
    held_s: dict[int, float] = {}
    current: int | None = None
    for event in events:
        if current is not None and event.term > current:
            held_s[current] = event.at_s - found_s[current]
            current = None
        if event.kind in _FOUND:
            current = event.term
            found_s.setdefault(current, event.at_s)
            held_s[current] = math.inf
    return held_s


def _without_false_leaders(
    events: Sequence[RaftEvent], logged: Collection[tuple[str, int]]
) -> Iterator[RaftEvent]:
    """Correct the events from old etcd versions, which log any higher term's sender as leader.

    `logged` holds the members and terms for which the member's own log shows whether it won.
    """
    senders = {(event.peer, event.peer_term) for event in events if event.kind == "response"}
    false_leader = None
    for event in events:
        named = event.leader, event.term
        if event.kind == "elected" and named in senders and (event.old_leader or named in logged):
            false_leader = event.leader
            if event.old_leader:
                yield replace(event, kind="lost", leader=event.old_leader, old_leader=None)
        elif false_leader and event.leader:
            if event.kind != "lost":
                yield replace(event, old_leader=None)
            false_leader = None
        else:
            yield event
