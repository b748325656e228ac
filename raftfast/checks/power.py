"""Shares a check's false alarms among its tests, and finds samples that are too small."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..comparisons.elections import CHANGES
from ..comparisons.metrics import AGAINST, is_rate, plain
from ..statistics.metric import Metric
from .result import CheckResult
from .thresholds import (
    ALL,
    ALONE,
    BREACHED,
    DIGEST,
    THROUGHPUT,
    UNCHECKED,
    UNDECIDED,
    interval_factor,
    limits_slowdown,
)

_INSENSITIVE = 0.2
"""An interval that passes its limit by this share of the baseline can hide a large regression."""


class AlarmBudget(NamedTuple):
    """The numbers of tests among which a check shares its false alarms.

    A threshold's level must not depend on the new results, or a worse result could tighten the
    level and so lift a breach.

    Attributes:
        named: The number of tests for thresholds that name their metric.
        covered: The number of tests for the threshold "*".
        ranked: The number of measurements with rank tests.
        looks: How often a growing sample may be tested.
    """

    named: int
    covered: int
    ranked: int
    looks: int

    @classmethod
    def of(cls, pending: Sequence[CheckResult], speeds: int, looks: int) -> AlarmBudget:
        named = speeds + sum(_is_counted(result) for result in pending)
        covered = sum(
            not result.has_own_threshold and not result.evidence.exact for result in pending
        )
        ranked = {
            (result.scenario, Metric.of(result.metric).column)
            for result in pending
            if result.rank_p is not None
        }
        return cls(named, covered, len(ranked), looks)

    @property
    def of_ranks(self) -> float:
        """The level of each rank test. They share the 2.5 % that upper limits leave unused."""
        return 0.025 / max(1, self.ranked) / self.looks

    def factor(self, result: CheckResult | None = None) -> float:
        """Return the `interval_factor` of a result, or of a threshold that names its metric."""
        more = 0
        if result and not _is_counted(result):
            more = 1 if result.has_own_threshold else self.covered
        tests = self.looks * max(1, self.named + more)
        if result and _has_both_tails(result):
            return interval_factor(tests / 2)
        return interval_factor(tests)

    def settled(self, pending: Sequence[CheckResult]) -> list[CheckResult]:
        """Give each result of one part its status, and keep the useful fallback limits."""
        results = [result.settled(self.factor(result), self.of_ranks) for result in pending]
        breaches = [
            result for result in results if result.status == BREACHED and not result.is_stand_in
        ]
        breached_columns = limits_by_column(breaches)
        kept = []
        for result in results:
            is_redundant = (
                result.is_stand_in and Metric.of(result.metric).column in breached_columns
            )
            if not is_redundant:
                kept.append(result)
        added = {result.metric for result in kept if result.is_stand_in}
        return [result for result in kept if result.threshold or plain(result.metric) not in added]


def _has_both_tails(result: CheckResult) -> bool:
    """Return whether a result also gets the false alarms that its one-sided limit leaves unused.

    Percentiles get them unless a rank test does, because their few possible p-values waste a level.
    """
    limit = result.threshold
    is_one_sided = limit is not None and None in (limit.low, limit.high)
    is_percentile = Metric.of(result.metric).like_election.quantile is not None
    return is_one_sided and is_percentile and result.rank_p is None


def _is_counted(result: CheckResult) -> bool:
    """Return whether a result takes a share of the false alarms.

    A fallback limit uses the share of its insensitive limit. An event that the baseline never
    had is so rare that its test raises hardly any false alarm.
    """
    limit = result.threshold
    if not limit or not result.has_own_threshold or result.status == UNCHECKED:
        return False
    is_exact = result.metric in (ALL, DIGEST) or Metric.of(result.metric).statistic in ALONE
    is_rare = result.reference == 0 if limit.is_relative else limit.high == 0
    return not (is_exact or is_rare or result.is_stand_in)


def limits_by_column(results: Sequence[CheckResult]) -> dict[str, list[CheckResult]]:
    """Group the results of the limits on a slowdown by their measurement, such as election_ms."""
    groups: dict[str, list[CheckResult]] = {}
    for result in results:
        if result.metric in (*AGAINST, THROUGHPUT, ALL) or is_rate(result.metric):
            continue
        if result.threshold and limits_slowdown(result.threshold) and result.status != UNCHECKED:
            column = Metric.of(result.metric).column
            groups.setdefault(column, []).append(result)
    return {
        column: group
        for column, group in groups.items()
        if column in ("election_ms", "committed_ms")
        or any(result.has_own_threshold for result in group)
    }


def is_too_small(results: Sequence[CheckResult], budget: AlarmBudget) -> bool:
    """Return whether some measurement with a relative limit could have doubled unnoticed."""
    groups = list(limits_by_column(results).values())
    for result in results:
        if result.metric == CHANGES and result.reference is not None:
            groups.append([result])

    def can_show_doubling(group: Sequence[CheckResult]) -> bool:
        return any(
            result.could_show_doubling(budget.factor(result), budget.of_ranks) for result in group
        )

    return not all(can_show_doubling(group) for group in groups)


def hides_twice_the_limit(result: CheckResult) -> bool:
    """Return whether the sample leaves open that a metric misses its absolute limit twofold."""
    threshold = result.threshold
    low, high = result.ends
    if result.status != UNDECIDED or threshold is None or threshold.is_relative:
        return False
    if is_censored(result):  # More trials would not help.
        return False
    if threshold.high:  # A limit of 0 is breached by a single event.
        return high is None or high > 2 * threshold.high
    if not threshold.low or (is_rate(result.metric) and threshold.low == 1):
        return False
    # For a share such as the availability, the rest up to 100 % is what doubles.
    least_share = 2 * threshold.low - 1 if is_rate(result.metric) else 0
    least = max(threshold.low / 2, least_share)
    return low is None or low < least


def is_censored(result: CheckResult) -> bool:
    """Return whether a threshold is undecided because censored trials hide its metric."""
    is_unknown = result.at_least[1] is not None
    # The interval of an unknown rate still ends, at 100 % at most.
    is_open = is_unknown and (is_rate(result.metric) or result.evidence.ends[1] is None)
    return result.status == UNDECIDED and result.has_own_threshold and is_open


def is_insensitive(result: CheckResult) -> bool:
    """Return whether the interval of a change is unknown, or reaches far beyond its limit."""
    low, high = result.evidence.ends
    most = result.evidence.high
    if low is None or high is None or most is None or result.reference is None:
        return True
    return high > most + _INSENSITIVE * result.reference
