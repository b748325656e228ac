"""Estimates a metric of a single run, for thresholds that need no baseline."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from ..comparisons.sides import SideColumn, Trials, TwoSides
from ..statistics.columns import TIMES
from ..statistics.differences import UNKNOWN, Ends
from ..statistics.means import restricted_mean_difference
from ..statistics.metric import Metric
from ..statistics.quantiles import Sample
from ..statistics.summary import summarise
from .thresholds import ALONE


class MetricEstimate(NamedTuple):
    """A metric's value and its 95 % interval. Unknown numbers are None.

    `exact` is True for a statistic that describes only these trials and has no interval, such as
    the maximum.
    """

    value: float | None
    ends: Ends
    exact: bool = False


NOTHING = MetricEstimate(None, UNKNOWN)


def estimate(metric: str, trials: Trials, summary: Mapping[str, Any]) -> MetricEstimate:
    """Estimate a metric from a set of trials and their `Result.summary`.

    Censored trials are treated as in `metric_rows.find`: a missing time counts as longer than the
    limit. If any trial is censored, the mean is the restricted mean, and a quantile may have only a
    lower bound.
    """
    column, statistic = Metric.of(metric).column, Metric.of(metric).statistic
    if column == "rate":
        rate = summary["rates"].get(statistic)
        return NOTHING if rate is None else MetricEstimate(rate["value"], tuple(rate["ci95"]))
    if statistic in ALONE:
        value = summary["metrics"][column][statistic]
        return MetricEstimate(value, (value, value), exact=True)
    if column in TIMES:
        time = TwoSides(trials, trials, paired=False).column(0, column)
    else:
        values = trials.samples[column]
        time = SideColumn(values, limited=bool(np.isnan(values).any()))
    horizon_ms = trials.stop.horizon_ms
    if share := Metric.of(metric).quantile:
        limit = horizon_ms if time.limited and time.watched else math.inf
        sample = Sample.of(time.values, limit)
        return MetricEstimate(sample.quantile(share), sample.interval(share))
    if not time.limited:
        entry = summary["metrics"][column]
        if entry["mean"] is None:
            entry = summarise(time.values)
        low, high = entry["ci95"]["mean"] or UNKNOWN
        return MetricEstimate(entry["mean"], (low, high))
    if not time.watched or time.values.size < 2:
        return NOTHING
    # Get the interval of the mean by comparing the values with a sample of zeros.
    zeros = np.zeros(time.values.size)
    difference = restricted_mean_difference(zeros, time.values, horizon_ms, paired=False)
    return MetricEstimate(difference.value, difference.ci95)
