"""The part of a check's report that covers the output of benchmark tools."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from ..._util.wording import counted
from ...checks.result import CheckResult
from ...checks.runner import CheckedElections
from ...checks.thresholds import BREACHED, OK, UNCHECKED, UNDECIDED
from ...comparisons.benchmark_runs import MINIMUM, MORE_RUNS, has_few_runs, run_metrics, values_ms
from ...comparisons.elections import CENSORED
from ...statistics.metric import Metric
from .benchmark_notes import failure_notes, hidden_medians, rule_of_runs
from .benchmark_table import BenchmarkRow, benchmark_table
from .document import Item

_WORST_FIRST = (BREACHED, UNDECIDED, OK, UNCHECKED)


def benchmark_sections(parts: Sequence[CheckedElections], is_compared: bool) -> list[list[Item]]:
    """Return a table with the worst result of each benchmark, and the notes below the table."""
    if not parts:
        return []
    rows, notes = [_row(part, is_compared) for part in parts], [*_notes(parts)]
    if len(limits := {row.detail for row in rows} - {""}) == 1:
        rows = [row._replace(detail="") for row in rows]
        notes.insert(0, f"The table shows the limit '{limits.pop()}'; --threshold sets another.")
    sides = ("old", "new" if is_compared else "time")
    return [[benchmark_table(rows, sides, "threshold")], [*notes]]


def _limit(result: CheckResult) -> str:
    return str(result.threshold).removeprefix("election_ms.")


def _row(part: CheckedElections, is_compared: bool) -> BenchmarkRow:
    checked = [x for x in part.results if x.status != UNCHECKED]
    checked = [x for x in checked if x.metric != CENSORED or x.value]
    if not checked:
        metric = run_metrics(part.sides)[0] if part.are_runs else "election_ms.mean"
        verdict = UNCHECKED if part.before else "new" if is_compared else ""
        return BenchmarkRow(part.benchmark, None, min(values_ms(part.elections, metric)), verdict)
    worst = min(checked, key=_severity)
    if not Metric.of(worst.metric).is_time:
        return BenchmarkRow(part.benchmark, None, None, worst.status, _limit(worst))
    return BenchmarkRow(part.benchmark, worst.reference, worst.value, worst.status, _limit(worst))


def _severity(result: CheckResult) -> tuple[int, bool]:
    has_time = Metric.of(result.metric).is_time and result.value is not None
    return _WORST_FIRST.index(result.status), not has_time and result.metric != CENSORED


def _notes(parts: Sequence[CheckedElections]) -> Iterator[str]:
    compared = [part for part in parts if part.before]
    if by_runs := [part for part in compared if part.are_runs]:
        yield rule_of_runs(side for part in by_runs for side in part.sides)
        if any(x.status == UNDECIDED for part in by_runs for x in part.results):
            yield "An undecided benchmark passes, because its runs vary too much to tell."
        passed = (
            x for x in by_runs if not x.breaches and {y.metric for y in x.results} == {MINIMUM}
        )
        yield from hidden_medians({x.benchmark: x.sides for x in passed}, "--threshold 'p50<=+15%'")
    if not all(part.are_runs for part in compared):
        yield "To see every threshold with its interval, add --verbose."
    if any(not part.are_runs or has_few_runs(part.sides) for part in compared):
        yield MORE_RUNS
    for part in parts:
        places = "the measured files", "the baseline"
        yield from failure_notes(part.benchmark, dict(zip(places, part.sides[::-1], strict=False)))
    unchecked = Counter(
        (_limit(x), x.words)
        for part in parts
        for x in part.results
        if x.status == UNCHECKED and (part.before or not (x.threshold and x.threshold.is_relative))
    )
    for (limit, reason), count in unchecked.items():
        yield f"{limit} was not checked for {counted(count, 'benchmark')}: {reason}."
