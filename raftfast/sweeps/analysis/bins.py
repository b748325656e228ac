"""Puts the values of a sampled key into bins with round edges, so that it behaves like an axis."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..._util.array_types import Floats
from ..conditions import order
from ..specs.axes import comparable

_DISTINCT_MAX = 20
_LOG_RATIO = 5
_LOG_STEPS = ((1, 1.25, 1.6, 2, 2.5, 3, 4, 5, 6, 8), (1, 1.5, 2, 3, 5, 7), (1, 2, 5), (1, 3), (1,))
_LOOKED_AT = 400


class Span(NamedTuple):
    """A range of a key's values."""

    low: float
    high: float


def is_sampled(values: Sequence[Any]) -> bool:
    """Return whether a key has many numbers in no order. Those of a grid's axis rise or repeat."""
    first = values[:_LOOKED_AT]
    if not all(type(x) in (int, float) for x in first):
        return False
    steps = np.diff([*dict.fromkeys(first)])
    return steps.size >= _DISTINCT_MAX and min((steps > 0).mean(), (steps < 0).mean()) > 0.2


def is_logarithmic(values: Floats) -> bool:
    """Return whether the numbers are spread more evenly on a logarithmic axis."""
    if not values.size or not 0 < _LOG_RATIO * values.min() < values.max():
        return False
    low, high, median = np.quantile(values, (0, 1, 0.5))
    return bool(median**2 < math.sqrt(low * high) * (low + high) / 2)


@dataclass(frozen=True)
class Bins:
    """The bins of a key.

    Attributes:
        values: A `Span` for each bin in ascending order, or the key's values if there are few.
        index: The bin of each point.
    """

    values: Sequence[Any]
    index: NDArray[np.intp]

    @classmethod
    def of(cls, values: Sequence[Any], most: int = 9) -> Bins:
        """Return at most `most` bins for a key that `is_sampled`, and otherwise one for each
        value."""
        if is_sampled(values):
            numbers = np.array(values, dtype=np.float64)  # A [[point]] may lack the key.
            edges = _edges(numbers[~np.isnan(numbers)], most)
            spans: list[Any] = [Span(*pair) for pair in pairwise(edges)]
            index = np.searchsorted(edges[1:-1], numbers, side="right")
            index[np.isnan(numbers)] = len(spans)
            return cls([*spans, None][: index.max() + 1], index)
        are_numbers = {*map(type, values)} <= {int, float}
        names = [*map(cache(comparable) if are_numbers else comparable, values)]
        distinct = dict(zip(names, values, strict=True))
        places = {x: i for i, x in enumerate(sorted(distinct, key=lambda x: order(distinct[x])))}
        return cls([distinct[x] for x in places], np.array([places[x] for x in names], np.intp))


def _edges(numbers: Floats, most: int) -> list[float]:
    low, high = float(numbers.min()), float(numbers.max())
    # A bin that the sample barely touches would have few points, and an edge that nobody tried.
    first, last = np.quantile(numbers, (0.2 / most, 1 - 0.2 / most))
    if is_logarithmic(numbers):
        decades = range(math.floor(math.log10(low)), math.ceil(math.log10(high)))
        choices = [[x * 10.0**k for k in decades for x in steps] for steps in _LOG_STEPS]
    else:
        unit = 10.0 ** math.floor(math.log10((high - low) / most))
        steps = (unit * x for x in (1, 2, 2.5, 5, 10))
        choices = [[k * x for k in range(int(low // x), int(high // x) + 1)] for x in steps]
    inner = [[float(f"{x:.12g}") for x in edges if first < x < last] for edges in choices]
    chosen = next((x for x in inner if len(x) < most), inner[-1])
    ends = [low, *chosen, high]
    return [_near(low, ends[1] - low), *chosen, _near(high, high - ends[-2])]


def _near(value: float, width: float) -> float:
    """Return the roundest number within a tenth of `width`."""
    rounded = (0.0, *(float(f"{value:.{digits}g}") for digits in range(1, 18)))
    return next(x for x in rounded if abs(x - value) <= width / 10)
