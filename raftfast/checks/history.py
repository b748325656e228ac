"""Finds how results changed over time, across the versions of a baseline or a series of files."""

from __future__ import annotations

import math
import os
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np

from .._util.array_types import Floats
from .._util.displayed import Displayed
from .._util.wording import counted
from ..comparisons import benchmark_runs
from ..comparisons.elections import (
    CENSORED,
    CHANGES,
    Elections,
    election_difference,
    election_estimate,
    further_column,
    is_known,
    is_measured,
)
from ..comparisons.metrics import AGAINST, plain
from ..comparisons.sides import TwoSides
from ..comparisons.verdicts import excludes_zero
from ..errors import InputError, Notice
from ..scenarios.schema import Stop
from ..statistics.benchmark_runs import FASTER, SAME, SLOWER, UNDECIDED, RunChange, RunTimes
from ..statistics.censoring import limit_ms
from ..statistics.columns import COLUMNS
from ..statistics.differences import UNKNOWN, Difference, Ends, unchanged
from ..statistics.estimate import Estimate
from ..statistics.histograms.on_request import estimate
from ..statistics.intervals import Z, trials_for
from ..statistics.metric import Metric, single_metric
from ..statistics.steps import find_steps, fits_a_drift
from . import git
from .baseline import Baseline, Record
from .checklist import Checklist
from .measured_steps import steps_of_metric, steps_of_times
from .thresholds import ALL, ALONE, DIGEST, THROUGHPUT, for_measured, part_name

_ALPHA = 0.05
_OF_ELECTIONS = ("p50", "mean", "p99")
_OF_MONTHS = ("mean", "leader_changes.mean", "longest_outage_ms.p50")
_OF_MEASURED = ("election_ms.p50", "election_ms.mean", CHANGES, CENSORED)
_TAIL = 0.95
"""If every run is large enough, this quantile is shown by default, because `check` tests it."""


@dataclass(frozen=True)
class Version:
    """One version of a baseline, or one file of measured times.

    Attributes:
        name: The short id of the commit, or the name of the file.
        subject: The subject line of the commit.
        date: The date of the commit.
        records: The record of each scenario. The records may be unverified, and their histograms
            must not be used.
        measured: The measured elections of each benchmark.
        whole: A function that loads the complete baseline, with usable histograms.
    """

    name: str
    subject: str = ""
    date: str = ""
    records: Mapping[str, Record] = field(default_factory=dict)
    measured: Mapping[str, Elections] = field(default_factory=dict)
    whole: Callable[[], Baseline] | None = None


class HistoryPoint(NamedTuple):
    """A metric's value and 95 % interval in one version. `version` is that version's index."""

    version: int
    value: float
    ends: Ends


class HistoryStep(NamedTuple):
    """A sudden change in a metric. `version` is the index of the first version after the change.

    For a scenario, `before` and `after` are the values in the previous version and in this version.
    Measured elections are noisy, so for them each value is an average over all versions between
    this step and the previous or next step.
    """

    version: int
    before: float
    after: float


@dataclass(frozen=True)
class Trend:
    """The history of one metric of a scenario or of measured elections.

    Attributes:
        name: The name of the scenario or of the measured elections.
        metric: The name of the metric.
        points: The metric's value in each version that has one.
        total: The last value minus the first value, or None if the difference is unknown.
        steps: The changes that were found.
        is_drift: Whether the value moved gradually, so that no single version explains the change.
        bounds: The metric's lower bound in each version whose censored trials leave it unknown.
        verdict: For folders of benchmark runs, how the last version compares with the first.
    """

    name: str
    metric: str
    points: Sequence[HistoryPoint]
    total: Difference | None
    steps: Sequence[HistoryStep]
    is_drift: bool
    bounds: Sequence[HistoryPoint] = ()
    verdict: str = ""

    @property
    def course(self) -> list[HistoryPoint]:
        """The `points` and the `bounds`, in the order of the versions."""
        return sorted([*self.points, *self.bounds], key=lambda point: point.version)

    def figures(self, point: HistoryPoint) -> Ends:
        """Return the value and the lower bound of a point of `course`, of which one is None."""
        return (None, point.value) if point in self.bounds else (point.value, None)

    @property
    def has_changed(self) -> bool:
        """Whether the confidence interval of the total change excludes 0, or the runs differ."""
        if self.verdict:
            return self.verdict not in (SAME, UNDECIDED)
        return self.total is not None and excludes_zero(self.total.ci95)


@dataclass(frozen=True)
class History(Displayed):
    """The result of `history`: the trends across a series of versions, and notes on their origin.

    Example:
        >>> _ = check(measured=[200, 210], save="a.json"), check(measured=[205, 220], save="b.json")
        >>> history("a.json", "b.json", metrics="election_ms.mean").rows()[1]["value"]
        212.5
    """

    source: str
    versions: Sequence[Version]
    trends: Sequence[Trend]
    notes: Sequence[str]

    def rows(self) -> list[dict[str, Any]]:
        """Return a dict for each metric in each version, as in `raftfast history --format csv`."""
        return [self._row(trend, point) for trend in self.trends for point in trend.course]

    def _row(self, trend: Trend, point: HistoryPoint) -> dict[str, Any]:
        version, (value, least) = self.versions[point.version], trend.figures(point)
        return {
            "scenario": trend.name,
            "metric": trend.metric,
            "version": version.name,
            "date": version.date,
            "subject": version.subject,
            "value": value,
            "ci95_low": point.ends[0],
            "ci95_high": point.ends[1],
            "is_step": any(step.version == point.version for step in trend.steps),
            "at_least": least,
        }


def versions_in_git(path: str) -> tuple[list[Version], list[str]]:
    """Return every version of a baseline file, oldest first, and notes for the report.

    Raises InputError if git does not track the file, or if no version of the file is a valid
    baseline.
    """
    commits = git.commits(path)
    versions, notes, problems = [], [], []
    latest = b""

    def parse(commit: git.Commit, content: bytes, *, whole: bool) -> Baseline:
        return Baseline.parse(content, f"{commit.id[:7]}:{commit.path}", whole=whole)

    def load(commit: git.Commit) -> Baseline:
        return parse(commit, next(git.contents(path, [commit])), whole=True)

    for commit, latest in zip(commits, git.contents(path, commits), strict=True):
        try:
            baseline = parse(commit, latest, whole=False)
        except InputError as error:
            problems.append(error)
            continue
        whole = cache(partial(load, commit))
        about = commit.id[:7], commit.subject, commit.date
        versions.append(Version(*about, baseline.scenarios, baseline.elections(), whole))
    if not versions:
        raise problems[-1]
    if problems:
        notes.append(f"Left out: {counted(len(problems), 'version')}, such as {problems[0]}.")
    for before, commit in pairwise(commits):
        if before.path != commit.path:
            notes.append(f"Before {commit.id[:7]}, the file was called {before.path}.")
    if git.is_shallow(os.path.dirname(os.path.realpath(path))):
        notes.append(
            "This clone is shallow, so earlier versions are missing. Run `git fetch --unshallow`, "
            "or set fetch-depth: 0 in a GitHub workflow."
        )
    if os.path.isfile(path) and _text(path) != latest.replace(b"\r\n", b"\n"):
        versions.append(of_file(path, "now", "not committed"))
    return versions, notes


def _text(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read(2**26).replace(b"\r\n", b"\n")


def of_file(path: str, name: str, subject: str = "") -> Version:
    """Load a baseline file as a `Version`. Raises InputError if the file is not a baseline."""
    baseline = Baseline.load(path)
    return Version(name, subject, "", baseline.scenarios, baseline.elections(), lambda: baseline)


def trends(
    versions: Sequence[Version], checklist: Checklist | None, metrics: Sequence[str] = ()
) -> list[Trend]:
    """Return the trend in each of the given metrics, for each scenario and benchmark.

    `metrics` defaults to the metrics that have thresholds in the checklist. If there are no such
    thresholds, the main metrics are used.
    """
    gated = {entry.name: entry.thresholds for entry in checklist.entries} if checklist else {}
    all_trends: list[Trend] = []
    for name in dict.fromkeys(name for version in versions for name in version.records):
        records = {i: x.records[name] for i, x in enumerate(versions) if name in x.records}
        stop = Stop(on=records[max(records)].scenario.get("stop.on", "leader"))
        own = [x.metric for x in gated.get(name, ()) if x.metric not in _UNTRACKED]
        named = [single_metric(x, stop.main_time) for x in metrics]
        usual = [
            single_metric(x, stop.main_time)
            for x in (_OF_MONTHS if stop.lasting_ms else _OF_ELECTIONS)
        ]
        chosen = [*dict.fromkeys(named or own or usual)]
        all_trends += _with_failures(partial(_of_scenario, name, versions, records), chosen)

    measured = [version.measured for version in versions]
    are_stalls = {run.are_stalls for series in measured for run in series.values()}
    # A single benchmark may have been renamed.
    if all(len(series) < 2 for series in measured) and len(are_stalls) < 2:
        names = ["", *(x for series in measured for x in series if series[x].method.is_folder)]
        measured = [dict.fromkeys(names[-1:], *x.values()) if x else {} for x in measured]
    for name in dict.fromkeys(name for series in measured for name in series):
        runs = {i: series[name] for i, series in enumerate(measured) if name in series}
        runs = _like_latest(runs, versions)
        if benchmark_runs.are_runs(runs.values()):
            all_trends += _of_folders(part_name(name), runs, metrics, checklist)
            continue
        limits = for_measured(checklist.measured, *runs.values()) if checklist else ()
        named = [*map(single_metric, metrics)]
        has_tail = all(run.sample.size >= trials_for(_TAIL) for run in runs.values())
        usual = [*_OF_MEASURED, *([f"election_ms.p{100 * _TAIL:g}"] if has_tail else [])]
        chosen = [*dict.fromkeys(named or [x.metric for x in limits] or usual)]
        known = [x for x in chosen if is_measured(x) and is_known(x, *runs.values())]
        for column in dict.fromkeys(map(further_column, known)):
            group = [x for x in known if further_column(x) == column]
            samples = {i: run._replace(sample=run.sample_of(group[0])) for i, run in runs.items()}
            find = partial(_of_measured, part_name(name), samples)
            all_trends += (
                (x for x in find(group) if x.points) if column else _with_failures(find, group)
            )
    return all_trends


def _with_failures(
    find: Callable[[Sequence[str]], Iterator[Trend]], metrics: Sequence[str]
) -> list[Trend]:
    """Return the trends that have a value, and the share of censored trials if those hide one."""
    found = [*find(metrics)]
    is_hidden = any(x.bounds and not (x.points and x.has_changed) for x in found)
    if is_hidden and CENSORED not in metrics:
        found += find([CENSORED])
    return [trend for trend in found if trend.points]


_UNTRACKED = {ALL, DIGEST, THROUGHPUT, *AGAINST}


def _like_latest(runs: dict[int, Elections], versions: Sequence[Version]) -> dict[int, Elections]:
    """Leave out the runs of a benchmark tool that timed other work than the latest run did."""
    latest, kept = runs[max(runs)].method, {}
    for i, run in runs.items():
        if latest.tool and (conflict := run.method.conflict(latest)):
            reason = "differ from the latest version in {}: {} instead of {}".format(*conflict)
            warnings.warn(f"{versions[i].name}: left out benchmarks that {reason}", Notice, 2)
        else:
            kept[i] = run
    return kept


def _of_scenario(
    name: str, versions: Sequence[Version], records: Mapping[int, Record], metrics: Sequence[str]
) -> Iterator[Trend]:
    def whole(i: int) -> Record:
        load = versions[i].whole
        assert load is not None
        return load().scenarios[name]

    records = {i: whole(i) if record.censored else record for i, record in records.items()}
    is_censored = any(record.censored for record in records.values())
    for metric in metrics:
        named = Metric.of(metric)
        # Restricted means can stand in for the means only if they have the same limit.
        if is_censored and named.statistic == "mean":
            limits_ms = {limit_ms(named.column, whole(i).stop) for i in records}
            named = Metric.of(f"{named.column}.restricted_mean") if len(limits_ms) == 1 else named
        estimates = {
            i: _estimate(named, record, partial(whole, i)) for i, record in records.items()
        }
        points, known, bounds = _points(estimates)
        if not points:
            continue
        first, last = points[0].version, points[-1].version
        total: Difference | None = unchanged(estimates[first].value)
        if not records[last].repeats(records[first]):
            total = TwoSides(whole(first).side(), whole(last).side(), paired=False).find(metric)
        # Skip versions that repeat the previous result, because they add no evidence.
        new = [points[0], *(b for a, b in pairwise(points) if a[1:] != b[1:])]
        values = np.array([point.value for point in new])
        places = find_steps(values, _variances(new), _ALPHA / len(metrics))
        jumps = [HistoryStep(b.version, a.value, b.value) for a, b in pairwise(new)]
        own = [jumps[i - 1] for i in places]
        # The trend is a drift if the small changes between steps add up to a significant change.
        rest = values[-1] - values[0] - sum(step.after - step.before for step in own)
        is_drift = bool(own) and abs(float(rest)) > Z * math.sqrt(2 * _variances(new).mean())
        steps = _proven(jumps if is_drift else own, points, bounds)
        yield Trend(name, metric, known, total, steps, is_drift and bool(steps), bounds)


def _estimate(metric: Metric, record: Record, whole: Callable[[], Record]) -> Estimate:
    """Return a metric from the summary, or from the histograms if the summary has no interval."""
    stored = record.stored(metric)
    is_whole = stored.value is not None and (stored.ends != UNKNOWN or metric.statistic in ALONE)
    if is_whole or metric.name in AGAINST or not (metric.column in COLUMNS or metric.is_computable):
        return stored
    mean = record.stored(Metric.of(plain(metric.name)))
    if metric.statistic == "restricted_mean" and mean.value is not None:
        return mean
    computed = estimate(metric, whole().histograms(), whole().stop)
    if stored.value is None:
        return computed
    # The value in the summary is exact, and the centre of its bin may lie on either side of it.
    low, high = computed.ends
    return Estimate(stored.value, low and min(low, stored.value), high and max(high, stored.value))


def _points(
    estimates: Mapping[int, Estimate],
) -> tuple[list[HistoryPoint], list[HistoryPoint], list[HistoryPoint]]:
    """Return all points, then those with a value, and then those with only a lower bound."""
    known = [HistoryPoint(i, x.value, x.ends) for i, x in estimates.items() if x.value is not None]
    bounds = [
        HistoryPoint(i, x.at_least, x.ends) for i, x in estimates.items() if x.at_least is not None
    ]
    return sorted(known + bounds), known, bounds


def _proven(
    steps: Sequence[HistoryStep], points: Sequence[HistoryPoint], bounds: Sequence[HistoryPoint]
) -> list[HistoryStep]:
    """Leave out the steps whose lower level is only a bound, and so may be the higher level."""
    around = {after.version: (before, after) for before, after in pairwise(points)}

    def is_proven(step: HistoryStep) -> bool:
        lower, higher = sorted(around[step.version], key=lambda point: point.value)
        return lower not in bounds or (lower.ends[1] or math.inf) < higher.value

    return [*filter(is_proven, steps)]


def _variances(points: Sequence[HistoryPoint]) -> Floats:
    """Return the variance that each point's interval implies.

    A point without an interval gets a huge variance, so that it cannot cause a step.
    """
    reaches = [
        max((abs(end - point.value) for end in point.ends if end is not None), default=math.nan)
        for point in points
    ]
    unknown = 1e3 * max(abs(point.value) for point in points)
    return (np.nan_to_num(reaches, nan=unknown) / Z) ** 2


def _steps(points: Sequence[HistoryPoint], versions: Sequence[int]) -> list[HistoryStep]:
    places = np.searchsorted([point.version for point in points], versions)
    parts = np.split(np.array([point.value for point in points]), places)
    return [
        HistoryStep(version, float(before.mean()), float(after.mean()))
        for version, (before, after) in zip(versions, pairwise(parts), strict=True)
        if before.size and after.size
    ]


def _of_folders(
    name: str, sides: Mapping[int, Elections], metrics: Sequence[str], checklist: Checklist | None
) -> Iterator[Trend]:
    first, last = sides[min(sides)], sides[max(sides)]
    limits = checklist.measured if checklist else {}
    gated = [x for x in benchmark_runs.run_metrics(sides.values()) if limits.get(x)]
    for metric in benchmark_runs.chosen_metrics(sides.values(), metrics or gated):
        values = {i: benchmark_runs.values_ms(side, metric) for i, side in sides.items()}
        points = [HistoryPoint(i, RunTimes.of(x).best, UNKNOWN) for i, x in values.items()]
        points = [point for point in points if math.isfinite(point.value)]
        steps = [
            HistoryStep(b.version, a.value, b.value)
            for a, b in pairwise(points)
            if RunChange.of(values[a.version], values[b.version]).verdict() in (SLOWER, FASTER)
        ]
        verdict = benchmark_runs.change_of(first, last, metric).verdict()
        is_drift = verdict in (SLOWER, FASTER) and not steps and len(points) == len(sides)
        if benchmark_runs.fails_more_often(last, first):
            verdict = "failed" if benchmark_runs.failure_rate(last) == 1 else "more failures"
        if points:
            verdict = verdict if len(sides) > 1 else UNDECIDED
            yield Trend(name, metric, points, None, steps, is_drift, verdict=verdict)


def _of_measured(
    name: str, runs: Mapping[int, Elections], metrics: Sequence[str]
) -> Iterator[Trend]:
    versions = [min(runs)]
    times = {i: run.sample.by_trial for i, run in runs.items()}
    versions += (i for before, i in pairwise(runs) if not np.array_equal(times[before], times[i]))
    has_failures = any(run.sample.seen < run.sample.size for run in runs.values())
    distinct = {i: runs[i] for i in versions}
    has_times = any(Metric.of(metric).is_time for metric in metrics)
    shared, have_drifted = steps_of_times(distinct) if has_times else ([], False)
    for metric in metrics:
        if metric == CENSORED and not has_failures:
            continue
        # A failure must cost the same in every version.
        longest_ms = max(run.sample.limit for run in runs.values())
        samples = {i: replace(run.sample, limit=longest_ms) for i, run in runs.items()}
        restricted = metric.replace(".mean", ".restricted_mean")
        points, values, bounds = _points(
            {i: election_estimate(restricted if x.seen else metric, x) for i, x in samples.items()}
        )
        if not points:
            continue
        known = [] if Metric.of(metric).is_share else shared
        own = steps_of_metric(metric, distinct, known)
        own = sorted({*own, *_collapses(points, bounds)})
        # The shared verdict is more precise, so only a clear jump of this metric overrules a drift.
        is_drift = (have_drifted and _drifts(points, own, 0)) if known else _drifts(points, own, 1)
        first, last = (samples[points[i].version] for i in (0, -1))
        total: Difference | None = unchanged(points[0].value)
        if len(versions) > 1:
            total = election_difference(metric, first, last)
        steps = _proven(_steps(points, own), points, bounds)
        yield Trend(name, metric, values, total, steps, is_drift, bounds)


def _collapses(points: Sequence[HistoryPoint], bounds: Sequence[HistoryPoint]) -> Iterator[int]:
    """Yield the versions at which a metric's whole interval moves into the failures, or back."""
    for before, after in pairwise(points):
        for known, lost in (before, after), (after, before):
            if known.ends[1] is not None and lost in bounds and lost.ends[0] == lost.value:
                yield after.version


def _drifts(points: Sequence[HistoryPoint], steps: Sequence[int], free_steps: int) -> bool:
    versions, values = np.array([point[:2] for point in points], dtype=np.float64).T
    places = [i for i in np.unique(np.searchsorted(versions, steps)) if 0 < i < len(points)]
    return fits_a_drift(values, _variances(points), places, free_steps)
