"""Finds the first slow write that could cause an election, by visiting only the long writes.

A leader begins each write by sending an entry, so only the part of a write that outlasts the next
heartbeat *widens* the gap between two broadcasts. A follower's write cannot make its own timer
expire, but delays its responses. If writes block everything, a response can also wait at the
leader.
"""

from ...constants import *
from ...primitives.functions import inline
from .survey import Survey


class LongWrites:
    """All attributes last for one attempt to skip. All times are in ns."""

    def __init__(self, survey: Survey) -> None:
        self.outsiders = survey.outsiders
        self.latency = survey.latency
        self.deadlines = survey.deadlines
        self.raft = survey.raft
        self.writes = survey.disks.slow_writes
        self.clock = survey.disks.clock
        self.blocks = self.writes.blocks != WRITES_BLOCK_NOTHING
        self.blocks_all = self.writes.blocks == WRITES_BLOCK_EVERYTHING
        self.timer_spare_ns = NEVER  # by how much the gaps may widen before a timer expires
        self.quorum_spare_ns = NEVER  # the same for the quorum check, including the waits
        # The current chain: the sum of its widenings, and the longest write on each side.
        self.widening_ns = 0
        self.at_follower_ns = 0
        self.at_leader_ns = 0
        self.longest_ns = 0  # the longest write before the result of `first_harmful`

    def make_room(self, leader: int, now: int, period: int) -> bool:
        """Return whether all short writes are harmless, if necessary by tolerating no loss."""
        has_room = self.measure(leader, now, period)
        if not has_room and self.deadlines.misses_max > 0:
            self.deadlines.admit_no_loss(0)  # Losses are usually much rarer than short writes.
            has_room = self.measure(leader, now, period)
        return has_room

    def measure(self, leader: int, now: int, period: int) -> bool:
        """Set the spare times, and return whether all short writes are harmless."""
        self.begin_chain()
        if not self.blocks:
            return True
        if not self.blocks_all and self.clock.tick[leader] < self.writes.short_ns:
            return False
        gap_ns = (self.deadlines.misses_max + 1) * (period + self.poll_ns()) + self.latency.max_ns
        # The running timers count as if the previous heartbeat had restarted them.
        timeout_ns = min(self.deadlines.shortest_ns, self.deadlines.first_expiry - now + period)
        self.timer_spare_ns = timeout_ns - gap_ns - 1
        if self.raft.checks_quorum:
            window_ns = self.deadlines.quorum_window(leader, period)
            if self.raft.checks_quorum == QUORUM_CHECK_PERIODIC:
                window_ns -= period  # The check after a late heartbeat comes early.
                window_ns -= self.raft.heartbeats_per_check[leader] * self.poll_ns()
            elif not self.raft.has_quorum_responded(leader, now - period):
                return False
            self.quorum_spare_ns = window_ns - gap_ns - self.latency.max_ns - 1
        return self.is_harmless()

    @inline
    def begin_chain(self) -> None:
        self.widening_ns = 0
        self.at_follower_ns = self.writes.short_ns
        self.at_leader_ns = self.writes.short_ns

    @inline
    def is_harmless(self) -> bool:
        delay_ns = self.widening_ns + self.at_follower_ns
        if self.blocks_all:
            delay_ns += self.at_leader_ns
        return self.widening_ns <= self.timer_spare_ns and delay_ns <= self.quorum_spare_ns

    def first_harmful(self, leader: int, now: int, period: int, end: int) -> int:
        """Return when a long write hangs or uses up the spare time, or else `end`.

        The writes of a *chain* are so close together that they could all delay the same message.
        """
        absorbed_ns = period if self.blocks_all else self.clock.tick[leader]
        gap_ns = period + self.poll_ns()
        reach_ns = (self.deadlines.misses_max + 2) * gap_ns + 2 * self.latency.max_ns
        self.longest_ns = self.writes.short_ns
        chain_until = 0
        at = now
        while True:
            after = at
            at = end
            writer = NONE
            for i in range(self.outsiders.nodes):
                if i == leader or self.outsiders.peer[i] == PEER_HEARD:
                    next_at = self.writes.next_long(i, after)
                    writer = i if next_at < at else writer
                    at = min(at, next_at)
            if writer == NONE:
                return end
            if at > chain_until:
                self.begin_chain()
            duration_ns = self.writes.long_duration_ns(writer, at)
            if writer == leader:
                self.widening_ns += max(0, duration_ns - absorbed_ns)
                self.at_leader_ns = max(self.at_leader_ns, duration_ns)
            else:
                self.at_follower_ns = max(self.at_follower_ns, duration_ns)
            if duration_ns > HANG_NS or not self.is_harmless():
                return at
            self.longest_ns = max(self.longest_ns, duration_ns)
            chain_until = max(chain_until, at + duration_ns + reach_ns + self.writes.short_ns)

    @inline
    def poll_ns(self) -> int:
        """Return by how much the interval after a late heartbeat can differ from the period."""
        return self.clock.poll_high if self.blocks_all else 0

    def delay_ns(self) -> int:
        """Return the longest time for which a passed write holds up a message."""
        return self.longest_ns if self.blocks else 0
