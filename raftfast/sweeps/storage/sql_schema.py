"""The tables of a results file, and the checksums of their rows."""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from typing import Any
from zlib import crc32

import numpy as np
from numpy.typing import ArrayLike, NDArray

from ...statistics.histograms import rows
from ..part import Part

APPLICATION = 0x52414654
"""SQLite's application_id of results files: "RAFT" in ASCII."""

_METRICS_OF_3 = 15

FORMAT = 3 + len(rows.METRICS) - _METRICS_OF_3
"""SQLite's user_version of results files. Since format 3, each new metric raises it by one."""

OBJECTS = "SELECT type, name, tbl_name, sql FROM sqlite_master"
"""The query for all that a database defines."""

_CHECKSUM = "checksum INTEGER NOT NULL"

# SQLite stores whole numbers in a REAL column in few bytes, which it does not do without a type.
_TYPES = {name: " INTEGER" if name.endswith(".count") else " REAL" for name in rows.statistics()}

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

SESSION = ("id", "started_at", "elapsed_s", "points", "trials", "workers", "version", "backend",
           "machine")  # fmt: skip
"""The columns of the table `session`."""


def statements(header: Sequence[str]) -> list[str]:
    """Return the SQL that creates the tables; `header` names the columns of the points' rows."""
    return [
        *_TABLES.split(";\n"),
        result_table(header),
        f"PRAGMA application_id = {APPLICATION}",
        f"PRAGMA user_version = {FORMAT}",
    ]


def result_table(header: Sequence[str]) -> str:
    """Return the SQL that creates the table of the points' rows."""
    columns = ", ".join(f"{quoted(name)}{_TYPES.get(name, '')}" for name in header[1:])
    return f"CREATE TABLE result (point INTEGER PRIMARY KEY, {columns}, {_CHECKSUM})"


def metrics_of(version: int) -> tuple[str, ...]:
    """Return the metrics of files of a format, all of which come before newer ones."""
    return rows.METRICS[: _METRICS_OF_3 + max(version - 3, 0)]


def objects(header: Sequence[str]) -> set[tuple[Any, ...]]:
    """Return the rows that OBJECTS selects from a results file with these columns."""
    with closing(sqlite3.connect(":memory:")) as db:
        for statement in statements(header):
            db.execute(statement)
        return set(db.execute(OBJECTS))


def header_of(db: sqlite3.Connection) -> list[str]:
    """Return the columns of the points' rows in a file, without that of the checksum."""
    return [column[1] for column in db.execute("PRAGMA table_info(result)")][:-1]


def quoted(name: str) -> str:
    """Return a column's name as SQL."""
    escaped = name.replace('"', '""')
    return f'"{escaped}"'


def as_stored(statistics: ArrayLike) -> NDArray[np.float64]:
    """Return statistics, of one point or of many, as `row_checksum` takes them.

    SQLite returns None for nan, 0.0 for -0.0, and may return a whole number as int or float.
    """
    numbers = np.array(statistics, dtype=np.float64)
    numbers += 0.0
    np.copyto(numbers, np.nan, where=np.isnan(numbers))  # The bits of nan may differ.
    return numbers


def insert_rows(head_size: int, statistics: NDArray[np.float64]) -> tuple[str, list[int]]:
    """Return the SQL that inserts rows with these statistics, and the columns that it needs.

    Its parameters are the cells before the statistics, those columns, and the checksum. Binding a
    value takes longer than storing it, and most columns are constant or equal to another one.
    """
    first = statistics[0]
    is_literal = (statistics.view(np.int64) == first.view(np.int64)).all(axis=0)
    is_literal &= np.isnan(first) | (first == first.round()) & (abs(first) < 2**53)
    bound: dict[bytes, int] = {}
    cells = []
    for i, (literal, value) in enumerate(zip(is_literal.tolist(), first.tolist(), strict=True)):
        if literal:
            cells.append("NULL" if math.isnan(value) else str(int(value)))
        else:
            cells.append(f"s{bound.setdefault(statistics[:, i].tobytes(), i)}")
    head = [f"h{i}" for i in range(head_size)]
    parameters = ", ".join(f"? {name}" for name in (*head, *(f"s{i}" for i in bound.values()), "c"))
    row = f"SELECT {', '.join([*head, *cells])}, c FROM (SELECT {parameters})"
    return f"INSERT OR REPLACE INTO result {row}", [*bound.values()]


def row_checksum(head: Sequence[Any], statistics: NDArray[np.float64]) -> int:
    """Return the checksum of a point's row: the cells before its statistics, and these."""
    return crc32(statistics.data, crc32(repr([*head]).encode()))


def part_checksum(part: Part) -> int:
    """Return the checksum of the histograms of some trials, and of all else known of them."""
    facts = (part.point, part.first, part.trials, part.events, part.elapsed_s)
    return crc32(repr(facts).encode(), crc32(part.blocks, crc32(part.record)))


def text_checksum(key: str, value: str) -> int:
    """Return the checksum of a row of the table `meta`."""
    return crc32(f"{key}\0{value}".encode())
