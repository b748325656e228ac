"""Lets quiet time (quiet_time.py) continue if the leader checks its timer at random intervals."""

from __future__ import annotations

from ..constants import *
from ..protocol.timeouts import Timeouts


class PolledHeartbeats:
    """Finds the times of heartbeats that follow the leader's random polls, one after another.

    Attributes:
        last_at: When the last heartbeat that `count_before` has counted is sent, in ns.
        next_at: When the heartbeat after it is due.
    """

    def __init__(self, timeouts: Timeouts) -> None:
        self.timeouts = timeouts
        self.clock = self.timeouts.clock
        self.last_at = 0
        self.next_at = 0

    def count_before(self, leader: int, now: int, end: int, gap_max: int) -> int:
        """Return how many heartbeats from `now` on are followed by another one before `end`.

        Stops at a heartbeat after which the leader is silent for longer than `gap_max` (ns).
        """
        self.next_at = now
        for rounds in range(ROUNDS_MAX):
            sent_at = self.next_at
            due = self.clock.next_heartbeat(leader, self.timeouts.heartbeat_ns, True, sent_at)
            if due >= end or due - sent_at > gap_max:
                return rounds
            self.last_at = sent_at
            self.next_at = due
        return ROUNDS_MAX
