"""Reconstructs the sequence of leaders, their stalls and why each was replaced, from log events.

Members' clocks can differ, so events are ordered by term, and timestamps are used only to decide
which events happened close together.
"""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter

from .cluster_data import Cause, Election, Stall
from .etcd_log import LoggedCampaign, Pause, RaftEvent

_CLOCKS_S = 1.0
"""The largest assumed difference between the clocks of two members, in seconds."""
_AFTER_STALL_S = 5.0
"""If a follower regains its leader within this many seconds of a stall ending, the stall is assumed
to be the reason why the follower lost the leader."""
_OPENING_S = 60.0
"""If logs begin with the start of the members, an election this soon replaces no known leader."""
_FIRST_TERM = 2
"""The term of a new cluster's first election. The members of a new cluster begin in term 1."""
_end_s, _term = attrgetter("end_s"), attrgetter("term")


@dataclass(frozen=True)
class _Term:
    """The facts about a term that had a leader."""

    leader: str
    at_s: float
    seen: bool = False
    """Whether the term began during a logged period. Otherwise, a member only learned of the term
    after starting up."""
    old_leader: str | None = None
    after_start: bool = False
    """Whether the new leader had seen no other leader since it started up."""

    def merge(self, other: _Term) -> _Term:
        """Combine the facts that two members have logged about the same term."""
        first, second = sorted((self, other), key=lambda term: (not term.seen, term.at_s))
        old_leader = first.old_leader or second.old_leader
        after_start = first.after_start or second.after_start
        return replace(first, old_leader=old_leader, after_start=after_start)


class TermHistory:
    """The sequence of terms in a cluster.

    `histories` has each member's events in order. `lost_peers` and `step_downs` pair a Unix time
    with the id of the lost peer or of the leader. `leader` is used if the logs show no term.
    """

    def __init__(
        self,
        histories: Sequence[Sequence[RaftEvent]],
        lost_peers: Sequence[tuple[float, str]],
        leader: str | None,
        campaigns: Iterable[LoggedCampaign],
        step_downs: Iterable[tuple[float, str]] = (),
    ) -> None:
        self._step_downs = sorted({*step_downs})
        self._campaigns = sorted((x for x in campaigns if x.kind != "pre-vote"), key=_term)
        self._regained_s: defaultdict[str, list[float]] = defaultdict(list)
        """The Unix times at which each member regained a leader that it had lost."""
        self._terms: dict[int, _Term] = {}
        self._starts_s: list[float] = []
        self._started_in: set[tuple[str | None, int]] = set()
        self._transfers_s: defaultdict[int, list[float]] = defaultdict(list)
        self._lost_peers = lost_peers
        self._noticed = {
            (event.member, event.term): event.at_s
            for events in histories
            for event in reversed(events)
            if event.leader
        }
        """The time at which each member learned of each term, by that member's own clock."""
        for events in histories:
            self._read(events)
        terms = sorted(self._terms.items())
        self._starts_s.sort()
        self._is_new = any(term == 0 for _, term in self._started_in)
        # List the leader before the first known term, and then each later leader with its start
        # time.
        first = self._old_leader(terms[0][0]) if terms else leader
        self._reigns = [(-math.inf, first), *((term.at_s, term.leader) for _, term in terms)]
        self._reigns.sort(key=lambda reign: reign[0])

    def _read(self, events: Sequence[RaftEvent]) -> None:
        leader: str | None = None
        fresh = False  # Whether the member has seen no leader since it started up.
        has_lost = False
        known_term = -1  # The same line can be in a journal and in a file.
        for event in events:
            if event.kind == "started":
                fresh = True
                self._starts_s.append(event.at_s)
                self._started_in.add((event.member, event.term))
            elif event.kind == "transfer":
                self._transfers_s[event.term].append(event.at_s)
            elif event.kind == "lost":
                leader, has_lost = event.leader, True
            elif event.leader and event.term == known_term:
                if has_lost:
                    self._regained_s[event.member].append(event.at_s)
                has_lost = fresh = False
            elif event.leader:
                has_lost = False
                led = event.kind == "led"
                old_leader = event.old_leader or (None if fresh else leader)
                term = _Term(event.leader, event.at_s, led or not fresh, old_leader, led and fresh)
                known = self._terms.get(event.term)
                self._terms[event.term] = known.merge(term) if known else term
                if not led:  # A new leader also logs an "elected" event, which sets these values.
                    leader, fresh, known_term = event.leader, False, event.term

    def _old_leader(self, number: int) -> str | None:
        before = self._terms.get(number - 1)
        return before.leader if before else self._terms[number].old_leader

    def _returned(self, before: int, number: int, logged: Collection[str]) -> str | None:
        """Return the follower that raised its term unilaterally between two terms with leaders.

        The other members ignored the follower's higher term until one of the follower's responses
        deposed their leader. The evidence is either such a response in the leader's log, or
        repeated campaigns in the follower's log. Campaigns count only if `logged` also contains
        another member, because they could otherwise be part of a split vote. The result is None if
        there is no such follower.
        """
        first = bisect_right(self._campaigns, before, key=_term)
        lost = self._campaigns[first : bisect_left(self._campaigns, number, key=_term)]
        if len(members := {campaign.member for campaign in lost}) != 1:
            return None
        has_response = any(campaign.kind == "response" for campaign in lost)
        is_alone = len(lost) > 1 and bool({*logged} - members)
        return members.pop() if has_response or is_alone else None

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
        once: list[Pause] = []
        for pause in distinct:
            if once and once[-1].leader == pause.leader and once[-1].overlaps(pause):
                once[-1] = max(once[-1], pause, key=lambda pause: pause.length_ms)
            else:
                once.append(pause)
        once.sort(key=_end_s)
        return tuple(Stall(p.end_s, p.length_ms, p.leader, p.known_from) for p in once)

    def elections(
        self,
        stalls: Sequence[Stall],
        heartbeat_ms: float,
        timeouts: Sequence[tuple[float, float]],
        covered: Mapping[str, Sequence[tuple[float, float]]],
    ) -> tuple[Election, ...]:
        """Return the elections during the logged period, each with its cause.

        `stalls` are sorted by end time, and `timeouts` pairs Unix times with the timeout in ms that
        applied from then on.
        """
        # Use binary searches rather than scans, because a flapping cluster has thousands of
        # elections a day.
        lost_s: defaultdict[str | None, list[float]] = defaultdict(list)
        stopped_s: defaultdict[str | None, list[float]] = defaultdict(list)
        for at_s, peer in sorted(self._lost_peers):
            lost_s[peer].append(at_s)
            # A broken connection means that the peer stopped only if the peer's log also ends. If
            # the log continues, any restart will appear in it.
            if not any(start <= at_s < end - _CLOCKS_S for start, end in covered.get(peer, ())):
                stopped_s[peer].append(at_s)
        longest_s = max((stall.length_ms for stall in stalls), default=0.0) / 1000
        began_s = min((start for spans in covered.values() for start, _ in spans), default=0.0)
        last_term: dict[str | None, int] = {}
        step_downs = dict.fromkeys(self._step_downs)  # Those that no election accounts for.

        def timeout_at(at_s: float) -> float:
            return timeouts[max(0, bisect_right(timeouts, (at_s, math.inf)) - 1)][1]

        def cause(number: int, old: str | None, timeout_ms: float) -> Cause:
            term, wait_s = self._terms[number], 2 * timeout_ms / 1000 + _CLOCKS_S

            def follows(times_s: Sequence[float]) -> bool:
                """Return whether the term began within two timeouts after any of the sorted
                times."""
                before = bisect_right(times_s, term.at_s + _CLOCKS_S)
                return before > 0 and term.at_s <= times_s[before - 1] + wait_s

            is_opening = term.after_start and term.at_s < began_s + _OPENING_S
            if old is None and (number <= _FIRST_TERM or self._is_new or is_opening):
                return "first"
            if follows(sorted(self._transfers_s[number - 1])):
                return "transfer"
            # A member starts up in the last term that it knew. If the old leader started up in its
            # own term, it must have stopped while it was leader.
            had_stopped = (old, last_term.get(old, number - 1)) in self._started_in
            follows_restart = follows(self._starts_s) or follows(stopped_s[old])
            if term.after_start or had_stopped or follows_restart:
                return "restart"
            # Use the time at which the old leader noticed the term, because its stalls were timed
            # by the same clock.
            noticed_s = self._noticed.get((old or "", number), term.at_s)
            first = bisect_left(stalls, noticed_s - wait_s, key=_end_s)
            last = bisect_right(stalls, noticed_s + _CLOCKS_S + longest_s, key=_end_s)
            for stall in stalls[first:last]:
                is_long = stall.length_ms + heartbeat_ms >= timeout_ms
                if stall.leader == old and is_long and stall.start_s - _CLOCKS_S <= noticed_s:
                    return "stall"
            return "connection" if follows(lost_s[old]) else "unknown"

        out = []
        before: int | None = None
        for number, term in sorted(self._terms.items()):
            if term.seen:
                old = self._old_leader(number)
                timeout_ms = timeout_at(term.at_s)
                why, returned = cause(number, old, timeout_ms), None
                # A leader that is cut off may step down after the others have replaced it.
                until_s = term.at_s + 2 * timeout_ms / 1000 + _CLOCKS_S
                since_s = -math.inf if before is None else self._terms[before].at_s
                first, last = (bisect_left(self._step_downs, (x, "")) for x in (since_s, until_s))
                downs = [x for x in self._step_downs[first:last] if old in (x[1], None)]
                if downs and downs[-1] in step_downs:
                    del step_downs[downs[-1]]
                    why = "quorum" if why in ("connection", "unknown") else why
                if why in ("connection", "unknown") and before is not None:
                    logged = [
                        member
                        for member, spans in covered.items()
                        if any(start <= term.at_s <= end for start, end in spans)
                    ]
                    returned = self._returned(before, number, logged)
                    why = "rejoin" if returned else why
                out.append(Election(term.at_s, number, old, term.leader, why, timeout_ms, returned))
            last_term[term.leader] = before = number
        out += (Election(at_s, 0, old, "", "quorum", timeout_at(at_s)) for at_s, old in step_downs)
        return tuple(out)
