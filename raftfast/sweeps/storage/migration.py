"""Migrates results files from earlier formats to the current format.

Adding a metric requires no change here, because older files get empty columns for it automatically.
For any other change, add a module like `format_2` with the code needed to read the old format, such
as its checksum function.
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
    """Migrate an open file to the current format, within the caller's transaction.

    `version` must be at least OLDEST. Raises ValueError if the file is damaged.
    """
    if version == OLDEST:
        format_2.migrate(db)
    if metrics_of(version) != rows.METRICS:
        _add_metrics(db)
    (stored,) = db.execute("PRAGMA user_version").fetchone()  # It may include WITH_RECIPE.
    db.execute(f"PRAGMA user_version = {stored - version + FORMAT}")


def _add_metrics(db: sqlite3.Connection) -> None:
    """Add columns for the metrics introduced since the file was written."""
    old = header_of(db)
    head = old.index(rows.COUNTS[-1]) + 1
    new = rows.header(old[1 : head - len(rows.COUNTS)])
    # An added metric has no values, so its count is 0.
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
