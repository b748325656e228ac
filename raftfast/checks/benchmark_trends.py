"""Finds the steps and drifts of a benchmark of code, and judges its last version."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from ..comparisons import benchmark_runs
from ..comparisons.benchmark_runs import FAILED, FEWER_FAILURES, MEAN, MORE_FAILURES, NEW, REMOVED
from ..comparisons.elections import CENSORED, Elections
from ..comparisons.metric_rows import BAND
from ..statistics.benchmark_runs import (
    FASTER,
    SAME,
    SINGLE_VALUE_TOLERANCE,
    SLOWER,
    UNDECIDED,
    RunTimes,
)
from ..statistics.differences import UNKNOWN
from .checklist import Checklist
from .history import HistoryPoint, HistoryStep, Trend

Sides = Mapping[int, Elections]
"""The times of one benchmark in each version that has it."""


def folder_trends(
    name: str, sides: Sides, metrics: Sequence[str], checklist: Checklist | None
) -> Iterator[Trend]:
    known = benchmark_runs.run_metrics(sides.values())
    limits = checklist.measured if checklist else {}
    gated = [metric for metric in known if limits.get(metric)]
    for metric in benchmark_runs.chosen_metrics(list(sides.values()), metrics or gated):
        points = []
        for version, side in sides.items():
            best_ms = RunTimes.of(benchmark_runs.values_ms(side, metric)).best
            if math.isfinite(best_ms):
                points.append(HistoryPoint(version, best_ms, UNKNOWN))
        if not points:
            continue
        steps = [
            HistoryStep(after.version, before.value, after.value)
            for before, after in pairwise(points)
            if _has_moved(sides[before.version], sides[after.version], metric)
        ]
        is_gradual = not steps and len(points) == len(sides)
        is_drift = is_gradual and _has_moved(sides[min(sides)], sides[max(sides)], metric)
        yield Trend(name, metric, points, None, steps, is_drift)


def _has_moved(old: Elections, new: Elections, metric: str) -> bool:
    return benchmark_runs.change_of(old, new, metric).verdict in (SLOWER, FASTER)


def verdict_of(trend: Trend, sides: Sides, latest: int) -> str:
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
    return _of_times(trend, first, last, by_runs=benchmark_runs.are_runs(sides.values()))


def _of_times(trend: Trend, first: Elections, last: Elections, *, by_runs: bool) -> str:
    if by_runs:
        return benchmark_runs.change_of(first, last, trend.metric).verdict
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
