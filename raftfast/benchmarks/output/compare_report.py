"""The reports that compare the output of benchmark tools."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from raftfast._util.error_messages import listed
from raftfast._util.wording import joined
from raftfast.benchmarks.names import few_names, short_names
from raftfast.benchmarks.origins import origin_notes
from raftfast.benchmarks.outliers import outlier_clauses
from raftfast.benchmarks.run_times import SLOWER
from raftfast.benchmarks.runs import (
    MEAN,
    are_runs,
    benchmark_change,
    best_ms,
    fails_more_often,
    has_slower_median,
    is_benchmark,
    noise_notes,
    unit_of_times,
    values_ms,
)
from raftfast.checks.result import NEW, REMOVED
from raftfast.comparisons.elections import CENSORED, MINIMUM, Elections
from raftfast.comparisons.metric_rows import Comparison
from raftfast.comparisons.result import Compared
from raftfast.output.plots.quantity import Quantity
from raftfast.output.reports.compare.elections import Centre, ComparedFile, FilesReport, Terms
from raftfast.output.reports.compare.series import MORE_FAILURES, SeriesReport, row_verdict
from raftfast.output.reports.document import Document, Figure, Item, Medium, Report, Strong
from raftfast.readers.method import MEMORY_UNIT
from raftfast.statistics.metric import Metric
from .notes import failure_notes, run_count_note
from .table import BenchmarkRow, benchmark_table
lazy from .plots import DrawnRuns, draw_runs


def report_on_benchmarks(compared: Compared) -> Report:
    if not compared.benchmarks:
        return _report_on_one(compared)
    reports = {name: _report_on_one(part) for name, part in compared.benchmarks.items()}
    sides = [side.measured for side in compared.sides]
    unmatched = compared.unmatched_times or {}
    if are_runs(sides):
        return FoldersReport(reports, unmatched)
    return (ToolsReport if is_benchmark(sides) else SeriesReport)(reports, unmatched)


def _report_on_one(compared: Compared) -> FilesReport:
    sides = [side.measured for side in compared.sides]
    if any(side.are_means for side in sides):
        return MeansReport(compared)
    return RoundsReport(compared) if is_benchmark(sides) else FilesReport(compared)


class RoundsReport(FilesReport):
    """The report on the rounds of a single benchmark, which need not be elections."""

    def __init__(self, compared: Compared) -> None:
        super().__init__(compared)
        self._sides = [side.measured for side in compared.sides]
        unit, unit_ms = unit_of_times(self._sides)
        self.terms = Terms(
            rows="runs",
            missing="failed",
            fails="fails",
            failed="failed",
            without="with a failure",
            unit=unit,
            unit_ms=unit_ms,
        )
        if self._sides[0].method.tool:
            self.noun = "run"
        if all(side.method.tool for side in self._sides):
            name = "memory" if MEMORY_UNIT.fullmatch(unit) else "time"
            self.plotted = Quantity(name, unit, unit_ms)

    def data_warnings(self) -> list[str]:
        return outlier_clauses(self._sides)

    def _input_notes(self) -> list[str]:
        by_name = {side.name: [side.measured] for side in self.compared.sides}
        return [*origin_notes(by_name), *noise_notes([self._sides])]

    def _mean_name(self, row: Comparison, other: ComparedFile) -> str:
        return "The mean" if is_benchmark([self.first.times, other.times]) else row.metric


class MeansReport(RoundsReport):
    """The report on a benchmark whose times are means of several iterations on some side."""

    centre = Centre("mean", "means", "On average")
    _has_chart = False

    def json(self) -> dict[str, Any]:
        return super().json() | {"are_means": True}

    def _is_sound(self, row: Comparison, other: ComparedFile) -> bool:
        return True  # No median can take the place of the mean.

    def _plotted_metrics(self, fewest: int) -> list[str]:
        return [MEAN]

    def _mean_notes(self, other: ComparedFile) -> list[str]:
        note = "The summary compares means, because a file lacks the individual times."
        return [note, *super()._mean_notes(other)]


class ToolsReport(SeriesReport):
    """The report for the output of benchmark tools, whose times can have any magnitude."""

    fails = "fails"
    failures = "failures"

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        sections: list[Sequence[Item]] = []
        for path in self._paths():
            units = {name: other.times.method.count_unit for name, _, other in self._sides(path)}
            rows = [
                _benchmark_row(name, row)._replace(count_unit=units.get(name, ""))
                for name, row in self._rows(path)
            ]
            if len(self._statistics()) < 2:
                rows = [row._replace(detail="") for row in rows]
            rows += self._unmatched_rows(path)
            sections += [[Strong(self._headline(path))], [benchmark_table(rows, detail="time")]]
        return Document([*sections, list(self._notes()), self.repeat(medium)])

    def data_warnings(self) -> list[str]:
        sides = (side for name in self.reports for side in self._measured(name).values())
        return outlier_clauses(sides)

    def _headline(self, path: str) -> str:
        removed = [row.name for row in self._unmatched_rows(path) if row.verdict == REMOVED]
        lack = f" {path} lacks {few_names(removed)}." if removed else ""
        return super()._headline(path) + lack

    def _unmatched_rows(self, path: str) -> list[BenchmarkRow]:
        first = next(iter(self.reports.values())).first.path
        removed = dict(self.unmatched.get(first, {}))
        for name in self.reports:
            if path not in self._measured(name):
                removed[name] = self._measured(name)[first]
        added = self.unmatched.get(path, {})
        rows = []
        for name, side in removed.items():
            count_unit = side.method.count_unit
            rows.append(BenchmarkRow(name, best_ms(side), None, REMOVED, count_unit=count_unit))
        for name, side in added.items():
            count_unit = side.method.count_unit
            rows.append(BenchmarkRow(name, None, best_ms(side), NEW, count_unit=count_unit))
        return rows

    def _statistics(self) -> list[str]:
        rows = (_benchmark_row(*row) for path in self._paths() for row in self._rows(path))
        return sorted({row.detail for row in rows} - {""})

    def _measured(self, name: str) -> dict[str, Elections]:
        return {side.name: side.measured for side in self.reports[name].compared.sides}

    def _notes(self) -> Iterator[str]:
        by_path: dict[str, list[Elections]] = defaultdict(list)
        for name in self.reports:
            for path, side in self._measured(name).items():
                by_path[path].append(side)
        yield from origin_notes(by_path)
        for name in self.reports:
            yield from failure_notes(name, self._measured(name))
        if self._statistics():
            yield from self._method_notes()
        yield from noise_notes(list(self._measured(name).values()) for name in self.reports)

    def _method_notes(self) -> Iterator[str]:
        times = joined([f"{name}s" for name in self._statistics()], "or")
        yield f"Times are {times}."


class FoldersReport(ToolsReport):
    """The report for folders of benchmark runs."""

    def figure(self) -> Figure:
        paths = self._paths()
        names = dict(zip(self.reports, short_names(list(self.reports)), strict=True))
        benchmarks = []
        for path in paths:
            for name, report, other in self._sides(path):
                label = f"{path}: {names[name]}" if len(paths) > 1 else names[name]
                benchmarks.append(_drawn_runs(label, report.compared, other))
        return draw_runs(benchmarks, " ".join(map(self._headline, paths)))

    def _rows(self, path: str) -> Iterator[tuple[str, Comparison]]:
        for name, report, other in self._sides(path):
            has_times = report.first.sample.seen and other.sample.seen
            for row in other.rows:
                if has_times or row.metric == CENSORED:
                    yield name, row

    def _method_notes(self) -> Iterator[str]:
        parts = [report.compared for report in self.reports.values()]
        usual, *wider = (f"{100 * band:g} %" for band in sorted({part.band for part in parts}))
        if wider:
            usual += f", or {joined(wider, 'or')} for a benchmark with a single value on each side"
        statistics = joined(self._statistics(), "or")
        yield f"Each run is represented by its {statistics}. The tolerance is {usual}."
        yield run_count_note(
            side for name in self.reports for side in self._measured(name).values()
        )
        if parts[0].asked == (MINIMUM,):
            for path in self._paths():
                yield from self._hidden_medians(path)

    def _hidden_medians(self, path: str) -> Iterator[str]:
        names = [
            name
            for name, report, other in self._sides(path)
            if has_slower_median(report.first.times, other.times)
        ]
        if names:
            yield (
                f"The median round is slower in {listed(short_names(names))}, but the fastest "
                "round is not. To judge medians, add --metrics p50."
            )


def _drawn_runs(label: str, compared: Compared, other: ComparedFile) -> DrawnRuns:
    metric = compared.asked[0]
    old, new = compared.sides[0].measured, other.times
    change = benchmark_change(old, new, metric, compared.band)
    verdict = next(row.words for row in other.rows if row.metric == metric)
    if fails_more_often(new, old):
        verdict = MORE_FAILURES
    sides_ms = [values_ms(old, metric), values_ms(new, metric)]
    is_bad = verdict in (MORE_FAILURES, SLOWER)
    return DrawnRuns(
        name=label,
        verdict=verdict,
        is_bad=is_bad,
        sides_ms=sides_ms,
        bounds_ms=[change.slowdown.bound_ms],
    )


def _benchmark_row(name: str, row: Comparison) -> BenchmarkRow:
    if row.metric == CENSORED:
        return BenchmarkRow(name, None, None, row_verdict(row))
    statistic = Metric.of(row.metric).statistic
    detail = {"p50": "median", "min": "minimum"}.get(statistic, statistic)
    return BenchmarkRow(
        name=name, old_ms=row.reference, new_ms=row.value, verdict=row_verdict(row), detail=detail
    )
