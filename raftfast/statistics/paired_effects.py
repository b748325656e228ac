"""Estimates how much of an effect's variance remains if the points share their random numbers.

To first order, the error of a statistic is the mean of one *score* per trial, times a constant. The
errors of two points are therefore correlated in the same way as their scores.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats
from .columns import COLUMNS, TIMES, Columns
from .metric import RATE, Metric
from .summary import RATES

_CARRIERS_MIN = 3
"""If fewer trials account for the variance of the differences, its estimate is unreliable."""
_JUMP_MIN = 2.0  # A strategy may wait for longer than the scenario's timeout.


class Scores(NamedTuple):
    """Scores with mean 0 and variance 1. A rare event, such as a split vote, may add `jump`."""

    values: Floats
    jump: float


Side = tuple[float, Scores | None]
"""The weighted standard error of a point, and its scores if they are known."""


def scored_column(metric: Metric) -> str | None:
    """Return the measurement from which a metric's scores come, or None if it has no scores."""
    if metric.name == "rate.availability":
        return "unavailable_ms"
    if metric.column == RATE:
        if metric.statistic not in RATES:
            return None
        column, _ = RATES[metric.statistic]
        return column
    if metric.column not in COLUMNS:
        return None
    # The percentiles of counts move in steps, which scores do not describe.
    is_smooth = metric.statistic == "mean" or (metric.is_time and metric.quantile)
    return metric.column if is_smooth or metric.is_share else None


def trial_scores(metric: Metric, trials: Columns, timeout_ms: float) -> Scores | None:
    """Return the scores of the trials, or None if values are censored or constant."""
    column = scored_column(metric) or ""
    values = trials[column]
    if np.isnan(values).any():
        return None
    if metric.column != RATE and trials.total("censored"):
        return None
    threshold = metric.over_ms
    if metric.statistic in RATES:
        _, threshold = RATES[metric.statistic]
    if metric.quantile:
        threshold = float(np.quantile(values, metric.quantile))
    if threshold is not None:
        values = (values > threshold).astype(np.float64)
    span = float(np.ptp(values))
    if not span:
        return None
    is_time = column in TIMES and threshold is None
    jump = timeout_ms if is_time else span
    sd = float(values.std())
    return Scores((values - values.mean()) / sd, max(jump / sd, _JUMP_MIN))


def remaining_variance(pairs: Sequence[tuple[Side, Side]]) -> float:
    """Return the variance of the pairs' summed differences, relative to the unpaired variance.

    The result is 1 if a few trials dominate the differences. A sample may also miss such trials
    altogether, so one more trial is assumed to differ by a `jump`.
    """
    parts = []
    unseen = 0.0
    unpaired = 0.0
    for (error, scores), (other_error, other_scores) in pairs:
        if scores is None or other_scores is None:
            unpaired += math.hypot(error, other_error)
        else:
            parts.append(error * scores.values - other_error * other_scores.values)
            unseen += max(error * scores.jump, other_error * other_scores.jump)
    squares = np.sum(parts, axis=0) ** 2
    # This is Kish's effective sample size, with the squared differences as weights.
    if squares.sum() ** 2 <= _CARRIERS_MIN * np.sum(squares**2):
        return 1.0
    error = math.sqrt((squares.sum() + unseen**2) / squares.size) + unpaired
    first_error = sum(first[0] for first, _ in pairs)
    second_error = sum(second[0] for _, second in pairs)
    before = math.hypot(first_error, second_error)
    return min(1.0, error / before) ** 2
