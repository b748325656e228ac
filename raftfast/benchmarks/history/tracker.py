"""Chooses the trends of each benchmark.

A *rerun* is a further file of runs from the same commit as the previous file.
"""

import warnings
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

from raftfast._util.error_messages import listed
from raftfast.benchmarks.origins import origin_notes
from raftfast.benchmarks.outliers import without_outliers
from raftfast.benchmarks.runs import are_runs, is_benchmark, noise_notes, run_metrics
from raftfast.benchmarks.subclasses import extended
from raftfast.checks.history.notes import election_notes, ignored_run_notes
from raftfast.checks.history.result import History, Trend, Version
from raftfast.checks.history.tracked_metrics import Tracker, file_trends
from raftfast.checks.history.versions import with_edits
from raftfast.checks.result import NEW, REMOVED
from raftfast.checks.thresholds import ByMetric
from raftfast.comparisons.elections import Elections
from raftfast.comparisons.measurements.election_files import match_series
from raftfast.comparisons.metrics import is_rate
from raftfast.errors import Notice
from raftfast.readers.times.moved_tests import with_latest_paths
from .commit_runs import expand_to_files, mark_reruns, merge_reruns
from .processor_steps import without_processor_changes
from .result import BenchmarkHistory, BenchmarkTrend, benchmark_trends, other_trends
from .trends import noise_between_runs, run_trends, slowdown_thresholds, trend_verdict, with_steps


class BenchmarkTracker(Tracker):
    """Finds the trends in a history in which a benchmark tool has measured some of the times."""

    def history(self, source: str, files: Sequence[Version], notes: Sequence[str]) -> History:
        # A test that has moved to another file keeps one trend, under its latest name.
        renamed = with_latest_paths([file.measured for file in files])
        files = [replace(file, measured=times) for file, times in zip(files, renamed, strict=True)]
        files = mark_reruns(files, self.metrics)
        versions = merge_reruns(files)
        trends = self._required_trends(versions)
        all_notes = [*notes, *_notes(versions, trends)]
        if len(versions) < len(files):  # Reruns were merged, but the result has an entry per file.
            trends = [expand_to_files(trend, files) for trend in trends]
        return BenchmarkHistory(source, with_edits(files, self.checklist), trends, all_notes)

    @property
    def _thresholds(self) -> ByMetric:
        return self.checklist.measured if self.checklist else {}

    def _matched(self, versions: Sequence[Version]) -> list[dict[str, Elections]]:
        return _matched_runs(versions)

    def _name_of_single_series(self, measured: Sequence[Mapping[str, Elections]]) -> str:
        """Return the latest name that came from a folder, if any."""
        named = [item for series in measured for item in series.items()]
        return next((name for name, side in reversed(named) if side.method.is_folder), "")

    def _series_trends(
        self, name: str, title: str, runs: Mapping[int, Elections], versions: Sequence[Version]
    ) -> Sequence[Trend]:
        runs = _comparable_runs(runs, versions)
        if not is_benchmark(runs.values()):
            return super()._series_trends(name, title, runs, versions)
        search = partial(self._judged_trends, name, title, are_runs(runs.values()))
        return without_processor_changes(search(runs, len(versions) - 1), runs, search)

    def _judged_trends(
        self,
        name: str,
        title: str,
        by_runs: bool,
        runs: Mapping[int, Elections],
        latest: int | None = None,
    ) -> list[BenchmarkTrend]:
        """`latest` is the last version, which may lack the benchmark."""
        thresholds = self._thresholds
        if by_runs:
            trends = list(run_trends(name, runs, self.metrics, thresholds))
        else:
            requested = self._requested(runs)
            found = file_trends(name, runs, requested, noise_between_runs)
            trends = [extended(trend, BenchmarkTrend) for trend in found]
            trends = _apply_thresholds(name, trends, runs, requested, thresholds)
        last = max(runs) if latest is None else latest
        is_default = not by_runs and not self.metrics
        return [
            replace(
                trend,
                verdict=trend_verdict(trend, runs, last, thresholds),
                benchmark=title,
                count_unit=runs[max(runs)].method.count_unit,
                is_default=is_default and not trend.limit,
            )
            for trend in trends
        ]

    def _requested(self, runs: Mapping[int, Elections]) -> list[str]:
        metrics = super()._requested(runs)
        if self.metrics or not is_benchmark(runs.values()):
            return metrics
        thresholds = self._thresholds
        if any(slowdown_thresholds(thresholds, metric) for metric in run_metrics(runs.values())):
            # Such a threshold replaces the defaults for the times.
            return [metric for metric in metrics if metric in thresholds or is_rate(metric)]
        return metrics


def _matched_runs(versions: Sequence[Version]) -> list[dict[str, Elections]]:
    """Return the runs of each version by their matched names, with their outliers marked."""
    measured, _ = match_series([version.measured for version in versions])
    return without_outliers(measured, (version.name for version in versions))


def measured_runs(versions: Sequence[Version]) -> list[Elections]:
    """Return the runs of all versions and benchmarks, as the trends use them."""
    return [run for series in _matched_runs(versions) for run in series.values()]


def _apply_thresholds(
    name: str,
    trends: Sequence[BenchmarkTrend],
    runs: Mapping[int, Elections],
    metrics: Sequence[str],
    thresholds: ByMetric,
) -> list[BenchmarkTrend]:
    """Evaluate a benchmark's single files against the check file's thresholds, if it has any."""
    gated = [metric for metric in metrics if slowdown_thresholds(thresholds, metric)]
    judged = [
        with_steps(trend, runs, thresholds) if trend.metric in gated else trend for trend in trends
    ]
    # `check` also applies thresholds to a minimum or a reported median, although they have no
    # interval.
    reported = set(run_metrics(runs.values())) - {trend.metric for trend in trends}
    if others := [metric for metric in dict.fromkeys(gated) if metric in reported]:
        judged += run_trends(name, runs, others, thresholds)
    return judged


def _comparable_runs(
    runs: Mapping[int, Elections], versions: Sequence[Version]
) -> dict[int, Elections]:
    """Drop the benchmark runs that timed a different workload than the latest run."""
    latest = runs[max(runs)].method
    kept = {}
    for i, run in runs.items():
        if latest.tool and (conflict := run.method.conflict(latest)):
            reason = "differ from the latest version in {}: {} instead of {}".format(*conflict)
            warnings.warn(f"{versions[i].name}: left out benchmarks that {reason}", Notice, 2)
        else:
            kept[i] = run
    return kept


def _notes(versions: Sequence[Version], trends: Sequence[Trend]) -> Iterator[str]:
    if len(versions) > 1:
        yield from noise_notes([measured_runs(versions)])
    yield from origin_notes({version.name: version.measured.values() for version in versions})
    yield from _late_benchmark_notes(versions, benchmark_trends(trends))
    yield from ignored_run_notes(versions, trends)
    plain = [
        {name: times for name, times in version.measured.items() if not times.method.tool}
        for version in versions
    ]
    yield from election_notes(versions, plain, other_trends(trends))


def _late_benchmark_notes(
    versions: Sequence[Version], all_trends: Sequence[BenchmarkTrend]
) -> Iterator[str]:
    """Yield notes on the benchmarks that have no value in the first version."""
    titles_by_start: dict[int, list[str]] = defaultdict(list)
    for trend in all_trends:
        if trend.verdict not in (NEW, REMOVED):
            first_with_value = trend.points[0].version
            titles_by_start[first_with_value].append(trend.title)
    for start, titles in sorted(titles_by_start.items()):
        if start > 0:
            names = listed(dict.fromkeys(titles))
            yield f"The first value of {names} is from {versions[start].name}."
