"""Chooses the test that decides whether a metric breaches a threshold.

In a small sample, an upper threshold on the mean or the median is also breached if an exact
one-sided rank test shows that the new times exceed the old times plus the tolerance. These tests
share a level of 2.5 %, so five rounds on each side suffice for up to six benchmarks. The rank test
matters if the times have a heavy tail, and `python validation/intervals.py ranks` measures what it
adds.
"""

import math
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np

from raftfast.checks.thresholds import Threshold
from raftfast.comparisons.metrics import unrestricted_name
from raftfast.statistics import breaches
from raftfast.statistics.breaches import Hits, RelativeLimit
from raftfast.statistics.differences import ALPHA
from raftfast.statistics.metric import Metric
from raftfast.statistics.observed import Observed
from raftfast.statistics.ranks import chance_of_ranks

_SMALL_SAMPLE = 20
"""Samples smaller than this also get the rank test, because their intervals are wide."""


class GateSamples(NamedTuple):
    """A metric's new and baseline values. `old` is None for an absolute threshold."""

    new: Observed
    old: Observed | None = None

    @property
    def is_more_censored(self) -> bool:
        """Whether all new values are censored, or clearly more than in the baseline."""
        if self.old is None or not self.new.bounds.size:
            return False
        new, old = (Hits(side.bounds.size, 0, side.size) for side in (self.new, self.old))
        return (
            not self.new.exact.size
            or breaches.rate_p_value(new, old, RelativeLimit(0.0, 1.0)) < ALPHA / 2
        )


def threshold_limits(threshold: Threshold) -> Iterator[RelativeLimit]:
    for bound, is_upper in (threshold.high, True), (threshold.low, False):
        if bound is None:
            continue
        if threshold.of == "ratio":
            yield RelativeLimit(0.0, 1 + bound, is_upper)
        else:
            yield RelativeLimit(bound, float(threshold.of == "change"), is_upper)


def p_of_breach(metric: Metric, limit: RelativeLimit, samples: GateSamples) -> float:
    """Return the one-sided p-value for a statistic of a measurement being beyond a limit."""
    new, old = samples
    if metric.over_ms is not None:
        now = Hits(*new.above(metric.over_ms), new.size + new.absent)
        before = Hits(*old.above(metric.over_ms), old.size + old.absent) if old else None
        return breaches.rate_p_value(now, before, limit)
    if not new.size or (old and not old.size):
        return 1.0
    if metric.quantile:
        return breaches.quantile_p_value(new, old, metric.quantile, limit, is_time=metric.is_time)
    if metric.statistic in ("min", "max"):
        return _p_of_extreme(metric, limit, new)
    if metric.statistic == "mean" and new.bounds.size and not (limit.is_upper or old):
        return 1.0
    return breaches.mean_p_value(new.lowest, old.lowest if old else None, limit, event=new.event)


def _p_of_extreme(metric: Metric, limit: RelativeLimit, sample: Observed) -> float:
    """Return 0 if the minimum or the maximum is above an upper bound, and otherwise 1."""
    if not limit.is_upper:
        return 1.0
    needed = 1 if metric.statistic == "max" else sample.size
    above = sample.above(limit.offset, is_time=metric.is_time)[0]
    return float(above < needed)


def rank_tests(metric: str, threshold: Threshold, samples: GateSamples) -> dict[str, Any]:
    """Return the rank test fields of `CheckResult` for a small sample's mean or median."""
    new, old = samples
    offset, factor, is_upper = next(threshold_limits(threshold))
    is_central = unrestricted_name(metric).endswith(("_ms.mean", "_ms.p50"))
    if not (is_central and is_upper and old and old.exact.size):
        return {}
    if not 0 < min(old.size, new.size) < _SMALL_SAMPLE:
        return {}
    before = old.highest(np.arange(1, old.size + 1))
    after = new.lowest.pick(np.arange(1, new.size + 1))
    average: Any = np.median if metric.endswith("p50") else np.mean
    reference = average(np.minimum(before, old.exact.values[-1]))
    value = average(after)
    allowed = factor * before + offset
    allowed_value = factor * reference + offset
    results: dict[str, Any] = {"rank_p": 1.0}
    if value > allowed_value:
        results["rank_p"] = chance_of_ranks(allowed, after)
    if 0 < value < math.inf and reference:
        doubled = after * 2 * reference / value
        compared = allowed if allowed_value < 2 * reference else before
        results["doubled_p"] = chance_of_ranks(compared, doubled)
    return results
