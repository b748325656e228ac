"""The number of processor cores that raftfast may use, and so the default number of workers."""

from __future__ import annotations

import os
import sys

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
