"""The part of a history's report that covers the output of benchmark tools."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ..._util.wording import counted, joined
from ...checks.history import Trend, Version
from ...comparisons.benchmark_runs import FAILED, MORE_FAILURES, NEW, REMOVED, are_runs
from ...statistics.benchmark_runs import FASTER, SLOWER, TOLERANCE
from ...statistics.metric import Metric
from .benchmark_table import BenchmarkRow, benchmark_table, few_names, rank_of
from .document import Item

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
    notes: list[Item] = []
    if are_runs(side for version in versions for side in version.measured.values()):
        notes.append(
            f"Each run counts with its {joined(statistics, 'or')}. A change must exceed the "
            f"variation between runs by {100 * TOLERANCE:g} %."
        )
    elif len(statistics) == 1:
        notes.append(f"The table shows the {statistics[0]} of each version.")
    return [[benchmark_table(rows, ("first", "last"), "steps at")], notes]


def shown_trends(trends: Sequence[Trend]) -> list[Trend]:
    """Of the default metrics of a benchmark, keep only the one with the worst verdict."""
    groups: dict[tuple[str, str], list[Trend]] = defaultdict(list)
    for trend in trends:
        groups[trend.name, "" if trend.is_default else trend.metric].append(trend)
    return [min(group, key=_preference) for group in groups.values()]


def _preference(trend: Trend) -> tuple[bool, int, bool]:
    has_news = trend.has_changed and Metric.of(trend.metric).is_time
    rank = rank_of(trend.verdict) if has_news else 0
    return not has_news, rank, not trend.steps


def _row(trend: Trend, versions: Sequence[Version], *, is_labelled: bool) -> BenchmarkRow:
    metric = Metric.of(trend.metric)
    steps = ", ".join(versions[step.version].name for step in trend.steps)
    if trend.is_drift:
        steps = "none; a drift"
    if not metric.is_time:
        return BenchmarkRow(f"{trend.title}, failures", None, None, trend.verdict, steps)
    name = f"{trend.title}, {metric.statistic}" if is_labelled else trend.title
    first, last = trend.points[0], trend.points[-1]
    has_last = last.version == len(versions) - 1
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
    if names[REMOVED]:
        headline += f" The last version lacks {few_names(list(names[REMOVED]))}."
    return headline
