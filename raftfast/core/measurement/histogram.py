"""Builds a histogram of the values in each result column of a batch of trials."""

from __future__ import annotations

from array import array

from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import *
from ..primitives.vectors import *


class HistogramBuilder:
    """Builds two histograms per column: one for completed trials and one for censored trials.

    Series 2 * c is column c of the completed trials. Series 2 * c + 1 is column c of the censored
    trials, which have a 1 in the `censored` column. Each series has HISTOGRAM_BINS bins. Bin 0
    counts missing (negative) values, and bin 1 + v counts the value v if v < EXACT_END. Larger
    values share a bin if their leading eleven bits are the same. The minimum, maximum, sum and sum
    of squares of these larger values are recorded exactly.

    `overflowed` is set if a value reaches HISTOGRAM_VALUE_END, or if there are more than
    HISTOGRAM_TRIALS_MAX trials. If a value reaches LONG_VALUE, the limit is LONG_TRIALS_MAX trials.
    After an overflow, the counts are invalid.

    Each sum is stored in two parts (limbs), with LIMB_BITS bits in the lower limb. As a result,
    sums are never rounded and never wrap around in either backend, and the order of the trials does
    not matter.
    """

    def __init__(
        self, columns: int, censored: int, weights: array[uint64], counts: array[int32]
    ) -> None:
        """Start with empty histograms.

        `counts` must hold HISTOGRAM_BINS zeros for each series. Most of these are never touched.
        `weights` holds one weight per column, for the weighted sums that `add` computes.
        """
        self.columns = columns
        self.censored = censored
        self.weights = weights
        self.counts = counts
        self.trials = 0
        self.overflowed = 0
        self.lowest = 0  # see `find_range` and `find_keys`
        self.highest = 0
        # The range of bins that each column may have used. Bins outside this range need not be read
        # or cleared.
        self.first_bin = integers([HISTOGRAM_BINS] * columns)
        self.last_bin = integers([-1] * columns)
        self.minimum = integers([HISTOGRAM_VALUE_END] * (2 * columns))
        self.maximum = integers(2 * columns)
        self.sums = integers(20 * columns)

    def clear(self) -> None:
        """Reset the histograms to zero trials."""
        # With a local name, the C compiler knows that the loop does not move the array.
        counts = self.counts
        for series in range(2 * self.columns):
            for shared in range(2):
                self.find_keys(series, shared)
                for key in range(self.lowest, self.highest + 1):
                    counts[key] = 0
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

        This method also sets `sums[i]` to the weighted sum of the values of trial i, modulo 2**64.
        Each value is multiplied by the weight of its column. Digests are computed from these sums.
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
        """Count at most HISTOGRAM_BLOCK trials, with the same arguments as `add`."""
        self.find_range(values, self.censored * stride + start, end - start)
        any_censored = self.lowest != 0 or self.highest != 0
        for i in range(start, end):
            sums[i] = 0
        shared: uint64 = 0  # the weighted sum of the constant columns (a frequent case)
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
        """Fold `count` sums into values for `block_digest` to hash. Return how many there are."""
        size = (count + FOLD_SIZE - 1) // FOLD_SIZE
        for i in range(size):
            number: uint64 = 0
            for k in range(min(FOLD_SIZE, count - i * FOLD_SIZE) - 1, -1, -1):
                number = (number * weight + sums[i * FOLD_SIZE + k]) & MASK_64
            sums[i] = number
        return size

    def find_range(self, values: array[int], start: int, size: int) -> None:
        """Set `lowest` and `highest` to the extremes of the `size` values at index `start`."""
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
        """Count `size` values between `lowest` and `highest`, with one bin per distinct value.

        If there are only a few distinct values, comparing vectors is faster than incrementing one
        count at a time.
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
        """Count the values of one series, which covers either completed or censored trials."""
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
        """A variant of `count` for values that reach LONG_VALUE, as in trials lasting years."""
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
                # The square of `high` needs up to 70 bits, so its upper part is summed separately.
                middle = high & ((1 << TOP_SHIFT) - 1)
                top = high >> TOP_SHIFT
                self.add_limbs(10 * series, value)
                self.add_limbs(10 * series + 2, low * low)
                self.add_limbs(10 * series + 4, low * high)
                self.add_limbs(10 * series + 6, middle * middle + (middle * top << (TOP_SHIFT + 1)))
                self.add_limbs(10 * series + 8, top * top)

    def bin_of(self, value: int) -> int:
        """Return the bin of a value. A larger value never falls in an earlier bin."""
        if value < EXACT_END:
            return value + 1 if value >= 0 else 0
        shift = bit_length(value) - 11
        return 1 + shift * OCTAVE_BINS + (value >> shift)

    def add_limbs(self, i: int, amount: int) -> None:
        """Add `amount` to the sum whose two limbs begin at index `i`.

        The lower limb cannot overflow, because each addition is less than 2**25 and there are at
        most HISTOGRAM_TRIALS_MAX additions.
        """
        self.sums[i] += amount & ((1 << LIMB_BITS) - 1)
        self.sums[i + 1] += amount >> LIMB_BITS

    def read_bins(self, keys: array[int], counts: array[int], at: int, offset: int) -> int:
        """Write each non-empty bin's key and count from index `at`. Return the end index.

        A key is `offset` + series * HISTOGRAM_BINS + bin, and the keys are in ascending order. Both
        arrays must have room for one more entry than there are bins in use.
        """
        own = self.counts  # A local name is faster, as in `clear`.
        first = at
        for series in range(2 * self.columns):
            for shared in range(2):
                self.find_keys(series, shared)
                for key in range(self.lowest, self.highest + 1):
                    # Write empty bins as well, because that is faster than an unpredictable branch.
                    keys[at] = key
                    at += own[key] != 0
        for i in range(first, at):
            counts[i] = own[keys[i]]
            keys[i] += offset
        return at

    def find_keys(self, series: int, shared: int) -> None:
        """Set `lowest` and `highest` to the keys of the first and last bin that may be in use.

        If `shared` is 1, the range covers the series' bins that hold several values each. Otherwise
        it covers the bins that hold a single value.
        """
        base = series * HISTOGRAM_BINS
        if shared:
            self.lowest = base + self.bin_of(self.minimum[series])
            self.highest = base + self.bin_of(self.maximum[series])
        else:
            self.lowest = base + self.first_bin[series // 2]
            self.highest = base + min(self.last_bin[series // 2], EXACT_END)

    def read_sums(self, names: array[int], numbers: array[byte], at: int, offset: int) -> int:
        """Write an entry for each series with large values, from entry `at`. Return the end entry.

        An entry of `names` is `offset` plus the series number. An entry of `numbers` consists of
        the minimum, maximum, sum and sum of squares of the large values. Each of these four numbers
        is little-endian and SUM_BYTES long. The bytes must be zero before the call.
        """
        for series in range(2 * self.columns):
            if self.maximum[series] == 0:
                continue
            names[at] = offset + series
            place = 4 * SUM_BYTES * at
            self.add_bytes(numbers, place, self.minimum[series], 0)
            self.add_bytes(numbers, place + SUM_BYTES, self.maximum[series], 0)
            total = place + 2 * SUM_BYTES
            squares = place + 3 * SUM_BYTES
            for limb in range(2):
                i = 10 * series + limb
                shift = limb * LIMB_BITS
                self.add_bytes(numbers, total, self.sums[i], shift)
                # The square of a value is low**2 + 2 * low * high * B + high**2 * B**2, where B is
                # 2**LIMB_BITS. `count_long` keeps the top part of high**2 in a sum of its own.
                self.add_bytes(numbers, squares, self.sums[i + 2], shift)
                self.add_bytes(numbers, squares, self.sums[i + 4], shift + LIMB_BITS + 1)
                shift += 2 * LIMB_BITS
                self.add_bytes(numbers, squares, self.sums[i + 6], shift)
                self.add_bytes(numbers, squares, self.sums[i + 8], shift + 2 * TOP_SHIFT)
            at += 1
        return at

    def add_bytes(self, numbers: array[byte], at: int, amount: int, shift: int) -> None:
        """Add amount * 2**shift to the little-endian number that begins at index `at`."""
        at += shift >> 3
        carry = 0
        while amount > 0 or carry > 0:
            carry += numbers[at] + ((amount & 255) << (shift & 7))
            numbers[at] = carry & 255
            carry >>= 8
            amount >>= 8
            at += 1
