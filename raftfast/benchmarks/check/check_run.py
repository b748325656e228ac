"""The results of a check that includes benchmarks."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from raftfast._util.wording import counted
from raftfast.benchmarks.names import short_names
from raftfast.benchmarks.origins import mixture, origin_caveats
from raftfast.benchmarks.outliers import outlier_clauses
from raftfast.benchmarks.run_times import RUNS_WANTED
from raftfast.benchmarks.runs import (
    MORE_RUNS,
    best_ms,
    failure_rate,
    finite,
    noise_caveats,
    shown_metric,
)
from raftfast.checks.check_run import CheckRun
from raftfast.checks.evaluation.outcomes import CheckedElections, CheckedScenario
from raftfast.checks.result import NEW, REMOVED, CheckResult, UncheckedReason
from raftfast.checks.thresholds import UNCHECKED
from raftfast.comparisons.elections import Elections
from .results import BenchmarkResult, CheckedBenchmark


class BenchmarkCheck(CheckRun):
    """Adds the gaps and caveats about runs, their machines and their outliers."""

    _REPORT = "raftfast.benchmarks.output.check_report:BenchmarkCheckReport"

    @property
    def benchmarks(self) -> list[CheckedBenchmark]:
        return [part for part in self.measured if isinstance(part, CheckedBenchmark)]

    @property
    def elections(self) -> list[CheckedElections]:
        return [part for part in self.measured if not isinstance(part, CheckedBenchmark)]

    @property
    def single_runs(self) -> list[str]:
        """A clause if the verdict on a benchmark ignores the variation between runs."""
        return noise_caveats(part.sides for part in self.benchmarks if part.before)

    @property
    def origins(self) -> list[str]:
        """A clause for each sign that the runs come from different commits or machines."""
        old = [part.before for part in self.benchmarks if part.before]
        new = [part.elections for part in self.benchmarks]
        return origin_caveats({"the baseline": old, "the measured files": new})

    @property
    def is_mixed(self) -> bool:
        """Whether the check is incomplete because its runs mix commits or processors."""
        results = (result for part in self.benchmarks for result in part.results)
        if self.policy.may_change or all(result.status == UNCHECKED for result in results):
            return False
        return bool(mixture([part.elections for part in self.benchmarks]))

    def _input_gaps(self) -> Iterator[str]:
        has_folders = any(part.are_runs for part in self.benchmarks)
        undersampled = sum(part.has_few_runs for part in self.benchmarks)
        if undersampled and has_folders:
            benchmarks = counted(undersampled, "benchmark")
            yield f"a side has fewer than {RUNS_WANTED} runs of {benchmarks}"
        elif undersampled:
            yield from self.single_runs
        if mismatched := len(self.mismatched_iterations):
            yield f"the runs of {counted(mismatched, 'benchmark')} differ in their iterations"
        if has_folders and not self.policy.may_change:
            yield from self.origins

    @property
    def mismatched_iterations(self) -> list[str]:
        """The benchmarks whose verdict depends on timer overhead, as their iterations differ."""
        return [
            part.series
            for part in self.benchmarks
            if any(result.reason is UncheckedReason.TIMER_OVERHEAD for result in part.results)
        ]

    @property
    def unchecked_count(self) -> int:
        count = super().unchecked_count
        for part in self.benchmarks:
            # A benchmark that is new in a folder of runs has no baseline yet, and cannot regress.
            if self.baseline is not None and part.are_runs and not part.before:
                count -= sum(
                    result.reason is UncheckedReason.NO_BASELINE for result in part.results
                )
        return count

    @property
    def outliers(self) -> list[str]:
        """A clause on the rounds that the means leave out, if there are any."""
        return outlier_clauses(side for part in self.benchmarks for side in part.sides)

    @property
    def caveats(self) -> list[str]:
        gaps = self.gaps
        clauses = [*self.outliers, *super().caveats, *self.origins, *self.single_runs]
        return [clause for clause in clauses if clause not in gaps]

    @property
    def remarks(self) -> list[str]:
        # A breach may be due to runs from different commits or machines, or to too few runs.
        causes = [*self.origins, *self.single_runs] if self.breaches else []
        return [*causes, MORE_RUNS] if self.single_runs else causes

    def newly_leaderless_in(self, scenarios: Sequence[CheckedScenario]) -> list[str]:
        clauses = super().newly_leaderless_in(scenarios)
        compared = (part.sides for part in self.benchmarks if part.before and not part.are_runs)
        if failing := sum(failure_rate(new) > failure_rate(old) for old, new in compared):
            benchmarks = counted(failing, "benchmark")
            clauses.append(f"{benchmarks} failed more often than in the baseline")
        return clauses

    def unmatched_results(self) -> Iterator[CheckResult]:
        """Yield a row for each benchmark that only one side has."""
        for name, side in self.series.removed:
            yield replace(_unmatched_result(name, side, REMOVED), reference=finite(best_ms(side)))
        for part in self.benchmarks:
            if not part.before:
                result = _unmatched_result(part.series, part.elections, NEW)
                yield replace(result, value=finite(best_ms(part.elections)))

    def short_names(self) -> dict[str, str]:
        """A pytest benchmark is named without its file, unless that would make two names equal."""
        titles = [part.title for part in self.benchmarks] + [
            name for name, _ in self.series.removed
        ]
        return dict(zip(titles, short_names(titles), strict=True))


def _unmatched_result(name: str, side: Elections, status: str) -> CheckResult:
    unit = side.method.count_unit
    return BenchmarkResult(name, shown_metric(side), None, status, benchmark=name, count_unit=unit)
