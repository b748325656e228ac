"""Counts the instructions of workloads under valgrind, and describes the environment."""

import json
import os
import re
import sys
import tempfile
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from bench.baseline import Count
from bench.processes import BENCH, PYTHON, BenchError, last_line, output_of
from bench.workloads import WORKLOADS

COUNTER = ("valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null")

_WORKLOADS = (*PYTHON, str(BENCH / "workloads.py"))
_COUNTED = re.compile(r"^==\d+== I\s+refs:\s+([\d,]+)\s*$", re.MULTILINE)
_COMPILER = re.compile(rb"(?:GCC: \([^)]*\)|clang version) [0-9][^\0\n(]*")
_CYTHON = re.compile(rb"_cython_(\d+(?:_\w+?)*)[.\0]")
# Everything else that affects the count is fixed: the hash seed, BLAS threads, colours, and the
# width of the terminal. Of this process's environment, only the variables in _KEPT are passed on.
_FIXED = {
    "PYTHONHASHSEED": "0",
    "OPENBLAS_NUM_THREADS": "1",
    "OMP_NUM_THREADS": "1",
    "MKL_NUM_THREADS": "1",
    "NO_COLOR": "1",
    "COLUMNS": "100",
    "LC_ALL": "C.UTF-8",
}
_KEPT = ("PATH", "HOME", "TMPDIR", "PYTHONPATH", "VIRTUAL_ENV", "LD_LIBRARY_PATH", "VALGRIND_LIB")
# This script runs in the measured environment, which may differ from this process's environment.
_ENVIRONMENT_SCRIPT = """
import importlib.metadata, json, os, platform, sys, sysconfig
import raftfast._compiled.simulator as simulator
root = os.path.dirname(os.path.dirname(os.path.dirname(simulator.__file__)))
optimised = "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
print(json.dumps({
    "extension": simulator.__file__,
    "path": [root, *(path for path in sys.path if path.endswith("-packages"))],
    "machine": platform.machine(),
    "python": f"{platform.python_version()} by {platform.python_compiler()}"
    + ("" if optimised else ", not optimised"),
    **{name: importlib.metadata.version(name)
       for name in ("numpy", "scipy", "click", "rich", "msgspec")},
}))
"""


def environment(path: Path | None = None) -> dict[str, str]:
    """Return what the counts depend on: machine, Python, compiler, Cython, and packages.

    `path` is the folder to import raftfast from, by default the installed one. Raises BenchError if
    the extension is not built.
    """
    facts = _environment_facts(path)
    del facts["path"]
    return facts | built_by(Path(facts.pop("extension")).read_bytes())


def _environment_facts(path: Path | None) -> dict[str, Any]:
    return json.loads(output_of([sys.executable, "-c", _ENVIRONMENT_SCRIPT], _variables(path)))


def built_by(extension: bytes) -> dict[str, str]:
    """The compilers and the Cython version that an extension's binary names."""
    compilers = sorted({match.decode().strip() for match in _COMPILER.findall(extension)})
    cython = _CYTHON.search(extension)
    return {
        "compiler": ", ".join(compilers) or "unknown",
        "cython": cython[1].decode().replace("_", ".") if cython else "unknown",
    }


def count(names: Sequence[str], jobs: int, path: Path | None = None) -> dict[str, Count]:
    """Count instructions and events per unit of each workload, `jobs` workloads at a time.

    `path` is as for `environment`. Raises BenchError if a workload or valgrind fails.
    """
    variables = _variables(os.pathsep.join(_environment_facts(path)["path"]))
    starts = [name for name in names if WORKLOADS[name].arguments]
    forked = [name for name in names if name not in starts]
    # Run once without counting, which writes missing .pyc files.
    for command in (_WORKLOADS, *map(_command, starts)):
        output_of(command, variables)
    with ThreadPoolExecutor(jobs) as pool:
        groups = [forked[job::jobs] for job in range(min(jobs, len(forked)))]
        futures = [pool.submit(_count_forked, group, variables) for group in groups]
        futures += [pool.submit(_count_start, name, variables) for name in starts]
        counts = {name: result for future in futures for name, result in future.result().items()}
    return {name: counts[name] for name in names}


def _command(name: str) -> list[str]:
    return [*PYTHON, "-m", "raftfast", *WORKLOADS[name].arguments]


def _count_start(name: str, variables: Mapping[str, str]) -> dict[str, Count]:
    whole, bare = (
        max(_under_valgrind(command, variables)[0].values())
        for command in (_command(name), [*PYTHON, "-c", "pass"])
    )
    return {name: Count(float(whole - bare))}


def _count_forked(names: Sequence[str], variables: Mapping[str, str]) -> dict[str, Count]:
    """A forked process inherits its parent's count, so the slow warm-up is needed only once."""
    instructions, output = _under_valgrind([*_WORKLOADS, *names], variables)
    lines = list(map(json.loads, output.splitlines()))
    counts = {}
    for name, (idle, _), (busy, events) in zip(names, lines[::2], lines[1::2], strict=True):
        size = WORKLOADS[name].size
        counts[name] = Count((instructions[busy] - instructions[idle]) / size, events / size)
    return counts


def _under_valgrind(
    command: Sequence[str], variables: Mapping[str, str]
) -> tuple[dict[int, int], str]:
    """Return the instruction counts by process id, and the output."""
    with tempfile.TemporaryDirectory() as folder:
        output = output_of([*COUNTER, f"--log-file={folder}/%p", *command], variables)
        logs = {int(log.name): log.read_text(encoding="utf-8") for log in Path(folder).iterdir()}
    # A process that executes another program is not counted.
    counted = {pid: log for pid, log in logs.items() if _COUNTED.search(log)} or logs
    return {pid: instructions_of(log) for pid, log in counted.items()}, output


def instructions_of(log: str) -> int:
    """Read the number of instructions from a cachegrind log. Raises BenchError if it has none."""
    match = _COUNTED.search(log)
    if match is None:
        raise BenchError(f"valgrind did not count: {last_line(log)}")
    return int(match[1].replace(",", ""))


def _variables(path: Path | str | None) -> dict[str, str]:
    kept = {key: os.environ[key] for key in _KEPT if key in os.environ}
    return kept | _FIXED | ({} if path is None else {"PYTHONPATH": str(path)})
