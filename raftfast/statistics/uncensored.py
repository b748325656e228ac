"""Statistics of many samples at once, all without censored trials."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np

from .._util.array_types import Floats, Ints
from .intervals import INTERVALS, PERCENTILES, Z, quantile_ranks, t_quantile

IntervalEnds = list[float | None] | None

Pick = Callable[[Ints], Floats]
"""Returns the values of ranks, from 1 for the smallest: one row of ranks per sample, or several
such tables."""

WITH_INTERVAL = ("mean", *INTERVALS)
"""The statistics with a 95 % interval, in two more columns, such as "p99.low" and "p99.high"."""

ENDS = [f"{name}.{end}" for name in WITH_INTERVAL for end in ("low", "high")]


def names(percentiles: Mapping[str, float] = PERCENTILES) -> list[str]:
    """The names of the columns of `statistics`."""
    return ["count", "mean", "sd", "min", *percentiles, "max", *ENDS]


def quantiles(sizes: Ints | int, shares: Sequence[float], pick: Pick) -> Floats:
    """The quantiles of one sample, or a row of them for each of many.

    The same as np.quantile, which imports numpy.ma: that takes a tenth of `raftfast run`.
    """
    places = np.multiply.outer(sizes - 1, shares)
    low, high = pick(np.array([np.floor(places), np.ceil(places)], dtype=np.int64) + 1)
    part, step = places - np.floor(places), high - low
    values: Floats = np.where(part >= 0.5, high - step * (1 - part), low + step * part)
    return values


def interval_ranks(sizes: Ints) -> Ints:
    """For each size of a sample, the ranks of both ends of each interval; 0 for an unknown end."""
    distinct, which = np.unique(sizes, return_inverse=True)
    return np.array([*map(_interval_ranks, distinct.tolist())])[which]


@functools.lru_cache(maxsize=1024)
def _interval_ranks(size: int) -> list[int]:
    return [end or 0 for name in INTERVALS for end in quantile_ranks(size, PERCENTILES[name])]


def statistics(
    sizes: Ints,
    means: Floats,
    sds: Floats,
    pick: Pick,
    events: Floats,
    percentiles: Mapping[str, float] = PERCENTILES,
) -> Floats:
    """One row per sample with the columns `names`; nan for what is not known.

    sizes: the numbers of values, at least 1. sds: nan for a single value. events: for each
    sample `columns.event_size`. Quantiles equal numpy's default to the last bit, and their
    intervals lie between order statistics. The interval of a mean is `_event_interval`, or
    Student's if the size of an event is nan.
    """
    distinct, which = np.unique(sizes, return_inverse=True)
    ranks = np.column_stack([np.ones_like(sizes), sizes, interval_ranks(sizes)])
    least, most, *ends = np.where(ranks > 0, pick(np.maximum(ranks, 1)), np.nan).T
    t = np.array([t_quantile(n - 1) if n > 1 else math.nan for n in distinct.tolist()])[which]
    half = t * sds / np.sqrt(sizes)
    lows, highs = means - half, means + half
    adds_up = ~np.isnan(events)
    if adds_up.any():
        lows[adds_up], highs[adds_up] = _event_interval(
            sizes[adds_up], means[adds_up], sds[adds_up], t[adds_up], events[adds_up]
        )
    between = quantiles(sizes, [*percentiles.values()], pick)
    return np.column_stack([sizes, means, sds, least, between, most, lows, highs, *ends])


def _event_interval(
    sizes: Ints, means: Floats, sds: Floats, t: Floats, events: Floats
) -> tuple[Floats, Floats]:
    """The interval of the mean of values that events add up to, such as a number of elections.

    It is the score interval of a Poisson distribution, as Wilson's is that of a share; the size of
    an event is the variance divided by the mean. If all values are 0, it is taken from `events`,
    and the upper end is Z^2 events in all trials together. Student's interval would be [0, 0] then,
    and is far too low after one or two events.
    """
    seen = means > 0
    dispersions = np.divide(sds * sds, means, out=events.copy(), where=seen)
    reach = np.where(seen, t, Z) ** 2 * dispersions / sizes
    half = np.sqrt(reach * (means + reach / 4))
    return means + reach / 2 - half, means + reach / 2 + half


def entry(row: Sequence[float], percentiles: Mapping[str, float] = PERCENTILES) -> dict[str, Any]:
    """A row of `statistics`, or `nothing`, as the entry of a metric (see `summary.summarise`)."""
    cells: dict[str, Any] = {
        name: None if math.isnan(value) else value
        for name, value in zip(names(percentiles), row, strict=True)
    }
    cells["count"] = int(row[0])
    ci95 = {n: interval(cells.pop(f"{n}.low"), cells.pop(f"{n}.high")) for n in WITH_INTERVAL}
    return {**cells, "ci95": ci95}


def interval(*ends: float | None) -> IntervalEnds:
    """Both ends as a list, or None if neither is known."""
    return None if ends == (None, None) else list(ends)


def nothing(percentiles: Mapping[str, float] = PERCENTILES) -> list[float]:
    """The row of an empty sample."""
    return [0.0, *[math.nan] * (len(names(percentiles)) - 1)]
