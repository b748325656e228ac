"""Loops for `statistics/histograms/` that would be too slow in numpy for large sweeps."""

from __future__ import annotations

from array import array

from ..constants import *
from ..primitives.functions import *


class BinTable:
    """The bins of a `HistogramBlock`. That class describes the format of the keys.

    The bins of series s are the entries starts[s] .. starts[s + 1] - 1. before[i] is the sum of the
    counts of all entries before entry i.
    """

    def __init__(self, keys: array[int], before: array[int], starts: array[int]) -> None:
        self.keys = keys
        self.before = before
        self.starts = starts

    def bins_of_ranks(self, series: array[int], count: int, ranks: array[int], size: int) -> None:
        """Replace each of the `size` ranks by the bin that contains the value of that rank.

        Rank 1 is the smallest value that is not missing. `ranks` is a matrix with one row for each
        of the `count` series.
        """
        width = size // count
        for row in range(count):
            first = self.starts[series[row]]
            last = self.starts[series[row] + 1] - 1
            base = series[row] * HISTOGRAM_BINS
            first += self.keys[first] == base  # The bin of missing values has no ranks.
            for i in range(row * width, (row + 1) * width):
                wanted = self.before[first] + ranks[i]
                low = first
                left = last - first + 1
                while left > 1:
                    half = left >> 1
                    low += half * (self.before[low + half] < wanted)
                    left -= half
                ranks[i] = self.keys[low] - base

    def encode(self, first: int, end: int, bins_each: int, out: array[byte]) -> int:
        """Encode the series first .. end - 1 as two MessagePack lists, `gaps` and `counts`.

        statistics/histograms/packing.py describes the lists. Each series is given a range of
        `bins_each` keys. Returns the number of bytes written.
        """
        size = self.starts[end] - self.starts[first]
        at = self.write_length(out, 0, size)
        previous = -1
        for series in range(first, end):
            shift = series * HISTOGRAM_BINS - (series - first) * bins_each
            for i in range(self.starts[series], self.starts[series + 1]):
                at = self.write_number(out, at, self.keys[i] - shift - previous)
                previous = self.keys[i] - shift
        at = self.write_length(out, at, size)
        for i in range(self.starts[first], self.starts[end]):
            at = self.write_number(out, at, self.before[i + 1] - self.before[i])
        return at

    def write_length(self, out: array[byte], at: int, length: int) -> int:
        """Write the MessagePack header of a list, and return the position after it."""
        if length < 16:
            return self.write(out, at, 0x90 + length, 0, 0)
        if length >> 16 == 0:
            return self.write(out, at, 0xDC, 2, length)
        return self.write(out, at, 0xDD, 4, length)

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
