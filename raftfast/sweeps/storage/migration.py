"""Brings results files of earlier formats to today's.

A new metric needs nothing here: files get its columns, without values. For any other change, give
the new format a module as `format_2`, with what the old one needs, such as a checksum.
"""

from __future__ import annotations

import sqlite3
from typing import Any

from ...statistics.histograms import rows
from . import format_2
from .sql_schema import FORMAT, as_stored, header_of, metrics_of, result_table, row_checksum

OLDEST = 2
"""The format of the first release."""


def migrate(db: sqlite3.Connection, version: int) -> None:
    """Bring an open file of a format from OLDEST on to today's, within a transaction of the caller.
    Raises ValueError if it is damaged."""
    if version == OLDEST:
        format_2.migrate(db)
    if metrics_of(version) != rows.METRICS:
        _add_metrics(db)
    db.execute(f"PRAGMA user_version = {FORMAT}")


def _add_metrics(db: sqlite3.Connection) -> None:
    """Add the columns of metrics that are newer than the file."""
    old = header_of(db)
    head = old.index(rows.COUNTS[-1]) + 1
    new = rows.header(old[1 : head - len(rows.COUNTS)])
    # An added metric has no values, which its count says.
    added: dict[str, Any] = {name: 0 if name.endswith(".count") else None for name in new}
    db.execute("CREATE TEMP TABLE earlier AS SELECT * FROM result")
    db.execute("DROP TABLE result")
    db.execute(result_table(new))
    marks = ", ".join("?" * (len(new) + 1))
    for *cells, stored in db.execute("SELECT * FROM earlier"):
        if stored != row_checksum(cells[:head], as_stored(cells[head:])):
            raise ValueError(f"point {cells[0]} does not match its checksum")
        row = [*(added | dict(zip(old, cells, strict=True))).values()]
        checksum = row_checksum(row[:head], as_stored(row[head:]))
        db.execute(f"INSERT INTO result VALUES ({marks})", (*row, checksum))
    db.execute("DROP TABLE earlier")
