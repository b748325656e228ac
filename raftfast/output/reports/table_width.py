"""Fits a table into the width of a terminal.

Each step is taken only if the earlier steps do not suffice:

1. The spare columns are dropped.
2. Headings take two lines.
3. A very long name ends its line, and its row continues on the next line.
4. The table is split into parts, which repeat the columns that identify a row.
"""

import re
from collections.abc import Sequence

from raftfast._util.printable import in_line
from .document import CodeText, Table, TwoLines

PROSE_MIN = 15
_INDENT = 4
"""The minimum width of a column whose names are printed on separate lines."""
_BREAK = re.compile(r" (?![/%])|(?<=[a-z])[.-]")
_ANY_BREAK = re.compile(rf"{_BREAK.pattern}|_(?!ms|\d)")


class TableLayout:
    """The arrangement of a table in lines of `width` characters.

    Attributes:
        headings: The upper and the lower line of each heading.
        cells: The cells of each column.
        sizes: The width of each column. Only a name or a sentence can exceed it.
        parts: The columns of each part of the table.
    """

    def __init__(self, table: Table, width: float) -> None:
        self._table = table
        self._width = width
        rows = [[type(cell)(in_line(cell)) for cell in row] for row in table.rows]
        count = len(table.header or (rows[0] if rows else ()))
        self._header = [type(text)(in_line(text)) for text in table.header] or [""] * count
        self.cells = [[row[k] for row in rows] for k in range(count)]
        self.headings = [_heading_lines(heading) for heading in self._header]
        self.sizes = [self._size(k, self.headings[k]) for k in range(count)]
        self._kept = list(range(count))

        self._drop_spare_columns()
        self._wrap_headings()
        self._narrow_long_names()
        self.parts = self._split()

    def width_of(self, columns: Sequence[int]) -> int:
        return sum(self.sizes[k] + self._table.gap for k in columns) - self._table.gap

    def is_prose(self, column: int) -> bool:
        return self._table.is_prose and column == len(self.cells) - 1

    def _size(self, column: int, heading: tuple[str, str]) -> int:
        longest = max(map(len, (*heading, *self.cells[column])))
        # A sentence is set off by one more space.
        return min(longest, PROSE_MIN) + 1 if self.is_prose(column) else longest

    def _fits(self, columns: Sequence[int]) -> bool:
        return self.width_of(columns) <= self._width

    def _drop_spare_columns(self) -> None:
        for column in self._table.spare:
            if column in self._kept and not self._fits(self._kept):
                self._kept.remove(column)

    def _wrap_headings(self) -> None:
        if self._fits(self._kept):
            return
        for column in self._kept:
            lines = _halves(self._header[column].strip(), _ANY_BREAK)
            if self._size(column, lines) < self.sizes[column]:
                self.headings[column] = lines
                self.sizes[column] = self._size(column, lines)

    def _narrow_long_names(self) -> None:
        names = {k % len(self.cells) for k in self._table.left if self.cells}
        for column in sorted(names, key=self.sizes.__getitem__, reverse=True):
            is_long = self.sizes[column] > self._width / 3 and not self.is_prose(column)
            if is_long and not self._fits(self._kept):
                excess = self.width_of(self._kept) - int(self._width)
                least = max(_INDENT, *map(len, self.headings[column]))
                self.sizes[column] = max(least, self.sizes[column] - excess)

    def _split(self) -> list[list[int]]:
        if self._fits(self._kept):
            return [self._kept] if self._kept else []
        keys = self._repeated_columns()
        parts = [list(keys)]
        for column in self._kept:
            if column in keys:
                continue
            if parts[-1] != keys and not self._fits([*parts[-1], column]):
                parts.append(list(keys))
            parts[-1].append(column)
        return [sorted(part) for part in parts]

    def _repeated_columns(self) -> list[int]:
        """Return the key columns, or only the first if it is unique and space is tight."""
        keys = list(self._table.keys)
        others = [column for column in self._kept if column not in keys]
        has_room = self._fits(keys) and all(self._fits([*keys, column]) for column in others)
        first = self.cells[keys[0]]
        if has_room or len(set(first)) < len(first):
            return keys
        return keys[:1]


def _halves(heading: str, breaks: re.Pattern[str]) -> tuple[str, str]:
    ends = [0, *(match.end() for match in breaks.finditer(heading))]
    end = min(ends, key=lambda end: max(end, len(heading) - end))
    return heading[:end].rstrip(), heading[end:]


def _heading_lines(heading: str) -> tuple[str, str]:
    """Break the name of a metric at its first dot. Plain headings take only the lower line."""
    if type(heading) is TwoLines:
        return _halves(heading, _BREAK)
    if type(heading) is CodeText:
        upper, dot, lower = heading.partition(".")
        return (upper, lower) if dot else ("", str(heading))
    return "", heading
