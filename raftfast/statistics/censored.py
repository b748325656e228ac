"""The Kaplan-Meier estimator, for many samples with censored trials at once.

One call takes as long as simulating five thousand elections, so a sweep passes all its samples
together. As usual, a trial that is censored at a value is still at risk at that value.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from .._util.array_types import Floats, Ints
from .intervals import INTERVALS, PERCENTILES, Z
from .uncensored import interval_ranks

SURVIVAL_SLACK = 1e-10
"""The tolerance for rounding errors in a survival curve. It is far smaller than one step of the
curve, even with ten million trials."""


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
        self.minima, self.maxima = self.at(self.first), self.at(self.end - 1)

    def at(self, entries: Ints) -> Floats:
        """Return each sample's value at the given entry, or nan if the entry is out of range."""
        is_inside, values = (entries >= self.first) & (entries < self.end), np.empty(entries.size)
        values[is_inside], values[~is_inside] = self.values[entries[is_inside]], np.nan
        return values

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
        if self.first.size == 1:  # A single sample can be large, and this needs less memory.
            return int(self.before[-1]) - self.before[self.values.searchsorted(marks)]
        # numpy orders complex numbers by their real part first, and then by their imaginary part.
        entries = (self.samples + 1j * self.values).searchsorted(samples + 1j * marks)
        return self.before[self.end[samples]] - self.before[entries]


def _accumulate(seen: _Samples, operation: np.ufunc, amounts: Floats) -> Floats:
    """Replace the amounts with their running sums or products within each sample."""
    if seen.first.size == 1:
        return np.asarray(operation.accumulate(amounts, out=amounts))
    for _, entries in _by_length(seen):
        amounts[entries] = operation.accumulate(amounts[entries], axis=1)
    return amounts


def _by_length(seen: _Samples) -> Iterator[tuple[Ints, Ints]]:
    """Yield the samples of each length, and their entries as the rows of a matrix.

    numpy sums each row in the same order as a single sample, so results do not depend on batches.
    """
    lengths = seen.end - seen.first
    for length in {*lengths.tolist()} - {0}:
        same = np.flatnonzero(lengths == length)
        yield same, seen.first[same, np.newaxis] + np.arange(length)


def _areas(seen: _Samples, survival: Floats, horizons: Floats) -> Floats:
    """Return the area under each curve up to its horizon, holding its last level constant."""
    parts = np.minimum(seen.values, horizons[seen.samples])
    last = seen.end[seen.end > seen.first] - 1
    to_horizon = horizons[seen.samples[last]] - parts[last]
    parts[:-1] = parts[1:] - parts[:-1]
    parts[last] = to_horizon
    parts *= survival
    areas = np.fmin(seen.minima, horizons)
    for same, entries in _by_length(seen):
        areas[same] += parts[entries].sum(axis=1)
    return areas


def _crossings(seen: _Samples, survival: Floats, variance: Floats) -> list[Floats]:
    """Return the ends of the quantiles' intervals, by Brookmeyer and Crowley's method.

    The ends are where the pointwise 95 % bounds of a curve cross the quantile's level. The bounds
    use Greenwood's variance on the log(-log) scale. Where a curve reaches 0, the variance is
    unknown, and the bounds are 0 and 1. Both arguments are overwritten.
    """
    has_ended, logs = survival == 0, np.log(survival, out=survival)
    spread = np.sqrt(variance, out=variance)
    spread *= -Z / logs
    np.exp(spread, out=spread)
    bounds = logs * spread, np.divide(logs, spread, out=logs)
    for bound, at_end in zip(bounds, (0.0, 1.0), strict=True):
        np.exp(bound, out=bound)[has_ended] = at_end
    return [seen.first_where(x <= 1 - PERCENTILES[name]) for name in INTERVALS for x in bounds]


@np.errstate(invalid="ignore", divide="ignore")
def statistics(
    observed: Tallies,
    censored: Tallies,
    at_limit: Ints,
    limits: Floats,
    percentiles: Mapping[str, float],
) -> tuple[Floats, Floats]:
    """Return a row of `uncensored.names` for each sample, and each one's restricted mean.

    `censored` has lower bounds, and `at_limit` counts the further trials that were censored at
    their sample's limit. A missing limit and an unknown statistic are nan.
    """
    seen, cut = _Samples(observed, limits.size), _Samples(censored, limits.size)
    risk = seen.before[seen.end[seen.samples]] - seen.before[:-1]
    risk += cut.count_from(seen.samples, seen.values)
    risk += at_limit[seen.samples] * (limits[seen.samples] >= seen.values)
    horizons = np.where(np.isnan(limits), np.fmax(seen.maxima, cut.maxima), limits)
    # Multiply as doubles, because the products overflow 64 bits at about 3e9 trials.
    survival = (risk - seen.counts).astype(np.float64)
    variance = _accumulate(seen, np.add, seen.counts / (survival * risk))
    survival = _accumulate(seen, np.multiply, np.divide(survival, risk, out=survival))
    del risk
    areas = _areas(seen, survival, horizons)
    quantiles = [seen.first_where(survival <= 1 - x + SURVIVAL_SLACK) for x in percentiles.values()]
    trials = seen.sizes + cut.sizes + at_limit
    # The ranks of the observed values are known if all censored trials lie beyond them.
    overlaps = np.fmin(cut.minima, np.where(at_limit, limits, np.nan)) < seen.maxima
    both = _crossings(seen, survival, variance), interval_ranks(np.maximum(trials, 1)).T
    ends = [np.where(overlaps, x, seen.ranked(ranks)) for x, ranks in zip(*both, strict=True)]
    unknown = np.full((2, limits.size), np.nan)  # the mean and sd, or the interval of the mean
    columns = [seen.sizes, *unknown, seen.minima, *quantiles, seen.maxima, *unknown, *ends]
    return np.column_stack(columns), np.where(trials > 0, areas, np.nan)
