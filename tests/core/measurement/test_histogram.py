"""The engine's histogram equals a direct count, on both backends."""

from collections import Counter
from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given, settings, strategies as st

from raftfast.core.constants import HISTOGRAM_BINS
from raftfast.engine import VECTOR_WIDTHS
from raftfast.statistics.columns import COLUMNS, Columns, weighted_sums
from raftfast.statistics.histograms import bins
from raftfast.statistics.histograms.histograms import Histograms, new_builder
from tests.support.columns import CENSORED, TOP, UNAVAILABLE, columns, draw
from tests.support.examples import examples


def counted(builder, values):
    """Add an array of columns x trials to the builder, and check its digest."""
    count = values.shape[1]
    sums = np.full(count, 1, dtype=np.uint64)
    builder.add(np.ascontiguousarray(values).reshape(-1).data, count, 0, count, sums.data)
    assert np.array_equal(sums, weighted_sums(values))
    return builder


def expected_bin(value: int) -> int:
    """The bin of a value, from its binary digits: exact below 2048, else octave and ten bits."""
    if value < 2048:
        return 1 + max(value, -1)
    digits = f"{value:b}"
    return 1 + 1024 * (len(digits) - 10) + int(digits[1:11], 2)


@pytest.mark.slow
@settings(max_examples=examples(15))
@given(columns(most=100))
def test_bins_and_sums_equal_a_direct_count(both, values):
    for engine in both:
        assert_counted(counted(new_builder(engine), values), values)


@pytest.mark.slow
@pytest.mark.parametrize("share", [0.0, 0.3])
@pytest.mark.parametrize("path", VECTOR_WIDTHS)
def test_every_vector_path_counts_and_stores_columns_that_change(both, monkeypatch, path, share):
    monkeypatch.setenv("RAFTFAST_VECTORS", path)
    rng, size = np.random.default_rng(1), 4301
    ends = [(-1, 6), (0, 9), (7, 60), (-1, 2048), (2040, 2056), (0, 128), (0, 129), (0, 2**51)]
    values = np.array([rng.integers(*ends[i % len(ends)], size) for i in range(len(COLUMNS))])
    values[0] = rng.integers(0, 2**31, size) >> rng.integers(0, 31, size)
    values[0, 5] = -1
    # Copies of the first column that differ in only one trial, if in any.
    for column, trial in {8: 0, 9: 100, 10: 101, 11: 2500, 12: size - 1, 14: []}.items():
        values[column] = values[0]
        values[column, trial] = 12_345
    values[15, 1:] = 0
    values[16], values[16, ::700] = 1, 0  # More equal values than a small counter can hold.
    values[CENSORED] = rng.random(size) < share
    builder, kept = new_builder("compiled"), Columns()
    for start, end in pairwise([0, 101, size]):
        kept.add(start, values[:, start:end], counted(builder, values[:, start:end]).bounds())
    assert_counted(builder, values)
    assert np.array_equal(kept.cut(0, size), values)


def assert_counted(builder, values):
    keys = Counter()
    large = {}
    for column, row in enumerate(values.tolist()):
        for value, censored in zip(row, values[CENSORED].tolist(), strict=True):
            side = 2 * column + censored
            keys[side * HISTOGRAM_BINS + expected_bin(value)] += 1
            if value >= 2048:
                large.setdefault(side, []).append(value)
    exact = {
        side: (min(row), max(row), sum(row), sum(x * x for x in row)) for side, row in large.items()
    }
    found = Histograms.from_builder(builder)
    assert dict(zip(found.keys.tolist(), found.counts.tolist(), strict=True)) == keys
    assert found.keys.tolist() == sorted(keys)
    assert found.large == exact
    assert (found.trials, found.censored) == (values.shape[1], values[CENSORED].sum())


@given(st.integers(2048, TOP))
def test_the_center_of_a_bin_is_within_one_2048th_of_its_values(value):
    number = bins.bin_of(value)
    assert number == expected_bin(value)
    center = bins.bin_centers()[number]
    assert abs(center - value) <= value / 2048


def test_every_value_has_a_bin_and_every_bin_a_value():
    centers = bins.bin_centers()
    assert centers.size == HISTOGRAM_BINS == expected_bin(TOP) + 1
    assert np.array_equal(centers[:2049], np.arange(-1.0, 2048.0))
    assert [expected_bin(int(center)) for center in centers] == list(range(HISTOGRAM_BINS))


@pytest.mark.slow
@settings(max_examples=examples(10))
@given(columns(most=60), st.lists(st.integers(0, 60), max_size=4), st.integers(0, 5))
def test_the_histogram_does_not_depend_on_chunks(engine, values, cuts, before):
    count = values.shape[1]
    whole = Histograms.from_builder(counted(new_builder(engine), values))
    builder = new_builder(engine)
    wide = np.full((len(COLUMNS), count + before), 77, dtype=np.int64)
    wide[:, before:] = values
    ends = sorted({min(cut, count) for cut in cuts} | {0, count})
    for start, end in pairwise(ends):
        sums = np.empty(before + end, dtype=np.uint64)
        builder.add(wide.reshape(-1).data, count + before, before + start, before + end, sums.data)
    assert Histograms.from_builder(builder) == whole


@pytest.mark.slow
@pytest.mark.parametrize(("share", "again"), [(0.0, 1.0), (0.5, 0.7), (0.5, 0.0), (1.0, 1.0)])
def test_the_histogram_does_not_depend_on_blocks(both, share, again):
    kinds = ["top", "tail", "times", "counts", "some", "anything", *["top"] * (len(COLUMNS) - 6)]
    values = draw(kinds, 5, 4099, share, again)
    # Only the largest value, more often than its squares can be added without an overflow.
    values[6] = TOP
    first, second = (Histograms.from_builder(counted(new_builder(e), values)) for e in both)
    assert first == second
    assert first.total(COLUMNS[6]) == TOP * values.shape[1]
    for column in (0, 6, UNAVAILABLE):
        kept = values[column][values[CENSORED] == 0].tolist()
        if kept:
            assert first.large[2 * column][2:] == (
                sum(kept),
                sum(x * x for x in kept),
            )


@pytest.mark.slow
@settings(max_examples=examples(8))
@given(columns(most=60), columns(most=60))
def test_a_cleared_builder_equals_a_new_builder(engine, values, others):
    builder = counted(new_builder(engine), values)
    builder.clear()
    assert builder.trials == 0
    assert Histograms.from_builder(builder).keys.size == 0
    counted(builder, others)
    assert Histograms.from_builder(builder) == Histograms.from_builder(
        counted(new_builder(engine), others)
    )


@pytest.mark.parametrize("row", [[1, 2**60], [2**60, 2**60], [2**60, 7], [7, 2**63 - 1]])
def test_a_value_beyond_the_last_bin_is_refused(engine, row):
    values = np.zeros((len(COLUMNS), 2), dtype=np.int64)
    values[4] = row
    builder = counted(new_builder(engine), values)
    with pytest.raises(ValueError, match=r"values below 2\*\*60"):
        Histograms.from_builder(builder)
    builder.clear()
    assert Histograms.from_builder(builder).trials == 0


def test_more_trials_than_a_count_can_hold_are_refused(engine):
    values = np.zeros((len(COLUMNS), 2), dtype=np.int64)
    builder = counted(new_builder(engine), values)
    # The number is checked before the values are read.
    builder.add(values.reshape(-1).data, 2, 0, 2**31 - 2, np.empty(2, dtype=np.uint64).data)
    assert builder.trials == 2
    with pytest.raises(ValueError, match=r"2\*\*31 - 1 trials"):
        Histograms.from_builder(builder)
