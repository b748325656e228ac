"""A calendar queue, which holds the bursts of messages that are too large for queue.py's window."""

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import bit_length, inline


class Calendar:
    """A ring of BUCKETS sorted lists, each for the deliveries of 2**`shift` ns.

    Adding and removing a delivery take constant time, because `add` rejects a delivery that lies
    outside the ring, or deep inside a long list. A *slot* is the index in `slots` at which a
    delivery's four SLOT_ fields begin. The earliest delivery is in the slot `first`, and is due at
    `next_at`. The free slots below `slots_end` hold a fault that is never due.
    """

    def __init__(self, capacity: int) -> None:
        self.slots = integers(SLOT_SIZE * capacity)
        self.head = [0] * BUCKETS
        self.tail = [0] * BUCKETS
        self.occupied = [0] * (BUCKETS >> 5)  # one bit for each bucket
        self.shift = 0
        self.first = 0
        self.clear()

    def clear(self) -> None:
        for word in range(BUCKETS >> 5):
            self.occupied[word] = 0
        self.forget_slots()

    def forget_slots(self) -> None:
        self.size = 0
        self.slots_end = 0
        self.free_slot = NONE
        self.next_at = NEVER
        self.last_at = -NEVER

    def cover(self, span_ns: int) -> None:
        """Make the ring of an empty calendar longer than `span_ns`."""
        self.shift = bit_length(span_ns // BUCKETS + 1)

    @inline
    def add(self, at: int, packet: int, tag: int) -> bool:
        """Add a delivery after all that are due no later. Return False if it is rejected."""
        last_at = max(at, self.last_at)
        next_at = min(at, self.next_at)
        if (last_at >> self.shift) - (next_at >> self.shift) >= BUCKETS:
            return False
        slot = self.slots_end if self.free_slot == NONE else self.free_slot
        next_free = NONE if self.free_slot == NONE else self.slots[slot + SLOT_NEXT]
        if not self.link(slot, at):
            return False
        self.free_slot = next_free
        self.slots_end = max(self.slots_end, slot + SLOT_SIZE)
        self.slots[slot + SLOT_AT] = at
        self.slots[slot + SLOT_PACKET] = packet
        self.slots[slot + SLOT_TAG] = tag
        self.first = slot if at < self.next_at else self.first
        self.next_at = next_at
        self.last_at = last_at
        self.size += 1
        return True

    @inline
    def link(self, slot: int, at: int) -> bool:
        """Insert `slot` into the list for the time `at`. Return False if that takes too long."""
        bucket = (at >> self.shift) & (BUCKETS - 1)
        bit: int = 1
        bit <<= bucket & 31
        after = NONE
        if not self.occupied[bucket >> 5] & bit:
            self.occupied[bucket >> 5] |= bit
            self.head[bucket] = slot
            self.tail[bucket] = slot
        elif at >= self.slots[self.tail[bucket] + SLOT_AT]:
            self.slots[self.tail[bucket] + SLOT_NEXT] = slot
            self.tail[bucket] = slot
        elif at < self.slots[self.head[bucket] + SLOT_AT]:
            after = self.head[bucket]
            self.head[bucket] = slot
        else:
            before = self.head[bucket]
            after = self.slots[before + SLOT_NEXT]
            steps = 0
            while at >= self.slots[after + SLOT_AT]:
                before = after
                after = self.slots[before + SLOT_NEXT]
                steps += 1
                if steps == BUCKET_STEPS_MAX:
                    return False
            self.slots[before + SLOT_NEXT] = slot
        self.slots[slot + SLOT_NEXT] = after
        return True

    @inline
    def remove_first(self) -> None:
        slot = self.first
        after = self.slots[slot + SLOT_NEXT]
        self.slots[slot + SLOT_AT] = NEVER
        self.slots[slot + SLOT_PACKET] = PACKET_FAULT
        self.slots[slot + SLOT_NEXT] = self.free_slot
        self.free_slot = slot
        self.size -= 1
        bucket = (self.next_at >> self.shift) & (BUCKETS - 1)
        self.head[bucket] = after
        emptied: int = after == NONE  # A bool would have too few bits for the shift.
        self.occupied[bucket >> 5] -= emptied << (bucket & 31)
        if self.size == 0:
            self.forget_slots()
            return
        bits = self.occupied[bucket >> 5] >> (bucket & 31)
        while bits == 0:
            bucket = ((bucket | 31) + 1) & (BUCKETS - 1)
            bits = self.occupied[bucket >> 5]
        self.first = self.head[bucket + bit_length(bits & -bits) - 1]
        self.next_at = self.slots[self.first + SLOT_AT]
