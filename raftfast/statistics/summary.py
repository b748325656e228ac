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
"""Rates by name, as (column, number): the share of all trials in which the column is above it."""

LEVELS_MAX = 1 << 16
"""Whole numbers with a smaller range are counted instead of sorted, which is faster."""

SURVIVAL_SLACK = 1e-10
"""Allowance for rounding errors of a survival curve: far below one step at ten million trials."""


@dataclass(frozen=True, slots=True)
class Ordered:
    """A sample in ascending order.

    Without `cumulative`, `values` has every value of the sample. With it, `values` are distinct,
    and cumulative[i] values of the sample are at or below values[i].
    """

    values: Floats
    cumulative: Ints | None = None

    @property
    def size(self) -> int:
        """The size of the sample."""
        return self.values.size if self.cumulative is None else int(self.cumulative[-1])

    def pick(self, ranks: Ints | int) -> Floats:
        """The values with these ranks, from 1 for the smallest."""
        entries = ranks - 1 if self.cumulative is None else self.cumulative.searchsorted(ranks)
        return self.values[entries]

    def at(self, rank: int) -> float:
        """The value with this rank."""
        return float(self.pick(rank))

    def value_counts(self) -> tuple[Floats, Ints]:
        """The distinct values, ascending, and how often each occurs."""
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
        """How many values are below each mark."""
        entries = self.values.searchsorted(marks)
        if self.cumulative is None:
            return entries
        return np.where(entries > 0, self.cumulative[entries - 1], 0)


def moments(values: Floats, weights: Ints | None = None) -> tuple[float, float | None]:
    """Mean and standard deviation (ddof=1; None below two values); weights: how often each
    occurs."""
    # Sums instead of dot products: the order in which BLAS adds depends on the number of threads.
    size = values.size if weights is None else int(weights.sum())
    mean = float((values if weights is None else values * weights).sum()) / size
    squares = values - mean
    squares *= squares
    if weights is not None:
        squares *= weights
    return mean, math.sqrt(float(squares.sum()) / (size - 1)) if size > 1 else None


def order(values: Floats) -> Ordered:
    """The sample without nans, in ascending order. Raises ValueError for an infinite value."""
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
    """The sample if it has only whole numbers, the smallest being `low`; else None."""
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
    """The interval of a quantile by ranks, if `size` trials were `seen` or are beyond all of
    these."""
    ranks = quantile_ranks(size, share)
    return interval(*(seen.at(k) if k is not None and k <= seen.size else None for k in ranks))


@dataclass(frozen=True, slots=True)
class Survival:
    """A Kaplan-Meier curve: at each distinct value, how many trials were at risk and how many left.

    As usual, a trial that is censored at a value is still at risk there.
    """

    values: Floats
    left: Ints
    risk: Ints
    survival: Floats

    @classmethod
    def of(cls, seen: Ordered, cut: Ordered) -> Survival:
        """The curve of values `seen` and of lower bounds `cut`, the values of censored trials."""
        values, left = seen.value_counts()
        risk = seen.size - (left.cumsum() - left)
        risk += cut.size - cut.below(values)
        share = np.divide(risk - left, risk, dtype=np.float64)
        return cls(values, left, risk, np.cumprod(share, out=share))

    def quantiles(self, shares: Iterable[float]) -> list[float | None]:
        """For each share the smallest value at which the curve is at or below 1 - share, if any."""
        marks = [-(1 - share + SURVIVAL_SLACK) for share in shares]
        ranks = (-self.survival).searchsorted(marks).tolist()
        return [float(self.values[i]) if i < self.values.size else None for i in ranks]

    def area(self, horizon: float) -> float:
        """The area under the curve from 0 to the horizon. The curve is flat after the last
        value."""
        ends = np.full(self.values.size + 1, horizon, dtype=np.float64)
        np.minimum(self.values, horizon, out=ends[:-1])
        return float(ends[0]) + float((self.survival * (ends[1:] - ends[:-1])).sum())

    def intervals(self) -> dict[str, IntervalEnds]:
        """The intervals of the quantiles, where the bounds of the curve cross them (Brookmeyer and
        Crowley).

        The 95 % bounds are pointwise, from Greenwood's variance on the log(-log) scale. If the
        curve reaches 0 at the last value, the variance is unknown there: the lower bound is 0, and
        the upper one stays above every quantile.
        """
        stays = self.risk - self.left
        known = stays.size - int(stays[-1] == 0)
        # As doubles, since the products overflow 64 bits from some 3e9 trials on.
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
    """The entry of a metric without censored trials (see `summarise`).

    `known` are the `moments`, if `seen` is exact only at the ranks of its quantiles.
    """
    if not seen.size:
        return uncensored.entry(uncensored.nothing())
    counts = None if seen.cumulative is None else seen.value_counts()[1]
    mean, sd = known or moments(seen.values, counts)
    means, sds, events = np.array([[mean], [sd], [event]], dtype=np.float64)
    computed = uncensored.statistics(np.array([seen.size]), means, sds, seen.pick, events)
    return uncensored.entry(computed.tolist()[0])


def summarise_censored(seen: Ordered, cut: Ordered, limit: float | None) -> dict[str, Any]:
    """The entry of a metric with values `seen` and censored trials beyond `cut` (see
    `summarise`)."""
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
    """The entry of a metric in "metrics", as a dict that strict JSON can hold.

    values: one per trial, finite, or nan for no value. ended: False for a censored trial; None if
    all ended. limit: where censored trials without a value were cut. event: the `event_size` of the
    column.

    The keys are count (of values), mean, sd (ddof=1), min, p10 to p99.9, max, and ci95 with mean
    and the quantiles in INTERVALS. What is not known is None: a value, an interval or one of its
    ends, as in [12.5, None]. Quantiles are numpy's default. The intervals are those of
    `complete.statistics`.

    If some trials were censored, count, min and max are over those that ended. A censored trial is
    beyond its own value, or without one beyond `limit`. It is left out if neither is known, or if
    none of the trials that ended has a value. Quantiles are Kaplan-Meier estimates: the smallest
    value at which the curve is at or below 1 - p, or None. mean, sd and their interval are None,
    and there is another key, "restricted_mean": the area under the curve up to `limit`, or without
    one up to the largest value. Quantiles have the log(-log) bounds of the curve as their interval,
    unless all censored trials are beyond the largest value that ended.

    Raises ValueError for an infinite value and if `ended` has another shape than `values`.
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
    """A share of all trials and its Wilson score interval: {"value": .., "ci95": [low, high]}.

    The low end is exactly 0.0 without a hit, the high end exactly 1.0 if every trial is a hit. Both
    entries are None without trials. Raises ValueError unless 0 <= hits <= trials.
    """
    if not 0 <= hits <= trials:
        raise ValueError(f"hits must be between 0 and {trials} trials, not {hits}")
    if not trials:
        return {"value": None, "ci95": None}
    value, low, high = (float(number) for number in wilson(hits, trials))
    return {"value": value, "ci95": [low, high]}


def wilson(hits: Any, trials: Any, z: float = Z) -> tuple[Any, Any, Any]:
    """Shares of trials and both ends of their Wilson score intervals of `z` standard errors.

    Takes numbers or arrays of them; the result is nan where an array has no trials.
    """
    with np.errstate(invalid="ignore", divide="ignore"):
        share, weight = hits / trials, z * z / trials
        centre = (share + weight / 2) / (1 + weight)
        half = np.sqrt(weight * (share * (1 - share) + weight / 4)) / (1 + weight)
        # Rounding must not move an end away from 0 or 1.
        high = (centre + half) * (hits < trials) + (hits == trials)
        return share, (centre - half) * (hits > 0), high


def availability(unavailable: Mapping[str, Any], duration_ms: float) -> dict[str, Any]:
    """The share of the time in which clients are served, if all trials last `duration_ms`.

    unavailable: the entry of `unavailable_ms`. Returns a rate, {"value", "ci95"}; its interval is
    [0, 1] if that of the mean is not known, as of a single trial with an outage.
    """
    low_ms, high_ms = unavailable["ci95"]["mean"] or (math.nan, math.nan)
    value, *ends = map(float, availabilities(unavailable["mean"], low_ms, high_ms, duration_ms))
    return {"value": value, "ci95": ends}


def availabilities(mean_ms: Any, low_ms: Any, high_ms: Any, duration_ms: Any) -> list[Any]:
    """The value and both ends of `availability`, from the mean outage and the ends of its interval.

    Takes numbers or arrays of them. The ends may be nan; the results are nan if the duration is.
    """
    worst_ms = np.where(np.isnan(high_ms), duration_ms, high_ms)
    ends = (np.maximum(0.0, 1.0 - ms / duration_ms) for ms in (worst_ms, np.nan_to_num(low_ms)))
    return [1.0 - mean_ms / duration_ms, *ends]


def histogram(values: Floats, bins: int) -> tuple[Floats, Ints]:
    """Edges (bins + 1) and counts (bins) of a histogram that stays readable with a long tail.

    Bins are equally wide from the smallest to the largest value. If a tail takes over a third of
    that range, they cover only the values before it, and the last bin, up to inf, holds the tail.
    The tail starts at p99.9, or earlier if p90 + 10 * (p90 - median) is smaller. nans are ignored;
    without values the edges run from 0 to 1. Raises ValueError for bins < 1.
    """
    sample = order(values)
    edges = histogram_edges(sample, bins)
    return edges, histogram_counts(sample, edges)


def histogram_edges(sample: Ordered, bins: int) -> Floats:
    """Return the edges of the `histogram` of a sample."""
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
    """Return the counts of the `histogram` of a sample.

    A bin holds its lower edge. The last bin, or the one before a tail, also holds its upper edge.
    """
    marks = edges[1:-1].copy()
    if math.isinf(edges[-1]):
        marks[-1] = np.nextafter(marks[-1], np.inf)
    return np.diff(sample.below(marks), prepend=0, append=sample.size)
