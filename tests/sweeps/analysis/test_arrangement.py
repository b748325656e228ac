"""The table of configurations and conditions, and the problems of its rows."""

import numpy as np
import pytest

from raftfast.sweeps.analysis.decision.configurations import ABSENT, arrange_grid, has_mixed_sample
from raftfast.sweeps.analysis.decision.problems import ConfigurationProblems, worst_problems
from tests.support.invented_sweeps import HEARTBEAT, TIMEOUT, no_safeguards, spec_of

LATENCY = "network.latency_ms"
AXES = {TIMEOUT: [1000, 2000], LATENCY: [1, 9], HEARTBEAT: [50, 100]}
WHOLE = [[0, 2], [1, 3], [4, 6], [5, 7]]


@pytest.mark.parametrize(
    ("point", "unwanted", "table", "strays"),
    [
        pytest.param((2000, 9, 100), [], WHOLE, [], id="repeats a point"),
        pytest.param((2000, 9, 100), [7], [*WHOLE[:3], [5, 8]], [], id="fills the last gap"),
        pytest.param((1000, 1, 50), [0], [[8, 2], *WHOLE[1:]], [], id="fills the first gap"),
        pytest.param((3000, 9, 50), [], [*WHOLE, [ABSENT, 8]], [], id="adds a configuration"),
        pytest.param((1000, 5, 50), [], WHOLE, [8], id="has its own condition"),
        pytest.param((3000, 5, 50), [7], [*WHOLE[:3], [5, ABSENT]], [8], id="shares nothing"),
        pytest.param((1000, 5, 50), [1, 3, 4, 5, 6, 7], [[0, 2, 8]], [], id="adds a condition"),
    ],
)
def test_a_further_point_takes_its_place_in_the_grid(point, unwanted, table, strays):
    spec = spec_of(AXES, point=[dict(zip(AXES, point, strict=True))])
    found = arrange_grid(spec, [LATENCY], np.flatnonzero(~np.isin(range(spec.size), unwanted)))
    assert (found.points.tolist(), found.strays) == (table, strays)


@pytest.mark.parametrize(
    ("second", "over", "is_mixed"),
    [
        (LATENCY, None, True),
        (LATENCY, [], False),
        ("timeouts.heartbeat_ms", None, False),
        ("timeouts.heartbeat_ms", ["timeouts.heartbeat_ms"], True),
    ],
)
def test_a_sample_is_mixed_if_it_draws_choices_and_conditions(second, over, is_mixed):
    keys = {"election.low": {"low": 100.0, "high": 300.0}, second: {"choice": [10, 20]}}
    spec = spec_of({}, "paper", sample={"points": 30, "keys": keys})
    assert has_mixed_sample(spec, over) == is_mixed


@pytest.mark.parametrize(
    ("points", "worst", "is_common"), [([0, 1], 0, True), ([2, 0], 0, False), ([4, 2], 2, False)]
)
def test_a_problem_is_reported_once_where_it_is_worst(points, worst, is_common):
    spec = spec_of({LATENCY: [90, 70, 1], "nodes": [3, 5]})
    (found,) = worst_problems(spec, points)
    assert (found.point, found.is_common) == (worst, is_common)


def test_the_most_severe_problem_comes_first():
    found = worst_problems(spec_of({"election.low": [1000, 400]}, base={"latency": 80}), [0, 1])
    assert [worst.problem.disqualifies for worst in found] == [True, False]


@pytest.mark.parametrize(("points", "is_drawn"), [([[0]], True), ([[0], [1]], False)])
def test_a_formula_is_sampled_only_if_no_stability_check_will_judge_it(points, is_drawn):
    spec = spec_of({"timeouts.formula": ["5 + u", "6 + u"]}, "paper")
    problems = ConfigurationProblems(spec, np.array(points), [0], no_safeguards(spec))
    assert (problems.disqualification(0) is not None) == is_drawn
