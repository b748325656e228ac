"""Reads latencies between servers or regions from a matrix or from a list of pairs.

A table is first rearranged into a square of cells, whose rows are in the order of its columns. The
cells are then read as times, and these become one-way latencies between the places.

A *place* is a server or a region. `STATISTIC` matches a label such as "mean", and
`STATISTIC_OR_NAME` a label such as "max", which could also name a place.
"""

import math
import re
from collections.abc import Sequence
from itertools import combinations, pairwise, permutations
from pathlib import PurePath
from typing import NamedTuple

from raftfast._util.error_messages import Origin, listed, show
from raftfast._util.wording import counted, joined
from raftfast.readers.columns.other_columns import cells_with_units
from raftfast.readers.columns.outcomes import RowOutcomes
from raftfast.readers.reading import Reading, announce
from raftfast.readers.recognition import read_each_table, tables_in
from raftfast.readers.tables.cells import (
    EMPTY,
    ONE_WAY,
    ROUND_TRIP,
    STATISTIC,
    STATISTIC_OR_NAME,
    TimeReader,
    is_number,
    is_unit,
    named_unit,
    rough_times_ms,
    unit_words,
)
from raftfast.readers.tables.text_tables import Row, TextTable, counts_up
from raftfast.readers.text_files import CELLS_MAX
from .matrix import Latencies, normalise_name

_WITHIN_MS = 0.5  # By convention, the latency within a place if the diagonal gives none.
_ROUNDED_MS = 2.0
"""If a round trip is at most this many ms, a 0 in the opposite direction may be due to rounding."""
_FROM = re.compile(r"(?:from|src|source|origin|von)(?:[ _]?\w+)?", re.IGNORECASE)
_TO = re.compile(r"(?:to|dst|dest|destination|target|nach)(?:[ _]\w+|region|node)?", re.IGNORECASE)
_LATENCY = re.compile(r"rtt|round.?trip|ping|latency|one.?way|delay", re.IGNORECASE)
_TYPICAL = re.compile(r"avg|average|mean|median|p50", re.IGNORECASE)
_STATISTICS = re.compile(
    r"min|max|dev|sd|jitter|loss|p\d|count|sent|rec|best|worst|last", re.IGNORECASE
)
_NOT_LATENCY = re.compile(r"jitter|dev|loss", re.IGNORECASE)
_DIAGONAL_FACTOR_MAX = 1.1

_Times = list[list[float | None]]
"""The time in each cell of a square, in ms, or None if the cell is empty."""


class _Square(NamedTuple):
    corner: str
    names: list[str]
    rows: list[Row]


def read_latencies(path: str, at: Origin, folder: PurePath, *, round_trip: bool) -> Latencies:
    """Read and report a square table of latencies, whose names and diagonal are optional.

    Round-trip times are halved, and a missing round trip is taken from the opposite direction.
    """
    tables = tables_in(path, at, folder, spaces=True)  # A line such as "1 240" is two cells.
    # This skips each table that raises InputError, and raises if no table could be read.
    matrices = read_each_table(tables, lambda table: _read(table, round_trip))
    if len(matrices) > 1:
        names = listed(table.name for table, _ in matrices)
        raise tables[0].file.fail(f"has several tables of latencies; keep one of them: {names}")
    table, (latencies, reading) = matrices[0]
    others = [other.name for other in tables if other is not table and not other.file.is_json]
    announce(reading._replace(left_out={**reading.left_out, "table": others}))
    return latencies


def _read(table: TextTable, round_trip: bool) -> tuple[Latencies, Reading]:
    were_pairs = _convert_pairs(table)
    _move_names_to_front(table.rows)
    _fill_triangle(table.rows)
    square = _split_names(table)
    _check_kind(table, " ".join([square.corner, *table.titles]), round_trip)
    _check_square(table, square.names, square.rows)
    places = range(len(square.rows))
    labels = [f"{i + 1} ({square.names[i]})" if square.names else str(i + 1) for i in places]

    remedy = "name the unit in the first cell, such as RTT (ms)"
    unit = named_unit(table.file, square.corner, table.captions, remedy)
    cells = (cell for row in square.rows for cell in row.cells if cell.lower() not in EMPTY)
    reader = TimeReader(table.file, cells, unit=unit, is_latency=True)
    cells_ms: _Times = [[None] * len(places) for _ in places]
    for i, row in enumerate(square.rows):
        for j, cell in enumerate(row.cells):
            if cell.lower() not in EMPTY:
                cells_ms[i][j] = reader.required_ms(cell, row.line, _where(labels, i, j))
    _clear_zero_triangle(table, cells_ms, round_trip)
    if not were_pairs:
        _check_diagonal(table, cells_ms, square.rows)

    factor = 0.5 if round_trip else 1.0
    matrix = [[0.0] * len(places) for _ in places]  # A server sends no messages to itself.
    for i, j in permutations(places, 2):
        time_ms = cells_ms[i][j]
        opposite_ms = cells_ms[j][i]
        if round_trip and time_ms is None:
            time_ms = opposite_ms
        if time_ms is None:
            problem = "the latency is missing"
            raise table.file.fail(_where(labels, i, j) + problem, square.rows[i].line)
        if round_trip and time_ms == 0 and (opposite_ms or 0.0) > _ROUNDED_MS:
            problem = f"a round trip of 0 contradicts the {opposite_ms:g} ms in the other direction"
            problem += "; leave the cell empty"
            raise table.file.fail(_where(labels, i, j) + problem, square.rows[i].line)
        matrix[i][j] = factor * time_ms
    # Reject numbers without a unit that are too large to be milliseconds.
    reader.check_latencies([matrix[i][j] for i, j in permutations(places, 2)])
    diagonal_ms = [cells_ms[i][i] or 0.0 for i in places]
    within_ms = tuple((factor * time_ms) or _WITHIN_MS for time_ms in diagonal_ms)
    latencies = Latencies(tuple(map(tuple, matrix)), tuple(square.names), within_ms)
    return latencies, _reading(table, reader, cells_ms, round_trip)


def _where(labels: Sequence[str], i: int, j: int) -> str:
    return f"row {labels[i]}, column {labels[j]}: "


def _reading(table: TextTable, reader: TimeReader, cells_ms: _Times, round_trip: bool) -> Reading:
    width = len(cells_ms)
    notes = [*reader.notes, *table.notes]
    if round_trip:
        notes.append("round trips are halved")
    if mirrored := sum(cells_ms[i][j] is None for i, j in permutations(range(width), 2)):
        notes.append(f"{counted(mirrored, 'missing cell')} taken from the opposite direction")
    used = {"place": width, "value": sum(ms is not None for row in cells_ms for ms in row)}
    return Reading(
        file=table.file.name,
        used=used,
        unit=reader.unit,
        notes=tuple(notes),
        left_out=table.left_out,
    )


def _check_square(table: TextTable, names: Sequence[str], rows: Sequence[Row]) -> None:
    file = table.file
    if not rows:
        problem = "has only rows that are named like statistics, such as mean or max"
        raise file.fail(f"{problem}; give a row for each place, and name it after the place")
    width = len(rows[0].cells)
    for row in rows:
        if len(row.cells) != width:
            problem = f"has {counted(len(row.cells), 'cell')}, but the first row has {width}"
            raise file.fail(problem, row.line)
    if len(rows) != width:
        raise file.fail(f"must have as many rows as columns, not {len(rows)} x {width}")
    if names and len(names) != width:
        raise file.fail(f"has {counted(len(names), 'heading')} for {counted(width, 'column')}")


def _check_diagonal(table: TextTable, times_ms: _Times, rows: Sequence[Row]) -> None:
    """Raise InputError if a place is clearly further from itself than from another place."""
    for i, row in enumerate(times_ms):
        nearest_ms = min((ms for j, ms in enumerate(row) if ms and j != i), default=math.inf)
        if (row[i] or 0.0) > _DIAGONAL_FACTOR_MAX * nearest_ms + _ROUNDED_MS:
            problem = f"the diagonal has {row[i]:g} ms, but must be the smallest value in its row"
            remedy = "if each row is a pair of places, begin with the heading from,to,rtt_ms"
            raise table.file.fail(f"{problem}; {remedy}", rows[i].line)


def _clear_zero_triangle(table: TextTable, times_ms: _Times, round_trip: bool) -> None:
    """Treat the upper or lower triangle of a matrix as empty if it contains only zeros.

    Raises InputError instead if the matrix contains one-way latencies.
    """
    upper = list(combinations(range(len(times_ms)), 2))
    for half in (upper, [(j, i) for i, j in upper]):
        is_zero = all(times_ms[i][j] == 0 and times_ms[j][i] for i, j in half)
        if half and is_zero:
            if not round_trip:
                problem = "half of the table is 0, as if messages took no time in one direction"
                raise table.file.fail(f"{problem}; fill in both halves")
            for i, j in half:
                times_ms[i][j] = None


def _convert_pairs(table: TextTable) -> bool:
    """Convert a list of pairs of places to a matrix. Return whether the table was such a list."""
    first = table.rows[0]
    # A pair without a latency consists only of text, like a heading.
    lacks_latency = len(first.cells) == 3 and first.cells[2].lower() in EMPTY
    has_heading = first.is_text and not lacks_latency
    heading, rows = (first.cells, table.rows[1:]) if has_heading else ([], table.rows)
    pairs = [row for row in rows if not any(map(STATISTIC.fullmatch, row.cells[:2]))]
    if not pairs or not (endpoints := _endpoint_columns(heading, pairs)):
        return False
    for i in (0, 1):
        table.left_out["row"] += [row.text for row in rows if STATISTIC.fullmatch(row.cell(i))]

    headings = heading or [""] * len(pairs[0].cells)
    others = [i for i in range(len(headings)) if i not in endpoints]
    column = _choose_latency_column(table, heading, others, pairs)
    latencies = _latencies_by_pair(table, headings, pairs, endpoints, column)
    names = list(dict.fromkeys(name for between in latencies for name in between))
    if len(names) ** 2 > CELLS_MAX:
        raise table.file.fail(f"has {len(names):,} places; at most 2,000 are allowed")

    table.rows = [Row(first.line, [headings[column], *names])]
    for name in names:
        cells = [latencies.get((name, other), "") for other in names]
        table.rows.append(Row(first.line, [name, *cells]))
    return True


def _latencies_by_pair(
    table: TextTable, headings: list[str], rows: list[Row], endpoints: tuple[int, int], column: int
) -> dict[tuple[str, str], str]:
    """Return the latency cell of each pair of places. It is empty if the measurement failed."""
    texts = cells_with_units(table, headings, rows, column)
    times_ms = rough_times_ms(texts, unit=None)
    outcomes = RowOutcomes(
        table=table, names=headings, rows=rows, column=column, times_ms=times_ms, is_latency=True
    )
    failed = outcomes.find_failures()
    table.warn()
    latencies: dict[tuple[str, str], str] = {}
    from_column, to_column = endpoints
    for index, row in enumerate(rows):
        between = (row.cell(from_column), row.cell(to_column))
        extra_cell = row.cell(len(headings))
        if extra_cell or not all(between):
            problem = f"must have {len(headings)} cells, among them two names and a latency"
            raise table.file.fail(problem, row.line)
        if between in latencies:
            problem = "has several latencies from {} to {}; must have one, such as the median"
            raise table.file.fail(problem.format(*between), row.line)
        cell = "" if index in failed else texts[index]
        if cell.lower() not in EMPTY and not is_number(cell):
            raise table.file.fail(f"value {show(cell, 40)}: must be a latency", row.line)
        latencies[between] = cell
    return latencies


def _endpoint_columns(heading: Sequence[str], rows: Sequence[Row]) -> tuple[int, int] | None:
    """Return the "from" and "to" columns, or None if the table is not a list of pairs."""
    starts = [i for i, name in enumerate(heading) if _FROM.fullmatch(name)]
    ends = [i for i, name in enumerate(heading) if _TO.fullmatch(name)]
    if len(starts) == len(ends) == 1:
        return starts[0], ends[0]
    if _are_numbered_pairs(heading, rows):
        return 0, 1

    width = len(heading or rows[0].cells)
    named = [i for i in range(width) if all(row.cell(i) and _is_name(row.cell(i)) for row in rows)]
    if len(named) < 2 or width < 3:
        return None
    first, second = ({row.cell(i) for row in rows} for i in named[:2])
    # A wide table, or one whose heading repeats the names of its rows, could be a matrix with a
    # column of remarks.
    share_names = bool(first & second)
    may_be_matrix = width > 3 or first <= set(heading)
    if may_be_matrix and not share_names:
        return None
    return named[0], named[1]


def _are_numbered_pairs(heading: Sequence[str], rows: Sequence[Row]) -> bool:
    """Return whether each row begins with the numbers of two servers."""
    # Numbered servers look like latencies, so rely on the headings to identify them.
    for i, name in enumerate(heading):
        if _LATENCY.search(name) or unit_words(name) or _TYPICAL.fullmatch(name):
            follows_two_columns = i == 2
            return follows_two_columns and all(
                cell.isdecimal() for row in rows for cell in row.cells[:2]
            )
    return False


def _choose_latency_column(
    table: TextTable, heading: Sequence[str], columns: list[int], rows: Sequence[Row]
) -> int:
    """Return the latency column of a list of pairs, and report the other columns as left out."""
    with_numbers = [i for i in columns if any(is_number(row.cell(i)) for row in rows)]
    numeric = with_numbers or columns
    if not numeric:
        raise table.file.fail("has pairs of places, but no column with their latencies")
    if heading:
        numeric = _preferred_columns(heading, numeric)
    if len(numeric) > 1:
        choices = joined([heading[i] if heading else f"column {i + 1}" for i in numeric], "or")
        raise table.file.fail(f"the latencies could be in {choices}; keep only one such column")
    if heading:
        table.notes.append(f"the latencies are from column {heading[numeric[0]]}")
    others = [i for i in columns if i != numeric[0]]
    table.left_out["other column"] += [heading[i] if heading else str(i + 1) for i in others]
    return numeric[0]


def _preferred_columns(heading: Sequence[str], columns: list[int]) -> list[int]:
    """Prefer latencies to other numbers, and among statistics the median and then the mean."""
    timed = [i for i in columns if _LATENCY.search(heading[i]) or unit_words(heading[i])]
    latencies = [i for i in timed if not _NOT_LATENCY.search(heading[i])] or columns
    typical = [i for i in latencies if _TYPICAL.search(heading[i])]
    others = [i for i in latencies if i not in typical]
    if typical and all(_STATISTICS.search(heading[i]) for i in others):
        return [i for i in typical if re.search("median|p50", heading[i], re.I)] or typical
    return latencies


def _move_names_to_front(rows: Sequence[Row]) -> None:
    """If a later column lists the names that head the other columns, make it the first column."""
    heading, *others = rows
    if not heading.is_text or not others:
        return
    if any(len(row.cells) != len(heading.cells) for row in others):
        return
    for i in range(1, len(heading.cells)):
        if {row.cells[i] for row in others} == set(heading.cells) - {heading.cells[i]}:
            for row in rows:
                row.cells.insert(0, row.cells.pop(i))
            return


def _fill_triangle(rows: list[Row]) -> None:
    """Pad the rows of a triangular matrix with empty cells."""
    heading, *others = rows
    lengths = [len(row.cells) for row in others]
    is_triangle = len(lengths) > 1 and all(below == above + 1 for above, below in pairwise(lengths))
    if is_triangle and _has_names(heading.cells):
        width = max(len(heading.cells), lengths[-1])
        for row in others:
            row.cells += [""] * (width - len(row.cells))


def _check_kind(table: TextTable, heading: str, round_trip: bool) -> None:
    """Raise InputError if the heading contradicts `round_trip`."""
    if round_trip and ONE_WAY.search(heading) and not ROUND_TRIP.search(heading):
        raise table.file.fail("has one-way latencies; use network.matrix_ms")
    if not round_trip and ROUND_TRIP.search(heading):
        raise table.file.fail("has round trips; use network.matrix_rtt_ms")


def _split_names(table: TextTable) -> _Square:
    """Separate the latencies from the names, which may head the columns, the rows, or both."""
    rows = table.rows
    heading: list[str] = []
    are_numbered = _has_numbered_names(rows)
    if are_numbered or _has_names(rows[0].cells):
        heading = rows[0].cells
        rows = rows[1:]
    if not rows:
        raise table.file.fail("has a heading but no rows")
    has_row_names = all(len(row.cells) > 1 and _is_name(row.cells[0]) for row in rows)
    if not (has_row_names or are_numbered):
        width = len(rows[0].cells)
        if heading and len(heading) != width:
            problem = f"has {counted(len(heading), 'heading')} for {counted(width, 'column')}"
            raise table.file.fail(problem)
        return _Square(corner="", names=heading, rows=rows)

    row_names = [row.cells[0] for row in rows]
    rows = [Row(row.line, row.cells[1:]) for row in rows]
    if not heading:
        return _Square(corner="", names=row_names, rows=rows)
    width = len(rows[0].cells)
    for row in rows:
        if row.cell(width):
            problem = f"has {counted(len(row.cells), 'cell')}, but the first row has {width}"
            raise table.file.fail(problem, row.line)
    corner = heading[0] if len(heading) > width else ""
    corner, column_names = _move_unit_to_corner(corner, heading[-width:])
    names, rows = _align_rows(table, column_names, row_names, rows)
    return _Square(corner, names, rows)


def _move_unit_to_corner(corner: str, column_names: list[str]) -> tuple[str, list[str]]:
    """Return the corner and the names, after moving a unit that all share, as in "Oslo (ms)"."""
    parts = [name.removesuffix(")").rpartition(" (") for name in column_names]
    first_name, _, first_unit = parts[0]
    if first_name and is_unit(first_unit) and all(unit == first_unit for _, _, unit in parts):
        return f"{corner} ({first_unit})", [name for name, _, _ in parts]
    return corner, column_names


def _align_rows(
    table: TextTable, column_names: list[str], row_names: list[str], rows: list[Row]
) -> tuple[list[str], list[Row]]:
    """Return the names and the rows in column order, without summary rows or columns."""
    column_keys = [normalise_name(name) for name in column_names]
    row_keys = [normalise_name(name) for name in row_names]
    summaries = _summary_names(column_keys, row_keys, rows)
    if column_keys == row_keys and not summaries:
        return column_names, rows  # This also allows duplicate names.
    rows_by_key: dict[str, Row] = {}
    for key, row in zip(row_keys, rows, strict=True):
        if key in rows_by_key:
            raise table.file.fail("has several rows with the same name")
        if key not in summaries:
            rows_by_key[key] = row
    kept_columns = []
    for i, key in enumerate(column_keys):
        if key not in summaries and (key in row_keys or not _is_remark(rows, i)):
            kept_columns.append(i)
    other_columns = [name for i, name in enumerate(column_names) if i not in kept_columns]
    other_rows = [name for name in row_names if normalise_name(name) not in rows_by_key]
    table.left_out["other column"] += other_columns
    table.left_out["row"] += other_rows

    if sorted(column_keys[i] for i in kept_columns) != sorted(rows_by_key):
        shown = f"columns are {listed(column_names)}, rows {listed(row_names)}"
        raise table.file.fail(f"{shown}; must have the same names")
    aligned = []
    for place in kept_columns:
        row = rows_by_key[column_keys[place]]
        aligned.append(Row(row.line, [row.cells[i] for i in kept_columns if i < len(row.cells)]))
    return [column_names[i] for i in kept_columns], aligned


def _summary_names(column_keys: list[str], row_keys: list[str], rows: list[Row]) -> set[str]:
    """Return the names that stand for a statistic, such as "mean", and not for a place."""
    summaries = set()
    for name in {*column_keys, *row_keys}:
        if STATISTIC_OR_NAME.fullmatch(name) and name in column_keys and name in row_keys:
            if _repeats_other_rows(rows[row_keys.index(name)], rows):
                summaries.add(name)
        elif STATISTIC.fullmatch(name) or STATISTIC_OR_NAME.fullmatch(name):
            summaries.add(name)
    return summaries


def _repeats_other_rows(row: Row, rows: list[Row]) -> bool:
    """Return whether each number of a row recurs in its column, as in a row of maxima."""
    numbers = {i: cell for i, cell in enumerate(row.cells) if is_number(cell)}
    if len(rows) <= 3 or len(set(numbers.values())) <= 2:
        return False  # So few values may be equal by chance.
    others = [other for other in rows if other is not row]
    return all(any(other.cell(i) == cell for other in others) for i, cell in numbers.items())


def _is_remark(rows: list[Row], column: int) -> bool:
    """Return whether a column has words instead of latencies."""
    return all(_is_name(row.cells[column]) for row in rows if len(row.cells) > column)


def _is_name(cell: str) -> bool:
    is_word = cell.isalpha() and cell.lower() != "nan"  # "x" and "NA" can be names.
    return is_word or not (cell.lower() in EMPTY or is_number(cell))


def _has_names(cells: Sequence[str]) -> bool:
    """Return whether a row consists of names. Its first cell may be empty."""
    has_corner = len(cells) > 1 and cells[0].lower() in EMPTY
    return all(map(_is_name, cells[1:] if has_corner else cells))


def _has_numbered_names(rows: Sequence[Row]) -> bool:
    """Return whether the first row and the first column are numeric labels, not latencies."""
    corner, *top = rows[0].cells
    side = [row.cells[0] for row in rows[1:]]
    if top != side or len(side) < 2 or is_number(corner) or not all(map(is_number, side)):
        return False
    diagonal = {row.cells[i].lower() for i, row in enumerate(rows) if i < len(row.cells)}
    # If the whole diagonal repeats the corner, such as "-", the first row could also be latencies.
    return len(diagonal) > 1 or (counts_up(side) and int(side[0]) < 2)
