"""Which conditions are checked, in which order, and what follows from scripted results."""

import math

import numpy as np
import pytest

from raftfast.runs.long_run.evidence import Effort, Evidence, FlawReason
from raftfast.runs.long_run.hazards import Hazards
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from raftfast.sweeps.analysis.recommender import run_search, with_tolerances
from raftfast.sweeps.analysis.shown_rows import Shown
from raftfast.sweeps.analysis.verification import confirmation
from raftfast.sweeps.measurements import Measurements
from raftfast.sweeps.point_judge import PointJudge, stored_evidence
from tests.support.invented_sweeps import (
    HEARTBEAT,
    TIMEOUT,
    UNSTABLE,
    ScriptedRuns,
    clearly_rated,
    clusters_of,
    limit,
    rated,
    recommended,
    search_of,
    spec_of,
)

# Configuration i has the points 3i, 3i + 1 and 3i + 2.
GRID = spec_of({TIMEOUT: [1000, 2000, 3000], "latency": [1, 5, 9]})
ROWS = np.arange(3)


@pytest.fixture
def spikes(monkeypatch):
    monkeypatch.setattr(confirmation, "find_hazards", lambda _: Hazards(1, 0, 0))


def failed(error):
    return Evidence.of_flaw(FlawReason.FAILED, error)


@pytest.mark.parametrize(
    ("axes", "columns", "extremes", "with_faults"),
    [
        ({"latency": [5, 20, 1]}, [1, 0, 2], [1, 2], [1, 2]),
        ({"nodes": [3, 5, 7]}, [2, 1, 0], [2, 1, 0], [2, 1, 0]),
        ({"stop.limit_ms": [9000, 8000]}, [0], [0], [0]),
        ({"latency": [1, 5, 9], "loss": [0, 0.1]}, [5, 4, 3, 2, 1, 0], [5, 4, 1, 0], [5, 4, 1, 0]),
        (
            {"latency": [1, 5, 9], "under": ["leader-crash", "rejoin"]},
            [5, 3, 1],
            [5, 1],
            [5, 4, 1, 0],
        ),
    ],
)
def test_only_amounts_have_extremes_and_the_largest_come_first(
    axes, columns, extremes, with_faults
):
    assert clusters_of(spec_of(axes))[:3] == (columns, extremes, with_faults)


def test_the_neighbours_of_a_missing_corner_are_extreme():
    axes = {"latency": [1, 5, 9], "loss": [0, 0.1, 0.2]}
    spec = spec_of(axes, exclude=[{"latency": 9, "loss": 0.2}])
    assert clusters_of(spec).extremes == [7, 6, 5, 2, 0]


def test_the_winner_is_checked_at_each_latency_but_only_at_its_extreme_losses():
    axes = {"latency": [1, 5, 9], "loss": [0, 0.1, 0.2]}
    spec = spec_of(axes, exclude=[{"latency": 9, "loss": 0.2}])
    assert clusters_of(spec).for_winner == [7, 6, 5, 3, 2, 0]


def test_checks_begin_at_the_last_failure_and_are_not_repeated():
    runs = ScriptedRuns(GRID, {0: UNSTABLE})
    found = recommended(GRID, runs=runs)
    assert (found.winner, found.stability.unstable) == (1, {0: (UNSTABLE, 0)})
    assert [point for point, _ in runs.tasks[:4]] == [2, 0, 3, 5]
    assert len(runs.tasks) == len(set(runs.tasks))


def test_a_failure_between_the_extremes_adds_its_condition_to_all_checks():
    found = recommended(GRID, unstable=[1, 7])
    assert (found.winner, found.stability.stable, list(found.stability.unstable)) == (
        1,
        {1},
        [0, 2],
    )


def test_a_clear_failure_rejects_the_riskier_configurations_by_bisection():
    spec = spec_of({TIMEOUT: list(range(1000, 21_000, 100))})
    runs = ScriptedRuns(spec, dict.fromkeys(range(137), clearly_rated(9)))
    found = recommended(spec, runs=runs)
    assert found.winner == 137
    assert [found.qualifies(row) for row in range(137)] == [False] * 137
    assert len(runs.tasks) < 40


class NearTheLimit(ScriptedRuns):
    """Only a precise sample shows that the first 137 points exceed the limit."""

    def _result(self, task):
        super()._result(task)
        rate = 1.02 if task.point < 137 else 0.5
        margin = 0.01 if task.arguments == (Effort.PRECISE,) else 0.1
        return stored_evidence([100.0] * 9 + [rate, rate - margin, rate + margin])


def test_rates_that_only_a_precise_sample_decides_are_bisected_too():
    spec = spec_of({TIMEOUT: list(range(1000, 21_000, 100))})
    runs = NearTheLimit(spec, has_stalls=True)
    needless = limit(np.zeros((spec.size, 1)), column=NEEDLESS)
    assert recommended(spec, limits=[needless], runs=runs).winner == 137
    assert sum(effort == Effort.PRECISE for _, effort in runs.tasks) < 40


def test_a_listed_row_with_an_open_rate_is_measured_although_it_has_inherited_a_failure():
    spec = spec_of({TIMEOUT: list(range(1000, 21_000, 100))})
    needless = limit(np.zeros((spec.size, 1)), column=NEEDLESS)
    runs = NearTheLimit(spec, has_stalls=True)
    found = recommended(spec, limits=[needless], runs=runs, listed=spec.size)
    assert set(found.stability.unstable) == set(range(137))
    assert (found.limits[0].estimates.value[:137] == 1.02).all()
    assert needless.is_met.all() and not needless.estimates.value.any()  # It was only given.


@pytest.mark.parametrize(
    ("first_rate", "true_rate", "winner"), [(4, 0.1, 0), (4, 4, 1), (19, 0.1, 0), (21, 0.1, 1)]
)
def test_a_small_sample_rejects_a_configuration_only_far_above_the_limit(
    first_rate, true_rate, winner
):
    class Noisy(ScriptedRuns):
        def _result(self, task):
            is_first_sample = task.arguments == (Effort.GLANCE,)
            self.checks[0] = rated(first_rate) if is_first_sample else clearly_rated(true_rate)
            return super()._result(task)

    assert recommended(GRID, runs=Noisy(GRID)).winner == winner


def test_a_failure_says_nothing_about_another_family():
    spec = spec_of({"pre_vote": ["off", "on"], TIMEOUT: [1000, 2000, 3000]})
    runs = ScriptedRuns(spec, dict.fromkeys(range(3), clearly_rated(9)))
    assert recommended(spec, runs=runs).winner == 3


def test_more_frequent_heartbeats_are_not_rejected_with_rarer_ones():
    spec = spec_of({HEARTBEAT: [200, 100, 50]})
    runs = ScriptedRuns(spec, dict.fromkeys(range(2), clearly_rated(9)))
    assert recommended(spec, runs=runs).winner == 2


def test_a_listed_row_is_measured_although_it_has_inherited_a_failure():
    spec = spec_of({TIMEOUT: list(range(1000, 4000, 100))})
    runs = ScriptedRuns(spec, dict.fromkeys(range(20), clearly_rated(9)))
    found = recommended(spec, runs=runs, listed=30)
    assert set(found.stability.unstable) == set(range(20))


def test_a_settled_rate_rejects_only_if_it_exceeds_the_limit(spikes):
    runs = ScriptedRuns(GRID, confirmed={0: rated(9.0), 3: rated(0.9)})
    found = recommended(GRID, runs=runs)
    assert found.winner == 1
    assert found.stability.unstable == {0: (rated(9.0), 0)}


@pytest.mark.parametrize(("has_stalls", "count"), [(False, 4), (True, 0)])
def test_up_to_four_conditions_are_confirmed_unless_their_rates_are_precise(
    spikes, has_stalls, count
):
    spec = spec_of({TIMEOUT: [1000, 2000], "nodes": [3, 4, 5, 6, 7]})
    runs = ScriptedRuns(spec, has_stalls=has_stalls)
    assert recommended(spec, runs=runs).winner == 0
    assert [effort for _, effort in runs.tasks].count(Effort.SETTLED) == count


def test_the_harshest_conditions_are_chosen_by_each_measure_in_turn():
    rates = [(9, 0, 0), (0, 1, 1), (0, 5, 0), (0, 9, 0), (0, 0, 9), (0, 1, 0)]
    hazards = {column: Hazards(*rate) for column, rate in enumerate(rates)}
    assert confirmation.harshest_conditions(hazards, {0: 0.5, 5: 0.9}) == [3, 4, 0, 5]
    assert confirmation.harshest_conditions(hazards, {}) == [3, 4, 0, 2]


@pytest.mark.parametrize(
    ("last", "is_unchecked"),
    [(failed("c"), True), (UNSTABLE, False), (rated(0), False)],
)
def test_errors_disqualify_unless_every_configuration_has_one(last, is_unchecked):
    results = {2: failed("a"), 5: failed("b"), 8: last}
    found = recommended(GRID, runs=ScriptedRuns(GRID, results))
    assert found.unchecked == (((), "a") if is_unchecked else None)
    assert (found.winner == 0) == is_unchecked


def test_only_the_rough_rate_next_to_the_winner_is_estimated_in_full():
    rough = rated(500, Effort.GLANCE)
    runs = ScriptedRuns(GRID, {2: rough, 5: rough}, full_checks={5: UNSTABLE})
    found = recommended(GRID, runs=runs)
    assert [found.stability.unstable[row].evidence for row in (0, 1)] == [rough, UNSTABLE]


def test_a_full_check_can_change_which_configuration_is_closest():
    results = {2: rated(30, Effort.GLANCE), 5: rated(50), 8: rated(40)}
    runs = ScriptedRuns(GRID, results, full_checks={2: rated(45)})
    assert recommended(GRID, runs=runs).decision.order.tolist() == [2, 0, 1]


def test_the_estimate_is_the_winners_highest_rate():
    runs = ScriptedRuns(GRID, {1: rated(0.4), 5: rated(0.9)})
    assert recommended(GRID, runs=runs).needless_per_month == 0.4


def test_a_winner_is_precise_in_every_condition_if_the_sweep_has_stalls():
    runs = ScriptedRuns(GRID, has_stalls=True)
    assert recommended(GRID, runs=runs).winner == 0
    assert {(point, Effort.PRECISE) for point in range(3)} <= set(runs.tasks)


def tolerating(stalls_ms, asked):
    def results(tasks):
        asked.extend((task.point, *task.arguments) for task in tasks)
        return [min(stalls_ms[task.point], *task.arguments) for task in tasks]

    measurements = Measurements.__new__(Measurements)
    measurements.results = results
    return measurements


def test_growing_batches_are_tested_at_the_shortest_stall_so_far():
    asked = []
    assert tolerating([90, 80, 95, 99, 70], asked).tolerated_stall_ms(range(5)) == 70
    assert asked == [(0, math.inf), (1, 90), (2, 90), (3, 80), (4, 80)]


def test_the_tolerance_covers_the_extremes_from_the_lowest_latency():
    runs = ScriptedRuns(GRID)
    asked = []
    runs.tolerated_stall_ms = tolerating({0: 90, 2: 80}, asked).tolerated_stall_ms
    result, search = search_of(GRID, runs=runs)
    assert with_tolerances(search, run_search(result, search, Shown())).tolerated.winner_ms == 80
    assert asked == [(0, math.inf), (2, 90)]


@pytest.mark.parametrize(
    ("times_ms", "unstable", "winner", "refused"),
    [
        ([1, 2, 3], [], 2, 0),
        ([1, 2, 3], [0], 2, 1),
        ([1, 2, 3], [0, 1], 2, None),
        ([3, 4, 3], [], 2, None),
        ([1, 2, 3], [2], 0, None),
    ],
)
def test_a_refused_value_wins_only_if_no_other_is_stable(times_ms, unstable, winner, refused):
    found = recommended(spec_of({"election.low": [300, 400, 500]}), times_ms, unstable)
    assert (found.winner, found.refused) == (winner, refused)
    assert found.is_only_for_simulations == (winner == 0)
    assert found.qualifies(1) == (winner == 0)


def test_a_check_begins_with_equal_terms():
    spec = spec_of(
        {TIMEOUT: [1000]}, base={"nodes": 3, "kind": "cold-start", "cluster.terms": [3, 2, 1]}
    )
    assert list(PointJudge(spec, None).cluster(0).cluster.terms) == [1, 1, 1]
