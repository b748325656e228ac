"""Somebody who holds a lease in the cluster's data, such as a Kubernetes controller."""

from __future__ import annotations

from ..config import LeaseConfig
from ..constants import *
from ..primitives.functions import *
from .rng import Rng


class LeaseHolder:
    """Counts how often an outage costs the holder its lease, and for how long its service is away.

    Renewals are not simulated: the first one of an outage is due at a random time, and all else
    follows from when the cluster commits again. Outages that begin before somebody holds the lease
    again count as one. `config.LeaseConfig` describes the settings.
    """

    def __init__(self, rng: Rng, config: LeaseConfig) -> None:
        self.rng = rng
        self.holder = config.holder
        self.renew_ns = config.renew_ns
        self.deadline_ns = config.deadline_ns
        self.retries = config.retries
        self.expires_ns = config.expires_ns
        self.renewed_ns = config.renewed_ns
        self.election_ns = config.election_ns
        self.retry_ns = config.retry_ns
        self.contenders = config.contenders
        self.enabled = int(self.deadline_ns > 0)
        self.start(NONE, NO_TERM)

    def start(self, leader: int, term: int) -> None:
        """Start a trial with the leader of `term`, or NONE."""
        self.leader = leader
        self.term = term
        self.outages = 0
        self.lost_leases = 0
        self.leaseless_ns = 0
        self.begin_outage(0)

    def begin_outage(self, now: int) -> None:
        """Begin an outage at `now` (ns), which lasts no time so far."""
        self.outages += 1
        self.is_pending = 1  # its cost is not counted yet
        self.since = now
        self.until = now
        self.first_until = NEVER  # the end of its first part, once that is past
        self.elected_at = NEVER  # the last new leader
        self.former = self.leader  # NONE once it has crashed
        self.back_at = NEVER  # from when on that one is in touch with a quorum again
        key = random_key(DRAW_RENEWAL, 0)
        self.renewal_at = now + self.rng.below(key, self.outages, self.renew_ns)

    def update(self, leader: int, term: int, commits_at: int, now: int) -> None:
        """Record that the leader of `term` can commit from `commits_at` on; NONE, NEVER if none."""
        if self.is_pending and now > self.held_at():
            self.count_outage()
        is_new = leader != NONE and term != self.term
        if not self.is_pending and (commits_at > now or (is_new and self.holder == HOLDER_LEADER)):
            self.begin_outage(now)
        if self.until < now:  # Or every later hiccup would make contenders count anew.
            self.first_until = min(self.first_until, self.until)
        if commits_at > now or self.until > now:
            self.until = commits_at
        if is_new:
            self.leader = leader
            self.term = term
            self.elected_at = now

    def finish(self, at: int) -> None:
        """End the trial at `at` (ns), and with it an outage."""
        if self.former != NONE:
            self.back_at = min(self.back_at, at)
        elif self.until > at:
            self.elected_at = at  # undisturbed.py reports no leader that ends the trial.
        self.until = min(self.until, at)
        if self.is_pending:
            self.count_outage()

    def count_outage(self) -> None:
        """Count what the last outage has cost."""
        self.is_pending = 0
        if self.is_lost():
            # A client works until it gives up; a server of the cluster was gone from the start.
            gives_up_at = self.renewal_at + self.deadline_ns
            away_since = gives_up_at if self.holder == HOLDER_CLIENT else self.since
            self.lost_leases += 1
            self.leaseless_ns += self.held_at() - away_since

    def is_lost(self) -> int:
        """Return whether the outage costs the lease, if nothing else happens."""
        if self.holder == HOLDER_REPLICA:
            return self.back_at > self.renewal_at + self.deadline_ns
        if self.elected_at != NEVER:
            # PD also resigns after a transfer of leadership (server.go, `campaignLeader`).
            if self.holder == HOLDER_LEADER:
                return 1
            # Nobody answers a request that went to the old leader.
            if not self.retries and self.until > self.renewal_at:
                return 1
        return self.until > self.renewal_at + self.deadline_ns

    def held_at(self) -> int:
        """Return when the outage is over and somebody holds the lease, if nothing else happens."""
        if not self.is_lost():
            return self.until
        free_at = self.renewal_at - self.renew_ns + self.expires_ns
        if self.renewed_ns > 0 and self.elected_at != NEVER:
            free_at = self.elected_at + self.renewed_ns
        elif self.contenders > 0 and self.holder == HOLDER_CLIENT:
            return self.taken_at()
        if self.holder == HOLDER_REPLICA:
            free_at += min(self.elected_at - self.since, self.election_ns)
        if self.holder == HOLDER_CLIENT:
            free_at = max(free_at, self.renewal_at + self.deadline_ns)
        else:
            free_at = min(free_at, self.back_at)  # It gives the lease back.
        return max(free_at, self.until) + self.next_look(0)

    def taken_at(self) -> int:
        """Return when the first contender has watched a lost lease expire, and takes it."""
        readable_at = min(self.first_until, self.until)
        gives_up_at = self.renewal_at + self.deadline_ns
        # The holder starts again, and remembers nothing.
        free_at = max(readable_at, gives_up_at) + self.expires_ns
        first = max(free_at, self.until) + self.next_look(0)
        for other in range(1, self.contenders):
            seen_at = self.renewal_at - self.renew_ns + self.next_look(2 * other)
            if seen_at > self.since:
                seen_at = max(seen_at, readable_at)
            free_at = max(seen_at + self.expires_ns, gives_up_at)
            first = min(first, max(free_at, self.until) + self.next_look(2 * other + 1))
        return first

    def next_look(self, draw: int) -> int:
        """Return a time (ns) until somebody looks at the lease; the same for the same `draw`."""
        return self.rng.below(random_key(DRAW_TAKEOVER, draw), self.outages, self.retry_ns)
