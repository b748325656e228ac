"""Merges consecutive runs of the same commit, and maps trends back to the individual files."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise

from raftfast._util.error_messages import Origin
from raftfast.benchmarks.origins import is_clean_commit
from raftfast.benchmarks.runs import run_metrics
from raftfast.checks.history.result import HistoryPoint, HistoryStep, Trend, Version
from raftfast.comparisons.elections import CENSORED, MINIMUM, is_known
from raftfast.comparisons.measurements.election_files import joined_elections
from raftfast.readers.folders import as_runs
from raftfast.readers.method import Method
from raftfast.statistics.metric import full_metric
from .result import BenchmarkTrend
from .trends import best_points


def mark_reruns(files: Sequence[Version], metrics: Sequence[str]) -> list[Version]:
    """Mark the consecutive runs of one commit.

    The files stay separate if only one version would remain, or if a metric is not available per
    run.
    """
    available = run_metrics(elections for file in files for elections in file.measured.values())
    if any(full_metric(metric) not in (*available, CENSORED) for metric in metrics):
        return list(files)
    groups: list[list[Version]] = []
    for file in files:
        if groups and all(_are_reruns(earlier, file) for earlier in groups[-1]):
            groups[-1].append(file)
        else:
            groups.append([file])
    if len(groups) == 1:
        return list(files)
    marked = []
    for first, *reruns in groups:
        commit = _clean_commit(first) if reruns else ""
        marked.append(replace(first, commit=commit))
        marked += (replace(file, commit=commit, is_rerun=True) for file in reruns)
    return marked


def _clean_commit(file: Version) -> str:
    """Return the commit of a single run without uncommitted changes, or an empty string."""
    methods = [elections.method for elections in file.measured.values()]
    commits = {commit for method in methods for commit in method.commits}
    if file.whole or len(commits) != 1 or any(method.is_folder for method in methods):
        return ""
    (commit,) = commits
    return commit if is_clean_commit(commit) else ""


def _are_reruns(file: Version, other: Version) -> bool:
    commit = _clean_commit(file)
    if not commit or commit != _clean_commit(other):
        return False
    shared = file.measured.keys() & other.measured.keys()
    methods = [(file.measured[name].method, other.measured[name].method) for name in shared]
    return not any(
        method.conflict(other_method) or _differ_in_processor(method, other_method)
        for method, other_method in methods
    )


def _differ_in_processor(method: Method, other: Method) -> bool:
    return (
        any(method.processors) and any(other.processors) and method.processors != other.processors
    )


def _spans(files: Sequence[Version]) -> list[range]:
    """Return the indexes of the files of each version."""
    starts = [index for index, file in enumerate(files) if not file.is_rerun]
    return [range(start, end) for start, end in pairwise([*starts, len(files)])]


def merge_reruns(files: Sequence[Version]) -> list[Version]:
    """Return the versions, with the runs of one commit merged as if they were in one folder."""
    versions = []
    for span in _spans(files):
        version = files[span.start]
        if len(span) > 1:
            runs = as_runs({str(index): files[index].measured for index in span}, Origin("history"))
            version = replace(version, measured=joined_elections([runs]))
        versions.append(version)
    return versions


def expand_to_files(trend: Trend, files: Sequence[Version]) -> Trend:
    """Convert a trend over the result of `merge_reruns` to a trend with a point for each file."""
    spans = _spans(files)

    def remapped[Item: (HistoryPoint, HistoryStep)](items: Sequence[Item]) -> list[Item]:
        return [item._replace(version=spans[item.version].start) for item in items]

    points = []
    for point in trend.points:
        span = spans[point.version]
        if len(span) == 1:
            points += remapped([point])
        elif isinstance(trend, BenchmarkTrend):  # Only benchmarks have reruns.
            points += _file_points(trend, {index: files[index] for index in span})
    if isinstance(trend, BenchmarkTrend):
        step_ranges = {
            spans[version].start: (spans[earliest].start, spans[latest].start)
            for version, (earliest, latest) in trend.step_ranges.items()
        }
        trend = replace(trend, step_ranges=step_ranges)
    return replace(
        trend,
        points=points,
        levels=remapped(trend.course),
        bounds=remapped(trend.bounds),
        steps=remapped(trend.steps),
        processor_changes=remapped(trend.processor_changes),
        outliers=[spans[version].start for version in trend.outliers],
    )


def _file_points(trend: BenchmarkTrend, files: Mapping[int, Version]) -> Iterator[HistoryPoint]:
    names = {name for file in files.values() for name in file.measured}
    # With a single benchmark, the trend uses its latest name, which older files may not have.
    name = names.pop() if len(names) == 1 else trend.benchmark
    by_version = {
        index: file.measured[name] for index, file in files.items() if name in file.measured
    }
    for point in best_points(by_version, trend.metric):
        elections = by_version[point.version]
        if trend.metric != MINIMUM and is_known(trend.metric, elections):
            yield point._replace(ends=elections.estimate(trend.metric).ends)
        else:
            yield point
