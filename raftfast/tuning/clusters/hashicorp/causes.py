"""Reconstructs the leaders of a hashicorp/raft cluster, and finds why each was replaced.

Only the winner is certain to log an election, and only a leader's own log shows how its term
ended.
"""

import math
from bisect import bisect_right, insort
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise, takewhile
from operator import attrgetter

from raftfast.tuning.clusters.cluster_data import (
    FIRST_TERM,
    OPENING_S,
    Cause,
    Election,
    LoggedFailure,
    Stall,
)
from raftfast.tuning.clusters.outages import GAP_S, is_brief
from .log import FOLLOWER_TIMEOUTS, LATE_FACTOR, ServerEvent
from .servers import ServerHistory, count_simultaneous
from .sightings import SeenChange, further_changes

_STEP_DOWN_S = 1.0
"""The lines about one step-down are logged within this many seconds of each other."""
_RESIGNING_S = 120.0
"""Vault can take this many seconds to finish its requests after it has announced a step-down."""
_JITTER_MS = 100.0
"""A busy machine can delay a lease check by this much, so such a delay proves no stall."""
_LEASE_STEP_MS = 500.0
_ON_TIME_MS = 10.0
"""A lease is a multiple of `_LEASE_STEP_MS`, and an idle machine checks it at most this late."""
_ROLES = ("leader", "follower", "campaign", "lost", "start", "exit")
_SEARCHING = ("campaign", "lost")
_LEADER_ONLY_EVENTS = ("quorum", "newer", "transferred", "failed commit")
"""The events that end a term, and prove that their writer led even if its election is missing."""


@dataclass(frozen=True)
class _Leadership:
    """One term of a leader. Its election or its end is None if the logs do not show it."""

    server: ServerHistory
    won: ServerEvent | None
    end: ServerEvent | None
    ended_on: ServerHistory | None = None
    """The log that shows the end of the term, if it is a separate file that names no server."""
    replaced_s: float = math.inf
    """The Unix time at which the next leader was elected."""

    @property
    def won_s(self) -> float:
        return self.won.at_s if self.won else math.inf

    @property
    def end_s(self) -> float:
        return self.end.at_s if self.end else math.inf

    @property
    def number(self) -> int:
        """The number of the term, or 0 if it is unknown."""
        return self.won.term if self.won else 0

    def last_lines(self) -> list[ServerEvent]:
        """Return the events that the leader logged as its term ended."""
        if self.end is None:
            return []
        server = self.ended_on or self.server
        end_s = self.end.at_s
        lines = server.between(end_s - _STEP_DOWN_S, end_s + _STEP_DOWN_S)
        # Leave out the lines about the server's previous term and its next term.
        index = lines.index(self.end)
        before = takewhile(lambda event: event.kind != "leader", reversed(lines[:index]))
        after = takewhile(lambda event: event.kind != "leader", lines[index:])
        lines = [*reversed(list(before)), *after]
        if self.replaced_s < end_s - _STEP_DOWN_S:
            # Ignore the errors, because the leader had already been replaced when it logged them.
            return [event for event in lines if not event.error]
        return lines

    def _before_end(self) -> list[ServerEvent]:
        """Return the events that the leader logged shortly before its term ended."""
        if self.end is None:
            return []
        server = self.ended_on or self.server
        end_s = self.end.at_s
        earlier = reversed(server.between(end_s - _RESIGNING_S, end_s))
        in_term = takewhile(lambda event: event.kind != "leader", earlier)
        return [event for event in in_term if event.at_s < self.replaced_s]

    def has_resigned(self) -> bool:
        """Return whether the leader announced a step-down, a leave or a seal."""
        return any(event.kind in ("resigning", "leaving") for event in self._before_end())

    def errors(self) -> list[ServerEvent]:
        """Return the errors with which the leader gave up its role."""
        unfit = [event for event in self._before_end() if event.kind == "unfit"]
        events = dict.fromkeys(unfit + self.last_lines())
        return [event for event in events if event.error]


def _drop_early_exits(events: Sequence[ServerEvent]) -> list[ServerEvent]:
    """Leave out each request to stop that the server followed with an orderly leave or seal."""
    kept = []
    will_leave = False
    for event in reversed(events):
        if event.kind in ("leaving", "start"):
            will_leave = event.kind == "leaving"
        if not (will_leave and event.kind == "exit"):
            kept.append(event)
    return kept[::-1]


def _begins_with_handover(events: Sequence[ServerEvent]) -> bool:
    """Return whether a server's first change of role is a step-down after a leave or a seal."""
    is_leaving = False
    for event in events:
        if event.kind in _ROLES:
            return is_leaving and event.kind == "follower"
        is_leaving = is_leaving or event.kind == "leaving"
    return False


def _leaderships(server: ServerHistory) -> Iterator[_Leadership]:
    won: ServerEvent | None = None
    end: ServerEvent | None = None
    term = 0
    events = _drop_early_exits(server.events)
    is_leading = _begins_with_handover(events)
    for event in events:
        if event.kind == "initialised":
            # Vault elects its first server only to set up its storage, and then stops Raft.
            won = None
            is_leading = False
        elif is_leading and event.kind in _ROLES + _LEADER_ONLY_EVENTS:
            yield _Leadership(server, won, None if event.kind == "leader" else event)
            won = None
            end = event
            is_leading = False
        elif event.kind in _LEADER_ONLY_EVENTS:
            # Responses to a deposed leader's requests can arrive long after its step-down.
            echo_s = _STEP_DOWN_S if event.kind == "quorum" else GAP_S
            if end is None or event.at_s > end.at_s + echo_s:
                yield _Leadership(server, None, event)
                end = event
        if event.kind == "campaign":
            term = event.term
        elif event.kind == "leader":
            won = event._replace(term=term)
            term = 0
        if event.kind in ("leader", "resigning"):
            is_leading = True
    if won:
        yield _Leadership(server, won, None)


def _ordered_leaderships(servers: Sequence[ServerHistory]) -> list[_Leadership]:
    """Return the terms of all leaders in order, each with the time of its successor's election."""
    leaderships = [leadership for server in servers for leadership in _leaderships(server)]
    succession = _Succession([leadership for leadership in leaderships if leadership.won])
    unelected = (leadership for leadership in leaderships if not leadership.won)
    for leadership in sorted(unelected, key=attrgetter("end_s")):
        succession.add_term_end(leadership)
    return succession.terms()


class _Succession:
    """The terms with a logged election, between which the other terms are inserted by their end."""

    def __init__(self, elected: Sequence[_Leadership]) -> None:
        by_time = sorted(elected, key=attrgetter("won_s"))
        self._elections_s = [leadership.won_s for leadership in by_time]
        # Prefer the term numbers if each election has its own, because clocks can differ.
        numbers = {leadership.number for leadership in elected} - {0}
        self._elected = by_time
        if len(numbers) == len(elected):
            self._elected = sorted(elected, key=attrgetter("number"))
        self._periods: list[list[_Leadership]] = [[]]
        """The terms before the first logged election, and from each such election to the next."""
        self._periods += [[leadership] for leadership in self._elected]

    def add_term_end(self, ended: _Leadership) -> None:
        """Insert a term whose log shows only its end. Add such terms in the order of their ends."""
        period = self._period_for(ended)
        if period and not period[-1].end:  # The log was rotated during this term.
            period[-1] = replace(period[-1], end=ended.end, ended_on=ended.server)
        else:
            period.append(ended)

    def _period_for(self, ended: _Leadership) -> list[_Leadership]:
        elections = bisect_right(self._elections_s, ended.end_s)
        if elections == 0:
            return self._periods[0]
        previous = self._periods[elections - 1]
        lacks_end = not any(leadership.end for leadership in previous)
        if lacks_end and _is_late_step_down(ended, self._elected[elections - 1]):
            return previous
        return self._periods[elections]

    def terms(self) -> list[_Leadership]:
        terms = [leadership for period in self._periods for leadership in period]
        replaced = [replace(old, replaced_s=new.won_s) for old, new in pairwise(terms)]
        return replaced + terms[-1:]


def _is_late_step_down(ended: _Leadership, successor: _Leadership) -> bool:
    """Return whether a term preceded another, although it ended after the other term's election.

    A paused leader steps down only after its successor has been elected.
    """
    server = ended.server
    if server is successor.server:
        return False
    would_show_later_win = server.has_info and server.first_s < successor.won_s
    return would_show_later_win or ended.end_s < successor.won_s + GAP_S


class HashicorpCauses:
    """Explains the leader changes in a cluster of `size` servers."""

    def __init__(
        self,
        servers: Sequence[ServerHistory],
        stalls: Sequence[Stall],
        size: int,
        timeout_ms: float,
        lease_ms: float,
    ) -> None:
        self._servers = servers
        self._size = size
        self._timeout_ms = timeout_ms
        self._lease_ms = lease_ms
        self._patience_s = FOLLOWER_TIMEOUTS * timeout_ms / 1000
        self._stalls_s = {stall.end_s for stall in stalls}
        self._terms = _ordered_leaderships(servers)
        self._has_all_logs = count_simultaneous(servers) >= size

    def elections(self) -> tuple[tuple[Election, ...], int]:
        """Return the elections, and the number of further leader changes at an unknown time."""
        elections = self._elections_from_leaders()
        undated = 0
        for change in further_changes(self._servers, elections):
            if self._has_log_of_winner(change):
                continue
            if change.at_s is None:
                undated += 1
            else:
                election = self._unexplained(change.at_s, change.old_leader)
                election = replace(election, new_leader=change.new_leader, doubt="no log")
                insort(elections, election, key=attrgetter("at_s"))
        return tuple(elections), undated

    def _has_log_of_winner(self, change: SeenChange) -> bool:
        """Return whether a change is already counted, however much the servers' clocks differ."""
        at_s = change.earliest_s
        if self._has_all_logs and self._shows_all_winners(at_s):
            return True
        winners = (server for server in self._servers if change.new_leader in server.addresses)
        return any(
            server.has_info and server.first_s <= at_s <= server.last_s for server in winners
        )

    def _elections_from_leaders(self) -> list[Election]:
        elections = []
        for old, new in pairwise([None, *self._terms, None]):
            if old and new and new.won and self._is_successor(old, new.server, new.won):
                elections.append(_set_winner(self._explain_term_end(old), new.server, new.won))
                continue
            if old and old.end and (new or self._was_replaced(old)):
                elections.append(self._explain_term_end(old))
            if new and new.won:
                election = self._explain_after_unseen_term(
                    new.server, new.won, is_earliest=old is None
                )
                elections.append(_set_winner(election, new.server, new.won))
        return elections

    def vacancy(self) -> Cause | None:
        """Return why the last leader's term ended, if the logs show no successor."""
        for last in self._terms[-1:]:
            if last.end and not self._was_replaced(last):
                return self._explain_term_end(last).cause
        return None

    def leader_errors(self) -> Iterator[LoggedFailure]:
        """Yield the errors that leaders logged just before they stepped down."""
        for term in self._terms:
            name = (term.ended_on or term.server).name
            yield from (LoggedFailure(event.at_s, name, event.error) for event in term.errors())

    def brief_wins_s(self) -> set[float]:
        """Return the Unix times of the elections whose winner was deposed at once."""
        return {
            term.won.at_s
            for term in self._terms
            if term.won and term.end and is_brief(term.end.at_s - term.won.at_s, self._timeout_ms)
        }

    def _shows_all_winners(self, at_s: float) -> bool:
        # Quiet servers log nothing, so the end of a log does not show where its coverage ends.
        covering = (server.has_info and server.first_s <= at_s + GAP_S for server in self._servers)
        return sum(covering) >= self._size

    def _leader_search(self, server: ServerHistory, until_s: float) -> list[ServerEvent]:
        """Return a server's changes of role since it last had a leader, the latest first."""
        search: list[ServerEvent] = []
        for event in server.before(until_s):
            was_down = bool(search) and search[-1].kind == "start"
            is_recent = (search[-1].at_s if search else until_s) - event.at_s <= self._patience_s
            if event.kind not in _ROLES or (event.kind == "leader" and event.at_s == until_s):
                continue
            if event.kind == "leader":
                break
            if not (is_recent or (was_down and event.kind in ("campaign", "exit"))):
                break
            search.append(event)
            if event.kind == "lost" and event.peer:
                break
        return search

    def _is_successor(self, old: _Leadership, winner: ServerHistory, won: ServerEvent) -> bool:
        """Return whether an election followed a term, with no sign of another leader in between."""
        if old.won and old.won.term and won.term == old.won.term + 1:
            return True
        if old.end and self._shows_all_winners(old.end.at_s):
            return True
        if old.end and old.server is winner and _found_no_leader(winner, old.end, won):
            return True
        search = self._leader_search(winner, won.at_s)
        lost = _lost_leader(search)
        if lost and any(lost in server.addresses for server in self._servers):
            return True
        if lost and old.server.addresses:
            return False
        # A server that is quiet for longer than its timer allows has a leader.
        since_s = search[-1].at_s if search else won.at_s
        return old.end is None or since_s <= old.end.at_s + self._patience_s

    def _was_replaced(self, last: _Leadership) -> bool:
        """Return whether the last known leader went on to follow a server that has no log."""
        server = last.ended_on or last.server
        if last.end is None or self._shows_all_winners(last.end.at_s):
            return False
        later = [
            event for event in server.between(last.end.at_s, server.last_s) if event.kind in _ROLES
        ]
        if not later and not server.has_info:
            return True
        roles = pairwise([last.end, *later, ServerEvent(server.last_s, "end")])
        return any(
            b.at_s - a.at_s > self._patience_s and a.kind != "exit" and b.kind != "start"
            for a, b in roles
        )

    def _explain_after_unseen_term(
        self, winner: ServerHistory, won: ServerEvent, *, is_earliest: bool
    ) -> Election:
        """Explain an election for which no log mentions the previous leader's term."""
        lost = _lost_leader(self._leader_search(winner, won.at_s))
        if lost in winner.addresses:
            lost = None  # A server cannot have followed itself.
        old = next((server for server in self._servers if lost in server.addresses), None)
        election = self._unexplained(won.at_s, old.name if old else lost)
        if not is_earliest:
            return replace(election, doubt="no log")
        if any(event.kind == "initialised" for event in winner.before(won.at_s)):
            return replace(election, cause="first")
        if old and old.first_s <= won.at_s:
            return self._explain_term_end(_Leadership(old, None, _first_role(old)))
        logged = [server for server in self._servers if server.first_s <= won.at_s + OPENING_S]
        first_roles = [_first_role(server) for server in logged]
        kinds = {role.kind if role else None for role in first_roles}
        is_opening = len(logged) > 1 and all(_opens_with_start(server) for server in logged)
        if 0 < won.term <= FIRST_TERM or (is_opening and not lost):
            return replace(election, cause="first")
        if kinds <= {"start", "exit"} and len(logged) >= self._size:
            return replace(election, cause="restart")  # The unknown leader must have stopped too.
        return replace(election, doubt="no log")

    def _unexplained(self, at_s: float, old_leader: str | None) -> Election:
        return Election(
            at_s=at_s,
            term=0,
            old_leader=old_leader,
            new_leader="",
            cause="unknown",
            timeout_ms=self._timeout_ms,
        )

    def _explain_term_end(self, term: _Leadership) -> Election:
        """Return the leader change that ended a term, without its winner."""
        server = term.ended_on or term.server
        end = term.end
        if end is None:
            return replace(self._unexplained(server.last_s, server.name), doubt="no log")
        election = self._unexplained(end.at_s, server.name)
        lines = term.last_lines()
        kinds = {event.kind for event in lines}
        cause: Cause | None = None
        if "quorum" in kinds and end.kind != "exit":
            cause = self._lease_expiry_cause(lines)
        elif kinds & {"transferring", "transferred"} or term.has_resigned():
            is_forced = any(event.kind == "unfit" for event in term.errors())
            cause = "error" if is_forced else "transfer"
        elif end.kind in ("start", "exit"):
            cause = "restart"
        elif "newer" in kinds:
            newer = [event for event in lines if event.kind == "newer"]
            if returned := self._returned_follower(server, newer) or self._lone_candidate(
                term, newer[0]
            ):
                return replace(election, cause="rejoin", returned=returned)
        elif kinds & {"error", "failed commit", "unfit"}:
            cause = "error"
        if cause is None:
            return replace(election, doubt="paused or cut off")
        return replace(election, cause=cause)

    def _lease_expiry_cause(self, lines: Sequence[ServerEvent]) -> Cause | None:
        """Return why a leader's lease expired.

        A check that ran on time proves that the leader was running. A late check proves a stall.
        """
        check = takewhile(lambda event: event.kind != "quorum", lines)
        contacts = [event for event in check if event.kind == "contact"]
        if not contacts:
            return None
        # The leader lost its majority when the last of these followers fell silent.
        latest = {contact.peer: contact for contact in contacts}
        last = min(latest.values(), key=lambda contact: contact.silent_ms)
        if last.silent_ms <= LATE_FACTOR * self._lease_ms:
            return "quorum"
        if 0 < last.silent_ms % _LEASE_STEP_MS <= _ON_TIME_MS:
            return None  # The check may have been on time, with a longer lease than is assumed.
        is_late = last.silent_ms > self._lease_ms + _JITTER_MS
        is_stall = is_late and any(contact.at_s in self._stalls_s for contact in contacts)
        return "stall" if is_stall else None

    def _returned_follower(self, leader: ServerHistory, newer: Sequence[ServerEvent]) -> str | None:
        """Return the follower that raised its term while the running leader could not reach it.

        A leader that wakes from a pause also finds a newer term, so that line alone does not prove
        a rejoin.
        """
        first = newer[0]
        names = {first.peer, first.peer_address} - {""}
        campaigned_s = first.at_s
        others = 0
        for server in self._servers:
            search = self._leader_search(server, first.at_s) if server is not leader else []
            if campaigns_s := [event.at_s for event in search if event.kind == "campaign"]:
                others += 1
                if names & server.addresses:
                    campaigned_s = campaigns_s[-1]
        if max(others, len({event.peer for event in newer})) > self._size // 2:
            return None
        # The follower had heard nothing for at least a timeout before it campaigned.
        meanwhile = leader.between(
            campaigned_s - self._timeout_ms / 1000, first.at_s - self._lease_ms / 2000
        )
        missed = (event.peer for event in meanwhile if event.kind in ("contact", "unreachable"))
        return first.peer if names.intersection(missed) else None

    def _lone_candidate(self, term: _Leadership, newer: ServerEvent) -> str | None:
        """Return the follower that campaigned in vain while a majority kept following the leader.

        The campaigns must last long enough for all followers to have noticed a silent leader.
        """
        if term.replaced_s < newer.at_s or not self._shows_all_winners(newer.at_s):
            return None
        names = {newer.peer, newer.peer_address}
        follower = next((server for server in self._servers if names & server.addresses), None)
        if follower is None:
            return None
        roles = (event for event in follower.before(newer.at_s) if event.kind in _ROLES)
        attempts = list(takewhile(lambda event: event.kind in _SEARCHING, roles))
        if not attempts or attempts[-1].at_s > newer.at_s - self._patience_s:
            return None
        since_s = attempts[-1].at_s
        troubled = []
        for server in self._servers:
            meanwhile = server.between(since_s, newer.at_s)
            if server is not term.server and any(event.kind in _ROLES for event in meanwhile):
                troubled.append(server)
        return newer.peer if len(troubled) <= self._size // 2 else None


def _set_winner(election: Election, winner: ServerHistory, won: ServerEvent) -> Election:
    return replace(election, at_s=won.at_s, term=won.term, new_leader=winner.name)


def _found_no_leader(server: ServerHistory, end: ServerEvent, won: ServerEvent) -> bool:
    """Return whether a deposed leader kept running, and timed out without knowing a successor."""
    meanwhile = server.between(end.at_s, won.at_s)
    kinds = [event.kind for event in meanwhile if event.kind in ("start", "follower", "lost")]
    return kinds[-1:] == ["lost"] and "start" not in kinds and not _lost_leader(meanwhile)


def _lost_leader(search: Sequence[ServerEvent]) -> str | None:
    return next((event.peer for event in search if event.kind == "lost" and event.peer), None)


def _opens_with_start(server: ServerHistory) -> bool:
    role = _first_role(server)
    return role is not None and role.kind == "start" and role.at_s < server.first_s + OPENING_S


def _first_role(server: ServerHistory) -> ServerEvent | None:
    return next((event for event in server.events if event.kind in _ROLES), None)
