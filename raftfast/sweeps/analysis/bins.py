"""Puts the values of a sampled key into bins with round edges, so that it behaves like an axis."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.sweeps.filters import order
from raftfast.sweeps.specs.axes import are_numbers, comparable, round_to_12_digits

_DISTINCT_MAX = 20
_LOG_RATIO = 5
_LOG_STEPS = ((1, 1.25, 1.6, 2, 2.5, 3, 4, 5, 6, 8), (1, 1.5, 2, 3, 5, 7), (1, 2, 5), (1, 3), (1,))
_EXAMINED_MAX = 400


class Span(NamedTuple):
    """A range of a key's values."""

    low: float
    high: float


def is_sampled(values: Sequence[Any]) -> bool:
    """Return whether a key has many numbers in random order. Values in a grid rise or repeat."""
    first = values[:_EXAMINED_MAX]
    if not are_numbers(first):
        return False
    steps = np.diff(list(dict.fromkeys(first)))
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
    index: Ints

    @classmethod
    def of(cls, values: Sequence[Any], bins_max: int = 9) -> Bins:
        """Return up to `bins_max` bins for a sampled key, and otherwise one bin for each value."""
        if is_sampled(values):
            numbers = np.array(values, dtype=np.float64)  # A [[point]] may lack the key.
            edges = _edges(numbers[~np.isnan(numbers)], bins_max)
            spans: list[Any] = [Span(*pair) for pair in pairwise(edges)]
            index = np.searchsorted(edges[1:-1], numbers, side="right")
            index[np.isnan(numbers)] = len(spans)
            return cls([*spans, None][: index.max() + 1], index)
        normalise = cache(comparable) if are_numbers(values) else comparable
        names = list(map(normalise, values))
        distinct = dict(zip(names, values, strict=True))
        in_order = sorted(distinct, key=lambda name: order(distinct[name]))
        places = {name: place for place, name in enumerate(in_order)}
        index = np.array([places[name] for name in names], np.intp)
        return cls([distinct[name] for name in in_order], index)


def _edges(numbers: Floats, bins_max: int) -> list[float]:
    low, high = float(numbers.min()), float(numbers.max())
    # A bin that the sample barely touches would have few points, and an edge that nobody tried.
    first, last = np.quantile(numbers, (0.2 / bins_max, 1 - 0.2 / bins_max))
    choices = (
        _log_edges(low, high) if is_logarithmic(numbers) else _linear_edges(low, high, bins_max)
    )
    # Take the finest choice with few enough bins, or else the coarsest choice.
    for edges in choices:
        chosen = [round_to_12_digits(edge) for edge in edges if first < edge < last]
        if len(chosen) < bins_max:
            break
    all_edges = [low, *chosen, high]
    return [
        _roundest_near(low, all_edges[1] - low),
        *chosen,
        _roundest_near(high, high - all_edges[-2]),
    ]


def _log_edges(low: float, high: float) -> Iterator[list[float]]:
    """Yield several choices of round edges for a logarithmic axis, the finest first."""
    decades = range(math.floor(math.log10(low)), math.ceil(math.log10(high)))
    for steps in _LOG_STEPS:
        yield [step * 10.0**decade for decade in decades for step in steps]


def _linear_edges(low: float, high: float, bins_max: int) -> Iterator[list[float]]:
    """Yield several choices of round edges at equal distances, the finest first."""
    unit = 10.0 ** math.floor(math.log10((high - low) / bins_max))
    for factor in (1, 2, 2.5, 5, 10):
        width = unit * factor
        yield [k * width for k in range(int(low // width), int(high // width) + 1)]


def _roundest_near(value: float, width: float) -> float:
    """Return the roundest number within a tenth of `width`."""
    rounded = (0.0, *(float(f"{value:.{digits}g}") for digits in range(1, 18)))
    return next(number for number in rounded if abs(number - value) <= width / 10)
