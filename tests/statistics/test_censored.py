"""Summaries of samples with censored trials, against numpy and by simulation."""

import math
import pickle
import tracemalloc

import numpy as np
import pytest

import raftfast
from raftfast.statistics.intervals import INTERVALS, PERCENTILES, quantile_ranks
from tests.support.plain_summary import summarise

REPETITIONS = 2000
GATE = 0.02
"""Coverage must lie in 95 % +- 2 %: at 2,000 repetitions this is 4.1 standard errors (0.49 %)."""


def lies_in(interval, truth):
    """Whether it covers; an end that does not exist, or no interval at all, excludes nothing."""
    low, high = interval or (None, None)
    return (low is None or low <= truth) and (high is None or truth <= high)


def censored_sample(seed, size, *, whole_numbers, share=0.3):
    """Lognormal values, some of them cut at a uniform share of themselves."""
    rng = np.random.default_rng(seed)
    values, ended = rng.lognormal(3, 0.6, size), rng.random(size) >= share
    ended[size // 2] = False
    values[~ended] *= rng.random(int((~ended).sum()))
    return (np.floor(values) if whole_numbers else values), ended


@pytest.mark.slow
@pytest.mark.parametrize(("name", "limit"), [("p99", 4.7), ("p50", 0.9)])
def test_censoring_at_the_limit_keeps_the_coverage(name, limit):
    rng = np.random.default_rng(23)
    truth = -math.log(1 - PERCENTILES[name])
    hits = open_ends = 0
    for _ in range(REPETITIONS):
        times = rng.exponential(1.0, 2000)
        ended = times < limit
        interval = summarise(np.where(ended, times, np.nan), ended, limit=limit)["ci95"][name]
        hits += lies_in(interval, truth)
        open_ends += interval is None or interval[1] is None
    assert abs(hits / REPETITIONS - 0.95) <= GATE
    assert (open_ends > 0) == (name == "p99")


@pytest.mark.parametrize("whole_numbers", [False, True])
@pytest.mark.parametrize("share", [0.01, 0.3, 1])
@pytest.mark.parametrize("size", [3, 40, 2000])
def test_a_statistic_is_known_if_no_censored_value_can_change_it(size, share, whole_numbers):
    values, ended = censored_sample(size, size, whole_numbers=whole_numbers, share=share)
    entry, highest = summarise(values, ended), np.where(ended, values, 1e30)
    for name, level in {"min": 0, **PERCENTILES, "max": 1}.items():
        least, most = np.quantile([values, highest], level, axis=1)
        expected = (least, None) if least == most else (None, least)
        assert (entry[name], entry["at_least"].get(name)) == expected
    for name in INTERVALS:
        first, last = quantile_ranks(size, PERCENTILES[name])
        low, high = entry["ci95"][name] or (None, None)
        assert low == (first and np.sort(values)[first - 1])
        assert high == (np.sort(highest)[last - 1] if last and last <= ended.sum() else None)
    assert entry["restricted_mean"] == entry["at_least"]["mean"] == pytest.approx(values.mean())
    assert entry["mean"] is entry["sd"] is entry["ci95"]["mean"] is None
    assert entry["count"] == ended.sum()


def test_values_missing_in_ended_trials_are_not_counted():
    values = np.array([np.nan, 4.0, np.nan, 6.0])
    entry = summarise(values, np.array([True, True, False, True]), limit=10.0)
    assert (entry["count"], entry["p50"], entry["p90"]) == (2, 6.0, None)
    assert entry["restricted_mean"] == pytest.approx((4 + 6 + 10) / 3)


def test_an_estimate_with_a_bound_is_still_a_tuple_of_three():
    estimate = pickle.loads(pickle.dumps(raftfast.run(trials=100, limit=160).estimate("p99")))
    assert (estimate, estimate.at_least) == ((None, 160, None), 160)
    assert repr(estimate) == "Estimate(value=None, low=160.0, high=None, at_least=160.0)"


@pytest.mark.parametrize(("whole_numbers", "cut", "columns"), [(0, 0, 2.5), (1, 0, 1.5), (0, 1, 8)])
def test_memory_stays_at_a_few_columns(whole_numbers, cut, columns):
    values, ended = censored_sample(1, 200_000, whole_numbers=whole_numbers)
    tracemalloc.start()
    summarise(values, ended if cut else None)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak <= columns * values.nbytes
