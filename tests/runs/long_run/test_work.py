"""The budgets of plain runs and of comparisons do not depend on the shortcuts."""

import pytest
from msgspec.structs import replace

from raftfast import Scenario, engine
from raftfast.core.constants import FAULT_CRASH
from raftfast.runs.long_run.plain_run import SteadyTrials
from raftfast.runs.long_run.player import Player, episodes
from raftfast.runs.long_run.stalls import steady
from raftfast.runs.long_run.work import event_cost
from raftfast.runs.worker import Worker

DISK = {"persist_ms": {"p50": 2, "p99": 15, "max": 250}, "writes_per_s": 50}
CLUSTERS = [{}, DISK, {**DISK, "loss": 0.005}, {"latency": {"p50": 1, "p99": 6, "max": 900}}]


@pytest.mark.parametrize("name", ["etcd-3.5", "paper"])
@pytest.mark.parametrize("keys", CLUSTERS, ids=str)
def test_the_work_is_the_same_without_shortcuts(monkeypatch, name, keys):
    def work(every_event):
        monkeypatch.setenv("RAFTFAST_EVERY_EVENT", str(every_event))
        cluster = Scenario.of(name, **keys)
        trials = SteadyTrials(steady(cluster, [], 1e6))
        trials.config = replace(trials.config, every_event=bool(every_event))
        player = Player(cluster, keeps_writes=True)
        assert player.config.every_event == every_event
        player.play(1, 0, episodes(FAULT_CRASH, [0] * 5))
        return trials.run(0, 10**11), trials.work, player.events

    assert work(0) == work(1)


@pytest.mark.parametrize(
    ("keys", "lowest", "highest"),
    [
        ({}, 0.0005, 0.002),
        ({"loss": 0.005, "thin_streams": False}, 0.0005, 0.002),
        ({"loss": 0.1, "thin_streams": False}, 0.1, 0.4),
        ({"loss": 0.005}, 0.005, 0.02),
        ({"loss": 0.1}, 0.4, 1),
        (DISK, 0.05, 0.4),
        ({"latency": {"lognormal": [100, 1]}}, 0.5, 1),
        # Heartbeat skipping makes these events cheap, but a lower price would change results.
        ({"latency": {"p50": 5, "p99": 11, "max": 1000}, "loss": 0.005}, 1, 1),
        ({"strategy": "dynatune"}, 1, 1),
        ({"strategy": "phi-accrual", **DISK}, 1, 1),
    ],
    ids=str,
)
def test_disturbances_make_events_expensive(keys, lowest, highest):
    assert lowest <= event_cost(steady(Scenario.of("etcd-3.5", **keys), [], 1e6)) <= highest


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("name", "keys"),
    [
        ("etcd", {"latency": {"lognormal": [30, 0.8]}, "process_ms": 0.1}),
        ("etcd", {"latency": {"lognormal": [60, 0.7]}, "heartbeat-interval": 20}),
        ("etcd", {"latency": {"lognormal": [3, 1]}, "loss": 0.005}),
        ("etcd", {"latency": {"lognormal": [3, 0.8]}, "strategy": "phi-accrual"}),
        ("etcd", {"latency": 3, "loss": 0.08}),
        ("consul", {"latency": {"lognormal": [20, 1]}, "raft_multiplier": 1}),
        ("nomad", {"latency": {"exponential": 1}, "loss": 0.005}),
        ("nomad", {"latency": 8, "process_ms": {"exponential": 0.3}, "loss": 0.005}),
        ("paper", {"latency": {"lognormal": [0.2, 1]}, "process_ms": {"exponential": 0.3}}),
    ],
    ids=str,
)
def test_the_price_is_near_the_fraction_of_events_that_are_simulated(name, keys):
    scenario = Scenario.of(name, **keys)
    cluster = steady(scenario, [], 20_000 * scenario.timeouts.heartbeat_ms)
    worker = Worker(SteadyTrials(cluster).config, engine.name())
    _, events = worker.run(1, 0, 1)
    simulated = 1 - worker.ensemble.heartbeat_skipping.events / events
    assert 1 / 3 < event_cost(cluster) / (simulated + 1 / 1024) < 3
