"""A slow, simple summary of a run from whole columns, as a reference for the fast summaries."""

import math
from typing import NamedTuple

import numpy as np

from raftfast.comparisons.sides import Trials
from raftfast.statistics.columns import event_size
from raftfast.statistics.observed import observed
from raftfast.statistics.rates import Tally, rate_entry
from raftfast.statistics.summary import METRICS, RATES


class TimeLimit(NamedTuple):
    """A `StopRule` for tests that know only the time limit."""

    horizon_ms: float
    on: str = "leader"
    stable_ms: float = 0.0


def summarise(values, ended=None, *, limit=math.nan, event=math.nan):
    """Return a metric's entry. A trial that has not ended has a lower bound, or else the limit."""
    values = np.asarray(values, dtype=np.float64)
    if ended is None:
        return observed(values, event=event).entry()
    return observed(np.where(~ended & np.isnan(values), limit, values), ~ended, event).entry()


def plain_summary(columns, *, limit_ms=None, outage_ms=None, stop=None):
    """Return the "metrics" and the "rates" of `run --format json`, given `Result.samples`."""
    stop = stop or TimeLimit(limit_ms, "leader" if outage_ms is None else "duration")
    metrics = {}
    for name in METRICS:
        column = Trials(columns, stop).column(name)
        metrics[name] = summarise(
            column.values, ~column.is_bound, event=event_size(name, outage_ms)
        )
        if columns["censored"].any():
            metrics[name].setdefault("restricted_mean", metrics[name]["mean"])
    return metrics, {name: plain_rate(name, columns, stop) for name in RATES}


def plain_rate(name, columns, stop):
    column, most = RATES[name]
    is_hit = columns[column] > most
    is_open = (columns["censored"] > 0) & (stop.on != "duration") & (name != "censored")
    could_miss, could_hit = 0, np.sum(is_open & ~is_hit)
    if name == "split_first_term":
        could_miss = min(np.sum(is_open & is_hit), np.sum(is_open & ~(columns["terms"] > 7)))
        could_hit = min(could_hit, np.sum(is_open & ~(columns["terms"] > 0)))
    hits = np.sum(is_hit)
    return rate_entry(Tally(hits, hits - could_miss, hits + could_hit, is_hit.size).estimate())
