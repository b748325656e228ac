"""Pairs of samples whose true differences are known, and the coverage of the intervals.

validation/intervals.py draws thousands of each pair, and tests/statistics/test_coverage.py draws as
many as a test has time for.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cache
from typing import Any

import numpy as np
from scipy.special import ndtr, ndtri

from raftfast.comparisons.metric_rows import Comparison, find, judge
from raftfast.comparisons.sides import Trials
from raftfast.statistics.differences import Difference, rate_difference
from raftfast.statistics.means import (
    log_rank,
    mean_difference,
    restricted_mean_difference,
    superiority,
)
from raftfast.statistics.quantiles import Sample, quantile_difference

SHARES = {"p50": 0.5, "p99": 0.99, "p99.9": 0.999}
SCORES = np.linspace(-9, 9, 400_001)
CHANCES = np.exp(-(SCORES**2) / 2) / np.exp(-(SCORES**2) / 2).sum()

Values = np.ndarray


def two_humps(second: float) -> Callable[[Values], Values]:
    """Elections around 150 ms, a fraction of them a timeout later, with nothing in between."""

    def values(scores: Values) -> Values:
        share = ndtr(scores)
        first = np.clip(share / (1 - second), 1e-12, 1 - 1e-12)
        later = np.clip((share - (1 - second)) / second, 1e-12, 1 - 1e-12)
        return np.where(share < 1 - second, 150 + 20 * ndtri(first), 400 + 20 * ndtri(later))

    return values


@dataclass(frozen=True)
class KnownDistribution:
    """A distribution, as an increasing function of a standard normal score."""

    name: str
    values: Callable[[Values], Values]
    limit: float = np.inf
    tick: float = 0.0

    def at(self, scores: Values, factor: float) -> Values:
        """The values that belong to these scores, all `factor` times as large."""
        values = factor * self.values(scores)
        return np.ceil(values / self.tick) * self.tick if self.tick else values

    def draw(self, rng: np.random.Generator, size: int, factor: float, pairing: float | None):
        """Return (reference, other), correlated by `pairing`, or independent if it is None."""
        first, second = rng.standard_normal((2, size))
        if pairing is not None:
            second = pairing * first + np.sqrt(1 - pairing**2) * second
        pair = self.at(first, 1.0), self.at(second, factor)
        return tuple(np.where(values > self.limit, np.nan, values) for values in pair)


@cache
def true_quantile(distribution: KnownDistribution, share: float, factor: float) -> float:
    return float(distribution.at(np.array([ndtri(share)]), factor)[0])


@cache
def true_mean(distribution: KnownDistribution, factor: float) -> float:
    return float((np.minimum(distribution.at(SCORES, factor), distribution.limit) * CHANCES).sum())


@cache
def true_share_above(distribution: KnownDistribution, mark: float, factor: float) -> float:
    return float(CHANCES[distribution.at(SCORES, factor) > mark].sum())


DISTRIBUTIONS = {
    distribution.name: distribution
    for distribution in (
        KnownDistribution("lognormal", lambda z: np.exp(5 + 0.3 * z)),
        KnownDistribution("two humps", two_humps(0.05)),
        KnownDistribution("gap at p99", two_humps(0.0101)),
        KnownDistribution("ticks", lambda z: np.exp(5 + 0.3 * z), tick=10.0),
        KnownDistribution("bounded", lambda z: 150 + 150 * ndtr(z)),
        KnownDistribution("heavy tail", lambda z: 150 * ndtr(-z) ** -0.3),
        KnownDistribution("3 % censored", lambda z: -100 * np.log(ndtr(-z)), limit=350.0),
        KnownDistribution("0.3 % censored", lambda z: -100 * np.log(ndtr(-z)), limit=580.0),
        KnownDistribution(
            "0.3 % far out",
            lambda z: np.where(ndtr(-z) < 0.003, 1e9, np.exp(5 + 0.3 * z)),
            limit=60_000.0,
        ),
    )
}


def intervals(
    distribution: KnownDistribution, pair: tuple[Values, Values], factor: float, *, paired: bool
) -> Iterator[tuple[str, float, Difference, tuple[float | None, float | None]]]:
    """Yield each metric, its true value, its estimate and the interval that should cover it."""
    cut = np.isfinite(distribution.limit)
    whole = [np.where(np.isnan(values), distribution.limit, values) for values in pair]
    means = [true_mean(distribution, x) for x in (1.0, factor)]
    if cut:
        found = restricted_mean_difference(*pair, distribution.limit, paired=paired)
        yield "restricted_mean", means[1] - means[0], found, found.ci95
    else:
        found = mean_difference(*pair, paired=paired)
        yield "mean", means[1] - means[0], found, found.ci95
        yield "mean ratio", means[1] / means[0], found, found.ratio_ci95
    samples = [Sample.of(values, distribution.limit) for values in pair]
    for name, share in SHARES.items():
        if pair[0].size * (1 - share) < 2:
            continue  # too few trials for an interval
        quantiles = [true_quantile(distribution, share, x) for x in (1.0, factor)]
        found = quantile_difference(*samples, share, paired=paired)
        if max(quantiles) < distribution.limit and found is not None:
            yield name, quantiles[1] - quantiles[0], found, found.ci95
            yield f"{name} ratio", quantiles[1] / quantiles[0], found, found.ratio_ci95
    for name, share in (("rate", 0.1), ("rare rate", 0.003)):
        mark = min(true_quantile(distribution, 1 - share, 1.0), distribution.limit - 1e-9)
        rates = [true_share_above(distribution, mark, x) for x in (1.0, factor)]
        found = rate_difference(*(values > mark for values in whole), paired=paired)
        yield name, rates[1] - rates[0], found, found.ci95
    if factor == 1.0:
        last = [np.where(np.isnan(values), np.inf, values) for values in pair]
        found = superiority(*last, paired=paired)
        yield "faster", 0.0, found, found.ci95
    if cut:
        ended = [~np.isnan(values) for values in pair]
        found = log_rank(whole[0], ended[0], whole[1], ended[1], paired=paired)
        yield "hazard_ratio", 1 / factor, found, found.ratio_ci95


@dataclass
class Coverage:
    """How often an interval contained the true value, and on which side it missed."""

    total: int = 0
    too_high: int = 0
    too_low: int = 0
    open_ended: int = 0
    widths: list[float] = field(default_factory=list)

    def add(self, truth: float, interval: tuple[float | None, float | None]) -> None:
        low, high = interval
        slack = 1e-9 * max(1.0, abs(truth))
        self.total += 1
        self.too_high += low is not None and low > truth + slack
        self.too_low += high is not None and high < truth - slack
        if low is None or high is None:
            self.open_ended += 1
        else:
            self.widths.append(high - low)

    @property
    def coverage(self) -> float:
        return 1 - (self.too_high + self.too_low) / self.total


def coverage_of(
    distribution: KnownDistribution,
    *,
    size: int,
    factor: float,
    pairing: float | None,
    repetitions: int,
    seed: int,
) -> dict[str, Coverage]:
    """The coverage over `repetitions` pairs, by metric. Checks that p and the interval agree."""
    rng = np.random.default_rng(seed)
    results: dict[str, Coverage] = {}
    for _ in range(repetitions):
        pair = distribution.draw(rng, size, factor, pairing)
        for name, truth, found, interval in intervals(
            distribution, pair, factor, paired=pairing is not None
        ):
            results.setdefault(name, Coverage()).add(truth, interval)
            assert agree(found), (distribution.name, name, found)
    return results


def agree(found: Difference) -> bool:
    """Whether p is below .05 exactly if the interval excludes zero, up to rounding errors."""
    low, high = found.ci95
    outside = (low is not None and low > 0) or (high is not None and high < 0)
    return (found.p < 0.05) == outside or abs(found.p - 0.05) < 1e-9


def compare(
    reference: Trials, other: Trials, *, paired: bool | None = None, **criteria: Any
) -> list[Comparison]:
    """Compare every metric of two sets of trials. `criteria` are the options of `judge`."""
    (rows,) = judge([find(reference, other, paired=paired)], **criteria)
    return rows
