"""Differences of means, of means with censored trials, and of survival; the chance to be faster."""

from __future__ import annotations

import math
from collections.abc import Callable

import numpy as np
from numpy.typing import NDArray

from .._util.array_types import Bools, Floats
from .differences import (
    ALPHA,
    UNKNOWN,
    Difference,
    Ends,
    balance,
    newcombe,
    p_of_interval,
    quotient,
    tango,
    unchanged,
    z_of,
)

_ROUNDING = 1e-14
"""A standard error below this share of the means is a rounding error."""


def mean_difference(
    reference: Floats, other: Floats, *, paired: bool, alpha: float = ALPHA
) -> Difference:
    """The difference of the means, other - reference.

    Paired: Student's t of the differences within the trials. Unpaired: Welch's t (Biometrika 34
    (1947) 28-35). The interval of the ratio is Fieller's with the same quantile of t (J. R.
    Statist. Soc. B 16 (1954) 175-185); it is unknown if the reference's mean may be 0. Both samples
    are finite and not empty; paired ones have the same size.

    If the difference is the same in every trial, Student's t would be certain of it even with two
    trials. Then p is the chance that equal sides give all signs, or all larger values, to one side,
    and the interval is the difference itself if p < alpha, else unknown.
    """
    if paired and np.array_equal(reference, other):
        return unchanged(float(reference.mean()))
    if not paired and (reference == reference[0]).all() and (other == reference[0]).all():
        return unchanged(float(reference[0]))
    means = float(reference.mean()), float(other.mean())
    ratio = quotient(means[1], means[0])
    if min(reference.size, other.size) < 2:
        return Difference(*means, means[1] - means[0], UNKNOWN, 1.0, ratio)
    if paired:
        away = reference - means[0], other - means[1]
        df = float(reference.size - 1)
        scale = reference.size * df
        spreads = tuple(float((x * y).sum()) / scale for x, y in (away[:1] * 2, away[1:] * 2, away))
        apart = other - reference
        difference = float(apart.mean())
        error = math.sqrt(float(apart.var()) / df)
    else:
        errors, df = _welch(reference, other)
        spreads = (*errors, 0.0)
        difference, error = means[1] - means[0], math.sqrt(sum(errors))
    p, reach = _student(difference, error, df, alpha)
    if error <= _ROUNDING * (abs(means[0]) + abs(means[1])):
        p = _same_sign_chance(reference.size, other.size, paired=paired)
        if p >= alpha:
            return Difference(*means, difference, UNKNOWN, p, ratio)
    half = reach * error
    ends = difference - half, difference + half
    return Difference(*means, difference, ends, p, ratio, _fieller(means, spreads, reach))


def _same_sign_chance(size: int, other_size: int, *, paired: bool) -> float:
    """The chance that equal sides give every difference the same sign or, unpaired, that all values
    of one side are above those of the other."""
    if paired:
        return math.ldexp(1.0, max(1 - size, -1074))
    ways = math.lgamma(size + other_size + 1) - math.lgamma(size + 1) - math.lgamma(other_size + 1)
    return 2 * math.exp(-ways)


def _welch(*samples: Floats) -> tuple[list[float], float]:
    """The variance of each mean, and the degrees of freedom of their sum (Satterthwaite)."""
    errors = [float(x.var(ddof=1)) / x.size for x in samples]
    total = sum(errors)
    if not total:
        return errors, float(min(x.size for x in samples) - 1)
    return errors, total**2 / sum(e**2 / (x.size - 1) for e, x in zip(errors, samples, strict=True))


def _student(difference: float, error: float, df: float, alpha: float) -> tuple[float, float]:
    """The two-sided p of Student's t, and the quantile of t for an interval of level 1 - alpha."""
    from scipy import special

    reach = float(special.stdtrit(df, 1 - alpha / 2))
    if not error:
        return float(difference == 0), reach
    return 2 * float(special.stdtr(df, -abs(difference / error))), reach


def _fieller(means: tuple[float, float], spreads: tuple[float, ...], reach: float) -> Ends:
    """The interval of ratios r for which mean 1 - r * mean 0 is within `reach` standard errors of
    0.

    spreads: the variances of both means and their covariance.
    """
    square = reach * reach
    a = means[0] ** 2 - square * spreads[0]
    b = means[0] * means[1] - square * spreads[2]
    c = means[1] ** 2 - square * spreads[1]
    if a <= 0:
        return UNKNOWN
    root = math.sqrt(max(0.0, b * b - a * c))
    return (b - root) / a, (b + root) / a


def restricted_mean_difference(
    reference: Floats, other: Floats, limit: float, *, paired: bool, alpha: float = ALPHA
) -> Difference:
    """The difference of the means of values; nan marks a censored trial, which counts as `limit`.

    A few trials censored at a distant limit can dominate the mean, and Student's t then covers too
    little. So the mean is split into two parts: that of values in which censored trials count as
    the mean of the others, and the share of censored trials times the distance from there to the
    limit. The intervals of the parts, Student's and Tango's or Newcombe's, are joined by MOVER with
    the correlation of the parts (Zou, Psychol. Methods 12 (2007) 399-413). p is where the interval
    touches zero. The ratio has no interval.
    """
    sides = reference, other
    cut = [np.isnan(side) for side in sides]
    if paired and np.array_equal(reference, other, equal_nan=True):
        return unchanged(float(np.where(cut[0], limit, reference).mean()))
    ended = np.concatenate([side[~gone] for side, gone in zip(sides, cut, strict=True)])
    middle = float(ended.mean()) if ended.size else limit
    kept = [np.where(gone, middle, side) for side, gone in zip(sides, cut, strict=True)]
    body = mean_difference(*kept, paired=paired, alpha=alpha)
    share = _shares_apart(cut, paired=paired)
    far = limit - middle
    hits = [float(gone.mean()) for gone in cut]
    means = float(kept[0].mean()) + far * hits[0], float(kept[1].mean()) + far * hits[1]
    difference = means[1] - means[0]
    ratio = quotient(means[1], means[0])
    if body.ci95[1] is None or body.difference is None:
        return Difference(*means, difference, UNKNOWN, 1.0, ratio)
    z = z_of(alpha)
    half = (body.ci95[1] - body.difference) / z
    together = _correlation(kept, cut, paired=paired)

    def interval(z: float) -> tuple[float, float]:
        reaches = (abs(end - (hits[1] - hits[0])) * far for end in share(z))
        low, high = (
            math.sqrt(max(0.0, reach**2 + (z * half) ** 2 + 2 * together * reach * z * half))
            for reach in reaches
        )
        return difference - low, difference + high

    return Difference(*means, difference, interval(z), p_of_interval(interval), ratio)


def _shares_apart(
    cut: list[NDArray[np.bool_]], *, paired: bool
) -> Callable[[float], tuple[float, float]]:
    """The interval of the difference of the censored shares, as a function of its standard
    errors."""
    sizes = cut[0].size, cut[1].size
    if paired:
        ups, downs = (int(np.sum(x & ~y)) for x, y in (cut[::-1], cut))
        return lambda z: tango(ups, downs, sizes[0], z)
    hits = int(cut[0].sum()), int(cut[1].sum())
    return lambda z: newcombe(hits, sizes, z)


def _correlation(kept: list[Floats], cut: list[NDArray[np.bool_]], *, paired: bool) -> float:
    """The correlation of the difference of the means with that of the censored shares."""
    columns = [(x, gone.astype(np.float64)) for x, gone in zip(kept, cut, strict=True)]
    if paired:
        columns = [(columns[1][0] - columns[0][0], columns[1][1] - columns[0][1])]
    spreads = np.zeros(3)
    for x, y in columns:
        away, apart = x - x.mean(), y - y.mean()
        products = (away * away, apart * apart, away * apart)
        spreads += [float(product.sum()) / x.size**2 for product in products]
    root = math.sqrt(spreads[0] * spreads[1])
    return float(spreads[2] / root) if root else 0.0


def superiority(
    reference: Floats, other: Floats, *, paired: bool, alpha: float = ALPHA
) -> Difference:
    """The chance that the other side has the smaller value, compared with 1/2; ties count half.

    Values may be inf; two of them tie. Paired: the share of trials, with the interval and the test
    of `balance`. Unpaired: Mann and Whitney's U divided by the number of pairs, with Brunner and
    Munzel's variance, which allows for different spreads (Biom. J. 42 (2000) 17-25; R:
    lawstat::brunner.munzel.test).
    """
    if paired:
        ups, downs = int(np.sum(other < reference)), int(np.sum(other > reference))
        return balance(ups, downs, reference.size, alpha).scaled(0.5, 0.5)
    first, second = np.sort(reference), np.sort(other)
    over, under = _placements(second, first), 1 - _placements(first, second)
    chance = float(over.mean())
    if min(reference.size, other.size) < 2:
        return Difference(0.5, chance, chance - 0.5, UNKNOWN, 1.0, 2 * chance)
    errors, df = _welch(over, under)
    error = math.sqrt(sum(errors))
    p, reach = _student(chance - 0.5, error, df, alpha)
    low = max(-0.5, chance - 0.5 - reach * error)
    high = min(0.5, chance - 0.5 + reach * error)
    ratios = (1 + 2 * low, 1 + 2 * high)
    return Difference(0.5, chance, chance - 0.5, (low, high), p, 2 * chance, ratios)


def _placements(ascending: Floats, values: Floats) -> Floats:
    """The share of `ascending` that is below each value; ties count half."""
    below = np.searchsorted(ascending, values, "left")
    return np.asarray((below + np.searchsorted(ascending, values, "right")) / (2 * ascending.size))


def log_rank(
    reference: Floats,
    ended: Bools,
    other: Floats,
    other_ended: Bools,
    *,
    paired: bool,
    alpha: float = ALPHA,
) -> Difference:
    """The hazard ratio, other / reference, and its difference from 1, by the log-rank test.

    reference, other: the time of each trial, at which it `ended` or was censored. A trial that is
    censored at a time is still at risk then. A ratio above 1 means that the other side ends sooner.
    It is Peto's estimate exp((O - E) / V), good for ratios near 1 (Peto et al., Br. J. Cancer 35
    (1977) 1-39). Unpaired: V is the hypergeometric variance (R: survival::survdiff). Paired: the
    variance is that of the pairs' contributions to O - E (Jung, Lifetime Data Anal. 5 (1999)
    67-79). If no trial ended, the ratio is None and p is 1.
    """
    from scipy import special

    times = np.concatenate([reference, other])
    ends = np.concatenate([ended, other_ended])
    moments, place = np.unique(times, return_inverse=True)
    first, second = place[: reference.size], place[reference.size :]
    left = np.bincount(place[ends], minlength=moments.size)
    left_other = np.bincount(second[other_ended], minlength=moments.size)
    risk, risk_other = (_at_risk(x, moments.size) for x in (place, second))
    share = risk_other / risk
    excess = float((left_other - left * share).sum())
    spread = left * share * (1 - share) * (risk - left) / np.maximum(risk - 1, 1)
    information = float(spread.sum())
    if not information:
        return Difference(None, None, None, UNKNOWN, 1.0, testable=False)
    variance = information
    if paired:
        hazard = left / risk
        parts = _parts(second, other_ended, 1 - share, hazard)
        parts -= _parts(first, ended, share, hazard)
        parts -= parts.mean()
        variance = float((parts * parts).sum())
    ratio, error = math.exp(excess / information), math.sqrt(variance)
    p = 2 * float(special.ndtr(-abs(excess) / error)) if error else float(excess == 0)
    half = z_of(alpha) * error / information
    low, high = (math.exp(excess / information + side) for side in (-half, half))
    return Difference(1.0, ratio, ratio - 1, (low - 1, high - 1), p, ratio, (low, high))


def _at_risk(place: NDArray[np.intp], moments: int) -> NDArray[np.int64]:
    """How many trials are at risk at each moment."""
    counts = np.bincount(place, minlength=moments)
    return np.asarray(place.size - (np.cumsum(counts) - counts))


def _parts(place: NDArray[np.intp], ended: Bools, weight: Floats, hazard: Floats) -> Floats:
    """Return the contribution of each trial: its weight if it ended, minus the weight expected
    until then."""
    expected = np.cumsum(weight * hazard)
    return np.asarray(np.where(ended, weight[place], 0.0) - expected[place])
