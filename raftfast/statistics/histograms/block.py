"""The histograms of many points in a few flat arrays, so that numpy can work on all at once."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ... import engine
from ..._util.array_types import Ints
from ...core.constants import HISTOGRAM_BINS, LIMB_BITS, TOP_SHIFT
from ..censored import running_sum
from ..columns import COLUMNS
from .bins import series_starts

SERIES_COUNT = 2 * len(COLUMNS)
"""A series is a column over the trials that ended (2 * column), or over those that were censored
(2 * column + 1)."""

POINT_KEYS = SERIES_COUNT * HISTOGRAM_BINS
"""The distance between the keys of two points."""

_SUMS = 13  # numbers that `HistogramBuilder.read_sums` writes for each series


@dataclass(frozen=True)
class HistogramBlock:
    """The `Histograms` of `size` points, whose series are numbered one after the other.

    `keys` ascend; each is the number of a series times HISTOGRAM_BINS, plus a bin. `large` has a
    row for each field of `LargeValues`, and a column for each of the ascending `large_series`. Its
    numbers are Python's, because sums can exceed 64 bits.
    """

    size: int
    keys: Ints
    counts: Ints
    large_series: Ints
    large: NDArray[np.object_]

    @cached_property
    def starts(self) -> Ints:
        """The index in `keys` at which each series begins, and the end of the last one."""
        return self.keys.searchsorted(series_starts(self.size * SERIES_COUNT))

    @cached_property
    def before(self) -> Ints:
        """The sum of the counts before each key, and at the end the sum of all."""
        return running_sum(self.counts)

    @cached_property
    def table(self) -> Any:
        """The bins as the engine's `BinTable`."""
        return engine.load().BinTable(self.keys.data, self.before.data, self.starts.data)


class Collector:
    """Copies the counts of a `HistogramBuilder` of every column into a block, point by point.

    `bins` is the number of bins so far.
    """

    def __init__(self) -> None:
        self._keys = self._counts = self._sums = memoryview(np.empty(0, dtype=np.int64).data)
        self._size = self.bins = self._sums_end = 0

    def add(self, builder: Any) -> None:
        """Add the counts of a builder as the next point. Raises ValueError if it overflowed."""
        if builder.overflowed:
            raise ValueError(
                "a histogram can count 2**31 - 1 trials (2**27 if they last for weeks) "
                "and values below 2**60"
            )
        if len(self._keys) <= (end := self.bins + min(len(COLUMNS) * builder.trials, POINT_KEYS)):
            self._keys = _grown(self._keys, self.bins, end)
            self._counts = _grown(self._counts, self.bins, end)
        if len(self._sums) < (end := self._sums_end + _SUMS * SERIES_COUNT):
            self._sums = _grown(self._sums, self._sums_end, end)
        self.bins = builder.read_bins(self._keys, self._counts, self.bins, self._size * POINT_KEYS)
        self._sums_end = builder.read_sums(self._sums, self._sums_end, self._size * SERIES_COUNT)
        self._size += 1

    def take(self) -> HistogramBlock:
        """Return the points so far, and begin a new block."""
        keys = np.array(self._keys[: self.bins], dtype=np.int64)
        counts = np.array(self._counts[: self.bins], dtype=np.int64)
        sums = np.array(self._sums[: self._sums_end], dtype=np.int64).reshape(-1, _SUMS).T
        block = HistogramBlock(self._size, keys, counts, sums[0], _large_values(sums[1:]))
        self._size = self.bins = self._sums_end = 0
        return block


def _grown(numbers: memoryview, used: int, needed: int) -> memoryview:
    """Return memory for more than `needed` numbers. What is never written to costs nothing."""
    grown = np.empty(2 * needed + 1, dtype=np.int64)
    grown[:used] = numbers[:used]
    return memoryview(grown.data)


def _large_values(rows: Ints) -> NDArray[np.object_]:
    """Convert minima, maxima and the limbs of five sums (see `HistogramBuilder.read_sums`)."""
    numbers = rows.astype(object)
    total, lows, mixed, highs, tops = numbers[2::2] + (numbers[3::2] << LIMB_BITS)
    squares = lows + (mixed << LIMB_BITS + 1) + (highs + (tops << 2 * TOP_SHIFT) << 2 * LIMB_BITS)
    return np.array([numbers[0], numbers[1], total, squares])
