"""The tables of a comparison that have a row for each side."""

from collections.abc import Mapping, Sequence

from raftfast.comparisons.metric_rows import Comparison
from raftfast.comparisons.metrics import is_rate, unrestricted_name
from raftfast.comparisons.pairs import PairwiseResult
from raftfast.output.reports import metrics
from raftfast.output.reports.document import Aside, CodeText, Item, KeyText, Medium, Table, TwoLines
from raftfast.output.reports.metrics import BEST, MAYBE, WORSE
from raftfast.output.reports.table_width import TableLayout
from raftfast.statistics.metric import Metric
from .summary import ComparisonSummary, Pairs, key_heading

_COMPARED_IN_HTML = 2
"""The number of metrics whose differences fit side by side into an HTML report."""
_MARKS = {BEST: "best", MAYBE: "may be as good", WORSE: "worse than the reference"}
_SPLIT_VOTES = "rate.split_first_term"
_BOUND_NOTE = '">" means that trials reached the time limit; differences cap them at that limit.'

Column = tuple[str, list[str]]


class SideTables:
    """The values of all sides, and their differences from the reference."""

    def __init__(self, summary: ComparisonSummary, pairs: Pairs, medium: Medium) -> None:
        self._summary = summary
        self._pairs = pairs
        self._medium = medium
        self._sides = summary.sides(pairs)
        self._share_reference = summary.share_reference(pairs)
        self._compared_count = 1 if medium.is_terminal else _COMPARED_IN_HTML

    def values(self) -> list[Item]:
        table = self._table([], self._sides.metrics)
        return [table, *self._legend([table], [])]

    def overview(self) -> list[Item]:
        distinct = self._distinct_metrics()
        if not distinct:
            return []
        compared = distinct[: self._compared_count]
        others = distinct[self._compared_count :] if self._share_reference else []
        table = self._table(compared, others)
        return [table, *self._legend([table], compared)]

    def omitted_losses(self) -> list[list[Item]]:
        """Return a table for each metric that the `overview` omits, if a side is worse in it."""
        if self._share_reference:
            return []
        others = self._distinct_metrics()[self._compared_count :]
        worse = [name for name in others if any(_is_worse(pair, name) for pair in self._pairs)]
        return [[self._table([name], [])] for name in worse]

    def differences(self) -> list[list[Item]]:
        """Return as many tables as are needed for the verdicts on all metrics."""
        distinct = self._distinct_metrics()
        tables = []
        for start in range(0, len(distinct), self._compared_count):
            tables.append(self._table(distinct[start : start + self._compared_count], []))
        sections: list[list[Item]] = [[table] for table in tables]
        if sections:
            sections[-1] += self._legend(tables, distinct)
        return sections

    def _distinct_metrics(self) -> list[str]:
        """Return the shown metrics, without a restricted mean that shares its mean's column."""
        shown = self._sides.metrics
        return [
            name
            for name in shown
            if name == unrestricted_name(name) or unrestricted_name(name) not in shown
        ]

    def _table(self, compared: Sequence[str], others: Sequence[str]) -> Table:
        columns = self._names()
        keys = range(len(columns))
        left = list(keys)
        interval_places = []
        for metric in compared:
            values, intervals, verdicts = self._differences(metric)
            if not self._share_reference:
                columns.append(self._own_references(metric))
            columns += [values, intervals]
            interval_places.append(len(columns) - 1)
            columns.append(verdicts)
            left.append(len(columns) - 1)
        places = {metric: place for place, metric in enumerate(others, len(columns))}
        spare = []
        if not compared:  # Such a table is only for Markdown and HTML, which drop no columns.
            columns += [self._values(metric) for metric in others]
        elif others:
            columns += [self._marked_values(metric) for metric in others]
            spare = self._spare_places(compared, places, interval_places)
        header, cells = zip(*columns, strict=True)
        rows = list(zip(*cells, strict=True))
        sides = list(self._sides.order)
        if not self._share_reference:
            sides.remove(0)  # The reference, which is side 0, then has no single value.
        ordered = [rows[side] for side in sides]
        return Table(header, ordered, left, gap=1, spare=spare, keys=keys)

    def _spare_places(
        self, compared: Sequence[str], places: Mapping[str, int], interval_places: Sequence[int]
    ) -> list[int]:
        """Return the columns that a narrow terminal may drop, the least needed first.

        `places` has the column of each metric without a verdict.
        """
        worsened = self._worsened_metrics([*compared, *places])
        weaknesses = self._weaknesses_of_reference(list(places))
        kept = {_SPLIT_VOTES, *worsened, *weaknesses}
        main = self._summary.sides(self._pairs, only_main=True)
        for won in main.best.values():  # The headline names these metrics.
            kept.update(won)
        optional = [metric for metric in reversed(list(places)) if metric not in kept]
        minor = [places[metric] for metric in optional if not _is_essential(metric)]
        essential = [places[metric] for metric in optional if _is_essential(metric)]
        spare = [*minor, *interval_places, *essential]
        if weaknesses:  # A winner's weakness matters more than another side's minor weakness.
            spare += [place for metric, place in places.items() if not _is_essential(metric)]
        return spare

    def _worsened_metrics(self, ordered: Sequence[str]) -> set[str]:
        """Return the first metric of each measurement in which some side is clearly worse.

        If a side has a worse mean, its worse p99 is no further warning.
        """
        worsened: set[str] = set()
        for pair in self._pairs:
            first_by_measurement: dict[str, str] = {}
            for metric in ordered:
                if _is_worse(pair, metric):
                    first_by_measurement.setdefault(_measurement(metric), metric)
            worsened.update(first_by_measurement.values())
        return worsened

    def _weaknesses_of_reference(self, others: Sequence[str]) -> list[str]:
        """`_worsened_metrics` covers the weaknesses of any winner other than the reference."""
        reference_mark, *_ = self._sides.columns[self._sides.metrics[0]].marks
        if not reference_mark:
            return []
        essential = filter(_is_essential, others)
        return [name for name in essential if any(_is_better(pair, name) for pair in self._pairs)]

    def _names(self) -> list[Column]:
        """Return a column for each varied key, or else one column of names."""
        summary = self._summary
        if not summary.varied_keys:
            return [("", list(self._sides.names))]
        names = [summary.compared.reference, *(pair.name for pair in self._pairs)]
        return [
            (self._key_heading(key), [summary.key_values(name)[key] for name in names])
            for key in summary.varied_keys
        ]

    def _key_heading(self, key: str) -> str:
        heading = key_heading(key)
        if self._medium.is_terminal:
            return TwoLines(heading)
        return KeyText(key) if heading == key else heading

    def _values(self, metric: str) -> Column:
        heading = metric
        if is_rate(metric) and self._medium.is_terminal:
            heading = f"{metrics.rate_name(metric)}.%"
        elif is_rate(metric):
            heading = f"{metric} (%)"
        return CodeText(heading), self._sides.columns[metric].cells()

    def _marked_values(self, metric: str) -> Column:
        """Return a metric's values, and mark those that are clearly worse than the reference."""
        heading, values = self._values(metric)
        named = Metric.of(metric)
        if self._medium.is_terminal and named.statistic == "mean" and not named.is_time:
            heading = CodeText(named.column)  # The shorter heading leaves room for more columns.
        for side, pair in enumerate(self._pairs, 1):
            if _is_worse(pair, metric):
                values[side] = WORSE + values[side]
        return heading, values

    def _own_references(self, metric: str) -> Column:
        """Return the reference's average over the groups of each side."""
        reference = self._summary.short_label(self._summary.compared.reference)
        rows = (_metric_row(pair, metric) for pair in self._pairs)
        cells = [
            metrics.value(metric, row.reference, row.reference_at_least) if row else ""
            for row in rows
        ]
        return TwoLines(f"with {reference}"), ["", *cells]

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
            elif row:
                is_identical = self._summary.is_identical(pair)
                verdicts.append(metrics.verdict_cell(row, self._medium, is_identical=is_identical))
            else:
                verdicts.append("")
        return [
            (heading, values),
            (TwoLines("difference (95 %)"), intervals),
            ("verdict", verdicts),
        ]

    def _visible_marks(self, table: Table) -> set[str]:
        """Return the marks in the columns that fit into the medium."""
        layout = TableLayout(table, self._medium.width)
        places = {place for part in layout.parts for place in part} - set(table.keys)
        cells = [cell for place in places for cell in layout.cells[place]]
        return {mark for mark in _MARKS if any(mark in cell for cell in cells)}

    def _legend(self, tables: Sequence[Table], compared: Sequence[str]) -> list[Item]:
        notes: list[Item] = []
        visible = {mark for table in tables for mark in self._visible_marks(table)}
        if visible:
            meanings = [f"{mark} {meaning}" for mark, meaning in _MARKS.items() if mark in visible]
            notes.append(Aside(", ".join(meanings)))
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


def _is_worse(pair: PairwiseResult, metric: str) -> bool:
    if not pair.have_leaders[1]:  # The verdict "no leader" covers all metrics.
        return False
    row = _metric_row(pair, metric)
    return row is not None and metrics.is_worse(row)


def _is_better(pair: PairwiseResult, metric: str) -> bool:
    row = _metric_row(pair, metric)
    if row is None or not pair.have_leaders[1]:
        return False
    return row.verdict in ("lower", "higher") and not metrics.is_worse(row)


def _measurement(metric: str) -> str:
    """Return what a metric summarises, such as "election_ms" for both its mean and its p99."""
    if metric == "rate.availability":
        return "unavailable_ms"
    return metric if is_rate(metric) else Metric.of(metric).column


def _is_essential(metric: str) -> bool:
    """Return whether a metric's column is among the last to be dropped in a narrow terminal."""
    named = Metric.of(metric)
    is_outage_quantile = named.column == "unavailable_ms" and named.quantile is not None
    return not (is_outage_quantile or named.statistic == "p99.9" or named.column == "messages")
