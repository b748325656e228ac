"""Measured elections and stalls: how they are pooled, estimated, divided and compared."""

import math

import numpy as np
import pytest
import scipy.stats

import raftfast
from raftfast.comparisons.elections import (
    CENSORED,
    Elections,
    changes_by_length,
    election_estimate,
    elections,
)
from raftfast.comparisons.failovers import Failover, Failovers
from raftfast.comparisons.measurements.election_differences import election_difference
from raftfast.comparisons.measurements.election_files import joined_elections
from raftfast.comparisons.measurements.election_rows import compare_series, has_overall_verdicts
from raftfast.comparisons.measurements.fit import compare_measured
from raftfast.readers.method import UNSTATED, Method
from raftfast.readers.times.election_times import ElectionTimes
from raftfast.statistics.corrections import CORRECTIONS

INF = math.inf
TIMES = np.arange(100.0, 140.0)


def test_pooling_keeps_the_highest_look_count_and_the_flag_for_means():
    first = {"a": ElectionTimes([3.0, 1.0])}
    second = {"a": ElectionTimes([INF], True, Method(looks=4))}
    ((name, pooled),) = joined_elections([first, second]).items()
    assert (name, pooled.are_means, pooled.method.looks, pooled.stalls_ms) == ("a", True, 4, None)
    assert ([*pooled.sample.by_trial], pooled.sample.limit) == ([3, 1, INF], 3)
    apart = joined_elections([first, {"b": second["a"]}, first])
    assert {name: x.sample.size for name, x in apart.items()} == {"a": 4, "b": 1}


def test_a_failed_election_counts_as_the_longest_one():
    failed, whole = elections([10, 20, 60, INF]), elections([30, 90])
    expected = {"restricted_mean": [37.5, 60], "over_20ms": [0.5, 1], "max": [None, 90]}
    for metric, values in expected.items():
        assert [election_estimate(f"election_ms.{metric}", x)[0] for x in (failed, whole)] == values
    mean = election_difference("election_ms.mean", failed, whole)
    assert (mean.reference, mean.value) == ((10 + 20 + 60 + 90) / 4, 60)
    assert election_difference("election_ms.mean", whole, elections([INF])) is None
    most = election_difference("election_ms.max", whole, elections([45]))
    assert (most.difference, most.ratio, most.testable) == (-45, 0.5, False)


@pytest.mark.parametrize(("failed", "way"), [(1, 1), (1, -1), (2, 1), (2, -1)])
def test_rates_differ_only_if_fishers_test_agrees(failed, way):
    sides = elections([5.0] * 200), elections([5.0] * (10 - failed) + [INF] * failed)
    found = election_difference(CENSORED, *sides[::way])
    assert found.p == pytest.approx(2 * math.comb(10, failed) / math.comb(210, failed))
    assert (0 in found.ci95, found.difference) == (failed == 1, way * failed / 10)


def test_p_values_are_corrected_for_the_pairs_and_the_looks():
    sides = {
        "near": Elections(elections(TIMES[:30] + 9)),
        "base": Elections(elections(TIMES)),
        "far": Elections(elections(TIMES + 12), method=Method(looks=3)),
    }
    (found,) = compare_series([sides], "base", 0.02)
    assert [x.name for x in found.sides] == ["base", "near", "far"]
    assert (found.correction, found.tests, found.looks, found.band) == ("holm", 2, 3, 0.02)
    assert [x.trials for x in found.pairs] == [30, 40] and not has_overall_verdicts(found)
    far = next(row for row in found.pairs[1].rows if row.metric.endswith("mean"))
    assert far.p_corrected / far.p == pytest.approx(3 * 12)  # It is the smallest p of 12 rows.
    median = found.pairs[1].rows[0]
    assert median.p_corrected / median.p == pytest.approx(3 * 2)
    oracle = scipy.stats.ttest_ind(TIMES + 12, TIMES).confidence_interval(1 - 0.05 / 3)
    assert far.ci95 == pytest.approx((*oracle,))


@pytest.mark.parametrize("correction", CORRECTIONS)
def test_the_rows_that_cannot_decide_the_verdict_get_the_chosen_correction(correction):
    median, *others = rows = raftfast.compare(TIMES, TIMES + 5, correction=correction).rows()
    corrected = CORRECTIONS[correction]([row["p"] for row in rows])
    assert [row["p_corrected"] for row in others] == pytest.approx(corrected[1:])
    assert (median["metric"], median["p_corrected"]) == ("election_ms.p50", median["p"])


@pytest.mark.parametrize(
    ("failed", "are_means", "metrics"),
    [
        (0, (True, True), "p50 mean"),
        (0, (False, True), "mean"),
        (1, (False, False), "p50 p10 p90 p95 p99 mean censored"),
        (12, (False, False), "censored p50 p10 p90 p95 p99 mean"),
    ],
)
def test_the_first_row_is_the_overall_verdict(failed, are_means, metrics):
    samples = elections(TIMES), elections([*2 * TIMES, *[INF] * failed])
    sides = dict(zip("ab", map(Elections, samples, are_means), strict=True))
    (found,) = compare_series([sides], "a", 0.01)
    assert [row.metric.partition(".")[2] for row in found.pairs[0].rows] == metrics.split()
    assert has_overall_verdicts(found) == (metrics != "mean")


def test_times_beyond_the_limit_are_distinguished_from_leaderless_elections():
    simulated = np.array([1, 2, 3, 4, 5, *[np.nan] * 3, 11])
    found = compare_measured([5, 10, 11, 12, INF], simulated, limit_ms=10)
    assert (found.measured_without_leader, found.beyond_limit) == (1, 2)
    assert found.simulated_without_leader == 4


def test_the_summary_of_stalls_counts_leader_changes_by_length():
    rows = (
        Failover(None, stall_ms=210.04, unplanned=2),
        Failover(300.0, 1, 3, 2.348, 1, 86_400.5, 4, 1000.26, True),
        Failover(None, stall_ms=999.0),
        Failover(INF, stall_ms=1500.0, leader_changed=True),
        Failover(None, stall_ms=1200.0),
    )
    measured = Failovers("a", "etcd", Method(stall_ms=(200.0, 1800.0)), 2.0, None, rows)
    summary = measured.summary()
    assert [summary[x] for x in ("trials", "censored", "unplanned")] == [5, 1, 3]
    assert summary["metrics"]["election_ms"]["restricted_mean"] == (300 + 2000) / 2
    assert [summary["rates"][x]["value"] for x in ("censored", "leader_changed")] == [0.2, 0.4]
    ranges = [[*x.values()][:5] for x in summary["by_stall_ms"]]
    assert ranges == [[200, 1000, 2, 0, 0], [1000, 1800, 3, 2, 2 / 3]]
    assert dict([*measured.rows()[1].items()][:9]) == {
        "election_ms": 300,
        "stall_ms": 1000.3,
        "leader_changed": 1,
        "cluster": 4,
        "old_leader": 1,
        "new_leader": 3,
        "settled_s": 2.35,
        "unplanned": 1,
        "at": "1970-01-02T00:00:00.500+00:00",
    }


@pytest.mark.parametrize(("size", "step_ms"), [(40, 250), (59, 200), (250, 100)])
def test_stalls_of_an_unstated_range_are_divided_at_up_to_ten_round_lengths(size, step_ms):
    lengths_ms = np.linspace(10.7, 990.2, size)
    stalls = Elections(elections(np.ones(size)), False, Method(stall_ms=UNSTATED), lengths_ms)
    lows, highs, *_ = zip(*changes_by_length(stalls), strict=True)
    assert (*lows, highs[-1]) == (10, *range(step_ms, 1000, step_ms), 991)
