"""A metric's value with its interval, or the lower bound of a value that is unknown."""

import math
from typing import NamedTuple

from .summary import wilson

_FEW_HITS = (0.0, 0.0512, 0.355, 0.817)
"""The one-sided 95 % lower limit of a Poisson mean after this many events. Wilson's lower limit is
too high for them (Brown, Cai and DasGupta, Statist. Sci. 16 (2001) 101-133, section 4.1.1)."""


class _Triple(NamedTuple):
    value: float | None
    low: float | None = None
    high: float | None = None


class Estimate(_Triple):
    """A metric's value and its 95 % interval, as the tuple (value, low, high).

    An unknown number is None.

    Attributes:
        at_least: The lower bound of a value that censored trials leave unknown, or else None.
    """

    at_least: float | None = None

    @property
    def ends(self) -> tuple[float | None, float | None]:
        """The lower and the upper end of the interval."""
        return self.low, self.high

    def __repr__(self) -> str:
        text = super().__repr__()
        if self.at_least is None:
            return text
        return f"{text[:-1]}, at_least={self.at_least!r})"


def between(
    least: float, most: float, low: float | None = None, high: float | None = None
) -> Estimate:
    """Return a statistic from the extremes that censoring allows. It is known if they are equal."""
    if high == math.inf:
        high = None
    if least == most < math.inf:
        return Estimate(least, low, high)
    estimate = Estimate(None, low, high)
    estimate.at_least = least
    return estimate


def is_clearly_below(
    first: Estimate, other: Estimate, fraction: float, widening: float = 1.0
) -> bool:
    """Return whether `other` exceeds `first` by a fraction of it, beyond their margins of error."""
    if first.value is None or first.high is None or other.value is None or other.low is None:
        return False
    margin = widening * math.hypot(first.high - first.value, other.value - other.low)
    return other.value - first.value > margin + fraction * first.value


def share(hits: int, trials: int, unknown: int = 0) -> Estimate:
    """Return the fraction of hits, if `unknown` further trials may be hits."""
    low = float(wilson(hits, trials).low)
    high = float(wilson(hits + unknown, trials).high)
    if hits < len(_FEW_HITS):
        low = min(low, _FEW_HITS[hits] / trials)
    return between(hits / trials, (hits + unknown) / trials, low, high)
