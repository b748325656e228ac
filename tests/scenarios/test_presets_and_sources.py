"""Rules that every preset must follow, and values that follow from the systems' sources."""

import warnings

import numpy as np
import pytest

import raftfast
from raftfast.scenarios import preset
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="takes minutes without the compiler")

LATEST_MS = {
    "braft": 2000,  # Its timer is 1 to 2 s, whereas election_ms is the lease.
    # These systems triple the first timeout.
    "vault": 30_000,
    "vault-1.17": 30_000,
    "openbao": 30_000,
}


def run(name, trials=2000, **keys):
    with warnings.catch_warnings(action="ignore"):
        return raftfast.run(raftfast.Scenario.preset(name).replace(**keys), trials, jobs=1)


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_every_preset_states_how_it_was_validated(name):
    assert preset.describe(name).validated in preset.VALIDATIONS or name == "default"


def cold_start(name):
    cold = {"scenario.kind": "cold-start", "stop.on": "leader", "cluster.nodes": 3}
    original = raftfast.Scenario.preset(name)
    if original.cluster.down or not isinstance(original.cluster.log, str):
        del cold["cluster.nodes"]
    return cold


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_every_preset_campaigns_within_its_longest_timeout(name):
    original, cold = raftfast.Scenario.preset(name), cold_start(name)
    timeouts, delay_ms = original.timeouts, 10 if original.node.process_ms.kind != "constant" else 0
    latest_ms = LATEST_MS.get(name, timeouts.election_ms[1] + timeouts.poll_ms[1] + delay_ms)
    assert run(name, **cold)["detect_ms.max"] <= latest_ms


@pytest.mark.slow
@pytest.mark.parametrize("name", preset.names())
def test_the_formula_uniform_ms_reproduces_every_preset(name):
    timeouts, cold = raftfast.Scenario.preset(name).timeouts, cold_start(name)
    # etcd 2.3 draws at every tick, so that its timeouts are not uniform.
    if timeouts.timer != "redraw-each-tick":
        for keys in ({}, cold, {"cluster.log": "distinct", "network.latency_ms": 30}):
            assert (
                run(name, 300, **keys).digest
                == run(name, 300, strategy="uniform_ms", **keys).digest
            )


@pytest.mark.sampled
@pytest.mark.parametrize("name", preset.names())
def test_every_preset_runs_a_steady_scenario_for_a_fixed_duration(name):
    assert run(name, 1, **{"scenario.kind": "steady"}).scenario.stop.on == "duration"


@pytest.mark.slow
@pytest.mark.parametrize("backoff", ["failures", "rejections", "lost-elections"])
def test_a_running_timer_keeps_its_backoff(backoff):
    keys = {"cluster.log": "distinct", "timeouts.backoff": backoff, "network.latency_ms": 30}
    assert (
        run("paper", 5000, **keys).digest
        == run("paper", 5000, strategy="uniform_ms", **keys).digest
    )


@pytest.mark.parametrize("timer", ["poll", "poll-own-draw"])
def test_a_polling_timer_starts_with_its_server(timer):
    polled, unpolled = (
        run("paper", **{"scenario.kind": "cold-start", "timeouts.timer": x})
        for x in (timer, "redraw")
    )
    assert np.array_equal(polled["detect_ms"], unpolled["detect_ms"])


def test_a_new_braft_group_campaigns_at_the_first_expiry():
    result = run("braft", **{"scenario.kind": "cold-start", "cluster.nodes": 3})
    assert result["detect_ms.mean"] == pytest.approx(
        1250, abs=15
    )  # The least of three in 1 to 2 s.


@pytest.mark.parametrize(("low", "timeouts"), [(40, 10), (10, 16), (80, 2)])
def test_jraft_lowers_its_target_at_every_second_timeout(low, timeouts):
    """The targets are 100, 80, 64, 52, 42, 32, 22, 12 and 2."""
    keys = {"cluster.nodes": 3, "cluster.leader": 0, "protocol.priority": "decay-skip"}
    keys |= {"timeouts.timer": "redraw", "timeouts.election_ms": [1000, 1001]}
    result = run("jraft", 50, **keys, **{"protocol.priorities": [100, low, low]})
    assert round(result["detect_ms.mean"] / 1000) == timeouts


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("words", "text", "is_said"),
    [
        ("jraft -p protocol.priorities=[9,4,4,4,4]", "decay-skip", True),
        ((
        "jraft -p protocol.priorities=[9,4,4,4,4] --strategy uniform_ms+priority"
        ), "no effect", False),
        ((
        "nuraft -p protocol.priority=decay-fixed -p protocol.priorities=[4,9,4,4,4]"
        ), "cluster.leader=1", True),
        ((
        "redpanda -p protocol.priorities=[4,9,4,4,4] -p cluster.leader=0"
        ), "is server 0, although", True),
        ("redpanda -p protocol.priorities=[4,9,4,4,4] -p cluster.leader=1", "although", False),
        ("pysyncobj --scenario rolling-restart", "0.3.16", True),
        ("openraft", "openraft-0.9.9", True),
        ("cockroachdb", "clients.lease=", True),
        ("cockroachdb --clients cockroachdb", "clients.lease=", False),
        ("clickhouse-keeper -p election_timeout_lower_bound_ms=2000", "must be above", True),
        *((f"{x} -p performance_multiplier=0", "must be", True) for x in ("vault", "openbao")),
    ],
)  # fmt: skip
def test_preset_notes_and_rejections_appear_only_where_they_apply(words, text, is_said):
    done = command("run", *words.split(), "-n", "5")
    assert (text in " ".join((done.stdout + done.stderr).split())) == is_said


def test_cockroachdb_names_the_version_that_remembers_its_leader():
    scenario = raftfast.Scenario.preset("cockroachdb")
    assert "remember-leader" in scenario.protocol.quirks
    assert "CockroachDB 24.3" in command("presets", "cockroachdb").stdout
