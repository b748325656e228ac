"""Tests the rounds in single files like measured elections."""

import math
from collections.abc import Sequence

from raftfast.checks.evaluation.elections import MeasuredEvaluation
from raftfast.checks.evaluation.significance import GateSamples, threshold_limits
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import ByMetric, Threshold, turned_off
from raftfast.comparisons.elections import CENSORED, Elections, is_known
from raftfast.comparisons.measurements.election_differences import difference_between
from raftfast.readers.benchmarks.formats import missing_rounds_message
from raftfast.readers.run_summary import RunSummary
from raftfast.statistics import breaches
from raftfast.statistics.breaches import Hits, RelativeLimit
from raftfast.statistics.differences import Difference
from raftfast.statistics.summary import Ordered, repeated
from .raw_values import ROUND_TERMS

_QUARTERS = {"min": (0.0, 0.25), "p25": (0.25, 0.5), "p50": (0.5, 0.75), "p75": (0.75, 1.0)}
"""The statistic at which each quarter of the sorted rounds begins."""


class RoundsEvaluation(MeasuredEvaluation):
    """Evaluates the rounds of a benchmark."""

    counted = "rounds"
    _terms = ROUND_TERMS

    @property
    def _whole(self) -> Elections:
        return self._sides[-1]._replace(outlier_ms=None)  # An absolute threshold counts all times.

    def _why_no_quantiles(self) -> str:
        for side in self._sides:
            if side.method.is_summary:
                return f"a file {missing_rounds_message(side.method.tool)}"
        return super()._why_no_quantiles()


class StatedEvaluation(RoundsEvaluation):
    """Evaluates the failure rate and the mean if a side has only summary statistics."""

    def _tested_samples(self, metric: str, *, is_relative: bool) -> GateSamples | None:
        if is_relative or self._sides[-1].method.is_summary:
            return None
        return super()._tested_samples(metric, is_relative=is_relative)

    def _p(
        self,
        threshold: Threshold,
        metric: str,
        samples: GateSamples | None,
        change: Difference | None = None,
    ) -> float:
        if metric == CENSORED or samples is not None:
            return super()._p(threshold, metric, samples, change)
        new = (self._sides[-1] if change else self._whole).moments
        old = self._sides[0].moments if change else None
        if new is None or (change and old is None):
            return 1.0
        shortest = _shortest_rounds(self._sides[-1].runs)
        limits = threshold_limits(threshold)
        return min(breaches.stated_mean_p_value(new, old, limit, shortest) for limit in limits)

    def _p_of_rate(self, metric: str, limit: RelativeLimit, change: Difference | None) -> float:
        hits = [Hits(side.failures, 0, side.size) for side in self._sides]
        return breaches.rate_p_value(hits[-1], hits[0] if change else None, limit)

    def _find(self, metric: str) -> Difference | None:
        if not is_known(metric, *self._sides):
            return None
        return difference_between(metric, self._sides[0], self._sides[1])


def _shortest_rounds(runs: Sequence[RunSummary]) -> Ordered:
    """Return the shortest round times that are consistent with each run's minimum and quartiles."""
    sample = repeated(0.0, 0)
    for run in (run for run in runs if run.has_times):
        lower_bound_ms = 0.0
        for statistic, (start, end) in _QUARTERS.items():
            lower_bound_ms = max(lower_bound_ms, run.statistics_ms.get(statistic) or 0.0)
            count = math.ceil(end * run.rounds) - math.ceil(start * run.rounds)
            sample = sample.joined(repeated(lower_bound_ms, count))
    return sample


def evaluate_rounds(
    name: str, thresholds: Sequence[Threshold], configured: ByMetric, sides: Sequence[Elections]
) -> list[CheckResult]:
    is_summary = any(side.method.is_summary for side in sides)
    kind = StatedEvaluation if is_summary else RoundsEvaluation
    return list(kind(name, thresholds, turned_off(configured), sides).results())
