"""Finds the steps and drifts in a code benchmark, and gives a verdict on its last version."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise, product

import numpy as np

from raftfast.benchmarks import runs as benchmark_runs
from raftfast.benchmarks.check.changes import checked_change
from raftfast.benchmarks.run_times import FASTER, SAME, SLOWER, TOLERANCE, UNDECIDED, RunTimes
from raftfast.benchmarks.runs import FAILED, MEAN, MEDIAN, has_few_runs, has_single_value
from raftfast.checks.history.measured_steps import ALPHA_BODY
from raftfast.checks.history.result import HistoryPoint, HistoryStep
from raftfast.checks.result import NEW, REMOVED
from raftfast.checks.thresholds import ByMetric, Threshold, limits_slowdown
from raftfast.comparisons.elections import CENSORED, Elections
from raftfast.comparisons.metric_rows import DEFAULT_BAND
from raftfast.output.reports.compare.series import FEWER_FAILURES, MORE_FAILURES
from raftfast.statistics.differences import UNKNOWN
from raftfast.statistics.steps import RUNS_MIN, find_steps, lasting_doublings, with_noise
from .result import BenchmarkTrend

TimesByVersion = Mapping[int, Elections]
"""The times of one benchmark in each version that has it."""

_RUNS_SD = 0.07
"""The least relative noise between the runs of a benchmark, which their rounds do not show."""
_NEARBY = 3
"""The number of versions on each side of a jump that can confirm it."""
_USUAL_JUMP_QUANTILE = 0.6
_NOISE_FACTOR = 5
"""Noise explains jumps up to this multiple of the usual jump between neighbours. In public
histories, that leaves 3 % of false steps, and finds 86 % of the doublings of a single version."""


def run_trends(
    name: str, sides: TimesByVersion, metrics: Sequence[str], thresholds: ByMetric
) -> Iterator[BenchmarkTrend]:
    """Yield trends of each version's best run. `metrics` defaults to those with a threshold."""
    available = benchmark_runs.run_metrics(sides.values())
    gated = [metric for metric in available if thresholds.get(metric)]
    for metric in benchmark_runs.chosen_metrics(list(sides.values()), metrics or gated):
        if points := best_points(sides, metric):
            trend = BenchmarkTrend(
                name=name, metric=metric, points=points, total=None, steps=[], is_drift=False
            )
            yield with_steps(trend, sides, thresholds)


def best_points(sides: TimesByVersion, metric: str) -> list[HistoryPoint]:
    points = []
    for version, side in sides.items():
        best_ms = RunTimes.of(benchmark_runs.values_ms(side, metric)).best
        if math.isfinite(best_ms):
            points.append(HistoryPoint(version, best_ms, UNKNOWN))
    return points


def slowdown_thresholds(thresholds: ByMetric, metric: str) -> list[Threshold]:
    """Return a metric's relative upper bounds, except those that require a speedup."""
    return [
        replace(threshold, low=None)
        for threshold in thresholds.get(metric, ())
        if limits_slowdown(threshold) and threshold.allows_no_change
    ]


def with_steps(
    trend: BenchmarkTrend, sides: TimesByVersion, thresholds: ByMetric
) -> BenchmarkTrend:
    """Return the trend with the steps, outliers and drift that its threshold implies."""
    points = trend.course
    limits = slowdown_thresholds(thresholds, trend.metric)
    # A long history shows the noise between its versions, which a single value does not.
    is_long = len(points) >= RUNS_MIN
    tolerance = TOLERANCE if is_long else benchmark_runs.run_tolerance(list(sides.values()))
    search = _StepSearch(sides, trend.metric, limits, tolerance)
    kept = search.without_outliers(points)
    steps = search.steps(kept)
    has_jump = replace(trend, steps=steps).main_step is not None
    if not search.limits and len(kept) >= RUNS_MIN and all(point.value for point in kept):
        lasting = {kept[place].version for place in steps_of_runs([point.value for point in kept])}
        confirmed = _confirmed_jumps(kept, sides, trend.metric)
        steps = [step for step in steps if step.version in lasting | confirmed]
    is_gradual = not steps and not has_jump and len(points) == len(sides)
    return replace(
        trend,
        steps=steps,
        is_drift=is_gradual and search.has_moved(points[0], points[-1]),
        outliers=[point.version for point in points if point not in kept],
        limit=" and ".join(threshold.text for threshold in search.limits),
    )


def _confirmed_jumps(
    points: Sequence[HistoryPoint], sides: TimesByVersion, metric: str
) -> set[int]:
    """Return the versions whose repeated runs confirm a jump, even if it does not last.

    Runs that share a machine do not show the noise between versions, so the jump must exceed that.
    """
    jumps = np.abs(np.diff(np.log([point.value for point in points])))
    noise = _NOISE_FACTOR * np.quantile(jumps, _USUAL_JUMP_QUANTILE)
    return {
        after.version
        for (before, after), jump in zip(pairwise(points), jumps, strict=True)
        if jump > noise and not has_few_runs([sides[before.version], sides[after.version]], metric)
    }


@dataclass(frozen=True)
class _StepSearch:
    """Finds the points at which `check` would fail when comparing earlier and later versions."""

    sides: TimesByVersion
    metric: str
    limits: Sequence[Threshold]
    tolerance: float  # It applies if there are no limits.

    def change(self, old: HistoryPoint, new: HistoryPoint) -> str:
        before, after = self.sides[old.version], self.sides[new.version]
        return _change(before, after, self.metric, self.limits, self.tolerance)

    def has_moved(self, old: HistoryPoint, new: HistoryPoint) -> bool:
        return self.change(old, new) in (SLOWER, FASTER)

    def jumps(self, old: HistoryPoint, new: HistoryPoint) -> bool:
        """Return whether two values differ by more than the threshold, ignoring their noise."""
        low, high = sorted([old.value, new.value])
        margins = [threshold.bounds(low)[1] or 0.0 for threshold in self.limits]
        return high - low > min(margins, default=self.tolerance * low)

    def without_outliers(self, points: Sequence[HistoryPoint]) -> list[HistoryPoint]:
        """Drop single-run versions that stand out between two similar neighbours."""
        kept = list(points)
        singles = [point for point in points[1:-1] if len(self.sides[point.version].runs) == 1]
        # Examine the slowest runs first, because a normal run between two slow runs stands out,
        # too.
        for point in sorted(singles, key=lambda point: -point.value):
            index = kept.index(point)
            before, after = kept[index - 1], kept[index + 1]
            low, high = sorted([before.value, after.value])
            stands_out = self.jumps(before, point) or self.jumps(point, after)
            if stands_out and not low <= point.value <= high and not self.has_moved(before, after):
                del kept[index]
        return kept

    def steps(self, points: Sequence[HistoryPoint]) -> list[HistoryStep]:
        """Return the jumps that a pair of nearby versions confirms.

        The two adjacent versions are not enough, because one slow run in either can hide the jump.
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


def _change(
    old: Elections, new: Elections, metric: str, thresholds: Sequence[Threshold], tolerance: float
) -> str:
    """Return the verdict under the metric's thresholds, or under the default tolerance."""
    if not thresholds:
        return benchmark_runs.default_verdict(old, new, metric, tolerance)
    return checked_change(old, new, thresholds)


def trend_verdict(
    trend: BenchmarkTrend, sides: TimesByVersion, latest: int, thresholds: ByMetric
) -> str:
    """Return the verdict on version `latest` relative to the benchmark's first version."""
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
    return _time_verdict(trend, sides, thresholds)


def _time_verdict(trend: BenchmarkTrend, sides: TimesByVersion, thresholds: ByMetric) -> str:
    first, last = sides[min(sides)], sides[max(sides)]
    if trend.limit or benchmark_runs.are_runs(sides.values()):
        limits = slowdown_thresholds(thresholds, trend.metric)
        has_lasting_step = bool(trend.steps) and len(trend.course) >= RUNS_MIN
        allowed = TOLERANCE if has_lasting_step else benchmark_runs.run_tolerance([first, last])
        return _change(first, last, trend.metric, limits, allowed)
    tolerance = benchmark_runs.file_tolerance([first, last])
    if tolerance and trend.metric in (MEAN, MEDIAN):
        verdict = benchmark_runs.benchmark_change(first, last, trend.metric, tolerance).verdict
        if verdict == SAME and tolerance == TOLERANCE and trend.has_changed:
            return SAME
        # Several rounds are left to the test below, which resists outliers.
        has_no_test = trend.metric == MEAN and any(map(has_single_value, (first, last)))
        if has_no_test and verdict in (SLOWER, FASTER):
            return verdict
    if trend.total is None:
        return UNDECIDED
    if trend.has_changed:
        has_risen = (trend.total.ci95[0] or 0) > 0
        return SLOWER if has_risen else FASTER
    is_narrow = all(
        end is not None and abs(end - 1) <= DEFAULT_BAND for end in trend.total.ratio_ci95
    )
    return SAME if is_narrow else UNDECIDED


def noise_between_runs(sides: Sequence[Elections]) -> float:
    """Return the least relative noise between versions. That of elections shows in their rounds."""
    # Means get this floor even if they may be elections, because slow code often varies as much.
    are_means = all(side.method.tool and side.are_means for side in sides)
    return _RUNS_SD if are_means or benchmark_runs.file_tolerance(sides) == TOLERANCE else 0.0


def steps_of_runs(times_ms: Sequence[float]) -> list[int]:
    """Return the places of the steps that exceed the noise between a benchmark's versions."""
    values, floor = np.log(times_ms), np.full(len(times_ms), _RUNS_SD**2)
    variances, degrees = with_noise(values, floor)
    return find_steps(values, variances, ALPHA_BODY, degrees, lasting_doublings(values, floor))
