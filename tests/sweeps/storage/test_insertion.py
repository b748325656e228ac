"""Rows are stored as they were given, however many of them one SQL statement inserts."""

import math
import sqlite3
from contextlib import closing

import numpy as np
import pytest

from raftfast.statistics.histograms import rows
from raftfast.sweeps.storage import sql_schema
from raftfast.sweeps.storage.insertion import insert_results

SWEPT = [1, 1.0, "1", "1.50", None, "[150, 300]", 2**62, "it's"]
"""Swept values whose types SQLite must not change."""


# SQLite allowed only 999 parameters in a statement before version 3.32.
@pytest.mark.slow
@pytest.mark.parametrize("parameters_max", [999, 32_766])
@pytest.mark.parametrize("count", [1, 2, 7, 8, 9, 16, 21])
def test_rows_are_read_back_with_their_values_and_checksums(count, parameters_max):
    rng = np.random.default_rng(count)
    statistics = rng.random((count, len(rows.statistics())))
    statistics[:, :7] = [np.nan, 0.0, -0.0, 3.0, -2.0, 0.5, 2.0**60]
    statistics[:, 10] = statistics[:, 11] = statistics[:, 12]
    statistics[-1, 10] = 7.0
    statistics[::2, 20] = -np.nan
    heads = [[3 * i, SWEPT[i % len(SWEPT)], 10, 0, 0, "0123"] for i in range(count)]
    with closing(sqlite3.connect(":memory:")) as db:
        db.setlimit(sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER, parameters_max)
        db.execute(sql_schema.result_table(rows.header(["key"])))
        insert_results(db, heads[:1], np.ones_like(statistics[:1]))  # This row is replaced.
        insert_results(db, heads, sql_schema.as_stored(statistics))
        stored = db.execute("SELECT * FROM result ORDER BY point").fetchall()
    for row, head, numbers in zip(stored, heads, statistics.tolist(), strict=True):
        cells = row[len(head) : -1]
        assert repr([*row[: len(head)]]) == repr(head)
        assert [*cells] == [None if math.isnan(number) else number for number in numbers]
        assert row[-1] == sql_schema.row_checksum(head, sql_schema.as_stored(cells))
