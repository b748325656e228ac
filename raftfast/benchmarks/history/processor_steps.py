"""Distinguishes benchmark steps caused by the code from those caused by a change of processor.

Only versions that ran on the same processor are compared. A step between two such versions may
belong to any version in between, so the steps that all processors show are then combined.

The verdict compares the last version with the first version on its processor, and allows for
earlier steps. That needs a link across each earlier change of processor. Without one, the verdict
is undecided, and the first time is unknown.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

from raftfast.benchmarks.origins import is_clean_commit
from raftfast.benchmarks.run_times import FASTER, SAME, SLOWER, TOLERANCE, UNDECIDED
from raftfast.checks.history.result import HistoryPoint, HistoryStep
from raftfast.comparisons.elections import Elections
from raftfast.statistics.metric import Metric
from .result import BenchmarkTrend
from .trends import TimesByVersion

_TIME_VERDICTS = (SLOWER, FASTER, SAME, UNDECIDED)

_SEEN_MIN = 0.25
"""A processor contradicts a change if it shows less than this fraction of the change."""


class _Change(NamedTuple):
    """A step on one processor, caused by one of the versions from `earliest` to `latest`."""

    earliest: int
    latest: int
    before: float
    after: float

    @property
    def is_rise(self) -> bool:
        return self.after > self.before


def without_processor_changes(
    trends: Sequence[BenchmarkTrend],
    sides: TimesByVersion,
    search: Callable[[TimesByVersion], list[BenchmarkTrend]],
) -> list[BenchmarkTrend]:
    """Return a benchmark's trends, keeping only the steps confirmed on a single processor.

    `search` returns the trends of some of the versions.
    """
    groups: dict[tuple[str, ...], dict[int, Elections]] = defaultdict(dict)
    for version, side in sides.items():
        if side.method.processors:
            groups[side.method.processors][version] = side
    if sum(map(any, groups)) < 2:
        return list(trends)
    searched = [trend for group in groups.values() for trend in search(group)]
    separated = []
    for trend in trends:
        parts = [part for part in searched if part.metric == trend.metric]
        is_time = Metric.of(trend.metric).is_time
        separated.append(_combined(trend, parts, sides) if is_time and parts else trend)
    return separated


def _combined(
    trend: BenchmarkTrend, parts: Sequence[BenchmarkTrend], sides: TimesByVersion
) -> BenchmarkTrend:
    """Combine the steps of `parts`, which holds the same trend once for each processor."""
    credible = [change for part in parts for change in _credible_changes(part, trend)]
    changes = _merged([change for change in credible if not _is_contradicted(change, parts)])
    by_version = {_likeliest_version(change, trend, sides): change for change in changes}
    steps = [
        HistoryStep(start, change.before, change.after)
        for start, change in sorted(by_version.items())
    ]
    latest = max(parts, key=lambda part: part.course[-1].version)
    combined = replace(
        trend,
        steps=steps,
        step_ranges={
            start: (change.earliest, change.latest)
            for start, change in by_version.items()
            if change.earliest < change.latest
        },
        processor_changes=[
            change
            for change in _processor_changes(trend, sides)
            if change.version not in by_version
        ],
        is_drift=latest.is_drift and not steps,
        outliers=sorted(version for part in parts for version in part.outliers),
    )
    if latest.course[0].version == trend.course[0].version:
        return combined
    start = latest.course[0].version
    earlier = [switch for switch in _switches(trend, sides) if switch[1].version <= start]
    if all(_is_measured_across(*switch, parts, sides) for switch in earlier):
        return _compare_on_last_processor(combined, latest)
    return _with_time_verdict(combined, UNDECIDED, math.nan)


def _is_measured_across(
    before: HistoryPoint,
    after: HistoryPoint,
    parts: Sequence[BenchmarkTrend],
    sides: TimesByVersion,
) -> bool:
    """Return whether the code's share of a jump between two processors is known.

    It is known if one commit ran on both, or if one processor ran versions on either side.
    """
    commits = sides[before.version].method.commits
    if any(map(is_clean_commit, commits)) and commits == sides[after.version].method.commits:
        return True
    spans = [(part.course[0].version, part.course[-1].version) for part in parts]
    return any(first <= before.version and after.version <= last for first, last in spans)


def _credible_changes(part: BenchmarkTrend, whole: BenchmarkTrend) -> Iterator[_Change]:
    versions = [point.version for point in part.course if point.version not in part.outliers]
    confirmed = {step.version for step in whole.steps}
    for step in part.steps:
        previous = max(version for version in versions if version < step.version)
        # A few versions say little about the noise, so the whole series must confirm a small step.
        is_confirmed = previous + 1 == step.version and step.version in confirmed
        if part.limit or is_confirmed or _is_large(step.before, step.after):
            yield _Change(previous + 1, step.version, step.before, step.after)


def _is_contradicted(change: _Change, parts: Sequence[BenchmarkTrend]) -> bool:
    """Return whether some processor ran on both sides of a change, and shows none of it."""
    for part in parts:
        before = [point.value for point in part.course if point.version < change.earliest]
        after = [point.value for point in part.course if point.version >= change.latest]
        if not (before and after and all([before[-1], after[0], change.before, change.after])):
            continue
        seen = math.log(after[0] / before[-1]) / math.log(change.after / change.before)
        if seen < _SEEN_MIN:
            return True
    return False


def _is_large(before: float, after: float) -> bool:
    return max(before, after) > (1 + TOLERANCE) * min(before, after)


def _merged(changes: Sequence[_Change]) -> list[_Change]:
    """Join the changes that one version can explain, and narrow down the range of that version."""
    merged: list[_Change] = []
    for change in sorted(changes, key=lambda change: change.latest):
        for index, existing in reversed(list(enumerate(merged))):
            if existing.is_rise == change.is_rise and change.earliest <= existing.latest:
                merged[index] = existing._replace(earliest=max(existing.earliest, change.earliest))
                break
        else:
            merged.append(change)
    return merged


def _likeliest_version(change: _Change, trend: BenchmarkTrend, sides: TimesByVersion) -> int:
    """Return the version in the change's range whose jump best matches the change."""
    errors = {}
    for before, after in _switches(trend, sides):
        if change.earliest <= after.version <= change.latest:
            low, high = sorted([after.value * change.before, before.value * change.after])
            errors[after.version] = high / low if low else math.inf
    return min(errors, key=errors.__getitem__, default=change.latest)


def _switches(
    trend: BenchmarkTrend, sides: TimesByVersion
) -> Iterator[tuple[HistoryPoint, HistoryPoint]]:
    """Yield the consecutive points that come from different processors."""
    for before, after in pairwise(trend.course):
        if sides[before.version].method.processors != sides[after.version].method.processors:
            yield before, after


def _processor_changes(trend: BenchmarkTrend, sides: TimesByVersion) -> Iterator[HistoryStep]:
    stepped = {step.version for step in trend.steps}
    for before, after in _switches(trend, sides):
        if after.version in stepped or _is_large(before.value, after.value):
            yield HistoryStep(after.version, before.value, after.value)


def _compare_on_last_processor(trend: BenchmarkTrend, latest: BenchmarkTrend) -> BenchmarkTrend:
    """Compare the last version with what the first version would have taken on its processor."""
    start = latest.course[0]
    earlier = [step for step in trend.steps if step.version <= start.version and step.before]
    growth = math.prod(step.after / step.before for step in earlier)
    first_ms = start.value / (growth or 1.0)
    last_ms = latest.course[-1].value
    verdict = latest.verdict if latest.verdict in _TIME_VERDICTS else UNDECIDED
    if earlier and _is_large(first_ms, last_ms):
        verdict = SLOWER if last_ms > first_ms else FASTER
    elif earlier:
        verdict = UNDECIDED
    is_known = bool(earlier) or len(latest.course) > 1
    return _with_time_verdict(trend, verdict, first_ms if is_known else math.nan)


def _with_time_verdict(trend: BenchmarkTrend, verdict: str, first_ms: float) -> BenchmarkTrend:
    # Failures, and new or removed benchmarks, keep their verdicts.
    if trend.verdict not in _TIME_VERDICTS:
        verdict = trend.verdict
    return replace(trend, verdict=verdict, converted_first=first_ms)
