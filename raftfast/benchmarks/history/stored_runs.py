"""Reads the folder in which pytest-benchmark stores its runs, as the versions of a history."""

import os
import re
from collections.abc import Callable
from dataclasses import replace

from msgspec import structs

from raftfast._util.error_messages import Origin
from raftfast.checks.history.file_order import in_numeric_order
from raftfast.checks.history.result import Version
from raftfast.errors import InputError
from raftfast.readers.benchmarks.formats import PYTEST
from raftfast.readers.folders import run_files

Load = Callable[[str, str], Version]
"""A function that reads the file at a path as a version with a name."""
_DATE = re.compile(rb'"datetime"\s*:\s*"([^"]*)"')
_TAIL_BYTES = 4096


def stored_runs(folder: str, load: Load) -> list[Version]:
    """Return the runs in a folder such as .benchmarks, which has a subfolder for each platform."""
    paths = [os.path.join(folder, name) for name in _visible_names(folder)]
    if len(paths) < 2 or not all(map(os.path.isdir, paths)):
        return [run for _, run in _runs_in(folder, folder, load)]
    dated = []
    for subfolder in filter(_visible_names, paths):
        platform = os.path.basename(subfolder)
        for path, run in _runs_in(subfolder, folder, load):
            dated.append((_read_date(path), _on_platform(run, platform)))
    if not dated:
        raise InputError("has only empty directories; it needs benchmark runs", source=folder)
    return [run for _, run in sorted(dated, key=lambda pair: pair[0])]


def _visible_names(folder: str) -> list[str]:
    try:
        return sorted(name for name in os.listdir(folder) if not name.startswith("."))
    except OSError as error:
        raise InputError(f"cannot be read ({error.strerror})", source=folder) from None


def _runs_in(folder: str, source: str, load: Load) -> list[tuple[str, Version]]:
    runs: list[tuple[str, Version]] = []
    for path in in_numeric_order(run_files(folder, Origin("history"))):
        run = load(path, os.path.basename(path))
        # Only pytest-benchmark numbers its runs, and records their commits.
        if any(side.method.tool == PYTEST for side in run.measured.values()):
            runs.append((path, run))
        elif runs:
            problem = "is not a run of pytest-benchmark; move it out of the folder"
            raise InputError(problem, source=path)
        else:
            raise InputError("is a directory, and so only one version; add others", source=source)
    return runs


def _read_date(path: str) -> bytes:
    """Return the time of a run in ISO format, which pytest-benchmark writes near the end."""
    with open(path, "rb") as file:
        file.seek(max(0, os.path.getsize(path) - _TAIL_BYTES))
        dates = _DATE.findall(file.read())
    return dates[-1] if dates else b""


def _on_platform(run: Version, platform: str) -> Version:
    """Treat the platform as part of the processor, because timings depend on the Python build."""
    measured = {}
    for name, times in run.measured.items():
        processors = tuple(
            f"{processor} with {platform}".strip() for processor in times.method.processors
        )
        measured[name] = times._replace(method=structs.replace(times.method, processors=processors))
    return replace(run, name=f"{platform}/{run.name}", measured=measured)
