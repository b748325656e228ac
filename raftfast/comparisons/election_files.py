"""Reads files of measured elections, and pools the files of each benchmark."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import msgspec
import numpy as np

from .._util.error_messages import Origin
from ..errors import InputError
from ..readers.benchmark_names import with_distinct_names
from ..readers.election_times import ElectionTimes
from ..readers.folders import read_times
from ..readers.headings import ELECTIONS, Wanted
from ..readers.method import Method, pooled_method
from ..readers.outcomes import checked_rules
from ..readers.run_summary import RunSummary
from .elections import Elections, elections, further_columns


def read_files(
    paths: Sequence[str],
    key: str,
    column: str | None = None,
    unit_ms: float | None = None,
    per: str | None = None,
    failed_if: str | Sequence[str] | None = None,
    earlier: Iterable[Method] = (),
) -> dict[str, dict[str, ElectionTimes]]:
    """Return the elections in each file or folder, by path and then by benchmark or group.

    `Wanted` and `read_elections` describe the options. Raises InputError for `key` if a file cannot
    be read or is given twice.
    """
    for path in paths:
        if paths.count(path) > 1:
            raise InputError(f"{path} is given twice", key=key)
    methods = tuple(earlier)
    if not failed_if:
        failed_if = methods[0].failed_if if methods else ()
    rules = checked_rules(failed_if)
    if column is not None:
        column = column.strip()
    wanted = Wanted(ELECTIONS, column, unit_ms, methods, rules)
    return {path: read_times(path, Origin(key), wanted, per) for path in paths}


def joined_elections(files: Iterable[Mapping[str, ElectionTimes]]) -> dict[str, Elections]:
    """Merge the elections of several files by benchmark name.

    If every file has exactly one benchmark of failovers, they are merged regardless of their names,
    unless equal names belong to different packages. Raises InputError if the files of a benchmark
    describe different experiments.
    """
    given = list(files)
    files = with_distinct_names(given)
    has_stalls = any(part.stalls_ms for series in files for part in series.values())
    is_renamed = [list(series) for series in files] != [list(series) for series in given]
    have_one_benchmark = all(len(series) == 1 for series in files)
    if files and have_one_benchmark and not has_stalls and not is_renamed:
        names = {name for series in files for name in series}
        name = names.pop() if len(names) == 1 else ""
        parts = [part for series in files for part in series.values()]
        return {name: _pooled(parts)}
    parts_by_name: dict[str, list[ElectionTimes]] = {}
    for series in files:
        for name, part in series.items():
            parts_by_name.setdefault(name, []).append(part)
    return {name: _pooled(parts) for name, parts in parts_by_name.items()}


def _pooled(parts: Sequence[ElectionTimes]) -> Elections:
    """Merge the elections that several files have for one benchmark."""
    for part in parts:
        if conflict := parts[0].method.conflict(part.method):
            problem = "the files cannot be pooled, as they differ in {}: {} and {}"
            raise InputError(problem.format(*conflict), key="--measured")
    method = pooled_method([part.method for part in parts])
    if method.is_summary and not method.is_folder:
        method = msgspec.structs.replace(method, runs=_runs_of(parts))
        times_ms = np.array([run.value_ms("mean") for run in method.runs])
    else:
        times_ms = np.concatenate([part.times_ms for part in parts])
    stalls_ms = np.concatenate([part.stalls_ms for part in parts])
    are_means = any(part.are_means for part in parts)
    columns = [part.columns if part.method.hold_ms == method.hold_ms else {} for part in parts]
    return Elections(
        elections(times_ms),
        are_means,
        method,
        stalls_ms if stalls_ms.size else None,
        further_columns(columns, method),
    )


def _runs_of(parts: Iterable[ElectionTimes]) -> tuple[RunSummary, ...]:
    """Return the runs of several files, of which a plain table counts as one."""
    runs: list[RunSummary] = []
    for part in parts:
        runs += part.method.runs or Elections(elections(part.times_ms)).runs
    return tuple(runs)
