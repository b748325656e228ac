"""The digest follows its definition, covers every value, and does not depend on chunks."""

import hashlib
from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given, settings, strategies as st

import raftfast
from raftfast import Scenario
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.statistics import columns as statistics_columns
from raftfast.statistics.columns import (
    BLOCK,
    COLUMNS,
    Columns,
    block_digest,
    run_digest,
    weighted_sums,
    weights,
)
from tests.support.columns import columns, draw, plain_digest
from tests.support.examples import examples

_KINDS = ["times", "tail", "missing", "counts", "zero", "flags", "many", "some", "top"]
KINDS = [_KINDS[i % len(_KINDS)] for i in range(len(COLUMNS))]
DIGESTED = COLUMNS[: COLUMNS.index("needless_campaigns") + 1]
"""Digests leave out the columns that were added later, so that they stay the same."""


def by_definition(values):
    """The digest as `run_digest` and `block_digest` define it, computed value by value."""
    trials = values.shape[1]
    values = np.vstack([values[: len(DIGESTED)], values[COLUMNS.index("committed_ms")] + 1])
    hashes = [hashlib.sha256(x.encode()).digest() for x in [*DIGESTED, "committed_ms", "trial"]]
    *weights, base = [int.from_bytes(digest[:8], "little") | 1 for digest in hashes]
    whole = hashlib.sha256(str(trials).encode())
    for start in range(0, trials, 5000):
        part = hashlib.sha256()
        rows = values[:, start : start + 5000].T.tolist()
        for first in range(0, len(rows), 4):
            number = 0
            for power, row in enumerate(rows[first : first + 4]):
                total = sum(weight * value for weight, value in zip(weights, row, strict=True))
                number += total * base**power
            part.update((number % 2**64).to_bytes(8, "little"))
        whole.update(part.digest())
    return whole.hexdigest()


def test_a_new_column_changes_no_digest(monkeypatch):
    values = np.arange(50 * len(COLUMNS)).reshape(-1, 50)
    before = hashed(values)
    monkeypatch.setattr(statistics_columns, "COLUMNS", (*COLUMNS, "new_ms"))
    weights.cache_clear()
    try:
        assert hashed(np.vstack([values, np.arange(50)])) == before
    finally:
        weights.cache_clear()


def hashed(values):
    return block_digest(weighted_sums(values))


def in_chunks(values, ends):
    result = Columns()
    # Workers finish their chunks in any order.
    for start, end in sorted(pairwise(ends), key=lambda pair: pair[1] % 7):
        result.add(start, np.ascontiguousarray(values[:, start:end]))
    return result


@settings(max_examples=examples(25))
@given(columns(shares=(0.0, 0.3)))
def test_the_digest_follows_its_definition(values):
    assert plain_digest(in_chunks(values, [0, values.shape[1]])) == by_definition(values)
    assert run_digest(values.shape[1], [hashed(values)]) == by_definition(values)


@pytest.mark.parametrize("trials", [BLOCK - 1, BLOCK, BLOCK + 1, 2 * BLOCK, 2 * BLOCK + 7])
def test_blocks_are_hashed_separately(trials):
    values = draw(KINDS, 3, trials, 0.1)
    # Values that are small only in the first block.
    values[1, :BLOCK] %= 100
    expected = by_definition(values)
    blocks = [hashed(values[:, at : at + BLOCK]) for at in range(0, trials, BLOCK)]
    assert run_digest(trials, blocks) == expected
    assert plain_digest(in_chunks(values, [*range(0, trials, BLOCK), trials])) == expected


@pytest.mark.slow
@settings(max_examples=examples(20))
@given(st.lists(st.integers(1, 2 * BLOCK), max_size=6), st.integers(0, 2**32 - 1))
def test_the_digest_does_not_depend_on_chunks(cuts, seed):
    values = draw(KINDS, seed, 2 * BLOCK + 100, 0.01)
    whole = plain_digest(in_chunks(values, [0, values.shape[1]]))
    assert plain_digest(in_chunks(values, sorted({0, *cuts, values.shape[1]}))) == whole


@settings(max_examples=examples(30))
@given(columns(most=30, shares=(0.3,)), st.data())
def test_every_value_changes_the_digest(values, data):
    other = values.copy()
    column = data.draw(st.integers(0, len(DIGESTED) - 1))
    trial = data.draw(st.integers(0, values.shape[1] - 1))
    other[column, trial] += data.draw(st.sampled_from([-1, 1, 2**40]))
    assert hashed(other) != hashed(values)


def test_the_order_and_number_of_blocks_change_the_digest():
    one, two = b"1" * 32, b"2" * 32
    digests = {run_digest(n, blocks) for n in (1, 2) for blocks in ([], [one, two], [two, one])}
    assert len(digests) == 6


def test_a_run_has_the_digest_of_its_blocks(engine):
    scenario = Scenario.from_dict({"cluster": {"nodes": 3}})
    trials = BLOCK + 300
    worker = Worker(engine_config(scenario), engine)
    blocks = [hashed(worker.run(1, first, count)[0]) for first, count in ((0, BLOCK), (BLOCK, 300))]
    assert raftfast.run(scenario, trials, 1, engine=engine, jobs=2).digest == run_digest(
        trials, blocks
    )
