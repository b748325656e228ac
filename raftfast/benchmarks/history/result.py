"""The result of `history` for benchmarks."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from raftfast._util.wording import fitting_unit
from raftfast.benchmarks.run_times import SAME, UNDECIDED
from raftfast.checks.history.result import History, Trend
from raftfast.checks.result import NEW, REMOVED, series_title, short_metric
from raftfast.statistics.metric import Metric


@dataclass(frozen=True)
class BenchmarkTrend(Trend):
    """The history of one metric of a benchmark.

    Attributes:
        verdict: How the last version compares with the first version that has the benchmark,
            such as "slower", "new" or "removed".
        benchmark: The name of the benchmark.
        is_default: Whether a benchmark's metric is tracked by default rather than on request.
        limit: The check file's threshold that a benchmark must breach to count as changed, if any.
        step_ranges: For the version of a step, the first and the last version that could have
            caused it, if other processors ran the versions in between.
        converted_first: If the first and the last version ran on different processors, the time
            that the first would have taken on the last one's processor, or nan if that is unknown.
        count_unit: The unit of a benchmark's values if they are not times, such as "B/op".
    """

    verdict: str = ""
    benchmark: str = ""
    is_default: bool = False
    limit: str = ""
    step_ranges: Mapping[int, tuple[int, int]] = field(default_factory=dict)
    converted_first: float | None = None
    count_unit: str = ""

    @property
    def title(self) -> str:
        return series_title(self.benchmark)

    @property
    def label(self) -> str:
        """The display name of the metric. A benchmark's times are not necessarily elections."""
        return short_metric(self.metric)

    @property
    def own_axis(self) -> tuple[str, float]:
        if Metric.of(self.metric).is_share:
            return f"{self.label} (%)", 100
        unit, unit_ms = fitting_unit(min(point.value for point in self.course), self.count_unit)
        return f"{self.label} ({unit})", 1 / unit_ms

    @property
    def start(self) -> float:
        return self.converted_first or super().start

    @property
    def is_comparable(self) -> bool:
        """False if another processor hides how the last value differs from the first."""
        return self.converted_first is None or not math.isnan(self.converted_first)

    @property
    def has_changed(self) -> bool:
        if self.verdict in ("", NEW, REMOVED):
            return super().has_changed
        return self.verdict not in (SAME, UNDECIDED)


class BenchmarkHistory(History):
    """A history in which a benchmark tool has measured some of the times."""

    _REPORT = "raftfast.benchmarks.output.history_report:BenchmarkHistoryReport"


def benchmark_trends(trends: Iterable[Trend]) -> list[BenchmarkTrend]:
    return [trend for trend in trends if isinstance(trend, BenchmarkTrend)]


def other_trends(trends: Iterable[Trend]) -> list[Trend]:
    """Return the trends of scenarios and of plain times."""
    return [trend for trend in trends if not isinstance(trend, BenchmarkTrend)]
