"""Migrates results files from the first release's format 2 to format 3.

Both formats have the same tables, but they encode histograms, samples and checksums differently.
"""

from __future__ import annotations

import sqlite3
import struct
from array import array
from collections.abc import Callable, Sequence
from math import nan
from typing import Any
from zlib import crc32

from ...statistics.histograms.format_2 import samples_to_format_3, to_format_3
from ...statistics.histograms.rows import COUNTS
from ..part import Part
from .sql_schema import as_stored, header_of, part_checksum, row_checksum

_FACTS = struct.Struct("<qqqqd")
_Convert = Callable[[Sequence[Any]], Sequence[Any]]


def migrate(db: sqlite3.Connection) -> None:
    """Convert all rows within the caller's transaction. Raises ValueError if a row is damaged."""
    names = header_of(db)
    head = names.index(COUNTS[-1]) + 1
    _update(db, "result", ("checksum",), lambda row: (_row_checksum(row, names, head),))
    _update(db, "part", ("record", "checksum"), lambda row: _part(Part(*row[:-1]), row[-1]))
    trials = dict(db.execute("SELECT point, trials FROM result"))

    def whole(row: Sequence[Any]) -> tuple[bytes, int]:
        point, *others, checksum = row
        return _part(Part(point, 0, trials.get(point, 0), *others), checksum)

    _update(db, "distribution", ("record", "checksum"), whole)
    _update(db, "sample", ("columns",), lambda row: (samples_to_format_3(row[3], row[2]),))


def _update(db: sqlite3.Connection, table: str, columns: Sequence[str], convert: _Convert) -> None:
    """Pass each whole row to `convert`, and store the results in the given columns."""
    change = ", ".join(f"{column} = ?" for column in columns)
    for (number,) in db.execute(f"SELECT rowid FROM {table}").fetchall():
        row = db.execute(f"SELECT * FROM {table} WHERE rowid = ?", (number,)).fetchone()
        if row is None:
            raise ValueError(f"the table {table} lacks a row that its index has")
        try:
            cells = convert(row)
        except (TypeError, ValueError, struct.error) as error:
            raise ValueError(f"the {table} of point {row[0]}: {error}") from None
        db.execute(f"UPDATE {table} SET {change} WHERE rowid = ?", (*cells, number))


def _row_checksum(row: Sequence[Any], names: Sequence[str], head: int) -> int:
    *cells, stored = row
    statistics = crc32(array("d", [nan if cell is None else cell for cell in cells[head:]]))
    text = " %r" * head % tuple(cells[:head])
    _compare(stored, crc32(text.encode(), crc32(repr(names).encode()) ^ statistics))
    return row_checksum(cells[:head], as_stored(cells[head:]))


def _part(part: Part, stored: int) -> tuple[bytes, int]:
    """Verify the old checksum of a part, and return its converted histograms and new checksum."""
    facts = _FACTS.pack(part.point, part.first, part.trials, part.events, part.elapsed_s)
    _compare(stored, crc32(facts, crc32(part.blocks, crc32(part.record))))
    part = part._replace(record=to_format_3(part.record))
    return part.record, part_checksum(part)


def _compare(stored: int, checksum: int) -> None:
    if stored != checksum:
        raise ValueError("it does not match its checksum")
