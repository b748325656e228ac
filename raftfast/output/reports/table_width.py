"""Decides which columns of a table fit into a terminal."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable

from ..._util.printable import in_line
from ..._util.wording import shorten_all
from .document import CodeText, Table, TwoLines

PROSE_MIN = 15
_NAME_MIN = 12
_BREAK = re.compile(r" (?!/)|(?<=[a-z])[.-]")


def visible_cells(table: Table, width: float | None) -> list[str]:
    """Return the headings and cells that fit, so that a legend can explain only those."""
    columns, _ = columns_of(table)
    dropped = fit(table, columns, int(width)) if width and width < math.inf else []
    return [cell for k, column in enumerate(columns) if k not in dropped for cell in column]


def columns_of(table: Table) -> tuple[list[list[str]], int]:
    """Return the columns with their headings, and the number of lines that the headings take."""
    heads = [_heading_lines(heading) for heading in table.header]
    top = [row for row in zip(*heads, strict=True) if any(row)]
    columns = zip(*top, *table.rows, strict=True)
    return [[type(cell)(in_line(cell)) for cell in column] for column in columns], len(top)


def _heading_lines(heading: str) -> tuple[str, str]:
    """Break the name of a metric at its first dot. Plain headings take only the lower line."""
    if type(heading) is TwoLines:
        breaks = [0, *(match.end() for match in _BREAK.finditer(heading))]
        end = min(breaks, key=lambda end: max(end, len(heading) - end))
        return heading[:end].rstrip(), heading[end:]
    if type(heading) is CodeText:
        upper, dot, lower = heading.partition(".")
        return (upper, lower) if dot else ("", str(heading))
    return "", heading


def fit(table: Table, columns: list[list[str]], width: int) -> list[int]:
    """Shorten the columns of text in place, and return the columns that must be dropped."""
    last = len(columns) - 1
    dropped: list[int] = []

    def excess() -> int:
        sizes = [max(map(len, column)) for k, column in enumerate(columns) if k not in dropped]
        if table.is_prose:
            sizes[-1] = min(sizes[-1], PROSE_MIN) + 1
        return sum(sizes) + table.gap * (len(sizes) - 1) - width

    def shorten_texts(least: int) -> None:
        texts = {k % len(columns) for k in table.left}
        if table.is_prose:
            texts.discard(last)
        for k in sorted(texts - set(dropped), reverse=True):
            longest = max(map(len, columns[k]))
            # A user may have to type the name of a key or a metric.
            if not any(isinstance(cell, CodeText) for cell in columns[k]):
                columns[k] = shorten_all(columns[k], max(least, longest - excess()))

    shorten_texts(width // 3)

    def drop(candidates: Iterable[int]) -> None:
        for k in candidates:
            if excess() > 0 and k not in (*dropped, *table.vital):
                dropped.append(k)

    drop(table.spare)
    # Very short names are worth their price only if they save all the other columns.
    whole = list(columns)
    shorten_texts(_NAME_MIN)
    if excess() > 0:
        columns[:] = whole
        drop(range(last - 1 if table.is_prose else last, 1, -1))
    shorten_texts(_NAME_MIN)
    return dropped
