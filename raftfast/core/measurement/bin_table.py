"""Reads the histograms of many points: the loops of `histograms/` that numpy is slow at."""

from __future__ import annotations

from array import array

from ..constants import *
from ..primitives.functions import *


class BinTable:
    """The bins of a `HistogramBlock`, which describes the keys.

    The bins of series s are the entries starts[s] .. starts[s + 1] - 1, and before[i] is the sum of
    the counts of all entries before entry i.
    """

    def __init__(self, keys: array[int], before: array[int], starts: array[int]) -> None:
        self.keys = keys
        self.before = before
        self.starts = starts

    def bins_of_ranks(self, series: array[int], count: int, ranks: array[int], size: int) -> None:
        """Replace `size` ranks by the bins of their values. Rank 1 is the smallest that is known.

        `ranks` is a matrix with a row for each of the `count` series.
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
        """Write `gaps` and `counts` of packing.py for the series first .. end - 1, in MessagePack.

        Each series gets `bins_each` keys. Returns the number of bytes.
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
        """Write the beginning of a list; return where it ends."""
        if length < 16:
            return self.write(out, at, 0x90 + length, 0, 0)
        if length >> 16 == 0:
            return self.write(out, at, 0xDC, 2, length)
        return self.write(out, at, 0xDD, 4, length)

    def write_number(self, out: array[byte], at: int, number: int) -> int:
        """Write a number that is not negative in its shortest form; return where it ends."""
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
        """Write a mark and then `size` bytes of a number, the highest first; return the end."""
        out[at] = mark
        for i in range(size):
            out[at + size - i] = (number >> 8 * i) & 255
        return at + 1 + size
