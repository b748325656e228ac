"""Ties and close calls, and the number of trials that would settle them."""

import math
import re
from dataclasses import replace

import numpy as np
import pytest
from scipy.stats import norm

from raftfast.output.reports.sweep.recommendation_text import RecommendationText
from raftfast.output.reports.sweep.tied_sweep import tied_sweep
from raftfast.sweeps.analysis.decision.close_calls import narrow_miss, narrow_pass
from raftfast.sweeps.analysis.decision.regret import Costs, Objections, Preference
from raftfast.sweeps.analysis.decision.ties import find_ties
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from tests.support.invented_sweeps import (
    TIMEOUT,
    asking,
    decision_of,
    estimates,
    limit,
    recommended,
    spec_of,
)

ADAPTIVE = {"metric": "election_ms.p99", "precision": 0.01, "max_trials": 4000}
PAIR = spec_of({TIMEOUT: [1000, 2000]})


def decide(costs, limits, defects, margins_ms=()):
    objections = Objections(np.zeros(len(defects), dtype=int), np.zeros(len(defects)))
    preferences = {row: Preference(margin_ms, row) for row, margin_ms in enumerate(margins_ms)}
    return decision_of(costs, limits, defects, objections, preferences)


@pytest.mark.parametrize(("sign", "values"), [("<=", [8, 9, 11, 12]), (">=", [12, 11, 9, 8])])
def test_an_interval_that_only_touches_the_bound_decides(sign, values):
    found = limit([values], sign, 10, half=2)
    assert found.is_surely_met.tolist() == [[True, False, False, False]]
    assert found.may_be_met.tolist() == [[True, True, True, False]]
    assert found.excess.tolist() == [[0, 0, 0.1, 0.2]]


def test_the_excess_over_zero_is_the_value():
    assert limit([[0, 3, math.nan]], bound=0).excess.tolist() == [[0, 3, math.inf]]


def test_the_close_call_is_the_hardest_one_to_settle():
    limits = [
        limit([[8, 1], [11, 1]], bound=10, half=4),
        limit([[7, 9], [12, 9.5]], bound=10, half=4),
    ]
    limits[1].estimates.high[0, 1] = 15
    assert narrow_pass(0, limits) == (0, 1, 1, 6)
    assert narrow_miss(1, limits) == (1, 0, 0, 4)
    assert narrow_miss(0, limits) is None


def test_a_tie_allows_for_the_noise_in_both_worst_conditions():
    margin = 5 * norm.isf(0.05 / 3)
    regrets = np.array([[0, 1], [0.99 + margin, 0], [1.01 + margin, 0], [0, 1]])
    variances = np.array([[1, 9], [16, 40], [16, 40], [1, 9]])
    ties = find_ties(regrets, variances, 0, np.array([1, 2, 3]), band=0)
    assert ties.rows.tolist() == [1, 3]
    assert ties.possible_gains == pytest.approx([0.01, 0])
    assert ties.narrowings == pytest.approx([margin / (margin - 0.01), 0])


def test_a_tie_within_the_band_is_settled_once_the_margin_is_below_the_band():
    regrets = np.array([[0, 0], [0, 0.25], [0, 0.5], [0, 0.51]])
    ties = find_ties(regrets, np.full((4, 2), 0.01), 0, np.array([1, 2, 3]), band=0.5)
    assert ties.rows.tolist() == [1, 2]
    assert ties.narrowings == pytest.approx([0.1 * norm.isf(0.05 / 3) / 0.5] * 2)


@pytest.mark.parametrize(
    ("time_ms", "margin_ms", "winner"),
    [(101, 110, 0), (101, 111, 1), (101.9, 900, 1), (102.1, 900, 0)],
)
def test_within_the_band_a_much_larger_margin_wins(time_ms, margin_ms, winner):
    costs = Costs.from_times(estimates([[100, 100], [100, time_ms]]))
    decision = decide(costs, [], np.zeros((2, 2)), margins_ms=[100, margin_ms])
    assert decision.order.tolist() == [winner, 1 - winner]


@pytest.mark.parametrize(
    ("column", "narrowing", "trials"),
    [
        ("terms.mean", 1, None),
        ("terms.mean", 1.1, 300),
        ("terms.mean", 5, 5000),
        ("terms.mean", 50, 10_000),
        ("terms.mean", math.inf, 1000),
        ("election_ms.p99", math.inf, 1000),
        ("election_ms.p99.9", math.inf, 4000),
        (NEEDLESS, 5, None),
    ],
)
def test_the_trials_grow_with_the_square_of_the_narrowing(column, narrowing, trials):
    close = limit([[9], [9]], bound=10, half=narrowing, column=column)
    assert recommended(PAIR, limits=[close]).trials_to_settle == trials


@pytest.mark.parametrize(
    ("tie_narrowing", "columns", "trials"), [(1, 1, 800), (1.1, 2, 800), (5, 2, 5000)]
)
def test_the_hardest_caveat_decides_the_trials(tie_narrowing, columns, trials):
    found = recommended(PAIR, limits=[limit([[9], [9]], bound=10, half=2, column="terms.mean")])
    decision = replace(found.decision, tie_narrowing=tie_narrowing, possible_gain=1)
    found = replace(found, decision=decision)
    assert (len(found.unsettled), found.trials_to_settle) == (columns, trials)


@pytest.mark.parametrize(
    ("by", "gain", "trials"),
    [("election_ms.p99", 0.049, None), ("election_ms.p99", 0.051, 800), ("terms.mean", 0.01, 800)],
)
def test_ties_get_more_trials_only_if_they_may_be_clearly_faster(by, gain, trials):
    found = recommended(PAIR)
    decision = replace(found.decision, tie_narrowing=2, possible_gain=-math.log1p(-gain))
    assert replace(asking(found, by=by), decision=decision).trials_to_settle == trials


def test_rows_claim_only_what_was_checked_and_measured():
    spec = spec_of({TIMEOUT: [5000, 4000, 3000, 2000, 1000]})
    found = recommended(spec, [50, 100, 101, 150, 200], unstable=[0])
    found.values.is_bound[3] = True
    names = ("recommended", "qualifies", "tied", "regret", "election_ms.p99.high", "worst_point")
    assert [[row[name] for name in names] for row in found.rows()] == [
        [True, True, False, 0, 100, 1],
        [False, True, True, pytest.approx(0.01), 101, 2],
        [False, True, False, pytest.approx(0.5), None, 3],
        [False, True, False, pytest.approx(1), 200, 4],
        [False, False, False, None, 50, 0],
    ]


@pytest.mark.parametrize(
    ("rate", "defect", "is_close"), [(0, 0, True), (20, 0, False), (0, 1, False)]
)
def test_a_miss_is_close_only_if_every_condition_may_pass(rate, defect, is_close):
    costs = Costs.from_times(estimates([[1, 1], [2, 2], [3, 3]]))
    limits = [limit([[11, rate], [9, 0], [0, 0]], bound=10, half=2)]
    decision = decide(costs, limits, np.array([[0, defect], [0, 0], [0, 0]]))
    assert (decision.winner, decision.best_clear_pass) == (1, 2)
    assert (decision.borderline_fail is not None) == is_close


@pytest.mark.parametrize(
    ("high_ms", "is_bound", "ending"),
    [
        (109, False, "100 ms at worst (latency_ms = 2)."),
        (111, False, "(latency_ms = 2), possibly 111 ms."),
        (math.nan, False, "(latency_ms = 2), but there are too few trials to bound it."),
        (150, True, "at least 100 ms at worst (latency_ms = 2)."),
    ],
)
def test_the_winners_time_comes_with_a_wide_interval_of_any_condition(high_ms, is_bound, ending):
    found = recommended(spec_of({TIMEOUT: [1000, 2000], "latency": [1, 2]}), [90, 100, 200, 200])
    found.values.estimates.high[0, 0] = high_ms
    found.values.is_bound[0] = is_bound
    assert RecommendationText(found).worst_case().endswith(ending)


def test_the_lower_end_is_stated_if_large_values_are_best():
    found = asking(recommended(PAIR), by="terms.mean", largest=True)
    found.values.estimates.low[0] = 80
    assert RecommendationText(found).worst_case().endswith("is 100, possibly 80.")


@pytest.mark.parametrize(
    ("low_ms", "slowest_ms", "tied"), [(359, 120, [1, 2]), (361, 120, [1]), (361, math.nan, [1, 2])]
)
def test_an_open_interval_does_not_tie_a_far_slower_configuration(low_ms, slowest_ms, tied):
    metric = estimates([[100, 150], [160, 100], [900, 150]])
    metric.high[:] = math.nan
    metric.low[2, 0] = low_ms
    costs = Costs.from_times(metric, slowest_ms=np.array([[slowest_ms, 999], [999] * 2, [999] * 2]))
    assert decide(costs, [], np.zeros((3, 2))).tied == tied


@pytest.mark.parametrize(
    ("ties", "trials", "tables", "advised"),
    [
        (31, 200, {}, 2000),
        (32, 200, {}, 10_000),
        (139, 50, {}, 5000),
        (139, 2000, {}, 20_000),
        (139, 200, {"trials": 200, "adaptive": ADAPTIVE}, 2000),
    ],
)
def test_among_many_ties_only_the_best_are_swept_again(ties, trials, tables, advised):
    timeouts = list(range(1000, 15_000, 100))
    found = recommended(spec_of({TIMEOUT: timeouts}, **tables))
    tied = list(range(1, ties + 1))
    decision = replace(found.decision, tied=tied, tie_narrowing=math.inf, possible_gain=math.inf)
    advice, lines = tied_sweep(
        replace(found, decision=decision, origin=found.origin._replace(trials=trials)), []
    )
    assert ("To narrow down the tie" in advice) == (ties >= 32)
    assert str(timeouts[:32]) in str(lines)
    assert re.search(rf"trials={advised}\b", str(lines))
