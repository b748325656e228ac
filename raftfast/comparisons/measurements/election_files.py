"""Reads files of measured elections, and pools the files of each series.

A *series* is a named set of times, such as a group of rows.
"""

import warnings
from collections.abc import Iterable, Mapping, Sequence

import msgspec
import numpy as np

from raftfast._util.error_messages import Origin
from raftfast.comparisons.elections import Elections, elections, further_columns
from raftfast.errors import InputError, Notice
from raftfast.readers.columns.headings import ELECTIONS, Wanted
from raftfast.readers.columns.outcomes import checked_criteria
from raftfast.readers.folders import read_times
from raftfast.readers.method import Method, pooled_method
from raftfast.readers.run_summary import RunSummary
from raftfast.readers.times.benchmark_names import disambiguate_names, match_names
from raftfast.readers.times.election_times import ElectionTimes
from raftfast.readers.times.moved_tests import with_latest_paths

Side = Mapping[str, Elections]
"""The elections of each series in one version."""

_MEASURED = "--measured"
_POOLED = (
    "the files of each side were pooled as runs, because the sides have no benchmark name in common"
)
_BY_POSITION = "equal commands were paired by position, because the sides share no parameters"


def read_files(
    paths: Sequence[str],
    key: str,
    column: str | None = None,
    unit_ms: float | None = None,
    per: str | None = None,
    failed_if: str | Sequence[str] | None = None,
    earlier: Iterable[Method] = (),
) -> dict[str, dict[str, ElectionTimes]]:
    """Return the elections in each file or folder, by path and then by series.

    `Wanted` and `read_elections` describe the options. Raises InputError for `key` if a file cannot
    be read or is given twice.
    """
    for path in paths:
        if paths.count(path) > 1:
            raise InputError(f"{path} is given twice", key=key)
    methods = tuple(earlier)
    if not failed_if:
        failed_if = methods[0].failed_if if methods else ()
    criteria = checked_criteria(failed_if)
    if column is not None:
        column = column.strip()
    wanted = Wanted(
        names=ELECTIONS, column=column, unit_ms=unit_ms, earlier=methods, failed_if=criteria
    )
    return {path: _as_one_file(read_times(path, Origin(key), wanted, per), key) for path in paths}


def _as_one_file(files: Sequence[dict[str, ElectionTimes]], key: str) -> dict[str, ElectionTimes]:
    if len(files) == 1:
        return files[0]
    return {name: _as_read(pooled) for name, pooled in joined_elections(files, key).items()}


def joined_elections(
    files: Iterable[Mapping[str, ElectionTimes]], key: str = _MEASURED
) -> dict[str, Elections]:
    """Merge the elections of several files by series name.

    Raises InputError for `key` if the files of a series describe different experiments.
    """
    parts_by_name: dict[str, list[ElectionTimes]] = {}
    for series in disambiguate_names(list(files)):
        for name, part in series.items():
            parts_by_name.setdefault(name, []).append(part)
    return {name: _pooled(parts, key) for name, parts in parts_by_name.items()}


def match_series(sides: Sequence[Side]) -> tuple[list[dict[str, Elections]], list[str]]:
    """Give each series the same name on all sides.

    If the names from files or parameters match nothing, their fallback names are used, with a
    warning. The second result has a clause for each such guess.
    """
    named = with_latest_paths(match_names(sides))
    fallbacks = [_fallback_names(side) for side in named]
    renamed = []
    guesses = []
    for index, side in enumerate(named):
        others = [i for i in range(len(named)) if i != index]
        other_names = {name for i in others for name in named[i]}
        other_fallbacks = {name for i in others for name in fallbacks[i].values()}
        side_fallbacks = fallbacks[index]
        is_matched = not other_names.isdisjoint(side_fallbacks)
        could_match = not (other_names | other_fallbacks).isdisjoint(side_fallbacks.values())
        if is_matched or not could_match:
            renamed.append(side)
            continue
        renamed.append(_renamed(side, side_fallbacks))
        guesses.append(_POOLED if "" in side_fallbacks.values() else _BY_POSITION)
    guesses = list(dict.fromkeys(guesses))
    for guess in guesses:
        warnings.warn(f"warning: {guess}", Notice, 2)
    return renamed, guesses


def _fallback_names(side: Side) -> dict[str, str]:
    fallbacks = {name: times.method.fallback_name for name, times in side.items()}
    return {
        name: fallback
        for name, fallback in fallbacks.items()
        if fallback is not None and fallback != name
    }


def _renamed(side: Side, new_names: Mapping[str, str]) -> dict[str, Elections]:
    """Rename some series, and merge those that then have the same name."""
    parts_by_name: dict[str, list[Elections]] = {}
    for name, times in side.items():
        parts_by_name.setdefault(new_names.get(name, name), []).append(times)
    renamed = {}
    for name, parts in parts_by_name.items():
        renamed[name] = parts[0] if len(parts) == 1 else _pooled([_as_read(part) for part in parts])
    return renamed


def _as_read(measured: Elections) -> ElectionTimes:
    columns = {name: sample.by_trial.tolist() for name, sample in measured.columns.items()}
    times_ms = measured.sample.by_trial.tolist()
    stalls_ms = [] if measured.stalls_ms is None else measured.stalls_ms.tolist()
    return ElectionTimes(times_ms, measured.are_means, measured.method, stalls_ms, columns)


def _pooled(parts: Sequence[ElectionTimes], key: str = _MEASURED) -> Elections:
    """Merge the elections that several files have for one series."""
    for part in parts:
        if conflict := parts[0].method.conflict(part.method):
            problem = "the files cannot be pooled, as they differ in {}: {} and {}"
            raise InputError(problem.format(*conflict), key=key)
    method = pooled_method([part.method for part in parts])
    if method.is_summary and not method.is_folder:
        method = msgspec.structs.replace(method, runs=_collect_runs(parts))
        times_ms = np.array([run.value_ms("mean") for run in method.runs])
    else:
        times_ms = np.concatenate([part.times_ms for part in parts])
    stalls_ms = np.concatenate([part.stalls_ms for part in parts])
    are_means = any(part.are_means for part in parts)
    columns = [part.columns if part.method.hold_ms == method.hold_ms else {} for part in parts]
    return Elections(
        sample=elections(times_ms),
        are_means=are_means,
        method=method,
        stalls_ms=stalls_ms if stalls_ms.size else None,
        columns=further_columns(columns, method),
    )


def _collect_runs(parts: Iterable[ElectionTimes]) -> tuple[RunSummary, ...]:
    """Return the runs of several files, counting a table of times as one run."""
    runs: list[RunSummary] = []
    for part in parts:
        runs += part.method.runs or Elections(elections(part.times_ms)).runs
    return tuple(runs)
