"""Computes the statistics of many samples at once, when no sample has censored trials.

Student's t interval is too narrow for rare events. If one event is expected in the whole run, it
misses the true mean in 37 % of runs, whereas the score interval misses it in 8 %.
"""

import functools
import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from .intervals import INTERVALS, PERCENTILES, Z, quantile_ranks, t_quantile

IntervalEnds = list[float | None] | None

Pick = Callable[[Ints], Floats]
"""A function that returns the values at given ranks, where the smallest value has rank 1. It takes
a table with one row of ranks per sample, or a stack of such tables."""

WITH_INTERVAL = ("mean", *INTERVALS)
"""The statistics that have a 95 % interval. Each interval takes two more columns, such as "p99.low"
and "p99.high"."""

ENDS = [f"{name}.{end}" for name in WITH_INTERVAL for end in ("low", "high")]


def names(percentiles: Mapping[str, float] = PERCENTILES) -> list[str]:
    return ["count", "mean", "sd", "min", *percentiles, "max", *ENDS]


def quantiles(sizes: Ints | int, shares: Sequence[float], pick: Pick) -> Floats:
    """Return the quantiles of one sample, or one row of quantiles for each of many samples.

    The results match those of np.quantile. That function is avoided because it imports numpy.ma,
    which would account for a tenth of the time that `raftfast run` takes.
    """
    places = np.multiply.outer(sizes - 1, shares)
    low, high = pick(np.array([np.floor(places), np.ceil(places)], dtype=np.int64) + 1)
    part = places - np.floor(places)
    step = high - low
    values: Floats = np.where(part >= 0.5, high - step * (1 - part), low + step * part)
    return values


def interval_ranks(sizes: Ints) -> Ints:
    """Return, for each sample size, the ranks of both ends of every interval, or 0 if unknown."""
    distinct, which = np.unique(sizes, return_inverse=True)
    ranks = [_interval_ranks(size) for size in distinct.tolist()]
    return np.array(ranks)[which]


@functools.lru_cache(maxsize=1024)
def _interval_ranks(size: int) -> list[int]:
    ranks = []
    for name in INTERVALS:
        low, high = quantile_ranks(size, PERCENTILES[name])
        ranks += [low or 0, high or 0]
    return ranks


def statistics(
    sizes: Ints,
    means: Floats,
    sds: Floats,
    pick: Pick,
    events: Floats,
    percentiles: Mapping[str, float] = PERCENTILES,
) -> Floats:
    """Return one row per sample, with the columns listed by `names` and nan for unknown values.

    Quantiles match numpy's default method bit for bit, and the ends of their intervals are order
    statistics. The interval of a mean comes from `_event_interval`, or from Student's t if the
    sample's `columns.event_size` is nan.
    """
    distinct, which = np.unique(sizes, return_inverse=True)
    ranks = np.column_stack([np.ones_like(sizes), sizes, interval_ranks(sizes)])
    minimums, maximums, *ends = np.where(ranks > 0, pick(np.maximum(ranks, 1)), np.nan).T
    t_by_size = [t_quantile(size - 1) if size > 1 else math.nan for size in distinct.tolist()]
    t = np.array(t_by_size)[which]
    half = t * sds / np.sqrt(sizes)
    lows, highs = means - half, means + half
    lows = np.where(minimums < 0, lows, np.maximum(lows, 0.0))  # No count or time is negative.
    adds_up = ~np.isnan(events)
    if adds_up.any():
        lows[adds_up], highs[adds_up] = _event_interval(
            sizes[adds_up], means[adds_up], sds[adds_up], t[adds_up], events[adds_up]
        )
    between = quantiles(sizes, list(percentiles.values()), pick)
    return np.column_stack([sizes, means, sds, minimums, between, maximums, lows, highs, *ends])


def _event_interval(
    sizes: Ints, means: Floats, sds: Floats, t: Floats, events: Floats
) -> tuple[Floats, Floats]:
    """Return the interval for the mean of values that are sums of events, such as election counts.

    This is the score interval of a Poisson distribution, analogous to Wilson's interval for a
    proportion. The size of one event is estimated as the variance divided by the mean. If all
    values are 0, the size is taken from `events`, and the upper end corresponds to Z^2 events in
    all trials together. Student's interval would be [0, 0] in that case, and is far too low after
    only one or two events.
    """
    seen = means > 0
    dispersions = np.divide(sds * sds, means, out=events.copy(), where=seen)
    reach = np.where(seen, t, Z) ** 2 * dispersions / sizes
    half = np.sqrt(reach * (means + reach / 4))
    return means + reach / 2 - half, means + reach / 2 + half


def entry(row: Sequence[float], percentiles: Mapping[str, float] = PERCENTILES) -> dict[str, Any]:
    """Convert a row from `statistics` or `nothing` to an entry as in `Observed.entry`."""
    cells: dict[str, Any] = {
        name: None if math.isnan(value) else value
        for name, value in zip(names(percentiles), row, strict=True)
    }
    cells["count"] = int(row[0])
    ci95 = {
        name: interval(cells.pop(f"{name}.low"), cells.pop(f"{name}.high"))
        for name in WITH_INTERVAL
    }
    return {**cells, "ci95": ci95}


def interval(*ends: float | None) -> IntervalEnds:
    """Return both ends as a list, or None if neither is known."""
    return None if ends == (None, None) else list(ends)


def empty_statistics(percentiles: Mapping[str, float] = PERCENTILES) -> list[float]:
    """Return the row of statistics for an empty sample."""
    return [0.0] + [math.nan] * (len(names(percentiles)) - 1)
