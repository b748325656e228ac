"""Notices if a skip may have left two timers in the wrong order for good.

Timers that are due together expire in the order of their starts. A skip does not restart the
leader's timer, which therefore wins a tie with an outsider's timer that it should lose. The next
heartbeat restores the order, unless it ties with a timer that was started during the first tie. A
strategy can cause this at any time, so no condition could rule it out in advance. `Worker.grow`
then repeats the trial without skipping.
"""

from ...constants import *
from ...primitives.functions import inline
from ...protocol.timeouts import Timeouts


class TimerTies:
    """Watches the heartbeats after a skip, until one of them has no tie."""

    def __init__(self, timeouts: Timeouts) -> None:
        self.timeouts = timeouts
        self.leader = NONE  # the server whose heartbeats are being watched, if any
        self.has_tied = False  # whether the first of them has had a tie
        self.has_lasting_tie = False  # This lasts until the ensemble is built again.

    @inline
    def watch(self, leader: int) -> None:
        self.leader = leader
        self.has_tied = False

    def on_heartbeat(self, now: int) -> None:
        """Note whether another timer is still waiting to expire at the time of this heartbeat."""
        is_tied = False
        for i in range(self.timeouts.nodes):
            if i != self.leader and self.timeouts.due[i] == now:
                is_tied = True
        if is_tied and self.has_tied:
            self.has_lasting_tie = True
        self.has_tied = is_tied
        if not is_tied:
            self.leader = NONE
