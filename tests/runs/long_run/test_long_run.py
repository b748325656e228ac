"""The measurement of failover and needless elections, against formulas and full simulations."""

import math

import numpy as np
import pytest

import raftfast
from raftfast import Scenario, engine
from raftfast._util.units import MONTH_DAYS
from raftfast.core import constants
from raftfast.runs.long_run import player
from raftfast.runs.long_run.expectation import failover_metrics
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.memory import forgets_stalls
from raftfast.runs.long_run.precision import Precision
from raftfast.runs.long_run.schedule import Schedule, ScreenedStall
from raftfast.runs.long_run.stalls import MONTH_MS, scenario_stall_rates, steady, with_stalls
from raftfast.runs.long_run.trials import LongTrials
from raftfast.scenarios import preset
from tests.conftest import HAS_COMPILED

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="simulates thousands of years")

PAPER = Scenario.preset("paper")


def expectation_for(scenario, stalls, crashes=1.0, size=240):
    stalling = with_stalls(scenario, stalls)
    return LongTrials(stalling, scenario_stall_rates(stalling), crashes).expectation(size)


@pytest.mark.slow
def test_stalls_outlast_the_timeouts_that_the_strategy_really_returns():
    found = expectation_for(PAPER.with_strategy("2000 + 2000 * u"), (1, (5000, 8000)), size=50)
    assert found.needless_per_month == pytest.approx(MONTH_DAYS, rel=0.01)
    assert 2000 < found.failover_ms < 3000 and found.leaderless == 0


@pytest.mark.slow
@pytest.mark.parametrize(("until_ms", "share"), [(3.6e6, 1), (12 * MONTH_MS, 0.75), (1e12, 0)])
def test_strategies_see_the_true_time(until_ms, share):
    """Every stall deposes the leader unless the strategy is patient, and a run has 48 months."""
    patient = PAPER.with_strategy(f"uniform_ms * (10 if now_ms < {until_ms:.0f} else 1)")
    found = expectation_for(patient, (0.3, (500, 600)))
    assert found.needless_per_month == pytest.approx(share * 0.3 * MONTH_DAYS, rel=0.04)


def test_an_adaptive_strategy_trades_failover_time_for_fewer_elections():
    learner = expectation_for(
        PAPER.with_strategy("uniform_ms * (5 if term > 1 else 1)"), (1, (50, 600))
    )
    assert learner.needless_per_month < 0.05
    assert learner.failover_ms == pytest.approx(885, rel=0.05)


@pytest.mark.slow
def test_a_strategy_whose_timeouts_shrink_is_hit_by_short_stalls():
    """The preparation has fewer elections than a trial, and so sees only the long timeouts."""
    late = PAPER.with_strategy("uniform_ms * (1 if term > 100 else 10)")
    lengths = {"mixture": [[0.8, {"uniform": [400, 1400]}], [0.2, 5000]]}
    found = expectation_for(late, (0.5, lengths))
    assert found.needless_per_month > 1.5 * 0.2 * 0.5 * MONTH_DAYS


@pytest.mark.slow
@pytest.mark.parametrize(
    "keys",
    [
        {"preset": "paper", "strategy": "priority"},
        {"preset": "paper", "strategy": "uniform_ms * min(0.7 + 0.01 * term, 3)"},
        {"preset": "etcd-3.5", "timeouts.scale": 0.3},
    ],
)
def test_a_full_simulation_has_the_same_elections_and_outages(keys):
    stalling = with_stalls(Scenario.from_dict(keys), (0.3, {"lognormal": [200, 0.8]}))
    trials = LongTrials(stalling, scenario_stall_rates(stalling), 1.0)
    expected = trials.expectation(1000)
    crash = {"do": "crash", "who": "leader", "every_ms": MONTH_MS, "for_ms": 10_000}
    full = steady(stalling, [*stalling.value("scenario.event"), crash], trials.months * MONTH_MS)
    samples = raftfast.run(full, 30, jobs=1).samples
    for column, value in (
        ("leader_changes", expected.needless_per_month + 1),
        ("unavailable_ms", expected.outage_ms_per_month),
    ):
        monthly = samples[column] / trials.months
        assert abs(monthly.mean() - value) < 3.5 * monthly.std() / math.sqrt(monthly.size)


@pytest.mark.slow
@pytest.mark.parametrize(
    "keys",
    [
        {"network.loss": 0.02},
        {"network.loss": 0.02, "network.transport": "tcp"},
        pytest.param(
            {"network.link": [{"from": 0, "to": 1, "loss": 0.03}]}, marks=pytest.mark.slow
        ),
        pytest.param(
            {"network.loss": 0.09, "protocol.pre_vote": "on", "cluster.nodes": 3},
            marks=pytest.mark.slow,
        ),
        pytest.param({"network.loss": 0.2}, marks=pytest.mark.slow),
    ],
)
def test_loss_alone_causes_as_many_elections_as_in_a_full_simulation(keys):
    lossy = PAPER.replace(**{"network.latency_ms": {"uniform": [1, 5]}, **keys})
    expected = raftfast.run(lossy, 1, stalls=(1, (1, 2))).expectation.needless_per_month
    duration_ms = 15 * MONTH_MS / expected
    counted = raftfast.run(steady(lossy, [], duration_ms), 20, jobs=1).samples["leader_changes"]
    assert counted.mean() == pytest.approx(15, rel=0.3)


@pytest.mark.slow
@pytest.mark.parametrize("loss", [0.001, 0.01, 0.05])
def test_with_aten_loss_causes_about_as_many_elections_as_in_a_plain_run(loss):
    lossy = PAPER.replace(detector="aten", heartbeat=100, latency=(0.2, 1), loss=loss)
    estimate = expectation_for(lossy, (1, (1, 2)), size=100).needless_per_month
    hour_ms = 3.6e6
    counted = raftfast.run(steady(lossy, [], hour_ms), 4, jobs=1).samples["leader_changes"]
    assert 0.5 < estimate / (counted.mean() * MONTH_MS / hour_ms) < 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "stall_ms"), [("paper", 180), ("etcd", 1050), ("cockroachdb", 1800), ("nomad", 1450)]
)
def test_with_writes_a_stall_deposes_the_leader_as_often_as_in_a_plain_run(name, stall_ms):
    scenario = Scenario.of(name, writes_per_s=100)
    # Each election redraws timeouts, so the crashes must be as frequent as in the long run.
    every_ms = 300 * stall_ms
    pause = {"do": "pause", "who": "leader", "every_ms": every_ms, "for_ms": stall_ms}
    crash = {"do": "crash", "who": "leader", "every_ms": 3 * every_ms, "for_ms": 3 * stall_ms}
    plain = raftfast.run(steady(scenario, [pause, crash], 300 * every_ms), 20)
    chance = plain["leader_changes.mean"] / 300 - 1 / 3
    expected = expectation_for(scenario, (1, stall_ms), crashes=MONTH_DAYS / 3)
    assert 0.1 < chance < 0.9
    assert expected.needless_per_month / MONTH_DAYS == pytest.approx(chance, abs=0.04)


@pytest.mark.slow
def test_every_preset_replaces_its_leaders():
    """Some presets lose their state in a crash, or have an unsafe quorum."""
    kinds = [constants.FAULT_CRASH, constants.FAULT_PAUSE, constants.FAULT_ISOLATE] * 3
    for name in preset.names():
        cluster = player.Player(Scenario.preset(name))
        rows, played = cluster.play(1, 0, player.episodes(kinds, range(9), 50 * cluster.timeout_ns))
        assert played == 9 and rows[:, constants.EPISODE_CHANGES].all(), name


def test_a_follower_with_a_shorter_log_stays_behind():
    lagging = PAPER.replace(**{"cluster.log": [1, 2, 2, 2, 2]})
    rows, played = player.Player(lagging).play(
        1, 0, player.episodes(constants.FAULT_CRASH, range(100))
    )
    assert played == 100 and {*rows[:, constants.EPISODE_LEADER]} == {1, 2, 3, 4}


def test_both_backends_play_the_same_episodes(monkeypatch):
    kinds = [constants.FAULT_CRASH, constants.FAULT_PAUSE, constants.FAULT_ISOLATE]
    planned = player.episodes([*kinds, constants.FAULT_DISK_STALL] * 3, np.arange(12) * 1e15, 3e9)
    scenario = Scenario.preset("etcd-3.5", ["clients.lease=pd", "writes_per_s=20"])
    found = []
    for backend in ("compiled", "python"):
        monkeypatch.setattr(engine, "name", lambda backend=backend: backend)
        found.append(player.Player(scenario).play(1, 0, planned)[0].tolist())
    assert found[0] == found[1]
    assert all(row[constants.EPISODE_CHANGES] for row in found[0])


@pytest.mark.slow
def test_intervals_cover_the_truth_despite_state_within_a_trial():
    rng = np.random.default_rng(1)
    population = rng.exponential(size=10**6) + rng.uniform(0, 2, 10**6)
    truth = failover_metrics(population, np.arange(population.size) % 10, trials=10)
    covered = dict.fromkeys(("failover_ms", "failover_tail_ms", "failover_p99_ms"), 0)
    for _ in range(200):
        times = [rng.exponential(size=50) + rng.uniform(0, 2) for _ in range(40)]
        found = failover_metrics(np.concatenate(times), np.arange(40).repeat(50), trials=40)
        for name in covered:
            covered[name] += found[f"{name}_ci95_low"] <= truth[name] <= found[f"{name}_ci95_high"]
    assert all(178 <= count <= 199 for count in covered.values()), covered


@pytest.mark.slow
def test_stalls_too_short_to_simulate_still_count_as_time_without_a_leader():
    scenario = with_stalls(Scenario.preset("etcd-3.5"), (10, (200, 400)))
    expected = LongTrials(scenario, scenario_stall_rates(scenario), 0).expectation(240)
    assert expected.needless_per_month == 0
    assert expected.outage_ms_per_month == pytest.approx(10 * 30.4375 * 300, rel=0.05)


@pytest.mark.slow
def test_elections_without_a_fault_add_to_those_of_stalls():
    lossy = PAPER.replace(**{"network.loss": 0.03})
    alone = ClusterJudge(with_stalls(lossy, (1e-3, (500, 600))), 1).rough_rate().value
    both = ClusterJudge(with_stalls(lossy, (alone / MONTH_DAYS, (500, 600))), 1).rough_rate().value
    assert both == pytest.approx(2 * alone, rel=0.25)


@pytest.mark.parametrize(
    ("strategy", "may_learn"), [("uniform", False), ("slots", False), ("uniform_ms + term", True)]
)
def test_frequent_harmless_stalls_shorten_a_trial_only_if_the_strategy_may_learn(
    strategy, may_learn
):
    cluster = Scenario.of("etcd", election_timeout=5000, strategy=strategy)
    stalling = with_stalls(cluster, (24, {"p50": 200, "p99": 1500}))
    months = LongTrials(stalling, scenario_stall_rates(stalling)).months
    assert months == pytest.approx(6 if may_learn else 41, rel=0.02)


def test_a_shorter_timeout_only_adds_stalls_to_the_schedule():
    (rate,) = scenario_stall_rates(with_stalls(PAPER, (0.3, (0, 1000))))
    few, many = (
        Schedule([ScreenedStall(rate, harmless_ms)], 50, 1, Precision()).faults(1, [0])[0]
        for harmless_ms in (900, 100)
    )
    assert len(few) == pytest.approx(48 + 0.03 * 48 * MONTH_DAYS, abs=1)
    assert set(map(tuple, few)) < set(map(tuple, many))


@pytest.mark.parametrize(
    "keys",
    [
        {"timer": "keep"},
        {"strategy": "slots"},
        {"strategy": "priority"},
        {"strategy": "dynatune"},
        {"log": [1, 2, 2, 2, 2]},
        {"link": [{"from": 0, "to": 1, "latency_ms": 30}]},
        {"drift_ppm": 100},
    ],
    ids=str,
)
def test_only_listed_keys_let_a_cluster_forget_its_stalls(keys):
    plain = Scenario.of(None, pre_vote="on", loss=0.01, persist_ms=2, strategy="uniform")
    assert forgets_stalls(plain)
    assert not forgets_stalls(plain.replace(**keys))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("timer", "per_day", "is_shortened"),
    [("redraw", 1, True), ("redraw", 0.05, False), ("keep", 1, False)],
)
def test_only_a_rejected_cluster_without_memory_gets_other_trials(timer, per_day, is_shortened):
    stalling = with_stalls(PAPER.replace(timer=timer), (per_day, (50, 200)))
    rates = scenario_stall_rates(stalling)
    usual = LongTrials(stalling, rates, 1, Precision(1000)).expectation()
    quick = LongTrials(stalling, rates, 1, Precision(1000, rejected_per_month=2)).expectation()
    assert (quick != usual) == is_shortened
    assert quick.failover_ms == pytest.approx(usual.failover_ms, rel=0.04)
    assert quick.needless_per_month == pytest.approx(usual.needless_per_month, rel=0.1)
