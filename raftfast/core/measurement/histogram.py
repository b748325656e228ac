"""Counts how often each column of a batch of trials took each value."""

from __future__ import annotations

from array import array

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import *
from ..primitives.vectors import *


class HistogramBuilder:
    """Histograms of `columns` columns, over the trials that ended and over those censored.

    Series 2 * c is column c over the trials that ended, series 2 * c + 1 over the censored ones,
    for which the column `censored` is 1. Each series has HISTOGRAM_BINS bins: bin 0 counts missing
    values (below zero), bin 1 + v a value v < EXACT_END. Larger values share a bin with those that
    have the same first eleven bits. Of these, minimum, maximum, sum and sum of squares are exact.

    `overflowed` is set by a value from HISTOGRAM_VALUE_END on, or by more than HISTOGRAM_TRIALS_MAX
    trials (LONG_TRIALS_MAX if there are values from LONG_VALUE on); the counts are then invalid.
    Sums are kept in two limbs, the lower one of LIMB_BITS bits, so that neither backend rounds or
    wraps, and the order of the trials does not matter.
    """

    def __init__(
        self, columns: int, censored: int, weights: array[uint64], counts: array[int32]
    ) -> None:
        """`counts` holds HISTOGRAM_BINS zeros for each series, most of which are never touched.
        `weights` is one number a column for `add`."""
        self.columns = columns
        self.censored = censored
        self.weights = weights
        self.counts = counts
        self.trials = 0
        self.overflowed = 0
        self.lowest = 0  # see `find_range` and `find_keys`
        self.highest = 0
        # The bins of a column that may be in use, so that the others need not be read or cleared.
        self.first_bin = integers([HISTOGRAM_BINS] * columns)
        self.last_bin = integers([-1] * columns)
        self.minimum = integers([HISTOGRAM_VALUE_END] * (2 * columns))
        self.maximum = integers(2 * columns)
        self.sums = integers(20 * columns)

    def clear(self) -> None:
        """Start again with no trials."""
        for series in range(2 * self.columns):
            for shared in range(2):
                self.find_keys(series, shared)
                for key in range(self.lowest, self.highest + 1):
                    self.counts[key] = 0
            self.minimum[series] = HISTOGRAM_VALUE_END
            self.maximum[series] = 0
            for i in range(10 * series, 10 * series + 10):
                self.sums[i] = 0
        for column in range(self.columns):
            self.first_bin[column] = HISTOGRAM_BINS
            self.last_bin[column] = -1
        self.trials = 0
        self.overflowed = 0

    def add(
        self, values: array[int], stride: int, start: int, end: int, sums: array[uint64]
    ) -> None:
        """Count trials start .. end - 1; column c of trial i is `values[c * stride + i]`.

        Writes to `sums[i]` the sum of trial i's values, each times its column's weight, modulo
        2**64: digests are made of these.
        """
        if self.trials + (end - start) > HISTOGRAM_TRIALS_MAX:
            self.overflowed = 1
            return
        self.trials += end - start
        with nogil:
            while start < end:
                until = min(start + HISTOGRAM_BLOCK, end)
                self.add_block(values, stride, start, until, sums)
                start = until

    def add_block(
        self, values: array[int], stride: int, start: int, end: int, sums: array[uint64]
    ) -> None:
        """`add` for at most HISTOGRAM_BLOCK trials."""
        self.find_range(values, self.censored * stride + start, end - start)
        any_censored = self.lowest != 0 or self.highest != 0
        for i in range(start, end):
            sums[i] = 0
        shared: uint64 = 0  # the weighted sum of the columns that are constant, as many are
        for column in range(self.columns):
            base = column * stride
            self.find_range(values, base + start, end - start)
            minimum = self.lowest
            maximum = self.highest
            weight = self.weights[column]
            if minimum == maximum:
                shared = (shared + weight * minimum) & MASK_64
            elif weight != 0:
                for i in range(start, end):
                    sums[i] = (sums[i] + weight * values[base + i]) & MASK_64
            if maximum >= HISTOGRAM_VALUE_END or (
                maximum >= LONG_VALUE and self.trials > LONG_TRIALS_MAX
            ):
                self.overflowed = 1
                break
            self.first_bin[column] = min(self.bin_of(minimum), self.first_bin[column])
            self.last_bin[column] = max(self.bin_of(maximum), self.last_bin[column])
            is_small = minimum >= -1 and maximum < EXACT_END
            if is_small and maximum - minimum <= 2 * WIDTH and not any_censored:
                self.count_few(2 * column, values, base + start, end - start)
                continue
            for censored in range(2 if any_censored else 1):
                if maximum < LONG_VALUE:
                    self.count(2 * column + censored, any_censored, values, stride, start, end)
                else:
                    self.count_long(2 * column + censored, values, stride, start, end)
        for i in range(start, end):
            sums[i] = (sums[i] + shared) & MASK_64

    def fold(self, sums: array[uint64], count: int, weight: uint64) -> int:
        """Replace `count` sums by the numbers that `block_digest` hashes; return how many."""
        size = (count + FOLD_SIZE - 1) // FOLD_SIZE
        for i in range(size):
            number: uint64 = 0
            for k in range(min(FOLD_SIZE, count - i * FOLD_SIZE) - 1, -1, -1):
                number = (number * weight + sums[i * FOLD_SIZE + k]) & MASK_64
            sums[i] = number
        return size

    def find_range(self, values: array[int], start: int, size: int) -> None:
        """Set `lowest` and `highest` to the range of `size` values from `start` on."""
        lows = every(values[start])
        highs = lows
        for step in range(size // WIDTH):
            vector = load_lanes(values, start + step * WIDTH)
            lows = earlier(lows, vector)
            highs = later(highs, vector)
        for i in range(start + size - size % WIDTH, start + size):
            lows = earlier(lows, values[i])
            highs = later(highs, values[i])
        self.lowest = values[start]
        self.highest = values[start]
        for lane in range(WIDTH):
            self.lowest = min(self.lowest, lane_of(lows, lane))
            self.highest = max(self.highest, lane_of(highs, lane))

    def count_few(self, series: int, values: array[int], start: int, size: int) -> None:
        """Count `size` values from `lowest` to `highest`, each of which has a bin of its own.

        For a few distinct values, comparing vectors is faster than raising one count after another.
        """
        left = size
        for value in range(self.lowest, self.highest):
            matches = every(0)
            for step in range(size // WIDTH):
                matches += ones(load_lanes(values, start + step * WIDTH) == value)
            count = 0
            for lane in range(WIDTH):
                count += lane_of(matches, lane)
            for i in range(start + size - size % WIDTH, start + size):
                count += values[i] == value
            self.counts[series * HISTOGRAM_BINS + 1 + value] += count
            left -= count
        self.counts[series * HISTOGRAM_BINS + 1 + self.highest] += left

    def count(
        self, series: int, any_censored: int, values: array[int], stride: int, start: int, end: int
    ) -> None:
        """Count the values of a series, whose trials are all that ended, or all censored ones."""
        base = series // 2 * stride
        flags = self.censored * stride
        first_bin = series * HISTOGRAM_BINS
        minimum = HISTOGRAM_VALUE_END
        maximum = 0
        total = 0
        lows = 0
        mixed = 0
        highs = 0
        for i in range(start, end):
            if any_censored and (1 if values[flags + i] else 0) != series % 2:
                continue
            value = values[base + i]
            self.counts[first_bin + self.bin_of(value)] += 1
            if value >= EXACT_END:
                minimum = value if value < minimum else minimum
                maximum = value if value > maximum else maximum
                low = value & ((1 << LIMB_BITS) - 1)
                high = value >> LIMB_BITS
                total += value
                lows += low * low
                mixed += low * high
                highs += high * high
        if maximum > 0:
            self.minimum[series] = min(minimum, self.minimum[series])
            self.maximum[series] = max(maximum, self.maximum[series])
            self.add_limbs(10 * series, total)
            self.add_limbs(10 * series + 2, lows)
            self.add_limbs(10 * series + 4, mixed)
            self.add_limbs(10 * series + 6, highs)

    def count_long(
        self, series: int, values: array[int], stride: int, start: int, end: int
    ) -> None:
        """`count` for a block with values from LONG_VALUE on, such as times in trials of years."""
        base = series // 2 * stride
        flags = self.censored * stride
        first_bin = series * HISTOGRAM_BINS
        for i in range(start, end):
            if (1 if values[flags + i] else 0) != series % 2:
                continue
            value = values[base + i]
            self.counts[first_bin + self.bin_of(value)] += 1
            if value >= EXACT_END:
                self.minimum[series] = min(value, self.minimum[series])
                self.maximum[series] = max(value, self.maximum[series])
                low = value & ((1 << LIMB_BITS) - 1)
                high = value >> LIMB_BITS
                # The square of `high` has up to 70 bits, so its upper part has a sum of its own.
                middle = high & ((1 << TOP_SHIFT) - 1)
                top = high >> TOP_SHIFT
                self.add_limbs(10 * series, value)
                self.add_limbs(10 * series + 2, low * low)
                self.add_limbs(10 * series + 4, low * high)
                self.add_limbs(10 * series + 6, middle * middle + (middle * top << (TOP_SHIFT + 1)))
                self.add_limbs(10 * series + 8, top * top)

    def bin_of(self, value: int) -> int:
        """The bin of a value; a larger value is never in an earlier bin."""
        if value < EXACT_END:
            return value + 1 if value >= 0 else 0
        shift = bit_length(value) - 11
        return 1 + shift * OCTAVE_BINS + (value >> shift)

    def add_limbs(self, i: int, amount: int) -> None:
        """Add to a sum. Its lower limb grows by less than 2**25, HISTOGRAM_TRIALS_MAX times."""
        self.sums[i] += amount & ((1 << LIMB_BITS) - 1)
        self.sums[i + 1] += amount >> LIMB_BITS

    def read_bins(self, keys: array[int], counts: array[int], at: int, offset: int) -> int:
        """Write the keys of the bins in use and their counts, from `at` on; return where they end.

        A key is `offset` + series * HISTOGRAM_BINS + bin, and the keys ascend. Both arrays must
        have room for one more entry than there are bins in use.
        """
        for series in range(2 * self.columns):
            for shared in range(2):
                self.find_keys(series, shared)
                for key in range(self.lowest, self.highest + 1):
                    # Writing empty bins, too, is faster than a branch that cannot be predicted.
                    count = self.counts[key]
                    keys[at] = offset + key
                    counts[at] = count
                    at += count != 0
        return at

    def find_keys(self, series: int, shared: int) -> None:
        """Set `lowest` and `highest` to the keys of the first and last bin that may be in use.

        These are either `shared` bins of the series, or bins of single values.
        """
        base = series * HISTOGRAM_BINS
        if shared:
            self.lowest = base + self.bin_of(self.minimum[series])
            self.highest = base + self.bin_of(self.maximum[series])
        else:
            self.lowest = base + self.first_bin[series // 2]
            self.highest = base + min(self.last_bin[series // 2], EXACT_END)

    def read_sums(self, sums: array[int], at: int, offset: int) -> int:
        """Write 13 numbers for each series with large values, from `at` on; return where they end.

        They are `offset` + the series, its minimum and maximum large value, and the limbs (low,
        high) of five sums: of the values, and of low * low, low * high and high * high of their
        limbs. The last sum is the part of the one before that is a multiple of 2**(2 * TOP_SHIFT).
        """
        for series in range(2 * self.columns):
            if self.maximum[series] > 0:
                sums[at] = offset + series
                sums[at + 1] = self.minimum[series]
                sums[at + 2] = self.maximum[series]
                for i in range(10):
                    sums[at + 3 + i] = self.sums[10 * series + i]
                at += 13
        return at
