"""The estimate of a sweep's duration, with a formula in place of the clock."""

import itertools
import random
from types import SimpleNamespace

import pytest

from raftfast.runs import trial_time
from raftfast.runs.trial_time import Timing
from raftfast.sweeps import estimate
from raftfast.sweeps.point_judge import PointJudge
from raftfast.sweeps.specs.spec import Spec

AXES = {
    "preset": ["etcd-3.5", "consul", "ratis"],
    "under": ["leader-crash", "slow-member", "rejoin"],
    "cluster.nodes": [3, 5, 7, 9],
    "network.loss": [0, 0.001, 0.01],
    "network.latency_ms": list(range(1, 21)),
}


def timed_by(monkeypatch, trial_s):
    monkeypatch.setattr(estimate, "time_trials", lambda point, *_: Timing(4, 4 * trial_s(point)))


def cliff(values):
    """A cost of which one in 14 points has nearly all."""
    is_slow = values["under"] == "slow-member" and values["preset"] == "ratis"
    return 1e-6 * values["cluster.nodes"] * (1e4 if is_slow and values["network.loss"] else 1)


def test_the_estimate_covers_every_value_in_any_order(monkeypatch):
    monkeypatch.setattr(estimate, "_DEADLINE_S", float("inf"))
    monkeypatch.setattr(Spec, "simulated", Spec.effective_values)
    timed_by(monkeypatch, cliff)
    rng = random.Random(1)
    shuffled = {key: rng.sample(AXES[key], len(AXES[key])) for key in reversed(AXES)}
    estimates = []
    for axes in (AXES, shuffled):
        spec = Spec.from_dict({"trials": 1000, "sweep": axes})
        seconds, is_known, points = estimate.estimate(spec, range(spec.size))
        timed = [spec.effective_values(point) for point in points]
        assert is_known and len(timed) < spec.size / 10
        assert all({values[key] for values in timed} == set(AXES[key]) for key in AXES)
        assert [cliff(values) for values in timed] == sorted(map(cliff, timed), reverse=True)
        estimates.append(seconds)
    real_s = 1000 * sum(cliff(spec.effective_values(point)) for point in range(spec.size))
    assert estimates[0] == estimates[1] == pytest.approx(real_s, rel=0.15)


def test_points_that_were_not_reached_cost_as_much_as_the_others(monkeypatch):
    monkeypatch.setattr(estimate, "_DEADLINE_S", -1)
    timed_by(monkeypatch, lambda _: 1.0)
    spec = Spec.from_dict({"trials": 100, "sweep": {"preset": AXES["preset"]}})
    seconds, _, points = estimate.estimate(spec, range(3))
    assert (seconds, len(points)) == (pytest.approx(300, rel=1e-3), 1)


def test_estimates_scale_with_the_trials_the_points_and_the_workers(monkeypatch):
    monkeypatch.setattr(estimate, "_DEADLINE_S", float("inf"))
    spec = Spec.from_dict({"trials": 10**5, "sweep": {"cluster.nodes": list(range(3, 12))}})
    timed_by(monkeypatch, lambda point: 1e-6 * point.cluster.nodes)
    seconds = 9 * (0.7 + 10**5 * estimate.COUNTING_S + estimate.POINT_S)
    slowest_first = list(range(8, -1, -1))
    assert estimate.estimate(spec, range(9), 3) == (pytest.approx(seconds / 3), True, slowest_first)
    assert estimate.estimate(spec, range(9), 999).seconds == pytest.approx(estimate.BLOCK * 11e-6)
    left = estimate.TimeLeft(spec, range(9))
    assert left.seconds(150_000, 3) == 0
    left.measure(6)
    assert left.seconds(150_000, 3) == pytest.approx((1.0 / 2 + 1.1) / 3)
    assert left.seconds(150_000, 999) == pytest.approx(estimate.BLOCK * 11e-6)
    monkeypatch.setattr(estimate, "time_trials", lambda x, *_: Timing(x.cluster.nodes - 3, 1.0))
    assert not estimate.estimate(spec, range(9)).is_known


def test_the_time_left_allows_for_a_slow_last_point(monkeypatch):
    spec = Spec.from_dict({"trials": 100, "sweep": {"cluster.nodes": [3, 5, 7, 1001]}})
    timed_by(monkeypatch, lambda point: point.cluster.nodes)
    left = estimate.TimeLeft(spec, range(4))
    left.measure(1)
    assert left.seconds(300, 1) == pytest.approx(100 * (5 + 7 + 1001))
    assert left.seconds(50, 2) == pytest.approx(50 * 1001)


@pytest.mark.parametrize(("nodes", "expected"), [([900, 3, 5, 7], 5 / 900), ([3, 5, 7, 900], 1)])
def test_only_faster_points_at_the_end_lower_the_relative_cost(monkeypatch, nodes, expected):
    spec = Spec.from_dict({"trials": 100, "sweep": {"cluster.nodes": nodes}})
    timed_by(monkeypatch, lambda point: point.cluster.nodes)
    left = estimate.TimeLeft(spec, range(4))
    assert left.relative_cost(300) == 1
    left.measure(0)
    assert left.relative_cost(300) == pytest.approx(expected, rel=1e-3)


def test_the_time_left_finds_rare_slow_points_up_to_the_end(monkeypatch):
    monkeypatch.setattr(Spec, "simulated", Spec.effective_values)
    timed_by(monkeypatch, lambda values: 100 if values["cluster.nodes"] == 3 else 1)
    axes = {"network.latency_ms": list(range(1, 101)), "cluster.nodes": list(range(3, 11))}
    left = estimate.TimeLeft(Spec.from_dict({"trials": 1, "sweep": axes}), range(800))
    for done in range(0, 800, 16):
        left.measure(done)
        assert 0.5 < left.seconds(800 - done, 1) / ((800 - done) * 107 / 8) < 2


def test_a_timing_leaves_out_the_set_up_of_the_worker(monkeypatch):
    now = [0.0]
    run = trial_time.Worker.run

    def timed_run(worker, seed, first, count):
        set_up_s = 0 if now[0] else 50
        now[0] += set_up_s + 0.01 * count
        return run(worker, seed, first, count)

    monkeypatch.setattr(trial_time.Worker, "run", timed_run)
    monkeypatch.setattr(trial_time, "_clock", lambda: now[0])
    timing = trial_time.time_trials(
        Spec.from_dict({"sweep": {"nodes": [3]}}).simulated(0), 550, 3600
    )
    assert timing == (550, pytest.approx(5.5))


@pytest.mark.parametrize(("workers", "seconds"), [(1, 4 * 2), (2, 2 * 2), (16, 2)])
def test_each_cluster_adds_the_time_of_its_stalls(monkeypatch, workers, seconds):
    timed = []
    monkeypatch.setattr(PointJudge, "measure", lambda _, point, effort: timed.append(point))
    monkeypatch.setattr(estimate, "time", SimpleNamespace(monotonic=itertools.count(0, 2).__next__))
    monkeypatch.setattr(estimate, "_STALLS_LIMIT_S", None)
    spec = Spec.from_dict({"sweep": {key: AXES[key] for key in ("under", "cluster.nodes")}})
    assert estimate.stall_time(spec, None, range(12), workers) == (seconds, True)
    assert len(set(timed)) == 2


def test_a_forecast_holds_up_the_sweep_only_briefly(monkeypatch):
    timed = []
    monkeypatch.setattr(estimate, "time", SimpleNamespace(monotonic=lambda: 0.2 * len(timed)))
    timed_by(monkeypatch, lambda point: timed.append(point) or 1.0)
    spec = Spec.from_dict({"trials": 1, "sweep": {"cluster.nodes": list(range(3, 30))}})
    estimate.TimeLeft(spec, range(spec.size)).measure(0)
    assert len(timed) == 3
