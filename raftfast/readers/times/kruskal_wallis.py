"""The Kruskal-Wallis test of whether times depend on the cells of another column."""

import math
from collections import defaultdict
from collections.abc import Sequence
from itertools import groupby


def excess_over_chance(cells: Sequence[str], times_ms: Sequence[float]) -> float:
    """Return how far the Kruskal-Wallis statistic exceeds its critical value, or 0.

    The critical value lies seven standard deviations above the mean of the chi-squared
    distribution. That is p = 0.001 for two groups, 0.0003 for three and 0.00005 for six. Ties are
    not corrected for, which makes the test more conservative.

    scipy.stats.kruskal is not used, because importing scipy.stats takes most of a second, and its
    tie correction would change which files are rejected.
    """
    comparable_ms = (math.inf if math.isnan(time_ms) else time_ms for time_ms in times_ms)
    pairs = sorted(zip(comparable_ms, cells, strict=True))
    ranks = defaultdict(list)
    below = 0
    for _, equal in groupby(pairs, key=lambda pair: pair[0]):
        tied = [cell for _, cell in equal]
        for cell in tied:
            ranks[cell].append(below + (len(tied) - len(pairs)) / 2)
        below += len(tied)
    between = sum(sum(group) ** 2 / len(group) for group in ranks.values())
    degrees = len(ranks) - 1
    return max(0, 12 * between / (below * (below + 1)) - degrees - 7 * math.sqrt(2 * degrees))
