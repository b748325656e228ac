"""Counts the processor cores that raftfast may use, and distributes work over them."""

from __future__ import annotations

import os
import sys
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import contextmanager
from numbers import Integral
from typing import TYPE_CHECKING, TypeVar

from ..errors import InputError, RunError
from .interrupts import end_with_parent, in_threads

if TYPE_CHECKING:
    from concurrent.futures import Future, ProcessPoolExecutor

Argument = TypeVar("Argument")
Task = TypeVar("Task")
Returned = TypeVar("Returned")

_WINDOWS_WORKERS_MAX = 61
"""The largest number of workers that `ProcessPoolExecutor` accepts on Windows."""


def usable() -> int:
    """Return the number of cores that this process may run on.

    `taskset`, a cpuset or a batch system such as Slurm can restrict a process to some of the
    machine's cores.
    """
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def workers(jobs: int | None = None) -> int:
    """Return the number of workers to start: `jobs`, or by default one for each usable core.

    Raises InputError unless `jobs` is None or a positive integer.
    """
    if jobs is not None:
        if not isinstance(jobs, Integral) or jobs < 1:
            raise InputError(f"{jobs!r}: must be a whole number, at least 1", key="jobs")
        return jobs
    return min(usable(), _WINDOWS_WORKERS_MAX) if sys.platform == "win32" else usable()


def start_method() -> str:
    """Return the `multiprocessing` start method for worker processes.

    A method that the program has already set takes precedence. Otherwise the method is "fork" where
    forking is available and safe, and "spawn" elsewhere. Forking is not safe on macOS. A forked
    worker does not import the main module, so forking works from any script.
    """
    import multiprocessing  # Imported late, because most commands start no other process.

    chosen = multiprocessing.get_start_method(allow_none=True)
    if chosen is not None:
        return chosen
    forks = "fork" in multiprocessing.get_all_start_methods() and sys.platform != "darwin"
    return "fork" if forks else "spawn"


def map_on_cores(
    work: Callable[[Task], Returned], tasks: Sequence[Task], jobs: int | None = None
) -> list[Returned]:
    """Return `work(task)` for each task, computed in up to `workers(jobs)` threads.

    `work` should release the GIL. After an exception or Ctrl-C, no further task is started.
    """
    count = min(workers(jobs), len(tasks))
    if count <= 1:
        return [*map(work, tasks)]
    waiting = deque(enumerate(tasks))
    outcomes: dict[int, Returned] = {}

    def take_tasks() -> None:
        while True:
            try:
                number, task = waiting.popleft()
            except IndexError:
                return
            outcomes[number] = work(task)

    in_threads([take_tasks] * count, stop=waiting.clear)
    return [outcomes[number] for number in range(len(tasks))]


def map_in_processes(
    work: Callable[[Task], Returned], tasks: Iterable[Task], jobs: int
) -> Generator[Returned, None, None]:
    """Yield `work(task)` for each task in order, using worker processes if `jobs` is above 1.

    Tasks are read from the iterable only as they are needed. Closing the generator ends the
    processes. Raises RunError if a worker process dies.
    """
    if jobs == 1:
        yield from map(work, tasks)
        return
    with process_pool(jobs, end_with_parent, _do_nothing) as pool:
        pending: deque[Future[Returned]] = deque()
        for task in tasks:
            pending.append(pool.submit(work, task))
            if len(pending) > 2 * jobs:
                yield pending.popleft().result()
        yield from (future.result() for future in pending)


def _do_nothing() -> None:
    pass


@contextmanager
def process_pool(
    jobs: int, initializer: Callable[[Argument], None], argument: Argument
) -> Iterator[ProcessPoolExecutor]:
    """Start worker processes that end with the `with` block. Raises RunError if a worker dies."""
    import multiprocessing
    from concurrent.futures.process import BrokenProcessPool, ProcessPoolExecutor

    method = start_method()
    pool = ProcessPoolExecutor(jobs, multiprocessing.get_context(method), initializer, (argument,))
    try:
        yield pool
    except BrokenProcessPool:
        problem = "a worker process died, perhaps for lack of memory"
        if method != "fork":
            problem += ', or because the script lacks an `if __name__ == "__main__":` guard'
        raise RunError(problem) from None
    except BaseException:
        for process in list((pool._processes or {}).values()):
            process.terminate()
        raise
    finally:
        pool.shutdown(wait=True, cancel_futures=True)
