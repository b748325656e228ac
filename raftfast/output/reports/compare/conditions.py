"""The report on strategies that were compared within each of several conditions."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import Any

from raftfast._util.result_parts import parts_of
from raftfast._util.wording import counted
from raftfast.comparisons.result import Compared
from raftfast.output.reports.document import Document, Figure, Item, Medium, Report, Strong, Topic
from raftfast.runs.problems import Assessment
from raftfast.scenarios.systems.problems import Severity
lazy from raftfast.output.plots.comparison import draw_in_rows
lazy from raftfast.output.plots.subtitles import with_subtitle
lazy from raftfast.output.plots.trade_off import draw_frontier
from .report import ComparisonReport
lazy from .plot_values import curves_of


def report_on_scenarios(compared: Compared) -> Report:
    if parts_of(compared).by_condition:
        return ConditionsReport(compared)
    return ComparisonReport(compared)


class ConditionsReport(Report):
    """A verdict for each condition, followed by the risks and the table of each."""

    def __init__(self, compared: Compared) -> None:
        self.compared = compared
        parts = parts_of(compared)
        self._findings = parts.findings
        self._reports = {
            condition: ComparisonReport(part) for condition, part in parts.by_condition.items()
        }

    def document(self, medium: Medium = Medium.MARKUP) -> Document:
        reports = self._reports
        common_facts = _common([report.described() for report in reports.values()])
        common_notes = _common([report.notes() for report in reports.values()])
        verdicts = []
        sections: list[Sequence[Item]] = []
        for condition, report in reports.items():
            report.warnings = self.warnings
            report.follows_warnings = self.follows_warnings
            (headline, *risks), *others = report.findings(medium)
            verdicts.append(f"{condition}: {headline}")
            facts = [line for line in report.described() if line not in common_facts]
            notes = [note for note in report.notes() if note not in common_notes]
            results = [item for item in chain(*others) if not isinstance(item, Topic)]
            title: list[Item] = [Strong(condition)]
            if not medium.is_terminal:
                title = [Topic(condition), f"With {condition}:"]  # Markdown has no topics.
            sections.append([*title, *facts, *risks, *results, *notes])
        if not medium.is_terminal:  # A page has one headline.
            verdicts = [" ".join(verdicts)]
        ending = [[Topic("Notes"), *common_notes], self.repeat(medium)]
        return Document([list(map(Strong, verdicts)), *sections, *ending], common_facts)

    @property
    def assessment(self) -> Assessment:
        return self._findings.assess(Severity.NOTE, label=str)

    def json(self) -> object:
        return self.compared.to_dict()

    def csv(self) -> tuple[Sequence[str], list[list[Any]]]:
        rows = self.compared.rows()
        return list(rows[0]), [list(row.values()) for row in rows]

    def files(self) -> Mapping[str, str]:
        return _merged(report.files() for report in self._reports.values())

    def figure(self) -> Figure:
        title = f"The strategies in each of {counted(len(self._reports), 'condition')}"
        if all(report.shows_trade_off for report in self._reports.values()):
            return self._trade_off_figure(title)
        return self._rows_figure(title)

    def _trade_off_figure(self, title: str) -> Figure:
        reports = self._reports
        prices = {condition: report.compared.prices for condition, report in reports.items()}
        figure = draw_frontier(prices, title, "repeated crashes", self._label)
        subtitle = _common([report.trade_off_subtitle() for report in reports.values()])
        return with_subtitle(figure, subtitle)

    def _label(self, name: str) -> str:
        return (self.compared.labels or {}).get(name, name)

    def _rows_figure(self, title: str) -> Figure:
        reports = self._reports
        are_running = all(report.reports_running_cluster for report in reports.values())
        rankings = [
            report.running_rows() if are_running else report.trial_rows()
            for report in reports.values()
        ]
        estimates = _merged(ranking.estimates for ranking in rankings)
        if not are_running:  # The conditions share their panels, so they need the same metrics.
            metrics = list(estimates[self.compared.reference])
            estimates = {
                name: {metric: self.compared[name].estimate(metric) for metric in metrics}
                for name in estimates
            }
        labels = {
            side.name: f"{condition} / {report.summary.label(side.name)}"
            for condition, report in reports.items()
            for side in report.compared.sides
        }
        return draw_in_rows(
            curves_of(self.compared),
            estimates,
            title,
            "repeated crashes" if are_running else f"{self.compared.trials:,} trials each",
            label=labels.__getitem__,
            references=[report.compared.reference for report in reports.values()],
            winners=[name for ranking in rankings for name in ranking.winners],
            heading="",
            is_ranking=False,
        )


def _merged[Value](mappings: Iterable[Mapping[str, Value]]) -> dict[str, Value]:
    return {name: value for mapping in mappings for name, value in mapping.items()}


def _common[Line](lines_of_each: Sequence[Sequence[Line]]) -> list[Line]:
    first, *others = lines_of_each
    return [line for line in first if all(line in other for other in others)]
