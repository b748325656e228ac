"""The exact rank test for small samples (Wilcoxon, Mann and Whitney)."""

from __future__ import annotations

import numpy as np

from .._util.array_types import Floats


def chance_of_ranks(reference: Floats, other: Floats) -> float:
    """Return the one-sided p-value for `other` being larger. Ties count against that."""
    inversions = int(np.sort(other).searchsorted(reference, side="right").sum())
    fewer, more = sorted((reference.size, other.size))
    # The chance of k inversions is the coefficient of q^k in the product of
    # (1 - q^(more + i)) / (1 - q^i) * i / (more + i), for i from 1 to `fewer`.
    chances = np.zeros(inversions + 1)
    chances[0] = 1.0
    for i in range(1, fewer + 1):
        chances[more + i :] -= chances[: -(more + i)].copy()
        for start in range(i):
            chances[start::i] = chances[start::i].cumsum()
        chances *= i / (more + i)
    return float(chances.sum())
