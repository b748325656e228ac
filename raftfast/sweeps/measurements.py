"""Runs the measurements of a query, and keeps them in the results file for later queries.

A stored measurement only saves time. Nothing is stored if the file is read-only, outdated or in
use. Measurements are repeated if they are damaged, or come from another release or strategy.

Nothing here may be called within a transaction, which would lock a sweep out of the file.
"""

import json
import math
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from itertools import compress
from typing import Any

import msgspec

from raftfast import engine
from raftfast._util.type_aliases import Progress
from raftfast.errors import RaftfastError
from raftfast.runs.long_run.evidence import Effort, Evidence
from raftfast.runs.long_run.expectation import estimate_of
from raftfast.statistics.metric import Metric
from raftfast.version import VERSION
from .cluster_runs import ClusterRuns, Task, measuring
from .filters import Condition
from .point_judge import PointJudge, stall_outcome, stored_evidence
from .specs.spec import Spec
from .stalling_clusters import EqualClusters
from .storage.meta_table import StallRecord
from .storage.stall_columns import StallColumns
from .storage.sweep_file import SweepFile

_STORING_INTERVAL_S = 1.0  # A query that is killed loses about this much work.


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
        self._turn = threading.RLock()
        self._has_unstored = False
        self._stored_at_s = time.monotonic()

    @contextmanager
    def session(self, progress: Progress | None, total: int = 0) -> Iterator[None]:
        """Allow measurements, and store the new ones afterwards, even on Ctrl-C.

        Threads take turns. `progress` counts the measurements, out of the `total` if that is known.
        """
        with self._turn:
            if self._runs is not None:  # Several recommendations share their workers.
                yield
                return
            try:
                with ClusterRuns(self.judge, self._jobs, progress, total) as self._runs:
                    yield
            finally:
                self._runs = None
                self._store()

    def results(self, tasks: Sequence[Task]) -> list[Any]:
        found: dict[Task, Any] = {}
        for finished in self._each_batch(tasks):
            found |= finished
            for task, result in finished.items():
                self._has_unstored |= task.name not in self._known
                self._known[task.name] = result
            if self._is_time_to_store():
                self._store()
        return [found[task] for task in tasks]

    def _each_batch(self, tasks: Sequence[Task]) -> Iterator[dict[Task, Any]]:
        """Yield the results that are known, and then the others as the workers finish them."""
        assert self._runs is not None
        records = self._stalls.stored().records
        recalled = {}
        sharing: dict[Task, list[Task]] = {}
        for task in dict.fromkeys(tasks):
            result = self._recalled(task, records.get(task.point))
            if result is None:
                shared = self._shared(task)
                result = self._known.get(shared.name)
            if result is None:
                sharing.setdefault(shared, []).append(task)
            else:
                recalled[task] = result
        yield recalled
        for finished in self._runs.each_batch(list(sharing)):
            yield finished | {task: finished[one] for one in finished for task in sharing[one]}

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

    def complete_columns(self, points: Sequence[int], progress: Progress | None) -> None:
        """Measure the stall metrics of these points, and add them to the file's columns."""
        effort = self.judge.exported_effort
        tasks = dict.fromkeys(measuring(point, effort) for point in points)
        outcomes: dict[int, StallRecord | str] = {}
        with self.session(progress, total=len(points)):
            try:
                for finished in self._each_batch(list(tasks)):
                    for task in filter(tasks.__contains__, finished):
                        outcomes[task.point] = stall_outcome(finished[task], effort)
                    if self._is_time_to_store():
                        self._stalls.add(outcomes)
                        outcomes = {}
            finally:
                self._stalls.add(outcomes)

    def deciding_values(
        self, constraint: Condition, points: Sequence[int], progress: Progress | None = None
    ) -> dict[int, dict[str, float | None]]:
        """Return a constraint's precise metric, by column, where a rough value leaves it open."""
        if self._stalls.is_final:
            return {}
        metric = Metric.of(constraint.column).column
        names = metric, f"{metric}.low", f"{metric}.high"
        rough = list(compress(points, self._stalls.are_rough(points)))
        lows, highs = (self._stalls.column(name, rough) for name in names[1:])
        doubtful = [
            point
            for point, low, high in zip(rough, lows, highs, strict=True)
            if low is not None and high is not None and constraint.is_within(low, high)
        ]
        with self.session(progress, total=len(doubtful)):
            results = self.results([measuring(point, Effort.PRECISE) for point in doubtful])
        cells: dict[int, dict[str, float | None]] = {}
        for point, evidence in zip(doubtful, results, strict=True):
            numbers = [None] * 3 if evidence.flaw else estimate_of(evidence.figures, metric)
            cells[point] = dict(zip(names, numbers, strict=True))
        return cells

    def _is_time_to_store(self) -> bool:
        now_s = time.monotonic()
        is_due = now_s - self._stored_at_s >= _STORING_INTERVAL_S
        if is_due:
            self._stored_at_s = now_s
        return is_due

    def _store(self) -> None:
        if not self._has_unstored:
            return
        self._has_unstored = False
        # Another query may have stored its own measurements meanwhile.
        stored = _Stored(self._origin, self._read() | self._known)
        # Unlike msgspec, the module json can write inf.
        self._file.keep_measurements(json.dumps(msgspec.to_builtins(stored)))

    def _recalled(self, task: Task, record: StallRecord | None) -> Any:
        """Return a task's result if an earlier query or an export has it, and otherwise None."""
        if task.name in self._known or record is None:
            return self._known.get(task.name)
        is_same = task == measuring(task.point, Effort.ROUGH if record.is_rough else Effort.PRECISE)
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
        """The results by the name of their task, beginning with the stored ones."""
        return self._read()

    def _read(self) -> dict[str, Any]:
        with suppress(RaftfastError, ValueError, RecursionError):
            stored = msgspec.convert(json.loads(self._file.measurements()), _Stored)
            if stored.origin == self._origin:
                return stored.results
        return {}
