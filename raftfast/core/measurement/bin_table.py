"""Loops for `statistics/histograms/` that would be too slow in numpy for large sweeps."""

from array import array

from ..constants import *
from ..primitives.functions import byte


class BinTable:
    """The bins of a `HistogramBlock`. That class describes the format of the keys.

    The bins of series s are the entries starts[s] .. starts[s + 1] - 1. before[i] is the sum of the
    counts of all entries before entry i.
    """

    def __init__(
        self, keys: array[int], counts: array[int], before: array[int], starts: array[int]
    ) -> None:
        """Fill `before` and `starts`. Each has one more element than there are keys or series."""
        self.keys = keys
        self.before = before
        self.starts = starts
        self.index(counts, len(keys), len(starts) - 1)

    def index(self, counts: array[int], size: int, series_count: int) -> None:
        """Compute `before` and `starts` from the keys and counts of all `size` entries."""
        total = 0
        i = 0
        for series in range(series_count):
            self.starts[series] = i
            while i < size and self.keys[i] < (series + 1) * HISTOGRAM_BINS:
                self.before[i] = total
                total += counts[i]
                i += 1
        self.starts[series_count] = size
        self.before[size] = total

    def find(self, keys: array[int], size: int) -> None:
        """Replace each of the `size` keys by the index of the first entry whose key is not smaller.

        The search within a series is linear, because callers usually look for one of the first
        bins.
        """
        for i in range(size):
            series = keys[i] // HISTOGRAM_BINS
            entry = self.starts[series]
            while entry < self.starts[series + 1] and self.keys[entry] < keys[i]:
                entry += 1
            keys[i] = entry

    def find_equal(
        self, series: array[int], kinds: array[int], count: int, seen: array[int], equal: array[int]
    ) -> None:
        """Set equal[i] to the index of a series with the same kind, bins and counts as series i.

        The index is that of an earlier one of the `count` series if one is found, and otherwise i.
        `seen` must hold `count` zeros. It serves as a hash table with room for one series in each
        slot, so some equal series are not found.
        """
        for i in range(count):
            first = self.starts[series[i]]
            end = self.starts[series[i] + 1]
            code = kinds[i] + end - first
            for entry in range(first, min(end, first + HASHED_BINS)):
                number = self.keys[entry] - series[i] * HISTOGRAM_BINS
                amount = self.before[entry + 1] - self.before[entry]
                code = ((code * 8191 + number) * 8191 + amount) & 0x7FFFFFFF
            other = seen[code % count]
            if kinds[other] != kinds[i] or not self.are_equal(series[other], series[i]):
                other = i
                seen[code % count] = i
            equal[i] = other

    def are_equal(self, one: int, other: int) -> bool:
        """Return whether two series have the same bins and counts."""
        first = self.starts[one]
        second = self.starts[other]
        size = self.starts[one + 1] - first
        if size != self.starts[other + 1] - second:
            return False
        key_shift = (other - one) * HISTOGRAM_BINS
        count_shift = self.before[second] - self.before[first]
        for i in range(size):
            if (
                self.keys[second + i] - self.keys[first + i] != key_shift
                or self.before[second + i + 1] - self.before[first + i + 1] != count_shift
            ):
                return False
        return True

    def small_sums(self, series: array[int], count: int, sums: array[int]) -> None:
        """Add up the values below EXACT_END in each of the `count` series.

        `sums` receives the sum of each series, followed by the sum of squares of each series.
        """
        for row in range(count):
            total = 0
            squares = 0
            for i in range(self.starts[series[row]], self.starts[series[row] + 1]):
                value = max(self.keys[i] - series[row] * HISTOGRAM_BINS - 1, 0)
                if value >= EXACT_END:
                    break
                weighted = value * (self.before[i + 1] - self.before[i])
                total += weighted
                squares += weighted * value
            sums[row] = total
            sums[count + row] = squares

    def values_of_ranks(
        self,
        series: array[int],
        count: int,
        ranks: array[int],
        size: int,
        centers: array[float],
        ranges: array[float],
        values: array[float],
    ) -> None:
        """Write the value of each of the `size` ranks to `values`.

        Rank 1 is the smallest value that is not missing. `ranks` is a matrix with one row for each
        of the `count` series. A bin's value is its entry in `centers`, except that the minimum and
        the maximum are exact. For series s, ranges[2 * s] and ranges[2 * s + 1] are the minimum and
        the maximum of the values that share bins.
        """
        width = size // count
        for row in range(count):
            first = self.starts[series[row]]
            end = self.starts[series[row] + 1]
            base = series[row] * HISTOGRAM_BINS
            minimum = ranges[2 * series[row]]
            maximum = ranges[2 * series[row] + 1]
            first += self.keys[first] == base  # The bin of missing values has no ranks.
            for i in range(row * width, (row + 1) * width):
                wanted = self.before[first] + ranks[i]
                # Every bin holds at least one value, which narrows the search if few values share a
                # bin.
                low = max(first, end - 1 - (self.before[end] - wanted))
                left = min(end - first, ranks[i]) + first - low
                while left > 1:
                    half = left >> 1
                    low += half * (self.before[low + half] < wanted)
                    left -= half
                value = centers[self.keys[low] - base]
                if value >= EXACT_END:
                    # The centre of a bin may lie beyond the minimum or the maximum.
                    value = min(max(value, minimum), maximum)
                    value = maximum if wanted == self.before[end] else value
                    value = minimum if ranks[i] == 1 else value
                values[i] = value

    def encode(self, first: int, end: int, bins_each: int, out: array[byte], at: int) -> int:
        """Encode the series first .. end - 1 as two MessagePack lists, `gaps` and `counts`.

        statistics/histograms/packing.py describes the lists. Each series is given a range of
        `bins_each` keys. Writes from position `at`, and returns the position after the lists.
        """
        size = self.starts[end] - self.starts[first]
        at = self.write_length(out, at, 0x90, 0xDC, size)
        previous = -1
        for series in range(first, end):
            shift = series * HISTOGRAM_BINS - (series - first) * bins_each
            for i in range(self.starts[series], self.starts[series + 1]):
                at = self.write_number(out, at, self.keys[i] - shift - previous)
                previous = self.keys[i] - shift
        at = self.write_length(out, at, 0x90, 0xDC, size)
        for i in range(self.starts[first], self.starts[end]):
            at = self.write_number(out, at, self.before[i + 1] - self.before[i])
        return at

    def encode_sums(
        self,
        names: array[int],
        numbers: array[byte],
        first: int,
        end: int,
        width: int,
        out: array[byte],
        at: int,
    ) -> int:
        """Encode the entries first .. end - 1 of `HistogramBuilder.read_sums` as a MessagePack map.

        Each number is cut to `width` bytes. Writes from position `at`, and returns the position
        after the map.
        """
        at = self.write_length(out, at, 0x80, 0xDE, end - first)
        for entry in range(first, end):
            at = self.write_number(out, at, names[entry])
            at = self.write(out, at, 0xC4, 1, 4 * width)
            for number in range(4 * entry, 4 * entry + 4):
                for i in range(width):
                    out[at + i] = numbers[number * SUM_BYTES + i]
                at += width
        return at

    def write_length(self, out: array[byte], at: int, tiny: int, wide: int, length: int) -> int:
        """Write the MessagePack header of a list or a map, and return the position after it.

        `tiny` and `wide` are the type bytes for lengths of 4 bits and of 16 bits.
        """
        if length < 16:
            return self.write(out, at, tiny + length, 0, 0)
        if length >> 16 == 0:
            return self.write(out, at, wide, 2, length)
        return self.write(out, at, wide + 1, 4, length)

    def write_number(self, out: array[byte], at: int, number: int) -> int:
        """Write a non-negative integer in its shortest form, and return the position after it."""
        if number < 128:
            return self.write(out, at, number, 0, 0)
        if number < 256:
            return self.write(out, at, 0xCC, 1, number)
        if number >> 16 == 0:
            return self.write(out, at, 0xCD, 2, number)
        if number >> 32 == 0:
            return self.write(out, at, 0xCE, 4, number)
        return self.write(out, at, 0xCF, 8, number)

    def write(self, out: array[byte], at: int, mark: int, size: int, number: int) -> int:
        """Write a type byte and a big-endian number of `size` bytes. Return the next position."""
        out[at] = mark
        for i in range(size):
            out[at + size - i] = (number >> 8 * i) & 255
        return at + 1 + size
