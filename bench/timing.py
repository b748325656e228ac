"""Times workloads on several versions of raftfast, which take turns.

A *round* is one call of a workload. A *run* is a few rounds in a new process, because the speed
also depends on the memory layout of the process.
"""

import os
import pickle
import resource
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from pathlib import Path
from statistics import median
from typing import NamedTuple

from bench.processes import BENCH, PYTHON
from bench.workloads import Workload


class CpuTime(NamedTuple):
    """The CPU time that a workload reports itself, if only part of its work counts."""

    total_s: float
    main_s: float = 0.0


def cpu_s() -> float:
    """The CPU time of this process, and of its child processes that have ended."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def variables(package: Path) -> dict[str, str]:
    """The environment in which PYTHON imports raftfast from the folder `package`."""
    path = os.pathsep.join(dict.fromkeys([str(package), str(BENCH.parent), *sys.path]))
    # Keep idle OpenBLAS threads and bytecode compilation out of the CPU time.
    fixed = {"OPENBLAS_NUM_THREADS": "1", "PYTHONDONTWRITEBYTECODE": ""}
    return {**os.environ, **fixed, "PYTHONPATH": path}


class Version:
    """A version of raftfast. For each workload, it holds each run's fastest round or an error."""

    def __init__(self, package: Path = BENCH.parent) -> None:
        self.package = package
        self.runs: dict[str, list[CpuTime]] = defaultdict(list)
        self.errors: dict[str, str] = {}
        self._process: subprocess.Popen[bytes] | None = None

    def times_ms(self, name: str) -> list[float]:
        return [1000 * run.total_s for run in self.runs.get(name, ())]

    def median_s(self, name: str) -> float:
        return median(self.times_ms(name)) / 1000

    def time_round(self, name: str, workload: Workload, run: int) -> CpuTime | None:
        """Return the time per unit of work, or None if this version cannot run the workload."""
        if name in self.errors:
            return None
        self._process = self._process or subprocess.Popen(
            [*PYTHON, "-P", "-c", "from bench.timing import serve; serve()"],
            env=variables(self.package),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        try:
            pickle.dump((name, workload, run), self._process.stdin)
            self._process.stdin.flush()
            response = pickle.load(self._process.stdout)
        except EOFError, BrokenPipeError:
            response = f"the process ended with {self._process.wait()}"
            self.close()
        if isinstance(response, str):
            self.errors[name] = response
            self.runs.pop(name, None)
            return None
        return CpuTime(*(seconds / workload.size for seconds in response))

    def close(self) -> None:
        if self._process:
            self._process.communicate()
        self._process = None


def add_run(workloads: Mapping[str, Workload], versions: list[Version]) -> None:
    """Add a run of each workload to each version. The versions alternate after every round."""
    try:
        for name, workload in workloads.items():
            run, times = len(versions[0].times_ms(name)), defaultdict(list)
            for version in (versions[::-1] if run % 2 else versions) * workload.rounds:
                times[version].append(version.time_round(name, workload, run))
            for version in versions:
                if name not in version.errors:
                    version.runs[name].append(min(times[version]))
    finally:
        for version in versions:
            version.close()


def serve() -> None:
    """Time a round of each workload that arrives on the standard input."""
    responses = os.fdopen(os.dup(1), "wb", buffering=0)
    os.dup2(2, 1)  # Keep what a workload prints out of the responses.
    ready: dict[str, Callable[[int], object]] = {}
    cores = sorted(os.sched_getaffinity(0)) if sys.platform == "linux" else []
    while sys.stdin.buffer.peek():
        name, workload, run = pickle.load(sys.stdin.buffer)
        # Virtual cores differ in speed, so the versions share one core, which differs between jobs.
        if cores:
            os.sched_setaffinity(0, [cores[(os.getppid() + run) % len(cores)]])
        try:
            if name not in ready:
                ready = {name: workload.prepare()}
            began_s = cpu_s()
            result = ready[name](workload.size)
            response = result if isinstance(result, CpuTime) else CpuTime(cpu_s() - began_s)
            del result
        except Exception as error:
            response = f"{type(error).__name__}: {error}"
        pickle.dump(response, responses)
