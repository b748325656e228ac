"""How much a number depends on each of several settings, from one value of it for each combination.

The points of a sweep mostly share their random numbers, so the errors of many points may all go the
same way. That is why the error of a mean is that of a single value here: it is never too small.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from .._util.array_types import Floats
from .differences import ALPHA, UNKNOWN, Ends, z_of

VALUES_MAX = 1000
"""With more values than this, finding the effect of a setting in a grid with gaps takes too
long."""

_RANK = 1e-9
_KNOTS_MAX = 5
_POINTS_A_KNOT = 4
_INDEPENDENT = 0.05
"""The least share of a setting's variance that the other settings must not explain."""


@dataclass(frozen=True, slots=True)
class Levels:
    """The level of a number at each value of a setting, with all else equal; nan if it is unknown.

    noise: the standard error of each. detours: how many times as large the variance of each
    difference is, as some values can only be compared through others. model: the covariance of
    further errors. Both are None if there is nothing of the kind.
    """

    means: Floats
    noise: Floats
    detours: Floats | None = None
    model: Floats | None = None

    def spread(self, tests: int = 1) -> tuple[int, int, float, Ends]:
        """The values with the smallest and the largest number, the difference, and its interval.

        The interval holds for the largest difference of all, although the data choose the two
        values. tests: how many spreads it must hold for together. Its ends are None if the noise
        is not known. Raises ValueError if no number is known.
        """
        known = np.flatnonzero(np.isfinite(self.means))
        low = int(known[np.argmin(self.means[known])])
        # The last one of equals: values mostly ascend, and all beyond a limit are equal.
        high = int(known[::-1][np.argmax(self.means[known[::-1]])])
        difference = float(self.means[high] - self.means[low])
        pairs = max(1, known.size * (known.size - 1) // 2)
        z = z_of(ALPHA / (tests * pairs))
        above = self.means[known] - self.means[low] + z * self._errors(low)[known]
        below = self.means[high] - self.means[known] + z * self._errors(high)[known]
        ends = difference - z * self._errors(low)[high], max(above.max(), below.max())
        if not np.isfinite(ends).all():
            return low, high, difference, UNKNOWN
        return low, high, difference, (max(0.0, float(ends[0])), float(ends[1]))

    def _errors(self, i: int) -> Floats:
        """The standard error of each number's difference from number i."""
        variances = self.noise**2 + self.noise[i] ** 2
        if self.detours is not None:
            variances = variances * self.detours[i]
        if self.model is not None:
            own = self.model.diagonal()
            variances = variances + own + own[i] - 2 * self.model[i]
        return np.asarray(np.sqrt(variances))


def levels_in_grid(values: Floats, errors: Floats, axis: int) -> Levels | None:
    """The mean of a grid at each position of an axis, over the same positions of the other axes.

    values, errors: an array with an axis for each setting; nan where the grid has a gap. Only
    values that differ in this axis alone are compared, so gaps do not mix up settings. Returns None
    if the gaps leave some positions without such a comparison, even through others, and if there
    are gaps and more than VALUES_MAX positions.
    """
    rows, noise = (np.moveaxis(x, axis, 0).reshape(x.shape[axis], -1) for x in (values, errors))
    there = np.isfinite(rows)
    has_value = there.any(axis=1)
    means = np.full(len(rows), np.nan)
    mean_noise = means.copy()
    full = np.ix_(has_value, there.any(axis=0))
    rows, noise, there = rows[full], noise[full], there[full]
    mean_noise[has_value] = np.where(there, noise, 0).sum(axis=1) / there.sum(axis=1)
    if there.all():
        means[has_value] = rows.mean(axis=1)
        return Levels(means, mean_noise)
    laplacian = _laplacian(there)
    if laplacian is None:
        return None
    filled = np.where(there, rows, 0.0)
    common = filled.sum(axis=0) / np.maximum(1, there.sum(axis=0))
    # The sum of the solution is free; it is chosen so that the mean over all values stays the same.
    inverse = np.linalg.inv(laplacian + 1 / len(rows))
    own = inverse @ (filled - there * common).sum(axis=1)
    counts = there.sum(axis=1)
    means[has_value] = own + (filled.sum() - own @ counts) / counts.sum()
    # The variances of differences between single values, in a full grid 2 for each pair.
    variances = np.add.outer(inverse.diagonal(), inverse.diagonal()) - 2 * inverse
    detours = np.ones((means.size, means.size))
    detours[np.ix_(has_value, has_value)] = np.maximum(1.0, counts.mean() * variances / 2)
    return Levels(means, mean_noise, detours)


def are_linked(there: NDArray[np.bool_]) -> bool:
    """Whether all rows with a value can be compared in a common column, even through others."""
    return _laplacian(there[there.any(axis=1)]) is not None


def _laplacian(there: NDArray[np.bool_]) -> Floats | None:
    """The matrix of the comparisons between rows; None if they fall apart, or are too many."""
    if len(there) > VALUES_MAX:
        return None
    links = there.astype(np.float64)
    laplacian = np.diag(links.sum(axis=1)) - links / np.maximum(1, links.sum(axis=0)) @ links.T
    if len(there) > 1 and np.linalg.eigvalsh(laplacian)[1] < _RANK * len(there):
        return None
    return np.asarray(laplacian)


def knots_of(numbers: Floats, settings: int) -> Floats:
    """The values of a scattered setting at which `levels_of_scattered` finds the mean: all, or some
    if there are too many for the number of points."""
    distinct = np.unique(numbers)
    most = min(_KNOTS_MAX, max(2, numbers.size // (_POINTS_A_KNOT * settings)))
    if distinct.size <= most:
        return distinct
    return np.unique(np.quantile(numbers, np.linspace(0, 1, most), method="nearest"))


def levels_of_scattered(
    values: Floats, errors: Floats, settings: Sequence[tuple[Floats, Floats]]
) -> list[Levels | None]:
    """The mean at the knots of each setting, if several vary at once, as in a random sample.

    settings: the numbers of each one by point, and its knots, between which the mean is taken to be
    straight. Each setting is assumed to add its own part; what this does not explain widens the
    intervals. Returns None for a setting that others imply, and for all if the points are too few.
    """
    bases, design = _design(settings)
    if values.size < 2 * design.shape[1]:
        return [None] * len(bases)
    inverse = np.linalg.pinv(design)
    coefficients = inverse @ values
    leverage = np.einsum("ij,ji->i", design, inverse)
    # The residuals of points that draw the fit to themselves are too small.
    residuals = (values - design @ coefficients) / np.maximum(1 - leverage, 1e-3)
    covariance = (inverse * residuals**2) @ inverse.T
    all_levels: list[Levels | None] = []
    end = 1
    for basis in bases:
        own = np.arange(end, end + basis.shape[1] - 1)
        end += own.size
        if not _is_independent(design, own):
            all_levels.append(None)
            continue
        means = np.append(0.0, coefficients[own])
        means += values.mean() - (basis @ means).mean()
        model = np.zeros((means.size, means.size))
        model[1:, 1:] = covariance[np.ix_(own, own)]
        all_levels.append(Levels(means, errors @ basis / basis.sum(axis=0), model=model))
    return all_levels


def product_of_scattered(
    values: Floats, settings: Sequence[tuple[Floats, Floats]], parts: tuple[Floats, Floats]
) -> tuple[float, float]:
    """How much the product of two parts adds to what `levels_of_scattered` explains.

    parts: what two of the settings add at each point. Returns the factor of their product, and its
    standard error.
    """
    _, design = _design(settings)
    inverse = np.linalg.pinv(design)
    product = parts[0] * parts[1]
    own, rest = (x - design @ (inverse @ x) for x in (product, values))
    size = float(own @ own)
    if size <= _RANK * float(product @ product):
        return 0.0, np.inf
    factor = float(own @ rest) / size
    spare = values.size / (values.size - design.shape[1])
    return factor, float(np.sqrt(spare * np.sum((own * (rest - factor * own)) ** 2))) / size


def _design(settings: Sequence[tuple[Floats, Floats]]) -> tuple[list[Floats], Floats]:
    """The share of each knot of each setting at each point, and the columns of a linear model."""
    bases = [
        np.column_stack([np.interp(numbers, knots, unit) for unit in np.eye(knots.size)])
        for numbers, knots in settings
    ]
    ones = np.ones(settings[0][0].size)
    return bases, np.column_stack([ones, *(basis[:, 1:] for basis in bases)])


def _is_independent(design: Floats, own: NDArray[np.intp]) -> bool:
    """Whether the other columns leave enough of these ones unexplained, in every combination."""
    others = np.delete(design, own, axis=1)
    mine = design[:, own] - design[:, own].mean(axis=0)
    rest = mine - others @ np.linalg.lstsq(others, mine, rcond=None)[0]
    # Both in coordinates in which the columns themselves are uncorrelated.
    sizes, axes = np.linalg.eigh(mine.T @ mine)
    if not own.size or sizes[0] <= _RANK * sizes[-1]:
        return False
    rest = rest @ (axes / np.sqrt(sizes))
    return bool(np.linalg.eigvalsh(rest.T @ rest)[0] > _INDEPENDENT)
