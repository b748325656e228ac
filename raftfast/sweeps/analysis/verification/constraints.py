"""Whether each cell meets the question's constraints, as far as a search knows.

Whatever has not been measured counts as passing. A cell is *open* if its sample is too small to
decide a constraint, and then counts as passing, too.
"""

import math
from copy import deepcopy

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.limit import FAR_ABOVE_FACTOR
from raftfast.statistics.metric import Metric
from raftfast.sweeps.analysis.decision.cells import State, is_from_stalls, needless_max
from raftfast.sweeps.analysis.decision.limits import CellEstimate, Limit
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from .samples import ALL_ROWS, Cell, ClusterSamples, RowSelection
from .setup import Setup

_WIDENING = 2
"""A small sample rejects a configuration only if its interval still does so at twice its width."""
_UNKNOWN = CellEstimate(math.nan, math.nan, math.nan)


class Constraints:
    """The arrays have the shape of the grid, except for `are_met`.

    Attributes:
        limits: The constraints, with the stall metrics that have been measured.
        needless_max: The limit on the needless elections, which applies even without stall metrics.
        defects: 0 for each cell with a usable result, and more as the result gets less usable.
        is_open: Whether each cell needs a larger sample.
        are_met: Whether each row has usable results and meets all constraints.
    """

    def __init__(self, setup: Setup) -> None:
        readings = setup.readings
        self.limits = deepcopy(readings.limits)
        self.needless_max = needless_max(readings.limits, setup.question.columns)
        self.defects = np.where(readings.states == State.CENSORED, readings.censored, np.inf)
        has_value = setup.is_metric_measured | ~np.isnan(readings.estimates.value)
        self.defects[setup.is_usable & has_value & setup.grid.is_safe[:, None]] = 0
        self.is_open = np.zeros(self.defects.shape, dtype=bool)
        self.are_met = np.zeros(len(self.defects), dtype=bool)
        self._update(ALL_ROWS)

    @property
    def stall_limits(self) -> list[Limit]:
        return [limit for limit in self.limits if is_from_stalls(limit.constraint.column)]

    def judge(self, cell: Cell, samples: ClusterSamples) -> bool:
        """Apply the limits to a cell's latest sample. Return whether the cell may meet them."""
        may_grow = not samples.is_final(cell)
        # Even a sweep without stall metrics limits the rate, which a small sample can overrate.
        rate = samples.estimate(NEEDLESS, cell)
        is_near = rate.low < self.needless_max < rate.value < FAR_ABOVE_FACTOR * self.needless_max
        self.is_open[cell] = is_near and may_grow
        for limit in self.stall_limits:
            constraint = limit.constraint
            estimate = samples.estimate(constraint.column, cell)
            limit.estimates.set(cell, estimate)
            if math.isnan(estimate.value):
                continue
            (is_met,) = constraint.holds([estimate.value])
            interval = samples.estimate(Metric.of(constraint.column).column, cell)
            # A wrong pass is found if the row ever wins, whereas a wrong failure is not.
            if not is_met and samples.effort(cell) >= Effort.ROUGH:
                interval = interval.widened(_WIDENING)
            is_doubtful = may_grow and constraint.is_within(interval.low, interval.high)
            self.is_open[cell] |= is_doubtful
            limit.is_met[cell] = is_met or is_doubtful
        row, _ = cell
        self._update([row])
        return all(limit.is_met[cell] for limit in self.stall_limits)

    def fail_without_figures(self, cell: Cell) -> None:
        """Take note of a cluster that keeps no leader, or cannot be measured."""
        self.is_open[cell] = False
        for limit in self.stall_limits:  # No other condition may pass for the row's worst one.
            limit.is_met[cell] = False
            limit.estimates.set(cell, _UNKNOWN)
        row, _ = cell
        self._update([row])

    def fail_by_inheritance(self, rows: Ints, column: int, per_month: float) -> None:
        """Take note that these rows have at least this rate of needless elections."""
        for limit in self.stall_limits:
            if limit.constraint.column == NEEDLESS and limit.is_upper:
                limit.is_met[rows, column] = self.are_met[rows] = False
                for numbers in limit.estimates:
                    numbers[rows, column] = np.fmax(numbers[rows, column], per_month)

    def _update(self, rows: RowSelection) -> None:
        passes = self.defects[rows] == 0
        for limit in self.limits:
            passes &= limit.is_met[rows]
        self.are_met[rows] = passes.all(axis=1)
