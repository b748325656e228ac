"""Finds the log line that proves why a leader of etcd was replaced.

The proof is nearly always in the old leader's own log: the first line after its election that shows
it in another role. The behaviour of other members at about that time is not enough.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import chain
from operator import attrgetter

from raftfast.tuning.clusters.cluster_data import FIRST_TERM, OPENING_S, Cause, Election, Stall
from raftfast.tuning.clusters.outages import GAP_S
from raftfast.tuning.clusters.shutdowns import Downtime
from .log import EtcdLog, RaftEvent
from .term_history import Succession, TermHistory

_CLOCK_ERROR_S = 1.0
"""The assumed error of a timestamp in seconds. Some logs have no fractions of a second."""
_end_s = attrgetter("end_s")
_term = attrgetter("term")


class EtcdCauses:
    """Explains the leader changes in a cluster of `size` members.

    `stalls` are sorted by end time. Lists are searched by bisection, because a flapping cluster has
    thousands of elections a day.
    """

    def __init__(
        self,
        history: TermHistory,
        logs: Sequence[EtcdLog],
        stalls: Sequence[Stall],
        downtimes: Iterable[Downtime],
        size: int,
        heartbeat_ms: float,
    ) -> None:
        self._history = history
        self._size = size
        self._heartbeat_ms = heartbeat_ms
        self._stalls = stalls
        self._longest_s = max((stall.length_ms for stall in stalls), default=0.0) / 1000
        self._began_s: defaultdict[str, float] = defaultdict(lambda: math.inf)
        """The Unix time at which each member's logs begin."""
        for log in logs:
            if log.span:
                for member in log.own_ids:
                    self._began_s[member] = min(self._began_s[member], log.span[0])
        self._campaigns = sorted(
            {campaign for log in logs for campaign in log.campaigns}, key=_term
        )
        self._step_downs = sorted({step_down for log in logs for step_down in log.step_downs})
        self._removals = [removal for log in logs for removal in log.removed_s.items()]
        self._downtimes: defaultdict[str | None, list[Downtime]] = defaultdict(list)
        for downtime in sorted(downtimes):
            self._downtimes[downtime.member].append(downtime)

    def elections(self, timeouts: Sequence[tuple[float, float]]) -> tuple[Election, ...]:
        """Return the elections. `timeouts` pairs Unix times with the timeout in ms from then on."""

        def timeout_at(at_s: float) -> float:
            return timeouts[max(0, bisect_right(timeouts, (at_s, math.inf)) - 1)][1]

        elections = []
        unmatched = dict.fromkeys(self._step_downs)
        for change in self._history.successions():
            timeout_ms = timeout_at(change.at_s)
            step_downs = (
                step_down
                for step_down in self._step_downs_in(change, timeout_ms)
                if step_down in unmatched
            )
            if step_down := next(step_downs, None):
                del unmatched[step_down]
            elections.append(self._election(change, timeout_ms, has_stepped_down=bool(step_down)))
        # A log without info lines shows no terms, but each of its step-downs ended a term.
        for at_s, member in unmatched:
            if member not in self._history.members:
                elections.append(
                    Election(
                        at_s=at_s,
                        term=0,
                        old_leader=member,
                        new_leader="",
                        cause="quorum",
                        timeout_ms=timeout_at(at_s),
                    )
                )
        return tuple(elections)

    def vacancy(self) -> Cause | None:
        """Return why the last leader stepped down, if the logs show no successor."""
        if not (end := self._history.last_step_down()):
            return None
        step_downs_s = (at_s for at_s, member in self._step_downs if member == end.member)
        return (
            "quorum"
            if any(abs(end.at_s - at_s) <= _CLOCK_ERROR_S for at_s in step_downs_s)
            else "unknown"
        )

    def _election(
        self, change: Succession, timeout_ms: float, *, has_stepped_down: bool
    ) -> Election:
        old = change.old_leader
        end = change.end
        election = Election(
            at_s=change.at_s,
            term=change.term,
            old_leader=old,
            new_leader=change.leader,
            cause="unknown",
            timeout_ms=timeout_ms,
        )
        cause: Cause
        if self._is_first(change):
            cause = "first"
        elif self._was_transferred(change, timeout_ms):
            cause = "transfer"
        elif self._had_stopped(change) and not has_stepped_down:
            cause = "restart"
        elif self._had_stalled(change, timeout_ms):
            cause = "stall"
        elif has_stepped_down:
            cause = "quorum"
        elif returned := self._returned_follower(change, timeout_ms):
            return replace(election, cause="rejoin", returned=returned)
        else:
            kept_running = end is not None and end.kind != "started"
            return replace(election, doubt="paused or cut off" if kept_running else "no log")
        return replace(election, cause=cause)

    def _step_downs_in(self, change: Succession, timeout_ms: float) -> list[tuple[float, str]]:
        """Return the step-downs that can belong to the old leader's term."""
        # A leader that is cut off may step down after the others have replaced it.
        until_s = min(change.ended_s + _reaction_s(timeout_ms), change.led_again_s)
        first = bisect_left(self._step_downs, change.since_s, key=lambda step_down: step_down[0])
        last = bisect_right(self._step_downs, until_s, key=lambda step_down: step_down[0])
        return [
            step_down
            for step_down in self._step_downs[first:last]
            if change.old_leader in (step_down[1], None)
        ]

    def _is_first(self, change: Succession) -> bool:
        """Return whether the cluster is new, or the logs begin with the start of its members."""
        if change.old_leader:
            return False
        starts = _opening_starts(change)
        if change.term <= FIRST_TERM or any(start.term == 0 for start in starts):
            return True
        has_exit = any(downtimes[0].start_s < change.at_s for downtimes in self._downtimes.values())
        are_opening = all(start.at_s < self._began_s[start.member] + OPENING_S for start in starts)
        return bool(starts) and are_opening and not has_exit

    def _was_transferred(self, change: Succession, timeout_ms: float) -> bool:
        for events in change.events.values():
            transfers = [
                event for event in events if event.kind == "transfer" and event.term < change.term
            ]
            if transfers:
                # etcd abandons a transfer that has not raised the term within a timeout.
                last = transfers[-1]
                raised_s = next(
                    (event.at_s for event in events if event.term > last.term), change.at_s
                )
                if raised_s - last.at_s <= timeout_ms / 1000 + _CLOCK_ERROR_S:
                    return True
        return False

    def _had_stopped(self, change: Succession) -> bool:
        if not change.old_leader:  # If all members restarted, the unknown leader did too.
            return len(_opening_starts(change)) >= self._size
        # A leader that is removed from the cluster exits without a transfer.
        removals_s = (at_s for member, at_s in self._removals if member == change.old_leader)
        if any(change.at_s - GAP_S < at_s < change.at_s for at_s in removals_s):
            return True
        if end := change.end:
            if end.kind != "started":
                return False
            # A member starts in the last term that it knew.
            if end.term < change.term and change.old_term in (end.term, None):
                return True
        downtimes = self._downtimes.get(change.old_leader, [])
        count = bisect_right(
            downtimes, change.at_s + _CLOCK_ERROR_S, key=lambda downtime: downtime.start_s
        )
        return count > 0 and downtimes[count - 1].end_s > max(change.since_s, change.at_s - GAP_S)

    def _had_stalled(self, change: Succession, timeout_ms: float) -> bool:
        """Return whether the old leader's term ended with a stall that outlasted the timeout."""
        until_s = change.ended_s + _CLOCK_ERROR_S
        first = bisect_left(self._stalls, change.ended_s - _reaction_s(timeout_ms), key=_end_s)
        last = bisect_right(self._stalls, until_s + self._longest_s, key=_end_s)
        return any(
            stall.leader == change.old_leader
            and stall.length_ms + self._heartbeat_ms >= timeout_ms
            and change.since_s - _CLOCK_ERROR_S <= stall.start_s <= until_s
            for stall in self._stalls[first:last]
        )

    def _returned_follower(self, change: Succession, timeout_ms: float) -> str | None:
        """Return the follower whose higher term deposed a leader that still had its majority."""
        end = change.end
        if end is None or end.kind == "started":
            return None
        old_term = end.term if end.kind in ("response", "request") else change.old_term
        if old_term is None:
            return None
        first = bisect_left(self._campaigns, old_term, key=_term)
        last = bisect_left(self._campaigns, change.term, key=_term)
        campaigns = self._campaigns[first:last]
        if end.kind == "response" and end.peer_term == change.term == old_term + 1:
            follower = end.peer if self._preceded_winner(end, change, timeout_ms) else None
        elif end.kind in ("response", "request"):
            # A request for the very next term is an ordinary election, and so is a later term
            # that somebody won.
            lowest = old_term + (1 if end.kind == "response" else 2)
            follower = end.peer if lowest <= end.peer_term < change.term else None
        else:
            failed = [
                campaign.member
                for campaign in campaigns
                if campaign.kind == "vote" and campaign.term > old_term
            ]
            is_one_member = len(failed) > 1 and len(set(failed)) == 1
            follower = failed[0] if is_one_member else None
        # With pre-vote, a member raises its term only if a majority has lost the leader.
        has_pre_vote = any(
            campaign.kind == "pre-vote" and campaign.member == follower for campaign in campaigns
        )
        if has_pre_vote or follower == change.old_leader:
            return None
        return (
            follower
            if len({follower, *_leaderless_followers(change, end)}) <= self._size // 2
            else None
        )

    def _preceded_winner(self, response: RaftEvent, change: Succession, timeout_ms: float) -> bool:
        """Return whether a follower had reached the winner's term on its own when it responded.

        After a pause or a partition, a leader gets the same response from its successor's
        followers, and may hear from the successor only a second later.
        """
        if response.peer != change.leader and self._has_campaigned(response.peer, change):
            return True
        winners_events = change.events.get(change.leader, ())
        has_winners_log = any(event.term == change.term for event in winners_events)
        # The other followers wait for a timeout after the last heartbeat, less a part of a tick.
        wait_ms = timeout_ms - 2 * self._heartbeat_ms
        return has_winners_log and 1000 * (change.at_s - response.at_s) >= wait_ms

    def _has_campaigned(self, member: str | None, change: Succession) -> bool:
        """Return whether any log shows that a member campaigned right after the old term."""
        first = bisect_left(self._campaigns, change.term, key=_term)
        last = bisect_right(self._campaigns, change.term, key=_term)
        campaigns = (
            campaign for campaign in self._campaigns[first:last] if campaign.member == member
        )
        if any(campaign.kind == "vote" for campaign in campaigns):
            return True
        return any(
            event.kind == "asked" and event.peer == member and event.term == change.term - 1
            for event in chain(*change.events.values())
        )


def _reaction_s(timeout_ms: float) -> float:
    """Return the time within which a member notices that its leader or its majority is silent."""
    return 2 * timeout_ms / 1000 + _CLOCK_ERROR_S


def _opening_starts(change: Succession) -> list[RaftEvent]:
    """Return each member's first event if all of these are starts before the election."""
    firsts = [events[0] for events in change.events.values() if events]
    are_starts = all(event.kind == "started" and event.term < change.term for event in firsts)
    return firsts if are_starts else []


def _leaderless_followers(change: Succession, end: RaftEvent) -> set[str | None]:
    """Return the followers that had lost the old leader before its term ended."""
    leader_events = change.events[end.member]
    members = {
        event.peer for event in leader_events if event.kind == "asked" and event.term < change.term
    }
    for member, events in change.events.items():
        before_end = [event for event in events if event.at_s < end.at_s]
        earlier = [event for event in before_end if event.leader or event.kind == "started"]
        # Timestamps may be too coarse to show that a member found a brief leader before its end.
        later = (event for event in events if event.at_s >= end.at_s)
        if not earlier or any(_follows_old_leader(event, change) for event in later):
            continue
        if earlier[-1].kind in ("lost", "started") or earlier[-1].term == change.term:
            members.add(member)
    return members


def _follows_old_leader(event: RaftEvent, change: Succession) -> bool:
    return event.kind == "elected" and event.term == change.old_term
