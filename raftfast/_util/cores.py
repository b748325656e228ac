"""Counts the processor cores that raftfast may use, and runs threads on them."""

from __future__ import annotations

import os
import sys
from collections import deque
from collections.abc import Callable, Sequence
from numbers import Integral
from typing import TypeVar

from ..errors import InputError
from .interrupts import in_threads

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
    if jobs is not None and (not isinstance(jobs, Integral) or jobs < 1):
        raise InputError(f"{jobs!r}: must be a whole number, at least 1", key="jobs")
    count = jobs or usable()
    return min(count, _WINDOWS_WORKERS_MAX) if sys.platform == "win32" else count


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
