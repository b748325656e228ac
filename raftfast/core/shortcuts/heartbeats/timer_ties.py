"""Notices if a skip may have left two timers in the wrong order for good.

Timers that are due together expire in the order of their starts. A skip does not restart the
leader's timer, which therefore wins a tie with an outsider's timer that it should lose. The next
heartbeat restores the order, unless that timer ties with it again. A strategy can cause this at any
time, so no condition could rule it out in advance. `Worker.grow` then repeats the trial without
skipping.
"""

from __future__ import annotations

from ...constants import *
from ...primitives.functions import flags, inline
from ...protocol.timeouts import Timeouts


class TimerTies:
    """Watches the first two heartbeats after a skip."""

    def __init__(self, timeouts: Timeouts) -> None:
        self.timeouts = timeouts
        self.leader = NONE  # the server whose heartbeats are being watched, if any
        self.has_seen_first = False
        self.tied_with_first = flags(timeouts.nodes)
        self.has_lasting_tie = False  # This lasts until the ensemble is built again.

    @inline
    def watch(self, leader: int) -> None:
        self.leader = leader
        self.has_seen_first = False

    def on_heartbeat(self, now: int) -> None:
        """Note the timers that are still waiting to expire at the time of a watched heartbeat."""
        for i in range(self.timeouts.nodes):
            is_tied = i != self.leader and self.timeouts.due[i] == now
            if is_tied and self.has_seen_first and self.tied_with_first[i]:
                self.has_lasting_tie = True
            self.tied_with_first[i] = is_tied
        if self.has_seen_first:
            self.leader = NONE
        self.has_seen_first = True
