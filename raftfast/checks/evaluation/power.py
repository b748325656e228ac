"""Divides a check's false-alarm rate among its tests, and finds samples that are too small."""

from collections.abc import Sequence
from typing import NamedTuple

from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import (
    ALL,
    BREACHED,
    CLUSTER_METRICS,
    DIGEST,
    OK,
    THROUGHPUT,
    UNCHECKED,
    UNDECIDED,
    WITHOUT_INTERVAL,
    interval_factor,
    limits_slowdown,
)
from raftfast.comparisons.elections import CHANGED_RATE
from raftfast.comparisons.metrics import PAIRWISE_METRICS, is_rate, unrestricted_name
from raftfast.statistics.metric import Metric

_OTHER_METRICS = (*PAIRWISE_METRICS, *CLUSTER_METRICS, THROUGHPUT, ALL)
"""These metrics are no statistics of a measurement of the trials."""
_INSENSITIVE = 0.2
"""A test is insensitive if its interval exceeds the threshold by this fraction of the baseline."""


class AlarmBudget(NamedTuple):
    """The numbers of tests among which a check divides its false-alarm rate.

    A threshold's level must not depend on the new results. Otherwise a worse result could tighten
    the level and mask a breach.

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
    def rank_level(self) -> float:
        """The level of each rank test. They share the 2.5 % that upper bounds leave unused."""
        return 0.025 / max(1, self.ranked) / self.looks

    def factor(self, result: CheckResult | None = None) -> float:
        """Return the `interval_factor` of a result, or of a threshold that names its metric."""
        extra_tests = 0
        if result and not _is_counted(result):
            extra_tests = 1 if result.has_own_threshold else self.covered
        tests = self.looks * max(1, self.named + extra_tests)
        if result and _uses_both_tails(result):
            return interval_factor(tests / 2)
        return interval_factor(tests)

    def settled(self, pending: Sequence[CheckResult]) -> list[CheckResult]:
        """Give each result of one part its status, and drop redundant stand-in thresholds."""
        results = [result.settled(self.factor(result), self.rank_level) for result in pending]
        breaches = [
            result for result in results if result.status == BREACHED and not result.is_stand_in
        ]
        breached_columns = slowdown_results_by_column(breaches)
        kept = []
        for result in results:
            is_redundant = (
                result.is_stand_in and Metric.of(result.metric).column in breached_columns
            )
            if not is_redundant:
                kept.append(result)
        added = {result.metric for result in kept if result.is_stand_in}
        return [
            result
            for result in kept
            if result.threshold or unrestricted_name(result.metric) not in added
        ]


def _uses_both_tails(result: CheckResult) -> bool:
    """Return whether a one-sided threshold may also use the false-alarm rate of the other tail.

    Percentiles may, unless a rank test uses it. They have few possible p-values, so their tests are
    conservative.
    """
    threshold = result.threshold
    is_one_sided = threshold is not None and None in (threshold.low, threshold.high)
    is_percentile = Metric.of(result.metric).like_election.quantile is not None
    return is_one_sided and is_percentile and result.rank_p is None


def _is_counted(result: CheckResult) -> bool:
    """Return whether a result counts towards the correction for multiple tests.

    A stand-in threshold reuses the budget of the insensitive threshold behind it. An event that
    never occurred in the baseline is so rare that its test almost never raises a false alarm.
    """
    threshold = result.threshold
    if not threshold or not result.has_own_threshold or result.status == UNCHECKED:
        return False
    is_exact = (
        result.metric in (ALL, DIGEST) or Metric.of(result.metric).statistic in WITHOUT_INTERVAL
    )
    is_rare = result.reference == 0 if threshold.is_relative else threshold.high == 0
    return not (is_exact or is_rare or result.is_stand_in)


def slowdown_results_by_column(results: Sequence[CheckResult]) -> dict[str, list[CheckResult]]:
    """Group the results of slowdown thresholds by their measurement, such as election_ms."""
    groups: dict[str, list[CheckResult]] = {}
    for result in results:
        if result.metric in _OTHER_METRICS or is_rate(result.metric):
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
    """Return whether some measurement with a relative threshold could have doubled unnoticed."""
    groups = list(slowdown_results_by_column(results).values())
    for result in results:
        if result.metric == CHANGED_RATE and result.reference is not None:
            groups.append([result])

    def is_large_enough(group: Sequence[CheckResult]) -> bool:
        return are_within_amounts(group) or any(
            result.could_show_doubling(budget.factor(result), budget.rank_level) for result in group
        )

    return not all(is_large_enough(group) for group in groups)


def are_within_amounts(results: Sequence[CheckResult]) -> bool:
    """Return whether all thresholds are like "<= +0.15" and hold, which excuses a doubling."""
    for result in results:
        threshold = result.threshold
        adds_amount = threshold and threshold.of == "change" and threshold.high
        # The spread of two trials says too little. Runs have their own minimum number.
        has_spread = result.trials > 2 or not result.has_test
        if not (adds_amount and has_spread and result.status == OK):
            return False
    return True


def hides_twofold_breach(result: CheckResult) -> bool:
    """Return whether the sample cannot rule out a twofold breach of an absolute threshold."""
    threshold = result.threshold
    low, high = result.ends
    if result.status != UNDECIDED or threshold is None or threshold.is_relative:
        return False
    if is_censored(result):  # More trials would not help.
        return False
    if threshold.high:  # A threshold of 0 is breached by a single event.
        return high is None or high > 2 * threshold.high
    if not threshold.low or (is_rate(result.metric) and threshold.low == 1):
        return False
    # For a fraction such as availability, double the shortfall from 100 %.
    twofold_fraction = 2 * threshold.low - 1 if is_rate(result.metric) else 0
    twofold_bound = max(threshold.low / 2, twofold_fraction)
    return low is None or low < twofold_bound


def is_censored(result: CheckResult) -> bool:
    """Return whether a threshold is undecided because censored trials hide its metric."""
    is_unknown = result.at_least[1] is not None
    # The interval of an unknown rate always has an upper end, which is at most 100 %.
    is_open = is_unknown and (is_rate(result.metric) or result.evidence.ends[1] is None)
    return result.status == UNDECIDED and result.has_own_threshold and is_open


def is_insensitive(result: CheckResult) -> bool:
    """Return whether the interval of a change is unknown, or extends far beyond its threshold."""
    low, high = result.evidence.ends
    upper_bound = result.evidence.high
    if low is None or high is None or upper_bound is None or result.reference is None:
        return True
    return high > upper_bound + _INSENSITIVE * result.reference
