"""The bins of a histogram, and the values of one series as a sample."""

from __future__ import annotations

import functools
import math
from typing import NamedTuple

import numpy as np

from ..core import constants
from ..statistics.summary import Floats, Ints, Ordered


class LargeValues(NamedTuple):
    """Minimum, maximum, sum and sum of squares of the values of a series that share bins."""

    minimum: int
    maximum: int
    total: int
    squares: int

    def joined(self, other: LargeValues) -> LargeValues:
        """Return the same of the values of both."""
        return LargeValues(
            min(self.minimum, other.minimum),
            max(self.maximum, other.maximum),
            self.total + other.total,
            self.squares + other.squares,
        )

    def clip(self, value: float) -> float:
        """Limit the center of a bin to the range of the values."""
        return min(max(value, self.minimum), self.maximum)


def bin_of(value: int) -> int:
    """Return the bin of a value of EXACT_END or more (see `core/histogram.py`)."""
    shift = value.bit_length() - constants.EXACT_END.bit_length() + 1
    return 1 + shift * constants.OCTAVE_BINS + (value >> shift)


@functools.cache
def series_starts(series_count: int) -> Ints:
    """Return the first key of each series, and the end of the last one."""
    return np.arange(series_count + 1) * constants.HISTOGRAM_BINS


@functools.cache
def bin_centers() -> Floats:
    """Return the value of each bin, or the center of the integers that share it."""
    plain = np.arange(constants.HISTOGRAM_BINS) - 1
    shifts = np.maximum(plain // constants.OCTAVE_BINS - 1, 0)
    found: Floats = np.ldexp(plain - constants.OCTAVE_BINS * shifts + 0.5, shifts) - 0.5
    return found


def bin_edges(bins: Ints) -> tuple[Ints, Ints]:
    """Return the smallest value of each bin from 1 on, and the smallest value above that bin."""
    shifts = np.maximum((bins - 1) // constants.OCTAVE_BINS - 1, 0)
    steps = bins - 1 - constants.OCTAVE_BINS * shifts
    return steps << shifts, steps + 1 << shifts


def exact_moments(count: int, total: int, squares: int, unit: int) -> tuple[float, float | None]:
    """Return mean and standard deviation (ddof=1; None below two values) in multiples of `unit`."""
    mean = total / (count * unit)
    if count < 2:
        return mean, None
    return mean, math.sqrt((count * squares - total * total) / (count * (count - 1) * unit**2))


class Series:
    """The values of a series, in multiples of `unit`, and the number of `missing` ones.

    bins: ascending; counts: how many values each has; large: None if no values share a bin.
    """

    def __init__(self, bins: Ints, counts: Ints, large: LargeValues | None, unit: int) -> None:
        self.missing = 0
        if bins.size and bins[0] == 0:
            self.missing = int(counts[0])
            bins, counts = bins[1:], counts[1:]
        self.bins = bins
        self.counts = counts
        self.size = int(counts.sum())
        self.first_shared = int(bins.searchsorted(constants.EXACT_END, side="right"))
        self.large = large
        self.unit = unit

    def total(self) -> int:
        """Return the sum of the values, in the engine's unit."""
        exact = int(self.counts[: self.first_shared] @ (self.bins[: self.first_shared] - 1))
        return exact if self.large is None else exact + self.large.total

    def moments(self) -> tuple[float, float | None] | None:
        """Return the `exact_moments` of the values, or None if there are none."""
        small = self.bins[: self.first_shared] - 1
        squares = int(self.counts[: self.first_shared] @ (small * small))
        squares += 0 if self.large is None else self.large.squares
        return exact_moments(self.size, self.total(), squares, self.unit) if self.size else None

    def ordered(self) -> Ordered:
        """Return the values as a sample, with exact minimum and maximum."""
        values, counts = bin_centers()[self.bins], self.counts
        if self.large is not None:
            values, counts = _with_ends(values, counts, self.first_shared, self.large)
        values /= self.unit
        return Ordered(values, counts.cumsum()) if values.size else Ordered(values)

    def unfold(self) -> Floats:
        """Return each value, ascending, then nan for each missing one.

        Values that share a bin become its center. In two samples such values tie, so that neither
        sample seems to be smaller.
        """
        values = bin_centers()[self.bins] / self.unit
        return np.concatenate([np.repeat(values, self.counts), np.full(self.missing, np.nan)])

    def bounds(self, instead: float | None) -> Ordered:
        """Return the values of censored trials as a sample of censoring times.

        Of the trials that share a bin, half count as censored before the other values of that bin
        and half after them, as in a life table; otherwise all quantiles would be slightly too high.
        `instead` replaces each missing value, unless it is None.
        """
        values, counts = bin_centers()[self.bins], self.counts
        if self.large is not None:
            values, counts = _with_halves(values, counts, self.first_shared, self.large)
        values /= self.unit
        sample = Ordered(values, counts.cumsum()) if values.size else Ordered(values)
        return self.with_missing(sample, instead)

    def with_missing(self, sample: Ordered, instead: float | None) -> Ordered:
        """Return a sample of this series with `instead`, if not None, for each missing value."""
        if not self.missing or instead is None:
            return sample
        values, counts = sample.value_counts()
        at = int(values.searchsorted(instead))
        return Ordered(np.insert(values, at, instead), np.insert(counts, at, self.missing).cumsum())


def _with_halves(
    values: Floats, counts: Ints, first: int, large: LargeValues
) -> tuple[Floats, Ints]:
    """Move the values from index `first` on to the ends of their bins, half of them to each end,
    but no farther than the minimum and the maximum."""
    center, many = values[first:], counts[first:]
    cumulative = many.cumsum()
    early = cumulative // 2 - (cumulative - many) // 2
    early[0] = max(early[0], 1)
    early[-1] = min(early[-1], many[-1] - 1)
    # A bin of 2**k whole numbers begins at 2**10 to 2**11 times 2**k.
    reach = (np.ldexp(1.0, np.frexp(center)[1] - 11) - 1) / 2
    ends = np.column_stack((center - reach, center + reach)).ravel()
    parts = np.column_stack((early, many - early)).ravel()
    ends = np.clip(ends, large.minimum, large.maximum)
    return np.append(values[:first], ends), np.append(counts[:first], parts)


def _with_ends(values: Floats, counts: Ints, first: int, large: LargeValues) -> tuple[Floats, Ints]:
    """Split the exact minimum and maximum off the bins from index `first` on."""
    counts = counts.copy()
    values[first] = large.clip(values[first])
    values[-1] = large.clip(values[-1])
    if values[first] > large.minimum:
        if counts[first] == 1:
            values[first] = large.minimum
        else:
            counts[first] -= 1
            values, counts = np.insert(values, first, large.minimum), np.insert(counts, first, 1)
    if values[-1] < large.maximum:
        if counts[-1] == 1:
            values[-1] = large.maximum
        else:
            counts[-1] -= 1
            values, counts = np.append(values, large.maximum), np.append(counts, 1)
    return values, counts
