"""The table of a sweep's best settings, with a column for each condition."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from ..._util.wording import counted
from ...scenarios.short_keys import short_name
from ...sweeps.analysis.cells import NEEDLESS, is_time
from ...sweeps.analysis.recommendation import SweepRecommendation
from ...sweeps.analysis.regret import Limit
from .document import Aside, Item, Strong, Table, TwoLines
from .point_cells import cells_of, key_names
from .setting_names import SettingNames, figure, limited_figure, percent, quantity
from .table_width import TableLayout

_WINNER, _TIED, _FAILING = ">", "~", "x"
_MEANINGS = {_WINNER: "is the best setting", _TIED: "may be as good", _FAILING: "does not qualify"}
_CONDITIONS_MAX = 12

Column = tuple[str, list[str]]


def shown_rows(answer: SweepRecommendation, most: int) -> list[int]:
    """Return the best settings. Better settings that miss a limit get up to a third of the rows.

    Those come first, because they show what the limit costs.
    """
    order = answer.decision.order
    if answer.winner is None:
        return list(map(int, order[:most]))
    regrets = answer.decision.regrets.max(axis=1)
    is_stopped = ~answer.decision.qualifies & (regrets < regrets[answer.winner])
    stopped = order[is_stopped[order]][: most // 3].tolist()
    others = [row for row in order[:most].tolist() if row not in stopped]
    rows = [*stopped, *others][:most]
    better = sorted((row for row in rows if is_stopped[row]), key=regrets.__getitem__)
    return [*better, *(row for row in rows if not is_stopped[row])]


def settings_table(names: SettingNames, rows: Sequence[int], width: float) -> list[Item]:
    """Return a title, the table and the key to its marks.

    If there is no room for each condition, the table has the smallest and the largest value.
    """
    answer = names.answer
    tied = set(answer.decision.tied)
    marks = [_TIED if row in tied else _mark(answer, row) for row in rows]
    values = [names.values(row) for row in rows]
    first: list[Column] = [("", marks)]
    for key in names.choices:
        first.append((short_name(key), cells_of([own[key] for own in values])))
    first += [_limit_column(names, limit, rows) for limit in answer.limits]
    last = _regret_columns(answer, rows)

    count = answer.points.shape[1]
    title = quantity(answer.by) + (" in ms" if is_time(answer.by) else "")
    figures = answer.estimates.value[list(rows)]
    middle = []
    if count <= _CONDITIONS_MAX:
        headings = [names.condition_label(column) for column in range(count)]
        if count == 1:
            headings = [_short(answer.by)]
        middle = [_column(answer, *own) for own in zip(headings, figures.T, strict=True)]
    if count > 1 and (not middle or _width([*first, *middle, *last]) > width):
        smallest = _column(answer, "smallest", np.fmin.reduce(figures, axis=1))
        middle = [smallest, _column(answer, "largest", figures.max(axis=1))]
        title += f" across {counted(count, 'condition')}"
    elif count > 1:
        title += f", by {key_names(names.conditions)}"
    if len(rows) < len(answer.points):
        title += f" ({len(rows):,} of {len(answer.points):,} settings)"
    if "_" not in title.split()[0]:  # The name of a metric keeps its case.
        title = title[0].upper() + title[1:]

    table = _table([*first, *middle, *last], len(names.choices), spare=len(last))
    legend = [f'"{mark}" {meaning}' for mark, meaning in _MEANINGS.items() if mark in marks]
    if any("?" in cells for _, cells in (*first, *middle)):
        legend.append('"?" is unknown')
    return [f"{title}:", table, Aside(f"{'; '.join(legend)}.")]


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
