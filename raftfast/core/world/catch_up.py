"""MongoDB's primary catch-up: a new leader waits for a response from the old leader."""

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import flags, make_packet
from .network import Network
from .server_queue import ServerQueue


class CatchUp:
    """Decides when a new leader takes over, if `protocol.catch_up_ms` is set.

    Attributes:
        awaits: Whether a new leader waits for an old leader, for each pair of servers. The roles
            do not show this, because the old leader may step down during the wait.
        written_at: When each new leader has persisted its own vote, in ns.
    """

    def __init__(self, network: Network, server_queue: ServerQueue, wait_ns: int) -> None:
        self.network = network
        self.server_queue = server_queue
        self.raft = self.network.raft
        self.nodes = self.raft.nodes
        self.wait_ns = wait_ns
        self.awaits = flags(self.nodes * self.nodes if wait_ns > 0 else 1)
        self.written_at = integers(self.nodes)

    def begin(self, leader: int, written_at: int) -> int:
        """Return the time at which a new leader takes over unless the old leader returns."""
        self.written_at[leader] = written_at
        for i in range(self.nodes):
            self.awaits[leader * self.nodes + i] = i != leader and self.raft.role[i] == ROLE_LEADER
        if self.collect_responses(leader):
            return written_at
        return max(written_at, self.raft.contact[leader] + self.wait_ns)

    def update(self, now: int) -> None:
        """End the waits that have lost their cause, after a fault has begun or ended."""
        if self.wait_ns == 0:
            return
        for i in range(self.nodes):
            if self.network.queue.is_leader_pending(i) and self.collect_responses(i):
                ready = make_packet(PACKET_LEADER_READY, 0, i, 0)
                self.network.queue.deliver_by(ready, max(now, self.written_at[i]))

    def collect_responses(self, leader: int) -> bool:
        """Stop awaiting the servers that can respond, and return whether none is left."""
        is_complete = True
        for i in range(self.nodes):
            # A crashed server counts as responding, because its host refuses the connection.
            is_connected = self.network.is_open(leader, i) and self.network.is_open(i, leader)
            if is_connected and not self.server_queue.paused[i]:
                self.awaits[leader * self.nodes + i] = False
            elif self.awaits[leader * self.nodes + i]:
                is_complete = False
        return is_complete
