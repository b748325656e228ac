"""Turns a metric's estimates into trend points, and filters the steps between them."""

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.intervals import Z
from .result import HistoryPoint, HistoryStep


class TrendPoints(NamedTuple):
    """All points of a trend, the points with a value, and the points with only a lower bound."""

    every: list[HistoryPoint]
    known: list[HistoryPoint]
    bounds: list[HistoryPoint]


def build_points(estimates: Mapping[int, Estimate]) -> TrendPoints:
    known = []
    bounds = []
    for version, estimate in estimates.items():
        if estimate.value is not None:
            known.append(HistoryPoint(version, estimate.value, estimate.ends))
        if estimate.at_least is not None:
            bounds.append(HistoryPoint(version, estimate.at_least, estimate.ends))
    return TrendPoints(sorted(known + bounds), known, bounds)


def proven_steps(
    steps: Sequence[HistoryStep], points: Sequence[HistoryPoint], bounds: Sequence[HistoryPoint]
) -> list[HistoryStep]:
    """Drop the steps whose lower level is only a bound, and so might equal the higher level."""
    around = {after.version: (before, after) for before, after in pairwise(points)}

    def is_proven(step: HistoryStep) -> bool:
        lower, higher = sorted(around[step.version], key=lambda point: point.value)
        return lower not in bounds or (lower.ends[1] or math.inf) < higher.value

    return [step for step in steps if is_proven(step)]


def implied_variances(points: Sequence[HistoryPoint]) -> Floats:
    """Return the variance that each point's interval implies.

    A point without an interval gets a huge variance, so that it cannot cause a step.
    """
    half_widths = []
    for point in points:
        distances = [abs(end - point.value) for end in point.ends if end is not None]
        half_widths.append(max(distances, default=math.nan))
    unknown = 1e3 * max(abs(point.value) for point in points)
    return (np.nan_to_num(half_widths, nan=unknown) / Z) ** 2


def differ_by(before: HistoryPoint, after: HistoryPoint, score: float) -> bool:
    """Return whether two values differ by more than `score` standard errors."""
    standard_error = math.sqrt(implied_variances([before, after]).sum())
    return abs(after.value - before.value) > score * standard_error
