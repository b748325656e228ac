"""Measures how long a cluster cannot serve its clients, for scenarios with faults."""

from __future__ import annotations

from ..constants import *
from ..primitives.functions import *
from ..world.lease_holder import LeaseHolder
from ..world.network import Network
from ..world.server_queue import ServerQueue


class Availability:
    """Tracks whether the cluster can commit entries, and measures its downtime.

    The cluster can commit if a leader is running and can exchange messages with a quorum of running
    voters, counting the leader itself. `update` must be called whenever one of these conditions may
    have changed.

    `enabled` is 1 if the scenario has faults, starts with a steady leader, or has a client whose
    lease could be lost in an outage. In all other scenarios, a newly elected leader has just heard
    from a quorum, and nothing can separate it from that quorum. The cluster is then unavailable
    only while it has no leader, and `Counters` measures that time.
    """

    def __init__(
        self, network: Network, server_queue: ServerQueue, lease_holder: LeaseHolder, enabled: int
    ) -> None:
        self.network = network
        self.server_queue = server_queue
        self.queue = self.network.queue
        self.raft = self.network.raft
        self.lease_holder = lease_holder
        self.enabled = enabled

    def start(self) -> None:
        """Start a trial at t = 0."""
        self.available = 0
        self.available_since_ns = 0
        self.unavailable_since_ns = 0
        self.unavailable_ns = 0
        self.longest_outage_ns = 0
        if self.lease_holder.enabled:
            leader = self.find_leader()
            self.lease_holder.start(leader, NO_TERM if leader == NONE else self.raft.term[leader])
        self.update(0)

    def update(self, now: int) -> None:
        """Check whether the cluster is available from `now` (ns) on."""
        available = 1 if self.find_leader() != NONE else 0
        if available and not self.available:
            self.available_since_ns = now
        elif self.available and not available and now > self.available_since_ns:
            # An outage ends only if the cluster stays available for some time, because no client
            # can be served in zero time.
            self.record_outage()
            self.unavailable_since_ns = now
        self.available = available
        if self.lease_holder.enabled:
            self.update_lease(now)

    def update_lease(self, now: int) -> None:
        """Report to the lease holder whether and when the cluster can commit, as of `now` (ns).

        Lease renewals also wait for disks, so this method must also be called when a slow write
        begins.
        """
        leader = self.find_leader()
        if leader == NONE:
            self.lease_holder.update(NONE, NO_TERM, NEVER, now)
        else:
            self.lease_holder.update(
                leader, self.raft.term[leader], self.ready_at(leader, now), now
            )
        former = self.lease_holder.former
        if former == NONE or self.lease_holder.back_at < now:
            return
        self.lease_holder.back_at = self.ready_at(former, now)
        if not self.network.alive[former]:
            self.lease_holder.former = NONE

    def record_outage(self) -> None:
        """Count the outage that lasted from `unavailable_since_ns` to `available_since_ns`."""
        outage_ns = self.available_since_ns - self.unavailable_since_ns
        self.unavailable_ns += outage_ns
        self.longest_outage_ns = max(self.longest_outage_ns, outage_ns)

    def unavailable_until(self, now: int) -> int:
        """Return the total time before `now` in which the cluster could not commit, in ns."""
        end = self.available_since_ns if self.available else now
        return self.unavailable_ns + end - self.unavailable_since_ns

    def finish(self, at: int) -> None:
        """End the trial at `at` (ns)."""
        if not self.available:
            self.available_since_ns = at
        self.record_outage()
        if self.lease_holder.enabled:
            self.lease_holder.finish(at)

    def find_leader(self) -> int:
        """Return the highest-term leader that can commit entries, or NONE."""
        leader = NONE
        for i in range(self.raft.nodes):
            is_newer = leader == NONE or self.raft.term[i] > self.raft.term[leader]
            if self.raft.role[i] == ROLE_LEADER and is_newer and self.can_commit(i):
                leader = i
        return leader

    def can_commit(self, leader: int) -> int:
        """Return whether `leader` is running, accepts entries, and can reach a quorum.

        A leader accepts no entries until it has persisted its vote, and none during a leadership
        transfer.
        """
        if self.queue.is_leader_pending(leader) or self.raft.is_transferring(leader):
            return 0
        return self.has_quorum(leader, NEVER)

    def has_quorum(self, server: int, at: int) -> int:
        """Return whether `server` is running and can reach a quorum at time `at` (ns).

        Servers that are still writing to disk at that time do not count.
        """
        if not self.is_running(server) or self.server_queue.writing_until[server] > at:
            return 0
        count = 1
        for i in range(self.raft.nodes):
            is_ready = self.is_running(i) and self.server_queue.writing_until[i] <= at
            if i != server and self.raft.voter[i] and is_ready:
                count += self.network.can_reach(server, i) and self.network.can_reach(i, server)
        return count >= self.raft.quorum

    def ready_at(self, server: int, now: int) -> int:
        """Return the earliest time from `now` onwards when `has_quorum` is true, or NEVER."""
        first = NEVER
        for i in range(self.raft.nodes):
            at = max(now, self.server_queue.writing_until[i])
            if at < first and self.has_quorum(server, at):
                first = at
        return first

    def is_running(self, server: int) -> int:
        """Return whether `server` is neither down nor paused."""
        return self.network.alive[server] and not self.server_queue.paused[server]
