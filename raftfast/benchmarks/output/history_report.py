"""The report on a history that includes benchmarks."""

from collections.abc import Sequence
from typing import Any

from raftfast.benchmarks.history.result import BenchmarkTrend, benchmark_trends, other_trends
from raftfast.benchmarks.history.tracker import measured_runs
from raftfast.benchmarks.outliers import outlier_clauses
from raftfast.benchmarks.runs import are_runs
from raftfast.checks.history.result import Trend
from raftfast.output.reports.check.history import HistoryReport
from raftfast.output.reports.document import Item, Medium
from .history_rows import trend_sections, trends_headline, worst_slowdown


class BenchmarkHistoryReport(HistoryReport):
    """Adds a table with a row for each benchmark."""

    @property
    def _benchmarks(self) -> list[BenchmarkTrend]:
        return benchmark_trends(self.history.trends)

    @property
    def _tabled(self) -> Sequence[Trend]:
        return other_trends(self.history.trends)

    def data_warnings(self) -> list[str]:
        return outlier_clauses(measured_runs(self.history.versions))

    def _tables(self, medium: Medium) -> list[Sequence[Item]]:
        versions = self.history.versions
        sections = trend_sections(self._benchmarks, versions, is_short=medium.is_terminal)
        return [*super()._tables(medium), *sections]

    def _findings(self) -> list[str]:
        findings = super()._findings()
        if self._benchmarks:
            findings.append(trends_headline(self._benchmarks))
        return findings

    def _leading(self) -> Trend | None:
        return super()._leading() or worst_slowdown(self._benchmarks)

    def _points_legend(self, trends: Sequence[Trend]) -> str:
        versions = self.history.versions
        if any(version.is_rerun for version in versions):  # Several files form one version.
            return "points are runs"
        sides = (side for version in versions for side in version.measured.values())
        if are_runs(sides) and not other_trends(trends):
            return "points are the best runs"
        return super()._points_legend(trends)

    def _verdict_fields(self, trend: Trend) -> dict[str, str]:
        return {"verdict": trend.verdict} if isinstance(trend, BenchmarkTrend) else {}

    def _json(self, trend: Trend) -> dict[str, Any]:
        fields = super()._json(trend)
        if isinstance(trend, BenchmarkTrend):
            for step in fields["steps"]:
                if step["index"] in trend.step_ranges:
                    step["between"] = trend.step_ranges[step["index"]]
        return fields
