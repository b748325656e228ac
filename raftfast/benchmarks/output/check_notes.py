"""The part of a check's report that covers the output of benchmark tools."""

from collections.abc import Iterator, Sequence
from itertools import chain

from raftfast._util.error_messages import listed
from raftfast.benchmarks.check.check_run import BenchmarkCheck
from raftfast.benchmarks.check.evaluation import judgements
from raftfast.benchmarks.check.results import CheckedBenchmark
from raftfast.benchmarks.names import short_names
from raftfast.benchmarks.run_times import TOLERANCE
from raftfast.benchmarks.runs import (
    MORE_RUNS,
    are_elections,
    file_tolerance,
    run_metrics,
    values_ms,
)
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import BREACHED, OK, UNCHECKED, UNDECIDED, limits_slowdown
from raftfast.comparisons.elections import CENSORED
from raftfast.statistics.metric import Metric
from .notes import failure_notes, run_count_note
lazy from .plots import DrawnRuns

_WORST_FIRST = (BREACHED, UNDECIDED, OK, UNCHECKED)


def benchmark_notes(report: BenchmarkCheck, *, has_rows: bool) -> Iterator[str]:
    """Yield the notes below the table. `has_rows` is False if no threshold needs attention."""
    if report.failed and report.series.removed:
        yield "A benchmark of a failed package is shown as removed if it did not run."
    yield from _assumption(report)
    yield from _notes(report.benchmarks, has_rows)
    if report.mismatched_iterations:
        yield (
            f"The sides timed {listed(short_names(report.mismatched_iterations))} with different "
            "iteration counts, so timer overhead may hide or explain a change. To stabilise "
            "pytest-benchmark, add --benchmark-min-time=0.0005 --benchmark-warmup=on."
        )


def drawn_runs(parts: Sequence[CheckedBenchmark]) -> list[DrawnRuns]:
    """Return the runs of each benchmark for the plot, with its most severe threshold result."""
    names = short_names([part.series for part in parts])
    return [_drawn_runs(name, part) for name, part in zip(names, parts, strict=True)]


def _drawn_runs(name: str, part: CheckedBenchmark) -> DrawnRuns:
    metrics = run_metrics(part.sides)
    verdict = _worst_status(part)
    judged = [
        result for result in part.results if result.metric in metrics and result.status != UNCHECKED
    ]
    worst = min(judged, key=_severity, default=None)
    metric = worst.metric if worst else metrics[0]
    bounds = judgements(worst.threshold, part.sides) if worst and worst.threshold else []
    sides_ms = [values_ms(side, metric) for side in part.sides]
    bounds_ms = [bound.bound_ms for bound in bounds]
    return DrawnRuns(
        name=name,
        verdict=verdict,
        is_bad=verdict == BREACHED,
        sides_ms=sides_ms,
        bounds_ms=bounds_ms,
    )


def _worst_status(part: CheckedBenchmark) -> str:
    checked = [result for result in part.results if result.status != UNCHECKED]
    checked = [result for result in checked if result.metric != CENSORED or result.value]
    if checked:
        return min(checked, key=_severity).status
    return UNCHECKED if part.before else ""


def _severity(result: CheckResult) -> tuple[int, bool]:
    has_time = Metric.of(result.metric).is_time and result.value is not None
    return _WORST_FIRST.index(result.status), not has_time and result.metric != CENSORED


def _notes(parts: Sequence[CheckedBenchmark], has_rows: bool) -> Iterator[str]:
    compared = [part for part in parts if part.before]
    by_runs = [part for part in compared if part.are_runs]
    if by_runs:
        if has_rows:
            yield run_count_note(side for part in by_runs for side in part.sides)
        passed = [part for part in by_runs if not part.breaches]
        results = (result for part in passed for result in part.results)
        if any(result.status == UNDECIDED and not result.words for result in results):
            yield (
                "An undecided benchmark passes, because its runs cannot tell the change from "
                "noise. To decide it, add runs of both versions."
            )
    if any(not part.are_runs or part.has_few_runs for part in compared):
        yield MORE_RUNS
    for part in parts:
        places = "the measured files", "the baseline"
        yield from failure_notes(part.series, dict(zip(places, part.sides[::-1], strict=False)))


def _assumption(report: BenchmarkCheck) -> Iterator[str]:
    """Name the default tolerance, and the benchmarks that are taken for elections."""
    if any(map(limits_slowdown, chain(*report.checklist.measured.values()))):
        return
    compared = [part for part in report.benchmarks if part.before]
    timed = [part for part in compared if not part.elections.method.count_unit]
    by_runs = [part for part in timed if part.are_runs]
    elections = [part.series for part in by_runs if are_elections(part.sides)]
    if elections:
        names = f" of {listed(short_names(elections))}" if len(compared) > 1 else ""
        yield f"The rounds{names} are long and vary, so they are judged as elections."
    if any(file_tolerance(part.sides) == TOLERANCE for part in timed):
        yield f"The default tolerance is {100 * TOLERANCE:g} %; --threshold sets another."
