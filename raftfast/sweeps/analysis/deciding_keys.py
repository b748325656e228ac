"""Finds the keys that hardly change a metric, but decide whether a configuration is stable."""

import random
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.runs.long_run.limit import NEEDLESS_MAX
from raftfast.sweeps.cluster_runs import measuring
from raftfast.sweeps.columns import SweepColumns, running_clusters
from raftfast.sweeps.specs.spec import grid_of
from raftfast.sweeps.sweep_clusters import CLUSTERS
from .decision.cells import is_from_stalls
from .decision.limits import Estimates
from .importance import Importance
from .needless_limit import NEEDLESS
from .selection import GridColumn

_SAMPLED = 100
"""If the corners of a grid and this many other points are stable, the others are not measured."""


def heeding_stability(
    result: SweepColumns, importance: Importance, where: Sequence[str]
) -> Importance:
    """Call no key negligible if changing only that key makes a stable point clearly unstable."""
    if not any(effect.negligible for effect in importance.effects):
        return importance
    axes = [axis for axis in result.spec.parts.axes if len(axis) > 1]
    shape = [len(axis) for axis in axes]
    points = GridColumn.read(result, importance.by, where=where).point[: grid_of(result.spec).total]
    rates = _rates(result, importance.by, points.reshape(shape))
    unstable_lows = np.where(rates.value > NEEDLESS_MAX, rates.low, -np.inf)
    stable_highs = np.where(rates.value <= NEEDLESS_MAX, rates.high, np.inf)
    deciding: set[str] = set()
    for number, axis in enumerate(axes):
        if (unstable_lows.max(axis=number) > stable_highs.min(axis=number)).any():
            deciding.update(axis.keys)
    effects = [
        replace(effect, negligible=False, decides_stability=True)
        if effect.negligible and not deciding.isdisjoint(effect.keys)
        else effect
        for effect in importance.effects
    ]
    return replace(importance, effects=effects)


def _rates(result: SweepColumns, by: str, points: Ints) -> Estimates:
    """Return the needless elections of a grid's points. They are nan unless they were measured."""
    if is_from_stalls(by) or result.table.stalls.is_final:  # The file has them already.
        column = GridColumn.read(result, NEEDLESS)
        stored = (column.value, column.low, column.high)
        grids = (numbers[: points.size].reshape(points.shape) for numbers in stored)
        return Estimates(*(np.where(points >= 0, grid, np.nan) for grid in grids))
    present = points[points >= 0].tolist()
    corners = points[np.ix_(*([0, -1] for _ in points.shape))]
    sample = random.Random(0).sample(present, min(len(present), _SAMPLED))
    measured = _measured(result, [*corners[corners >= 0].tolist(), *sample])
    if any(value > NEEDLESS_MAX for value, _, _ in measured.values()):
        measured = _measured(result, present)
    unknown = np.full(3, np.nan)
    numbers = np.array([measured.get(point, unknown) for point in points.ravel().tolist()])
    return Estimates(*numbers.T.reshape(3, *points.shape))


def _measured(result: SweepColumns, points: Sequence[int]) -> dict[int, Floats]:
    """Return the rate of each point, with its interval. It is infinite if no leader lasts."""
    tasks = [measuring(point, Effort.GLANCE) for point in dict.fromkeys(points)]
    clusters = running_clusters(result)
    measurements = clusters.measurements
    total = len(tasks)
    with clusters.progress(total, CLUSTERS) as progress, measurements.session(progress, total):
        evidence = measurements.results(tasks)
    return {
        task.point: _rate_and_ends(one)
        for task, one in zip(tasks, evidence, strict=True)
        if not one.error
    }


def _rate_and_ends(evidence: Evidence) -> Floats:
    if not evidence.replaces_leader:
        return np.full(3, np.inf)
    rate = evidence.rate
    return np.array([rate.value, rate.low, rate.high])
