"""The estimator for one sample whose values are exact, lower bounds or absent.

A statistic is computed with each censored value at its bound, and again with each at infinity. If
the results agree, the statistic is known. Otherwise, the first result is its lower bound. This
assumes nothing about censored trials, so a time limit can hide a value, but cannot change it.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from . import uncensored
from .estimate import Estimate, between, share
from .intervals import INTERVALS, PERCENTILES, quantile_ranks, t_quantile
from .metric import Metric
from .summary import Ordered, moments, order, wilson

Moments = tuple[float, float | None]
"""A mean, and the standard deviation if there are several values."""


class _MeanInterval(NamedTuple):
    mean: float
    low: float | None = None
    high: float | None = None


class _Part(NamedTuple):
    """The exact values of a sample, or its bounds."""

    size: int
    mean: float
    sd: float


@dataclass(frozen=True)
class Observed:
    """What is known about one measurement in a set of trials.

    Attributes:
        exact: The exact values.
        bounds: The lower bounds of the censored values.
        absent: The number of trials without a value, in which the event did not happen.
        known: The exact moments of `exact` and of `bounds`, if those come from histograms.
        event: The column's `columns.event_size`.
    """

    exact: Ordered
    bounds: Ordered
    absent: int = 0
    known: tuple[Moments | None, Moments | None] = (None, None)
    event: float = math.nan

    @property
    def size(self) -> int:
        return self.exact.size + self.bounds.size

    @cached_property
    def lowest(self) -> Ordered:
        """The sample with each censored value at its bound."""
        return self.exact.joined(self.bounds)

    def highest(self, ranks: Ints) -> Floats:
        """Return the values at these ranks, if each censored value is infinite."""
        values = np.full(ranks.shape, np.inf)
        is_exact = ranks <= self.exact.size
        values[is_exact] = self.exact.pick(ranks[is_exact])
        return values

    def capped(self, cap: float) -> Observed:
        return Observed(self.exact.capped(cap), self.bounds.capped(cap), self.absent)

    def estimate(self, metric: Metric) -> Estimate:
        """Return a percentile, the fraction beyond a deadline, or a statistic of a summary."""
        if metric.statistic == "count":
            return Estimate(self.exact.size)
        if not self.size:
            return Estimate(None)
        if metric.quantile is not None:
            return self.quantile(metric.quantile)
        if metric.over_ms is not None:
            hits, unknown = self.above(metric.over_ms)
            return share(hits, self.size + self.absent, unknown)
        return self._statistic(metric.statistic)

    def _statistic(self, name: str) -> Estimate:
        if name in ("min", "max"):
            position = 1.0 if name == "max" else 0.0
            return between(*self.quantile_range(position))
        if not self.bounds.size:
            entry = self.entry()
            if name == "restricted_mean":
                name = "mean"
            interval = entry["ci95"].get(name) or ()
            return Estimate(entry[name], *interval)
        if name == "sd":
            return Estimate(None)
        mean, low, high = self._restricted_mean()
        if name == "mean":
            return between(mean, math.inf, low)
        return Estimate(mean, low, high)

    def quantile_range(self, share: float) -> tuple[float, float]:
        """Return the smallest and the largest value that the sample's quantile can have."""
        place = (self.size - 1) * share
        low, high = math.floor(place) + 1, math.ceil(place) + 1

        def quantile_in(sample: Ordered) -> float:
            # This is `uncensored.quantiles` for one number, for which numpy would be much slower.
            if high > sample.size:
                return math.inf
            top = sample.at(high)
            if top == math.inf:
                return math.inf
            bottom = sample.at(low)
            part = place % 1
            step = top - bottom
            if part >= 0.5:
                return top - step * (1 - part)
            return bottom + step * part

        return quantile_in(self.lowest), quantile_in(self.exact)

    def quantile(self, share: float) -> Estimate:
        """Return numpy's default quantile, with an interval between two order statistics."""
        first, last = quantile_ranks(self.size, share)
        low = high = None
        if first:
            low = self.lowest.at(first)
        if last and last <= self.exact.size:
            high = self.exact.at(last)
        return between(*self.quantile_range(share), low, high)

    def above(self, mark: float, *, is_time: bool = True) -> tuple[int, int]:
        """Return how many values are above a mark, and how many others may be above it.

        A time that has begun to run exceeds its bound, whereas a count may equal its bound.
        """
        is_exceeded = is_time and mark > 0
        marks = np.array([mark])
        unknown = int(self.bounds.below(marks, "left" if is_exceeded else "right")[0])
        not_above = int(self.exact.below(marks, "right")[0])
        return self.size - unknown - not_above, unknown

    def _restricted_mean(self) -> _MeanInterval:
        """Return the mean of `lowest`, and its interval.

        A few trials at a distant limit can dominate that mean, and Student's interval is then too
        narrow. Their fraction therefore has Wilson's interval, as in `restricted_mean_difference`.
        """
        size = self.size
        parts = []
        for sample, known_moments in zip((self.exact, self.bounds), self.known, strict=True):
            if sample.size:
                part_mean, sd = known_moments or moments(*sample.value_counts())
                parts.append(_Part(sample.size, part_mean, sd or 0.0))
        mean = sum(part.size / size * part.mean for part in parts)
        if size < 2:
            return _MeanInterval(mean)
        squares = sum((part.size - 1) * part.sd**2 for part in parts)
        half = t_quantile(size - 1) * math.sqrt(squares / size / (size - 1))
        censored, *ends = wilson(self.bounds.size, size)
        distance = parts[-1].mean - parts[0].mean
        down, up = sorted((end - censored) * distance for end in ends)
        low = max(0.0, mean - math.hypot(half, down))
        high = mean + math.hypot(half, up)
        return _MeanInterval(mean, low, high)

    def entry(self, percentiles: Mapping[str, float] = PERCENTILES) -> dict[str, Any]:
        """Return one metric's entry in "metrics", as a dict that can be written as strict JSON.

        The keys are count (of exact values), mean, sd (ddof=1), min, p10 to p99.9, max and ci95.
        Any unknown number is None, even one end of an interval. Censored values add the key
        "restricted_mean", and "at_least" with the bounds of the unknown statistics.
        """
        if not self.bounds.size:
            return uncensored.entry(self._uncensored_row(percentiles), percentiles)
        estimates = {
            name: self._statistic(name) for name in ("mean", "sd", "restricted_mean", "min")
        }
        estimates |= {name: self.quantile(share) for name, share in percentiles.items()}
        estimates["max"] = self._statistic("max")

        values = {name: estimate.value for name, estimate in estimates.items()}
        intervals = {name: uncensored.interval(*estimates[name].ends) for name in INTERVALS}
        at_least = {
            name: estimate.at_least
            for name, estimate in estimates.items()
            if estimate.at_least is not None
        }
        return {
            "count": self.exact.size,
            **values,
            "ci95": {"mean": None, **intervals},
            "at_least": at_least,
        }

    def _uncensored_row(self, percentiles: Mapping[str, float]) -> list[float]:
        """Return the `uncensored.statistics` of a sample that has only exact values."""
        exact = self.exact
        if not exact.size:
            return uncensored.empty_statistics(percentiles)
        counts = None if exact.cumulative is None else exact.value_counts()[1]
        mean, sd = self.known[0] or moments(exact.values, counts)
        means, sds, events = np.array([[mean], [sd], [self.event]], dtype=np.float64)
        sizes = np.array([exact.size])
        table = uncensored.statistics(sizes, means, sds, exact.pick, events, percentiles)
        row: list[float] = table[0].tolist()
        return row


def observed(values: Floats, is_bound: Bools | None = None, event: float = math.nan) -> Observed:
    """Return the sample of these values, in which nan is absent."""
    if is_bound is None:
        exact = order(values)
        bounds = order(values[:0])
    else:
        exact = order(values[~is_bound])
        bounds = order(values[is_bound])
    absent = values.size - exact.size - bounds.size
    return Observed(exact, bounds, absent, event=event)
