"""The effects of a sweep's keys, and their interactions, in a grid of numbers."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import combinations
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._util.array_types import Floats
from ..statistics.differences import ALPHA, UNKNOWN, Ends, z_of
from ..statistics.effects import (
    VALUES_MAX,
    Levels,
    are_linked,
    knots_of,
    levels_in_grid,
    levels_of_scattered,
    product_of_scattered,
)
from ..sweeps.specs.axes import Axis

_INTERACTING_MAX = 12
"""The largest number of axes that are searched for interactions. The most important ones are
taken."""

_GOOD_SHARE = 0.1
"""The good points are this share of all points, the best ones."""

_POINTS_FOR_KEY = 20  # of a random sample, at least, to find effects among its good points
ONE_VALUE = "has one value only"

Values = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Ratio:
    """How many times as large a time is with the worst value of a key as with the best value.

    ratio: the geometric mean over all points that differ in this key alone, with its interval.
    most: the largest ratio of two such points that is surely above the mean ratio, if there is one.
    """

    best: Values
    worst: Values
    ratio: float
    ci95: Ends
    most: float | None


@dataclass(frozen=True, slots=True)
class Effect:
    """How much a column differs between the worst and the best value of a key.

    best, worst: these values by key; there are several keys if they only vary together. difference:
    from best to worst, at or above 0, with its interval; None if it cannot be told from the effect
    of other keys, and then `problem` says why. relative: the effect as a ratio, if the column is a
    time. negligible: whether the effect is surely small, also among the best points.
    """

    best: Values
    worst: Values
    difference: float | None
    ci95: Ends = UNKNOWN
    problem: str = ""
    relative: Ratio | None = None
    negligible: bool = False

    @property
    def keys(self) -> list[str]:
        """The keys whose effect this is."""
        return [*self.best]


@dataclass(frozen=True, slots=True)
class Interaction:
    """How much the effect of some keys depends on the value of others.

    The effect is that from `best` to `worst`. It is `least` with the values `at_least` of the other
    keys, and `most` with `at_most`; below 0, the worst value is the better one there. ci95: the
    interval of the difference of these two effects.
    """

    best: Values
    worst: Values
    at_least: Values
    least: float
    at_most: Values
    most: float
    ci95: Ends


class EffectGrid:
    """The values of a column by position on each axis, small ones being better."""

    def __init__(self, axes: Sequence[Axis], values: Floats, errors: Floats) -> None:
        self.axes = axes
        self.values = values
        self.errors = errors
        self.levels = [levels_in_grid(values, errors, i) for i in range(len(axes))]
        scattered = [
            _Scattered(axis, levels)
            for axis, levels in zip(axes, self.levels, strict=True)
            if len(axis.keys) > 1 and levels is not None and _varies(levels)
        ]
        self.scattered = {sample.axis: sample for sample in scattered if any(sample.levels)}

    def effects(self) -> Iterator[Effect]:
        """The effect of each key, or of keys together if they cannot be told apart."""
        for i, (axis, levels) in enumerate(zip(self.axes, self.levels, strict=True)):
            if levels is None:
                yield unknown_effect(axis.keys, self._reason(i))
            elif not _varies(levels):
                yield unknown_effect(axis.keys, ONE_VALUE)
            elif axis.keys in self.scattered:
                yield from self.scattered[axis.keys].effects()
            else:
                yield _effect(levels, [axis.values(k) for k in range(len(axis))])

    @cached_property
    def is_good(self) -> NDArray[np.bool_]:
        """Where the best points are."""
        known = np.sort(self.values[np.isfinite(self.values)])
        return np.asarray(self.values <= known[int(_GOOD_SHARE * (known.size - 1))])

    def _axis_of(self, effect: Effect) -> int:
        return next(i for i, axis in enumerate(self.axes) if effect.keys[0] in axis.keys)

    def among_good(self, effect: Effect) -> float:
        """The effect of the same keys if only they change from a good point; inf if not known."""
        i = self._axis_of(effect)
        lines = self.is_good.any(axis=i, keepdims=True)
        levels = levels_in_grid(np.where(lines, self.values, np.nan), self.errors, i)
        if levels is None or not _varies(levels):
            return math.inf
        if self.axes[i].keys in self.scattered:
            return _Scattered(self.axes[i], levels).among_good(effect.keys[0])
        return levels.spread()[2]

    def largest_effect(self, effect: Effect) -> float | None:
        """The largest effect in any two points that surely exceeds the mean effect, or None."""
        i = self._axis_of(effect)
        axis = self.axes[i]
        if axis.keys in self.scattered or (levels := self.levels[i]) is None:
            return None
        ends = levels.spread()[:2]
        values, errors = (x.take(ends, axis=i).swapaxes(0, i) for x in (self.values, self.errors))
        changes, noise = np.ravel(values[1] - values[0]), np.ravel(np.hypot(*errors))
        is_above = changes - z_of(ALPHA / changes.size) * noise > (effect.difference or 0.0)
        return float(changes[is_above].max()) if is_above.any() else None

    def _reason(self, i: int) -> str:
        """Why the effect of an axis is not known: the gaps in the grid."""
        if len(self.axes[i]) > VALUES_MAX:
            return f"has more than {VALUES_MAX:,} values, too many for a grid with gaps"
        there = np.isfinite(self.values)
        for k, other in enumerate(self.axes):
            rest = tuple({*range(len(self.axes))} - {i, k})
            table = np.asarray(there.any(axis=rest))
            if k != i and not are_linked(table if i < k else table.T):
                return f"changes only together with {' and '.join(other.keys)}"
        return "changes only together with other keys"

    @cached_property
    def interactions(self) -> list[Interaction]:
        """The interactions of two keys whose intervals exclude zero, the strongest first."""
        spreads = {
            i: levels.spread()
            for i, levels in enumerate(self.levels)
            if levels is not None and _varies(levels) and self.axes[i].keys not in self.scattered
        }
        order = sorted(spreads, key=lambda i: -spreads[i][2])[:_INTERACTING_MAX]
        pairs = [*combinations(order, 2)]
        interactions = [x for sample in self.scattered.values() for x in sample.interactions()]
        for i, k in pairs:
            best, worst, *_ = spreads[i]
            values, errors = (
                [np.asarray(x.take(end, axis=i)) for end in (best, worst)]
                for x in (self.values, self.errors)
            )
            levels = levels_in_grid(values[1] - values[0], np.hypot(*errors), k - (k > i))
            if levels is None or not _varies(levels):
                continue
            least, most, _, ends = levels.spread(len(pairs))
            axis, other = self.axes[i], self.axes[k]
            interaction = Interaction(
                axis.values(best), axis.values(worst),
                other.values(least), float(levels.means[least]),
                other.values(most), float(levels.means[most]), ends,
            )  # fmt: skip
            interactions.append(interaction)
        certain = [interaction for interaction in interactions if interaction.ci95[0]]
        return sorted(certain, key=lambda interaction: interaction.least - interaction.most)


class _Scattered:
    """The keys of an axis that has several, as a random sample: each has some effect of its own.

    levels: for each key, the mean at some of its values; None if it cannot be told from the others.
    """

    def __init__(self, axis: Axis, levels: Levels) -> None:
        self.axis = axis.keys
        known = np.flatnonzero(np.isfinite(levels.means)).tolist()
        self.means, self.noise = levels.means[known], levels.noise[known]
        self.settings: list[tuple[Floats, Floats]] = []
        self.values: list[list[Values]] = []
        for key, column in zip(axis.keys, axis.columns, strict=True):
            own = [column[i] for i in known]
            if {*map(type, own)} <= {int, float}:
                numbers = np.array(own, dtype=np.float64)
                knots = knots_of(numbers, len(axis.keys))
            else:
                places = {text: i for i, text in enumerate(dict.fromkeys(map(repr, own)))}
                numbers = np.array([places[repr(value)] for value in own], dtype=np.float64)
                knots = np.arange(len(places), dtype=np.float64)
            self.settings.append((numbers, knots))
            self.values.append([{key: own[int(np.argmax(numbers == knot))]} for knot in knots])
        self.levels = levels_of_scattered(self.means, self.noise, self.settings)

    def effects(self) -> Iterator[Effect]:
        """The effect of each key."""
        for key, levels, values in zip(self.axis, self.levels, self.values, strict=True):
            if levels is None:
                yield unknown_effect([key], "cannot be told from keys that vary with it")
            else:
                yield _effect(levels, values)

    def among_good(self, key: str) -> float:
        """The effect of a key in the points to which the other keys add least; inf if not known."""
        own = self.axis.index(key)
        others = np.zeros(self.means.size)
        for i, levels in enumerate(self.levels):
            if i != own and levels is not None:
                others += np.interp(*self.settings[i], levels.means)
        count = max(self.means.size // 4, _POINTS_FOR_KEY * len(self.axis))
        good = np.argsort(others, kind="stable")[:count]
        settings = [(x[good], knots_of(x[good], len(self.axis))) for x, _ in self.settings]
        levels = levels_of_scattered(self.means[good], self.noise[good], settings)[own]
        return math.inf if levels is None else levels.spread()[2]

    def interactions(self) -> Iterator[Interaction]:
        """Return the interaction of each pair of keys, assuming that one key's effect changes
        linearly with the other key."""
        known = {i: levels for i, levels in enumerate(self.levels) if levels is not None}
        spreads = {i: levels.spread() for i, levels in known.items()}
        order = sorted(spreads, key=lambda i: -spreads[i][2])[:_INTERACTING_MAX]
        pairs = [*combinations(order, 2)]
        z = z_of(ALPHA / max(1, len(pairs)))
        mean = float(self.means.mean())
        at_knots = {i: levels.means - mean for i, levels in known.items()}
        parts = {i: np.interp(*self.settings[i], at_knots[i]) for i in order}
        for i, k in pairs:
            factor, error = product_of_scattered(self.means, self.settings, (parts[i], parts[k]))
            (best, worst, effect, _), (low, high, other, _) = spreads[i], spreads[k]
            change = abs(factor) * effect * other
            # Four values make the difference of two effects.
            margin = z * float(np.hypot(error * effect * other, 2 * self.noise.mean()))
            ends = (max(0.0, change - margin), change + margin)
            least, most = (low, high) if factor > 0 else (high, low)
            at = [effect * (1 + factor * float(at_knots[k][end])) for end in (least, most)]
            yield Interaction(
                self.values[i][best], self.values[i][worst],
                self.values[k][least], at[0], self.values[k][most], at[1],
                ends if np.isfinite(margin) else UNKNOWN,
            )  # fmt: skip


def _varies(levels: Levels) -> bool:
    return int(np.isfinite(levels.means).sum()) > 1


def unknown_effect(keys: Sequence[str], problem: str) -> Effect:
    """Return the effect of keys that cannot be found, with the reason."""
    nothing = dict.fromkeys(keys)
    return Effect(nothing, nothing, None, problem=problem)


def _effect(levels: Levels, values: Sequence[Values]) -> Effect:
    best, worst, difference, ends = levels.spread()
    return Effect(values[best], values[worst], difference, ends)
