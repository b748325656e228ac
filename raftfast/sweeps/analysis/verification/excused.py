"""Keeps the faults that no timeout survives from leaving a sweep without an answer.

If these faults put every configuration above the limit, a second search leaves them out. Its rates
are *counted* against the limit, but reports and exports show the *total* rates.
"""

import math
from collections.abc import Mapping, Sequence
from copy import deepcopy
from dataclasses import replace

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.runs.long_run.events import is_replaceable, is_unsurvivable
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.faults import Faults
from raftfast.scenarios.schema import Event
from raftfast.sweeps.analysis.decision.limits import CellEstimate, Estimates, Limit
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.readings import Readings
from raftfast.sweeps.cluster_runs import Task, measuring
from raftfast.sweeps.measurements import Measurements
from raftfast.sweeps.point_judge import PointJudge
from raftfast.sweeps.specs.spec import Spec
from .clusters import points_faults
from .knowledge import Knowledge
from .setup import Setup


def excusable_events(spec: Spec, setup: Setup, faults: Faults | None) -> list[Event]:
    points = setup.grid.points.max(axis=0).tolist()
    events = [event for _, own in points_faults(spec, points) for event in own]
    if faults and faults.pauses:  # The given stalls have replaced the scenario's.
        events = [event for event in events if not is_replaceable(event)]
    return [event for event in events if is_unsurvivable(event, setup.dominance.longest_ms)]


def collapses(setup: Setup, row: int, measurements: Measurements) -> bool:
    """Return whether a configuration mostly has no leader. Such faults are never excused."""
    points = setup.grid.points[row, setup.clusters.with_faults].tolist()
    return any(measurements.results([Task(PointJudge.leader_problem, point) for point in points]))


def judged_by_stored(readings: Readings, points: Ints, counted: Mapping[int, float]) -> Readings:
    """Apply the limit to the counted rates that a sweep has stored, for lack of its code."""
    rates = [counted.get(point, math.inf) for point in points.ravel().tolist()]
    limits = []
    for limit in readings.limits:
        is_met = limit.is_met
        if limit.constraint.column == NEEDLESS and limit.is_upper:
            is_met = is_met | np.reshape(limit.constraint.holds(rates), points.shape)
        limits.append(replace(limit, is_met=is_met))
    return readings._replace(limits=limits)


def total_rates(known: Knowledge, measurements: Measurements) -> Estimates:
    """Return the rates with all faults, for the cells whose counted rates a search has measured."""
    totals = deepcopy(known.samples.figures[NEEDLESS])
    cells = [(row, column) for row, column in np.argwhere(~np.isnan(totals.value)).tolist()]
    points = known.setup.grid.points
    efforts = (Effort(max(known.samples.effort(cell), Effort.COUNT)) for cell in cells)
    tasks = [measuring(int(points[cell]), one) for cell, one in zip(cells, efforts, strict=True)]
    for cell, total in zip(cells, measurements.results(tasks), strict=True):
        rate = total.rate
        if not total.flaw and rate.value > totals.value[cell]:
            totals.set(cell, CellEstimate(rate.value, rate.low, rate.high))
    return totals


def showing_totals(limits: Sequence[Limit], totals: Estimates) -> list[Limit]:
    """Let the limits on the rate show the total rates, but keep their verdicts."""
    shown = list(limits)
    is_measured = ~np.isnan(totals.value)
    for place, limit in enumerate(limits):
        if limit.constraint.column == NEEDLESS:
            estimates = Estimates(*np.where(is_measured, totals, limit.estimates))
            shown[place] = replace(limit, estimates=estimates)
    return shown
