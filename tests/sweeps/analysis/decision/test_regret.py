"""The method that recommends a configuration, tested on explicit values."""

import math

import numpy as np
import pytest

from raftfast.sweeps.analysis.decision.regret import Costs, Objection, Objections
from tests.support.examples import seeds
from tests.support.invented_sweeps import decision_of, estimates, limit

NAN = math.nan


def decided(
    values, *limits, half=0.0, is_safe=None, is_time=True, largest=False, minimums=0.0, unstable=()
):
    metric = estimates(values, half)
    counts = ~np.isnan(metric.value) & np.array(is_safe or [True] * len(values))[:, None]
    costs = (
        Costs.from_times(metric, minimums)
        if is_time
        else Costs.from_amounts(metric, largest=largest)
    )
    is_unstable = np.isin(np.arange(len(values)), unstable)
    objections = Objections(Objection.UNSTABLE * is_unstable, 1.0 * is_unstable)
    return decision_of(costs, limits, np.where(counts, 0, np.inf), objections, preferences={})


def test_the_smallest_worst_regret_wins():
    """The first setting has the best mean, and the last has the best worst case."""
    decision = decided([[100, 100, 100, 1600], [120, 120, 120, 1200], [300, 300, 300, 1000]])
    assert decision.order.tolist() == [1, 0, 2]
    assert np.exp(decision.regrets.max(axis=1)) == pytest.approx([1.6, 1.2, 3])
    assert decision.leaders.tolist() == [0, 0, 0, 2]


def test_the_mean_regret_breaks_an_exact_tie():
    assert decided([[100, 150, 200], [200, 100, 100]]).winner == 1


def test_times_below_the_minimum_of_their_condition_count_as_equal():
    minimums = np.array([50, 0])
    assert decided([[0, 1100], [54, 1000]], minimums=minimums).winner == 1
    assert decided([[0, 1100], [56, 1000]], minimums=minimums).winner == 0


def test_a_slow_condition_does_not_hide_the_regret_in_a_fast_one():
    decision = decided([[611, 10_456], [293, 13_217]])
    assert np.expm1(decision.regrets.max(axis=1)) == pytest.approx([1.085, 0.264], abs=1e-3)


def test_an_unstable_configuration_sets_no_standard():
    values = [[10, 500], [100, 130], [120, 100], [900, 900], [800, 800]]
    assert decided(values, unstable=[0]).order.tolist() == [2, 1, 4, 3, 0]
    assert decided(values, unstable=range(5)).winner is None


def test_no_caveat_names_an_unstable_configuration():
    values = [[90], [100], [101], [300], [400]]
    close = limit([[1.1], [0.9], [0.9], [0], [0]], half=0.2)
    named = decided(values, close)
    assert (named.borderline_fail.configuration, list(named.tied), named.best_clear_pass) == (
        0,
        [2],
        3,
    )
    named = decided(values, close, unstable=[0, 2, 3])
    assert (named.borderline_fail, list(named.tied), named.best_clear_pass) == (None, [], 4)


def test_shares_are_compared_by_their_differences():
    shares = [[0.001, 0.5], [0.01, 0.4]]
    assert decided(shares, is_time=False).winner == 1
    assert decided(shares, is_time=False, largest=True).winner == 0


def test_a_setting_that_does_not_qualify_sets_no_standard():
    values = [[10, 500], [100, 130], [120, 100]]
    assert decided(values).winner == 0
    assert decided(values, limit([[0, 2], [0, 1], [0, 0]])).winner == 2
    assert decided(values, is_safe=[False, True, True]).winner == 2
    assert decided([[10, NAN], *values[1:]]).winner == 2


def test_the_closest_setting_fails_least_often_and_then_by_the_least():
    decision = decided([[1, 1], [2, 2], [3, 3]], limit([[1.1, 1.1], [0, 9], [3, 0]]))
    assert (decision.winner, decision.order.tolist()) == (None, [2, 1, 0])


@pytest.mark.parametrize(
    ("alternative", "half", "is_tied", "needs_trials"),
    [
        (101.9, 0, True, False),
        (102.1, 0, False, False),
        (110, 10, True, True),
        (110, 7, False, False),
    ],
)
def test_an_alternative_is_tied_within_the_band_or_within_the_noise(
    alternative, half, is_tied, needs_trials
):
    decision = decided([[100], [alternative]], half=half)
    assert (list(decision.tied) == [1], decision.tie_narrowing > 1) == (is_tied, needs_trials)


def test_the_bound_on_the_gain_of_an_alternative():
    margin = 1.6448536 * math.hypot(10 / 100, 10 / 110) / 1.959964
    decision = decided([[100], [110]], half=10)
    assert decision.possible_gain == pytest.approx(margin - math.log(1.1))
    assert decision.tie_narrowing == pytest.approx(margin / math.log(1.1))


@pytest.mark.parametrize(("sign", "side"), [("<=", 1), (">=", -1)])
def test_an_interval_that_crosses_a_limit_is_a_close_call(sign, side):
    values = [[1 + side * distance] for distance in (0.3, 0.05, -0.1, -0.15, -0.5)]
    times = [[100], [200], [300], [400], [500]]
    decision = decided(times, limit(values, sign, half=0.2))
    assert (decision.winner, decision.best_clear_pass) == (2, 4)
    assert decision.borderline_pass == (2, 0, 0, pytest.approx(2))
    assert decision.borderline_fail == (1, 0, 0, pytest.approx(4))
    sure = decided(times, limit(values, sign, half=0.04))
    assert (sure.winner, sure.best_clear_pass, sure.borderline_pass, sure.borderline_fail) == (
        2,
        2,
        None,
        None,
    )


def test_a_slower_configuration_that_just_misses_a_constraint_needs_no_caveat():
    assert decided([[100], [200]], limit([[0], [1.05]], half=0.2)).borderline_fail is None


def test_repeating_a_condition_changes_no_regret():
    for seed in seeds(30):
        rng = np.random.default_rng(seed)
        values = rng.lognormal(0, 0.3, (4, 3)) * [0.01, 1, 10]
        repeated = values[:, [0, 1, 2, *rng.integers(3, size=4)]]
        assert decided(repeated).regrets[:, :3] == pytest.approx(decided(values).regrets)


@pytest.mark.parametrize(
    ("values", "sign", "worst"),
    [([0.2, 0.9, 0.5], "<=", 1), ([3, 4, 2], ">=", 2), ([NAN, 5, 0.5], "<=", 0)],
)
def test_the_worst_condition_of_a_limit_is_on_its_bad_side_or_unknown(values, sign, worst):
    assert limit([values], sign).worst(0) == worst
