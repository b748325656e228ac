"""Finds the steps and drifts of a benchmark of code, and judges its last version."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise, product

from ..comparisons import benchmark_runs
from ..comparisons.benchmark_runs import FAILED, FEWER_FAILURES, MEAN, MORE_FAILURES, NEW, REMOVED
from ..comparisons.elections import CENSORED, Elections
from ..comparisons.metric_rows import BAND
from ..statistics.benchmark_runs import (
    FASTER,
    SAME,
    SINGLE_VALUE_TOLERANCE,
    SLOWER,
    TOLERANCE,
    UNDECIDED,
    RunTimes,
)
from ..statistics.differences import UNKNOWN
from .benchmark_runs import check_benchmark
from .history import HistoryPoint, HistoryStep, Trend
from .power import AlarmBudget
from .thresholds import BREACHED, OK, ByMetric, Threshold, limits_slowdown

Sides = Mapping[int, Elections]
"""The times of one benchmark in each version that has it."""

_NEARBY = 3
"""The number of versions on each side of a jump that can confirm it."""


def run_trends(
    name: str, sides: Sides, metrics: Sequence[str], limits: ByMetric
) -> Iterator[Trend]:
    """Follow the best run of each version. `metrics` defaults to those that have a limit."""
    known = benchmark_runs.run_metrics(sides.values())
    gated = [metric for metric in known if limits.get(metric)]
    for metric in benchmark_runs.chosen_metrics(list(sides.values()), metrics or gated):
        if points := best_points(sides, metric):
            trend = Trend(name, metric, points, None, [], is_drift=False)
            yield with_steps(trend, sides, limits)


def best_points(sides: Sides, metric: str) -> list[HistoryPoint]:
    points = []
    for version, side in sides.items():
        best_ms = RunTimes.of(benchmark_runs.values_ms(side, metric)).best
        if math.isfinite(best_ms):
            points.append(HistoryPoint(version, best_ms, UNKNOWN))
    return points


def slowdown_limits(limits: ByMetric, metric: str) -> list[Threshold]:
    """Return the upper bounds on the change of a time that an unchanged benchmark meets."""
    return [
        replace(limit, low=None)
        for limit in limits.get(metric, ())
        if limits_slowdown(limit) and limit.allows_no_change
    ]


def with_steps(trend: Trend, sides: Sides, limits: ByMetric) -> Trend:
    """Give a trend the steps, the outliers and the drift that its limit implies."""
    search = _StepSearch(sides, trend.metric, slowdown_limits(limits, trend.metric))
    points = trend.course
    lasting = search.without_outliers(points)
    steps = search.steps(lasting)
    is_gradual = not steps and len(points) == len(sides)
    return replace(
        trend,
        steps=steps,
        is_drift=is_gradual and search.has_moved(points[0], points[-1]),
        outliers=[point.version for point in points if point not in lasting],
        limit=" and ".join(limit.text for limit in search.limits),
    )


@dataclass(frozen=True)
class _StepSearch:
    """Finds the places at which `check` would fail the versions on one side against the other."""

    sides: Sides
    metric: str
    limits: Sequence[Threshold]

    def change(self, old: HistoryPoint, new: HistoryPoint) -> str:
        return _change(self.sides[old.version], self.sides[new.version], self.metric, self.limits)

    def has_moved(self, old: HistoryPoint, new: HistoryPoint) -> bool:
        return self.change(old, new) in (SLOWER, FASTER)

    def jumps(self, old: HistoryPoint, new: HistoryPoint) -> bool:
        """Return whether two values differ by more than the limit, whatever their noise."""
        low, high = sorted([old.value, new.value])
        margins = [limit.bounds(low)[1] or 0.0 for limit in self.limits]
        return high - low > min(margins, default=TOLERANCE * low)

    def without_outliers(self, points: Sequence[HistoryPoint]) -> list[HistoryPoint]:
        """Leave out the versions of a single run that stand out between equal neighbours."""
        lasting = list(points)
        singles = [point for point in points[1:-1] if len(self.sides[point.version].runs) == 1]
        # Judge the slowest runs first, because a normal run between two slow runs stands out, too.
        for point in sorted(singles, key=lambda point: -point.value):
            place = lasting.index(point)
            before, after = lasting[place - 1], lasting[place + 1]
            low, high = sorted([before.value, after.value])
            stands_out = self.jumps(before, point) or self.jumps(point, after)
            if stands_out and not low <= point.value <= high and not self.has_moved(before, after):
                del lasting[place]
        return lasting

    def steps(self, points: Sequence[HistoryPoint]) -> list[HistoryStep]:
        """Return the jumps that a pair of nearby versions confirms.

        The versions next to a jump do not suffice, because one slow run in them can hide it.
        """
        levels = [[points[0]]]
        for before, after in pairwise(points):
            if self.jumps(before, after) or self.has_moved(before, after):
                levels.append([])
            levels[-1].append(after)
        steps = []
        for earlier, later in pairwise(levels):
            before, after = earlier[-1], later[0]
            verdict = SLOWER if after.value > before.value else FASTER
            pairs = product(reversed(earlier[-_NEARBY:]), later[:_NEARBY])
            if any(self.change(old, new) == verdict for old, new in pairs):
                steps.append(HistoryStep(after.version, before.value, after.value))
        return steps


def _change(old: Elections, new: Elections, metric: str, limits: Sequence[Threshold]) -> str:
    """Return the verdict of the metric's limits, or of the default tolerance for runs."""
    if not limits:
        return benchmark_runs.change_of(old, new, metric).verdict
    forward = _statuses(limits, old, new)
    if BREACHED in forward:
        return SLOWER
    backward = _statuses(limits, new, old)
    if BREACHED in backward:
        return FASTER
    return SAME if forward | backward == {OK} else UNDECIDED


def _statuses(limits: Sequence[Threshold], old: Elections, new: Elections) -> set[str]:
    results = check_benchmark("", {limits[0].metric: tuple(limits)}, [old, new])
    settled = AlarmBudget.of(results, speeds=0, looks=1).settled(results)
    return {result.status for result in settled if result.threshold in limits}


def verdict_of(trend: Trend, sides: Sides, latest: int, limits: ByMetric) -> str:
    """Say how the version `latest` compares with the first version that has the benchmark."""
    if latest not in sides:
        return REMOVED
    first, last = sides[min(sides)], sides[latest]
    if benchmark_runs.failure_rate(last) == 1:
        return FAILED
    if len(sides) == 1:
        return NEW if latest else UNDECIDED
    if benchmark_runs.fails_more_often(last, first):
        return MORE_FAILURES
    if trend.metric == CENSORED:
        return FEWER_FAILURES if benchmark_runs.fails_more_often(first, last) else UNDECIDED
    return _of_times(trend, sides, limits)


def _of_times(trend: Trend, sides: Sides, limits: ByMetric) -> str:
    first, last = sides[min(sides)], sides[max(sides)]
    if trend.limit or benchmark_runs.are_runs(sides.values()):
        return _change(first, last, trend.metric, slowdown_limits(limits, trend.metric))
    if trend.metric == MEAN and benchmark_runs.are_single_means([first, last]):
        verdict = benchmark_runs.change_of(first, last, MEAN, SINGLE_VALUE_TOLERANCE).verdict
        if verdict in (SLOWER, FASTER):
            return verdict
    if trend.total is None:
        return UNDECIDED
    if trend.has_changed:
        has_risen = (trend.total.ci95[0] or 0) > 0
        return SLOWER if has_risen else FASTER
    is_narrow = all(end is not None and abs(end - 1) <= BAND for end in trend.total.ratio_ci95)
    return SAME if is_narrow else UNDECIDED
