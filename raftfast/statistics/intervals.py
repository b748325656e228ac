"""Computes quantiles of Student's t and ranks of order statistics, for 95 % confidence intervals.

This module is part of every `raftfast run`, so it avoids scipy, which takes longer to import than a
short run takes to finish.
"""

import functools
import math

import numpy as np

PERCENTILES = {"p10": 0.10, "p50": 0.50, "p90": 0.90, "p95": 0.95, "p99": 0.99, "p99.9": 0.999}
"""The quantiles reported for every metric, keyed by their names in the output."""

INTERVALS = ("p50", "p99", "p99.9")
"""The quantiles that have a confidence interval."""

Z = 1.959963984540054
"""The .975 quantile of the standard normal distribution."""

T_SMALL = (12.706205, 4.302653, 3.182446, 2.776445, 2.570582, 2.446912, 2.364624)
"""The .975 quantiles of Student's t for 1 to 7 degrees of freedom, where the series expansion is
too inaccurate."""

COVERAGE = 0.95
"""The minimum coverage of an interval between order statistics."""

COVERAGE_WIDE = 0.97
"""The coverage above which such an interval is narrowed."""


@functools.lru_cache(maxsize=1024)
def t_quantile(df: int) -> float:
    """Return the .975 quantile of Student's t with `df` >= 1 degrees of freedom.

    The result comes from a table if `df` is small, and otherwise from an expansion in 1/df
    (Abramowitz and Stegun 26.7.5). The error is below 3e-5.
    """
    if df <= len(T_SMALL):
        return T_SMALL[df - 1]
    z = Z
    terms: tuple[float, ...] = (
        (z**3 + z) / 4,
        (5 * z**5 + 16 * z**3 + 3 * z) / 96,
        (3 * z**7 + 19 * z**5 + 17 * z**3 - 15 * z) / 384,
        (79 * z**9 + 776 * z**7 + 1482 * z**5 - 1920 * z**3 - 945 * z) / 92160,
    )
    return z + sum(term * float(df) ** -power for power, term in enumerate(terms, start=1))


def trials_for(share: float) -> int:
    """Return the smallest sample size that gives both ends of a quantile's interval."""
    return math.ceil(math.log(0.025) / math.log(max(share, 1 - share)))


@functools.lru_cache(maxsize=1024)
def quantile_ranks(size: int, share: float) -> tuple[int | None, int | None]:
    """Return the ranks of the two order statistics that enclose a quantile with 95 % confidence.

    Ranks start at 1, and the interval is valid for any distribution. Normally each end misses the
    quantile with a probability of at most 2.5 %. If the coverage exceeds 97 %, one end moves
    inwards by one rank, provided that the coverage stays at least 95 %.

    An end is None if the sample is too small to determine it. The lower end is never above numpy's
    estimate of the quantile.
    """
    # Ignore ranks more than ten standard deviations away. Their binomial probabilities are
    # negligible in double precision.
    centre = size * share
    reach = 10 * math.sqrt(size * share * (1 - share)) + 40
    first = max(0, math.floor(centre - reach))
    last = min(size, math.ceil(centre + reach))
    hits = np.arange(first + 1, last + 1)
    ratios = np.log((size - hits + 1) / hits) + math.log(share / (1 - share))
    weights = np.cumsum(np.append(0.0, ratios))
    chance = np.exp(weights - weights.max())
    chance /= chance.sum()
    upto = np.cumsum(chance)
    low = int(np.searchsorted(upto, 0.025, side="right"))
    high = int(np.searchsorted(upto, 0.975))
    if low + first < 1 or high + first >= size:
        low_rank = min(low + first, math.floor((size - 1) * share) + 1)
        high_rank = high + first + 1 if high + first < size else None
        return low_rank or None, high_rank
    covered = upto[high] - upto[low - 1]
    if covered > COVERAGE_WIDE:
        # If both ends may move, move the end that gives up more coverage.
        spare_low = chance[low] if covered - chance[low] >= COVERAGE else 0
        spare_high = chance[high] if covered - chance[high] >= COVERAGE else 0
        if spare_low > spare_high:
            low += 1
        elif spare_high > 0:
            high -= 1
    return low + first, high + first + 1
