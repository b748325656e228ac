"""The trace of one trial, as rows of integers. `runs/traces/events.py` decodes the rows."""

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import kind_of, payload_of, receiver_of, sender_of


class TraceBuffer:
    """Rows of eight integers: at_ns, event, server, peer, kind, term, payload, arrival_ns.

    `event` is one of the TRACE_ constants. Some events give the columns a special meaning:

    - TRACE_SENT: `arrival_ns` is when the message will arrive.
    - TRACE_RECEIVED: `arrival_ns` is the length of the receiver's log.
    - TRACE_TIMEOUT: `kind` is the role of the server.
    - TRACE_ROLE: `peer` is the old role, and `kind` is the new role.
    - TRACE_VOTE: `peer` is the candidate that gets the vote.
    - TRACE_INITIAL_CRASH, TRACE_INITIAL_LEADER: `arrival_ns` is when the leader sent its last
      heartbeat.
    - TRACE_WRITE: `arrival_ns` is when the write is done.
    - TRACE_TIMER: an election timer was set; `arrival_ns` is when it expires. With a custom
      strategy, `term` is when the timer began, and `payload` is its timeout in ns.
    - TRACE_RULE: a user's rule has acted; `RuleCaller.traced` has the actions.
    - TRACE_LINKS: `kind` is the kind of link fault (FAULT_PARTITION or higher), negated if the
      fault ends. `server`, `peer` and `payload` are the fault's `who`, `to` and `amount` (see
      world/faults.py).
    - TRACE_SIDE: `kind` is the server's group in a partition, and `peer` is its side under all
      cuts. One such row for each server precedes the TRACE_LINKS row of a partition or its end.

    Callers must check `enabled` before they record anything.
    """

    def __init__(self, capacity: int, nodes: int) -> None:
        self.enabled = False
        self.nodes = nodes
        self.capacity = capacity
        self.rows = integers(8 * capacity)
        self.expiry = integers(nodes)  # the expiry time in each server's last TRACE_TIMER row
        self.clear()

    def clear(self) -> None:
        """Remove all rows."""
        self.size = 0
        self.overflowed = False
        if self.enabled:
            for i in range(self.nodes):
                self.expiry[i] = NEVER

    def enable(self) -> None:
        """Start tracing with the next trial."""
        self.enabled = True

    def record(
        self,
        at: int,
        event: int,
        server: int,
        peer: int,
        kind: int,
        term: int,
        payload: int,
        arrival: int,
    ) -> None:
        """Add a row. If the buffer is full, set `overflowed` instead."""
        if self.size == self.capacity:
            self.overflowed = True
            return
        i = 8 * self.size
        self.size += 1
        self.rows[i] = at
        self.rows[i + 1] = event
        self.rows[i + 2] = server
        self.rows[i + 3] = peer
        self.rows[i + 4] = kind
        self.rows[i + 5] = term
        self.rows[i + 6] = payload
        self.rows[i + 7] = arrival

    def record_timer(self, at: int, server: int, began: int, timeout: int, expiry: int) -> None:
        """Note the new expiry time of an election timer, and add a row unless it is NEVER."""
        self.expiry[server] = expiry
        if expiry != NEVER:
            self.record(at, TRACE_TIMER, server, NONE, 0, began, timeout, expiry)

    def record_message(self, at: int, event: int, packet: int, term: int, arrival: int) -> None:
        """Add a row for a message.

        The `server` column holds the receiver for TRACE_RECEIVED, and the sender for other events.
        """
        server = sender_of(packet)
        peer = receiver_of(packet)
        if event == TRACE_RECEIVED:
            self.record(at, event, peer, server, kind_of(packet), term, payload_of(packet), arrival)
        else:
            self.record(at, event, server, peer, kind_of(packet), term, payload_of(packet), arrival)
