"""Follows the first entry of a leader's term until it is committed, for STOP_ON_COMMITTED."""

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import flags, make_packet
from ..world.disks import Disks
from .stop import Stop


class FirstEntry:
    """The first entry's writes and acknowledgements (Ongaro's dissertation, 6.4 and 10.2.1).

    Every append request carries the entry, so a heartbeat replaces a lost request. A follower
    writes the entry once, and each successful response after that write acknowledges it. Only the
    newest leader, `stop.leader`, counts acknowledgements.
    """

    def __init__(self, disks: Disks, stop: Stop) -> None:
        self.disks = disks
        self.stop = stop
        self.raft = self.disks.raft
        self.queue = self.disks.queue
        self.network = self.disks.network
        self.server_queue = self.disks.server_queue
        self.trace_buffer = self.network.trace_buffer
        self.nodes = self.disks.nodes
        # The term of the last entry that each follower began to write, and the end of that write.
        self.stored_term = integers(self.nodes)
        self.stored_at = integers(self.nodes)
        self.has_acknowledged = flags(self.nodes)
        self.acknowledgements = 0

    def clear(self) -> None:
        """Start a trial."""
        for i in range(self.nodes):
            self.stored_term[i] = NO_TERM

    def append(self, leader: int, term: int, now: int) -> None:
        """Let a new leader write its entry. Its requests do not wait for this write."""
        if not self.is_newest(leader, term):
            return
        self.acknowledgements = 0
        for i in range(self.nodes):
            self.has_acknowledged[i] = False
        written_at = self.write(leader, now)
        if written_at > now:
            self.queue.push(written_at, make_packet(PACKET_ENTRY_WRITTEN, 0, leader, 0), term)
        else:
            self.acknowledge(leader, leader, term, now)

    def finish_own_write(self, leader: int, packet: int, term: int, now: int) -> None:
        """Count the leader itself. A paused leader learns of its write only when it resumes."""
        if packet & PROCESSED:
            self.server_queue.finish_processing(leader)
        if self.server_queue.paused[leader]:
            self.server_queue.enqueue(leader, packet, term)
        else:
            self.acknowledge(leader, leader, term, now)

    def store(self, follower: int, now: int, sends_at: int) -> int:
        """Let a follower that has accepted an append request write the entry, if it is new.

        `sends_at` is the end of the handler's other writes. Return when the response is sent.
        """
        term = self.raft.term[follower]
        is_new = self.stored_term[follower] != term
        if is_new:
            self.stored_term[follower] = term
            # A new term and the entry share one write.
            self.stored_at[follower] = sends_at if sends_at > now else self.write(follower, now)
        stored_at = self.stored_at[follower]
        if stored_at <= sends_at or self.server_queue.writes_block != WRITES_BLOCK_NOTHING:
            return max(sends_at, stored_at)
        # The follower responds to heartbeats during the write, but does not acknowledge the entry.
        if is_new:
            self.network.send_outbox_later(stored_at)
        response = make_packet(PACKET_APPEND_RESPONSE, follower, 0, 0)
        self.raft.set_outbox(response, self.raft.out_to, term)
        return sends_at

    def write(self, server: int, now: int) -> int:
        """Write the entry after any write in progress, and return when it is on disk."""
        end = self.server_queue.persist_entry(server, now)
        if end > now:
            self.disks.write_entries(server, end, now)
        return end

    def abort_writes(self, now: int) -> None:
        """Forget the unfinished writes of servers that have crashed."""
        for i in range(self.nodes):
            if not self.network.alive[i] and self.stored_at[i] > now:
                self.stored_term[i] = NO_TERM

    def acknowledge(self, leader: int, server: int, term: int, now: int) -> None:
        """Record that `server` has the leader's entry. End the trial once a majority has it."""
        if not self.is_newest(leader, term) or self.has_acknowledged[server]:
            return
        self.has_acknowledged[server] = True
        self.acknowledgements += self.raft.voter[server]
        if self.acknowledgements >= self.raft.quorum:
            self.stop.record_commit(now)
            if self.trace_buffer.enabled:
                self.trace_buffer.record(now, TRACE_COMMIT, leader, NONE, 0, term, 0, 0)

    def is_newest(self, leader: int, term: int) -> bool:
        """Return whether `leader` still leads in `term`, and has no successor."""
        is_leading = self.raft.role[leader] == ROLE_LEADER and self.raft.term[leader] == term
        return is_leading and leader == self.stop.leader and term == self.stop.leader_term
