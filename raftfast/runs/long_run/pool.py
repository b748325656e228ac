"""Runs long simulations side by side. Much of their work is in Python, so they need processes."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import contextmanager
from functools import partial
from itertools import islice
from typing import Any, TypeVar

from ..._util import cores
from ..._util.interrupts import end_with_parent
from ...scenarios.scenario import Scenario

Task = TypeVar("Task")
Returned = TypeVar("Returned")
_work: Callable[[Any], Any]


def workers_for(scenarios: Iterable[Scenario], jobs: int | None) -> int:
    """Return the number of processes to use. Only a forked process can call a C function."""
    has_c = any(x.timeouts.code and not x.timeouts.code.is_python for x in scenarios)
    return 1 if has_c and cores.start_method() != "fork" else cores.workers(jobs)


@contextmanager
def submitter(
    work: Callable[[Task], Returned], workers: int
) -> Iterator[Callable[[Task], Future[Returned]]]:
    """Yield a function that starts `work(task)`, or that runs it at once if there is one worker.

    Each process receives `work` when it starts, so a forked process needs no pickle of it.
    """
    if workers == 1:
        yield partial(_run_now, work)
        return
    with cores.process_pool(workers, _open, work) as pool:
        yield lambda task: pool.submit(_run, task)


def each_result(
    work: Callable[[Task], Returned], tasks: Sequence[Task], workers: int
) -> Generator[tuple[Task, Returned], None, None]:
    """Yield each task with its result, in the order in which they are finished."""
    workers = max(1, min(workers, len(tasks)))
    waiting = iter(tasks)
    running: dict[Future[Returned], Task] = {}
    with submitter(work, workers) as submit:
        while True:
            running |= {submit(x): x for x in islice(waiting, 2 * workers - 1 - len(running))}
            if not running:
                return
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                yield running.pop(future), future.result()


def _run_now(work: Callable[[Task], Returned], task: Task) -> Future[Returned]:
    future: Future[Returned] = Future()
    future.set_result(work(task))
    return future


def _open(work: Callable[[Any], Any]) -> None:
    global _work  # noqa: PLW0603 - one kind of work per process
    _work = work
    end_with_parent(lambda: None)


def _run(task: Any) -> Any:
    return _work(task)
