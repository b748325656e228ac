"""The notes below the trends of scenarios and of measured elections."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from raftfast._util.error_messages import listed
from raftfast._util.wording import joined, plural
from raftfast.comparisons.elections import Elections
from .result import Trend, Version


def election_notes(
    versions: Sequence[Version],
    measured: Sequence[Mapping[str, Elections]],
    trends: Sequence[Trend],
) -> Iterator[str]:
    """Yield notes on short trends, changed faults and failures. `measured` is by version."""
    yield from _span_notes(versions, trends)
    yield from _fault_notes(versions, trends)
    yield from _censoring_notes(versions, measured, trends)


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


def ignored_run_notes(versions: Sequence[Version], all_trends: Sequence[Trend]) -> Iterator[str]:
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


def _censoring_notes(
    versions: Sequence[Version],
    measured: Sequence[Mapping[str, Elections]],
    all_trends: Sequence[Trend],
) -> Iterator[str]:
    """Explain how the trends treat elections and trials without a leader."""
    failing = []
    for version, series in zip(versions, measured, strict=True):
        for elections in series.values():
            sample = elections.sample
            if sample.seen < sample.size:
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
