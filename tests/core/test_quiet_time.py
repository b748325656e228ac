"""Skipping quiet time changes no result, and not the number of events."""

from __future__ import annotations

import os
import random
from contextlib import suppress
from itertools import cycle
from typing import Any

import pytest

from raftfast import InputError, Scenario, run
from raftfast.runs.batch import Worker
from raftfast.runs.engine_config import EngineConfig, engine_config
from raftfast.scenarios import builtin, preset

from ..support.shortcuts import assert_shortcuts_change_nothing, outcome

EXAMPLES = int(os.environ.get("RAFTFAST_EXAMPLES", "40"))


def built_in(name: str, nodes: int) -> list[Scenario]:
    """The built-in scenarios that suit a preset."""
    scenarios = []
    # A day of all heartbeats takes seconds; `long_running` has the faults of member-down, too.
    for other in sorted({*builtin.names()} - {"member-down"}):
        # Some presets list their servers, and some have no disks.
        with suppress(InputError):
            scenarios.append(Scenario.preset(name, [f"cluster.nodes={nodes}"]).under(other))
    return scenarios


@pytest.mark.parametrize(("name", "nodes"), [*zip(preset.names(), cycle((3, 5)), strict=False)])
def test_built_in_scenarios(name, nodes):
    for scenario in built_in(name, nodes):
        assert_shortcuts_change_nothing(scenario, 1)


def long_running(chance: random.Random) -> dict[str, Any]:
    """Keys of a cluster that runs for long, with a few events of every kind."""
    name = chance.choice(["etcd-3.5", "tikv", "consul", "redpanda", "mongodb", "kafka", "default"])
    timeouts = Scenario.preset(name).timeouts
    longest_ms, heartbeat_ms = timeouts.election_ms[1], timeouts.heartbeat_ms
    duration_ms = 100 * longest_ms
    latencies = [
        {"uniform": [heartbeat_ms / 500, heartbeat_ms / 100]},
        {"lognormal": [heartbeat_ms / 200, 0.5]},
        {"lognormal": [heartbeat_ms / 10, 0.7]},
        {"exponential": heartbeat_ms / 20},
    ]
    nodes = chance.choice([3, 5, 6])
    keys: dict[str, Any] = {
        "preset": name,
        "cluster": {"nodes": nodes},
        "network": {"latency_ms": chance.choice(latencies)},
        "scenario": {"kind": "steady"},
        "stop": {"on": "duration", "duration_ms": duration_ms, "limit_ms": duration_ms},
    }
    if chance.random() < 0.3:
        keys["network"]["loss"] = chance.choice([0.001, 0.05])
    if chance.random() < 0.3:
        keys["network"]["link"] = [{"from": 0, "to": 1, "latency_ms": chance.choice(latencies)}]
    if chance.random() < 0.5:
        keys["node"] = {"persist_ms": {"lognormal": [heartbeat_ms / 25, 1]}}
        keys["scenario"]["writes_per_s"] = chance.choice([2, 50]) * 100 / heartbeat_ms
    faults = ["crash", "pause", "isolate", "partition", "slow"]
    faults += ["disk-stall"] * ("node" in keys)
    if chance.random() < 0.2:
        keys.setdefault("node", {})["drift_ppm"] = 500
    events = []
    for _ in range(chance.randint(1, 3)):
        do = chance.choice(faults)
        event: dict[str, Any] = {"do": do, "every_ms": duration_ms / chance.randint(1, 4)}
        event["for_ms"] = {"exponential": longest_ms * chance.choice([0.2, 1, 3])}
        if do == "partition":
            event["groups"] = [[0, "leader"]]
        elif do == "slow":
            event |= {"from": "leader", "to": "random", "add_ms": heartbeat_ms / 2}
        else:
            event["who"] = chance.choice(["leader", "random"])
        events.append(event)
    keys["scenario"]["event"] = events
    return keys


@pytest.mark.parametrize("seed", range(EXAMPLES))
def test_clusters_that_run_for_long(seed):
    scenario = Scenario.from_dict(long_running(random.Random(seed)))
    assert_shortcuts_change_nothing(scenario, 2)


def test_both_backends_skip_the_same(both):
    for seed in range(6):
        keys = long_running(random.Random(seed))
        keys["stop"] = {"on": "duration", "duration_ms": keys["stop"]["duration_ms"] / 8}
        keys["stop"]["limit_ms"] = keys["stop"]["duration_ms"]
        # Slow writes have distributions of their own.
        keys["node"] = {"persist_ms": {"exponential": 8}}
        keys["scenario"]["writes_per_s"] = 1
        scenario = Scenario.from_dict(keys)
        python, compiled = (outcome(scenario, 1, engine=engine) for engine in both)
        assert python == compiled


def test_a_reconfigured_worker_counts_entries_by_the_new_rate():
    def config(writes_per_s: float) -> EngineConfig:
        running = {"kind": "steady", "writes_per_s": writes_per_s}
        return engine_config(Scenario.from_dict({"preset": "etcd-3.5", "scenario": running}))

    often, rarely = config(500), config(0.2)
    worker, new = Worker(often, "python"), Worker(rarely, "python")
    worker.run(1, 0, 1)
    worker.reconfigure(rarely)
    worker.run(1, 0, 1)
    new.run(1, 0, 1)
    assert worker.ensemble.disks.entries == new.ensemble.disks.entries


def test_ten_years_have_as_many_elections_as_their_stalls_cause():
    # Times of years must fit where they are stored.
    year_ms = 365.25 * 86_400_000
    stall = {"do": "pause", "who": "leader", "every_ms": year_ms / 12, "for_ms": 5000}
    scenario = Scenario.from_dict(
        {
            "preset": "etcd-3.5",
            "scenario": {"kind": "steady", "event": [stall]},
            "stop": {"on": "duration", "duration_ms": 10 * year_ms},
        }
    )
    result = run(scenario, 100)
    changes = result.samples["leader_changes"]
    # A Poisson distribution with a mean of 120.
    assert abs(changes.mean() - 120) < 5 * (120 / 100) ** 0.5
    first_ms = result.samples["detect_ms"]
    assert abs(first_ms.mean() / (year_ms / 12) - 1) < 0.5
    assert result.histograms().trials == 100
    assert result.violations == 0
