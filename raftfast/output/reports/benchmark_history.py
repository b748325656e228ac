"""The part of a history's report that covers the output of benchmark tools."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from ..._util.wording import counted, joined, signed
from ...checks.history import Trend, Version
from ...comparisons.benchmark_origins import short_commit
from ...comparisons.benchmark_runs import FAILED, MORE_FAILURES, NEW, REMOVED, are_runs
from ...statistics.benchmark_runs import FASTER, SLOWER, TOLERANCE
from ...statistics.metric import Metric
from .benchmark_table import BenchmarkRow, benchmark_table, few_names, rank_of, short_names
from .document import Item

_STEPS_WIDTH = 24
"""A table of 80 columns would cut a longer list of steps."""
_PHRASES = {
    FAILED: "fails",
    MORE_FAILURES: "fails more often",
    SLOWER: "is slower",
    FASTER: "is faster",
}


def trend_sections(trends: Sequence[Trend], versions: Sequence[Version]) -> list[list[Item]]:
    if not trends:
        return []
    trends = shown_trends(trends)
    metrics = [Metric.of(trend.metric) for trend in trends]
    statistics = list(dict.fromkeys(metric.statistic for metric in metrics if metric.is_time))
    rows = [_row(trend, versions, is_labelled=len(statistics) > 1) for trend in trends]
    is_cut = any(len(row.detail) > _STEPS_WIDTH for row in rows)
    steps: list[Item] = []
    if is_cut or any(version.commit for version in versions):
        steps += _step_lines(trends, [row.name for row in rows], versions)
    if is_cut:
        rows = [
            row._replace(detail="see below") if trend.steps else row
            for row, trend in zip(rows, trends, strict=True)
        ]
    table = benchmark_table(rows, ("first", "last"), "steps at")
    return [[table], steps, list(_rules(trends, statistics, versions))]


def _step_lines(
    trends: Sequence[Trend], names: Sequence[str], versions: Sequence[Version]
) -> Iterator[str]:
    """Yield a sentence for each version with a step, which has room for the name of its file."""
    changes: dict[int, list[str]] = defaultdict(list)
    for trend, name in zip(trends, short_names(names), strict=True):
        for index, before, after in trend.steps:
            size = f"{signed(100 * (after / before - 1), 1)} %" if before else "up from 0"
            changes[index].append(f"{name} {size}")
    for index in sorted(changes):
        place = versions[index].name
        if commit := versions[index].commit:
            place += f", the first run of {short_commit(commit)}"
        yield f"Step at {place}: {'; '.join(changes[index])}."


def _rules(
    trends: Sequence[Trend], statistics: Sequence[str], versions: Sequence[Version]
) -> Iterator[str]:
    """Say what the table shows, and how large a step must be."""
    sides = [side for version in versions for side in version.measured.values()]
    if are_runs(sides) or any(version.is_rerun for version in versions):
        rule = f"Each run counts with its {joined(statistics, 'or')}."
        if not all(trend.limit for trend in trends):
            rule += f" A change must exceed the variation between runs by {100 * TOLERANCE:g} %."
        yield rule
    elif len(statistics) == 1:
        yield f"The table shows the {statistics[0]} of each version."
    limits = dict.fromkeys(f"'{trend.label} {trend.limit}'" for trend in trends if trend.limit)
    if limits:
        yield f"A step must breach the limit {joined(list(limits), 'or')}, in either direction."


def _step_name(version: Version) -> str:
    return short_commit(version.commit) or version.name


def shown_trends(trends: Sequence[Trend]) -> list[Trend]:
    """Of the default metrics of a benchmark, keep the one with the worst verdict, and any metric
    with further steps."""
    groups: dict[tuple[str, str], list[Trend]] = defaultdict(list)
    for trend in trends:
        groups[trend.name, "" if trend.is_default else trend.metric].append(trend)
    shown = []
    for group in groups.values():
        best, *others = sorted(group, key=_preference)
        shown.append(best)
        seen = {step.version for step in best.steps}
        for trend in others:
            own = {step.version for step in trend.steps}
            if own - seen:
                shown.append(trend)
                seen |= own
    return shown


def _preference(trend: Trend) -> tuple[bool, int, bool]:
    has_news = trend.has_changed and Metric.of(trend.metric).is_time
    rank = rank_of(trend.verdict) if has_news else 0
    return not has_news, rank, not trend.steps


def _row(trend: Trend, versions: Sequence[Version], *, is_labelled: bool) -> BenchmarkRow:
    metric = Metric.of(trend.metric)
    steps = ", ".join(_step_name(versions[step.version]) for step in trend.steps)
    if trend.is_drift:
        steps = "none; a drift"
    if not metric.is_time:
        return BenchmarkRow(f"{trend.title}, failures", None, None, trend.verdict, steps)
    name = f"{trend.title}, {metric.statistic}" if is_labelled else trend.title
    points = trend.levels or trend.points
    first, last = points[0], points[-1]
    has_last = all(version.is_rerun for version in versions[last.version + 1 :])
    first_ms = None if has_last and first is last else first.value
    last_ms = last.value if has_last else None
    return BenchmarkRow(name, first_ms, last_ms, trend.verdict, steps)


def trends_headline(trends: Sequence[Trend]) -> str:
    names: dict[str, dict[str, None]] = defaultdict(dict)
    for trend in trends:
        names[trend.verdict][trend.title] = None
    compared = {trend.name for trend in trends if trend.verdict not in (NEW, REMOVED)}
    parts = [f"{words} in {len(names[key])}" for key, words in _PHRASES.items() if names[key]]
    if parts:
        total = counted(len(compared), "benchmark")
        headline = f"Compared with the first version, the last version {joined(parts)} of {total}."
    elif compared:
        which = "No shared benchmark" if names[REMOVED] else "No benchmark"
        headline = f"{which} clearly differs between the first and the last version."
    else:
        headline = "The last version shares no benchmark with an earlier version."
    changed = {trend.title for trend in trends if trend.has_changed}
    stepped = dict.fromkeys(trend.title for trend in trends if trend.steps)
    if returned := [title for title in stepped if title not in changed | names[REMOVED].keys()]:
        headline += f" In between, {few_names(returned)} changed for a while."
    if names[REMOVED]:
        headline += f" The last version lacks {few_names(list(names[REMOVED]))}."
    return headline
