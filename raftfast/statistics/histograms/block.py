"""Holds many points' histograms in a few flat arrays, so that numpy can process them together."""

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
"""The number of series per point. Each column has two series: series 2 * column holds the values
of the trials that ended, and series 2 * column + 1 the values of the censored trials."""

POINT_KEYS = SERIES_COUNT * HISTOGRAM_BINS
"""The number of keys that each point occupies in a block."""

_SUMS = 13  # `HistogramBuilder.read_sums` writes this many numbers for each series.


@dataclass(frozen=True)
class HistogramBlock:
    """The `Histograms` of several points, with all their series numbered consecutively.

    Attributes:
        size: The number of points.
        keys: The non-empty bins in ascending order, each as series * HISTOGRAM_BINS + bin.
        counts: The number of values in each of these bins.
        large_series: The series that have large values, in ascending order.
        large: One row for each field of `LargeValues`, and one column per series in `large_series`.
            The numbers are Python integers, because sums can exceed 64 bits.
    """

    size: int
    keys: Ints
    counts: Ints
    large_series: Ints
    large: NDArray[np.object_]

    @cached_property
    def starts(self) -> Ints:
        """The index in `keys` at which each series begins, followed by the number of keys."""
        return self.keys.searchsorted(series_starts(self.size * SERIES_COUNT))

    @cached_property
    def before(self) -> Ints:
        """The sum of the counts before each key, followed by the total count."""
        return running_sum(self.counts)

    @cached_property
    def table(self) -> Any:
        """The bins as the engine's `BinTable`."""
        return engine.load().BinTable(self.keys.data, self.before.data, self.starts.data)


class Collector:
    """Collects the counts of a `HistogramBuilder` into a block, one point at a time.

    Attributes:
        bins: The number of non-empty bins collected so far.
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
        """Return a block with the points collected so far, and start a new block."""
        keys = np.array(self._keys[: self.bins], dtype=np.int64)
        counts = np.array(self._counts[: self.bins], dtype=np.int64)
        sums = np.array(self._sums[: self._sums_end], dtype=np.int64).reshape(-1, _SUMS).T
        block = HistogramBlock(self._size, keys, counts, sums[0], _large_values(sums[1:]))
        self._size = self.bins = self._sums_end = 0
        return block


def _grown(numbers: memoryview, used: int, needed: int) -> memoryview:
    """Copy the first `used` numbers into a new buffer with room for more than `needed` numbers.

    The spare capacity uses no physical memory until it is written to.
    """
    grown = np.empty(2 * needed + 1, dtype=np.int64)
    grown[:used] = numbers[:used]
    return memoryview(grown.data)


def _large_values(rows: Ints) -> NDArray[np.object_]:
    """Convert the output of `HistogramBuilder.read_sums` to the fields of `LargeValues`.

    The rows hold the minima, the maxima, and five sums that are each split into two integers.
    """
    numbers = rows.astype(object)
    total, lows, mixed, highs, tops = numbers[2::2] + (numbers[3::2] << LIMB_BITS)
    squares = lows + (mixed << LIMB_BITS + 1) + (highs + (tops << 2 * TOP_SHIFT) << 2 * LIMB_BITS)
    return np.array([numbers[0], numbers[1], total, squares])
