"""Follows a leader through its slow writes, which send entries and can delay heartbeats."""

from ...constants import *
from ...primitives.functions import inline, to_float, to_int
from ...world.disks import Disks


class LeaderWrites:
    """Records the leader's state after each of `count` writes. Index 0 is the start of the skip.

    The heartbeats that follow a state are one period apart. All times are in ns.
    """

    def __init__(self, disks: Disks) -> None:
        self.disks = disks
        self.writes = self.disks.slow_writes
        self.clock = self.disks.clock
        self.timeouts = self.disks.timeouts
        self.count = 0
        self.began_at = [0] * LEADER_WRITES_SIZE
        self.due = [0] * LEADER_WRITES_SIZE  # the time of a later heartbeat
        self.sent = [0] * LEADER_WRITES_SIZE  # the number of heartbeats before `due`
        # The result of `find_heartbeat`, and the number of heartbeats before it.
        self.at = 0
        self.heartbeats = 0

    def usual_span(self) -> int:
        """Return a time in which the leader's writes nearly always fit into the arrays."""
        chance = self.writes.short_chance + self.writes.long_chance
        return to_int(min(0.9 * LEADER_WRITES_SIZE / chance, to_float(DURATION_MAX_NS)))

    def record(self, leader: int, now: int, period: int, end: int, entry_ns: int) -> int:
        """Record the writes before `end`, and return the time up to which all are recorded.

        Each write moves `end` forward by `entry_ns`.
        """
        self.began_at[0] = now
        self.due[0] = now
        self.sent[0] = 0
        count = 0
        free_at = max(now, self.disks.server_queue.writing_until[leader])
        if not self.disks.is_marked[leader]:  # Its marks begin only after its first write.
            free_at = end
        short_at = self.writes.next_short(leader, free_at)
        long_at = self.writes.next_long(leader, free_at)
        while min(short_at, long_at) < end:
            at = min(short_at, long_at)
            if count + 1 == LEADER_WRITES_SIZE:
                end = at
                break
            count += 1
            self.began_at[count] = at
            self.due[count] = self.due[count - 1]
            self.sent[count] = self.sent[count - 1]
            end = max(at, end - entry_ns)
            is_long = at == long_at
            if not is_long:
                short_at = self.writes.next_short(leader, at)
            may_delay = self.may_delay_heartbeats(is_long)
            # Otherwise, the duration matters only if the write can cover the next mark.
            if may_delay or is_long or min(short_at, long_at) <= at + self.writes.short_ns:
                written_at = at + self.writes.duration_ns(leader, at)
                if may_delay and not self.delay_heartbeats(leader, count, period, written_at):
                    end = at
                short_at = self.writes.next_short(leader, written_at)
                long_at = self.writes.next_long(leader, written_at)
        self.count = count
        return end

    @inline
    def may_delay_heartbeats(self, is_long: bool) -> bool:
        """Return whether a write can move the later heartbeats, rather than only the next one."""
        if self.writes.blocks == WRITES_BLOCK_SENDING:
            return is_long
        return self.writes.blocks == WRITES_BLOCK_EVERYTHING

    def delay_heartbeats(self, leader: int, write: int, period: int, written_at: int) -> bool:
        """Advance a write's state beyond its end. Return False if it ties with a heartbeat."""
        at = self.began_at[write]
        passed = max(0, at - self.due[write] + period - 1) // period
        due = self.due[write] + passed * period
        if due == at:
            return False
        if self.writes.blocks == WRITES_BLOCK_SENDING:  # See `Clock.after_stall`.
            missed = self.clock.ticks_between(leader, at, written_at)
            due += max(0, missed - 1) * self.clock.tick[leader]
        if due <= written_at:
            passed += 1
            due = self.clock.next_heartbeat(leader, self.timeouts.heartbeat_ns, True, written_at)
        self.due[write] = due
        self.sent[write] += passed
        return True

    def find_heartbeat(self, latest: int, period: int) -> None:
        """Find the last regular heartbeat up to `latest`, and forget the writes after it."""
        while True:
            rounds = (latest - self.due[self.count]) // period
            self.at = self.due[self.count] + rounds * period
            self.heartbeats = self.sent[self.count] + rounds
            if self.count == 0 or (rounds >= 0 and self.began_at[self.count] < self.at):
                return
            latest = min(latest, self.began_at[self.count])
            self.count -= 1

    def last_written_at(self, leader: int) -> int:
        """Return the end of the last recorded write, or the start of the skip."""
        began_at = self.began_at[self.count]
        return began_at + self.writes.duration_ns(leader, began_at) if self.count > 0 else began_at
