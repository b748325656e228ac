"""Workers start only if the tasks take long, and a few tasks share all their cores."""

from concurrent.futures import CancelledError, Future
from contextlib import nullcontext
from itertools import pairwise
from types import SimpleNamespace

import pytest

from raftfast.errors import RunError
from raftfast.sweeps import cluster_runs
from raftfast.sweeps.cluster_runs import ClusterRuns, Task
from raftfast.sweeps.executors import Dask

JUDGE = SimpleNamespace(faults=None, spec=None)
calls = []


@pytest.fixture(autouse=True)
def no_earlier_calls():
    calls.clear()


def square(_judge, point):
    calls.append(point)
    return point**2


def results(runs, tasks):
    found = {task: result for batch in runs.each_batch(tasks) for task, result in batch.items()}
    return [found[task] for task in tasks]


def tasks(*points):
    return [Task(square, point) for point in points]


def test_progress_counts_the_tasks():
    reports = set()
    with ClusterRuns(JUDGE, 1, lambda *report: reports.add(report), total=2) as runs:
        assert results(runs, tasks(3, 4)) == [9, 16]
    assert reports - {(0, 2)} == {(1, 2), (2, 2)}


@pytest.mark.parametrize(("count", "threads"), [(1, 8), (2, 4), (3, 2), (8, 1), (40, 1)])
def test_a_few_tasks_share_the_cores_of_all_workers(monkeypatch, count, threads):
    batches = []

    def submit(batch):
        batches.append(batch)
        future = Future()
        future.set_result([0] * len(batch.tasks))
        return future

    monkeypatch.setattr(cluster_runs.processes, "submitter", lambda *_: nullcontext((submit, 15)))
    workers = SimpleNamespace(workers=8, close=lambda: None)
    with ClusterRuns.of_sweep(JUDGE, workers, tasks=8) as runs:
        results(runs, tasks(*range(count)))
    assert batches[0].threads == threads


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
    with ClusterRuns(JUDGE, jobs) as runs:
        clock.monotonic = lambda: 100 + elapsed_s
        assert results(runs, tasks(1, 2, 3, 4)) == [1, 4, 9, 16]
    assert started == pools
    assert calls == [1, 2, 3, 4]


@pytest.mark.parametrize(
    ("task_s", "sizes"), [(0, [6, 3, 2, 1]), (0.03, [2, 2, 2, 2, 2, 1, 1]), (1, 12 * [1])]
)
def test_a_batch_ends_when_its_time_is_up_and_its_other_tasks_run_later(monkeypatch, task_s, sizes):
    finished = [0]
    clock = SimpleNamespace(monotonic=lambda: task_s * len(calls))
    monkeypatch.setattr(cluster_runs, "time", clock)
    with ClusterRuns(JUDGE, 1, lambda done, _: finished.append(done)) as runs:
        assert results(runs, tasks(*range(12))) == [point**2 for point in range(12)]
    assert calls == list(range(12))
    assert [after - before for before, after in pairwise(sorted(set(finished)))] == sizes


@pytest.mark.parametrize(("workers", "size"), [(0, 32), (1, 32), (64, 8), (2000, 1)])
def test_each_worker_of_dask_gets_several_batches(monkeypatch, workers, size):
    batches = []

    def submit_batch(_dask, _work, batch):
        batches.append(batch)
        future = Future()
        future.set_result([task.point for task in batch.tasks])
        return future

    monkeypatch.setattr(Dask, "workers", workers)
    monkeypatch.setattr(Dask, "submit_batch", submit_batch)
    with ClusterRuns.of_sweep(SimpleNamespace(faults=None), Dask.__new__(Dask), 2000) as runs:
        assert results(runs, tasks(*range(2000))) == list(range(2000))
    assert len(batches[0].tasks) == size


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
        results(runs, tasks(7))
