"""The part of a history's report that covers the output of benchmark tools."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from operator import mul

from raftfast._util.error_messages import listed
from raftfast._util.wording import counted, joined, signed
from raftfast.benchmarks.history.result import BenchmarkTrend
from raftfast.benchmarks.names import few_names, short_names
from raftfast.benchmarks.origins import short_commit
from raftfast.benchmarks.run_times import FASTER, SLOWER, TOLERANCE
from raftfast.benchmarks.runs import FAILED, are_runs, run_tolerance
from raftfast.checks.history.result import HistoryStep, Version
from raftfast.checks.result import NEW, REMOVED
from raftfast.output.reports.check.lasting_steps import UNCLEAR_ENDS, lasting_direction
from raftfast.output.reports.compare.series import MORE_FAILURES
from raftfast.output.reports.document import Hint, Item
from raftfast.statistics.metric import Metric
from raftfast.statistics.steps import RUNS_MIN
from .table import BenchmarkRow, benchmark_table, verdict_rank, worst_first

_STEPS_WIDTH = 24
"""The longest list of steps that fits into a table of 80 columns."""
_SHOWN_MAX = 20
_SHOW_ALL_HINT = "--format md shows them, too."
_PHRASES = {
    FAILED: "fails",
    MORE_FAILURES: "fails more often",
    SLOWER: "is slower",
    FASTER: "is faster",
}
_LASTING = {
    (False, 1): "became less reliable",
    (True, 1): "became slower",
    (True, -1): "became faster",
    (False, -1): "became more reliable",
}
"""The phrase for a lasting step, by whether the metric is a time, and by the step's direction."""


def trend_sections(
    trends: Sequence[BenchmarkTrend], versions: Sequence[Version], *, is_short: bool
) -> list[list[Item]]:
    if not trends:
        return []
    trends = shown_trends(trends)
    metrics = [Metric.of(trend.metric) for trend in trends]
    statistics = list(dict.fromkeys(metric.statistic for metric in metrics if metric.is_time))
    rows = [_row(trend, versions, is_labelled=len(statistics) > 1) for trend in trends]
    names = short_names([row.name for row in rows])
    is_too_wide = any(len(row.detail) > _STEPS_WIDTH for row in rows)
    steps: list[Item] = []
    if is_too_wide or any(version.commit for version in versions):
        steps += _step_lines(trends, names, versions, _SHOWN_MAX if is_short else None)
    if is_too_wide:
        rows = [
            row._replace(detail=counted(len(trend.steps), "step"))
            if len(row.detail) > _STEPS_WIDTH
            else row
            for row, trend in zip(rows, trends, strict=True)
        ]
    rows = worst_first(rows)
    hidden = rows[_SHOWN_MAX:] if is_short else []
    table = benchmark_table(rows[: len(rows) - len(hidden)], ("first", "last"), "steps at")
    notes = [
        *_method_notes(trends, statistics, versions),
        *_processor_notes(trends, names, versions),
    ]
    return [[table, *_hidden_rows(hidden)], steps, list(notes)]


def _hidden_rows(rows: Sequence[BenchmarkRow]) -> list[Item]:
    if not rows:
        return []
    verdicts = Counter(row.verdict for row in rows)
    counts = joined([f"{count:,} {verdict}" for verdict, count in verdicts.items()])
    return [f"The table leaves out {counted(len(rows), 'row')}: {counts}.", Hint(_SHOW_ALL_HINT)]


def _step_lines(
    trends: Sequence[BenchmarkTrend],
    names: Sequence[str],
    versions: Sequence[Version],
    max_steps: int | None,
) -> Iterator[Item]:
    """Yield a sentence for each version with a step, beginning with the worst lasting step."""
    steps = [
        (_lasting_rise(trend, step), name, step)
        for trend, name in zip(trends, names, strict=True)
        for step in trend.steps
    ]
    steps.sort(key=lambda entry: (-entry[0], entry[2].version))
    changes: dict[int, list[str]] = defaultdict(list)
    for _, name, (index, before, after) in steps[:max_steps]:
        size = f"{signed(100 * (after / before - 1), 1)} %" if before else "up from 0"
        changes[index].append(f"{name} {size}")
    for index, descriptions in changes.items():
        place = versions[index].name
        if commit := versions[index].commit:
            place += f", the first run of {short_commit(commit)}"
        yield f"Step at {place}: {'; '.join(descriptions)}."
    if max_steps is not None and steps[max_steps:]:
        yield f"The list leaves out {counted(len(steps) - max_steps, 'step')}."
        yield Hint(_SHOW_ALL_HINT)


def _lasting_rise(trend: BenchmarkTrend, step: HistoryStep) -> float:
    """Return the factor of a slowdown that later steps have not undone, which is at least 1."""
    factors = [
        other.after / other.before if other.before else math.inf
        for other in trend.steps
        if other.version >= step.version
    ]
    return max(1.0, min(accumulate(factors, mul)))


def _processor_notes(
    trends: Sequence[BenchmarkTrend], names: Sequence[str], versions: Sequence[Version]
) -> Iterator[str]:
    changes = [change for trend in trends for change in trend.processor_changes]
    if changes:
        places = listed(
            versions[index].name for index in sorted({change.version for change in changes})
        )
        count = counted(len(changes), "change")
        yield f"The steps leave out {count} that coincided with a processor change, at {places}."
    ranges = [
        f"{name} from {versions[earliest].name} to {versions[latest].name}"
        for trend, name in zip(trends, names, strict=True)
        for earliest, latest in trend.step_ranges.values()
    ]
    if ranges:
        yield f"The processor changed near some steps, so they may lie elsewhere: {listed(ranges)}."
    if any(trend.is_comparable and trend.converted_first is not None for trend in trends):
        yield "The first time is converted to the processor on which the last version ran."
    if not all(trend.is_comparable for trend in trends):
        yield "To compare the first version with the last, run both on one processor."


def _method_notes(
    trends: Sequence[BenchmarkTrend], statistics: Sequence[str], versions: Sequence[Version]
) -> Iterator[str]:
    """Yield notes on what the table shows, and on how large a step must be."""
    sides = [side for version in versions for side in version.measured.values()]
    if are_runs(sides) or any(version.is_rerun for version in versions):
        note = f"Each run is represented by its {joined(statistics, 'or')}."
        if not all(trend.limit for trend in trends):
            tolerance = TOLERANCE if len(versions) >= RUNS_MIN else run_tolerance(sides)
            note += f" A change must exceed the variation between runs by {100 * tolerance:g} %."
        yield note
    elif len(statistics) == 1:
        yield f"The table shows the {statistics[0]} of each version."
    thresholds = dict.fromkeys(f"'{trend.label} {trend.limit}'" for trend in trends if trend.limit)
    if thresholds:
        alternatives = joined(list(thresholds), "or")
        yield f"A step must breach the threshold {alternatives}, in either direction."


def _step_name(version: Version) -> str:
    return short_commit(version.commit) or version.name


def shown_trends(trends: Sequence[BenchmarkTrend]) -> list[BenchmarkTrend]:
    """Return the trends to show.

    Among a benchmark's default metrics, these are the metric with the worst verdict, and any metric
    that adds a step.
    """
    groups: dict[tuple[str, str], list[BenchmarkTrend]] = defaultdict(list)
    for trend in trends:
        groups[trend.name, "" if trend.is_default else trend.metric].append(trend)
    shown = []
    for group in groups.values():
        best, *others = sorted(group, key=_preference)
        shown.append(best)
        seen = {step.version for step in best.steps}
        for trend in others:
            step_versions = {step.version for step in trend.steps}
            if step_versions - seen:
                shown.append(trend)
                seen |= step_versions
    return shown


def _preference(trend: BenchmarkTrend) -> tuple[bool, int, bool]:
    is_changed_time = trend.has_changed and Metric.of(trend.metric).is_time
    rank = verdict_rank(trend.verdict) if is_changed_time else 0
    return not is_changed_time, rank, not trend.steps


def _row(trend: BenchmarkTrend, versions: Sequence[Version], *, is_labelled: bool) -> BenchmarkRow:
    metric = Metric.of(trend.metric)
    steps = ", ".join(_step_name(versions[step.version]) for step in trend.steps)
    if trend.is_drift:
        steps = "none; a drift"
    if not metric.is_time:
        return BenchmarkRow(
            name=f"{trend.title}, failures",
            old_ms=None,
            new_ms=None,
            verdict=trend.verdict,
            detail=steps,
        )
    name = f"{trend.title}, {metric.statistic}" if is_labelled else trend.title
    points = trend.levels or trend.points
    first, last = points[0], points[-1]
    has_last = all(version.is_rerun for version in versions[last.version + 1 :])
    first_ms = None if has_last and first is last else first.value
    if trend.converted_first is not None:
        first_ms = trend.converted_first if trend.is_comparable else None
    last_ms = last.value if has_last else None
    return BenchmarkRow(
        name=name,
        old_ms=first_ms,
        new_ms=last_ms,
        verdict=trend.verdict,
        detail=steps,
        count_unit=trend.count_unit,
    )


def trends_headline(trends: Sequence[BenchmarkTrend]) -> str:
    """Compare the last version with the first, and name the steps that this comparison misses."""
    removed = _titles(trend for trend in trends if trend.verdict == REMOVED)
    changed = _titles(trend for trend in trends if trend.has_changed)
    incomparable = _titles(trend for trend in trends if not trend.is_comparable)
    stepped = _titles(trend for trend in trends if trend.steps)

    # A step that the first and last versions do not show is lasting, was undone, or
    # cannot be followed to the last version because the processor changed.
    unexplained = [title for title in stepped if title not in changed + removed]
    on_one_processor = [title for title in unexplained if title in incomparable]
    comparable = [title for title in unexplained if title not in incomparable]
    lasting = [trend for trend in trends if trend.title in comparable and lasting_direction(trend)]
    lasting_titles = _titles(lasting)
    undone = [title for title in comparable if title not in lasting_titles]

    # Lead with the lasting steps, unless the comparison of the two versions has found a change.
    if change := _change_sentence(trends):
        sentences = [change, *_lasting_steps(lasting)]
    else:
        sentences = [*_lasting_steps(lasting), _no_change_sentence(trends, lasting)]
    if undone:
        sentences.append(f"In between, {few_names(undone)} changed for a while.")
    if on_one_processor:
        sentences.append(f"On a single processor, {few_names(on_one_processor)} changed.")
    if removed:
        sentences.append(f"The last version lacks {few_names(removed)}.")
    return " ".join(sentences)


def _titles(trends: Iterable[BenchmarkTrend]) -> list[str]:
    """Return each title once, as a benchmark has a trend for each of its metrics."""
    return list(dict.fromkeys(trend.title for trend in trends))


def _change_sentence(trends: Sequence[BenchmarkTrend]) -> str:
    """Return how the last version differs from the first, or "" if it does not clearly differ."""
    counts = {}
    for verdict in _PHRASES:
        counts[verdict] = len(_titles(trend for trend in trends if trend.verdict == verdict))
    parts = [f"{_PHRASES[verdict]} in {count}" for verdict, count in counts.items() if count]
    if not parts:
        return ""
    compared = {trend.name for trend in trends if trend.verdict not in (NEW, REMOVED)}
    total = counted(len(compared), "benchmark")
    sentence = f"Compared with the first version, the last version {joined(parts)} of {total}."
    worst = worst_slowdown(trends)
    if worst and counts[SLOWER] > 1:
        sentence += f" {few_names([worst.title])} slowed down most."
    return sentence


def _no_change_sentence(trends: Sequence[BenchmarkTrend], lasting: Sequence[BenchmarkTrend]) -> str:
    """Return why the comparison of the first and the last version shows no change."""
    if not all(trend.is_comparable for trend in trends):
        return "The processor changed and no version ran on both, so the result is undecided."
    if lasting:
        return UNCLEAR_ENDS
    verdicts = {trend.verdict for trend in trends}
    if verdicts <= {NEW, REMOVED}:
        return "The last version shares no benchmark with an earlier version."
    which = "No shared benchmark" if REMOVED in verdicts else "No benchmark"
    return f"{which} clearly differs between the first and the last version."


def _lasting_steps(trends: Sequence[BenchmarkTrend]) -> Iterator[str]:
    titles: dict[str, dict[str, None]] = {phrase: {} for phrase in _LASTING.values()}
    for trend in trends:
        phrase = _LASTING[Metric.of(trend.metric).is_time, lasting_direction(trend)]
        titles[phrase][trend.title] = None
    for phrase, names in titles.items():
        if names:
            yield f"{few_names(list(names))} {phrase} in a step that no later step fully undid."


def worst_slowdown(trends: Sequence[BenchmarkTrend]) -> BenchmarkTrend | None:
    def factor(trend: BenchmarkTrend) -> float:
        _, last = trend.first_and_last
        return last.value / trend.start if trend.start else math.inf

    return max((trend for trend in trends if trend.verdict == SLOWER), key=factor, default=None)
