"""Finds rare random events without drawing a number for each opportunity.

A *stream* marks each ordinal independently with a small chance. An ordinal counts the messages on
a link, or it is a time in ns. The ordinals are divided into blocks with a few marks each, and each
block draws the geometric gaps between its own marks. Like every random number, a mark therefore
depends only on the seed, the trial and its key. The next mark after any ordinal costs a few draws.
"""

from math import log

from ..constants import *
from ..primitives.arrays import floats, integers
from ..primitives.functions import bit_length, inline, to_float, to_int, uint64, unlikely
from .rng import Rng


class Marks:
    """Finds the marks of the streams from and to one of `nodes` servers.

    A block has between `per_block` and twice as many marks on average. Large blocks make it cheap
    to visit every mark, and small blocks make it cheap to jump. The arrays only cache the position
    of each stream in a *slot*, for the trial that `base` identifies.
    """

    def __init__(self, rng: Rng, nodes: int, per_block: float) -> None:
        self.rng = rng
        self.per_block = per_block
        self.base: uint64 = 0
        two = 2
        self.slots = two << bit_length(nodes)
        self.key = integers(self.slots)
        self.chance = floats(self.slots)
        self.mean_gap = floats(self.slots)
        self.block_size = integers(self.slots)  # a power of two
        # From `known_from` to `at`, only `previous` and `at` are marked.
        self.known_from = integers(self.slots)
        self.previous = integers(self.slots)
        self.at = integers(self.slots)
        self.number = integers(self.slots)  # the ordinal of the number for the gap after `at`

    @inline
    def first(self, key: int, chance: float, ordinal: int) -> int:
        """Return the first marked ordinal from `ordinal` on, or NEVER. `chance` must be above 0."""
        # This adds the two servers of a link's key, and tells requests from responses.
        slot = (2 * ((key >> 4) + (key >> 14)) + (key & 1)) & (self.slots - 1)
        is_open = self.key[slot] == key and self.chance[slot] == chance
        if unlikely(not is_open or self.base != self.rng.base):
            self.open(slot, key, chance)
        if ordinal > self.at[slot] or ordinal < self.known_from[slot]:
            self.seek(slot, ordinal)
        return self.previous[slot] if ordinal <= self.previous[slot] else self.at[slot]

    def open(self, slot: int, key: int, chance: float) -> None:
        """Give a slot to a stream."""
        if self.base != self.rng.base:
            self.base = self.rng.base
            for i in range(self.slots):
                self.key[i] = NONE
        self.key[slot] = key
        self.known_from[slot] = NEVER
        if self.chance[slot] == chance:
            return
        self.chance[slot] = chance
        if chance < SMALL_CHANCE:  # The series avoids the rounding of 1 - chance.
            self.mean_gap[slot] = 1.0 / (chance * (1.0 + chance * (0.5 + chance / 3.0)))
        else:
            self.mean_gap[slot] = -1.0 / log(1.0 - chance)
        size = min(self.per_block / chance, to_float(DELAY_MAX >> 4))
        one = 1
        self.block_size[slot] = one << bit_length(to_int(size) + 1)

    def seek(self, slot: int, ordinal: int) -> None:
        """Move `at` to the first mark from `ordinal` on."""
        begin = ordinal & -self.block_size[slot]
        end = begin + self.block_size[slot]
        at = self.at[slot]
        previous = at
        number = self.number[slot]
        if ordinal < self.known_from[slot] or at < begin:
            at = begin - 1
            previous = NONE
            number = begin
        key = self.key[slot] + MARK_KEY
        while at < ordinal:
            gap = -self.mean_gap[slot] * log((self.rng.draw(key, number) + 1) * UNIT_SCALE)
            if gap < to_float(end - at - 1):
                at += 1 + to_int(gap)
                number += 1
                previous = at if at < ordinal else previous
                continue
            if end > DELAY_MAX:
                at = NEVER
                break
            # Geometric gaps have no memory, so the next block can begin its own.
            ordinal = max(ordinal, end)
            at = end - 1
            number = end
            end += self.block_size[slot]
        self.known_from[slot] = max(begin, previous)
        self.previous[slot] = previous
        self.at[slot] = at
        self.number[slot] = number

    # Streams of messages. Their first PLAIN_DRAWS ordinals use plain draws, as lanes do.

    @inline
    def is_plain(self, chance: float, ordinal: int) -> bool:
        return ordinal < PLAIN_DRAWS or chance > MARK_CHANCE_MAX or chance == 0.0

    @inline
    def unit(self, key: int, chance: float, ordinal: int) -> float:
        """Return a number that is uniform over [0, 1), and below `chance` for a marked message."""
        unit = self.rng.draw(key, ordinal) * UNIT_SCALE
        if self.is_plain(chance, ordinal):
            return unit
        if self.first(key, chance, ordinal) == ordinal:
            return unit * chance
        return chance + unit * (1.0 - chance)

    @inline
    def first_below(self, key: int, chance: float, limit: float, begin: int, end: int) -> int:
        """Return at least `end`, or a message before which no `unit` is below `limit`.

        If `limit` equals `chance`, that message is marked. A higher limit needs a draw for each
        message.
        """
        if limit <= chance and not self.is_plain(chance, begin):
            return self.first(key, chance, begin)
        marked = end
        until = end
        if not self.is_plain(chance, end):
            marked = self.first(key, chance, max(begin, PLAIN_DRAWS))
            until = min(end, marked if limit > chance else PLAIN_DRAWS)
        found = self.rng.first_rare(key, begin, until, self.threshold(limit), 0)
        return found if found < until else marked

    @inline
    def threshold(self, chance: float) -> int:
        """Return the lowest result of `Rng.draw` that is not below a chance."""
        whole = to_int(chance / UNIT_SCALE)
        return whole + 1 if whole * UNIT_SCALE < chance else whole

    @inline
    def draw_with_tail(self, key: int, ordinal: int) -> int:
        """Return a uniform draw like `Rng.draw`, which reaches TAIL_BEGIN only if it is marked."""
        draw = self.rng.draw(key, ordinal)
        if ordinal < PLAIN_DRAWS:
            return draw
        if unlikely(self.first(key, TAIL_CHANCE, ordinal) == ordinal):
            return TAIL_BEGIN + (draw >> TAIL_SHIFT)
        return draw - (draw >> TAIL_SHIFT)

    def first_above(self, key: int, limit: int, begin: int, end: int) -> int:
        """Return at least `end`, or an ordinal before which no `draw_with_tail` exceeds `limit`."""
        marked = end
        if end > PLAIN_DRAWS:
            marked = self.first(key, TAIL_CHANCE, max(begin, PLAIN_DRAWS))
        until = min(end, marked if limit < TAIL_BEGIN else PLAIN_DRAWS)
        if begin >= until:
            return marked
        found = self.rng.first_rare(key, begin, until, RANDOM_END - 1 - limit, MASK_64)
        return found if found < until else marked
