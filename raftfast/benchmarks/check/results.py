"""The results of a check for one benchmark."""

from raftfast._util.wording import time_text
from raftfast.benchmarks.runs import MEAN, MEDIAN, are_runs, failure_rate, has_few_runs, run_metrics
from raftfast.benchmarks.subclasses import extended
from raftfast.checks.evaluation.outcomes import CheckedElections
from raftfast.checks.evaluation.raw_values import RawValues
from raftfast.checks.result import CheckResult, SeriesResult, series_title
from raftfast.checks.thresholds import UNCHECKED
from raftfast.comparisons.elections import CENSORED
from raftfast.output.reports.metrics import value
from raftfast.statistics.metric import Metric
from .evaluation import RUNS, hides_doubling
from .raw_values import ROUND_TERMS, benchmark_values


class BenchmarkResult(SeriesResult):
    """The result of checking one metric of a benchmark."""

    @property
    def prominence(self) -> float:
        """The relative slowdown."""
        if not self.reference or self.value is None:
            return 0.0
        return self.value / self.reference - 1

    @property
    def is_slowdown(self) -> bool:
        """Whether a time has risen under a relative threshold."""
        if self.threshold is None or not self.threshold.is_relative:
            return False
        if self.reference is None or self.value is None:
            return False
        is_time = Metric.of(self.metric).is_time and not self.count_unit
        return is_time and self.value > self.reference

    @property
    def own_phrases(self) -> tuple[str, str]:
        if Metric.of(self.metric).is_time:
            now, before = (time_text(ms, self.count_unit) for ms in (self.value, self.reference))
            return f"{self.label} {now}", before
        percentage = value(self.metric, self.value)  # This is in per cent, but without "%".
        before = "" if self.reference is None else f"{value(self.metric, self.reference)} %"
        outcome = "failed" if self.metric == CENSORED else f"are {self.label}"
        return f"{percentage} % of the rounds {outcome}", before


class CheckedBenchmark(CheckedElections):
    """A benchmark and its results. It `are_runs` if a side was read from a folder of runs."""

    @property
    def title(self) -> str:
        return series_title(self.series)

    @property
    def noun(self) -> str:
        method = self.elections.method
        if method.is_folder:
            return RUNS
        return "rounds" if method.tool else super().noun

    @property
    def unit(self) -> str:
        return self.elections.method.count_unit or super().unit

    @property
    def shown_results(self) -> list[CheckResult]:
        # A new benchmark has one row, with its time.
        return [result for result in self.results if not result.awaits_baseline]

    @property
    def hides_doubling(self) -> bool:
        return hides_doubling(self.results, self.sides)

    def own_result(self, result: CheckResult) -> CheckResult:
        unit = self.elections.method.count_unit
        return extended(result, BenchmarkResult, benchmark=self.series, count_unit=unit)

    def raw_values(self) -> RawValues:
        # The medians of the new runs may lose timer overhead that the `earlier` runs lack.
        new = benchmark_values(self.elections, earlier=self.before)
        old = benchmark_values(self.before) if self.before else None
        counted = RUNS if self.are_runs else "rounds"
        blank = CheckResult(self.name, "", None, counted=counted, has_test=not self.are_runs)
        off = set(self.off)
        if self._sole_default_metric in off:
            off.add(MEDIAN)
        return RawValues(
            blank=self.own_result(blank),
            new=new,
            old=old,
            off=off,
            terms=ROUND_TERMS,
            size_min=1,  # Even a single time can breach an absolute threshold.
            are_failures_errors=self._are_failures_errors,
        )

    @property
    def are_runs(self) -> bool:
        return are_runs(self.sides)

    @property
    def _are_failures_errors(self) -> bool:
        """Whether any failed round indicates a bug.

        A round with one iteration may be an election that failed by chance, but a longer round is
        assumed to fail only because of an error.
        """
        expects_failures = self.limits_failures or (self.before and failure_rate(self.before))
        if expects_failures:
            return False
        # A run that only creates a baseline judges nothing.
        is_gated = self.has_baseline or any(result.status != UNCHECKED for result in self.results)
        timed = [run for side in self.sides for run in side.runs if run.has_times]
        return is_gated and all(run.iterations != 1 for run in timed)

    @property
    def _sole_default_metric(self) -> str:
        """The metric of a benchmark's default slowdown threshold, if there is exactly one."""
        if self.are_runs:
            return run_metrics(self.sides)[0]
        # `are_means` is true if any time is the mean of several iterations.
        return MEAN if any(side.are_means for side in self.sides) else ""

    @property
    def has_few_runs(self) -> bool:
        """Whether a side has too few runs for a time that was compared run by run."""
        if self.are_runs and has_few_runs(self.sides):
            return True
        for result in self.results:
            if result.has_test or result.reference is None:
                continue
            if result.metric != CENSORED and has_few_runs(self.sides, result.metric):
                return True
        return False

    @property
    def absences(self) -> int:
        """The number of new runs that lack this benchmark, although other runs have it."""
        return sum(not run.rounds for run in self.elections.method.runs)
