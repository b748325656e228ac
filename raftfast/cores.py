"""The processor cores that raftfast may use: their number, and work that is spread over them."""

from __future__ import annotations

import os
import sys
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TypeVar

from .interrupts import POLL_S, Background

Task = TypeVar("Task")
Outcome = TypeVar("Outcome")

_WINDOWS_WORKERS_MAX = 61
"""`ProcessPoolExecutor` refuses more workers on Windows."""


def usable() -> int:
    """Return the number of cores that this process may run on.

    `taskset`, a cpuset or a batch system such as Slurm can allow fewer than the machine has.
    """
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def workers(jobs: int | None = None) -> int:
    """Return the number of workers to start: `jobs`, or by default one for each usable core."""
    if jobs:
        return jobs
    return min(usable(), _WINDOWS_WORKERS_MAX) if sys.platform == "win32" else usable()


def map_on_cores(
    work: Callable[[Task], Outcome], tasks: Sequence[Task], jobs: int | None = None
) -> list[Outcome]:
    """Return `work(task)` for each task, computed by as many threads as there are `workers`.

    `work` should release the interpreter's lock. After an exception or Ctrl-C, no further task
    is started.
    """
    count = min(workers(jobs), len(tasks))
    if count <= 1:
        return [*map(work, tasks)]
    waiting = deque(enumerate(tasks))
    outcomes: dict[int, Outcome] = {}

    def take_tasks() -> None:
        try:
            while taken := _take(waiting):
                outcomes[taken[0]] = work(taken[1])
        finally:
            waiting.clear()

    threads = [Background(take_tasks) for _ in range(count)]
    try:
        for thread in threads:
            thread.start()
        for thread in threads:
            while thread.is_alive():
                thread.join(POLL_S)
            thread.result()
    finally:
        waiting.clear()
    return [outcomes[number] for number in range(len(tasks))]


def _take(waiting: deque[Task]) -> Task | None:
    with suppress(IndexError):
        return waiting.popleft()
    return None
