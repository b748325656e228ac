"""The part of a history's report that covers folders of benchmark runs."""

from __future__ import annotations

from collections.abc import Sequence

from ..._util.wording import counted, joined
from ...checks.history import Trend, Version
from ...checks.thresholds import MEASURED
from ...statistics.benchmark_runs import TOLERANCE
from ...statistics.metric import Metric
from .benchmark_table import BenchmarkRow, benchmark_table
from .document import Item


def trend_sections(trends: Sequence[Trend], versions: Sequence[Version]) -> list[list[Item]]:
    if not trends:
        return []
    statistics = [*dict.fromkeys(Metric.of(trend.metric).statistic for trend in trends)]
    rows = []
    for trend in trends:
        name = trend.name.removeprefix(f"{MEASURED}: ")
        name += f", {Metric.of(trend.metric).statistic}" if statistics[1:] else ""
        steps = ", ".join(versions[step.version].name for step in trend.steps)
        has_last = trend.verdict != "failed" and len(trend.points) > 1
        last_ms = trend.points[-1].value if has_last else None
        rows.append(BenchmarkRow(name, trend.points[0].value, last_ms, trend.verdict, steps))
    note = (
        f"Each run counts with its {joined(statistics, 'or')}. A change must exceed the variation "
        f"between runs by {100 * TOLERANCE:g} %."
    )
    return [[benchmark_table(rows, ("first", "last"), "steps at")], [note]]


def trends_headline(trends: Sequence[Trend]) -> str:
    phrases = {
        "failed": "fails",
        "more failures": "fails more often",
        "slower": "is slower",
        "faster": "is faster",
    }
    counts = {
        words: len({x.name for x in trends if x.verdict == y}) for y, words in phrases.items()
    }
    total = counted(len({trend.name for trend in trends}), "benchmark")
    if parts := [f"{words} in {count}" for words, count in counts.items() if count]:
        return f"Compared with the first version, the last version {joined(parts)} of {total}."
    return "No benchmark clearly differs between the first and the last version."
