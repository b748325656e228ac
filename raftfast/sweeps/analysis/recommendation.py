"""Recommends one setting of a sweep. This module reads the results, and `regret` decides."""

from __future__ import annotations

import math
import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from ..._util.array_types import Bools, Ints
from ..._util.displayed import Displayed
from ...errors import InputError
from ...scenarios.faults import has_lasting_fault
from ...scenarios.range_parts import RANGES
from ...statistics.histograms.rows import METRICS
from ...statistics.intervals import trials_for
from ...statistics.metric import RATE, Metric
from ..columns import SweepColumns
from ..conditions import Condition
from ..specs.axes import are_numbers
from ..specs.spec import Spec
from ..storage.meta_table import FIGURES
from ..storage.point_table import DERIVED, NAME
from .best_points import swept_key, usual_metric
from .cells import NEEDLESS, Cells, State, is_from_stalls, is_time, of_mildest_fault, wanted_points
from .regret import Decision, Estimates, Limit, decide
from .settings import ABSENT, arranged, condition_keys, has_mixed_sample

_DEFAULT_LIMIT = f"{NEEDLESS}<=1"  # `rank` and `tune` have the same default.

_TIMEOUTS_COMPARED = 50
_TRIALS_FACTOR_MAX = 100
_TRIALS_FACTOR_UNKNOWN = 10
_TRIALS_RESERVE = 2  # With just enough trials, a doubt would remain in half of all cases.


class NoSettingsError(InputError):
    """The results have no settings to compare. The error has a `key` if an argument is to blame."""


@dataclass(frozen=True)
class NoRecommendation:
    """The result of `SweepResult.recommend` if there are no settings to compare."""

    reason: str
    setting: None = None

    def __str__(self) -> str:
        return f"No setting is recommended, because {self.reason}."

    def rows(self) -> list[dict[str, Any]]:
        return []


class LeftOut(NamedTuple):
    """A condition in which no setting has a value. `state` gives the reason at its `point`."""

    point: int
    state: State


@dataclass(frozen=True, repr=False, eq=False)
class SweepRecommendation(Displayed):
    """The result of `SweepResult.recommend`. It prints as the answer of `raftfast sweep`.

    Its arrays have a row for each setting and a column for each condition.

    Attributes:
        by: The metric that the settings are judged by.
        largest: Whether large values of the metric are best.
        where: The filters and limits, as they were given.
        filters: The parts of `where` that select points.
        choices: The keys of a setting.
        conditions: The keys of a condition.
        points: The number of each point, or -1 if the sweep has no such point.
        states: Whether each point has a value of the metric, or else why it has none.
        estimates: The values of the metric, with their intervals.
        limits: The limits, with the figures that they apply to.
        is_safe: Whether each setting is free of safety violations.
        decision: The order of the settings, and the reasons to doubt it.
        left_out: The conditions in which no setting has a value.
        strays: The [[point]] tables in conditions that the grid does not have.
        trials: The largest number of trials among the points of the first setting.
        stalls: The stalls and crashes of the sweep, or None.
        has_outdated_stalls: Whether an earlier release simulated stalls together with a fault.
    """

    _ATTRIBUTES = "setting, rows()"

    result: SweepColumns
    by: str
    largest: bool
    where: Sequence[str]
    filters: Sequence[Condition]
    choices: Sequence[str]
    conditions: Sequence[str]
    points: Ints
    states: Ints
    estimates: Estimates
    limits: Sequence[Limit]
    is_safe: Bools
    decision: Decision
    left_out: Sequence[LeftOut] = ()
    strays: Sequence[int] = ()
    trials: int = 0
    stalls: Mapping[str, Any] | None = None
    has_outdated_stalls: bool = False

    def __repr__(self) -> str:
        return f"<SweepRecommendation {self.setting}>"

    @property
    def spec(self) -> Spec:
        return self.result.spec

    @property
    def columns(self) -> list[str]:
        """The metric, and the columns of the limits."""
        return list(dict.fromkeys([self.by, *(limit.rule.column for limit in self.limits)]))

    @property
    def has_choice(self) -> bool:
        """Whether there are several settings."""
        return len(self.points) > 1

    @property
    def winner(self) -> int | None:
        """The row of the recommended setting."""
        return self.decision.winner if self.has_choice else None

    @property
    def setting(self) -> dict[str, Any] | None:
        """The recommended value of each choice. None if no setting qualifies, or if none varies."""
        return None if self.winner is None else self.setting_at(self.winner)

    def setting_at(self, row: int) -> dict[str, Any]:
        values = self.spec.effective_values(self.point_of(row))
        return {key: values[key] for key in self.choices}

    def condition_at(self, column: int) -> dict[str, Any]:
        return self.condition_of(int(self.points[:, column].max()))

    def condition_of(self, point: int) -> dict[str, Any]:
        values = self.spec.effective_values(point)
        return {key: values[key] for key in self.conditions}

    def point_of(self, row: int) -> int:
        """Return the first point of a setting."""
        points = self.points[row]
        return int(points[points != ABSENT].min())

    def worst_condition(self, row: int) -> int:
        """Return the condition in which a setting has its worst value, or an unknown value."""
        values = self.estimates.value[row]
        return int(values.argmin() if self.largest else values.argmax())

    def regret(self, row: int) -> float:
        """Return a setting's worst regret: a share for times, and otherwise a difference."""
        regret = float(self.decision.regrets[row].max())
        return math.expm1(regret) if is_time(self.by) else regret

    def rows(self, count: int | None = None) -> list[dict[str, Any]]:
        """Return a dict for each of the first `count` settings, or for all, best first.

        Each has the choices, "recommended", "qualifies", "tied" and "regret". The metric, with its
        interval, and the column of each limit follow, each in the setting's worst condition.
        "worst_point" is the number of the point with the worst value of the metric.
        """
        tied = set(self.decision.tied)
        rows = []
        for row in self.decision.order[:count].tolist():
            qualifies = bool(self.decision.qualifies[row])
            worst = self.worst_condition(row)
            cells = self.setting_at(row)
            cells["recommended"] = row == self.winner
            cells["qualifies"] = qualifies
            cells["tied"] = row in tied
            cells["regret"] = self.regret(row) if qualifies else None
            for end, figures in zip(("", ".low", ".high"), self.estimates, strict=True):
                if not end or self.result.interval_of(self.by):
                    cells[f"{self.by}{end}"] = _known(figures[row, worst])
            for limit in self.limits:
                value = limit.estimates.value[row, limit.worst(row)]
                cells.setdefault(limit.rule.column, _known(value))
            point = int(self.points[row, worst])
            cells["worst_point"] = None if point == ABSENT else point
            rows.append(cells)
        return rows

    @cached_property
    def edges(self) -> dict[str, str]:
        """The choices in which the winner has the "smallest" or the "largest" of all values."""
        setting = self.setting
        if setting is None:
            return {}
        edges = {}
        for key, values in self._tried().items():
            # One of two values is always at an edge, which says little if other choices vary.
            if len(values) < (2 if len(self.choices) == 1 else 3):
                continue
            own = tuple(setting[key]) if isinstance(setting[key], list) else setting[key]
            if own == min(values) and own != 0:
                edges[key] = "smallest"
            elif own == max(values):
                edges[key] = "largest"
        return edges

    def _tried(self) -> dict[str, set[Any]]:
        """Return the values of each choice that is a number or a range."""
        tried: dict[str, list[Any]] = {key: [] for key in self.choices}
        for axis in self.spec.parts.axes:
            for key, column in zip(axis.keys, axis.columns, strict=True):
                tried.get(key, []).extend(column)
        for point in range(self.spec.size - len(self.spec.parts.points), self.spec.size):
            for key, value in self.spec.effective_values(point).items():
                tried.get(key, []).append(value)
        ordered = {}
        for key, values in tried.items():
            if are_numbers(values):
                ordered[key] = set(values)
            elif key in RANGES and all(isinstance(value, list | tuple) for value in values):
                ordered[key] = set(map(tuple, values))
        return ordered

    @cached_property
    def ignores_needless_elections(self) -> bool:
        """Whether the settings differ in their timeouts, and no stalls count against short ones."""
        if self.winner is None or self.stalls is not None:
            return False
        points = self.points[self.states[:, 0] <= State.CENSORED, 0].tolist()
        some = random.Random(0).sample(points, min(len(points), _TIMEOUTS_COMPARED))
        compared = [*some, points[0], points[-1], int(self.points[self.winner, 0])]
        return len({self.spec.table("timeouts", point).scaled_ms[0] for point in compared}) > 1

    @cached_property
    def unsettled(self) -> dict[str, float]:
        """The columns behind a doubt, each with the factor by which its intervals must shrink."""
        decision = self.decision
        doubts = {self.by: decision.tie_narrowing}
        for call in filter(None, (decision.lucky, decision.unlucky)):
            column = self.limits[call.limit].rule.column
            doubts[column] = max(call.narrowing, doubts.get(column, 0))
        return {column: factor for column, factor in doubts.items() if factor > 1}

    @cached_property
    def trials_to_settle(self) -> int | None:
        """The trials per point that would probably settle the doubts, if trials can settle any."""
        needed = [
            _trials_for_narrowing(column, narrowing, self.trials)
            for column, narrowing in self.unsettled.items()
            if not is_from_stalls(column)
        ]
        if not needed:
            return None
        trials = _round_up(max(needed))
        if self.spec.adaptive is not None:
            trials = min(trials, self.spec.adaptive.max_trials)
        return trials if trials > self.trials else None


def _known(value: float) -> float | None:
    return None if math.isnan(value) else float(value)


def _trials_for_narrowing(column: str, narrowing: float, trials: int) -> float:
    """Return the trials that narrow an interval by a factor, or that close its open end."""
    if math.isfinite(narrowing):
        return trials * min(_TRIALS_RESERVE * narrowing**2, _TRIALS_FACTOR_MAX)
    quantile = Metric.of(column).quantile
    return max(_TRIALS_FACTOR_UNKNOWN * trials, trials_for(quantile) if quantile else 0)


def _round_up(trials: float) -> int:
    """Round up to one significant digit."""
    step: int = 10 ** math.floor(math.log10(trials))
    return math.ceil(trials / step) * step


def recommend(
    result: SweepColumns,
    by: str | None = None,
    *,
    where: Sequence[str] = (),
    over: Sequence[str] | None = None,
    largest: bool | None = None,
) -> SweepRecommendation:
    """Judge the settings of a sweep, as `SweepResult.recommend` describes.

    Raises NoSettingsError if there is nothing to judge, and InputError for an invalid argument.
    """
    spec = result.spec
    by = result.sort_column(by or _default_metric(result))
    if largest is None:
        largest = Metric.of(by).is_better_if_larger
    _check_metric(by, largest=largest)
    if over is not None:
        over = [swept_key(result, key, "over") for key in over]
    if has_mixed_sample(spec, over):
        raise NoSettingsError("the sample draws choices and conditions together")
    conditions = condition_keys(spec, over)
    filters, rules = _filters_and_limits(result, by, where)

    with result.unchanging():
        names = [by, *(rule.column for rule in rules)]
        ends = [end for name in names for end in result.interval_of(name)]
        result.table.columns(names, also=[*ends, *(rule.column for rule in filters)])
        points, strays = arranged(spec, conditions, wanted_points(result, filters))
        states = Cells(result, points).states(by)
        has_values = (states == State.KNOWN).any(axis=0)
        if not has_values.any():
            wanted = [*(rule.text for rule in filters), f"a value of {by}"]
            raise NoSettingsError(f"no finished point has {' and '.join(wanted)}")
        left_out = [
            LeftOut(int(points[:, column].max()), State(states[:, column].min()))
            for column in np.flatnonzero(~has_values)
        ]
        # A violation counts even in a condition that is left out.
        is_safe = (Cells(result, points).of(result["violations"], 0) == 0).all(axis=1)
        is_tried = (points[:, has_values] != ABSENT).any(axis=1)
        kept = np.ix_(is_tried, has_values)
        points = points[kept]
        states = states[kept]
        is_safe = is_safe[is_tried]

        cells = Cells(result, points)
        is_outdated = bool(result.table.outdated_figures())
        stall_cells = of_mildest_fault(result, points, conditions) if is_outdated else cells
        sources = {name: stall_cells if is_from_stalls(name) else cells for name in names}
        limits = [sources[rule.column].limit(rule) for rule in rules]
        estimates = sources[by].estimates(by)
        estimates.value[states != State.KNOWN] = np.nan
        trials = cells.of(result["trials"], 0)
        stalls = result._store.meta.stalls()

    decision = decide(estimates, limits, is_safe, is_time=is_time(by), largest=largest)
    return SweepRecommendation(
        result,
        by,
        largest,
        [where] if isinstance(where, str) else list(where),
        filters,
        [key for key in spec.keys if key not in conditions],
        conditions,
        points,
        states,
        estimates,
        limits,
        is_safe,
        decision,
        left_out,
        strays,
        int(trials[decision.order[0]].max()),
        stalls,
        is_outdated,
    )


def _default_metric(result: SweepColumns) -> str:
    """Return the failover that `rank` judges by, unless the trials face more than a crash."""
    stalls = result._store.meta.stalls()
    if stalls is None:
        return usual_metric(result)
    # The figures of stalls know nothing of faults. The events of "own" stalls are no such fault.
    has_events = result.main_time == "unavailable_ms" and stalls["for_ms"] is not None
    varies_fault = any(key == "under" or key.startswith("scenario.") for key in result.keys_swept)
    if has_events or varies_fault or any(map(has_lasting_fault, result.spec.kinds)):
        return usual_metric(result)
    return "failover_tail_ms"


def _check_metric(by: str, *, largest: bool) -> None:
    if Metric.of(by).column not in (*METRICS, RATE, *FIGURES):
        raise NoSettingsError(f"value {by}: must be a metric, such as p99", key="metric")
    if largest and is_time(by):
        raise NoSettingsError("cannot choose a setting by its longest time", key="largest")


def _filters_and_limits(
    result: SweepColumns, by: str, where: Sequence[str]
) -> tuple[list[Condition], list[Condition]]:
    """Divide `where` into conditions that select points, and limits on their results."""
    selecting = (*result.keys_swept, *DERIVED, "point", "digest", NAME)
    asked = result.conditions(where)
    filters = [rule for rule in asked if rule.column in selecting]
    limits = [rule for rule in asked if rule.column not in selecting]
    named = {Metric.of(name).column for name in (by, *(rule.column for rule in limits))}
    if result.table.added and NEEDLESS not in named:
        limits += result.conditions(_DEFAULT_LIMIT)
    return filters, limits
