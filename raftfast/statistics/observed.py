"""The estimator for one sample whose values are exact, lower bounds or absent.

A statistic is computed with each censored value at its bound, and again with each at infinity. If
the results agree, the statistic is known. Otherwise, the first result is its lower bound. This
assumes nothing about censored trials, so a time limit can hide a figure, but cannot change it.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import numpy as np

from .._util.array_types import Bools, Floats, Ints
from . import uncensored
from .estimate import Estimate, between, share
from .intervals import INTERVALS, PERCENTILES, quantile_ranks, t_quantile
from .metric import Metric
from .summary import Ordered, moments, order, summarise_complete, wilson

Moments = tuple[float, float | None]
"""A mean, and the standard deviation if there are several values."""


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
        values, is_exact = np.full(ranks.shape, np.inf), ranks <= self.exact.size
        values[is_exact] = self.exact.pick(ranks[is_exact])
        return values

    def capped(self, most: float) -> Observed:
        return Observed(self.exact.capped(most), self.bounds.capped(most), self.absent)

    def estimate(self, metric: Metric) -> Estimate:
        """Return a percentile, the share beyond a deadline, or a statistic of a summary."""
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
            return between(*self.quantile_range(float(name == "max")))
        if not self.bounds.size:
            entry, name = self.entry(), name.removeprefix("restricted_")
            return Estimate(entry[name], *entry["ci95"].get(name) or ())
        if name == "sd":
            return Estimate(None)
        mean, low, high = self._restricted_mean()
        return between(mean, math.inf, low) if name == "mean" else Estimate(mean, low, high)

    def quantile_range(self, share: float) -> tuple[float, float]:
        """Return the smallest and the largest value that the sample's quantile can have."""
        place = (self.size - 1) * share
        low, high = math.floor(place) + 1, math.ceil(place) + 1

        def of(sample: Ordered) -> float:
            # This is `uncensored.quantiles` for one number, for which numpy would be much slower.
            if high > sample.size or (top := sample.at(high)) == math.inf:
                return math.inf
            part, step = place % 1, top - sample.at(low)
            return top - step * (1 - part) if part >= 0.5 else sample.at(low) + step * part

        return of(self.lowest), of(self.exact)

    def quantile(self, share: float) -> Estimate:
        """Return numpy's default quantile, with an interval between two order statistics."""
        first, last = quantile_ranks(self.size, share)
        low = self.lowest.at(first) if first else None
        high = self.exact.at(last) if last and last <= self.exact.size else None
        return between(*self.quantile_range(share), low, high)

    def above(self, mark: float, *, is_time: bool = True) -> tuple[int, int]:
        """Return how many values are above a mark, and how many others may be above it.

        A time that has begun to run exceeds its bound, whereas a count may equal its bound.
        """
        is_exceeded = is_time and mark > 0
        unknown = int(self.bounds.below(np.array([mark]), "left" if is_exceeded else "right")[0])
        return self.size - unknown - int(self.exact.below(np.array([mark]), "right")[0]), unknown

    def _restricted_mean(self) -> tuple[float, float | None, float | None]:
        """Return the mean of `lowest`, and its interval.

        A few trials at a distant limit can dominate that mean, and Student's interval is then too
        narrow. Their share therefore has Wilson's interval, as in `restricted_mean_difference`.
        """
        size, parts = self.size, []
        for sample, known in zip((self.exact, self.bounds), self.known, strict=True):
            if sample.size:
                parts.append((sample.size, *(known or moments(*sample.value_counts()))))
        mean = sum(count / size * own for count, own, _ in parts)
        if size < 2:
            return mean, None, None
        squares = sum((count - 1) * (sd or 0.0) ** 2 for count, _, sd in parts)
        half = t_quantile(size - 1) * math.sqrt(squares / size / (size - 1))
        censored, *ends = wilson(self.bounds.size, size)
        down, up = sorted((end - censored) * (parts[-1][1] - parts[0][1]) for end in ends)
        return mean, max(0.0, mean - math.hypot(half, down)), mean + math.hypot(half, up)

    def entry(self, percentiles: Mapping[str, float] = PERCENTILES) -> dict[str, Any]:
        """Return one metric's entry in "metrics", as a dict that can be written as strict JSON.

        The keys are count (of exact values), mean, sd (ddof=1), min, p10 to p99.9, max and ci95.
        Whatever is unknown is None, also one end of an interval. Censored values add the key
        "restricted_mean", and "at_least" with the bounds of the unknown statistics.
        """
        if not self.bounds.size:
            return summarise_complete(self.exact, self.event, self.known[0], percentiles)
        found = {name: self._statistic(name) for name in ("mean", "sd", "restricted_mean", "min")}
        found |= {name: self.quantile(share) for name, share in percentiles.items()}
        found["max"] = self._statistic("max")
        return {
            "count": self.exact.size,
            **{name: x.value for name, x in found.items()},
            "ci95": {"mean": None} | {x: uncensored.interval(*found[x].ends) for x in INTERVALS},
            "at_least": {name: x.at_least for name, x in found.items() if x.at_least is not None},
        }


def observed(values: Floats, is_bound: Bools | None = None, event: float = math.nan) -> Observed:
    """Return the sample of these values, in which nan is absent."""
    parts = (values, values[:0]) if is_bound is None else (values[~is_bound], values[is_bound])
    exact, bounds = map(order, parts)
    return Observed(exact, bounds, values.size - exact.size - bounds.size, event=event)
