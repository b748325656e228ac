"""Completes a time from another column, which holds its unit or its fractional part."""

from collections.abc import Iterator, Sequence
from itertools import permutations
from typing import NamedTuple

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

_SEARCHED_COLUMNS = 200  # All pairs of columns are tried, which is slow in a very wide table.
_PART_WORDS = ("subsec", "tv")  # These appear in Rust's subsec_nanos and in C's tv_sec.


class _Part(NamedTuple):
    """A column that may hold a part of a duration. "elapsed.secs" has the stem "elapsed"."""

    column: int
    stem: str
    unit: str

    @property
    def unit_ms(self) -> float:
        return TIMES_MS[self.unit]


def join_duration_parts(table: TextTable, heading: Row) -> None:
    """Replace each pair of columns such as elapsed.secs and elapsed.nanos with its sum in ms."""
    for large, small in permutations(_possible_parts(heading), 2):
        if not _headings_match(large, small):
            continue
        columns = large.column, small.column
        rows = [row for row in table.rows if any(is_number(row.cell(i)) for i in columns)]
        # Protocol buffers leave out a part that is 0.
        wholes = column_values([row.cell(large.column) or "0" for row in rows])
        remainders = column_values([row.cell(small.column) or "0" for row in rows])
        if not _are_parts(wholes, large.unit_ms, remainders, small.unit_ms):
            continue

        names = heading.cells
        table.notes.append(f"{names[large.column]} and {names[small.column]} are added")
        for row, whole, remainder in zip(rows, wholes, remainders, strict=True):
            row.cells += [""] * (len(names) - len(row.cells))
            parts_ms = (whole * large.unit_ms, remainder * small.unit_ms)
            row.cells[large.column] = f"{sum(parts_ms):.6f}"
        heading.cells[large.column] = f"{large.stem or 'duration'} (ms)"
        for row in (heading, *table.rows):
            if small.column < len(row.cells):
                del row.cells[small.column]
        join_duration_parts(table, heading)  # Start again, because the columns have moved.
        return


def _possible_parts(heading: Row) -> Iterator[_Part]:
    for column, name in enumerate(heading.cells[:_SEARCHED_COLUMNS]):
        words = split_words(name)
        units = [word for word in words if is_unit_word(word)]
        if len(units) == 1:
            stem = " ".join(word for word in words if word not in (*units, *_PART_WORDS))
            yield _Part(column, stem, units[0])


def _headings_match(large: _Part, small: _Part) -> bool:
    """Return whether two headings name the same time, in a larger and in a smaller unit."""
    if large.stem != small.stem:
        return False
    if large.unit == "min":  # Beside any unit but seconds, "min" more likely means a minimum.
        return small.unit_ms == TIMES_MS["s"]
    return small.unit_ms < large.unit_ms <= TIMES_MS["min"]


def _are_parts(
    wholes: Sequence[float], large_ms: float, remainders: Sequence[float], small_ms: float
) -> bool:
    """Return whether two columns hold a whole number of large units, and the remainder."""
    if not wholes or not remainders:
        return False
    if any(whole % 1 for whole in wholes) or max(remainders) * small_ms >= large_ms:
        return False
    # One column may merely repeat the other, rounded. Units below 1 ms are exempt: they are usual
    # for a remainder, as in secs and nanos, where short times match the rounding by chance.
    rounded = [round(remainder * small_ms / large_ms) for remainder in remainders]
    is_copy = small_ms >= 1 and list(wholes) == rounded
    return not is_copy


def cells_with_units(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> list[str]:
    """Return the cells of a column, each with its unit if another column states the units."""
    unit_column = _unit_column(table, names, rows, column)
    if unit_column is None:
        return [row.cell(column) for row in rows]
    return [_with_unit(row.cell(column), row.cell(unit_column)) for row in rows]


def _with_unit(cell: str, unit: str) -> str:
    lacks_unit = cell[-1:].isdigit()
    return f"{cell} {unit}" if lacks_unit and is_unit(unit) else cell


def _unit_column(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> int | None:
    """Return the column that holds the units of the times in `column`, if there is one.

    Raises InputError if a column with a heading such as "time unit" holds anything else.
    """
    time_words = {"time", "duration", *split_words(names[column])}
    for i, name in enumerate(names):
        words = split_words(name)
        ends_with_unit = words[-1:] in (["unit"], ["units"])
        is_about_time = time_words.issuperset(words[:-1])
        if i != column and ends_with_unit and is_about_time:
            for row in rows:
                if row.cell(i).lower() not in EMPTY and not is_unit(row.cell(i)):
                    problem = f"{name} {show(row.cell(i), 20)}: must be a unit of time, such as ms"
                    raise table.file.fail(problem, row.line)
            return i
    # Without such a heading, the units must directly follow the times.
    has_units = all(is_unit(row.cell(column + 1)) for row in rows if is_number(row.cell(column)))
    return column + 1 if has_units else None
