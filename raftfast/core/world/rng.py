"""Random numbers that depend on their key alone. The generator has no state.

A number is a function of the seed, the trial, a key and an ordinal. The key holds what the number
is for and the server or link that it belongs to (`random_key`); the ordinal counts the numbers of
one key. Two scenarios that differ in one setting therefore get the same random numbers for
everything else, which makes their difference precise. No trial depends on the trials before it.

The function is wyrand's output (Wang Yi 2020, wyhash final version 4): for x = base + key * STEP_ID
+ ordinal * STEP_ORDINAL, the 128-bit product of x and x ^ MIX_1 is folded to 64 bits. The base is
two rounds of SplitMix64's finaliser over the seed and the trial. Any change here changes every
digest.
"""

from __future__ import annotations

from ..constants import *
from ..primitives.functions import *


class Rng:
    """The random numbers of one trial at a time."""

    def __init__(self) -> None:
        self.base: uint64 = 0

    def mix(self, x: uint64) -> uint64:
        """Return SplitMix64's finaliser of `x`, a bijection that mixes all 64 bits."""
        x = ((x ^ (x >> 30)) * MIX_1) & MASK_64
        x = ((x ^ (x >> 27)) * MIX_2) & MASK_64
        return x ^ (x >> 31)

    def start_trial(self, seed: uint64, trial: int) -> None:
        """Select the numbers of `trial` (0 to 2**63 - 1) under `seed` (0 to 2**64 - 1)."""
        self.base = self.mix((self.mix((seed + STEP_ID) & MASK_64) + trial * STEP_TRIAL) & MASK_64)

    def draw(self, key: int, ordinal: int) -> int:
        """Return an integer, uniform over 0 .. 2**53 - 1."""
        x = (self.base + key * STEP_ID + ordinal * STEP_ORDINAL) & MASK_64
        return fold_product(x, x ^ MIX_1) >> 11

    def below(self, key: int, ordinal: int, span: int) -> int:
        """Return an integer, uniform over 0 .. span - 1, or 0 if `span` is 0.

        `span` is at most 2**53. Spans below SHORT_SPAN (about two seconds in ns) take a faster
        path.
        """
        if unlikely(span >= SHORT_SPAN):
            return to_int(self.draw(key, ordinal) * (span * UNIT_SCALE))
        return self.below_short(key, ordinal, span)

    def below_short(self, key: int, ordinal: int, span: int) -> int:
        """Return the same as `below`, for a `span` below SHORT_SPAN."""
        return ((self.draw(key, ordinal) >> 21) * span) >> 32
