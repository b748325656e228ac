"""Finds the steps and drifts in files of measured elections."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from raftfast.comparisons.elections import CENSORED, Elections, election_estimate, further_column
from raftfast.comparisons.measurements.election_differences import difference_between
from raftfast.statistics.differences import Difference, zero_difference
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.intervals import Z
from raftfast.statistics.metric import Metric
from raftfast.statistics.steps import fits_a_drift
from .measured_steps import Noise, find_outliers, metric_steps, shared_steps
from .result import HistoryPoint, HistoryStep, Trend
from .trend_points import build_points, differ_by, implied_variances, proven_steps

_JUMP_SCORE = 3.0  # A step within a drift must exceed this many standard errors.


class _SharedChanges(NamedTuple):
    """What the times of all runs show, whichever metric is tracked.

    Attributes:
        outliers: The versions whose single run stands out from both of its neighbours.
        steps: The versions at which the times change.
        is_drift: Whether a steady rise or fall fits the times better than those steps.
    """

    outliers: list[int]
    steps: list[int]
    is_drift: bool


def measured_trends(
    name: str, runs: Mapping[int, Elections], metrics: Sequence[str], noise: Noise
) -> Iterator[Trend]:
    distinct = _distinct(runs)
    has_failures = any(run.failures for run in runs.values())
    shared = _SharedChanges(outliers=[], steps=[], is_drift=False)
    if any(_depends_on_times(metric) for metric in metrics):
        repeated = [before for before, after in pairwise(runs) if after not in distinct]
        outliers = find_outliers(distinct, repeated, noise)
        steps, is_drift = shared_steps(_without(distinct, outliers), noise)
        shared = _SharedChanges(outliers, steps, is_drift)
    for metric in metrics:
        if metric == CENSORED and not has_failures:
            continue
        trend = _metric_trend(name, metric, runs, distinct, shared)
        if trend is not None:
            yield trend


def _metric_trend(
    name: str,
    metric: str,
    runs: Mapping[int, Elections],
    distinct: Mapping[int, Elections],
    shared: _SharedChanges,
) -> Trend | None:
    """Return the values, steps and total change of one metric, or None if no run has the metric."""
    # Count a failure as the same duration in every version.
    longest_ms = max(run.sample.limit for run in runs.values())
    sides = {version: _with_limit(run, metric, longest_ms) for version, run in runs.items()}
    estimates = {version: _estimate(metric, side) for version, side in sides.items()}
    points, values, bounds = build_points(estimates)
    if not points:
        return None
    total: Difference | None = zero_difference(points[0].value)
    if len(distinct) > 1:
        total = difference_between(metric, sides[points[0].version], sides[points[-1].version])

    named = Metric.of(metric)
    known_steps = [] if named.is_share else shared.steps
    outliers = shared.outliers if _depends_on_times(metric) else []
    kept = [point for point in points if point.version not in outliers]
    step_versions = metric_steps(metric, _without(distinct, outliers), known_steps)
    if named.is_time and named.quantile is None:
        step_versions = [
            step
            for step in step_versions
            if step in known_steps or _levels_differ(kept, step_versions, step)
        ]
    step_versions = sorted({*step_versions, *_censoring_steps(kept, bounds)})

    # The shared verdict is more precise, so only a clear jump of this metric overrules a drift.
    if known_steps:
        is_drift = shared.is_drift and _is_drift(kept, step_versions, free_steps=0)
    else:
        is_drift = _is_drift(kept, step_versions, free_steps=1)
    steps = proven_steps(_steps(kept, step_versions), kept, bounds)
    trend = Trend(
        name=name,
        metric=metric,
        points=values,
        total=total,
        steps=steps,
        is_drift=False,
        bounds=bounds,
        outliers=outliers,
    )
    if is_drift and trend.has_changed:
        # Drop the other steps, because their positions within a drift are arbitrary.
        jumps = _main_jumps(trend, kept)
        return replace(trend, steps=jumps, is_drift=not jumps)
    return trend


def _main_jumps(trend: Trend, points: Sequence[HistoryPoint]) -> list[HistoryStep]:
    """Return the one clear change between two runs that explains most of a drift, if any."""
    if len(points) <= 3:  # One of two changes is always the larger half.
        return []
    jumps = [
        HistoryStep(after.version, before.value, after.value)
        for before, after in pairwise(points)
        if differ_by(before, after, _JUMP_SCORE)
    ]
    main_step = replace(trend, steps=proven_steps(jumps, points, trend.bounds)).main_step
    return [main_step] if main_step else []


def _distinct(runs: Mapping[int, Elections]) -> dict[int, Elections]:
    """Leave out the runs that repeat their predecessor, because they add no evidence."""
    distinct = {min(runs): runs[min(runs)]}
    for before, after in pairwise(runs):
        if not np.array_equal(runs[before].sample.by_trial, runs[after].sample.by_trial):
            distinct[after] = runs[after]
    return distinct


def _without(runs: Mapping[int, Elections], versions: Sequence[int]) -> dict[int, Elections]:
    return {version: run for version, run in runs.items() if version not in versions}


def _depends_on_times(metric: str) -> bool:
    """Return whether a slow run affects this metric, which is true of times and deadlines."""
    named = Metric.of(metric)
    return named.is_time or named.over_ms is not None


def _levels_differ(points: Sequence[HistoryPoint], steps: Sequence[int], step: int) -> bool:
    """Return whether the levels on the two sides of one of the steps clearly differ.

    More failures do not always move a mean, because they may replace the slowest times.
    """
    positions = np.searchsorted([point.version for point in points], steps)
    values = np.split(np.array([point.value for point in points]), positions)
    variances = np.split(implied_variances(points), positions)
    before = steps.index(step)
    after = before + 1
    if not (values[before].size and values[after].size):
        return False
    variance = sum(variances[side].mean() / variances[side].size for side in (before, after))
    return bool(abs(values[after].mean() - values[before].mean()) > Z * np.sqrt(variance))


def _with_limit(run: Elections, metric: str, limit_ms: float) -> Elections:
    sample = replace(run.sample, limit=limit_ms)
    return run._replace(sample=sample, columns={further_column(metric): sample})


def _estimate(metric: str, side: Elections) -> Estimate:
    if not side.lists_times or not side.sample.seen:
        return side.estimate(metric)
    return election_estimate(metric.replace(".mean", ".restricted_mean"), side.sample_of(metric))


def _steps(points: Sequence[HistoryPoint], versions: Sequence[int]) -> list[HistoryStep]:
    positions = np.searchsorted([point.version for point in points], versions)
    parts = np.split(np.array([point.value for point in points]), positions)
    return [
        HistoryStep(version, float(before.mean()), float(after.mean()))
        for version, (before, after) in zip(versions, pairwise(parts), strict=True)
        if before.size and after.size
    ]


def _censoring_steps(
    points: Sequence[HistoryPoint], bounds: Sequence[HistoryPoint]
) -> Iterator[int]:
    """Yield the versions at which a metric's whole interval becomes censored, or recovers."""
    for before, after in pairwise(points):
        for observed, censored in (before, after), (after, before):
            if (
                observed.ends[1] is not None
                and censored in bounds
                and censored.ends[0] == censored.value
            ):
                yield after.version


def _is_drift(points: Sequence[HistoryPoint], steps: Sequence[int], free_steps: int) -> bool:
    versions, values = np.array([point[:2] for point in points], dtype=np.float64).T
    places = np.unique(np.searchsorted(versions, steps)).tolist()
    positions = [i for i in places if 0 < i < len(points)]
    return fits_a_drift(values, implied_variances(points), positions, free_steps)
