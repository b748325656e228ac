"""Columns of trials, as an engine would write them, for testing the code that reads them."""

from collections.abc import Callable

import numpy as np
from hypothesis import strategies as st

from raftfast.statistics.columns import (
    BLOCK,
    COLUMNS,
    TIMES,
    Columns,
    block_digest,
    run_digest,
    weighted_sums,
)

CENSORED = COLUMNS.index("censored")
UNAVAILABLE = COLUMNS.index("unavailable_ms")
TOP = 2**60 - 1
"""The largest value that a histogram can count."""

_KINDS: dict[str, Callable[[np.random.Generator, int], np.ndarray]] = {
    "zero": lambda rng, n: np.zeros(n),
    "missing": lambda rng, n: np.full(n, -1),
    "one time": lambda rng, n: np.full(n, 150_000_001),
    "flags": lambda rng, n: rng.integers(0, 2, n),
    "counts": lambda rng, n: rng.poisson(9, n),
    "many": lambda rng, n: rng.integers(1900, 2300, n),
    "times": lambda rng, n: rng.integers(150_000_000, 300_000_000, n),
    "tail": lambda rng, n: rng.lognormal(18, 2, n),
    "some": lambda rng, n: np.where(rng.random(n) < 0.4, -1, rng.integers(1, 10**7, n)),
    "anything": lambda rng, n: np.exp2(rng.uniform(0, 60, n)),
    "weeks": lambda rng, n: 2**51 - rng.integers(1, 3, n),
    "top": lambda rng, n: TOP - rng.integers(0, 2, n),
}
"""Functions that draw a column's values, which are integers from -1 to TOP."""


def draw(kinds: list[str], seed: int, count: int, share: float, again: float = 0.0) -> np.ndarray:
    """Return an int64 array of COLUMNS x count, with each column drawn according to its kind.

    `share` is the fraction of censored trials. `again` is the fraction of trials, at the start,
    whose unavailable time equals the election time.
    """
    rng = np.random.default_rng(seed)
    rows = [np.minimum(_KINDS[kind](rng, count).astype(np.int64), TOP) for kind in kinds]
    values = np.array(rows)
    values[CENSORED] = rng.random(count) < share
    same = round(again * count)
    values[UNAVAILABLE, :same] = values[0, :same]
    return values


def columns(
    most: int = 400, shares: tuple[float, ...] = (0.0, 0.3, 1.0)
) -> st.SearchStrategy[np.ndarray]:
    """Draw columns of all kinds, with a bounded number of trials of which some may be censored."""
    kind = st.sampled_from(sorted(_KINDS))
    kinds = st.lists(kind, min_size=len(COLUMNS), max_size=len(COLUMNS))
    seeds = st.integers(0, 2**32 - 1)
    again = st.sampled_from([0.0, 0.5, 1.0])
    return st.builds(draw, kinds, seeds, st.integers(1, most), st.sampled_from(shares), again)


def samples(values: np.ndarray) -> dict[str, np.ndarray]:
    """Convert columns to the form of `Result.samples`: float64, times in ms, nan if missing."""
    found = {}
    for name, row in zip(COLUMNS, values, strict=True):
        sample = np.where(row < 0, np.nan, row.astype(np.float64))
        found[name] = sample / 1e6 if name in TIMES else sample
    return found


def plain_digest(trials: Columns) -> str:
    """Return the digest of stored trials, as a reference for the digest of arriving trials."""
    count = trials.trials
    blocks = (trials.cut(start, min(start + BLOCK, count)) for start in range(0, count, BLOCK))
    return run_digest(count, (block_digest(weighted_sums(block)) for block in blocks))
