"""Estimates how a metric depends on each of several keys, from one value per combination.

The points of a sweep usually share their random numbers, so many points may err in the same
direction. To avoid underestimating the standard error, this module does not assume that averaging
over points reduces it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from raftfast._util.type_aliases import Floats
from .differences import ALPHA, UNKNOWN, Ends, critical_z

VALUES_MAX = 1000
"""The maximum number of values that a key may take in a grid with gaps. With more values,
estimating the effect of the key would take too long."""

_RANK_TOLERANCE = 1e-9
_KNOTS_MAX = 5
_POINTS_PER_KNOT = 4
_INDEPENDENT = 0.05
"""The minimum fraction of a key's variance that the other keys must leave unexplained."""


class Spread(NamedTuple):
    """The indices of the lowest and the highest level, their difference, and its interval."""

    lowest: int
    highest: int
    difference: float
    ends: Ends


@dataclass(frozen=True, slots=True)
class Levels:
    """The level of a metric at each value of one key, all else being equal.

    Attributes:
        means: The level at each value of the key, or nan if it is unknown.
        noise: The standard error of each level.
        detours: For each pair of levels, a factor for the variance of their difference. The factor
            exceeds 1 if the two can only be compared indirectly. None if the grid has no gaps.
        model: The covariance of the additional errors of a fitted model, or None without a model.
        paired: For the pairs of levels whose trials were paired, the fraction of the variance of
            their difference that remains.
    """

    means: Floats
    noise: Floats
    detours: Floats | None = None
    model: Floats | None = None
    paired: Mapping[tuple[int, int], float] = field(default_factory=dict)

    def spread(self, tests: int = 1) -> Spread:
        """Return the indices of the lowest and highest levels, their difference, and its interval.

        The interval is valid for the largest true difference, even though the two levels were
        chosen from the data. `tests` is the number of spreads whose intervals must hold
        simultaneously. The ends of the interval are None if the noise is unknown. Raises ValueError
        if no level is known.
        """
        known_levels = np.flatnonzero(np.isfinite(self.means))
        low = int(known_levels[np.argmin(self.means[known_levels])])
        # Break ties in favour of the last value: values usually ascend, and all levels beyond a
        # limit are equal.
        last_first = known_levels[::-1]
        high = int(last_first[np.argmax(self.means[last_first])])
        difference = float(self.means[high] - self.means[low])
        pairs = max(1, known_levels.size * (known_levels.size - 1) // 2)
        z = critical_z(ALPHA / (tests * pairs))
        above = self.means[known_levels] - self.means[low] + z * self._errors(low)[known_levels]
        below = self.means[high] - self.means[known_levels] + z * self._errors(high)[known_levels]
        lower = difference - z * self._errors(low)[high]
        upper = max(above.max(), below.max())
        if not np.isfinite([lower, upper]).all():
            return Spread(low, high, difference, UNKNOWN)
        return Spread(low, high, difference, (max(0.0, float(lower)), float(upper)))

    def _errors(self, i: int) -> Floats:
        variances = self.noise**2 + self.noise[i] ** 2
        if self.detours is not None:
            variances = variances * self.detours[i]
        for pair, fraction in self.paired.items():
            if i in pair:
                variances[list(pair)] *= fraction
        if self.model is not None:
            model_variances = self.model.diagonal()
            variances = variances + model_variances + model_variances[i] - 2 * self.model[i]
        return np.asarray(np.sqrt(variances))


def levels_in_grid(values: Floats, errors: Floats, axis: int) -> Levels | None:
    """Return the mean of a grid at each position of one axis, averaged over the other axes.

    Two values are compared only if they differ in this axis alone, so gaps (nan) do not confound
    the keys. With gaps, the result is None if they separate some positions entirely, or if the
    axis has more than VALUES_MAX positions.
    """
    rows = np.moveaxis(values, axis, 0).reshape(values.shape[axis], -1)
    noise = np.moveaxis(errors, axis, 0).reshape(errors.shape[axis], -1)
    is_known = np.isfinite(rows)
    has_value = is_known.any(axis=1)
    means = np.full(len(rows), np.nan)
    mean_noise = means.copy()
    if not has_value.any():
        return Levels(means, mean_noise)
    full = np.ix_(has_value, is_known.any(axis=0))
    rows = rows[full]
    noise = noise[full]
    is_known = is_known[full]
    mean_noise[has_value] = np.where(is_known, noise, 0).sum(axis=1) / is_known.sum(axis=1)
    if is_known.all():
        means[has_value] = rows.mean(axis=1)
        return Levels(means, mean_noise)
    laplacian = _laplacian(is_known)
    if laplacian is None:
        return None
    filled = np.where(is_known, rows, 0.0)
    common = filled.sum(axis=0) / np.maximum(1, is_known.sum(axis=0))
    # The solution is determined only up to a constant. Choose the constant that preserves the mean
    # of all values.
    inverse = np.linalg.inv(laplacian + 1 / len(rows))
    offsets = inverse @ (filled - is_known * common).sum(axis=1)
    counts = is_known.sum(axis=1)
    means[has_value] = offsets + (filled.sum() - offsets @ counts) / counts.sum()
    # Compute the variance of the difference between each pair of levels, relative to the variance
    # of a single value.
    variances = np.add.outer(inverse.diagonal(), inverse.diagonal()) - 2 * inverse
    detours = np.ones((means.size, means.size))
    detours[np.ix_(has_value, has_value)] = np.maximum(1.0, counts.mean() * variances / 2)
    return Levels(means, mean_noise, detours)


def are_linked(is_known: NDArray[np.bool_]) -> bool:
    """Return whether all non-empty rows are connected by shared columns, directly or not."""
    return _laplacian(is_known[is_known.any(axis=1)]) is not None


def _laplacian(is_known: NDArray[np.bool_]) -> Floats | None:
    """Return the Laplacian matrix of the graph that links rows with a shared column.

    Return None if the graph is not connected, or if there are more than VALUES_MAX rows.
    """
    if len(is_known) > VALUES_MAX:
        return None
    links = is_known.astype(np.float64)
    laplacian = np.diag(links.sum(axis=1)) - links / np.maximum(1, links.sum(axis=0)) @ links.T
    if len(is_known) > 1 and np.linalg.eigvalsh(laplacian)[1] < _RANK_TOLERANCE * len(is_known):
        return None
    return np.asarray(laplacian)


def choose_knots(numbers: Floats, key_count: int) -> Floats:
    """Return the values of a sampled key at which `levels_of_scattered` estimates the mean.

    If the key has too many distinct values for the number of points, only some are returned.
    """
    distinct = np.unique(numbers)
    knots_max = min(_KNOTS_MAX, max(2, numbers.size // (_POINTS_PER_KNOT * key_count)))
    if distinct.size <= knots_max:
        return distinct
    return np.unique(np.quantile(numbers, np.linspace(0, 1, knots_max), method="nearest"))


def levels_of_scattered(
    values: Floats, errors: Floats, keys: Sequence[tuple[Floats, Floats]]
) -> list[Levels | None]:
    """Return the mean at each key's knots, for random points where several keys vary.

    Each key is a pair of its values and its knots. The effects are assumed to add up, and to be
    linear between knots. The residuals widen the intervals. An entry is None if the other keys
    determine that key, or if there are too few points.
    """
    bases, design = _design(keys)
    if values.size < 2 * design.shape[1]:
        return [None] * len(bases)
    inverse = np.linalg.pinv(design)
    coefficients = inverse @ values
    leverage = np.einsum("ij,ji->i", design, inverse)
    # Scale up the residuals of high-leverage points, which pull the fit towards themselves.
    residuals = (values - design @ coefficients) / np.maximum(1 - leverage, 1e-3)
    covariance = (inverse * residuals**2) @ inverse.T
    all_levels: list[Levels | None] = []
    end = 1
    for basis in bases:
        key_columns = np.arange(end, end + basis.shape[1] - 1)
        end += key_columns.size
        if not _is_independent(design, key_columns):
            all_levels.append(None)
            continue
        means = np.append(0.0, coefficients[key_columns])
        means += values.mean() - (basis @ means).mean()
        model = np.zeros((means.size, means.size))
        model[1:, 1:] = covariance[np.ix_(key_columns, key_columns)]
        all_levels.append(Levels(means, errors @ basis / basis.sum(axis=0), model=model))
    return all_levels


def product_of_scattered(
    values: Floats, keys: Sequence[tuple[Floats, Floats]], parts: tuple[Floats, Floats]
) -> tuple[float, float]:
    """Estimate the interaction of two keys, beyond what `levels_of_scattered` explains.

    `parts` holds the effects of the two keys at each point. Return the regression coefficient
    of the product of these effects, and its standard error.
    """
    _, design = _design(keys)
    inverse = np.linalg.pinv(design)
    product = parts[0] * parts[1]
    # Remove the additive effects from the product and from the values.
    product_residuals = product - design @ (inverse @ product)
    residuals = values - design @ (inverse @ values)
    size = float(product_residuals @ product_residuals)
    if size <= _RANK_TOLERANCE * float(product @ product):
        return 0.0, np.inf
    factor = float(product_residuals @ residuals) / size
    correction = values.size / (values.size - design.shape[1])  # for the fitted coefficients
    squares = np.sum((product_residuals * (residuals - factor * product_residuals)) ** 2)
    return factor, float(np.sqrt(correction * squares)) / size


def _design(keys: Sequence[tuple[Floats, Floats]]) -> tuple[list[Floats], Floats]:
    """Return the weight of each key's knots at each point, and the design matrix."""
    bases = []
    for numbers, knots in keys:
        weights = [np.interp(numbers, knots, unit) for unit in np.eye(knots.size)]
        bases.append(np.column_stack(weights))
    ones = np.ones(len(bases[0]))
    return bases, np.column_stack([ones, *(basis[:, 1:] for basis in bases)])


def _is_independent(design: Floats, columns: NDArray[np.intp]) -> bool:
    """Return whether the columns listed in `columns` are sufficiently independent of the others.

    Every linear combination of these columns must have enough variance that the others cannot
    explain.
    """
    others = np.delete(design, columns, axis=1)
    centred = design[:, columns] - design[:, columns].mean(axis=0)
    rest = centred - others @ np.linalg.lstsq(others, centred)[0]
    # Change to coordinates in which the columns in `columns` are uncorrelated.
    sizes, axes = np.linalg.eigh(centred.T @ centred)
    if not columns.size or sizes[0] <= _RANK_TOLERANCE * sizes[-1]:
        return False
    rest = rest @ (axes / np.sqrt(sizes))
    return bool(np.linalg.eigvalsh(rest.T @ rest)[0] > _INDEPENDENT)
