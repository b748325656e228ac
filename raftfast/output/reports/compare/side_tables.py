"""The tables of a comparison that have a row for each side."""

from __future__ import annotations

from collections.abc import Sequence

from raftfast.comparisons.metric_rows import Comparison
from raftfast.comparisons.metrics import is_rate, unrestricted_name
from raftfast.comparisons.result import PairwiseResult
from raftfast.output.reports import metrics
from raftfast.output.reports.document import Aside, CodeText, Item, KeyText, Medium, Table, TwoLines
from raftfast.output.reports.metrics import BEST, MAYBE
from raftfast.statistics.metric import Metric
from .summary import ComparisonSummary, Pairs

_COMPARED_IN_HTML = 2
"""The number of metrics whose differences fit side by side into an HTML report."""
_BOUND_NOTE = '">" means that trials reached the time limit; differences cap them at that limit.'

Column = tuple[str, list[str]]


class SideTables:
    """The values of all sides, and their differences from the reference."""

    def __init__(self, summary: ComparisonSummary, pairs: Pairs, medium: Medium) -> None:
        self._summary = summary
        self._pairs = pairs
        self._medium = medium
        self._sides = summary.sides(pairs)

    def values(self) -> list[Item]:
        return [self._table([], self._sides.metrics), *self._legend([])]

    def differences(self) -> list[list[Item]]:
        """Return one table, or several if the user asked for more metrics than fit into one."""
        shown = self._sides.metrics
        distinct = [
            name
            for name in shown
            if name == unrestricted_name(name) or unrestricted_name(name) not in shown
        ]
        per_table = 1 if self._medium.is_terminal else _COMPARED_IN_HTML
        if self._summary.compared.asked:
            starts = range(0, len(distinct), per_table)
            groups = [distinct[start : start + per_table] for start in starts]
            sections: list[list[Item]] = [[self._table(group, [])] for group in groups]
            compared = distinct
        else:
            compared = distinct[:per_table]
            sections = [[self._table(compared, distinct[per_table:])]]
        if sections:
            sections[-1] += self._legend(compared)
        return sections

    def _table(self, compared: Sequence[str], others: Sequence[str]) -> Table:
        columns = self._names()
        keys = range(len(columns))
        left = list(keys)
        for metric in compared:
            columns += self._differences(metric)
            left.append(len(columns) - 1)
        places = {metric: place for place, metric in enumerate(others, len(columns))}
        columns += [self._values(metric) for metric in others]
        optional = others if compared else others[1:]
        from_right = optional[::-1]
        spare = [places[metric] for metric in sorted(from_right, key=_is_essential)]
        header, cells = zip(*columns, strict=True)
        rows = list(zip(*cells, strict=True))
        ordered = [rows[side] for side in self._sides.order]
        return Table(header, ordered, left, gap=1, spare=spare, keys=keys)

    def _names(self) -> list[Column]:
        """Return a column for each varied key, or else one column of names."""
        summary = self._summary
        if not summary.varied_keys:
            return [("", list(self._sides.names))]
        names = [summary.compared.reference, *(pair.name for pair in self._pairs)]
        heading = TwoLines if self._medium.is_terminal else KeyText
        return [
            (heading(key), [summary.key_values(name)[key] for name in names])
            for key in summary.varied_keys
        ]

    def _values(self, metric: str) -> Column:
        heading = metric
        if is_rate(metric) and self._medium.is_terminal:
            heading = f"{metrics.rate_name(metric)}.%"
        elif is_rate(metric):
            heading = f"{metric} (%)"
        return CodeText(heading), self._sides.columns[metric].cells()

    def _differences(self, metric: str) -> list[Column]:
        heading, values = self._values(metric)
        intervals = [""]
        verdicts = ["reference"]
        for side, pair in enumerate(self._pairs, 1):
            row = _metric_row(pair, metric)
            if row and row.metric != metric:
                values[side] = metrics.value(metric, None, row.value)
            intervals.append(metrics.difference(row) if row else "")
            if not pair.have_leaders[1]:
                intervals[-1] = ""
                verdicts.append("no leader")
            else:
                verdicts.append(metrics.verdict_cell(row, self._medium) if row else "")
        return [
            (heading, values),
            (TwoLines("difference (95 %)"), intervals),
            ("verdict", verdicts),
        ]

    def _legend(self, compared: Sequence[str]) -> list[Item]:
        notes: list[Item] = []
        marks = {mark for column in self._sides.columns.values() for mark in column.marks}
        if BEST in marks:
            maybe = f", {MAYBE} may be as good" if MAYBE in marks else ""
            notes.append(Aside(f"{BEST} best{maybe}"))
        pairs = [pair for pair in self._pairs if pair.have_leaders[1]]
        rows = ((metric, _metric_row(pair, metric)) for pair in pairs for metric in compared)
        if any(row and row.metric != metric for metric, row in rows):
            notes.append(Aside(_BOUND_NOTE))
        return notes


def _metric_row(pair: PairwiseResult, metric: str) -> Comparison | None:
    """Return a metric's row, or the restricted mean's row if censoring leaves a mean unknown."""
    rows = {row.metric: row for row in pair.rows}
    restricted = (row for row in pair.rows if unrestricted_name(row.metric) == metric)
    return rows.get(metric) or next(restricted, None)


def _is_essential(metric: str) -> bool:
    """Return whether a metric's column is among the last to be dropped in a narrow terminal."""
    named = Metric.of(metric)
    is_outage_quantile = named.column == "unavailable_ms" and named.quantile is not None
    return not (is_outage_quantile or named.statistic == "p99.9" or named.column == "messages")
