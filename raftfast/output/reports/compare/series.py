"""The report that compares files with several series of elections, such as groups of rows."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from raftfast._util.displayed import report_name
from raftfast._util.wording import counted, joined, shorten_all
from raftfast.comparisons.elections import CENSORED, CHANGED_RATE, INCIDENT_RATES, Elections
from raftfast.comparisons.metric_rows import Comparison
from raftfast.comparisons.result import Compared
from raftfast.output.reports.document import (
    Document,
    Figure,
    Item,
    Medium,
    Report,
    Strong,
    Table,
    named_report,
)
from raftfast.readers.times.benchmark_times import default_name
lazy from raftfast.output.plots.checks import draw_changes
from .elections import ComparedFile, FilesReport, change_cells
from .fit import ChangesReport, FitReport

MORE_FAILURES = "more failures"
FEWER_FAILURES = "fewer failures"

_TIME_VERDICTS = {"higher": "slower", "lower": "faster", "same": "same", "undecided": "undecided"}
_FAILURE_VERDICTS = {"higher": MORE_FAILURES, "lower": FEWER_FAILURES}
_MORE_INCIDENTS = "more incidents"
_LESS_STABLE = "less stable"
_MORE_STABLE = "more stable"
_STALL_VERDICTS = {"higher": _LESS_STABLE, "lower": _MORE_STABLE, "same": "same"}
_NAMED_MAX = 5


@dataclass
class SeriesReport(Report):
    """A report with one row for each series. `unmatched` has each file's other series."""

    reports: Mapping[str, FilesReport]
    unmatched: Mapping[str, Mapping[str, Elections]]
    fails = "fails to elect a leader"
    failures = "no leader"

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        first = next(iter(self.reports.values())).first
        sections: list[Sequence[Item]] = []
        for path in self._paths():
            rows = [
                [name, row_verdict(row), *change_cells(row), f"{row.p_corrected:.2g}"]
                for name, row in self._rows(path)
            ]
            names = shorten_all([first.path, path], 16)
            header = ["benchmark", "", *names, "change", "95 % interval", "p"]
            sections += [[Strong(self._headline(path))], [Table(header, rows, (0, 1))]]
        return Document([*sections, list(self._notes()), self.repeat(medium)])

    def json(self) -> object:
        main = default_name(list(self.reports))
        main_fields = {} if main is None else self.reports[main].json()
        return {
            **main_fields,
            "benchmarks": [
                {"name": name, **report.json()} for name, report in self.reports.items()
            ],
            "unmatched": {path: list(names) for path, names in self.unmatched.items() if names},
        }

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        tables = {name: report.csv() for name, report in self.reports.items()}
        rows = [[*row, name] for name, (_, part) in tables.items() for row in part]
        header, _ = next(iter(tables.values()))
        return [*header, "benchmark"], rows

    def figure(self) -> Figure:
        paths = self._paths()
        rows = []
        for path in paths:
            for name, row in self._rows(path):
                if row.metric not in (CENSORED, CHANGED_RATE, *INCIDENT_RATES):
                    label = f"{path}: {name}" if len(paths) > 1 else name
                    rows.append((label, row))
        return draw_changes(rows, " ".join(map(self._headline, paths)))

    def _paths(self) -> list[str]:
        paths = (other.path for report in self.reports.values() for other in report.others)
        return list(dict.fromkeys(paths))

    def _sides(self, path: str) -> Iterator[tuple[str, FilesReport, ComparedFile]]:
        for name, report in self.reports.items():
            for other in report.others:
                if other.path == path:
                    yield name, report, other

    def _rows(self, path: str) -> Iterator[tuple[str, Comparison]]:
        """Yield the main comparison for each series. If some of its elections failed, yield the
        comparison of failure rates first."""
        for name, report, other in self._sides(path):
            if failures := other.row("censored"):
                yield f"{name}, {self.failures}", failures
            incidents = [setback for setback in other.setbacks if setback.metric != CENSORED]
            for incident in incidents:
                yield f"{name}, {incident.metric}", incident
            row = report.main_row(other)
            if late := report.late_row(other):
                yield f"{name}, {late.metric}", late
            elif row is not None and not (incidents and row.verdict == "lower"):
                yield name, row

    def _headline(self, path: str) -> str:
        named_verdicts = {(name, row_verdict(row)) for name, row in self._rows(path)}
        verdicts = [verdict for _, verdict in named_verdicts]
        count = sum(1 for _ in self._sides(path))
        total = counted(count, "benchmark")
        first = next(iter(self.reports.values())).first.path
        phrases = {
            MORE_FAILURES: f"{self.fails} more often",
            _MORE_INCIDENTS: "has more incidents",
            "slower": "is slower",
            "faster": "is faster",
            FEWER_FAILURES: f"{self.fails} less often",
            _LESS_STABLE: "loses its leader in more stalls",
            _MORE_STABLE: "loses its leader in fewer stalls",
        }
        parts = [
            f"{phrase} in {verdicts.count(verdict)}"
            for verdict, phrase in phrases.items()
            if verdict in verdicts
        ]
        if not parts and count == 1:
            return f"There is no clear difference between {first} and {path}."
        if not parts:
            return f"No benchmark differs clearly between {first} and {path} ({count:,} compared)."
        return f"Compared with {first}, {path} {joined(parts)} of {total}."

    def _notes(self) -> Iterator[str]:
        for name, report in self.reports.items():
            for side in (report.first, *report.others):
                if not side.sample.seen:
                    yield f"Every run of {name} failed in {side.path}."
        for path, series in self.unmatched.items():
            if names := list(series):
                more = [f"{len(names) - _NAMED_MAX} more"] if len(names) > _NAMED_MAX else []
                yield f"Not compared: {joined([*names[:_NAMED_MAX], *more])} of {path}."
        yield "Times are medians in ms."


def report_on_times(compared: Compared) -> Report:
    """Return the report for any comparison that includes measured times."""
    if report_name(compared):
        named: Report = named_report(compared)
        return named
    if compared.fits:
        if compared.fits[0].shares:
            return ChangesReport(compared.fits)
        return FitReport(compared.fits)
    if compared.benchmarks:
        reports = {name: FilesReport(part) for name, part in compared.benchmarks.items()}
        return SeriesReport(reports, compared.unmatched_times or {})
    return FilesReport(compared)


def row_verdict(row: Comparison) -> str:
    if row.metric == CENSORED:
        return _FAILURE_VERDICTS.get(row.verdict, "undecided")
    if row.metric in INCIDENT_RATES:
        return _MORE_INCIDENTS if row.verdict == "higher" else "undecided"
    if row.metric == CHANGED_RATE:
        return _STALL_VERDICTS.get(row.verdict, "undecided")
    return _TIME_VERDICTS.get(row.verdict, row.verdict)
