"""Reads measured times: samples, and tables of latencies between servers or regions."""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, takewhile
from pathlib import PurePath
from typing import NamedTuple

from ..units import TIMES_MS
from .benchmarks import single_times
from .messages import Origin
from .tables import NEVER, TOTAL, Row, Table, Times, is_number, load, read_table, unit_of

ONE_WAY = ("one_way_ms", "latency_ms")
_UNUSED = {"", "-", "–", "—", "nan", "n/a", "na", "null", "none", "nil", "x", "*", "/", "\\", "."}  # noqa: RUF001
"""What stands in cells without a value, in lower case."""
_ROUND_TRIP = re.compile(r"rtt|round.?trip|\bping", re.IGNORECASE)
_ONE_WAY = re.compile(r"one.?way", re.IGNORECASE)
_OF_PINGS = re.compile(
    r"host|timestamp|target|dest.*|address|ip|status|ttl|.*seq.*|.*loss.*|url", re.IGNORECASE
)
_NOT_FINITE = re.compile(r"[+-]?(?:nan|inf|infinity)", re.IGNORECASE)
_ELECTION = re.compile(r"election|failover|unavailab|leader|outage|downtime|recover", re.IGNORECASE)
_COUNTER = re.compile(
    r"#|no|n|id|index|run|trial|test|iteration|attempt|round|step|seed|term|node|server|leader|port"
    r"|pid|epoch|timestamp|count|size|.*[ _](?:id|term|count|node|seed|index|size)",
    re.IGNORECASE,
)
"""Headings of numbers that are no times."""
_WITHIN_MS = 0.5
_MS_MIN = 20.0
"""Failovers that all take less are probably in seconds."""


def read_samples(
    path: object,
    *,
    key: str | None,
    folder: PurePath,
    source: str | None,
    columns: tuple[str, ...] = ONE_WAY,
) -> tuple[float, ...]:
    """Return the times in a file in milliseconds, in the order of the file.

    The file has one column of numbers, with or without a heading, or several columns with a
    heading, one of them with a name in `columns`, apart from its unit. Where one-way latencies are
    wanted, round trips are halved.

    Otherwise, these are the times of elections. The column can have another name if only one has
    times, and the file can be the output of a benchmark. An election that elected nobody
    ("timeout") is inf, and one whose cell is empty is nan.

    Raises InputError with the name of the file and the line, also for numbers whose unit or
    separators are doubtful.
    """
    file, is_latency = load(path, Origin(key, source), folder), columns is ONE_WAY
    if not is_latency:
        # pandas writes "" for a missing number in a single column. It is no empty line.
        lines = tuple("nan" if line.strip() == '""' else line for line in file.lines)
        file = single_times(replace(file, lines=lines), columns)
    table = read_table(file, spaces=False)
    heading, rows = _heading(table, columns)
    column = _column(table, heading, columns)
    rows = _without_totals(rows, column)
    if not rows:
        raise file.fail("has a heading but no samples")
    cells: list[tuple[int, str]] = []
    for row in rows:
        if len(row.cells) <= column:
            raise file.fail(f"must have {table.width} column(s), not {len(row.cells)}", row.line)
        if not is_latency or len(row.cells) == 1 or row.cells[column].lower() not in _UNUSED:
            cells.append((row.line, row.cells[column]))
    named = f"{heading.cells[column] if heading else ''} {table.title}"
    without = {} if is_latency else {cell: _without_time(cell) for _, cell in cells}
    timed = [(line, cell) for line, cell in cells if without.get(cell) is None]
    if not timed:
        raise file.fail(
            "the latency is missing" if is_latency else "no election has a time", rows[0].line
        )
    times = Times(file, (cell for _, cell in timed), unit_ms=unit_of(named), is_latency=is_latency)
    values_ms = tuple(times.needed(cell, line) for line, cell in timed)
    if is_latency:
        times.check_unit(values_ms)
        share = 0.5 if _ROUND_TRIP.search(named) else 1.0
        return tuple(share * value_ms for value_ms in values_ms)
    if not times.has_units and 0 < max(values_ms) < _MS_MIN:
        seconds = columns[0].removesuffix("_ms")
        problem = f"the times look like seconds; name their unit in a heading, {seconds}_s or"
        raise file.fail(f"{problem} {seconds}_ms")
    found = iter(values_ms)
    return tuple(next(found) if (x := without[cell]) is None else x for _, cell in cells)


def _without_time(cell: str) -> float | None:
    """Return inf for an election that elected nobody, nan for an empty cell, None for others."""
    if cell.lower() in _UNUSED:
        return math.nan
    return math.inf if NEVER.fullmatch(cell) else None


def _heading(table: Table, columns: tuple[str, ...]) -> tuple[Row | None, list[Row]]:
    """Return the heading, and the lines below it."""
    above = [*takewhile(_is_heading, table.rows)]
    if not above or (columns is not ONE_WAY and all(map(NEVER.fullmatch, above[0].cells))):
        return None, table.rows
    kinds = {*map(_kind, columns)}
    # There may be a title above a single column. But "about 5" is no heading.
    at = next((i for i, row in enumerate(above) if kinds.intersection(map(_kind, row.cells))), 0)
    return above[at], table.rows[at + 1 :]


def _is_heading(row: Row) -> bool:
    """Return whether a line has words, and no numbers, or what is none, such as "nan"."""
    return any(cell[:1].isalpha() or cell[:1] == "_" for cell in row.cells) and not any(
        is_number(cell) or _NOT_FINITE.fullmatch(cell) for cell in row.cells
    )


def _column(table: Table, heading: Row | None, columns: tuple[str, ...]) -> int:
    """Return the index of the column with the samples; a single column can have another name."""
    wanted, file = " or ".join(columns), table.file
    if heading is None:
        first = [row.cells[0] for row in table.rows] if table.width == 2 else []
        if columns is not ONE_WAY and len(first) > 2 and _is_counting(first):
            return 1
        if table.width > 1:
            problem = f"has {table.width} columns; must have one, or a heading {wanted}"
            raise file.fail(problem, table.rows[0].line)
        return 0
    names = heading.cells
    found = [i for i, name in enumerate(names) if name.lower() in columns]
    found = found or [i for i, name in enumerate(names) if _kind(name) in {*map(_kind, columns)}]
    if columns is ONE_WAY:
        found = found or [i for i, name in enumerate(names) if _ROUND_TRIP.search(name)]
        others = sum(_OF_PINGS.fullmatch(name) is not None for name in names)
        if found and _kind(names[found[0]]) == "latency" and others > 1:
            problem = (
                "is a log of pings, whose latency is a round trip; rename the column to rtt_ms"
            )
            raise file.fail(f"{problem}, or to one_way_ms if it is not", heading.line)
    if len(found) == 1 or len(names) == 1:
        return found[0] if found else 0
    if found:
        raise file.fail(f"must have one column {wanted}, not {len(found)}", heading.line)
    if columns is not ONE_WAY and len(columns) > 1:
        found = _with_times(names, table.rows[table.rows.index(heading) + 1 :])
        if len(found) == 1:
            return found[0]
        if found:
            some = ", ".join(names[i] for i in found)
            problem = f"has no column {wanted}; choose another one with --column"
            raise file.fail(f"{problem}: {some[:80]}", heading.line)
    raise file.fail(f"has no column {wanted}, only {', '.join(names)[:80]}", heading.line)


def _is_counting(cells: list[str]) -> bool:
    """Return whether cells count up, from 0 or from 1."""
    return cells in ([str(i + start) for i in range(len(cells))] for start in (0, 1))


def _with_times(names: Sequence[str], rows: Sequence[Row]) -> list[int]:
    """Return the columns that are most likely to have times of elections: those whose headings or
    cells say so."""
    likely: dict[int, list[int]] = {}
    for i, name in enumerate(names):
        cells = [row.cells[i] for row in rows if len(row.cells) > i]
        cells = [cell for cell in cells if _without_time(cell) is None]
        if 2 * sum(map(is_number, cells)) <= len(cells) or _COUNTER.fullmatch(name):
            continue  # A few others may be mistakes, which are errors later.
        if all(map(str.isdecimal, cells)) and {int(b) - int(a) for a, b in pairwise(cells)} == {1}:
            continue  # It counts the rows.
        has_unit = unit_of(name) is not None or any(cell[-1:].isalpha() for cell in cells)
        score = 2 * has_unit + (_ELECTION.search(name) is not None)
        likely.setdefault(score, []).append(i)
    return likely[max(likely)] if likely else []


def _kind(name: str) -> str:
    """Return a heading without its unit: "failover" for "Failover time (s)"."""
    words = re.findall(r"[^\W\d_]+", name.lower())
    return " ".join(
        word for word in words if word not in TIMES_MS and word not in ("time", "duration")
    )


def _without_totals(rows: list[Row], column: int) -> list[Row]:
    """Leave out what a spreadsheet adds below a column: "Average", or a sum without a name."""
    while len(rows) > 2 and column and TOTAL.fullmatch(rows[-1].cells[0]):
        rows = rows[:-1]
    return rows


class Latencies(NamedTuple):
    """One-way latencies in milliseconds; entry [i][j] is from i to j."""

    matrix: tuple[tuple[float, ...], ...]
    names: tuple[str, ...]
    """Of the rows and columns; empty if the table has none."""
    within_ms: tuple[float, ...]
    """The diagonal, between two servers at the same place: half a millisecond if it is empty."""

    def between(self, places: Sequence[str]) -> tuple[tuple[float, ...], ...]:
        """Return the matrix of servers at these places. Raises ValueError for an unknown one."""
        names = [*map(_folded, self.names)]
        at = []
        for place in places:
            if _folded(place) not in names:
                raise ValueError(place)
            at.append(names.index(_folded(place)))
        return tuple(
            tuple(
                0.0 if i == j else self.within_ms[a] if a == b else self.matrix[a][b]
                for j, b in enumerate(at)
            )
            for i, a in enumerate(at)
        )


def read_latencies(path: str, at: Origin, folder: PurePath, *, round_trip: bool) -> Latencies:
    """Return a table of latencies between servers or regions.

    Names of rows and columns are optional. Cells on the diagonal may be empty. With
    `round_trip` the entries are round trips and are halved; one that is missing is that of the way
    back.

    Raises InputError with the name of the file and the line, or row and column, of a problem: a
    table that is not square, a latency that is missing or none, rows and columns with different
    names, and a heading that says that these are not the latencies that are asked for.
    """
    table = read_table(load(path, at, folder), spaces=True)
    file = table.file
    _arrange_pairs(table)
    _fill_triangle(table.rows)
    corner, names, rows = _named(table)
    _check_kind(table, f"{corner} {table.title}", round_trip)
    width = len(rows[0].cells)
    for row in rows:
        if len(row.cells) != width:
            problem = f"has {len(row.cells)} entries, but the first row has {width}"
            raise file.fail(problem, row.line)
    if len(rows) != width:
        raise file.fail(f"must have as many rows as columns, not {len(rows)} x {width}")
    unit_ms = unit_of(f"{corner} {table.title}")
    cells = (cell for row in rows for cell in row.cells if cell.lower() not in _UNUSED)
    times = Times(file, cells, unit_ms=unit_ms, is_latency=True)
    share = 0.5 if round_trip else 1.0
    matrix: list[tuple[float, ...]] = []
    within_ms: list[float] = []
    for i, row in enumerate(rows):
        entries_ms: list[float] = []
        for j, entry in enumerate(row.cells):
            cell = rows[j].cells[i] if round_trip and entry.lower() in _UNUSED else entry
            where = f"row {_place(i, names)}, column {_place(j, names)}: "
            if cell.lower() not in _UNUSED:
                entries_ms.append(share * times.needed(cell, row.line, where))
            elif i == j:
                entries_ms.append(_WITHIN_MS)
            else:
                raise file.fail(f"{where}the latency is missing", row.line)
        within_ms.append(entries_ms[i] or _WITHIN_MS)
        entries_ms[i] = 0.0  # Nobody writes to oneself.
        matrix.append(tuple(entries_ms))
    times.check_unit([ms for i, row in enumerate(matrix) for j, ms in enumerate(row) if i != j])
    return Latencies(tuple(matrix), tuple(names), tuple(within_ms))


def _arrange_pairs(table: Table) -> None:
    """Make a matrix of lines that have two names and the latency between them."""
    first = table.rows[0]
    has_heading = not _is_pair(first)
    rows = table.rows[has_heading:]
    if not rows or not all(map(_is_pair, rows)):
        return
    latencies: dict[tuple[str, str], str] = {}
    for row in rows:
        between = (row.cells[0], row.cells[1])
        if between in latencies:
            problem = "has several latencies from {} to {}; must have one, such as the median"
            raise table.file.fail(problem.format(*between), row.line)
        latencies[between] = row.cells[2]
    names = [*dict.fromkeys(name for between in latencies for name in between)]
    table.rows = [Row(first.line, [first.cells[-1] if has_heading else "", *names])]
    for name in names:
        cells = [latencies.get((name, other), "") for other in names]
        table.rows.append(Row(first.line, [name, *cells]))


def _fill_triangle(rows: list[Row]) -> None:
    """Add the empty cells that people leave out after the last one of each row."""
    lengths = [len(row.cells) for row in rows[1:]]
    if len(lengths) > 1 and lengths == [*range(lengths[0], lengths[0] + len(lengths))]:
        for row in rows[1:] if _has_names(rows[0].cells) else ():
            row.cells += [""] * (max(len(rows[0].cells), lengths[-1]) - len(row.cells))


def _is_pair(row: Row) -> bool:
    """Return whether a line has two names, and a latency that may be missing."""
    *names, cell = row.cells
    return len(names) == 2 and all(map(_is_name, names)) and not (cell and _is_name(cell))


def _check_kind(table: Table, heading: str, round_trip: bool) -> None:
    """Raise InputError if a heading says that the latencies are of the other kind."""
    if round_trip and _ONE_WAY.search(heading) and not _ROUND_TRIP.search(heading):
        raise table.file.fail("has one-way latencies; use network.matrix_ms")
    if not round_trip and _ROUND_TRIP.search(heading):
        raise table.file.fail("has round trips; use network.matrix_rtt_ms")


def _named(table: Table) -> tuple[str, list[str], list[Row]]:
    """Return the cell above the names of rows, all names, and the rows in the order of columns."""
    rows = table.rows
    heading: list[str] = []
    if _has_names(rows[0].cells) or _has_numbered_names(rows):
        heading, rows = rows[0].cells, rows[1:]
    if not rows:
        raise table.file.fail("has a heading but no rows")
    if not _has_numbered_names(table.rows) and not all(
        len(row.cells) > 1 and _is_name(row.cells[0]) for row in rows
    ):
        if heading and len(heading) != len(rows[0].cells):
            problem = f"has {len(heading)} headings for {len(rows[0].cells)} columns"
            raise table.file.fail(problem)
        return "", heading, rows
    names = [row.cells[0] for row in rows]
    rows = [Row(row.line, row.cells[1:]) for row in rows]
    if not heading:
        return "", names, rows
    corner = heading[0] if len(heading) > len(rows[0].cells) else ""
    return corner, *_in_order(table, heading[-len(rows[0].cells) :], names, rows)


def _in_order(
    table: Table, columns: list[str], names: list[str], rows: list[Row]
) -> tuple[list[str], list[Row]]:
    """Return the names and the rows in the order of the columns, without totals."""
    of_column, of_row = [*map(_folded, columns)], [*map(_folded, names)]
    if of_column == of_row and not TOTAL.fullmatch(names[-1]):
        return columns, rows  # Also if a name is there twice.
    kept = [
        i
        for i, name in enumerate(of_column)
        if not TOTAL.fullmatch(name) and (name in of_row or not _is_remark(rows, i))
    ]
    lines = {n: row for n, row in zip(of_row, rows, strict=True) if not TOTAL.fullmatch(n)}
    if len(kept) == len(lines) and {of_column[i] for i in kept} != lines.keys():
        shown = f"columns are {', '.join(columns)[:60]}, rows {', '.join(names)[:60]}"
        raise table.file.fail(f"{shown}; must have the same names")
    if len(kept) != len(lines):
        return columns, rows  # The sizes differ, too.
    ordered = [lines[of_column[i]] for i in kept]
    rows = [Row(row.line, [row.cells[i] for i in kept if i < len(row.cells)]) for row in ordered]
    return [columns[i] for i in kept], rows


def _is_remark(rows: list[Row], column: int) -> bool:
    """Return whether a column has words instead of latencies."""
    return all(_is_name(row.cells[column]) for row in rows if len(row.cells) > column)


def _folded(name: str) -> str:
    """Return a name in the form in which names are compared: R writes us.east.1 for us-east-1."""
    return re.sub(r"[\s._-]+", " ", unicodedata.normalize("NFC", name).casefold()).strip()


def _is_name(cell: str) -> bool:
    # "x" and "NA" can be names.
    return (cell.isalpha() and cell.lower() != "nan") or not (
        cell.lower() in _UNUSED or is_number(cell)
    )


def _has_names(cells: Sequence[str]) -> bool:
    """Return whether a line is a heading; the cell above the names of rows can be empty."""
    has_corner = len(cells) > 1 and cells[0].lower() in _UNUSED
    return all(map(_is_name, cells[1:] if has_corner else cells))


def _has_numbered_names(rows: Sequence[Row]) -> bool:
    """Return whether the first row and column are the same numbers, and not latencies."""
    first, side = rows[0].cells, [row.cells[0] for row in rows[1:]]
    if first[1:] != side or len(side) < 2 or is_number(first[0]) or not all(map(is_number, side)):
        return False
    diagonal = {row.cells[i].lower() for i, row in enumerate(rows) if i < len(row.cells)}
    # With an empty diagonal, the first row can be latencies, too.
    return len(diagonal) > 1 or _is_counting(side)


def _place(index: int, names: Sequence[str]) -> str:
    return f"{index + 1} ({names[index]})" if names else str(index + 1)
