"""Finds the configurations that may be as good as the winner of a sweep.

The conditions are tested at a level of 5 %, with Bonferroni's correction.
"""

from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.statistics.differences import ALPHA, critical_z


class Ties(NamedTuple):
    """The alternatives that are tied with the winner.

    Attributes:
        rows: The tied configurations, best first.
        possible_gains: How far the worst regret of each configuration may be below the winner's.
        narrowings: The factor by which the intervals must shrink to settle each tie.
    """

    rows: Ints
    possible_gains: Floats
    narrowings: Floats


def find_ties(
    regrets: Floats, variances: Floats, winner: int, alternatives: Ints, band: float
) -> Ties:
    """Find the alternatives that are within the band, or that no condition proves to be worse.

    The errors count as independent, which is conservative if the points share their random numbers.
    """
    winner_regret = regrets[winner].max()
    winner_variance = 0.0
    if winner_regret > 0:
        winner_variance = variances[winner, regrets[winner].argmax()]
    # The test is one-sided, with Bonferroni's correction.
    z = critical_z(2 * ALPHA / max(alternatives.size, 1))
    gaps = regrets[alternatives] - winner_regret
    margins = z * np.sqrt(variances[alternatives] + winner_variance)
    # Results are identical only if the keys that differ have no effect, so more trials cannot help.
    margins[(regrets[alternatives] == regrets[winner]).all(axis=1)] = 0
    least_gaps = (gaps - margins).max(axis=1)
    is_tied = (least_gaps <= 0) | (gaps.max(axis=1) <= band)

    # A tie is settled once the margin is below the gap, or below the band.
    worst = gaps[is_tied].argmax(axis=1)
    margin = margins[is_tied, worst]
    wanted = np.maximum(gaps[is_tied, worst], band)
    narrowings = np.divide(margin, wanted, out=np.zeros(wanted.size), where=wanted > 0)
    return Ties(alternatives[is_tied], -least_gaps[is_tied], narrowings)
