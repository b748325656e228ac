"""Keyed random numbers are uniform, and independent for neighbouring keys, ordinals and trials."""

from functools import cache

import numpy as np
import pytest
from scipy import stats

from raftfast import engine as engines
from raftfast.core import constants
from raftfast.core.primitives.functions import random_key

PURPOSE = random_key(1, 0)
DRAWS = 20_000


def draws(engine: str, walk, count: int = DRAWS) -> np.ndarray:
    """Random numbers in [0, 1); `walk(i)` gives (seed, trial, key, ordinal) of the i-th one."""
    rng = engines.load(engine).Rng()
    out = np.empty(count)
    for i in range(count):
        seed, trial, key, ordinal = walk(i)
        rng.start_trial(seed, trial)
        out[i] = rng.draw(key, ordinal) * constants.UNIT_SCALE
    return out


WALKS = {
    "ordinals": lambda i: (1, 0, PURPOSE, i),
    "servers": lambda i: (1, 0, PURPOSE + i % 1024, i // 1024),
    "links": lambda i: (1, 0, constants.DRAW_LATENCY * PURPOSE + 16 * i, 0),
    "purposes": lambda i: (1, i // 16, i % 16 * PURPOSE, 0),
    "trials": lambda i: (1, i, PURPOSE, 0),
    "seeds": lambda i: (i, 0, PURPOSE, 0),
    "high seeds": lambda i: (2**64 - 1 - i, 5, PURPOSE, 0),
}


@cache
def draws_along(walk: str) -> np.ndarray:
    return draws("python", WALKS[walk])


@pytest.mark.sampled
@pytest.mark.parametrize("walk", WALKS)
def test_draws_are_uniform_along_every_walk(walk):
    # Each test has a false alarm rate of one in 10,000.
    u = draws_along(walk)
    assert stats.kstest(u, "uniform").pvalue > 1e-4
    cells = np.bincount((u * 256).astype(int), minlength=256)
    assert stats.chisquare(cells).pvalue > 1e-4


@pytest.mark.slow
@pytest.mark.parametrize("walk", WALKS)
@pytest.mark.parametrize("lag", [1, 2, 16])
def test_neighbouring_draws_are_independent(walk, lag):
    u = draws_along(walk)
    pairs = (u[:-lag] * 16).astype(int) * 16 + (u[lag:] * 16).astype(int)
    assert stats.chisquare(np.bincount(pairs, minlength=256)).pvalue > 1e-4
    correlation = np.corrcoef(u[:-lag], u[lag:])[0, 1]
    assert abs(correlation) < 4 / np.sqrt(len(u))  # four standard errors


def test_the_lowest_bits_are_as_good_as_the_highest():
    rng = engines.load("python").Rng()
    rng.start_trial(3, 7)
    low = np.array([rng.draw(PURPOSE, i) & 255 for i in range(DRAWS)])
    assert stats.chisquare(np.bincount(low, minlength=256)).pvalue > 1e-4


def test_no_two_keys_of_a_trial_share_a_draw():
    rng = engines.load("python").Rng()
    rng.start_trial(1, 1)
    keys = [purpose * PURPOSE + place for purpose in range(15) for place in range(300)]
    values = {rng.draw(key, ordinal) for key in keys for ordinal in range(5)}
    assert len(values) == 5 * len(keys)


def test_both_backends_draw_the_same(both):
    for walk in WALKS.values():
        python, compiled = (draws(engine, walk, 500) for engine in both)
        assert (python == compiled).all()
