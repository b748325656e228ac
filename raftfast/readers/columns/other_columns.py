"""Completes a time from another column, which holds its unit or its fractional part."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import permutations

from raftfast._util.error_messages import show
from raftfast._util.units import TIMES_MS
from raftfast.readers.tables.cells import (
    EMPTY,
    column_values,
    is_number,
    is_unit,
    is_unit_word,
    split_words,
)
from raftfast.readers.tables.text_tables import Row, TextTable


def join_duration_parts(table: TextTable, heading: Row) -> None:
    """Join two columns that are parts of one duration, such as elapsed.secs and elapsed.nanos."""
    parts = {}
    for i, name in enumerate(heading.cells[:200]):
        words = split_words(name)
        units = [word for word in words if is_unit_word(word)]
        if len(units) == 1:
            stem = " ".join(word for word in words if word not in (units[0], "subsec", "tv"))
            parts[i] = stem, TIMES_MS[units[0]], units[0]
    for (i, (stem, large_ms, unit)), (j, (other, small_ms, _)) in permutations(parts.items(), 2):
        # Beside any unit but seconds, "min" more likely means a minimum.
        is_minimum = unit == "min" and small_ms != TIMES_MS["s"]
        if stem != other or is_minimum or not small_ms < large_ms <= TIMES_MS["min"]:
            continue
        rows = [row for row in table.rows if is_number(row.cell(i)) or is_number(row.cell(j))]
        # Protocol buffers leave out a part that is 0.
        wholes = column_values([row.cell(i) or "0" for row in rows])
        remainders = column_values([row.cell(j) or "0" for row in rows])
        if not _are_parts(wholes, large_ms, remainders, small_ms):
            continue
        table.notes.append(f"{heading.cells[i]} and {heading.cells[j]} are added")
        for row, whole, remainder in zip(rows, wholes, remainders, strict=True):
            row.cells += [""] * (len(heading.cells) - len(row.cells))
            parts_ms = (whole * large_ms, remainder * small_ms)
            row.cells[i] = f"{sum(parts_ms):.6f}"
        heading.cells[i] = f"{stem or 'duration'} (ms)"
        for row in (heading, *table.rows):
            del row.cells[j : j + 1]
        join_duration_parts(table, heading)
        return


def _are_parts(
    wholes: Sequence[float], large_ms: float, remainders: Sequence[float], small_ms: float
) -> bool:
    """Return whether two columns hold a whole number of large units, and the remainder."""
    if not wholes or not remainders:
        return False
    if any(whole % 1 for whole in wholes) or max(remainders) * small_ms >= large_ms:
        return False
    # One column may merely repeat the other, rounded.
    rounded = [round(remainder * small_ms / large_ms) for remainder in remainders]
    is_copy = small_ms >= 1 and list(wholes) == rounded
    return not is_copy


def cells_with_units(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> list[str]:
    """Return the cells of a column, each with its unit if another column states the units."""
    if (units := _unit_column(table, names, rows, column)) is None:
        return [row.cell(column) for row in rows]
    pairs = ((row.cell(column), row.cell(units)) for row in rows)
    return [
        f"{cell} {unit}" if cell[-1:].isdigit() and is_unit(unit) else cell for cell, unit in pairs
    ]


def _unit_column(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> int | None:
    """Return the column with the unit of each time. Raises InputError if it has another unit."""
    for i, name in enumerate(names):
        words = split_words(name)
        describes_column = set(words[:-1]) <= {"time", "duration", *split_words(names[column])}
        if i != column and describes_column and words[-1:] in (["unit"], ["units"]):
            for row in rows:
                if row.cell(i).lower() not in EMPTY and not is_unit(row.cell(i)):
                    problem = f"{name} {show(row.cell(i), 20)}: must be a unit of time, such as ms"
                    raise table.file.fail(problem, row.line)
            return i
    has_units = all(is_unit(row.cell(column + 1)) for row in rows if is_number(row.cell(column)))
    return column + 1 if has_units else None
