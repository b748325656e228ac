"""Runs the measurements of a query, and keeps them in the results file for later queries.

A stored measurement only saves time. Nothing is stored if the file is read-only, outdated or in
use. Measurements are repeated if they are damaged, or come from another release or strategy.
"""

import json
import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from itertools import batched, compress
from typing import Any

import msgspec
import numpy as np

from raftfast import engine
from raftfast._util.type_aliases import Bools, Floats, Progress
from raftfast.errors import RaftfastError
from raftfast.runs.long_run.evidence import Evidence
from raftfast.statistics.metric import Metric
from raftfast.sweeps.cluster_runs import ClusterRuns, Task, measuring
from raftfast.sweeps.filters import Condition
from raftfast.sweeps.point_judge import PointJudge, Stage, stall_outcome, stored_evidence
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.stalling_clusters import EqualClusters
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS, StallRecord
from raftfast.sweeps.storage.stall_columns import StallColumns
from raftfast.sweeps.storage.sweep_file import SweepFile
from raftfast.version import VERSION

_STORED_AT_ONCE = 500  # A query that is killed loses at most this many points of an export.


class _Stored(msgspec.Struct):
    """The results by the name of their task, and everything that they depend on."""

    origin: list[str]
    results: dict[str, Evidence | float | str | list[float]]


class Measurements:
    """The measurements of one results file. `results` works only within `session`."""

    def __init__(self, file: SweepFile, stalls: StallColumns, spec: Spec, jobs: int | None) -> None:
        self._file = file
        self._stalls = stalls
        self._jobs = jobs
        self.judge = PointJudge(spec, stalls.faults)
        self._equal = EqualClusters(self.judge.spec, self._stalls.faults)
        self._runs: ClusterRuns | None = None

    @contextmanager
    def session(self, progress: Progress | None) -> Iterator[None]:
        """Allow measurements, and store the new ones afterwards, even on Ctrl-C."""
        if self._runs is not None:  # Several recommendations share their workers.
            yield
            return
        count = len(self._known)
        try:
            with ClusterRuns(self.judge, self._jobs, progress, self._known) as self._runs:
                yield
        finally:
            self._runs = None
            if len(self._known) > count:
                # Unlike msgspec, the module json can write inf.
                stored = msgspec.to_builtins(_Stored(self._origin, self._known))
                self._file.keep_measurements(json.dumps(stored))

    def results(self, tasks: Sequence[Task]) -> list[Any]:
        assert self._runs is not None
        records = self._stalls.stored().records
        found = {task: self._recalled(task, records.get(task.point)) for task in tasks}
        missing = [task for task, result in found.items() if result is None]
        shared = [self._shared(task) for task in missing]
        for task, result in zip(missing, self._runs.results(shared), strict=True):
            found[task] = self._known[task.name] = result
        return [found[task] for task in tasks]

    def tolerated_stall_ms(self, points: Sequence[int]) -> float:
        """Find the longest stall that all these points tolerate.

        The search is fastest if the first point tolerates the least. In most systems, that is the
        point with the lowest latency.
        """
        stall_ms = math.inf
        done = 0
        while done < len(points):
            # Most points need a single test at the shortest length so far, so the batches can grow.
            batch = points[done : 2 * done + 1]
            tasks = [Task(PointJudge.tolerated_ms, point, (stall_ms,)) for point in batch]
            stall_ms = min(self.results(tasks))
            done += len(batch)
        return stall_ms

    def for_export(
        self, points: Sequence[int], progress: Progress | None
    ) -> Iterator[dict[int, StallRecord | str]]:
        """Yield the stall metrics of these points in batches, or the reasons why they have none."""
        stage = self.judge.exported_stage
        # The file keeps these results in its columns, so they are not added to `_known`.
        with ClusterRuns(self.judge, self._jobs, progress, dict(self._known)) as runs:
            runs.total = len(points)
            for batch in batched(points, _STORED_AT_ONCE, strict=False):
                tasks = [self._shared(measuring(point, stage)) for point in batch]
                results = zip(batch, runs.results(tasks), strict=True)
                yield {point: stall_outcome(evidence, stage) for point, evidence in results}

    def deciding_values(
        self, constraint: Condition, points: Sequence[int], progress: Progress | None = None
    ) -> dict[int, dict[str, float | None]]:
        """Return a constraint's precise metric, by column, where a rough value leaves it open."""
        if self._stalls.is_final:
            return {}
        rough = list(compress(points, self._stalls.are_rough(points)))
        values = np.reshape(self._stalls.values(rough), (-1, len(STALL_COLUMNS)))
        doubtful = list(compress(rough, is_open(constraint, values)))
        with self.session(progress):
            results = self.results([measuring(point, Stage.PRECISE) for point in doubtful])
        metric = Metric.of(constraint.column).column
        names = metric, f"{metric}.low", f"{metric}.high"
        cells: dict[int, dict[str, float | None]] = {}
        for point, evidence in zip(doubtful, results, strict=True):
            numbers = [None] * 3 if evidence.flaw else evidence.figures._estimate(metric)[:3]
            cells[point] = dict(zip(names, numbers, strict=True))
        return cells

    def _recalled(self, task: Task, record: StallRecord | None) -> Any:
        """Return a task's result if an earlier query or an export has it, and otherwise None."""
        if task.name in self._known or record is None:
            return self._known.get(task.name)
        is_same = task == measuring(task.point, Stage.ROUGH if record.is_rough else Stage.PRECISE)
        # The columns lack the clients' lost leases.
        has_leases = self.judge.spec.table("clients", task.point).lease != "none"
        if not is_same or has_leases:
            return None
        return stored_evidence(record.values)

    def _shared(self, task: Task) -> Task:
        """Let the points that have the same running cluster share a measurement."""
        if task.function is not PointJudge.measure:
            return task
        return task._replace(point=self._equal.first(task.point))

    @cached_property
    def _origin(self) -> list[str]:
        codes = self.judge.spec.parts.codes.values()
        hashes = sorted(code.current_hash() for code in codes if code.is_python)
        faults = msgspec.json.encode(self.judge.faults).decode()
        # The length of a plain run depends on the backend.
        return [VERSION, self._file.fingerprint, faults, engine.name(), *hashes]

    @cached_property
    def _known(self) -> dict[str, Any]:
        """The results by the name of their task, beginning with the stored ones if they apply."""
        with suppress(RaftfastError, ValueError, RecursionError):
            stored = msgspec.convert(json.loads(self._file.measurements()), _Stored)
            if stored.origin == self._origin:
                return stored.results
        return {}


def is_open(constraint: Condition, values: Floats, widening: float = 1.0) -> Bools:
    """Return whether each interval contains a limit. The last axis has the STALL_COLUMNS."""
    first = STALL_COLUMNS.index(Metric.of(constraint.column).column)
    value, low, high = np.moveaxis(values[..., first : first + 3], -1, 0)
    if widening != 1:
        low = low - (widening - 1) * (value - low)
        high = high + (widening - 1) * (high - value)
    limits = [constraint.operand] if constraint.is_order else constraint.operand
    contains: Bools = np.any([(low <= limit) & (limit <= high) for limit in limits], axis=0)
    return contains
