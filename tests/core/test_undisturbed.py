"""Settling undisturbed campaigns changes no result and no count (core/shortcuts/undisturbed.py)."""

from __future__ import annotations

from contextlib import suppress

import pytest
from hypothesis import assume, given, settings, strategies as st

from raftfast import InputError, Scenario, run
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios import preset

from ..support.examples import examples
from ..support.scenarios import tables
from ..support.shortcuts import assert_shortcuts_change_nothing, outcome

EXAMPLES = examples(40)


@pytest.mark.parametrize("name", preset.names())
def test_presets(name, monkeypatch):
    # Lanes would take most trials before this shortcut sees them.
    monkeypatch.setattr("raftfast.runs.worker.obstacle", lambda *_: "turned off")
    scenarios = [Scenario.preset(name)]
    for kind in ("cold-start", "leader-crash"):
        for nodes in (3, 6):
            # Some presets list their servers.
            with suppress(InputError):
                keys = {"cluster": {"nodes": nodes}, "scenario": {"kind": kind}}
                scenarios.append(Scenario.from_dict({"preset": name, **keys}))
    for scenario in scenarios:
        assert_shortcuts_change_nothing(scenario, 150)


@st.composite
def elections(draw: st.DrawFn) -> Scenario:
    """Random scenarios whose campaigns can be settled."""
    drawn = draw(tables(large=False))
    drawn["cluster"] |= {"witnesses": [], "learners": []}
    # Latencies are short beside the timeouts, so that most campaigns are undisturbed.
    latency = st.sampled_from([0.0, 0.5, 2.0, {"uniform": [1, 5]}, {"exponential": 1.5}])
    link = {"from": 0, "to": 1, "latency_ms": draw(latency)}
    drawn["network"] = {"latency_ms": draw(latency)}
    if drawn["cluster"]["nodes"] > 1 and draw(st.booleans()):
        drawn["network"]["link"] = [link]
    drawn["protocol"] |= {"wait_for": "quorum", "repoll_ms": 0.0, "repoll_denied": False}
    drawn["timeouts"].pop("detector", None)
    drawn["node"] = {"drift_ppm": drawn["node"]["drift_ppm"]}
    drawn["scenario"] |= {"event": [], "writes_per_s": 0.0}
    if drawn["scenario"]["kind"] == "steady":
        drawn["scenario"]["kind"] = "cold-start"
    drawn["stop"]["on"] = draw(st.sampled_from(["leader", "leader", "leader", "followed"]))
    return Scenario.from_dict(drawn)


@settings(max_examples=EXAMPLES)
@given(elections())
def test_random_elections(scenario):
    assume(Worker(engine_config(scenario), "python").ensemble.settles_campaigns)
    assert_shortcuts_change_nothing(scenario, 100)


def test_most_elections_need_no_events():
    worker = Worker(engine_config(Scenario.preset("etcd-3.5").under("leader-crash")), "python")
    ensemble = worker.ensemble
    pushed = 0
    for trial in range(200):
        ensemble.run_trial(1, trial)
        pushed += ensemble.queue.sequence > 0
    assert pushed < 50


def test_both_backends_settle_the_same(both):
    for name in ("default", "paper", "etcd-3.5", "mongodb"):
        scenario = Scenario.from_dict({"preset": name, "scenario": {"kind": "leader-crash"}})
        python, compiled = (outcome(scenario, 500, engine=engine) for engine in both)
        assert python == compiled


def test_a_fast_clock_elects_nobody_before_the_crash():
    # Heartbeats wait for the tick at 15 ms, and a timeout of 4 ticks can be over after 13.5 ms.
    keys = ["timeouts.election_ms=[20, 40]", "timeouts.heartbeat_ms=13", "timeouts.tick_ms=5"]
    keys += ["node.drift_ppm=1e5", "network.latency_ms=0", "protocol.catch_up_ms=150"]
    scenario = Scenario.preset("default", [*keys, "scenario.kind=leader-crash"])
    assert run(scenario, 300).samples["election_ms"].min() == 0
    assert_shortcuts_change_nothing(scenario, 300)
