"""Allows heartbeat skipping in a network that closes idle connections."""

from ...constants import *
from .lost_heartbeats import LostHeartbeats


class IdleConnections:
    """Accounts for `Network.is_idle` during skipped heartbeats.

    Heartbeats and responses keep the connections to followers open. A server that is down never
    responds, so its connection closes at regular intervals, and loses one heartbeat each time.
    """

    def __init__(self, lost: LostHeartbeats) -> None:
        self.lost = lost
        self.outsiders = self.lost.outsiders
        self.network = self.outsiders.network
        self.nodes = self.network.nodes
        self.timeout_ns = self.network.idle_timeout_ns

    def are_predictable(self, leader: int, now: int, period: int, latency_ns: int) -> bool:
        """Return whether only the connections to servers that are down can close."""
        if self.timeout_ns == 0:
            return True
        if self.lost.size > 0 or period + latency_ns > self.timeout_ns:
            return False
        for i in range(self.nodes):
            peer = self.outsiders.peer[i]
            if peer not in (PEER_ABSENT, PEER_DOWN, PEER_HEARD):
                return False
            silence_ns = now + latency_ns - self.network.heard_at[leader * self.nodes + i]
            if peer == PEER_HEARD and silence_ns > self.timeout_ns:
                return False
        return True

    def skip(self, leader: int, rounds: int, now: int, period: int) -> int:
        """Return how many of `rounds` heartbeats are lost at once, and so cause no event."""
        dropped = 0
        if self.timeout_ns == 0:
            return dropped
        step = self.timeout_ns // period + 1
        for i in range(self.nodes):
            link = leader * self.nodes + i
            if self.outsiders.peer[i] == PEER_HEARD:
                # The response to the next heartbeat overwrites this approximate time.
                self.network.heard_at[link] = now + (rounds - 1) * period
            elif self.outsiders.peer[i] == PEER_DOWN:
                first = max(0, (self.network.heard_at[link] + self.timeout_ns - now) // period + 1)
                if first < rounds:
                    later = (rounds - 1 - first) // step
                    self.network.heard_at[link] = now + (first + later * step) * period
                    dropped += 1 + later
        return dropped
