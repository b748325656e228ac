"""What the search for a recommendation has found out so far. Nothing here simulates.

A *row* is a configuration, a *column* is a condition, and a *cell* has one of each. Whatever has
not been measured counts as passing. A cell's *hope* is the best value of the metric that it may
still have. A cell is *open* if its sample is too small to decide a constraint. A clear excess of
needless elections is *inherited* by the riskier configurations (dominance.py).
"""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.runs.long_run.evidence import Evidence
from raftfast.runs.long_run.limit import FAR_ABOVE_FACTOR, lost_leases_max
from raftfast.sweeps.analysis.decision.cells import State, is_from_stalls, is_time, needless_max
from raftfast.sweeps.analysis.decision.limits import Estimates
from raftfast.sweeps.analysis.decision.regret import (
    TIME_MIN_MS,
    Costs,
    Objection,
    Objections,
    Preference,
)
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.readings import Grid, Question, Readings
from raftfast.sweeps.analysis.recommendation import Checked, LostLeases
from raftfast.sweeps.point_judge import Stage, stall_values
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS
from .clusters import Clusters
from .dominance import Dominance
from .measurements import is_open
from .trial_bounds import Cell, Rows, TrialBounds

RATE = STALL_COLUMNS.index(NEEDLESS)
_WIDENING = 2
"""A small sample rejects a configuration only if its interval still does so at twice its width."""
_REFUTING_WIDTHS = 3  # Among thousands of intervals, some miss a bound by chance.
_TOLERANCE = 0.005  # A time that is not precise must hope to be better by this fraction.
_ROUGH_LEASES_FACTOR = 2  # A rough count of lost leases decides only beyond this factor.
_UNLIMITED = 1e12
_ALL = slice(None)


@dataclass
class Setup:
    """What a search is given. `Readings.limits` receive the stall metrics that it measures.

    Attributes:
        may_measure: Whether running clusters may be simulated.
        has_stalls: Whether the sweep has stalls, instead of assuming a short daily pause.
        needs_figures: Whether reports show stall metrics. Otherwise, only stability matters.
        has_code: Whether a strategy is in Python, so that the sweep has measured all its points.
        has_leases: Whether the lost leases of clients limit the choice in each condition.
        is_precise: Whether the sweep has so many trials that its reports show no rough figures.
        bounds: The trials' bounds on the metric, if they have any.
        longest_ms: The faults that no timeout up to this one survives do not count.
        among: The points of the group that the search is limited to, if any.
    """

    question: Question
    grid: Grid
    readings: Readings
    clusters: Clusters
    dominance: Dominance
    may_measure: bool
    has_stalls: bool
    needs_figures: bool
    has_code: bool
    has_leases: Bools
    is_precise: bool = False
    bounds: TrialBounds | None = None
    longest_ms: float = math.inf
    among: Ints | None = None


@dataclass
class RuleFindings:
    """The rows to which the rules have been applied, and the ones that they rule out."""

    judged: set[int] = field(default_factory=set)
    less_safe: list[int] = field(default_factory=list)
    refused: list[int] = field(default_factory=list)  # by the real system


class Knowledge:
    """The arrays have the shape of the grid.

    Attributes:
        stages: The highest `Stage` of each cell, up to PRECISE.
        values: The STALL_COLUMNS of each measured cell, along a third axis.
        confirmed: The evidence of the stage CONFIRMED.
        failures: The measured failures of each row, by their column.
        inherited: The stage of the failure that each cell has inherited, or NONE.
        failed_columns: The number of failures in each column.
        precise_columns: The columns in which some row has the stage PRECISE.
        unconfirmed_columns: The columns in which a confirmation has failed.
        current_leases: The leases that clients lose in a month with the current configuration.
        answers: The number of answered questions of each kind.
        hope_costs, expected_costs: `hopes` and `expected` on the scale of the decision.
    """

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        readings = setup.readings
        shape = setup.grid.points.shape
        self.is_usable = readings.states == State.KNOWN
        self.stall_limits = [
            one for one in readings.limits if is_from_stalls(one.constraint.column)
        ]
        self.needless_max = needless_max(readings.limits, setup.question.columns)
        self.is_metric_measured = setup.may_measure and is_from_stalls(setup.question.by)
        self.defects = np.where(readings.states == State.CENSORED, readings.censored, np.inf)
        has_value = self.is_metric_measured | ~np.isnan(readings.estimates.value)
        self.defects[self.is_usable & has_value & setup.grid.is_safe[:, None]] = 0

        # A grid has many rows and few columns, so the search is faster in column-major order.
        self.stages = np.zeros(shape, dtype=np.int8, order="F")
        self.values = np.full((*shape, len(STALL_COLUMNS)), np.nan)
        self.is_open = np.zeros(shape, dtype=bool)
        self.confirmed: dict[Cell, Evidence] = {}
        self.confirmations: dict[int, list[int]] = {}
        self.probed: set[Cell] = set()
        self.failures: dict[int, dict[int, Evidence]] = {}
        self.inherited = np.zeros(shape, dtype=np.int8)
        self.precise_columns: set[int] = set()
        self.failed_columns: Counter[int] = Counter()
        self.unconfirmed_columns: set[int] = set()
        self.current_leases: dict[int, float] = {}
        self.lost_leases: dict[int, LostLeases] = {}  # the worst of each row's `_lease_failures`
        self._lease_failures: dict[int, dict[int, LostLeases]] = {}
        self.rules = RuleFindings()
        self.preferences: dict[int, Preference] = {}
        self.answers: Counter[object] = Counter()
        self._severities = np.zeros(shape)  # This is above 0 for each failure, inherited or not.
        self._worst_severities = np.zeros(shape[0])
        self._meets_limits = np.zeros(shape[0], dtype=bool)
        self._passed: list[Cell] = []  # `_may_pass` lacks these cells.
        self._may_pass = np.zeros(shape, dtype=bool)
        self._lowest = np.zeros(shape)  # The measured bound on the metric, or its precise value.
        self._measured = np.full(shape, np.inf)
        self._update(_ALL)
        self.hope_costs = np.array(self._stored_costs.values, order="F")
        self.expected_costs = np.array(self._stored_costs.values, order="F")
        self.refresh_costs(_ALL)

    @cached_property
    def first_stage(self) -> Stage:
        """The stage that can decide all constraints."""
        limits_time = any(is_time(limit.constraint.column) for limit in self.stall_limits)
        is_simple = not (self.setup.has_stalls or limits_time or self.setup.has_leases.any())
        return Stage.STABLE if is_simple else Stage.ROUGH

    @property
    def required_columns(self) -> list[int]:
        """The conditions in which a configuration must pass, with the most failures first."""
        failed = [column for column, _ in self.failed_columns.most_common()]
        return list(dict.fromkeys([*failed, *self.setup.clusters.extremes]))

    def stage(self, cell: Cell) -> int:
        stage: int = self.stages.item(cell)  # Comparing numpy's integers with a `Stage` is slow.
        return stage

    def has_failed(self, row: int) -> bool:
        """Return whether a row fails a constraint or a measurement. This ignores the rules."""
        is_unstable = self._worst_severities[row] > 0
        return bool(is_unstable or not self._meets_limits[row] or row in self.lost_leases)

    def objections(self) -> Objections:
        kinds = np.zeros(len(self.stages), dtype=np.int64)
        sizes = self._worst_severities.copy()
        kinds[self.rules.less_safe] = Objection.RULES
        for row, leases in self.lost_leases.items():
            kinds[row] = Objection.LEASES
            sizes[row] = sizes[row] or leases.per_month
        kinds[self._worst_severities > 0] = Objection.UNSTABLE
        # If the real system refuses all remaining configurations, one of them wins nevertheless.
        is_permitted = self._meets_limits & (kinds == Objection.NONE)
        is_permitted[self.rules.refused] = False
        if is_permitted.any():
            kinds[self.rules.refused] = np.maximum(kinds[self.rules.refused], Objection.RULES)
        return Objections(kinds, sizes)

    def may_win(self) -> Bools:
        return np.asarray(self._meets_limits & (self.objections().kinds == Objection.NONE))

    def may_pass(self, column: int) -> Bools:
        """Return whether each row is at least as safe as a row that has passed in a condition."""
        while self._passed:
            row, passed_column = self._passed.pop()
            if not self._may_pass[row, passed_column]:
                self._may_pass[:, passed_column] |= self.setup.dominance.safer(row)
        return self._may_pass[:, column]

    def has_times(self, stage: Stage) -> Bools:
        """Return whether each cell has failover times from this stage."""
        return np.asarray((self.stages == stage) & ~np.isnan(self.values[..., 0]))

    def is_exact(self) -> Bools:
        """Return whether each cell has its final value of the metric."""
        least = Stage.PRECISE if self.is_metric_measured else Stage.NONE
        return self.stages >= least.value  # With the enum, numpy would first widen the array.

    def is_undecided(self, column: int) -> Bools:
        return np.asarray((self.stages[:, column] == Stage.NONE) | self.is_open[:, column])

    def has_verdict(self) -> Bools:
        """Return whether each row has been tested wherever it must pass."""
        is_tested = self.stages[:, self.required_columns] >= self.first_stage
        return np.asarray(is_tested.all(axis=1) & ~self.is_open.any(axis=1))

    def is_measured(self) -> Bools:
        """Return whether each row has all figures that a report shows, and inherits no verdict."""
        is_measured = np.asarray(~self.inherited.any(axis=1))
        is_measured[list(self.failures)] = True
        if self.setup.may_measure and self.setup.needs_figures:
            is_measured &= ((self.stages >= Stage.ROUGH) | ~self.is_usable).all(axis=1)
            is_measured[list(filter(self.is_flawed, self.failures))] = True
        return is_measured

    def hopes(self, rows: Rows = _ALL) -> Floats:
        """Return the best value of a measured metric that each cell may have."""
        stages = self.stages[rows]
        hopes = self._lowest[rows]
        if self.setup.question.largest:
            return np.where(stages >= Stage.ROUGH, hopes, _UNLIMITED)
        if self.setup.bounds:
            hopes = np.maximum(hopes, self.setup.bounds.lowest_ms(rows))
        if is_time(self.setup.question.by):
            hopes = (1 + _TOLERANCE) * hopes
        measured = self._measured[rows]
        return np.where(stages == Stage.PRECISE, measured, np.minimum(hopes, measured))

    def expected(self, rows: Rows = _ALL) -> Floats:
        """Return the metric of each cell, with the trials' estimate if it was not measured."""
        if not self.is_metric_measured:
            return self.setup.readings.estimates.value[rows]
        unmeasured = self.hopes(rows)
        if self.setup.bounds:
            unmeasured = np.maximum(unmeasured, self.setup.bounds.expected_ms[rows])
        measured = self._measured[rows]
        expected = np.where(np.isinf(measured), unmeasured, measured)
        return np.where(self.is_usable[rows], expected, np.nan)

    def costs(self) -> Costs:
        """Return the `expected` values on the scale of the decision."""
        if not self.is_metric_measured:
            return self._stored_costs
        value = self.expected()
        _, low, high = self.setup.readings.estimates
        # A rough interval allows for unseen slow failovers, which must not cause a tie.
        is_timed = (self.stages >= Stage.ROUGH) & np.isfinite(value)
        reach = abs(np.subtract(value, self.hopes(), out=np.zeros_like(value), where=is_timed))
        is_precise = self.stages == Stage.PRECISE
        low = np.where(is_precise, low, value - reach)
        high = np.where(is_precise, high, value + reach)
        return self._costs_of(Estimates(value, low, high))._replace(may_lead=is_precise)

    def refresh_costs(self, rows: Rows) -> None:
        """Update `hope_costs` and `expected_costs` after new answers about these rows."""
        if self.is_metric_measured:
            self.hope_costs[rows] = self._as_costs(self.hopes(rows))
            self.expected_costs[rows] = self._as_costs(self.expected(rows))

    def _as_costs(self, values: Floats) -> Floats:
        if is_time(self.setup.question.by):
            return np.asarray(np.log(np.maximum(values, TIME_MIN_MS)))
        return -values if self.setup.question.largest else values

    @cached_property
    def _stored_costs(self) -> Costs:
        return self._costs_of(self.setup.readings.estimates)

    def _costs_of(self, estimates: Estimates) -> Costs:
        question = self.setup.question
        readings = self.setup.readings
        if is_time(question.by):
            return Costs.from_times(estimates, readings.floors_ms, readings.slowest_ms)
        return Costs.from_amounts(estimates, largest=question.largest)

    def worst_failure(self, row: int) -> Checked:
        """Return the worst failure that was measured for a row."""
        failures = self.failures[row]
        column = max(failures, key=lambda column: (self._severities[row, column], column))
        return Checked(failures[column], column)

    def record(self, cell: Cell, stage: Stage, evidence: Evidence) -> None:
        """Take note of a measurement."""
        row, column = cell
        if stage == Stage.CONFIRMED:
            self.confirmed[cell] = evidence
        elif stage <= self.stage(cell):
            return
        else:
            self.stages[cell] = stage
        if stage == Stage.PRECISE:
            self.precise_columns.add(column)
        if stage == Stage.CONFIRMED or self.inherited[cell] < Stage.CONFIRMED:
            self.inherited[cell] = Stage.NONE
            self._severities[cell] = 0
        if evidence.flaw or not evidence.replaces_leader:
            self.reject(cell, evidence)
            return
        if evidence.expectation:
            self.values[cell] = stall_values(evidence)
        deciding = self._deciding_rate(cell, evidence)
        if deciding:
            self.values[cell][RATE : RATE + 3] = deciding.rate[:3]
        else:
            deciding = self.failures.get(row, {}).get(column, evidence)
        self._put(cell)
        self._judge_rate(cell, stage, deciding)
        if evidence.expectation and self.setup.has_leases[column]:
            self._judge_leases(cell, evidence.expectation.lost_leases_per_month or 0.0)
        self._update([row])

    def reject(self, cell: Cell, evidence: Evidence) -> None:
        """Take note of a cluster that keeps no leader, or cannot be measured."""
        row, column = cell
        self.failures.setdefault(row, {})[column] = evidence
        self.failed_columns[column] += 1
        self.is_open[cell] = False
        self._severities[cell] = evidence.rate.value + evidence.leaderless
        for limit in self.stall_limits:  # No other condition may pass for the row's worst one.
            limit.is_met[cell] = False
            for numbers in limit.estimates:
                numbers[cell] = np.nan
        self._update([row])

    def show_rate(self, cell: Cell, rate: Sequence[float]) -> None:
        """Replace a cell's rate and its interval, without judging it again."""
        self.values[cell][RATE : RATE + 3] = rate
        for limit in self.stall_limits:
            _copy(self.values[cell], limit.constraint.column, limit.estimates, cell)

    def is_flawed(self, row: int) -> bool:
        """Return whether a row has a failure that no larger sample would change."""
        failures = self.failures.get(row, {}).values()
        return any(one.flaw or not one.replaces_leader for one in failures)

    def _deciding_rate(self, cell: Cell, latest: Evidence) -> Evidence | None:
        """Return the evidence whose rate counts, or None if the cell keeps its precise rate."""
        confirmed = self.confirmed.get(cell)
        if confirmed is None:
            return latest
        if not confirmed.meets(self.needless_max) or self.stage(cell) < Stage.PRECISE:
            return confirmed
        return latest if latest.expectation else None

    def _put(self, cell: Cell) -> None:
        """Copy a cell's values to the metric and the constraints."""
        values = self.values[cell]
        is_final = self.stage(cell) == Stage.PRECISE or cell in self.confirmed
        # Even a sweep without stall metrics limits the rate, which a small sample can overrate.
        rate, lowest_rate = values[RATE : RATE + 2]
        is_near = lowest_rate < self.needless_max < rate < FAR_ABOVE_FACTOR * self.needless_max
        self.is_open[cell] = is_near and not is_final
        for limit in self.stall_limits:
            value = _copy(values, limit.constraint.column, limit.estimates, cell)
            if math.isnan(value):
                continue
            (is_met,) = limit.constraint.holds([value])
            # A wrong pass is found if the row ever wins, whereas a wrong failure is not.
            widening = 1 if is_met or self.stage(cell) < Stage.ROUGH else _WIDENING
            is_doubtful = not is_final and bool(is_open(limit.constraint, values, widening))
            self.is_open[cell] |= is_doubtful
            limit.is_met[cell] = is_met or is_doubtful
        if self.is_metric_measured and self.stage(cell) >= Stage.ROUGH:
            self._put_metric(cell)

    def _put_metric(self, cell: Cell) -> None:
        question = self.setup.question
        estimates = self.setup.readings.estimates
        value = self._measured[cell] = _copy(self.values[cell], question.by, estimates, cell)
        bounds = self.setup.bounds
        # A rough interval misses the precise value more often than a tight bound does.
        if not (bounds and bounds.is_tight[cell]):
            self._lowest[cell] = estimates.high[cell] if question.largest else estimates.low[cell]
        if self.stage(cell) == Stage.PRECISE:
            self._lowest[cell] = value
        at_most = value + _REFUTING_WIDTHS * (estimates.high[cell] - value)
        if bounds and bounds.lower_if_refuted(cell, at_most):
            self.refresh_costs(_ALL)

    def _judge_rate(self, cell: Cell, stage: Stage, evidence: Evidence) -> None:
        row, column = cell
        rate, low, high = self.values[cell][RATE : RATE + 3].tolist()
        self.failures.get(row, {}).pop(column, None)
        if not self.failures.get(row):
            self.failures.pop(row, None)
        if not all(limit.is_met[cell] for limit in self.stall_limits):
            self.failed_columns[column] += 1
        if self.is_open[cell]:
            return
        if rate <= self.needless_max:
            self._passed.append(cell)
            return
        self.failures.setdefault(row, {})[column] = evidence
        self._severities[cell] = rate
        if stage == Stage.CONFIRMED:
            self.unconfirmed_columns.add(column)
        elif not self.stall_limits:
            self.failed_columns[column] += 1
        if low >= self.needless_max:
            self._pass_on(cell, stage, high)

    def _pass_on(self, cell: Cell, stage: Stage, highest_rate: float) -> None:
        """Reject the riskier rows. With the highest rate, they rank behind the measured row."""
        row, column = cell
        heirs = self.setup.dominance.riskier(row) & self.is_usable[:, column]
        if stage == Stage.CONFIRMED:
            heirs[[other for other, at in self.confirmed if at == column]] = False
            heirs &= self._severities[:, column] == 0
        else:
            heirs &= self.is_undecided(column) & (self.inherited[:, column] <= stage)
        rows = np.flatnonzero(heirs)
        self.inherited[rows, column] = stage
        rates = self._severities[rows, column] = np.maximum(
            self._severities[rows, column], highest_rate
        )
        for limit in self.stall_limits:
            if limit.constraint.column == NEEDLESS and limit.is_upper:
                limit.is_met[rows, column] = self._meets_limits[rows] = False
                for numbers in limit.estimates:
                    numbers[rows, column] = rates
        self._worst_severities[rows] = np.maximum(self._worst_severities[rows], rates)

    def _judge_leases(self, cell: Cell, per_month: float) -> None:
        row, column = cell
        current = self.current_leases[column]
        limit = lost_leases_max(current)
        is_near = limit / _ROUGH_LEASES_FACTOR < per_month < limit * _ROUGH_LEASES_FACTOR
        failures = self._lease_failures.setdefault(row, {})
        failures.pop(column, None)  # This was a smaller sample.
        if is_near and self.stage(cell) < Stage.PRECISE:
            self.is_open[cell] = True
        elif per_month > limit:
            failures[column] = LostLeases(per_month, current, column)
        self.lost_leases.pop(row, None)
        if failures:
            self.lost_leases[row] = max(failures.values())

    def _update(self, rows: Rows) -> None:
        passes = self.defects[rows] == 0
        for limit in self.setup.readings.limits:
            passes &= limit.is_met[rows]
        self._meets_limits[rows] = passes.all(axis=1)
        self._worst_severities[rows] = self._severities[rows].max(axis=1)


def _copy(values: Floats, column: str, estimates: Estimates, cell: Cell) -> float:
    """Copy a column of a cell's `values`, with its interval if it has one. Return its value."""
    first = STALL_COLUMNS.index(column)
    has_interval = first % 3 == 0
    for offset, numbers in enumerate(estimates):
        numbers[cell] = values[first + offset * has_interval]
    return float(values[first])
