"""The rank test of Wilcoxon, Mann and Whitney."""

import math
from functools import lru_cache

import numpy as np

from raftfast._util.type_aliases import Floats

_EXACT_MAX = 100
"""The test is exact if a sample has at most this size, where the normal tails are too heavy.

If both samples grow, the exact method takes cubic time, and its rounding errors become huge.
"""


def chance_of_ranks(reference: Floats, other: Floats) -> float:
    """Return the one-sided p-value for `other` being larger. Ties count as evidence against it."""
    inversions = int(np.sort(other).searchsorted(reference, side="right").sum())
    fewer, more = sorted((reference.size, other.size))
    if fewer <= _EXACT_MAX:
        return _chance_of_inversions(inversions, fewer, more)
    pairs = fewer * more
    deviation = math.sqrt(pairs * (fewer + more + 1) / 12)
    z = (inversions + 0.5 - pairs / 2) / deviation  # The half is the continuity correction.
    return math.erfc(-z / math.sqrt(2)) / 2


@lru_cache(maxsize=2**14)  # All benchmarks of a suite have the same numbers of runs.
def _chance_of_inversions(inversions_max: int, fewer: int, more: int) -> float:
    """Return the chance that two samples of these sizes have at most this many inversions."""
    # The chance of k inversions is the coefficient of q^k in the product of
    # (1 - q^(more + i)) / (1 - q^i) * i / (more + i), for i from 1 to `fewer`.
    size = inversions_max + 1
    chances = np.zeros(size + fewer)
    chances[0] = 1.0
    for i in range(1, fewer + 1):
        chances[more + i :] -= chances[: -(more + i)].copy()
        row_count = math.ceil(size / i)
        rows = chances[: row_count * i].reshape(-1, i)
        rows[:] = rows.cumsum(axis=0)
        chances *= i / (more + i)
    return float(chances[:size].sum())
