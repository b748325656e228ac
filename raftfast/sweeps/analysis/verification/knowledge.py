"""What the search for a recommendation has found out so far. Nothing here simulates."""

from collections import Counter
from dataclasses import dataclass, field

import numpy as np

from raftfast._util.type_aliases import Bools, Ints
from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.sweeps.analysis.decision.regret import Objection, Objections, Preference
from .constraints import Constraints
from .hopes import Hopes
from .leases import Leases
from .samples import UNMEASURED, Cell, ClusterSamples
from .setup import Setup
from .stability import Stability


@dataclass
class RuleFindings:
    """What the keys of some rows say, without any simulation.

    Attributes:
        judged: The rows to which the rules have been applied.
        less_safe: The rows that a safeguard rules out.
        refused: The rows whose values the real system refuses.
        preferences: The margins of the rows that have been as good as the best row.
    """

    judged: set[int] = field(default_factory=set)
    less_safe: list[int] = field(default_factory=list)
    refused: list[int] = field(default_factory=list)
    preferences: dict[int, Preference] = field(default_factory=dict)


class Knowledge:
    """Passes each measurement to the parts that it concerns, and combines their verdicts.

    Attributes:
        answers: The number of answered questions of each kind.
    """

    def __init__(self, setup: Setup) -> None:
        shape = setup.grid.points.shape
        self.setup = setup
        self.samples = ClusterSamples(shape)
        self.hopes = Hopes(setup, self.samples)
        self.constraints = Constraints(setup)
        self.stability = Stability(shape, setup.dominance)
        self.leases = Leases()
        self.rules = RuleFindings()
        self.answers: Counter[object] = Counter()

    @property
    def required_columns(self) -> list[int]:
        """The conditions in which a configuration must pass, with the most failures first."""
        hard = [column for column, _ in self.stability.hard_columns.most_common()]
        return list(dict.fromkeys([*hard, *self.setup.clusters.extremes]))

    @property
    def columns_failed_when_settled(self) -> set[int]:
        """The conditions in which some row has passed a small sample, but not a settled rate."""
        limit = self.constraints.needless_max
        settled = self.samples.settled.items()
        return {column for (_, column), evidence in settled if not evidence.meets(limit)}

    def has_failed(self, row: int) -> bool:
        """Return whether a row fails a constraint or a measurement. This ignores the rules."""
        is_unstable = self.stability.worst[row] > 0
        return bool(is_unstable or not self.constraints.are_met[row] or row in self.leases.worst)

    def objections(self) -> Objections:
        sizes = self.stability.worst.copy()
        kinds = np.zeros(sizes.size, dtype=np.int64)
        kinds[self.rules.less_safe] = Objection.RULES
        for row, leases in self.leases.worst.items():
            kinds[row] = Objection.LEASES
            sizes[row] = sizes[row] or leases.per_month
        kinds[self.stability.worst > 0] = Objection.UNSTABLE
        # If the real system refuses all remaining configurations, one of them wins nevertheless.
        is_permitted = self.constraints.are_met & (kinds == Objection.NONE)
        is_permitted[self.rules.refused] = False
        if is_permitted.any():
            kinds[self.rules.refused] = np.maximum(kinds[self.rules.refused], Objection.RULES)
        return Objections(kinds, sizes)

    def may_win(self) -> Bools:
        return np.asarray(self.constraints.are_met & (self.objections().kinds == Objection.NONE))

    def is_undecided(self, column: int) -> Bools:
        is_unmeasured = self.samples.efforts[:, column] == UNMEASURED
        return np.asarray(is_unmeasured | self.constraints.is_open[:, column])

    def has_verdict(self) -> Bools:
        """Return whether each row has been tested wherever it must pass."""
        is_tested = self.samples.efforts[:, self.required_columns] >= self.setup.first_effort
        return np.asarray(is_tested.all(axis=1) & ~self.constraints.is_open.any(axis=1))

    def is_measured(self) -> Bools:
        """Return whether each row has all figures that a report shows, and inherits no verdict."""
        stability = self.stability
        is_measured = np.asarray(~stability.inherited.any(axis=1))
        is_measured[list(stability.failures)] = True
        if self.setup.may_measure and self.setup.needs_figures:
            has_figures = self.samples.efforts >= Effort.ROUGH
            is_measured &= (has_figures | ~self.setup.is_usable).all(axis=1)
            is_measured[list(filter(stability.is_flawed, stability.failures))] = True
        return is_measured

    def record(self, cell: Cell, effort: Effort, evidence: Evidence) -> None:
        """Take note of a measurement."""
        if effort <= self.samples.effort(cell):
            return
        counted = self.samples.add(cell, effort, evidence, self.constraints.needless_max)
        self.stability.forget(cell, effort)
        if counted.flaw or not counted.replaces_leader:
            self.reject(cell, counted)
            return
        self.hopes.take_measurement(cell)
        _, column = cell
        if not self.constraints.judge(cell, self.samples):
            self.stability.hard_columns[column] += 1
        if not self.constraints.is_open[cell]:
            self._judge_rate(cell, effort, counted)
        if evidence.expectation and self.setup.has_leases[column]:
            per_month = evidence.expectation.lost_leases_per_month or 0.0
            self.leases.judge(cell, per_month, is_precise=effort == Effort.PRECISE)
        if cell in self.leases.undecided:  # A settled rate says nothing about the leases.
            self.constraints.is_open[cell] = True

    def reject(self, cell: Cell, evidence: Evidence) -> None:
        """Take note of a cluster that keeps no leader, or cannot be measured."""
        _, column = cell
        self.stability.add_failure(cell, evidence)
        self.stability.hard_columns[column] += 1
        self.constraints.fail_without_figures(cell)

    def _judge_rate(self, cell: Cell, effort: Effort, evidence: Evidence) -> None:
        _, column = cell
        rate, limit = evidence.rate, self.constraints.needless_max
        if rate.value <= limit:
            self.stability.add_pass(cell)
            return
        self.stability.add_failure(cell, evidence)
        # A stated limit has already counted this failure.
        if effort != Effort.SETTLED and not self.constraints.stall_limits:
            self.stability.hard_columns[column] += 1
        if rate.low >= limit:
            # With the upper end of the interval, the heirs rank behind the measured row.
            heirs = self._heirs(cell, effort)
            self.stability.inherit(heirs, column, effort, rate.high)
            self.constraints.fail_by_inheritance(heirs, column, rate.high)

    def _heirs(self, cell: Cell, effort: Effort) -> Ints:
        """Return the riskier rows that have no better evidence of their own."""
        row, column = cell
        is_heir = self.setup.dominance.riskier(row) & self.setup.is_usable[:, column]
        if effort == Effort.SETTLED:
            is_heir[[other for other, at in self.samples.settled if at == column]] = False
            is_heir &= ~self.stability.has_failed(column)
        else:
            is_heir &= self.is_undecided(column) & (self.stability.inherited[:, column] <= effort)
        return np.flatnonzero(is_heir)
