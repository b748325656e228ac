"""Results are the same on both backends, for any number of workers and any chunk size."""

from typing import Any

import numpy as np
import pytest
from hypothesis import example, given, settings, strategies as st
from msgspec.structs import replace

import raftfast
import raftfast.runs.engine_config
from raftfast import Scenario
from raftfast.errors import RunError
from raftfast.runs import worker
from raftfast.runs.engine_config import engine_config
from raftfast.runs.traces.trace import trace
from raftfast.runs.worker import Worker
from raftfast.scenarios import preset
from raftfast.statistics.columns import COLUMNS
from tests.support.examples import examples
from tests.support.scenarios import scenarios

EXAMPLES = examples(10)
SATURATED = Scenario.from_dict(
    {
        "cluster": {"nodes": 101},
        "network": {"latency_ms": {"uniform": [1, 200]}, "loss": 0.3, "duplicate": 0.3},
        "node": {"process_ms": 40},
        "stop": {"on": "stable", "stable_ms": 100, "limit_ms": 400},
    }
)


def many_events(builtin: str, nodes: int) -> Scenario:
    return Scenario.preset("paper", [f"cluster.nodes={nodes}"]).under(builtin)


def losing(elections: int, **timeouts: Any) -> Scenario:
    """A cluster where each of two servers loses so many elections in a row: its backoff, which
    grows each time, must not overflow."""
    return Scenario.from_dict(
        {
            "cluster": {"nodes": 2},
            "scenario": {"kind": "cold-start"},
            "timeouts": {"election_ms": 1, "heartbeat_ms": 1, "backoff_max_ms": 1, **timeouts},
            "network": {"loss": 1},
            "stop": {"limit_ms": elections},
        }
    )


PAUSES = Scenario.from_dict(
    {
        "scenario": {
            "kind": "steady",
            "event": [{"do": "pause", "who": i % 5, "at_ms": 100 + 9 * i} for i in range(65)],
        },
        "stop": {"duration_ms": 2000},
    }
)
# A million writes a second, each during another or while the server is paused.
BUSY_DISKS = Scenario.from_dict(
    {
        "node": {"persist_ms": 20},
        "scenario": {
            "kind": "steady",
            "writes_per_s": 1e6,
            "event": [{"do": "pause", "who": [0, 1, 2, 3, 4], "at_ms": 100}],
        },
        "stop": {"duration_ms": 1e6},
    }
)
TINY_TICKS = Scenario.from_dict({"timeouts": {"tick_ms": 1e-6}, "node": {"drift_ppm": 1}})


@pytest.mark.slow
@settings(max_examples=EXAMPLES)
@given(scenarios(large=False), st.integers(0, 2**64 - 1))
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_both_backends_agree_and_safety_holds(both, scenario, seed):
    assert_agreement_and_safety(both, scenario, seed)


EXTREMES = {
    "tiny ticks": TINY_TICKS,
    "saturated": SATURATED,
    "bridge": many_events("bridge", 14),
    "deaf": many_events("deaf", 65),
    "rolling restart": many_events("rolling-restart", 33),
    "pauses": PAUSES,
    "busy disks": BUSY_DISKS,
    "backoff of Kafka": losing(500, backoff="kafka-2024", backoff_ms=1e9),
    # 2^63 ns are 9224 times the longest backoff_ms.
    "lost elections": losing(9500, backoff="lost-elections", backoff_ms=1e9),
    "failures": losing(500, backoff="failures", backoff_factor=1000),
}


@pytest.mark.sampled
@pytest.mark.filterwarnings("ignore:.*no leader would last")
@pytest.mark.parametrize("name", EXTREMES)
def test_both_backends_agree_and_safety_holds_in_extreme_scenarios(both, name):
    seed = 2**64 - 1 if name == "saturated" else 1
    assert_agreement_and_safety(both, EXTREMES[name], seed)


def assert_agreement_and_safety(both, scenario, seed):
    trials = 3 if scenario.cluster.nodes < 10 else 1
    python, compiled = (
        raftfast.run(scenario, trials, seed, jobs=1, engine=engine) for engine in both
    )
    for name in COLUMNS:
        np.testing.assert_array_equal(python.samples[name], compiled.samples[name], err_msg=name)
    assert python.digest == compiled.digest
    assert python.events == compiled.events
    assert python.broken == compiled.broken
    # Servers that forget their votes may violate the other invariants, but never this one.
    if scenario.cluster.quorum == "majority":
        assert "a leader without a majority of votes" not in python.broken


@pytest.mark.parametrize(
    "change",
    [
        {"network.loss": 0.2},
        {"network.latency_ms": 40},
        {"timeouts.election_ms": [300, 500]},
        {"timeouts.heartbeat_ms": 20},
    ],
)
def test_a_reconfigured_worker_runs_as_a_new_one(engine, change):
    scenario = Scenario.from_dict({"scenario": {"kind": "leader-crash"}})
    first, second = engine_config(scenario), engine_config(scenario.replace(**change))
    worker = Worker(first, engine)
    before = worker.run(2, 5, 20)[0].copy()
    worker.reconfigure(second)
    after = worker.run(2, 5, 20)[0]
    assert not np.array_equal(before, after)
    assert np.array_equal(after, Worker(second, engine).run(2, 5, 20)[0])


@pytest.mark.parametrize("name", preset.names())
def test_reconfigured_lanes_have_the_settings_of_new_lanes(name):
    scenario = Scenario.from_dict({"preset": name, "scenario.kind": "leader-crash"})
    longer = {"timeouts.election_ms.low": 2 * scenario.timeouts.election_ms[0]}
    second = engine_config(scenario.replace(**longer, **{"network.latency_ms": 9}))
    worker, new = Worker(engine_config(scenario), "python"), Worker(second, "python")
    worker.reconfigure(second)
    assert (worker.lanes and worker._lane_config) == (new.lanes and new._lane_config)


def test_a_reconfigured_worker_uses_lanes_only_without_duplicates():
    configs = [engine_config(Scenario.from_dict({"network.duplicate": x})) for x in (0.1, 0, 0.1)]
    worker = Worker(configs[0], "python")
    # With the same server fields, only the network is reconfigured.
    for config, settles in zip(configs, (0, 1, 0), strict=True):
        worker.reconfigure(replace(configs[0], probabilities=config.probabilities))
        assert (worker.lanes is not None) == settles


@pytest.mark.slow
def test_workers_do_not_change_the_result(engine, monkeypatch):
    monkeypatch.setattr("raftfast.runs.batch._PROCESS_MIN_TRIALS", 1)  # Python needs processes.
    scenario = Scenario.from_dict({})
    one, two, three = (
        raftfast.run(scenario, 500, 7, jobs=jobs, engine=engine) for jobs in (1, 2, 3)
    )
    assert one.digest == two.digest == three.digest
    assert one.events == two.events == three.events


@pytest.mark.slow
@pytest.mark.parametrize("chunk", [1, 7, 100_000])
def test_the_chunk_size_does_not_change_the_result(engine, chunk, monkeypatch):
    scenario = Scenario.from_dict({"protocol": {"pre_vote": "on"}})
    expected = raftfast.run(scenario, 500, 7, engine=engine).digest
    monkeypatch.setattr("raftfast.runs.batch.CHUNK_MAX", chunk)
    assert raftfast.run(scenario, 500, 7, jobs=2, engine=engine).digest == expected


def test_a_shorter_run_is_a_prefix_of_a_longer_one(engine):
    scenario = Scenario.from_dict({"scenario": {"kind": "leader-crash"}})
    short, long = (raftfast.run(scenario, trials, 3, engine=engine) for trials in (300, 600))
    for name in COLUMNS:
        np.testing.assert_array_equal(short.samples[name], long.samples[name][:300])
    assert short.digest != long.digest


@pytest.mark.slow
def test_every_seed_gives_another_result(engine):
    scenario = Scenario.from_dict({})
    digests = {raftfast.run(scenario, 50, seed, engine=engine).digest for seed in range(20)}
    assert len(digests) == 20


# A stale leader that steps down: it has heard from nobody in this trial.
STALE_LEADER = Scenario.from_dict(
    {
        "timeouts": {"election_ms": [100, 150], "timer": "poll"},
        "protocol": {"check_quorum": True},
        "network": {"latency_ms": {"uniform": [1, 3000]}},
        "scenario": {"kind": "steady"},
        "stop": {"on": "duration", "duration_ms": 750, "limit_ms": 800},
    }
)

# A stale leader that has not measured any heartbeats, on which its lease depends.
STALE_DYNATUNE = Scenario.from_dict(
    {
        "timeouts": {"detector": "dynatune"},
        "protocol": {"pre_vote": "on", "refusals": "silent"},
        "scenario": {"kind": "steady"},
        "stop": {"on": "duration", "duration_ms": 5000},
    }
)


# A transfer gives a server a longer log.
TRANSFERS = Scenario.from_dict(
    {
        "cluster": {"nodes": 3, "log": [1, 0, 0]},
        "scenario": {"event": [{"do": "transfer", "every_ms": 100}]},
        "stop": {"on": "stable", "limit_ms": 5000},
    }
)


@pytest.mark.slow
@settings(max_examples=EXAMPLES // 2)
@given(scenarios(), st.integers(0, 2**64 - 1))
@example(TRANSFERS, 1)
@example(STALE_LEADER, 2)
@example(STALE_DYNATUNE, 7)
def test_a_trial_does_not_depend_on_the_trials_before_it(both, scenario, seed):
    config = engine_config(scenario)
    together = Worker(config, both[1]).run(seed, 0, 4)[0]
    for trial in (1, 3):
        alone = Worker(config, both[1]).run(seed, trial, 1)[0]
        np.testing.assert_array_equal(alone[:, 0], together[:, trial])


def test_scenarios_with_the_same_seed_use_common_random_numbers(both):
    """Pre-vote does not change the random timeouts, so the first timer expires at the same time."""
    baseline, pre_vote = (
        raftfast.run(Scenario.from_dict({"protocol": {"pre_vote": mode}}), 1000, engine=both[1])
        for mode in ("off", "on")
    )
    np.testing.assert_array_equal(baseline.samples["detect_ms"], pre_vote.samples["detect_ms"])


# Capacities grow without changing the results. At their limits the run fails.


@pytest.mark.slow
def test_a_growing_capacity_changes_nothing(engine, monkeypatch):
    expected = raftfast.run(SATURATED, 2, engine=engine)
    monkeypatch.setattr(worker, "_FIRST_CAPACITY", 1)
    result = raftfast.run(SATURATED, 2, engine=engine)
    # Events of attempts that ran out of capacity are not counted.
    assert (result.digest, result.events) == (expected.digest, expected.events)


@pytest.mark.slow
def test_a_total_delay_beyond_the_limit_is_reported(engine):
    slow = {"do": "slow", "from": 0, "to": 1, "add_ms": 1e9, "at_ms": 1}
    events = {"kind": "steady", "event": [slow] * 1001}
    scenario = Scenario.from_dict({"scenario": events, "stop": {"duration_ms": 100}})
    with pytest.raises(RunError, match=r"^trial 0: events slow a link by more than 1e\+12 ms"):
        raftfast.run(scenario, 3, jobs=1, engine=engine)


@pytest.mark.parametrize("limit", ["QUEUE_LIMIT", "TERMS_LIMIT"])
def test_exceeding_a_capacity_limit_is_reported(engine, limit, monkeypatch):
    monkeypatch.setattr(worker, limit, 4)
    monkeypatch.setattr(worker, "_FIRST_CAPACITY", 4)
    # Every vote is split: all timeouts are equal, and shorter than the latency.
    split = Scenario.from_dict(
        {
            "cluster": {"nodes": 9},
            "timeouts": {"election_ms": 20, "heartbeat_ms": 5},
            "network": {"latency_ms": 50},
            "node": {"process_ms": 30},
        }
    )
    with pytest.raises(RunError, match=r"^trial 0: more than 4 "):
        raftfast.run(split, 3, jobs=1, engine=engine)


@pytest.mark.slow
def test_a_trace_with_too_many_events_is_rejected(engine, monkeypatch):
    monkeypatch.setattr(worker, "TRACE_LIMIT", 5000)
    steady = {"scenario": {"kind": "steady"}, "stop": {"on": "duration", "duration_ms": 1e5}}
    with pytest.raises(RunError, match=r"^trial 0: more than 5,000 events to trace"):
        trace(Scenario.from_dict(steady), 0, engine=engine)
