"""The sample sizes of a long run."""

from __future__ import annotations

from typing import NamedTuple

ROUGH = 240
"""The number of crashes and of months for rough figures."""
EXACT = 4000
"""The number of crashes and of months for figures within about 2 %."""


class Precision(NamedTuple):
    """Smaller values save time, and give rougher figures.

    Attributes:
        size: The number of crashes, unless the caller asks for another number.
        trials_min: The fewest trials. Confidence intervals come from the trials' differences.
        faults_max: The most crashes and long stalls in one trial.
        episodes_max: The most simulated faults of any length in one trial.
        episodes_per_crash: The most episodes to simulate for each crash that is asked for.
        pilot_trials: The number of clusters in each step of the pilot.
        bursts: The share of the usual number of bursts. With 0, rates omit their elections.
    """

    size: int = EXACT
    trials_min: int = 5
    faults_max: int = 600
    episodes_max: int = 3000
    episodes_per_crash: int = 30
    pilot_trials: int = 4
    bursts: float = 1.0


DEFAULT = Precision()


def is_rough(size: int) -> bool:
    return size <= 2 * ROUGH
