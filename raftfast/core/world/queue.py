"""The event queue of a trial: messages and other events in flight, ordered by time."""

from __future__ import annotations

from array import array

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import *


class Queue:
    """A priority queue of deliveries, ordered by time. Ties are delivered in the order of `push`.

    `next_at` is the time of the next delivery in ns, or NEVER if the queue is empty. A delivery
    consists of three integers: its time, its packet (primitives/functions.py), and a tag. The tag
    combines the delivery's sequence number with the term of the message (sequence * TERM_LIMIT +
    term).

    The earliest deliveries, up to WINDOW, are kept in an unsorted array, called the window. `pop`
    scans the window without branching on the times, because a mispredicted branch costs more than
    the scan. All deliveries from `heap_next_at` on are kept in a binary heap, which holds
    `capacity` deliveries. A push to a full heap is ignored and sets `overflowed`.
    """

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self.clear()
        self.term = 0
        self.first = 0
        self.window_at = [0] * WINDOW
        self.window_packet = [0] * WINDOW
        self.window_tag = [0] * WINDOW
        self.heap_at = integers(capacity)
        self.heap_packet = integers(capacity)
        self.heap_tag = integers(capacity)

    def clear(self) -> None:
        """Remove all deliveries, in constant time."""
        self.next_at = NEVER
        self.heap_next_at = NEVER
        self.window_size = 0
        self.size = 0
        self.sequence = 0
        self.overflowed = 0

    @inline
    def push(self, at: int, packet: int, term: int) -> None:
        """Add a delivery at the time `at` (ns)."""
        i = self.window_size
        if unlikely(at >= self.heap_next_at or i == WINDOW):
            self.schedule(at, packet, term)
            return
        self.window_at[i] = at
        self.window_packet[i] = packet
        self.window_tag[i] = self.sequence + term
        self.sequence += TERM_LIMIT
        self.window_size = i + 1
        first = self.first
        earliest = self.next_at
        self.first = i if at < earliest else first
        self.next_at = at if at < earliest else earliest

    def schedule(self, at: int, packet: int, term: int) -> None:
        """Add a delivery to the heap. Use this for distant events, which would slow every scan."""
        if at < self.heap_next_at:
            self.empty_window()
        self.push_heap(at, packet, self.sequence + term)
        self.sequence += TERM_LIMIT
        self.heap_next_at = self.heap_at[0]
        self.next_at = min(self.next_at, self.heap_next_at)

    def pop(self) -> int:
        """Remove the next delivery and return its packet. The queue must not be empty.

        The `term` attribute holds this delivery's term until the next call to `pop`.
        """
        if self.window_size == 0:
            return self.pop_heap()
        i = self.first
        last = self.window_size - 1
        self.window_size = last
        packet = self.window_packet[i]
        self.term = self.window_tag[i] & (TERM_LIMIT - 1)
        self.window_at[i] = self.window_at[last]
        self.window_packet[i] = self.window_packet[last]
        self.window_tag[i] = self.window_tag[last]
        self.find_in_window()
        return packet

    @inline
    def find_in_window(self) -> None:
        """Find the earliest delivery in the window."""
        first = 0
        earliest = self.heap_next_at
        for i in range(self.window_size):
            at = self.window_at[i]
            if unlikely(at == earliest) and self.window_tag[i] < self.window_tag[first]:
                first = i
            first = i if at < earliest else first
            earliest = at if at < earliest else earliest
        self.first = first
        self.next_at = earliest

    def remove(self, server: int, cancelled: array[int], link: int) -> None:
        """Remove the work in progress of a crashed server, or remove cancelled faults.

        If `server` is NONE, this method removes the faults that are flagged in `cancelled`. Unless
        `link` is also NONE, it removes only the faults on that link (see `link_of`).
        """
        self.empty_window()
        size = self.size
        self.size = 0
        for i in range(size):
            if not self.is_removed(self.heap_packet[i], server, cancelled, link):
                self.push_heap(self.heap_at[i], self.heap_packet[i], self.heap_tag[i])
        self.find_next()

    @inline
    def find_next(self) -> None:
        """Find the next delivery after the heap has changed. The window must be empty."""
        self.heap_next_at = self.heap_at[0] if self.size > 0 else NEVER
        self.next_at = self.heap_next_at

    def deliver_waiting(self, link: int, at: int) -> None:
        """Deliver all messages awaiting retransmission on a link at time `at`.

        `link` identifies the sender and the receiver, as returned by `link_of`.
        """
        self.empty_window()
        size = self.size
        self.size = 0
        for i in range(size):
            packet = self.heap_packet[i]
            time = self.heap_at[i]
            if packet & TO_SEND and packet & DUPLICATE and link_of(packet) == link:
                packet -= TO_SEND + DUPLICATE
                time = at
            self.push_heap(time, packet, self.heap_tag[i])
        self.find_next()

    def is_removed(self, packet: int, server: int, cancelled: array[int], link: int) -> int:
        """Return whether `remove` removes a packet.

        Messages in flight to `server` are not removed, because they can arrive after the server has
        restarted.
        """
        if server == NONE:
            if kind_of(packet) != PACKET_FAULT or not cancelled[payload_of(packet)]:
                return 0
            return link == NONE or link_of(packet) == link
        if packet & TO_SEND:
            return sender_of(packet) == server
        if receiver_of(packet) != server:
            return 0
        return packet & PROCESSED != 0 or kind_of(packet) == PACKET_LEADER_READY

    def packet_at(self, i: int) -> int:
        """Return one of the `window_size + size` packets, which are in no particular order."""
        return self.heap_packet[i] if i < self.size else self.window_packet[i - self.size]

    def time_at(self, i: int) -> int:
        return self.heap_at[i] if i < self.size else self.window_at[i - self.size]

    def term_at(self, i: int) -> int:
        tag = self.heap_tag[i] if i < self.size else self.window_tag[i - self.size]
        return tag & (TERM_LIMIT - 1)

    def next_at_unless_message(self) -> int:
        """Return `next_at`, or NEVER if the next delivery is a message that has been sent."""
        packet = self.window_packet[self.first] if self.window_size else self.heap_packet[0]
        return NEVER if packet < TO_SEND and self.is_message(packet) else self.next_at

    def is_message(self, packet: int) -> int:
        """Return whether a packet is something other than a fault or a client write."""
        kind = kind_of(packet)
        return kind != PACKET_FAULT and kind != PACKET_WRITE and kind != PACKET_CLIENT_APPEND

    def is_leader_pending(self, server: int) -> int:
        """Return whether `server` has won an election, but is still persisting its own vote.

        It becomes the leader when the write is done (PACKET_LEADER_READY).
        """
        ready = make_packet(PACKET_LEADER_READY, 0, server, 0)
        for i in range(self.window_size + self.size):
            if self.packet_at(i) == ready:
                return 1
        return 0

    def empty_window(self) -> None:
        """Move all deliveries from the window to the heap."""
        for i in range(self.window_size):
            self.push_heap(self.window_at[i], self.window_packet[i], self.window_tag[i])
        self.window_size = 0

    def push_heap(self, at: int, packet: int, tag: int) -> None:
        """Insert a delivery into the binary heap. If the heap is full, set `overflowed` instead."""
        i = self.size
        if i == self.capacity:
            self.overflowed = 1
            return
        self.size = i + 1
        while i > 0:
            p = (i - 1) >> 1
            if self.heap_at[p] < at or (self.heap_at[p] == at and self.heap_tag[p] < tag):
                break
            self.heap_at[i] = self.heap_at[p]
            self.heap_packet[i] = self.heap_packet[p]
            self.heap_tag[i] = self.heap_tag[p]
            i = p
        self.heap_at[i] = at
        self.heap_packet[i] = packet
        self.heap_tag[i] = tag

    def pop_heap(self) -> int:
        """Remove the next delivery from the binary heap and return its packet."""
        packet = self.heap_packet[0]
        self.term = self.heap_tag[0] & (TERM_LIMIT - 1)
        last = self.size - 1
        self.size = last
        at = self.heap_at[last]
        tag = self.heap_tag[last]
        i = 0
        c = 1
        while c < last:
            # Choose without a branch. `c + 1` may be `last`, which still holds the sinking item.
            is_older = self.heap_tag[c + 1] < self.heap_tag[c]
            c += self.heap_at[c + 1] < self.heap_at[c] + is_older
            best = self.heap_at[c]
            if best > at or (best == at and self.heap_tag[c] >= tag):
                break
            self.heap_at[i] = best
            self.heap_packet[i] = self.heap_packet[c]
            self.heap_tag[i] = self.heap_tag[c]
            i = c
            c = 2 * i + 1
        self.heap_at[i] = at
        self.heap_packet[i] = self.heap_packet[last]
        self.heap_tag[i] = tag
        self.find_next()
        return packet
