"""Lets quiet time (quiet_time.py) continue beside servers that the leader cannot reach."""

from __future__ import annotations

from ..constants import *
from ..primitives.functions import *
from ..protocol.timeouts import Timeouts
from ..world.network import Network


class Outsiders:
    """Divides the peers of a leader into followers, servers that are down, and `size` *outsiders*.

    An outsider gets no heartbeats, because its link is blocked or waits for a retransmission. The
    event loop still handles its events. They end quiet time only if they can affect the followers.
    """

    def __init__(self, network: Network, timeouts: Timeouts) -> None:
        self.network = network
        self.connections = self.network.connections
        self.queue = self.network.queue
        self.raft = self.network.raft
        self.timeouts = timeouts
        self.nodes = self.network.nodes
        self.size = 0
        self.is_outside = [0] * SERVERS_SIZE
        self.follows = [0] * SERVERS_SIZE
        self.retransmissions = 0  # see `drop_heartbeats`

    @inline
    def classify(self, server: int, leader: int) -> int:
        """Record what `server` is to `leader`, and return whether it is an outsider."""
        is_outside = self.network.is_cut(leader, server) and self.network.up[server]
        self.is_outside[server] = is_outside
        self.follows[server] = server != leader and self.network.alive[server] and not is_outside
        self.size += is_outside
        return is_outside

    def next_delivery(self, ignores_blocked: int) -> int:
        """Return the time of the next fault, write or retransmission, or 0 if messages travel."""
        first = NEVER
        for i in range(self.queue.window_size + self.queue.size):
            packet = self.queue.packet_at(i)
            if packet & TO_SEND and packet & DUPLICATE:
                pair = sender_of(packet) * self.nodes + receiver_of(packet)
                if ignores_blocked and self.network.is_blocked(pair):
                    continue
            elif self.queue.is_message(packet):
                return 0
            first = min(first, self.queue.time_at(i))
        return first

    def next_expiry(self) -> int:
        first = NEVER
        for i in range(self.nodes):
            if self.is_outside[i]:
                first = min(first, self.timeouts.deadline(i))
        return first

    def are_sealed(self, leader: int) -> int:
        """Return whether the outsiders can neither reach the others, nor have their own leader."""
        voters = 0
        for i in range(self.nodes):
            if i != leader and not self.follows[i]:
                voters += self.raft.voter[i]
            if not (self.is_outside[i] and self.network.alive[i]):
                continue
            # A candidate of an earlier term may already have the votes of followers.
            is_rival = self.raft.role[i] == ROLE_CANDIDATE
            if self.raft.role[i] == ROLE_LEADER or (
                is_rival and self.raft.term[i] <= self.raft.term[leader]
            ):
                return 0
            for j in range(self.nodes):
                if (j == leader or self.follows[j]) and not self.network.is_cut(i, j):
                    return 0
        return voters < self.raft.quorum

    def drop_heartbeats(self, leader: int, now: int, period: int) -> int:
        """Return when TCP will have dropped the heartbeats that it keeps from `now` on, or NEVER.

        That time holds only if the links stay blocked. Until then, the kept heartbeats cause
        `retransmissions` events. Afterwards, each heartbeat is dropped at once.
        """
        self.retransmissions = 0
        dropped_at = now
        for i in range(self.nodes if self.network.tcp and self.size > 0 else 0):
            link = leader * self.nodes + i
            if not self.is_outside[i] or self.connections.closed[link]:
                continue
            is_repeat = self.connections.is_repeat(
                link, PACKET_APPEND_REQUEST, self.raft.term[leader]
            )
            if not self.connections.has_failed[link] or not is_repeat:
                return NEVER
            since = self.connections.failing_since[link]
            closes_at = since + self.connections.timeout_ns
            at = self.connections.attempt_at[link]
            wait = self.connections.wait[link]
            while at - since <= BACKLOG_NS:
                dropped_at = max(dropped_at, at)
                self.retransmissions += (at - now + period - 1) // period
                wait *= 2
                at = min(at + wait, closes_at) if at < closes_at else NEVER
        return dropped_at
