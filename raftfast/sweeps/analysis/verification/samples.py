"""The measurements of running clusters that a search has made so far, without any verdict."""

import numpy as np

from raftfast._util.type_aliases import Bools, Floats
from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.statistics.metric import FAILOVERS, Metric
from raftfast.sweeps.analysis.decision.limits import CellEstimate, Estimates
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.storage.meta_table import STALL_METRICS

Cell = tuple[int, int]
"""The row of a configuration and the column of a condition."""
RowSelection = slice | list[int]
ALL_ROWS = slice(None)
UNMEASURED = 0
"""This is below every `Effort`."""


class ClusterSamples:
    """The arrays have the shape of the grid.

    Attributes:
        efforts: The highest `Effort` of each cell, up to PRECISE, or UNMEASURED.
        figures: The estimates of each of the STALL_METRICS. They are nan until they are measured.
        settled: The evidence of the effort SETTLED.
        to_settle: The columns in which a row's rate must be settled if the row wins.
        probed: The cells whose trials are known to end with a leader that lasts, or not.
    """

    def __init__(self, shape: tuple[int, ...]) -> None:
        # A grid has many rows and few columns, so the search is faster in column-major order.
        self.efforts = np.zeros(shape, dtype=np.int8, order="F")
        self.figures = {name: Estimates(*np.full((3, *shape), np.nan)) for name in STALL_METRICS}
        self.settled: dict[Cell, Evidence] = {}
        self.to_settle: dict[int, list[int]] = {}
        self.probed: set[Cell] = set()
        self._evidence: dict[Cell, Evidence] = {}  # for the effort in `efforts`

    def effort(self, cell: Cell) -> int:
        effort: int = self.efforts.item(cell)  # Comparing numpy's integers with an enum is slow.
        return effort

    @property
    def rates(self) -> Floats:
        return self.figures[NEEDLESS].value

    def has_times(self, effort: Effort) -> Bools:
        """Return whether each cell has failover times from this effort."""
        is_timed = ~np.isnan(self.figures["failover_ms"].value)
        return np.asarray((self.efforts == effort.value) & is_timed)

    def has_precise_row(self, column: int) -> bool:
        return bool(self.efforts[:, column].max() == Effort.PRECISE.value)

    def is_final(self, cell: Cell) -> bool:
        """Return whether no larger sample of a cell's rate is possible."""
        return self.effort(cell) == Effort.PRECISE or cell in self.settled

    def estimate(self, column: str, cell: Cell) -> CellEstimate:
        """Return a cell's stall metric. An end of an interval has no interval of its own."""
        metric = Metric.of(column)
        estimate = self.figures[metric.column].at(cell)
        if not metric.end:
            return estimate
        end = getattr(estimate, metric.end)
        return CellEstimate(end, end, end)

    def add(self, cell: Cell, effort: Effort, evidence: Evidence, needless_max: float) -> Evidence:
        """Keep a measurement, and return the evidence whose rate now counts for its cell."""
        if effort == Effort.SETTLED:
            self.settled[cell] = evidence
        else:
            self.efforts[cell] = effort
            self._evidence[cell] = evidence
        if evidence.flaw or not evidence.replaces_leader:
            return evidence
        if expectation := evidence.expectation:
            for name in FAILOVERS:
                estimate = CellEstimate(getattr(expectation, name), *expectation.interval(name))
                self.figures[name].set(cell, estimate)
        counted = self._counted(cell, needless_max)
        rate = counted.rate
        self.figures[NEEDLESS].set(cell, CellEstimate(rate.value, rate.low, rate.high))
        return counted

    def _counted(self, cell: Cell, needless_max: float) -> Evidence:
        """A precise rate replaces a settled one, unless the settled rate exceeds the limit."""
        settled = self.settled.get(cell)
        if settled is None or (settled.meets(needless_max) and self.effort(cell) == Effort.PRECISE):
            return self._evidence[cell]
        return settled
