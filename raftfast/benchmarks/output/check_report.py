"""The report of a check that includes benchmarks."""

from collections.abc import Sequence

from raftfast._util.wording import counted
from raftfast.benchmarks.check.check_run import BenchmarkCheck
from raftfast.benchmarks.check.results import BenchmarkResult, CheckedBenchmark
from raftfast.benchmarks.names import few_names
from raftfast.benchmarks.origins import move_notes
from raftfast.checks.evaluation.outcomes import CheckedElections
from raftfast.comparisons.elections import CENSORED, Elections
from raftfast.output.reports.check.report import CheckReport
from raftfast.output.reports.check.verdict import VerdictText
from raftfast.output.reports.document import Figure
from .check_notes import benchmark_notes, drawn_runs
lazy from .plots import draw_runs


class BenchmarkVerdictText(VerdictText):
    run: BenchmarkCheck

    def _series_list(self, names: Sequence[str]) -> str:
        return few_names(names) if self.run.benchmarks else super()._series_list(names)

    def _breach_status(self) -> str:
        """Count the slower benchmarks, if their slowdowns are the only breaches."""
        benchmarks = self.run.benchmarks
        for breach in self.run.breaches:
            if not (isinstance(breach, BenchmarkResult) and breach.is_slowdown):
                return super()._breach_status()
        if len(benchmarks) == 1:
            return "the benchmark is slower"
        count = sum(bool(part.breaches) for part in benchmarks)
        return f"{count} of {len(benchmarks)} benchmarks {'is' if count == 1 else 'are'} slower"

    def _measured_contents(self) -> str:
        if self.run.elections:
            return super()._measured_contents()
        return counted(len(self.run.benchmarks), "benchmark")


class BenchmarkCheckReport(CheckReport):
    report: BenchmarkCheck

    @property
    def _verdict(self) -> VerdictText:
        return BenchmarkVerdictText(self.report, self.saved)

    def data_warnings(self) -> list[str]:
        return self.report.outliers

    def figure(self) -> Figure:
        run = self.report
        are_runs = all(part.are_runs for part in run.benchmarks)
        # `draw_runs` shows only times, so it cannot draw a breach of the failure rate.
        has_failures = any(breach.metric == CENSORED for breach in run.breaches)
        if run.checked or run.elections or not are_runs or has_failures:
            return super().figure()
        return draw_runs(drawn_runs(run.benchmarks), self._verdict.headline())

    def _input_notes(self, *, has_rows: bool) -> list[str]:
        # A benchmark may have moved to another test file since the baseline.
        moves = move_notes(part.before for part in self.report.measured if part.before)
        return [*benchmark_notes(self.report, has_rows=has_rows), *moves]

    def _sample_detail(self, part: CheckedElections) -> str:
        if not isinstance(part, CheckedBenchmark):
            return super()._sample_detail(part)
        return "" if part.are_runs else _rounds_of_sides(part)

    def _subject(self) -> str:
        if self.report.checked or not self.report.benchmarks:
            return super()._subject()
        return f"Check of {counted(len(self.report.benchmarks), 'benchmark')}"


def _rounds_of_sides(part: CheckedElections) -> str:
    sizes = [_rounds_text(part.elections)]
    if part.before:
        sizes.append(f"{_rounds_text(part.before)} in the baseline")
    return f"{part.title}: {'; '.join(sizes)}"


def _rounds_text(side: Elections) -> str:
    failed = f" ({side.failures:,} failed)" if side.failures else ""
    return counted(side.size, "round") + failed
