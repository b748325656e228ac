"""Reads what the results file holds about a question, in a table of configurations and conditions.

A *configuration* combines the keys that a user can choose, and a *condition* combines the others,
such as the fault. A *point* is one configuration in one condition. A *censored* trial has reached
its time limit. The *stall metrics* come from running clusters, which are measured later.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.errors import InputError
from raftfast.runs.margins import shortest_used_ms
from raftfast.scenarios.diagnostics.running_cluster import NOT_MEASURED, has_long_run
from raftfast.scenarios.variations.shared_faults import has_lasting_fault
from raftfast.statistics.histograms.rows import METRICS
from raftfast.statistics.metric import RATE, Metric
from raftfast.sweeps.columns import SweepColumns, running_clusters
from raftfast.sweeps.filters import Condition
from raftfast.sweeps.specs.axes import BASE_KEYS
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.meta_table import STALL_METRICS
from raftfast.sweeps.storage.point_table import DERIVED, NAME, ROUGH
from .decision.cells import (
    CENSORED,
    CENSORED_MAX,
    Cells,
    State,
    is_from_stalls,
    is_time,
    wanted_points,
)
from .decision.configurations import ABSENT, arrange_grid, condition_keys, has_mixed_sample
from .decision.limits import Estimates, Limit
from .needless_limit import default_constraints
from .selection import default_sort_column, swept_key

_FLOOR_FRACTION = 0.1
"""A time counts as at least this fraction of the shortest timeout, as some faults take 0 ms."""


class NoSettingsError(InputError):
    """There are no configurations to compare. The error has a `key` if an argument is to blame."""


class LeftOut(NamedTuple):
    """A condition without any result. `state` gives the reason at its `point`."""

    point: int
    state: State


class Question:
    """The arguments of `recommend`, with their defaults and the full names of the columns."""

    def __init__(
        self,
        result: SweepColumns,
        by: str | None,
        where: Sequence[str],
        over: Sequence[str] | None,
        largest: bool | None,
    ) -> None:
        self.is_default = not (by or where or largest) and over is None
        self.by = result.sort_column(by or default_metric(result))
        self.largest = Metric.of(self.by).is_better_if_larger if largest is None else largest
        _check_metric(self.by, largest=self.largest)
        self.conditions = _conditions(result, over)
        self.choices = [key for key in result.spec.keys if key not in self.conditions]
        self.where = where
        self.filters, self.constraints = _filters_and_constraints(result, self.by, where)
        self.columns = [self.by, *(constraint.column for constraint in self.constraints)]
        # If the user asks about censored trials, that request replaces the default maximum.
        asks_about_censored = CENSORED in self.columns or "censored" in self.columns
        self.censored_max = 1.0 if asks_about_censored else CENSORED_MAX


class PointGrid(NamedTuple):
    """The points under consideration: a row for each configuration, a column for each condition.

    Attributes:
        points: The index of each point in the sweep, or ABSENT if it is missing or filtered out.
        strays: The extra points that the sweep file lists one by one, and that are left out because
            their condition lacks some configurations.
        is_safe: Whether each configuration is free of safety violations.
        left_out: The conditions in which no configuration has a result.
    """

    points: Ints
    strays: Sequence[int]
    is_safe: Bools
    left_out: list[LeftOut]
    is_unfinished: bool

    @property
    def has_several_conditions(self) -> bool:
        _, conditions = self.points.shape
        return bool(conditions > 1)


class Readings(NamedTuple):
    """What the results file holds about a grid. The arrays have the shape of the grid.

    Attributes:
        states: Whether each value is KNOWN, has too many CENSORED trials, or why it is missing.
        estimates: The values of the question's metric.
        limits: The question's constraints, with their estimates.
        censored: The fraction of each point's trials that reached the time limit.
        is_bound: Whether censored trials make each value of the metric a lower bound.
        slowest_ms: The time of each point's slowest trial, or nan.
        floors_ms: The minimum time in each condition, or 0. Shorter times count as this minimum.
    """

    states: Ints
    estimates: Estimates
    limits: list[Limit]
    censored: Floats
    is_bound: Bools
    slowest_ms: Floats
    trials: Floats
    floors_ms: Floats


def read_grid(result: SweepColumns, question: Question, among: Ints | None = None) -> PointGrid:
    """Arrange the points that meet the filters, and that are `among` those of a group.

    Raises NoSettingsError if none is usable.
    """
    # Load the columns of all later stages in one pass over the file.
    columns = [name for name in question.columns if not is_from_stalls(name)]
    intervals = [end for name in columns for end in result.interval_of(name)]
    filtered = [key_filter.column for key_filter in question.filters]
    result.table.columns(["point", *columns], also=intervals + filtered)

    is_wanted = wanted_points(result, question.filters)
    considered = np.flatnonzero(is_wanted) if among is None else among[is_wanted[among]]
    points, strays = arrange_grid(result.spec, question.conditions, considered)
    if points.size and _lacks_long_run(result, points).any(axis=1).all():
        # A report prints the reason that the file has stored.
        has_reason = bool(result.table.stalls.first_problem())
        raise NoSettingsError("none was measured" if has_reason else NOT_MEASURED)
    grid = _usable_grid(result, question, points, strays)
    if not grid.points.size:
        wanted = [key_filter.text for key_filter in question.filters]
        wanted.append(f"a value of {question.by}")
        raise NoSettingsError(f"no finished point has {' and '.join(wanted)}")
    return grid


def read_results(result: SweepColumns, question: Question, points: Ints) -> Readings:
    cells = Cells(result, points, question.censored_max)
    limits = [cells.limit(constraint) for constraint in question.constraints]
    states = cells.states(question.by)
    is_unmeasured = _lacks_long_run(result, points)
    states[is_unmeasured] = State.NO_LONG_RUN
    for limit in limits:  # An earlier release may have stored wrong values for these points.
        limit.estimates.value[is_unmeasured] = np.nan
    estimates = cells.estimates(question.by)
    estimates.value[~_has_results(states) | (cells.censored == 1)] = np.nan
    floors_ms = np.zeros(points.shape[1])
    if is_time(question.by):
        runnable = running_clusters(result).spec
        floors_ms = _time_floors_ms(runnable, points, states, estimates)
    return Readings(
        states=states,
        estimates=estimates,
        limits=limits,
        censored=cells.censored,
        is_bound=cells.is_bound(question.by),
        slowest_ms=cells.slowest_ms(question.by),
        trials=cells.of(result["trials"], missing=0),
        floors_ms=floors_ms,
    )


def _has_results(states: Ints) -> Bools:
    """Return whether the trials of each point measured the metric, even if many were censored."""
    return states <= State.CENSORED  # Only KNOWN precedes CENSORED.


def _lacks_long_run(result: SweepColumns, points: Ints) -> Bools:
    """Return whether each point needs a running cluster that cannot be measured.

    A running cluster is needed for stall metrics, and to choose among several configurations.
    """
    spec = result.spec
    lacks = np.zeros(points.shape, dtype=bool)
    is_needed = len(points) > 1 or result.faults is not None
    # Only the failure detector "aten" can be unmeasurable. Rule it out first, because reading all
    # timeouts would take seconds in a large sweep. BASE_KEYS select a preset or a file, which may
    # set the detector too.
    may_vary_detector = any(key in spec.keys for key in ("timeouts.detector", *BASE_KEYS))
    if is_needed and (may_vary_detector or spec.table("timeouts", 0).detector == "aten"):
        is_point = points != ABSENT
        tables = (spec.table("timeouts", point) for point in points[is_point].tolist())
        lacks[is_point] = [not has_long_run(timeouts) for timeouts in tables]
    return lacks


def _conditions(result: SweepColumns, over: Sequence[str] | None) -> list[str]:
    if over is not None:
        over = [swept_key(result, key, "over") for key in over]
    if has_mixed_sample(result.spec, over):
        # With both drawn at random, no configuration occurs in a second condition.
        raise NoSettingsError("the sample draws choices and conditions together")
    return condition_keys(result.spec, over)


def _usable_grid(
    result: SweepColumns, question: Question, points: Ints, strays: Sequence[int]
) -> PointGrid:
    """Leave out the conditions in which no configuration ever elected a leader."""
    cells = Cells(result, points, question.censored_max)
    states = cells.states(question.by)
    has_leader = _has_results(states) & (cells.censored < 1)
    is_usable = has_leader.any(axis=0)
    if len(points) == 1 and not is_from_stalls(question.by):
        # The report then states the range of the known values.
        is_usable &= ~np.isnan(cells.estimates(question.by).value[0])
    # The maximum is one of the condition's points, because ABSENT is -1. The lowest state is
    # reported, so a point with a result takes precedence over those without one.
    left_out = [
        LeftOut(int(points[:, column].max()), State(int(states[:, column].min())))
        for column in np.flatnonzero(~is_usable)
    ]
    # A violation counts even in a condition that is left out.
    is_safe = (cells.of(result["violations"], missing=0) == 0).all(axis=1)
    has_usable_point = (points[:, is_usable] != ABSENT).any(axis=1)
    return PointGrid(
        points=points[np.ix_(has_usable_point, is_usable)],
        strays=strays,
        is_safe=is_safe[has_usable_point],
        left_out=left_out,
        is_unfinished=bool((states == State.UNFINISHED).any()),
    )


def _time_floors_ms(spec: Spec, points: Ints, states: Ints, times_ms: Estimates) -> Floats:
    """Return the floor on the times of each condition, or 0 if no time falls below it."""
    shortest_ms: dict[object, float] = {}

    def floor_ms(point: int) -> float:
        timeouts = spec.table("timeouts", point)
        if timeouts not in shortest_ms:
            shortest_ms[timeouts] = shortest_used_ms(spec.simulated(point))
        if timeouts.first_ms and spec.table("scenario", point).kind == "cold-start":
            first_low_ms = timeouts.first_ms[0] * (timeouts.scale or 1)
            return _FLOOR_FRACTION * min(first_low_ms, shortest_ms[timeouts])
        return _FLOOR_FRACTION * shortest_ms[timeouts]

    floors_ms = np.zeros(points.shape[1])
    for column, condition_ms in enumerate(times_ms.value.T):
        measured = np.flatnonzero(~np.isnan(condition_ms))
        shortest_ms.clear()  # A strategy may choose other timeouts in another condition.
        if not measured.size:
            continue
        fastest = measured[condition_ms[measured].argmin()]
        # The condition's floor is at most the fastest point's floor. Test that point first, because
        # reading all timeouts would take seconds in a large sweep.
        if condition_ms[fastest] < floor_ms(int(points[fastest, column])):
            simulated = points[_has_results(states[:, column]), column]
            floors_ms[column] = min(map(floor_ms, simulated.tolist()))
    return floors_ms


def default_metric(result: SweepColumns) -> str:
    faults = result.faults
    if faults is None or not faults.leads:
        return default_sort_column(result)
    # The stall metrics ignore faults. Trials of a fixed duration suggest fault events, unless the
    # scenario's events are the stalls themselves.
    are_events_the_stalls = faults.pauses is None
    has_fixed_duration = result.main_time == "unavailable_ms"
    has_events = has_fixed_duration and not are_events_the_stalls
    # The key "under" selects a built-in fault, such as rolling-restart. The clients' writes are no
    # fault, and the running cluster includes them.
    keys = set(result.keys_swept) - {"scenario.writes_per_s"}
    varies_fault = any(key == "under" or key.startswith("scenario.") for key in keys)
    if has_events or varies_fault or any(map(has_lasting_fault, result.spec.kinds)):
        return default_sort_column(result)
    return "failover_tail_ms"


def _check_metric(by: str, *, largest: bool) -> None:
    if Metric.of(by).column not in (*METRICS, RATE, *STALL_METRICS):
        raise NoSettingsError(f"value {by}: must be a metric, such as p99", key="metric")
    if largest and is_time(by):
        raise NoSettingsError("cannot be used with a time metric", key="largest")


def _filters_and_constraints(
    result: SweepColumns, by: str, where: Sequence[str]
) -> tuple[list[Condition], list[Condition]]:
    """Split `where` into filters, which select points, and constraints on their results."""
    filter_columns = (*result.keys_swept, *DERIVED, "point", "digest", NAME, ROUGH)
    filters = []
    constraints = []
    for comparison in result.conditions(where):
        if comparison.column in filter_columns:
            filters.append(comparison)
        else:
            constraints.append(comparison)
    columns = [by, *(constraint.column for constraint in constraints)]
    constraints += result.conditions(default_constraints(result, columns))
    return filters, constraints
