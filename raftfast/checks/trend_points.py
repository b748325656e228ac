"""Turns the estimates of a metric into the points of a trend, and judges the steps between them."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise

import numpy as np

from .._util.array_types import Floats
from ..statistics.estimate import Estimate
from ..statistics.intervals import Z
from .history import HistoryPoint, HistoryStep


def points_of(
    estimates: Mapping[int, Estimate],
) -> tuple[list[HistoryPoint], list[HistoryPoint], list[HistoryPoint]]:
    """Return all points, then those with a value, and then those with only a lower bound."""
    known = [HistoryPoint(i, x.value, x.ends) for i, x in estimates.items() if x.value is not None]
    bounds = [
        HistoryPoint(i, x.at_least, x.ends) for i, x in estimates.items() if x.at_least is not None
    ]
    return sorted(known + bounds), known, bounds


def proven_steps(
    steps: Sequence[HistoryStep], points: Sequence[HistoryPoint], bounds: Sequence[HistoryPoint]
) -> list[HistoryStep]:
    """Leave out the steps whose lower level is only a bound, and so may be the higher level."""
    around = {after.version: (before, after) for before, after in pairwise(points)}

    def is_proven(step: HistoryStep) -> bool:
        lower, higher = sorted(around[step.version], key=lambda point: point.value)
        return lower not in bounds or (lower.ends[1] or math.inf) < higher.value

    return [*filter(is_proven, steps)]


def variances_of(points: Sequence[HistoryPoint]) -> Floats:
    """Return the variance that each point's interval implies.

    A point without an interval gets a huge variance, so that it cannot cause a step.
    """
    reaches = [
        max((abs(end - point.value) for end in point.ends if end is not None), default=math.nan)
        for point in points
    ]
    unknown = 1e3 * max(abs(point.value) for point in points)
    return (np.nan_to_num(reaches, nan=unknown) / Z) ** 2
