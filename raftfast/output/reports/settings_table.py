"""The table of a sweep's best configurations, with a column for each condition."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from ..._util.wording import counted
from ...scenarios.short_keys import short_name
from ...sweeps.analysis.cells import NEEDLESS, is_time
from ...sweeps.analysis.limits import Limit
from ...sweeps.analysis.recommendation import SweepRecommendation
from .document import Aside, Item, Strong, Table, TwoLines
from .point_cells import cells_of, key_names
from .setting_names import SettingNames, figure, limited_figure, percent, quantity
from .table_width import TableLayout

_WINNER, _TIED, _FAILING, _LEADERS = ">", "~", "x", "*"
_MEANINGS = {
    _TIED: "may be as good",
    _FAILING: "does not qualify",
    _LEADERS: "has the best qualifying result of each condition",
}
_CONDITIONS_MAX = 12

Column = tuple[str, list[str]]


def shown_rows(answer: SweepRecommendation, most: int, named: int | None = None) -> list[int]:
    """Return the best configurations, without those whose stability is unknown.

    Faster configurations that do not qualify come first, because they show the trade-off. They get
    up to a third of the rows, beginning with the row that the text has `named`.
    """
    order = answer.decision.order
    if answer.winner is None:
        return list(map(int, order[:most]))
    qualifies = answer.decision.qualifies
    regrets = np.fmax.reduce(answer.decision.regrets, axis=1)
    is_faster = ~qualifies & (regrets < regrets[answer.winner])
    faster = order[is_faster[order]][:most].tolist()
    if named is not None:
        faster = list(dict.fromkeys([named, *faster]))
    best = [row for row in order[:most].tolist() if answer.qualifies(row) is not None]
    rows = list(dict.fromkeys([*faster[: most // 3], *best]))[:most]
    first = [row for row in rows if is_faster[row] or row == named]
    first.sort(key=lambda row: np.nanmean(answer.decision.regrets[row]))
    return [*first, *(row for row in rows if row not in first)]


def settings_table(names: SettingNames, rows: Sequence[int], width: float) -> list[Item]:
    """Return a title, the table and the key to its marks.

    If there is no room for each condition, the table has the smallest and the largest value.
    """
    answer = names.answer
    count = answer.points.shape[1]
    title = quantity(answer.by) + (" in ms" if is_time(answer.by) else "")
    first = _key_columns(names, rows)
    middle = _condition_columns(names, rows) if count <= _CONDITIONS_MAX else []
    last = _regret_columns(answer, rows)
    if count > 1 and (not middle or _width([*first, *middle, *last]) > width):
        figures = answer.estimates.value[list(rows)]
        smallest = _column(answer, "smallest", np.fmin.reduce(figures, axis=1))
        middle = [smallest, _column(answer, "largest", figures.max(axis=1))]
        title += f" across {counted(count, 'condition')}"
    elif count > 1:
        title += f", by {key_names(names.conditions)}"
        if last and not set(answer.decision.leaders.tolist()) <= set(rows):
            _add_leaders(answer, [*first, *last], middle)
    if len(rows) < len(answer.points):
        title += f" ({len(rows):,} of {len(answer.points):,} configurations)"
    if title.split()[0].isalpha():  # The name of a metric or a percentile keeps its case.
        title = title[0].upper() + title[1:]

    table = _table([*first, *middle, *last], len(names.choices), spare=len(last))
    return [f"{title}:", table, Aside(_legend(answer, [*first, *middle]))]


def _key_columns(names: SettingNames, rows: Sequence[int]) -> list[Column]:
    """Return the columns of the marks, the choices and the limits."""
    answer = names.answer
    tied = set(answer.decision.tied)
    marks = [_TIED if row in tied else _mark(answer, row) for row in rows]
    configurations = [names.values(row) for row in rows]
    columns: list[Column] = [("", marks)]
    for key in names.choices:
        columns.append((short_name(key), cells_of([values[key] for values in configurations])))
    return columns + [_limit_column(names, limit, rows) for limit in answer.limits]


def _condition_columns(names: SettingNames, rows: Sequence[int]) -> list[Column]:
    answer = names.answer
    figures = answer.estimates.value[list(rows)].T
    if len(figures) == 1:
        return [_column(answer, _short(answer.by), figures[0])]
    return [_column(answer, names.condition_label(i), values) for i, values in enumerate(figures)]


def _add_leaders(
    answer: SweepRecommendation, others: Sequence[Column], conditions: Sequence[Column]
) -> None:
    """Add a row with the results that the regrets refer to, as some are not among the rows."""
    (_, marks), *unused = others
    marks.append(_LEADERS)
    for _, cells in unused:
        cells.append("")
    for column, (_, cells) in enumerate(conditions):
        best = answer.estimates.value[answer.decision.leaders[column], column]
        cells.append(figure(best, answer.by, has_unit=False))


def _legend(answer: SweepRecommendation, columns: Sequence[Column]) -> str:
    (_, marks), *others = columns
    meanings = {_WINNER: "is best, but unchecked" if answer.unchecked else "is recommended"}
    meanings |= _MEANINGS
    legend = [f'"{mark}" {meaning}' for mark, meaning in meanings.items() if mark in marks]
    if any("?" in cells for _, cells in others):
        legend.append('"?" is unknown')
    return f"{'; '.join(legend)}."


def _mark(answer: SweepRecommendation, row: int) -> str:
    if not answer.decision.qualifies[row]:
        return _FAILING
    return _WINNER if row == answer.winner else ""


def _column(answer: SweepRecommendation, heading: str, values: Sequence[float]) -> Column:
    return heading, [figure(value, answer.by, has_unit=False) for value in values]


def _short(column: str) -> str:
    return column.removeprefix("rate.").removeprefix("election_ms.")


def _limit_column(names: SettingNames, limit: Limit, rows: Sequence[int]) -> Column:
    heading = _short(limit.rule.column)
    if heading == NEEDLESS:
        heading = "needless a month"
    elif names.conditions:
        heading = f"worst {heading}"
    worst = (limit.estimates.value[row, limit.worst(row)] for row in rows)
    return heading, [limited_figure(value, limit, has_unit=False) for value in worst]


def _regret_columns(answer: SweepRecommendation, rows: Sequence[int]) -> list[Column]:
    if answer.winner is None or not is_time(answer.by):
        return []
    qualifies = answer.decision.qualifies
    cells = [percent(answer.regret(row)) if qualifies[row] else "" for row in rows]
    return [("slower by up to" if answer.points.shape[1] > 1 else "slower by", cells)]


def _table(columns: Sequence[Column], choices: int = 0, spare: int = 0) -> Table:
    """Return a table with the marks, then the `choices`, and the `spare` columns at its end."""
    headings, cells = zip(*columns, strict=True)
    rows = [
        [Strong(cell) if cell else cell for cell in row] if row[0] == _WINNER else row
        for row in zip(*cells, strict=True)
    ]
    header = [TwoLines(heading) for heading in headings]
    last = range(len(header) - spare, len(header))
    return Table(header, rows, (), spare=last, keys=range(1 + choices))


def _width(columns: Sequence[Column]) -> float:
    return TableLayout(_table(columns), math.inf).width_of(range(len(columns)))
