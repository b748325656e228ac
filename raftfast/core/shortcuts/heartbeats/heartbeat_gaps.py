"""Allows heartbeat skipping even if the timeout formula reads `gap_ms`.

A follower's average gap depends on when each heartbeat arrives. It needs neither the responses nor
the timeouts that the follower draws in between, and those take most of the event loop's time.
"""

from ...constants import *
from ...primitives.functions import make_packet, to_float
from .lost_heartbeats import LostHeartbeats


class HeartbeatGaps:
    """Keeps the average gaps in `CustomTimeouts` up to date, as long as they `are_regular`."""

    def __init__(self, lost: LostHeartbeats) -> None:
        self.lost = lost
        self.outsiders = self.lost.outsiders
        self.network = self.outsiders.network
        self.strategy = self.outsiders.timeouts.strategy
        self.nodes = self.outsiders.nodes

    def are_regular(self, period: int, latency_ns: int) -> bool:
        """Return whether each heartbeat reaches every follower before the next one is sent."""
        return self.lost.size == 0 and latency_ns < period

    def set_bounds(self, server: int, now: int, period: int, latency_ns: int) -> None:
        """Set the range of `gap_ms` to cover a follower's average gaps from `now` (ns) on."""
        since_ns = now - self.strategy.contact_at[server]
        average_ns = self.strategy.gap[server]
        shortest_ns = to_float(min(since_ns, period - latency_ns))
        longest_ns = to_float(max(since_ns, period) + latency_ns)
        low_ms = min(average_ns, shortest_ns) / MILLISECOND_NS
        high_ms = max(average_ns, longest_ns) / MILLISECOND_NS
        self.strategy.bounds.set_range(INPUT_GAP_MS, low_ms, high_ms)

    def add_heartbeats(self, leader: int, rounds: int, now: int, period: int) -> None:
        """Add the leader's next `rounds` heartbeats to the averages. The first is sent at `now`."""
        first = self.network.count_of(make_packet(PACKET_APPEND_REQUEST, leader, 0, 0))
        for i in range(self.nodes):
            if not self.outsiders.follows(i):
                continue
            packet = make_packet(PACKET_APPEND_REQUEST, leader, i, 0)
            for heartbeat in range(rounds):
                at = now + heartbeat * period + self.network.latency_of(packet, first + heartbeat)
                self.strategy.record_contact(i, at)
