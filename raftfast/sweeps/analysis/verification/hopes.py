"""The question's metric in each cell, as far as a search knows it.

A cell's *hope* is the best value that it may still have. Its *expected* value is its measurement,
or else the trials' estimate. *Costs* are values on the scale of the decision, where less is better.
"""

from copy import deepcopy

import numpy as np

from raftfast._util.type_aliases import Bools, Floats
from raftfast.runs.long_run.evidence import Effort
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.decision.limits import Estimates
from raftfast.sweeps.analysis.decision.regret import TIME_MIN_MS, Costs
from .samples import ALL_ROWS, UNMEASURED, Cell, ClusterSamples, RowSelection
from .setup import Setup

_REFUTING_WIDTHS = 3  # Among thousands of intervals, some miss a bound by chance.
_TOLERANCE = 0.005  # A time that is not precise must hope to be better by this fraction.
_UNLIMITED = 1e12


class Hopes:
    """If the metric comes from the trials, its stored values are both hoped for and expected.

    Attributes:
        estimates: The values of the metric. They are nan until they are measured.
        bounds: The trials' bounds, which further trials raise and measurements may lower.
        costs: The hopes as costs.
        expected_costs: The expected values as costs.
    """

    def __init__(self, setup: Setup, samples: ClusterSamples) -> None:
        self._setup = setup
        self._samples = samples
        self.estimates = deepcopy(setup.readings.estimates)
        self.bounds = deepcopy(setup.bounds)
        self._lowest = np.zeros(setup.grid.points.shape)  # the bound from a cell's own measurement
        stored = self._as_decision_costs(self.estimates).values
        self.costs = np.array(stored, order="F")
        self.expected_costs = np.array(stored, order="F")
        self.refresh(ALL_ROWS)

    def is_exact(self) -> Bools:
        """Return whether each cell has its final value."""
        least = Effort.PRECISE.value if self._setup.is_metric_measured else UNMEASURED
        return self._samples.efforts >= least

    def take_measurement(self, cell: Cell) -> None:
        """Take note of a cell's latest sample. `refresh` then updates the costs."""
        effort = self._samples.effort(cell)
        if not self._setup.is_metric_measured or effort < Effort.ROUGH:
            return
        question = self._setup.question
        estimate = self._samples.estimate(question.by, cell)
        self.estimates.set(cell, estimate)
        if effort == Effort.PRECISE:
            self._lowest[cell] = estimate.value
        # A rough interval misses the precise value more often than a tight bound does.
        elif not (self.bounds and self.bounds.is_tight[cell]):
            self._lowest[cell] = estimate.high if question.largest else estimate.low
        at_most = estimate.widened(_REFUTING_WIDTHS).high
        if self.bounds and self.bounds.lower_if_refuted(cell, at_most):
            self.refresh(ALL_ROWS)

    def refresh(self, rows: RowSelection) -> None:
        """Update the costs after new answers about these rows."""
        if self._setup.is_metric_measured:
            self.costs[rows] = self._as_costs(self._hopes(rows))
            self.expected_costs[rows] = self._as_costs(self.expected(rows))

    def expected(self, rows: RowSelection = ALL_ROWS) -> Floats:
        measured = self.estimates.value[rows]
        if not self._setup.is_metric_measured:
            return measured
        unmeasured = self._hopes(rows)
        if self.bounds:
            unmeasured = np.maximum(unmeasured, self.bounds.expected_ms[rows])
        expected = np.where(np.isfinite(measured), measured, unmeasured)
        return np.where(self._setup.is_usable[rows], expected, np.nan)

    def for_decision(self) -> Costs:
        """Return the expected values with their errors."""
        if not self._setup.is_metric_measured:
            return self._as_decision_costs(self.estimates)
        efforts = self._samples.efforts
        value = self.expected()
        # A rough interval allows for unseen slow failovers, which must not cause a tie.
        is_timed = (efforts >= Effort.ROUGH) & np.isfinite(value)
        hopes = self._hopes(ALL_ROWS)
        reach = abs(np.subtract(value, hopes, out=np.zeros_like(value), where=is_timed))
        is_precise = efforts == Effort.PRECISE
        low = np.where(is_precise, self.estimates.low, value - reach)
        high = np.where(is_precise, self.estimates.high, value + reach)
        return self._as_decision_costs(Estimates(value, low, high))._replace(may_lead=is_precise)

    def _hopes(self, rows: RowSelection) -> Floats:
        efforts = self._samples.efforts[rows]
        hopes = self._lowest[rows]
        if self._setup.question.largest:
            return np.where(efforts >= Effort.ROUGH, hopes, _UNLIMITED)
        if self.bounds:
            hopes = np.maximum(hopes, self.bounds.lowest_ms(rows))
        if is_time(self._setup.question.by):
            hopes = (1 + _TOLERANCE) * hopes
        measured = np.nan_to_num(self.estimates.value[rows], nan=np.inf, posinf=np.inf)
        return np.where(efforts == Effort.PRECISE, measured, np.minimum(hopes, measured))

    def _as_costs(self, values: Floats) -> Floats:
        if is_time(self._setup.question.by):
            return np.asarray(np.log(np.maximum(values, TIME_MIN_MS)))
        return -values if self._setup.question.largest else values

    def _as_decision_costs(self, estimates: Estimates) -> Costs:
        question, readings = self._setup.question, self._setup.readings
        if is_time(question.by):
            return Costs.from_times(estimates, readings.floors_ms, readings.slowest_ms)
        return Costs.from_amounts(estimates, largest=question.largest)
