"""Migrates results files from earlier formats to the current format.

The released formats are 2 and 3 (0.1), 6 (0.2 to 0.5), 7 (0.6) and 8 (since 0.7).

A new measurement requires no change here, because older files get empty columns for it.
For any other change, add a function like `_from_format_2`.
"""

import sqlite3
import struct
from array import array
from collections.abc import Callable, Sequence
from math import nan
from typing import Any
from zlib import crc32

from raftfast.statistics.earlier.format_2 import samples_to_format_3, to_format_3
from raftfast.statistics.histograms import rows
from raftfast.sweeps.part import Part
from raftfast.sweeps.storage.sql_schema import (
    FORMAT,
    as_stored,
    part_checksum,
    read_header,
    result_table,
    row_checksum,
    stored_metrics,
)

OLDEST = 2
"""The format of the first release."""
_FACTS = struct.Struct("<qqqqd")
_Convert = Callable[[Sequence[Any]], Sequence[Any]]


def migrate(db: sqlite3.Connection, version: int) -> None:
    """Migrate an open file to the current format, within the caller's transaction.

    `version` must be at least OLDEST. Raises ValueError if the file is damaged.
    """
    if version == OLDEST:
        _from_format_2(db)
    if stored_metrics(version) != rows.METRICS:
        _add_metrics(db)
    (stored,) = db.execute("PRAGMA user_version").fetchone()  # It may include WITH_RECIPE.
    db.execute(f"PRAGMA user_version = {stored - version + FORMAT}")


def _add_metrics(db: sqlite3.Connection) -> None:
    """Add columns for the metrics introduced since the file was written."""
    old = read_header(db)
    head = old.index(rows.COUNTS[-1]) + 1
    new = rows.header(old[1 : head - len(rows.COUNTS)])
    # An added metric has no values, so its count is 0.
    added: dict[str, Any] = {name: 0 if name in rows.SAMPLE_SIZES else None for name in new}
    db.execute("CREATE TEMP TABLE earlier AS SELECT * FROM result")
    db.execute("DROP TABLE result")
    db.execute(result_table(new))
    marks = ", ".join("?" * (len(new) + 1))
    for *cells, stored in db.execute("SELECT * FROM earlier"):
        if stored != row_checksum(cells[:head], as_stored(cells[head:])):
            raise ValueError(f"point {cells[0]} does not match its checksum")
        by_name = added | dict(zip(old, cells, strict=True))
        row = list(by_name.values())
        checksum = row_checksum(row[:head], as_stored(row[head:]))
        db.execute(f"INSERT INTO result VALUES ({marks})", (*row, checksum))
    db.execute("DROP TABLE earlier")


def _from_format_2(db: sqlite3.Connection) -> None:
    """Convert to format 3, which has different encodings for histograms, samples and checksums."""
    names = read_header(db)
    head = names.index(rows.COUNTS[-1]) + 1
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
