"""The decoder of SQLite's records, against SQLite itself."""

import random
import sqlite3
from contextlib import closing

import numpy as np
import pytest

from raftfast.sweeps.storage.batch import HAS_BATCHES
from raftfast.sweeps.storage.raw_records import last_columns

pytestmark = pytest.mark.skipif(not HAS_BATCHES, reason="needs a SQLite that can serialize")

EDGES = [sign * 2**bits + step for bits in range(63) for sign in (1, -1) for step in (-1, 0)]
NUMBERS = [None, 0, 1, 0.0, 1.0, 3.0, 0.1, -1e300, 5e-324, float("inf"), *EDGES]


def decoded(rows, page_bytes=1024):
    """Store rows of a point, a key and numbers. Return the numbers as we and SQLite read them."""
    count = len(rows[0]) - 2
    columns = ", ".join(f"c{i} {('REAL', 'INTEGER')[i % 2]}" for i in range(count))
    with closing(sqlite3.connect(":memory:")) as db:
        db.execute(f"PRAGMA page_size = {page_bytes}")
        db.execute(f"CREATE TABLE result (point INTEGER PRIMARY KEY, key, {columns})")
        db.executemany(f"INSERT INTO result VALUES (?, ?{', ?' * count})", rows)
        (root_page,) = db.execute("SELECT rootpage FROM sqlite_master").fetchone()
        expected = [row[2:] for row in db.execute("SELECT * FROM result ORDER BY point")]
        return last_columns(db.serialize(), root_page, count), expected


@pytest.mark.parametrize(
    ("size", "count", "page_bytes"), [(1, 1, 1024), (3000, 60, 1024), (200, 420, 16384)]
)
def test_numbers_of_every_size_are_read_as_sqlite_reads_them(size, count, page_bytes):
    generator = random.Random(size)
    points = generator.sample(range(10**7), size)
    keys = [None, 7, 0.5, "text", "long text" * 20]
    rows = [
        (point, generator.choice(keys), *generator.choices(NUMBERS, k=count)) for point in points
    ]
    numbers, expected = decoded(rows, page_bytes)
    np.testing.assert_array_equal(numbers, np.array(expected, dtype=np.float64))


@pytest.mark.parametrize("cell", ["text", b"", "x" * 58, b"x" * 58])
@pytest.mark.parametrize("column", [0, 1])
def test_a_cell_that_is_not_a_number_is_left_to_sqlite(cell, column):
    """58 bytes give a serial type whose second byte looks like the type of a number."""
    cells = [1.5, 2]
    cells[column] = cell
    assert decoded([(0, None, 1.5, 2), (1, None, *cells)])[0] is None


def test_a_row_that_overflows_its_page_is_left_to_sqlite():
    results = [decoded([(0, "x" * length, 1.5, 300)])[0] for length in range(960, 1000)]
    fitting = [numbers.tolist() for numbers in results if numbers is not None]
    assert fitting == [[[1.5, 300]]] * 14
