"""The summary of a run: quantiles, means and rates with their 95 % intervals."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._util.array_types import Floats, Ints
from . import uncensored
from .columns import COLUMNS
from .intervals import INTERVALS, PERCENTILES, Z, quantile_ranks
from .uncensored import IntervalEnds, interval

FLAGS = ("censored", "split_first_term")
"""Columns that are reported as rates and not as metrics."""

METRICS = tuple(name for name in COLUMNS if name not in FLAGS)
"""The columns that have statistics."""

RATES = {
    "split_first_term": ("split_first_term", 0),
    "contested_first_term": ("first_term_candidates", 1),
    "multi_term": ("terms", 1),
    "censored": ("censored", 0),
}
"""The definition of each rate, as (column, threshold). The rate is the fraction of all trials in
which the column exceeds the threshold."""

LEVELS_MAX = 1 << 16
"""A sample of integers with a smaller range than this is counted, which is faster than sorting."""

SURVIVAL_SLACK = 1e-10
"""The tolerance for rounding errors in a survival curve. It is far smaller than one step of the
curve, even with ten million trials."""


@dataclass(frozen=True, slots=True)
class Ordered:
    """A sample in ascending order.

    If `cumulative` is None, `values` holds the whole sample. Otherwise it holds the distinct
    values, and cumulative[i] is the number of observations at or below values[i].
    """

    values: Floats
    cumulative: Ints | None = None

    @property
    def size(self) -> int:
        """The size of the sample."""
        return self.values.size if self.cumulative is None else int(self.cumulative[-1])

    def pick(self, ranks: Ints | int) -> Floats:
        """Return the values at the given ranks. The smallest value has rank 1."""
        entries = ranks - 1 if self.cumulative is None else self.cumulative.searchsorted(ranks)
        return self.values[entries]

    def at(self, rank: int) -> float:
        """Return the value with this rank."""
        return float(self.pick(rank))

    def value_counts(self) -> tuple[Floats, Ints]:
        """Return the distinct values, ascending, and how often each occurs."""
        values, cumulative = self.values, self.cumulative
        if cumulative is None:
            is_last = np.append(values[1:] != values[:-1], [True] * (values.size > 0))
            cumulative = np.flatnonzero(is_last)
            values = values if cumulative.size == values.size else values[cumulative]
            cumulative += 1
        counts = cumulative.copy()
        counts[1:] -= cumulative[:-1]
        return values, counts

    def below(self, marks: Floats) -> Ints:
        """Return how many values are below each mark."""
        entries = self.values.searchsorted(marks)
        if self.cumulative is None:
            return entries
        return np.where(entries > 0, self.cumulative[entries - 1], 0)


def moments(values: Floats, weights: Ints | None = None) -> tuple[float, float | None]:
    """Return the mean and standard deviation (ddof=1). The latter is None for a single value.

    `weights` holds the number of times that each value occurs.
    """
    # Use sums instead of dot products, because BLAS's order of summation depends on the number
    # of threads.
    size = values.size if weights is None else int(weights.sum())
    mean = float((values if weights is None else values * weights).sum()) / size
    squares = values - mean
    squares *= squares
    if weights is not None:
        squares *= weights
    return mean, math.sqrt(float(squares.sum()) / (size - 1)) if size > 1 else None


def order(values: Floats) -> Ordered:
    """Return the sorted sample without nans. Raises ValueError if a value is infinite."""
    if values.size and math.isnan(values.min()):
        values = values[~np.isnan(values)]
    if not values.size:
        return Ordered(values)
    low, high = float(values.min()), float(values.max())
    if math.isinf(low) or math.isinf(high):
        raise ValueError(f"values must be finite or nan, found {low if math.isinf(low) else high}")
    if low == high:
        return Ordered(np.array([low]), np.array([values.size]))
    is_narrow = high - low < min(values.size, LEVELS_MAX) and max(-low, high) < 2.0**53
    if is_narrow and (tallied := _count_integers(values, int(low))) is not None:
        return tallied
    return Ordered(np.sort(values))


def _count_integers(values: Floats, low: int) -> Ordered | None:
    """Sort a sample by counting, or return None if it has a value that is not an integer.

    `low` is the smallest value.
    """
    head = values[:64]
    if not np.array_equal(np.floor(head), head):
        return None
    whole = values.astype(np.int64)
    if not np.array_equal(whole, values):
        return None
    whole -= low
    counts = np.bincount(whole)
    seen = np.flatnonzero(counts)
    return Ordered((seen + low).astype(np.float64), np.cumsum(counts[seen]))


def _rank_interval(seen: Ordered, share: float, size: int) -> IntervalEnds:
    """Return the interval of a quantile from order statistics.

    There are `size` trials in all. Any trial that is not in `seen` must exceed every value in
    `seen`.
    """
    ranks = quantile_ranks(size, share)
    return interval(*(seen.at(k) if k is not None and k <= seen.size else None for k in ranks))


@dataclass(frozen=True, slots=True)
class Survival:
    """A Kaplan-Meier curve.

    As usual, a trial that is censored at a value is still at risk at that value.

    Attributes:
        values: The distinct observed values, in ascending order.
        left: The number of trials that ended at each value.
        risk: The number of trials that were at risk at each value.
        survival: The estimated probability of exceeding each value.
    """

    values: Floats
    left: Ints
    risk: Ints
    survival: Floats

    @classmethod
    def of(cls, seen: Ordered, cut: Ordered) -> Survival:
        """Build the curve from the observed values `seen` and the censored values `cut`."""
        values, left = seen.value_counts()
        risk = seen.size - (left.cumsum() - left)
        risk += cut.size - cut.below(values)
        share = np.divide(risk - left, risk, dtype=np.float64)
        return cls(values, left, risk, np.cumprod(share, out=share))

    def quantiles(self, shares: Iterable[float]) -> list[float | None]:
        """Return, for each share, the smallest value at which the curve is at most 1 - share.

        An entry is None if the curve never falls that low.
        """
        marks = [-(1 - share + SURVIVAL_SLACK) for share in shares]
        ranks = (-self.survival).searchsorted(marks).tolist()
        return [float(self.values[i]) if i < self.values.size else None for i in ranks]

    def area(self, horizon: float) -> float:
        """Return the area under the curve from 0 to `horizon`, holding its last level constant."""
        ends = np.full(self.values.size + 1, horizon, dtype=np.float64)
        np.minimum(self.values, horizon, out=ends[:-1])
        return float(ends[0]) + float((self.survival * (ends[1:] - ends[:-1])).sum())

    def intervals(self) -> dict[str, IntervalEnds]:
        """Return the confidence intervals of the quantiles, by Brookmeyer and Crowley's method.

        The ends of an interval are where the 95 % bounds of the curve cross the quantile's level.
        The bounds are pointwise, and use Greenwood's variance on the log(-log) scale. If the curve
        reaches 0 at the last value, the variance at that value is unknown. The lower bound is then
        0, and the upper bound stays above the level of every quantile.
        """
        stays = self.risk - self.left
        known = stays.size - int(stays[-1] == 0)
        # Multiply as doubles, because the products overflow 64 bits at about 3e9 trials.
        spread = self.left[:known] / np.multiply(stays[:known], self.risk[:known], dtype=np.float64)
        np.sqrt(np.cumsum(spread, out=spread), out=spread)
        logs = np.log(self.survival[:known])
        spread *= -Z / logs
        np.exp(spread, out=spread)
        ends: dict[str, list[float | None]] = {name: [] for name in INTERVALS}
        for bound, reach in ((np.multiply, stays.size), (np.divide, known)):
            band = bound(logs, spread)
            np.exp(band, out=band)
            for name, limits in ends.items():
                under = band <= 1 - PERCENTILES[name]
                index = int(under.argmax()) if under.any() else known
                limits.append(float(self.values[index]) if index < reach else None)
        return {name: interval(*limits) for name, limits in ends.items()}


def summarise_complete(
    seen: Ordered, event: float = math.nan, known: tuple[float, float | None] | None = None
) -> dict[str, Any]:
    """Return the summary entry of a metric without censored trials (see `summarise`).

    If `seen` is exact only at the ranks of its quantiles, pass the exact mean and standard
    deviation as `known`.
    """
    if not seen.size:
        return uncensored.entry(uncensored.nothing())
    counts = None if seen.cumulative is None else seen.value_counts()[1]
    mean, sd = known or moments(seen.values, counts)
    means, sds, events = np.array([[mean], [sd], [event]], dtype=np.float64)
    computed = uncensored.statistics(np.array([seen.size]), means, sds, seen.pick, events)
    return uncensored.entry(computed.tolist()[0])


def summarise_censored(seen: Ordered, cut: Ordered, limit: float | None) -> dict[str, Any]:
    """Return the summary entry of a metric with censored trials (see `summarise`).

    `seen` holds the observed values, and `cut` the lower bounds of the censored trials.
    """
    curve, count, at_risk = Survival.of(seen, cut), seen.size, cut.size
    tops = [sample.values[-1] for sample in (seen, cut) if sample.size]
    area = curve.area(float(max(tops)) if limit is None else limit) if tops else None
    if count and at_risk and cut.at(1) < seen.at(count):
        intervals = curve.intervals()
    else:
        intervals = {n: _rank_interval(seen, PERCENTILES[n], count + at_risk) for n in INTERVALS}
    return {
        "count": count,
        "mean": None,
        "sd": None,
        "restricted_mean": area,
        "min": seen.at(1) if count else None,
        **dict(zip(PERCENTILES, curve.quantiles(PERCENTILES.values()), strict=True)),
        "max": seen.at(count) if count else None,
        "ci95": {"mean": None, **intervals},
    }


def summarise(
    values: Floats,
    ended: NDArray[np.bool_] | None = None,
    *,
    limit: float | None = None,
    event: float = math.nan,
) -> dict[str, Any]:
    """Return one metric's entry in "metrics", as a dict that can be written as strict JSON.

    The keys are count (the number of values), mean, sd (ddof=1), min, p10 to p99.9, max and ci95.
    ci95 holds the intervals of the mean and of the quantiles in INTERVALS, as computed by
    `uncensored.statistics`. An unknown value or interval is None, and so is an unknown end of an
    interval, as in [12.5, None]. Quantiles use numpy's default method.

    If some trials were censored, count, min and max refer to the trials that ended. The value of a
    censored trial is a lower bound, and `limit` is used if the trial has no value. A censored trial
    is ignored if it has no such bound, or if none of the trials that ended has a value.

    With censored trials, quantiles are Kaplan-Meier estimates: the smallest value at which the
    curve is at most 1 - p, or None. Their intervals come from the log(-log) bounds of the curve,
    unless all censored trials are beyond the largest observed value. The mean, its interval and sd
    are None. An additional key, "restricted_mean", holds the area under the curve up to `limit`, or
    up to the largest value if there is no limit.

    Args:
        values: One finite value for each trial, or nan if the trial has no value.
        ended: False for each censored trial. None if all trials ended.
        limit: The value at which trials without a value were censored.
        event: The `event_size` of the column.

    Raises:
        ValueError: A value is infinite, or `ended` and `values` have different shapes.
    """
    values = np.asarray(values, dtype=np.float64)
    if ended is not None and ended.shape != values.shape:
        raise ValueError(f"ended has shape {ended.shape}, values have {values.shape}")
    if ended is None or ended.all():
        return summarise_complete(order(values), event)
    seen = order(values[ended])
    if not seen.size and ended.any():
        return summarise_censored(seen, seen, limit)
    at_risk = values[~ended]
    if limit is not None:
        at_risk[np.isnan(at_risk)] = limit
    return summarise_censored(seen, order(at_risk), limit)


def rate(hits: int, trials: int) -> dict[str, Any]:
    """Return a proportion and its Wilson score interval, as {"value": .., "ci95": [low, high]}.

    The lower end is exactly 0.0 if there are no hits, and the upper end is exactly 1.0 if every
    trial is a hit. Both entries are None if there are no trials. Raises ValueError unless 0 <= hits
    <= trials.
    """
    if not 0 <= hits <= trials:
        raise ValueError(f"hits must be between 0 and {trials} trials, not {hits}")
    if not trials:
        return {"value": None, "ci95": None}
    value, low, high = (float(number) for number in wilson(hits, trials))
    return {"value": value, "ci95": [low, high]}


def wilson(hits: Any, trials: Any, z: float = Z) -> tuple[Any, Any, Any]:
    """Return proportions and the ends of their Wilson score intervals, at `z` standard errors.

    The arguments may be numbers or arrays. The results are nan where an array has 0 trials.
    """
    with np.errstate(invalid="ignore", divide="ignore"):
        share, weight = hits / trials, z * z / trials
        centre = (share + weight / 2) / (1 + weight)
        half = np.sqrt(weight * (share * (1 - share) + weight / 4)) / (1 + weight)
        # Rounding must not move an end away from 0 or 1.
        high = (centre + half) * (hits < trials) + (hits == trials)
        return share, (centre - half) * (hits > 0), high


def availability(unavailable: Mapping[str, Any], duration_ms: float) -> dict[str, Any]:
    """Return the fraction of time during which clients are served, as {"value", "ci95"}.

    `unavailable` is the summary entry of `unavailable_ms`, and every trial must last `duration_ms`.
    The interval is [0, 1] if the interval of the mean is unknown, for example after a single trial
    with an outage.
    """
    low_ms, high_ms = unavailable["ci95"]["mean"] or (math.nan, math.nan)
    value, *ends = map(float, availabilities(unavailable["mean"], low_ms, high_ms, duration_ms))
    return {"value": value, "ci95": ends}


def availabilities(mean_ms: Any, low_ms: Any, high_ms: Any, duration_ms: Any) -> list[Any]:
    """Return the availability and both ends of its interval, given the mean downtime.

    The arguments may be numbers or arrays. `low_ms` and `high_ms` are the ends of the mean's
    interval, and may be nan. If the duration is nan, the results are nan.
    """
    worst_ms = np.where(np.isnan(high_ms), duration_ms, high_ms)
    ends = (np.maximum(0.0, 1.0 - ms / duration_ms) for ms in (worst_ms, np.nan_to_num(low_ms)))
    return [1.0 - mean_ms / duration_ms, *ends]


def histogram(values: Floats, bins: int) -> tuple[Floats, Ints]:
    """Return the edges and counts of a histogram that stays readable despite a long tail.

    Normally the bins have equal widths and span all values. If the tail takes up more than a third
    of that range, the last bin holds the whole tail and ends at inf. The tail starts at p99.9 or at
    p90 + 10 * (p90 - median), whichever is smaller.

    Any nan values are ignored. If there are no values, the edges run from 0 to 1. Raises ValueError
    if `bins` is less than 1.
    """
    sample = order(values)
    edges = histogram_edges(sample, bins)
    return edges, histogram_counts(sample, edges)


def histogram_edges(sample: Ordered, bins: int) -> Floats:
    """Return the bin edges that `histogram` uses for a sample."""
    if bins < 1:
        raise ValueError(f"a histogram needs at least one bin, not {bins}")
    if not sample.size:
        return np.linspace(0.0, 1.0, bins + 1)
    low, high = sample.at(1), sample.at(sample.size)
    hair = 4 * bins * float(np.spacing(max(abs(low), abs(high))))
    median, p90, end = uncensored.quantiles(sample.size, (0.5, 0.9, 0.999), sample.pick).tolist()
    if p90 > median:
        end = min(end, p90 + 10 * (p90 - median))
    if high - low <= hair:
        low, high, end = low - 0.5, high + 0.5, high + 0.5
    if bins == 1 or end - low <= hair or high - low <= 1.5 * (end - low):
        return np.linspace(low, high, bins + 1)
    return np.append(np.linspace(low, end, bins), np.inf)


def histogram_counts(sample: Ordered, edges: Floats) -> Ints:
    """Return the bin counts that `histogram` gives for a sample.

    Each bin includes its lower edge. The last finite bin also includes its upper edge.
    """
    marks = edges[1:-1].copy()
    if math.isinf(edges[-1]):
        marks[-1] = np.nextafter(marks[-1], np.inf)
    return np.diff(sample.below(marks), prepend=0, append=sample.size)
