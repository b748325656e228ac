"""A slow run names the setting that turns a shortcut off."""

from operator import attrgetter

import pytest

from raftfast import Scenario
from raftfast.core.shortcuts import lane_config
from raftfast.runs import shortcut_obstacles as obstacles
from raftfast.runs.shortcut_obstacles import find_obstacle

STEADY = {"scenario.kind": "steady"}
PHI = {**STEADY, "strategy": "phi-accrual"}
CRASH = {**STEADY, "scenario.event": [{"do": "crash", "who": "leader", "at_ms": 900}]}
LINK = {"from": 0, "to": 1}
LONG_TAIL = {"network.latency_ms": {"lognormal": [2, 0.4]}}


def test_every_condition_of_lanes_has_keys():
    scenario = Scenario.from_dict({})
    fields = {*lane_config.BOTH, *lane_config.FIRST_TERM, *lane_config.ROUNDS} - {"every_event"}
    for field in fields:
        for key in obstacles.KEYS[field].split():
            attrgetter(key)(scenario)  # This raises AttributeError unless the key exists.


@pytest.mark.parametrize(
    ("keys", "culprit"),
    [
        ({}, None),
        ({"node.persist_ms": 4}, None),
        ({"timeouts.election_ms": [150, 151]}, None),
        ({"timeouts.election_ms": [150, 151], "node.persist_ms": 4}, "node.persist_ms"),
        ({"node.process_ms": 1}, "node.process_ms"),
        ({"cluster.nodes": 64}, "cluster.nodes"),
        ({"cluster.nodes": 101}, "cluster.nodes"),
        ({"cluster.nodes": 71, "strategy": "slots"}, "cluster.nodes"),
        ({"cluster.learners": [1]}, None),
        ({"cluster.learners": [1], "timeouts.election_ms": [150, 150.1]}, "cluster.learners"),
        ({"cluster.witnesses": [1]}, "cluster.witnesses"),
        ({"stop.on": "followed"}, None),
        ({"stop.on": "followed", "timeouts.election_ms": [150, 151]}, "stop.on"),
        ({"strategy": "priority", "timeouts.timer": "poll"}, "the strategy priority"),
        ({"strategy": "slots", "protocol.priority": "decay-fixed"}, "protocol.priority"),
        (STEADY, None),
        ({**STEADY, "strategy": "adaptive"}, None),
        (PHI, None),
        ({**PHI, "network.loss": 0.01}, "phi-accrual together with network.loss"),
        ({**PHI, "network.latency_ms": 50}, "phi-accrual together with the high latency"),
        ({**STEADY, "strategy": "3 * gap_ms + u"}, None),
        ({**STEADY, "strategy": "3 * gap_ms + u", "timeouts.timer": "poll"}, "the strategy 3 *"),
        ({**STEADY, "strategy": "dynatune"}, "the strategy dynatune"),
        ({**STEADY, "strategy": "1 + 900 * u"}, "the strategy 1 + 900 * u"),
        ({**STEADY, "node.process_ms": 1}, None),
        ({**STEADY, "node.process_ms": 1, "timeouts.timer": "poll"}, None),
        ({**STEADY, "node.process_ms": 1, "timeouts.poll_ms": [5, 5]}, "node.process_ms"),
        ({**STEADY, "network.latency_ms": {"normal": [5, 3]}}, None),
        ({**STEADY, "network.idle_timeout_ms": 900}, None),
        ({**STEADY, "network.duplicate": 0.1}, "network.duplicate"),
        ({**STEADY, "network.latency_ms": {"exponential": 9}}, None),
        ({**STEADY, "network.latency_ms": {"exponential": 30}}, "latency of network.latency_ms"),
        ({**STEADY, "network.latency_ms": 99}, None),
        ({**STEADY, "network.latency_ms": 101}, "latency of network.latency_ms"),
        ({**STEADY, "network.link": [{**LINK, "latency_ms": 101}]}, "latency of network.link"),
        ({**STEADY, "network.link": [{**LINK, "duplicate": 0.1}]}, "network.link"),
        ({**STEADY, "network.latency_ms": 26, "network.loss": 0.01}, None),
        ({**CRASH, "network.latency_ms": 26}, None),
        ({**STEADY, **LONG_TAIL}, None),
        ({**STEADY, **LONG_TAIL, "network.loss": 0.01}, None),
    ],
    ids=str,
)
def test_the_key_that_disables_a_shortcut_is_named(keys, culprit):
    obstacle = find_obstacle(Scenario.from_dict(keys))
    if culprit is None:
        assert obstacle is None
    else:
        assert culprit in str(obstacle.suspect)


@pytest.mark.parametrize("server", [0, 2])
def test_a_formula_is_judged_by_the_shortest_timeout_of_any_server(server):
    keys = {**STEADY, "strategy": "low_ms + 10*u", "network.latency_ms": 20}
    keys["timeouts.server"] = [{"id": server, "election_ms": [60, 70]}]
    assert find_obstacle(Scenario.from_dict(keys)).suspect.key == "network.latency_ms"


@pytest.mark.parametrize("key", ["matrix_ms", "matrix_rtt_ms"])
def test_a_table_of_latencies_is_named_by_its_own_key(key, tmp_path):
    (tmp_path / "m.csv").write_text("0,900,900\n900,0,900\n900,900,0\n", "utf-8")
    keys = {**STEADY, "cluster.nodes": 3, f"network.{key}": str(tmp_path / "m.csv")}
    keys["network.link"] = [{**LINK, "latency_ms": 1}]
    assert (
        str(find_obstacle(Scenario.from_dict(keys)).suspect) == f"the high latency of network.{key}"
    )
