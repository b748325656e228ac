"""Matches benchmarks with the baseline, and applies their thresholds."""

from collections.abc import Mapping, Sequence

from raftfast.benchmarks.outliers import without_outliers
from raftfast.benchmarks.runs import is_benchmark
from raftfast.benchmarks.subclasses import extended
from raftfast.checks.baselines.baseline import Baseline
from raftfast.checks.baselines.matching import MatchedSeries, pair_series
from raftfast.checks.evaluation.outcomes import CheckedElections, FailedPart
from raftfast.checks.thresholds import UNCHECKED, ByMetric, part_name
from raftfast.checks.times_gate import TimesGate
from raftfast.comparisons.elections import Elections
from raftfast.readers.times.benchmark_times import selected
from .check_run import BenchmarkCheck
from .evaluation import check_benchmark
from .go_packages import judge_packages
from .results import CheckedBenchmark


class BenchmarkGate(TimesGate):
    """The steps of a check in which a benchmark tool has measured some of the times.

    If `selectors` (the values of --column) chose the benchmarks, they also choose the baseline's.
    """

    run_type = BenchmarkCheck

    def __init__(self, selectors: Sequence[str] = ()) -> None:
        self._selectors = selectors

    def pair(
        self, elections: Mapping[str, Elections], baseline: Baseline, allow_changed: bool
    ) -> MatchedSeries:
        # Such failures fail any check, and a tool may have garbled their names.
        all_failed = all(side.method.tool and not side.sample.seen for side in elections.values())
        pairing = pair_series(
            elections, baseline, allow_changed, may_pair_none=all_failed, are_tables=False
        )
        files = "the baseline", "the new file"
        before, now_without_outliers = without_outliers([pairing.before, pairing.now], files)
        # An outlier would inflate the baseline's mean and hide a slowdown, so it is left out. The
        # new mean must then omit its outlier too, so that equal files stay equal. If only the new
        # file has an outlier, it stays, because the statistical test limits its effect.
        now = dict(pairing.now)
        for name, times in before.items():
            if times.outlier_ms:
                now[name] = now_without_outliers[name]
        expected = _expected_benchmarks(pairing.stored, now, self._selectors)
        removed = {name: times for name, times in pairing.removed.items() if name in expected}
        return pairing._replace(now=now, before=before, removed=removed)

    def _evaluated(self, part: CheckedElections, configured: ByMetric) -> CheckedElections:
        if not is_benchmark(part.sides):
            return super()._evaluated(part, configured)
        checked = extended(part, CheckedBenchmark)
        if checked.are_runs:  # In a folder, the main benchmark keeps its name.
            checked.name = part_name(part.series)
        results = check_benchmark(checked.name, configured, part.sides)
        checked.results = [checked.own_result(result) for result in results]
        return checked

    def missing(self, pairing: MatchedSeries, measured: Sequence[CheckedElections]) -> list[str]:
        """Return the baseline's benchmarks that all or some of the measured runs lack."""
        missing = super().missing(pairing, measured)
        for part in measured:
            if isinstance(part, CheckedBenchmark) and part.before and part.absences:
                runs = len(part.elections.runs)
                missing.append(f"{part.title} in {part.absences} of {runs} runs")
        return missing

    def failures(
        self, measured: Sequence[CheckedElections], baseline: Baseline | None, *, lacks_series: bool
    ) -> tuple[list[FailedPart], list[str]]:
        """Judge the Go packages that have failed in the measured output."""
        results = [result for part in measured for result in part.results]
        # A run that has nothing to compare and no threshold to apply only creates a baseline.
        is_gated = baseline is not None or any(result.status != UNCHECKED for result in results)
        methods = [part.elections.method for part in measured]
        return judge_packages(methods, baseline, is_gated=is_gated, lacks_benchmarks=lacks_series)


def _expected_benchmarks(
    stored: Mapping[str, Elections], now: Mapping[str, Elections], selectors: Sequence[str]
) -> set[str]:
    """Return the benchmarks of the baseline that the measured files should have.

    `selectors` are the values of --column. In the output of a benchmark tool, each is a part of a
    benchmark's name, which may be followed by a metric. Only the selected benchmarks are expected.
    """
    methods = [times.method for times in (*now.values(), *stored.values())]
    # For a tool, `method.column` is the metric that was read. `selected` strips it from a selector.
    metrics = dict.fromkeys(method.column for method in methods if method.tool)
    if not selectors or not metrics:
        return set(stored)
    return {name for selector in selectors for name in selected(selector, [*stored, *now], metrics)}
