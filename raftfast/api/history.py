"""`raftfast.history`: finds trends in the versions of a baseline or in a series of files.

A *baseline* is a file in which `raftfast check` saves results. A version has the `records` of its
simulated scenarios, and its `measured` times of real elections or of a code benchmark.

A *trend* follows one metric through the versions, and refers to each version by its index.
"""

import os
import re
import warnings
from collections.abc import Sequence

from raftfast._util.arguments import naming_arguments
from raftfast._util.outputs import check_input
from raftfast._util.type_aliases import FilePath
from raftfast._util.units import unit_length_ms
from raftfast.checks import thresholds
from raftfast.checks.baselines import git
from raftfast.checks.baselines.baseline import ReadTimes
from raftfast.checks.checklist import DEFAULT_BASELINE, DEFAULT_FILE, Checklist
from raftfast.checks.history.file_order import in_numeric_order
from raftfast.checks.history.result import History, Version
from raftfast.checks.history.tracked_metrics import Tracker
from raftfast.checks.history.versions import of_file, versions_in_git
from raftfast.comparisons.elections import Elections
from raftfast.comparisons.measurements.election_files import joined_elections, read_files
from raftfast.errors import InputError, Notice
from raftfast.statistics.metric import single_metric
lazy from raftfast.benchmarks.history.stored_runs import stored_runs
lazy from raftfast.benchmarks.history.tracker import BenchmarkTracker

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

    source = names[0] if len(names) == 1 else "Files"
    checklist = _checklist(checks, names[0], files[-1])
    if any(map(_has_benchmarks, files)):
        return BenchmarkTracker(checklist, metrics).history(source, files, notes)
    return Tracker(checklist, metrics).history(source, files, notes)


def _has_benchmarks(version: Version) -> bool:
    return any(times.method.tool for times in version.measured.values())


def _check_metrics(metrics: Sequence[str]) -> None:
    for name in map(single_metric, metrics):
        if not thresholds.is_metric(name):
            raise InputError(f"{name}: {thresholds.unknown(name)}", key="--metrics")
        if name in thresholds.CLUSTER_METRICS:
            problem = "a history shows only the trials; use a metric such as election_ms.mean"
            raise InputError(f"{name}: {problem}", key="--metrics")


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
    if not _has_benchmarks(latest):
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


def _is_baseline(path: str) -> bool:
    check_input(path)
    with open(path, "rb") as file:
        # Without its zero bytes, ASCII text in UTF-16 looks like UTF-8.
        start = file.read(_SEARCHED_BYTES).replace(b"\0", b"")
    return all(re.search(rb'"%b"\s*:' % key, start) for key in _BASELINE_KEYS)
