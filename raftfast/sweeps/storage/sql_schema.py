"""The tables of a results file, and the checksums of their rows."""

import sqlite3
from collections.abc import Sequence
from contextlib import closing
from functools import lru_cache
from typing import Any
from zlib import crc32

import numpy as np
from numpy.typing import ArrayLike, NDArray

from raftfast.statistics.columns import COLUMNS
from raftfast.statistics.histograms import rows
from raftfast.sweeps.part import Part

APPLICATION = 0x52414654
"""The SQLite application_id of a results file: "RAFT" in ASCII."""

FORMAT = 8
"""The format number of results files, stored as SQLite's user_version."""

MEASUREMENTS_BY_FORMAT = {2: 17, 3: 17, 4: 18, 5: 19, 6: 20, 7: 21, 8: 22}
"""The number of measurements that each format stores. A new measurement needs a new format."""

WITH_RECIPE = 10_000
"""This is added to the format number if the file holds a sample's recipe instead of its values."""

LARGE_PAGES = "PRAGMA page_size = 16384"
"""Enlarges the pages, because a default page holds only two rows and is a fifth empty."""

OBJECTS = "SELECT type, name, tbl_name, sql FROM sqlite_master"
"""The query that lists all tables, indexes, views and triggers of a database."""

_CHECKSUM = "checksum INTEGER NOT NULL"

# Declare the column types, because SQLite stores whole-number floats compactly only in a typed
# column.
_TYPES = {name: " INTEGER" if name in rows.SAMPLE_SIZES else " REAL" for name in rows.statistics()}

_TABLES = f"""
CREATE TABLE meta (key TEXT PRIMARY KEY, value TEXT NOT NULL, {_CHECKSUM});
CREATE TABLE distribution (
  point INTEGER PRIMARY KEY, record BLOB NOT NULL, blocks BLOB NOT NULL,
  elapsed_s REAL NOT NULL, events INTEGER NOT NULL, {_CHECKSUM});
CREATE TABLE part (
  point INTEGER NOT NULL, first INTEGER NOT NULL, trials INTEGER NOT NULL, record BLOB NOT NULL,
  blocks BLOB NOT NULL, elapsed_s REAL NOT NULL, events INTEGER NOT NULL,
  {_CHECKSUM}, PRIMARY KEY (point, first));
CREATE TABLE failure (point INTEGER PRIMARY KEY, error TEXT NOT NULL);
CREATE TABLE sample (
  point INTEGER NOT NULL, first INTEGER NOT NULL, count INTEGER NOT NULL, columns BLOB NOT NULL,
  PRIMARY KEY (point, first));
CREATE TABLE session (
  id INTEGER PRIMARY KEY, started_at REAL NOT NULL, elapsed_s REAL NOT NULL,
  points INTEGER NOT NULL, trials INTEGER NOT NULL, workers INTEGER NOT NULL,
  version TEXT NOT NULL, backend TEXT NOT NULL, machine TEXT NOT NULL);
"""


def create_tables(db: sqlite3.Connection, header: Sequence[str]) -> None:
    """Turn an empty database into a results file whose rows have the columns in `header`."""
    for statement in _TABLES.split(";\n"):
        db.execute(statement)
    db.execute(result_table(header))
    db.execute(f"PRAGMA application_id = {APPLICATION}")
    db.execute(f"PRAGMA user_version = {FORMAT}")


def result_table(header: Sequence[str]) -> str:
    """Return the SQL that creates the `result` table, which has one row per point."""
    columns = ", ".join(f"{quoted(name)}{_TYPES.get(name, '')}" for name in header[1:])
    return f"CREATE TABLE result (point INTEGER PRIMARY KEY, {columns}, {_CHECKSUM})"


def stored_metrics(version: int) -> tuple[str, ...]:
    """Return the metrics stored in a given format version. Newer metrics are always appended."""
    columns = COLUMNS[: MEASUREMENTS_BY_FORMAT[version]]
    return tuple(name for name in rows.METRICS if name in columns)


@lru_cache(maxsize=16)  # All shards of a sweep have the same columns.
def objects(header: tuple[str, ...]) -> frozenset[tuple[Any, ...]]:
    """Return the rows that OBJECTS selects from a results file with these columns."""
    with closing(sqlite3.connect(":memory:")) as db:
        create_tables(db, header)
        return frozenset(db.execute(OBJECTS))


def read_header(db: sqlite3.Connection) -> list[str]:
    """Return the column names of a file's `result` table, without the checksum column."""
    return [column[1] for column in db.execute("PRAGMA table_info(result)")][:-1]


def quoted(name: str) -> str:
    escaped = name.replace('"', '""')
    return f'"{escaped}"'


def as_stored(statistics: ArrayLike) -> NDArray[np.float64]:
    """Normalise the statistics of one or more points for `row_checksum`.

    The checksum must survive a round trip through SQLite, which returns None for nan and 0.0 for
    -0.0, and may return a whole number as an int or a float.
    """
    numbers = np.array(statistics, dtype=np.float64)
    numbers += 0.0
    np.putmask(numbers, np.isnan(numbers), np.nan)  # The bits of nan may differ.
    return numbers


def row_checksum(head: Sequence[Any], statistics: NDArray[np.float64]) -> int:
    """Return the checksum of a point's row, given its leading cells and its statistics."""
    return crc32(statistics.data, crc32(repr(list(head)).encode()))


def part_checksum(part: Part) -> int:
    facts = (part.point, part.first, part.trials, part.events, part.elapsed_s)
    return crc32(repr(facts).encode(), crc32(part.blocks, crc32(part.record)))


def text_checksum(key: str, value: str) -> int:
    return crc32(f"{key}\0{value}".encode())
