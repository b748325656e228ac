"""The difference of a number between two samples, with its interval and p-value.

Samples are paired if trial k of both used the same random numbers. Then only differences within the
trials widen the interval. Intervals have a level of 1 - alpha, by default 95 %, and p < alpha
exactly if the interval does not contain zero.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from statistics import NormalDist

import numpy as np
from numpy.typing import NDArray

from .intervals import Z
from .summary import wilson

Ends = tuple[float | None, float | None]

UNKNOWN: Ends = (None, None)
"""An interval without any known end."""

ALPHA = 0.05
"""The default probability that an interval misses the true value."""


def z_of(alpha: float) -> float:
    """The number of standard errors of a two-sided interval with level 1 - alpha."""
    return Z if alpha == ALPHA else -NormalDist().inv_cdf(alpha / 2)


@dataclass(frozen=True, slots=True)
class Difference:
    """A number of the reference and of the other side, and how they differ.

    ci95 is the interval of `difference`, ratio_ci95 that of `ratio` = value / reference. Despite
    the names their level is 1 - alpha. p is two-sided. What is not known is None, also a single end
    of an interval; the ratio is None if the reference is 0. testable: False if no trial differs, so
    that no test could have found a difference.
    """

    reference: float | None
    value: float | None
    difference: float | None
    ci95: Ends
    p: float
    ratio: float | None = None
    ratio_ci95: Ends = UNKNOWN
    testable: bool = True

    def scaled(self, factor: float, offset: float) -> Difference:
        """The difference of both numbers times `factor`, which is above 0, plus `offset`."""

        def times(end: float | None, plus: float = 0.0) -> float | None:
            return None if end is None else factor * end + plus

        reference, value = times(self.reference, offset), times(self.value, offset)
        ends = (times(self.ci95[0]), times(self.ci95[1]))
        ratio = quotient(value, reference)
        difference = times(self.difference)
        return Difference(reference, value, difference, ends, self.p, ratio, testable=self.testable)


def quotient(value: float | None, reference: float | None) -> float | None:
    """value / reference; None if either is unknown or the reference is 0."""
    return None if value is None or not reference else value / reference


def unchanged(number: float | None) -> Difference:
    """The difference of samples that are equal in every trial: exactly 0."""
    ratio = None if not number else 1.0
    return Difference(number, number, 0.0, (0.0, 0.0), 1.0, ratio, (ratio, ratio), testable=False)


_STEPS = 42
"""Halvings of a bracket: they leave a relative error of 1e-11."""


def rate_difference(
    reference: NDArray[np.bool_], other: NDArray[np.bool_], *, paired: bool, alpha: float = ALPHA
) -> Difference:
    """The difference of two shares of trials, other - reference.

    Paired: Tango's score interval (Statist. Med. 17 (1998) 891-908); its test of no difference is
    McNemar's without correction. Unpaired: Newcombe's interval from two Wilson scores (Statist.
    Med. 17 (1998) 873-890, method 10); p is where it touches zero. Neither interval is empty if
    no trial was hit. The ratio has no interval.
    """
    hits = int(reference.sum()), int(other.sum())
    if paired:
        only = int(np.sum(other & ~reference)), int(np.sum(reference & ~other))
        interval = balance(*only, reference.size, alpha)
        ends, p, testable = interval.ci95, interval.p, interval.testable
    else:
        sizes = reference.size, other.size
        ends, p = _unpaired_rates(hits, sizes, alpha)
        testable = 0 < sum(hits) < sum(sizes)
    shares = hits[0] / reference.size, hits[1] / other.size
    ratio = quotient(shares[1], shares[0])
    return Difference(*shares, shares[1] - shares[0], ends, p, ratio, testable=testable)


@lru_cache(maxsize=4096)  # The points of a sweep often have the same few counts.
def _unpaired_rates(
    hits: tuple[int, int], sizes: tuple[int, int], alpha: float
) -> tuple[Ends, float]:
    return newcombe(hits, sizes, z_of(alpha)), p_of_interval(lambda z: newcombe(hits, sizes, z))


def balance(ups: int, downs: int, trials: int, alpha: float = ALPHA) -> Difference:
    """(ups - downs) / trials against 0, for pairs that go up, down or neither way: see `tango`."""
    from scipy import special

    difference = (ups - downs) / trials
    z = abs(ups - downs) / math.sqrt(ups + downs) if ups + downs else 0.0
    p = 2 * float(special.ndtr(-z))
    ends = tango(ups, downs, trials, z_of(alpha))
    return Difference(0.0, difference, difference, ends, p, testable=ups + downs > 0)


def tango(ups: int, downs: int, trials: int, z: float) -> tuple[float, float]:
    """Tango's score interval of (ups - downs) / trials.

    It holds every d that (ups - downs - trials * d) / sd(d) does not reject, where sd(d) is taken
    at the most likely share of downs given d. At d = 0 this is McNemar's
    (ups - downs)^2 / (ups + downs). Without ups and downs it is +- z^2 / (trials + z^2).
    """

    def score(d: float) -> float:
        b = (2 * trials - ups + downs) * d - ups - downs
        share = (math.sqrt(max(0.0, b * b + 8 * trials * downs * d * (1 - d))) - b) / (4 * trials)
        variance = trials * (2 * share + d * (1 - d))
        away = ups - downs - trials * d
        return away / math.sqrt(variance) if variance > 0 else math.copysign(math.inf, away)

    difference = (ups - downs) / trials
    low = _bisect(lambda d: score(d) <= z, -1.0, difference)
    high = -_bisect(lambda d: score(-d) >= -z, -1.0, -difference)
    return low, high


def newcombe(hits: tuple[int, int], sizes: tuple[int, int], z: float) -> tuple[float, float]:
    """Newcombe's interval of the difference of two shares, second - first."""
    (p, low, high), (q, floor, top) = (wilson(h, n, z) for h, n in zip(hits, sizes, strict=True))
    below, above = math.hypot(q - floor, high - p), math.hypot(top - q, p - low)
    return float(q - p - below), float(q - p + above)


def p_of_interval(interval: Callable[[float], tuple[float, float]]) -> float:
    """The two-sided p at which an interval that widens with its z first contains zero."""
    from scipy import special

    def contains_zero(z: float) -> bool:
        low, high = interval(z)
        return low <= 0 <= high

    if contains_zero(0.0):
        return 1.0
    # At 38 standard errors p is as small as a double can be.
    return 2 * float(special.ndtr(-_bisect(contains_zero, 0.0, 38.0)))


def _bisect(condition: Callable[[float], bool], without: float, within: float) -> float:
    """The point between the two where `condition` becomes true; `without` if it is true there."""
    if condition(without):
        return without
    for _ in range(_STEPS):
        middle = (without + within) / 2
        if condition(middle):
            within = middle
        else:
            without = middle
    return within
