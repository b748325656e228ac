"""Keeps the faults that no timeout survives from leaving a sweep without an answer.

If these faults put every configuration above the limit, a second search leaves them out. Its rates
are *counted* against the limit, but reports and exports show the *total* rates.
"""

import math
from collections.abc import Mapping

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.runs.long_run.events import is_stall, is_unsurvivable
from raftfast.runs.long_run.faults import Faults
from raftfast.scenarios.schema import Event
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.readings import Readings
from raftfast.sweeps.cluster_runs import Task, measuring
from raftfast.sweeps.point_judge import PointJudge, Stage
from raftfast.sweeps.specs.spec import Spec
from .clusters import points_faults
from .knowledge import RATE, Knowledge, Setup
from .measurements import Measurements


def excusable_events(spec: Spec, setup: Setup, faults: Faults | None) -> list[Event]:
    points = setup.grid.points.max(axis=0).tolist()
    events = [event for _, own in points_faults(spec, points) for event in own]
    if faults and faults.pauses:  # The given stalls have replaced the scenario's.
        events = [event for event in events if not is_stall(event)]
    return [event for event in events if is_unsurvivable(event, setup.dominance.longest_ms)]


def collapses(setup: Setup, row: int, measurements: Measurements) -> bool:
    """Return whether a configuration mostly has no leader. Such faults are never excused."""
    points = setup.grid.points[row, setup.clusters.with_faults].tolist()
    return any(measurements.results([Task(PointJudge.leader_problem, point) for point in points]))


def judge_by_stored(readings: Readings, points: Ints, counted: Mapping[int, float]) -> None:
    """Apply the limit to the counted rates that a sweep has stored, for lack of its code."""
    rates = [counted.get(point, math.inf) for point in points.ravel().tolist()]
    for limit in readings.limits:
        if limit.constraint.column == NEEDLESS and limit.is_upper:
            limit.is_met[:] |= np.reshape(limit.constraint.holds(rates), points.shape)


def show_totals(known: Knowledge, measurements: Measurements) -> Floats:
    """Replace the counted rates of a finished search by the totals. Return the counted rates."""
    counted = known.values[..., RATE].copy()
    cells = [(row, column) for row, column in np.argwhere(~np.isnan(counted)).tolist()]
    points = known.setup.grid.points
    stages = [Stage(max(known.stage(cell), Stage.COUNTED)) for cell in cells]
    tasks = [measuring(int(points[cell]), stage) for cell, stage in zip(cells, stages, strict=True)]
    for cell, total in zip(cells, measurements.results(tasks), strict=True):
        if not total.flaw and total.rate.value > counted[cell]:
            known.show_rate(cell, total.rate[:3])
    return counted
