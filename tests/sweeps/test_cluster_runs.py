"""Each task runs once, and workers start only if the tasks take long."""

from concurrent.futures import CancelledError, Future
from contextlib import nullcontext
from itertools import pairwise
from types import SimpleNamespace

import pytest

from raftfast.errors import RunError
from raftfast.sweeps import cluster_runs
from raftfast.sweeps.cluster_runs import ClusterRuns, Task
from raftfast.sweeps.executors import Dask


def square(judge, point):
    judge.calls.append(point)
    return point**2


def tasks(*points):
    return [Task(square, point) for point in points]


def test_progress_counts_the_tasks_that_were_not_known():
    calls = []
    reports = set()
    known = {Task(square, 2).name: "stored"}
    with ClusterRuns(
        SimpleNamespace(calls=calls, spec=None), 1, lambda *report: reports.add(report), known
    ) as runs:
        assert list(runs.results(tasks(3, 2, 3, 4))) == [9, "stored", 9, 16]
    assert calls == [3, 4]
    assert reports - {(0, 0)} == {(1, 0), (2, 0)}


@pytest.mark.parametrize(
    ("jobs", "elapsed_s", "pools"), [(1, 0.41, []), (2, 0.39, []), (2, 0.41, [2])]
)
def test_workers_start_once_if_the_tasks_take_long(monkeypatch, jobs, elapsed_s, pools):
    started = []

    def submitter(function, workers, behaviour):
        def submit(task):
            future = Future()
            future.set_result(function(task))
            return future

        started.append(workers)
        return nullcontext((submit, workers))

    clock = SimpleNamespace(monotonic=lambda: 100)
    monkeypatch.setattr(cluster_runs, "time", clock)
    monkeypatch.setattr(cluster_runs.processes, "submitter", submitter)
    calls = []
    with ClusterRuns(SimpleNamespace(calls=calls, spec=None), jobs, None, {}) as runs:
        clock.monotonic = lambda: 100 + elapsed_s
        assert runs.results(tasks(1, 2, 3, 4)) == [1, 4, 9, 16]
    assert started == pools
    assert calls == [1, 2, 3, 4]


@pytest.mark.parametrize(
    ("task_s", "sizes"), [(0, [6, 3, 2, 1]), (0.03, [2, 2, 2, 2, 2, 1, 1]), (1, 12 * [1])]
)
def test_a_batch_ends_when_its_time_is_up_and_its_other_tasks_run_later(monkeypatch, task_s, sizes):
    calls = []
    finished = [0]
    clock = SimpleNamespace(monotonic=lambda: task_s * len(calls))
    monkeypatch.setattr(cluster_runs, "time", clock)
    judge = SimpleNamespace(calls=calls, spec=None)
    with ClusterRuns(judge, 1, lambda done, _: finished.append(done), {}) as runs:
        assert runs.results(tasks(*range(12))) == [point**2 for point in range(12)]
    assert calls == list(range(12))
    assert [after - before for before, after in pairwise(sorted(set(finished)))] == sizes


@pytest.mark.parametrize(("workers", "size"), [(0, 32), (1, 32), (64, 8), (2000, 1)])
def test_each_worker_of_dask_gets_several_batches(monkeypatch, workers, size):
    batches = []

    def submit_batch(_dask, _work, batch):
        batches.append(batch)
        future = Future()
        future.set_result([task.point for task in batch])
        return future

    monkeypatch.setattr(Dask, "workers", workers)
    monkeypatch.setattr(Dask, "submit_batch", submit_batch)
    with ClusterRuns.of_sweep(SimpleNamespace(faults=None), Dask.__new__(Dask), 2000) as runs:
        assert runs.results(tasks(*range(2000))) == list(range(2000))
    assert len(batches[0]) == size


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_a_task_that_dask_has_lost_names_its_point(monkeypatch, is_cancelled):
    future = Future()
    if is_cancelled:
        future.cancel()
        future.set_running_or_notify_cancel()
    else:
        future.set_exception(CancelledError())
    monkeypatch.setattr(Dask, "workers", 1)
    monkeypatch.setattr(Dask, "submit_batch", lambda *_: future)
    monkeypatch.setattr(Dask, "died", lambda _, error: isinstance(error, CancelledError))
    runs = ClusterRuns.of_sweep(SimpleNamespace(faults=None), Dask.__new__(Dask), 1)
    with runs, pytest.raises(RunError, match=r"^point 7: Dask lost its task; run the same"):
        runs.results(tasks(7))
