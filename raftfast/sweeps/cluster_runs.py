"""Simulates the clusters of single points of a finished sweep, on all cores if that takes long.

Handing a task over can take as long as running it, so tasks run in batches. Their running times
differ widely, so a worker stops when its time is up, and hands the rest of its batch back.
"""

import math
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import ExitStack
from functools import partial
from typing import Any, NamedTuple

from raftfast._util import cores, processes
from raftfast._util.interrupts import POLL_S, Background
from raftfast._util.type_aliases import Progress
from raftfast.errors import RunError
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.faults import Faults
from .executors import Dask, Executor, strategy_calls
from .point_judge import PointJudge
from .specs.spec import Spec

_IN_PROCESS_S = 0.4
"""Worker processes start after this time, because most sweeps need less than that in total."""
_BATCH_S = 0.05  # A search waits for all its questions, so its batches are short.
_SWEEP_BATCH_S = 0.5
"""A sweep stores each batch, which keeps the main process busy for up to several milliseconds.
Shorter batches would supply only a few workers, and longer ones would lose more if it is killed."""
_BATCH_MAX = 32


class Task(NamedTuple):
    """A call of a method of `PointJudge` with the number of a point, and further `arguments`."""

    function: Callable[..., Any]
    point: int
    arguments: tuple[Any, ...] = ()

    @property
    def name(self) -> str:
        return f"{self.function.__name__} {self.point} {self.arguments}"


def measuring(point: int, effort: Effort, *arguments: float) -> Task:
    return Task(PointJudge.measure, point, (int(effort), *arguments))


class _Batch(NamedTuple):
    """Some tasks for one worker, the time within which they must start, and their threads."""

    tasks: list[Task]
    limit_s: float
    threads: int


def _run(faults: Faults | None, spec: Spec, batch: _Batch) -> list[Any]:
    """Return the results of as many tasks as start in time, and at least one."""
    judge = PointJudge(spec, faults, batch.threads)
    last_start = time.monotonic() + batch.limit_s
    results = []
    for task in batch.tasks:
        try:
            results.append(task.function(judge, task.point, *task.arguments))
        except Exception:
            if not results:
                raise
            break  # Save the earlier results. This task begins the next batch, and raises again.
        if time.monotonic() > last_start:
            break
    return results


class ClusterRuns(ExitStack):
    """Runs tasks. Leaving the `with` block ends the worker processes.

    `progress` receives the number of tasks that have been run, and their `total`, or 0 if unknown.
    """

    def __init__(
        self, judge: PointJudge, jobs: int | None, progress: Progress | None = None, total: int = 0
    ) -> None:
        super().__init__()
        self._judge = judge
        self._workers = cores.workers(jobs)
        self._progress = progress
        self._finished = 0
        self._total = total
        self._batch_s = _BATCH_S
        self._dask: Dask | None = None
        self._workers_due = time.monotonic() + _IN_PROCESS_S
        self._may_start_workers = self._workers > 1
        self._submit: Callable[[_Batch], Future[list[Any]]] = self._run_in_thread
        self._running_max = 1

    @classmethod
    def of_sweep(cls, judge: PointJudge, workers: Executor, tasks: int) -> ClusterRuns:
        """Prepare for the points of a running sweep, whose `workers` have finished its trials."""
        if isinstance(workers, Dask):
            runs = cls(judge, 1)
            runs._dask = workers
        else:
            workers.close()  # Their threads would keep new workers from being forked.
            runs = cls(judge, min(workers.workers, tasks))
        runs._batch_s = _SWEEP_BATCH_S
        runs._workers_due = -math.inf
        return runs

    def each_batch(self, tasks: Sequence[Task]) -> Iterator[dict[Task, Any]]:
        """Run these tasks, and yield their results in any order."""
        waiting = deque(tasks)
        running: dict[Future[list[Any]], list[Task]] = {}
        while waiting or running:
            self._choose_workers()
            while waiting and len(running) < self._running_max:
                # The batches shrink towards the end, so that the workers finish together.
                size = min(math.ceil(len(waiting) / (2 * self._running_max)), _BATCH_MAX)
                threads = self._threads(len(waiting) + sum(map(len, running.values())))
                batch = [waiting.popleft() for _ in range(size)]
                running[self._submit(_Batch(batch, self._batch_s, threads))] = batch
            for future in wait(running, POLL_S, FIRST_COMPLETED).done:
                batch = running.pop(future)
                if self._dask and self._dask.has_lost(future):
                    problem = f"point {batch[0].point}: Dask lost its task"
                    raise RunError(f"{problem}; run the same command again")
                results = future.result()
                self._finished += len(results)
                waiting.extendleft(reversed(batch[len(results) :]))
                yield dict(zip(batch, results, strict=False))
            self._report()

    def _threads(self, unfinished: int) -> int:
        """Return how many threads a task gets, so that a few tasks still use all workers' cores."""
        return max(self._workers // min(unfinished, self._running_max), 1)

    def _run_in_thread(self, batch: _Batch) -> Future[list[Any]]:
        """Run a batch beside this thread, which must show progress and react to Ctrl-C."""
        thread = Background(partial(_run, self._judge.faults, self._judge.spec, batch))
        thread.start()
        while not thread.wait(POLL_S):
            self._report()
        thread.join()  # It would keep the workers from being forked.
        future: Future[list[Any]] = Future()
        future.set_result(thread.result())
        return future

    def _choose_workers(self) -> None:
        if self._dask:
            remote_work = partial(_run, self._judge.faults)
            self._submit = partial(self._dask.submit_batch, remote_work)
            self._running_max = 2 * self._dask.workers + 1  # Workers may join or leave at any time.
        elif self._may_start_workers and time.monotonic() >= self._workers_due:
            self._may_start_workers = False
            work = partial(_run, self._judge.faults, self._judge.spec)
            behaviour = partial(strategy_calls, self._judge.spec)
            submitter = processes.submitter(work, self._workers, behaviour)
            self._submit, self._running_max = self.enter_context(submitter)

    def _report(self) -> None:
        if self._progress is not None:
            self._progress(self._finished, self._total)
