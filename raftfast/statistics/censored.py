"""Computes the statistics of many samples at once, when every sample has censored trials.

The results are bit-for-bit identical to those of `summary.summarise_censored`. That function is too
slow for many small samples: one call takes as long as simulating five thousand elections.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from .._util.array_types import Floats, Ints
from .intervals import INTERVALS, PERCENTILES, Z
from .summary import SURVIVAL_SLACK
from .uncensored import interval_ranks


class Tallies(NamedTuple):
    """The values of several samples and how often each occurs, sorted by sample, then by value."""

    samples: Ints
    values: Floats
    counts: Ints


def running_sum(amounts: Ints) -> Ints:
    """Return the sum of the amounts before each position, followed by the grand total."""
    sums = np.zeros(amounts.size + 1, dtype=np.int64)
    np.cumsum(amounts, out=sums[1:])
    return sums


class _Samples:
    """Tallies indexed by sample. The entries of sample i are first[i] .. end[i] - 1."""

    def __init__(self, tallies: Tallies, count: int) -> None:
        self.samples, self.values, self.counts = tallies
        starts = self.samples.searchsorted(np.arange(count + 1))
        self.first, self.end = starts[:-1], starts[1:]
        self.before = running_sum(self.counts)
        self.sizes = np.diff(self.before[starts])
        self._padded = np.append(self.values, np.nan)
        self.minima, self.maxima = self.at(self.first), self.at(self.end - 1)

    def at(self, entries: Ints) -> Floats:
        """Return each sample's value at the given entry, or nan if the entry is out of range."""
        return self._padded[np.where((entries >= self.first) & (entries < self.end), entries, -1)]

    def first_where(self, holds: NDArray[np.bool_]) -> Floats:
        """Return each sample's smallest value that meets a condition, or nan if there is none."""
        entries = np.append(np.flatnonzero(holds), self.values.size)
        return self.at(entries[entries.searchsorted(self.first)])

    def ranked(self, ranks: Ints) -> Floats:
        """Return the value at the given rank in each sample.

        Ranks start at 1. The value is nan if the rank is 0 or exceeds the size of the sample.
        """
        entries = self.before[1:].searchsorted(self.before[self.first] + ranks)
        return self.at(np.where(ranks > 0, entries, -1))

    def count_from(self, samples: Ints, marks: Floats) -> Ints:
        """Return how many values of samples[i] are at or above marks[i]."""
        # numpy orders complex numbers by their real part first, and then by their imaginary part.
        entries = (self.samples + 1j * self.values).searchsorted(samples + 1j * marks)
        return self.before[self.end[samples]] - self.before[entries]


class _Curves:
    """The Kaplan-Meier curves of many samples, each computed as in `summary.Survival`."""

    def __init__(self, seen: _Samples, risk: Ints, horizons: Floats) -> None:
        self.stays = risk - seen.counts
        self.survival = self.stays / risk
        self.variance = seen.counts / np.multiply(self.stays, risk, dtype=np.float64)
        horizon = horizons[seen.samples]
        limited = np.minimum(seen.values, horizon)
        is_last = np.diff(seen.samples, append=-1) != 0
        widths = np.where(is_last, horizon, np.roll(limited, -1)) - limited
        self.areas = np.fmin(seen.minima, horizons)
        # Put curves of equal length into one matrix. numpy sums each row in the same order as a
        # single curve, so the results are identical.
        lengths = seen.end - seen.first
        for length in {*lengths.tolist()} - {0}:
            same = np.flatnonzero(lengths == length)
            entries = seen.first[same, np.newaxis] + np.arange(length)
            survival = self.survival[entries] = self.survival[entries].cumprod(axis=1)
            self.variance[entries] = self.variance[entries].cumsum(axis=1)
            self.areas[same] += (survival * widths[entries]).sum(axis=1)

    def bounds(self) -> tuple[Floats, Floats]:
        """Return the lower and upper 95 % bounds of the curves (see `Survival.intervals`)."""
        logs = np.log(self.survival)
        spread = np.exp(np.sqrt(self.variance) * (-Z / logs))
        has_ended = self.stays == 0
        lower, upper = np.exp(logs * spread), np.exp(logs / spread)
        return np.where(has_ended, 0.0, lower), np.where(has_ended, 1.0, upper)


@np.errstate(invalid="ignore", divide="ignore")
def statistics(
    observed: Tallies,
    censored: Tallies,
    at_limit: Ints,
    limits: Floats,
    percentiles: Mapping[str, float],
) -> tuple[Floats, Floats]:
    """Return a row of statistics for each sample, and the restricted mean of each sample.

    The column names are given by `uncensored.names(percentiles)`. Unknown statistics are nan.

    Args:
        observed: The distinct values of the trials that ended.
        censored: The lower bounds of the censored trials that have a value.
        at_limit: For each sample, the number of further trials that were censored at its limit.
        limits: The limit of each sample, or nan if the sample has no limit.
        percentiles: The quantiles to compute, by name.
    """
    seen, cut = _Samples(observed, limits.size), _Samples(censored, limits.size)
    risk = seen.before[seen.end[seen.samples]] - seen.before[:-1]
    risk += cut.count_from(seen.samples, seen.values)
    risk += at_limit[seen.samples] * (limits[seen.samples] >= seen.values)
    horizons = np.where(np.isnan(limits), np.fmax(seen.maxima, cut.maxima), limits)
    curves = _Curves(seen, risk, horizons)
    quantiles = [
        seen.first_where(curves.survival <= 1 - share + SURVIVAL_SLACK)
        for share in percentiles.values()
    ]
    trials = seen.sizes + cut.sizes + at_limit
    # The ranks of the observed values are known if all censored trials lie beyond them.
    overlaps = np.fmin(cut.minima, np.where(at_limit, limits, np.nan)) < seen.maxima
    bounds = curves.bounds()
    crossings = (bound <= 1 - PERCENTILES[name] for name in INTERVALS for bound in bounds)
    ends = [
        np.where(overlaps, seen.first_where(crosses), seen.ranked(ranks))
        for crosses, ranks in zip(crossings, interval_ranks(np.maximum(trials, 1)).T, strict=True)
    ]
    unknown = np.full((2, limits.size), np.nan)  # the mean and sd, or the interval of the mean
    columns = [seen.sizes, *unknown, seen.minima, *quantiles, seen.maxima, *unknown, *ends]
    return np.column_stack(columns), np.where(trials > 0, curves.areas, np.nan)
