"""The bins of a histogram, and the values of one series as a sample."""

import functools
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.core import constants
from raftfast.statistics.summary import Ordered


class LargeValues(NamedTuple):
    """The minimum, maximum, sum and sum of squares of a series' large values.

    A value is large if it shares its bin with other values, as all values from EXACT_END upwards
    do.
    """

    minimum: int
    maximum: int
    total: int
    squares: int

    def joined(self, other: LargeValues) -> LargeValues:
        """Return the minimum, maximum and sums of the two sets of values combined."""
        return LargeValues(
            min(self.minimum, other.minimum),
            max(self.maximum, other.maximum),
            self.total + other.total,
            self.squares + other.squares,
        )

    def clip(self, value: float) -> float:
        """Clamp the centre of a bin to the range of the values."""
        return min(max(value, self.minimum), self.maximum)


def bin_of(value: int) -> int:
    """Return the bin of a value that is at least EXACT_END.

    See `core/measurement/histogram.py`.
    """
    shift = value.bit_length() - constants.EXACT_END.bit_length() + 1
    return 1 + shift * constants.OCTAVE_BINS + (value >> shift)


@functools.cache
def series_starts(series_count: int) -> Ints:
    """Return the first key of each series, followed by the key after the last series."""
    starts = np.arange(series_count + 1) * constants.HISTOGRAM_BINS
    starts.setflags(write=False)
    return starts


@functools.cache
def bin_centers() -> Floats:
    """Return the value that represents each bin: the midpoint of the integers in the bin."""
    lows, ends = bin_edges(np.arange(constants.HISTOGRAM_BINS))
    centers: Floats = (lows + ends) / 2 - 0.5
    return centers


def bin_edges(bins: Ints) -> tuple[Ints, Ints]:
    """Return the smallest value in each bin, and the smallest value above each bin.

    Bin 0 counts the missing values, which the engine writes as -1.
    """
    shifts = np.maximum((bins - 1) // constants.OCTAVE_BINS - 1, 0)
    steps = bins - 1 - constants.OCTAVE_BINS * shifts
    return steps << shifts, (steps + 1) << shifts


def merged_bins(keys: Ints, counts: Ints) -> tuple[Ints, Ints]:
    """Return the distinct keys in ascending order, and the total count for each key."""
    order = keys.argsort(kind="stable")  # A stable sort is fast on runs that are already sorted.
    keys = keys[order]
    (starts,) = np.diff(keys, prepend=-1).nonzero()
    return keys[starts], np.add.reduceat(counts[order], starts)


def exact_moments(counts: Any, totals: Any, squares: Any, units: Any) -> Floats:
    """Return the means and the standard deviations (ddof=1) of samples, in multiples of `units`.

    The arguments are sequences of arbitrarily large integers. The standard deviation of a sample
    with a single value is nan.
    """
    counts, totals, squares, units = (
        np.asarray(numbers).astype(object) for numbers in (counts, totals, squares, units)
    )
    scales = counts * units
    # Python's quotient of two integers is rounded correctly.
    variances = (counts * squares - totals * totals) / (np.maximum(scales - units, 1) * scales)
    sds = np.where(counts > 1, np.sqrt(variances.astype(np.float64)), np.nan)
    return np.array([(totals / scales).astype(np.float64), sds])


class BinnedSeries:
    """The histogram of one series.

    Attributes:
        bins: The non-empty bins in ascending order, without the bin for missing values.
        counts: The number of values in each bin.
        missing: The number of missing values.
        large: The exact sums of the values that share bins, or None if no values do.
        unit: The divisor that converts the engine's values to the unit that users see.
    """

    def __init__(self, bins: Ints, counts: Ints, large: LargeValues | None, unit: int) -> None:
        self.missing = 0
        if bins.size and bins[0] == 0:
            self.missing = int(counts[0])
            bins = bins[1:]
            counts = counts[1:]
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
        if not self.size:
            return None
        small = self.bins[: self.first_shared] - 1
        squares = int(self.counts[: self.first_shared] @ (small * small))
        if self.large is not None:
            squares += self.large.squares
        sums = np.array([[self.size], [self.total()], [squares], [self.unit]], dtype=object)
        mean, sd = exact_moments(*sums).ravel().tolist()
        return mean, (sd if self.size > 1 else None)

    def ordered(self) -> Ordered:
        """Return the values as a sample, with an exact minimum and maximum."""
        values = bin_centers()[self.bins]
        counts = self.counts
        if self.large is not None:
            values, counts = _add_extremes(values, counts, self.first_shared, self.large)
        values /= self.unit
        return Ordered(values, counts.cumsum()) if values.size else Ordered(values)

    def centered(self, cap: float) -> Ordered:
        """Return the centres of the bins, up to `cap`, so that the values of one bin tie."""
        values = np.minimum(bin_centers()[self.bins] / self.unit, cap)
        return Ordered(values, self.counts.cumsum() if self.size else None)


def _add_extremes(
    values: Floats, counts: Ints, first: int, large: LargeValues
) -> tuple[Floats, Ints]:
    """Add separate entries for the exact minimum and maximum of the large values.

    `first` is the index of the first bin with large values.
    """
    counts = counts.copy()
    values[first] = large.clip(values[first])
    values[-1] = large.clip(values[-1])
    if values[first] > large.minimum:
        if counts[first] == 1:
            values[first] = large.minimum
        else:
            counts[first] -= 1
            values = np.insert(values, first, large.minimum)
            counts = np.insert(counts, first, 1)
    if values[-1] < large.maximum:
        if counts[-1] == 1:
            values[-1] = large.maximum
        else:
            counts[-1] -= 1
            values = np.append(values, large.maximum)
            counts = np.append(counts, 1)
    return values, counts
