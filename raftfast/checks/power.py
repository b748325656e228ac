"""Shares a check's false alarms among its tests, and finds samples that are too small."""

from __future__ import annotations

from collections.abc import Sequence

from ..comparisons.elections import CHANGES
from ..comparisons.metrics import AGAINST, is_rate
from ..statistics.metric import Metric
from .result import CheckResult
from .thresholds import ALL, OK, THROUGHPUT, UNCHECKED, UNDECIDED, limits_slowdown, status_of

_BLIND = 0.2
"""The half-width of an interval, relative to the baseline, that hides even large regressions."""


def comparisons(pending: Sequence[CheckResult]) -> int:
    """Return the number of results whose status depends on a confidence interval."""
    return sum(not comparison.evidence.exact for comparison in pending)


def rank_level(pending: Sequence[CheckResult]) -> float:
    """Return the level of each rank test. They share the 2.5 % that upper limits leave unused."""
    tested = {(x.scenario, Metric.of(x.metric).column) for x in pending if x.rank_p is not None}
    return 0.025 / max(1, len(tested))


def limits_by_column(results: Sequence[CheckResult]) -> dict[str, list[CheckResult]]:
    """Group the results of the limits on a slowdown by their measurement, such as election_ms."""
    groups: dict[str, list[CheckResult]] = {}
    for x in results:
        is_level = x.metric not in (*AGAINST, THROUGHPUT, ALL) and not is_rate(x.metric)
        if x.threshold and limits_slowdown(x.threshold) and is_level and x.status != UNCHECKED:
            groups.setdefault(Metric.of(x.metric).column, []).append(x)
    return {
        column: group
        for column, group in groups.items()
        if column == "election_ms" or any(x.has_own_threshold for x in group)
    }


def is_too_small(results: Sequence[CheckResult], factor: float, level: float) -> bool:
    """Return whether some measurement with a relative limit could have doubled unnoticed."""
    groups = [*limits_by_column(results).values()]
    groups += ([x] for x in results if x.metric == CHANGES and x.reference is not None)
    return not all(any(x.could_show_doubling(factor, level) for x in group) for group in groups)


def hides_twice_the_limit(result: CheckResult) -> bool:
    """Return whether the sample leaves open that a metric misses its absolute limit twofold."""
    threshold, (low, high) = result.threshold, result.ends
    if result.status != UNDECIDED or threshold is None or threshold.is_relative:
        return False
    if threshold.high:  # A limit of 0 is breached by a single event.
        return high is None or high > 2 * threshold.high
    if not threshold.low or (is_rate(result.metric) and threshold.low == 1):
        return False
    # For a share such as the availability, the rest up to 100 % is what doubles.
    least = max(threshold.low / 2, 2 * threshold.low - 1 if is_rate(result.metric) else 0)
    return low is None or low < least


def is_blind(result: CheckResult) -> bool:
    """Return whether a threshold is undecided because its interval is very wide, or unknown."""
    estimate, low = result.evidence.estimate, result.evidence.ends[0]
    if estimate is None or low is None or result.reference is None:
        return True
    return status_of(result.evidence, 1.0) != OK and estimate - low > _BLIND * result.reference
