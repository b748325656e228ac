"""Measures the running clusters of a sweep's points when a query needs their stall metrics."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import cached_property

from raftfast._util.type_aliases import Progress
lazy from raftfast.scenarios.strategies.strategy_code import Code
from .filters import Condition
from .specs.spec import Spec
from .storage.meta_table import STALL_COLUMNS
from .storage.point_table import PointTable
from .storage.store import Store
from .storage.sweep_file import SweepFile
lazy from .measurements import Measurements

CLUSTERS = "running clusters"
_ProgressDisplay = Callable[[int, str], AbstractContextManager[Progress | None]]


class SweepClusters:
    """The running clusters of one results file. A query asks for them before it reads the table.

    Attributes:
        jobs: The number of workers, or None for the default.
        progress: Opens the progress display for a total and its unit.
    """

    def __init__(
        self, store: Store, table: PointTable, codes: Mapping[str, Code], jobs: int | None
    ) -> None:
        self._file = SweepFile(store)
        self._lock = store.file.lock
        self._table = table
        self._codes = codes
        self._measurements: Measurements | None = None
        self.jobs = jobs
        self.progress: _ProgressDisplay = lambda total, unit: nullcontext()

    @cached_property
    def spec(self) -> Spec:
        """The sweep with the code of its strategies, if that is loaded."""
        return self._table.spec.with_code(self._codes)

    @property
    def measurements(self) -> Measurements:
        with self._lock:  # All threads must get the same object.
            if self._measurements is None:
                stalls = self._table.stalls
                self._measurements = Measurements(self._file, stalls, self.spec, self.jobs)
            return self._measurements

    def complete(self, names: Iterable[str], points: Iterable[int] | None = None) -> None:
        """Measure the stall metrics that these columns lack, by default for all finished points.

        While the file is `unchanging`, the caller must already have asked for them.
        """
        if set(names).isdisjoint(STALL_COLUMNS) or self._file.is_unchanging:
            return
        if points is None:
            (points,) = self._table.columns(["point"])
        if missing := self._table.stalls.missing(points):
            try:
                with self.progress(len(missing), CLUSTERS) as progress:
                    self.measurements.complete_columns(missing, progress)
            finally:
                self._table.drop_stall_columns()

    def decided(self, conditions: Sequence[Condition]) -> list[Condition]:
        """Return the filters, with `verdicts` (pass or fail) in those on stall metrics.

        Only the points that pass the other filters are measured. If a rough value leaves doubt, a
        precise one decides.
        """
        filters = [condition for condition in conditions if condition.column not in STALL_COLUMNS]
        for condition in conditions:
            if condition.column in STALL_COLUMNS:
                points = self._table.passing(filters)
                self.complete([condition.column], points)
                rough = self._table.stalls.column(condition.column, points)
                values = dict(zip(points, rough, strict=True))
                with self.progress(0, CLUSTERS) as progress:
                    precise = self.measurements.deciding_values(condition, points, progress)
                values |= {point: cells[condition.column] for point, cells in precise.items()}
                verdicts = dict(zip(points, condition.holds(list(values.values())), strict=True))
                filters.append(replace(condition, verdicts=verdicts))
        return filters
