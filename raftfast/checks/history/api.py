"""`raftfast.history`: finds trends in the versions of a baseline or in a series of files.

A *baseline* is a file in which `raftfast check` saves results. A version has the `records` of its
simulated scenarios, and its `measured` times of real elections or of a code benchmark.

A *trend* follows one metric through the versions, and refers to each version by its index. A
*rerun* is a further file of benchmark runs from the same commit as the previous file.
"""

from __future__ import annotations

import os
import re
import warnings
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from raftfast._util.arguments import naming_arguments
from raftfast._util.error_messages import listed
from raftfast._util.outputs import check_input
from raftfast._util.type_aliases import FilePath
from raftfast._util.units import unit_length_ms
from raftfast._util.wording import joined, plural
from raftfast.checks import thresholds
from raftfast.checks.baselines import git
from raftfast.checks.baselines.baseline import ReadTimes
from raftfast.checks.checklist import DEFAULT_BASELINE, DEFAULT_FILE, Checklist
from raftfast.comparisons.elections import Elections
from raftfast.comparisons.measurements.benchmark_origins import origin_notes
from raftfast.comparisons.measurements.benchmark_runs import NEW, REMOVED, is_benchmark, noise_notes
from raftfast.comparisons.measurements.election_files import joined_elections, read_files
from raftfast.comparisons.measurements.moved_tests import with_latest_paths
from raftfast.errors import InputError, Notice
from raftfast.statistics.metric import single_metric
from .commit_runs import add_file_trends, expand_to_files, mark_reruns, merge_reruns
from .result import History, Trend, Version
from .stored_runs import in_numeric_order, stored_runs
from .tracked_metrics import measured_runs, trends
from .versions import of_file, versions_in_git, with_edits

_BASELINE_KEYS = (b"format", b"raftfast", b"scenarios")
_SEARCHED_BYTES = 2**24


@naming_arguments()
def history(
    *paths: FilePath,
    metrics: Sequence[str] = (),
    checks: FilePath | None = None,
    column: str | None = None,
    unit: str | None = None,
    per: str | None = None,
    failed_if: str | Sequence[str] | None = None,
) -> History:
    """Show how results changed over time, and find the steps, as `raftfast history` does.

    Args:
        *paths: One baseline or file of measured times, whose versions are read from git, or several
            of them, oldest first, or pytest-benchmark's storage folder. Among several paths, a
            folder of benchmark runs is one version. So are consecutive runs of one commit, although
            the result has an entry for each file. The default is baseline.json.
        metrics: The metrics to track. The default is those with a threshold in `checks`.
        checks: A check file, whose thresholds on a code benchmark also set the minimum size of a
            step. The default is raftfast.toml, if it exists.
        column: The column of the measured times, as for --column.
        unit: The unit of measured times if their files do not specify one, such as "us".
        per: The columns by which to group measured times, as for --per.
        failed_if: The criteria that mark failed elections in measured files, as for --failed-if.

    Returns:
        The `versions`, and the `trends` of each scenario and metric with their `steps`.

    Raises:
        InputError: A file or an argument is invalid.

    Example:
        >>> for run_number, ms in enumerate([200, 201, 300]):
        ...     _ = check(measured=range(ms, ms + 50), save=f"{run_number}.json")
        >>> [step.version for step in history("0.json", "1.json", "2.json").trends[0].steps]
        [2]
    """
    names = [os.fspath(path) for path in paths] or [DEFAULT_BASELINE]
    _check_metrics(metrics)
    unit_ms = unit_length_ms(unit)

    def read_times(path: str) -> dict[str, Elections]:
        files = read_files([path], "history", column, unit_ms, per, failed_if)
        return joined_elections(files.values())

    files, notes = _read(names, read_times)
    options = {"--column": column, "--unit": unit, "--per": per, "--failed-if": failed_if or None}
    are_baselines = all(_is_from_baseline(file) for file in files)
    for option, value in options.items():
        if value is not None and are_baselines:
            raise InputError("needs files of measured times", key=option)

    # A test that has moved to another file keeps one trend, under its latest name.
    renamed = with_latest_paths([file.measured for file in files])
    files = [replace(file, measured=times) for file, times in zip(files, renamed, strict=True)]
    files = mark_reruns(files, metrics)
    versions = merge_reruns(files)
    checklist = _checklist(checks, names[0], files[-1])
    all_trends = trends(versions, checklist, metrics)
    if not all_trends:
        raise InputError("no version has values for these metrics; choose others with --metrics")
    notes += _caveats(versions, all_trends)
    if len(versions) < len(files):  # Reruns were merged, but the result has an entry per file.
        all_trends = [expand_to_files(trend, files) for trend in all_trends]
        # Users' scripts may look up the unmerged files' trends by name and metric, so add them.
        all_trends = add_file_trends(all_trends, trends(files, checklist, metrics))
    source = names[0] if len(names) == 1 else "Files"
    return History(source, with_edits(files, checklist), all_trends, notes)


def _check_metrics(metrics: Sequence[str]) -> None:
    for name in map(single_metric, metrics):
        if not thresholds.is_metric(name):
            raise InputError(f"{name}: {thresholds.unknown(name)}", key="--metrics")
        if name == thresholds.NEEDLESS:
            raise InputError(f"{name}: a baseline does not store this rate", key="--metrics")


def _is_from_baseline(version: Version) -> bool:
    return version.whole is not None


def _read(names: Sequence[str], read_times: ReadTimes) -> tuple[list[Version], list[str]]:
    """Return a `Version` for each file, folder or commit, and notes for the report."""

    def version(path: str, name: str) -> Version:
        if git.is_revision(path) or (os.path.isfile(path) and _is_baseline(path)):
            return of_file(path, name, read_times=read_times)
        return Version(name, measured=read_times(path))

    if len(names) > 1:
        ordered = in_numeric_order(names)
        labelled = zip(ordered, _labels(ordered), strict=True)
        return [version(path, label) for path, label in labelled], _order_notes(names, ordered)
    (name,) = names
    if not os.path.isdir(name):
        return versions_in_git(name, read_times)
    return stored_runs(name, version), []


def _checklist(checks: FilePath | None, first_name: str, latest: Version) -> Checklist | None:
    """Load the given check file, or the default file for a baseline or a code benchmark."""
    if checks is not None:
        return Checklist.load(checks, is_measured=True)  # The file then needs no scenarios.
    candidates = (
        os.path.join(folder, DEFAULT_FILE) for folder in (os.path.dirname(first_name), "")
    )
    path = next(filter(os.path.isfile, candidates), None)
    if path is None:
        return None
    if _is_from_baseline(latest):
        return Checklist.load(path, is_measured=True)
    if not is_benchmark(latest.measured.values()):
        return None
    # Benchmarks can be tracked without a check file, so an invalid one is not an error.
    try:
        checklist = Checklist.load(path, is_measured=True)
    except InputError as error:
        warnings.warn(f"warning: {error}; its thresholds are not used", Notice, stacklevel=2)
        return None
    has_measured_thresholds = bool(checklist.measured)
    return checklist if has_measured_thresholds else None


def _order_notes(paths: Sequence[str], ordered: Sequence[str]) -> list[str]:
    for path, expected in zip(paths, ordered, strict=True):
        if path != expected:
            return [f"The files were reordered numerically, because {path} was out of order."]
    return []


def _labels(paths: Sequence[str]) -> Sequence[str]:
    names = [os.path.basename(os.path.normpath(path)) for path in paths]
    return names if len(set(names)) == len(names) else paths


def _caveats(versions: Sequence[Version], all_trends: Sequence[Trend]) -> Iterator[str]:
    """Yield notes on noise, on trends that cover fewer versions, and on leaderless elections."""
    if len(versions) > 1:
        yield from noise_notes([measured_runs(versions)])
    yield from origin_notes({version.name: version.measured.values() for version in versions})
    yield from _late_benchmark_notes(versions, all_trends)
    yield from _outlier_notes(versions, all_trends)
    election_trends = [trend for trend in all_trends if trend.benchmark is None]
    yield from _span_notes(versions, election_trends)
    yield from _fault_notes(versions, election_trends)
    yield from _censoring_notes(versions, election_trends)


def _span_notes(versions: Sequence[Version], all_trends: Sequence[Trend]) -> Iterator[str]:
    metrics_by_span: dict[tuple[str, int, int], list[str]] = defaultdict(list)
    for trend in all_trends:
        # `course` lists the versions in which the metric has a value or a lower bound, in order.
        first, last = trend.course[0].version, trend.course[-1].version
        if first > 0 or last < len(versions) - 1:
            metrics_by_span[trend.name, first, last].append(trend.metric)
    for (name, first, last), metrics in metrics_by_span.items():
        yield (
            f"For {joined(metrics)} of {name}, the first version with a value is "
            f"{versions[first].name}, and the last is {versions[last].name}."
        )


def _fault_notes(versions: Sequence[Version], all_trends: Sequence[Trend]) -> Iterator[str]:
    names = list({trend.name for trend in all_trends if trend.fault_changes})
    if not names:
        return
    changes = sorted({version for trend in all_trends for version in trend.fault_changes})
    places = listed(versions[version].name for version in changes)
    subject = f"fault of {names[0]}" if len(names) == 1 else f"faults of {len(names)} scenarios"
    yield (
        f"The {subject} changed at {places}, so better results there do not count as improvements. "
        "Saving a baseline scales built-in faults to the election timeout, whereas a check uses "
        "the scale of its baseline."
    )


def _outlier_notes(versions: Sequence[Version], all_trends: Sequence[Trend]) -> Iterator[str]:
    has_several = len({trend.title for trend in all_trends}) > 1
    runs = {(version, trend.title) for trend in all_trends for version in trend.outliers}
    names = [
        f"{title} in {versions[version].name}" if has_several else versions[version].name
        for version, title in sorted(runs)
    ]
    if names:
        yield f"Ignored as {plural('one-off outlier', len(names))}: {listed(names)}."


class _Failures(NamedTuple):
    version_name: str
    failed: int
    size: int


def _censoring_notes(versions: Sequence[Version], all_trends: Sequence[Trend]) -> Iterator[str]:
    """Explain how the trends treat elections and trials without a leader."""
    failing = []
    for version in versions:
        for elections in version.measured.values():
            sample = elections.sample
            is_code_benchmark = elections.method.tool
            if not is_code_benchmark and sample.seen < sample.size:
                failing.append(_Failures(version.name, sample.size - sample.seen, sample.size))
    if failing:
        name, failed, size = max(failing, key=lambda failures: failures.failed / failures.size)
        yield f"At worst, {failed:,} of {size:,} elections produced no leader, in {name}."
    has_lower_bounds = any(trend.bounds for trend in all_trends)
    if has_lower_bounds:
        yield 'A value with ">" is a lower bound, because too many trials did not finish.'
    if any(trend.metric.endswith("_ms.mean") for trend in all_trends):
        if failing:
            yield "In means, an election with no leader counts as the longest time in any version."
        records = (record for version in versions for record in version.records.values())
        if any(record.censored for record in records):
            yield "In means, a trial without a leader counts as lasting until its time limit."


def _late_benchmark_notes(
    versions: Sequence[Version], all_trends: Sequence[Trend]
) -> Iterator[str]:
    """Yield notes on the benchmarks that have no value in the first version."""
    titles_by_start: dict[int, list[str]] = defaultdict(list)
    for trend in all_trends:
        if trend.benchmark is not None and trend.verdict not in (NEW, REMOVED):
            first_with_value = trend.points[0].version
            titles_by_start[first_with_value].append(trend.title)
    for start, titles in sorted(titles_by_start.items()):
        if start > 0:
            names = listed(dict.fromkeys(titles))
            yield f"The first value of {names} is from {versions[start].name}."


def _is_baseline(path: str) -> bool:
    check_input(path)
    with open(path, "rb") as file:
        # Without its zero bytes, ASCII text in UTF-16 looks like UTF-8.
        start = file.read(_SEARCHED_BYTES).replace(b"\0", b"")
    return all(re.search(rb'"%b"\s*:' % key, start) for key in _BASELINE_KEYS)
