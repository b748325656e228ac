"""Nearly constant columns are counted and stored as if every value had been read."""

import pickle
from array import array

import numpy as np
import pytest

from raftfast import engine as engines
from raftfast.core.constants import HISTOGRAM_BLOCK
from raftfast.statistics.columns import COLUMNS, Columns
from raftfast.statistics.constant_columns import ConstantColumns
from raftfast.statistics.histograms.counted import CountedTrials
from tests.support.columns import CENSORED, TOP

SIZE = HISTOGRAM_BLOCK + 205
VARYING = 3
"""The number of columns, from the first, that are not constant."""


def chunk_with(exceptions, is_censored):
    """Return a chunk whose exceptions hold missing, small and large values, or the usual one."""
    rng, rows = np.random.default_rng(len(exceptions)), np.array(exceptions, dtype=np.int64)
    usual = np.arange(len(COLUMNS)) % 3 - 1
    usual[CENSORED] = 0
    values = usual[:, np.newaxis].repeat(SIZE, axis=1)
    values[:VARYING] = rng.integers(2, 10**9, (VARYING, SIZE))
    for column in range(VARYING, len(COLUMNS) - 1):
        others = [-1, 0, 1, 100, 2047, 2048, 10**9, TOP][: 2 + column % 7]
        values[column, rows] = rng.choice(others, rows.size)
    values[CENSORED] = 0
    values[CENSORED, rows[-1:]] = is_censored
    return values, ConstantColumns((1 << len(COLUMNS)) - (1 << VARYING), array("q", usual), rows)


@pytest.mark.slow
@pytest.mark.parametrize("is_censored", [False, True])
@pytest.mark.parametrize("exceptions", [[], [0, 1, 2, 4], [SIZE - 1], range(0, SIZE, 7)], ids=str)
def test_the_exceptions_are_counted_and_stored(engine, monkeypatch, exceptions, is_censored):
    monkeypatch.setattr(engines, "name", lambda: engine)
    values, constant = chunk_with(exceptions, is_censored)
    found, expected = (CountedTrials(kept=Columns()) for _ in range(2))
    found.add(0, values, constant)
    expected.add(0, values)
    for counted in (found, expected):
        counted.add(SIZE, values[:, ::-1].copy())  # The assumption must not outlast its chunk.
    assert (found.histograms, found.digest) == (expected.histograms, expected.digest)
    kept = pickle.loads(pickle.dumps(found.kept))
    assert np.array_equal(kept.cut(3, SIZE - 1), values[:, 3:-1])
    assert kept.total("terms") == expected.kept.total("terms")
    for name in COLUMNS:
        np.testing.assert_array_equal(kept[name], expected.kept[name])
        np.testing.assert_array_equal(kept.compact(name), expected.kept.compact(name))
