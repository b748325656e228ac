"""Compares files or folders that hold the output of benchmark tools."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from raftfast._util.arguments import warn_unused
from raftfast._util.wording import time_text
from raftfast.comparisons.elections import CENSORED, Elections
from raftfast.comparisons.measurements.election_files import match_series
from raftfast.comparisons.measurements.election_rows import (
    compare_series,
    election_failure_words,
    measured_side,
)
from raftfast.comparisons.measurements.files import Files, compare_matched
from raftfast.comparisons.metric_rows import DEFAULT_BAND, Comparison
from raftfast.comparisons.pairs import PairwiseResult
from raftfast.comparisons.result import Compared
from raftfast.comparisons.verdicts import percent
from raftfast.errors import InputError
from raftfast.output.reports.compare.series import FEWER_FAILURES, MORE_FAILURES
from raftfast.statistics.differences import UNKNOWN, quotient
from raftfast.statistics.metric import Metric
from raftfast.statistics.ranks import chance_of_ranks
from .check.changes import checked_change
from .check.evaluation import slowdown_threshold
from .outliers import without_outliers
from .run_times import FASTER, SLOWER, TOLERANCE, UNDECIDED
from .runs import (
    MEAN,
    are_runs,
    are_single_means,
    benchmark_change,
    chosen_metrics,
    default_verdict,
    fails_more_often,
    failure_rate,
    finite,
    is_benchmark,
    p_of_failures,
    run_tolerance,
    values_ms,
)
from .subclasses import extended

_VERDICTS = {SLOWER: "higher", FASTER: "lower"}


class ComparedBenchmarks(Compared):
    """The result of `compare` if a benchmark tool has measured a side."""

    _REPORT = "raftfast.benchmarks.output.compare_report:report_on_benchmarks"


def compare_benchmark_files(
    files: Files, first: str, band: float | None, metrics: Sequence[str], correction: str
) -> Compared:
    """Compare like `compare_files`, but without outliers, and folders run by run."""
    named, _ = match_series(list(files.values()))
    files = dict(zip(files, without_outliers(named, files), strict=True))
    by_runs = are_runs(side for series in files.values() for side in series.values())
    if by_runs and correction != "holm":
        warn_unused("cannot be combined with folders of runs", correction=correction)

    def compared(benchmarks: Sequence[Mapping[str, Elections]]) -> list[Compared]:
        if by_runs:
            parts = [compare_runs(sides, first, band, metrics) for sides in benchmarks]
        else:
            by_tools = all(side.method.tool for sides in benchmarks for side in sides.values())
            default_band = TOLERANCE if by_tools else DEFAULT_BAND
            effective_band = default_band if band is None else band
            parts = compare_series(
                benchmarks, first, effective_band, metrics, correction, _failure_words
            )
            if by_tools and band is None:
                parts = [_beyond_tolerance(part) for part in parts]
            parts = [with_single_means(part, band) for part in parts]
        return [extended(part, ComparedBenchmarks) for part in parts]

    # The report on runs has a row for each benchmark, which needs a name.
    return compare_matched(files, first, compared, names_single_series=by_runs)


def _failure_words(sides: Sequence[Elections], longest_ms: float) -> str:
    if is_benchmark(sides):
        return f"if each failed round counts as {time_text(longest_ms)}"
    return election_failure_words(sides, longest_ms)


def compare_runs(
    sides: Mapping[str, Elections], reference: str, band: float | None, metrics: Sequence[str]
) -> Compared:
    """Compare the sides of one benchmark with its reference."""
    tolerance = run_tolerance(list(sides.values())) if band is None else band
    old = sides[reference]
    chosen = chosen_metrics(list(sides.values()), metrics)
    pairs = []
    others = {name: side for name, side in sides.items() if name != reference}
    for name, new in others.items():
        if conflict := old.method.conflict(new.method):
            problem = "{} and {} differ in {}: {} and {}".format(reference, name, *conflict)
            raise InputError(problem, key="compare")
        rows = []
        if failure_rate(old) or failure_rate(new):
            rows.append(_failure_row(old, new))
        rows += (
            _time_row(old, new, metric, tolerance, is_default=band is None) for metric in chosen
        )
        size = min(len(old.runs), len(new.runs))
        pairs.append(
            PairwiseResult(name=name, group={}, trials=size, paired=False, rows=tuple(rows))
        )
    listed = tuple(measured_side(name, sides[name]) for name in (reference, *others))
    return Compared(
        reference=reference,
        sides=listed,
        pairs=tuple(pairs),
        band=tolerance,
        correction="none",
        tests=len(pairs),
        asked=tuple(chosen),
    )


def _time_row(
    old: Elections, new: Elections, metric: str, tolerance: float, *, is_default: bool
) -> Comparison:
    before = np.array(values_ms(old, metric))
    after = np.array(values_ms(new, metric))
    p = min(1.0, 2 * chance_of_ranks(before, after), 2 * chance_of_ranks(after, before))
    phrase, slowdown = benchmark_change(old, new, metric, tolerance)
    if is_default:
        phrase = default_verdict(old, new, metric, tolerance)
    verdict = _VERDICTS.get(phrase, phrase)
    return _row(metric, finite(slowdown.old.best), finite(slowdown.new.best), p, verdict, phrase)


def _beyond_tolerance(compared: Compared) -> Compared:
    """Leave a clear change of a time undecided, unless it also exceeds the tolerance of `check`."""
    sides = {side.name: side.measured for side in compared.sides}
    old = sides[compared.reference]

    def judged(row: Comparison, new: Elections) -> Comparison:
        if row.verdict not in _VERDICTS.values() or not Metric.of(row.metric).is_time:
            return row
        low, high = row.ci95
        margin = compared.band * (row.reference or 0.0)
        if (low or 0.0) > margin or (high or 0.0) < -margin:
            return row
        # The test of `check` is one-sided, so it needs a little less than the whole interval.
        if checked_change(old, new, [slowdown_threshold(row.metric, compared.band)]) in _VERDICTS:
            return row
        phrase = f"{row.words}, but not clearly beyond the tolerance of {percent(compared.band)}"
        return replace(row, verdict=UNDECIDED, words=phrase)

    pairs = []
    for pair in compared.pairs:
        rows = tuple(judged(row, sides[pair.name]) for row in pair.rows)
        pairs.append(replace(pair, rows=rows))
    return replace(compared, pairs=tuple(pairs))


def with_single_means(compared: Compared, band: float | None) -> Compared:
    """Give verdicts on pairs of single means as `check` does, since no test can compare them."""
    sides = {side.name: side.measured for side in compared.sides}
    old = sides[compared.reference]

    def judged(row: Comparison, new: Elections) -> Comparison:
        if row.metric != MEAN or not is_benchmark([old, new]) or not are_single_means([old, new]):
            return row
        tolerance = run_tolerance([old, new]) if band is None else band
        verdict = benchmark_change(old, new, MEAN, tolerance).verdict
        if verdict not in _VERDICTS:
            return row
        phrase = f"{verdict} beyond the tolerance of {percent(tolerance)}"
        return replace(row, verdict=_VERDICTS[verdict], words=phrase)

    pairs = []
    for pair in compared.pairs:
        rows = tuple(judged(row, sides[pair.name]) for row in pair.rows)
        pairs.append(replace(pair, rows=rows))
    return replace(compared, pairs=tuple(pairs))


def _failure_row(old: Elections, new: Elections) -> Comparison:
    verdict = phrase = UNDECIDED
    if fails_more_often(new, old):
        verdict = "higher"
        phrase = MORE_FAILURES
    elif fails_more_often(old, new):
        verdict = "lower"
        phrase = FEWER_FAILURES
    p = p_of_failures(old, new)
    return _row(CENSORED, failure_rate(old), failure_rate(new), p, verdict, phrase)


def _row(
    metric: str, old: float | None, new: float | None, p: float, verdict: str, phrase: str
) -> Comparison:
    change = None if old is None or new is None else new - old
    ratio = quotient(new, old)
    return Comparison(
        metric=metric,
        reference=old,
        value=new,
        difference=change,
        ci95=UNKNOWN,
        ratio=ratio,
        ratio_ci95=UNKNOWN,
        p=p,
        p_corrected=p,
        verdict=verdict,
        more_trials=None,
        words=phrase,
    )
