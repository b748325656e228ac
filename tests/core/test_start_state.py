"""The state at the start of a trial: who leads, and in which terms the servers are."""

from collections import Counter

import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.runs.traces.timeline import server_states
from raftfast.runs.traces.trace import trace
from raftfast.scenarios import preset

STEADY = {"scenario.kind": "steady", "stop.duration_ms": 10_000}
CRASH = {"scenario.kind": "leader-crash"}


def test_a_leader_that_reaches_one_server_is_never_replaced():
    """openraft#2080: the leader's heartbeats keep server 3 from voting for anybody else."""
    events = [
        {"do": "isolate", "who": 4, "at_ms": 1000},
        {"do": "block", "from": 0, "to": [1, 2], "at_ms": 1000},
    ]
    keys = {"preset": "openraft", **STEADY, "cluster.leader": 0, "scenario.event": events}
    assert {*raftfast.run(keys, 20).samples["unavailable_ms"]} == {9000}


@pytest.mark.parametrize("log", ["equal", "distinct", [1, 1, 2, 2, 1]])
def test_the_given_leader_leads_or_crashes(engine, log):
    keys = {"cluster.leader": 3, "cluster.log": log}
    steady = raftfast.run({**keys, **STEADY, "stop.duration_ms": 400}, 20, engine=engine).samples
    assert {*steady["leader"]} == {3}
    assert 3 not in raftfast.run({**keys, **CRASH}, 100, engine=engine).samples["leader"]


def test_a_server_learns_a_higher_term_from_a_denied_pre_vote():
    """etcd#8501: server 0 has the longer log, and server 1 the higher term."""
    cluster = {"nodes": 3, "down": [2], "log": [2, 1, 2], "terms": [3, 6, 3]}
    scenario = Scenario.from_dict(
        {"preset": "etcd-3.5", "scenario.kind": "cold-start", "cluster": cluster}
    )
    assert {*raftfast.run(scenario, 100).samples["leader"]} == {0}
    transcript = trace(scenario, 0)
    assert transcript.final_leader == (0, 7)
    assert [state.term for state in next(server_states(transcript))[1]] == [3, 6, 3]


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["cold-start", "leader-crash", "steady"])
def test_equal_terms_change_no_result(engine, kind):
    keys = {
        "scenario.kind": kind,
        "network.loss": 0.3,
        "stop.on": "duration",
        "stop.duration_ms": 900,
    }
    digests = {
        raftfast.run({**keys, **terms}, 10, engine=engine).digest
        for terms in ({}, {"cluster.terms": [5000] * 5})
    }
    assert len(digests) == 1


def test_a_follower_in_a_higher_term_deposes_the_leader(both):
    keys = {
        **STEADY,
        "stop.duration_ms": 900,
        "cluster.leader": 0,
        "cluster.terms": [4, 4, 4, 2, 9],
    }
    first, second = (raftfast.run(keys, 30, engine=engine) for engine in both)
    assert (first.digest, first.violations) == (second.digest, 0)
    assert trace(first.scenario, 0).final_leader[1] > 9


@pytest.mark.parametrize(
    ("cluster", "message"),
    [
        ({"leader": 5}, r"must be an id below cluster\.nodes"),
        ({"leader": 1, "down": [1]}, r"because it is in cluster\.down"),
        ({"leader": 1, "witnesses": [1]}, r"because it is in cluster\.witnesses"),
        ({"leader": 1, "log": [2, 1, 1, 1, 1]}, "another server has a longer log"),
        ({"terms": [1, 2]}, "one term per server, 5 in all"),
        ({"terms": [1, 1, 1, 1, 2]}, r"set cluster\.leader"),
        ({"terms": [0] * 5}, "elected in term 0"),
        ({"terms": [3, 3, 2, 2, 2], "leader": 0}, "elected in term 3"),
    ],
)
def test_impossible_states_are_refused(cluster, message):
    with pytest.raises(InputError, match=message):
        Scenario.from_dict({**CRASH, "cluster": cluster})


@pytest.mark.usefixtures("cold_start")
def test_a_leader_has_no_effect_on_a_cold_start():
    (error,) = Scenario.from_dict({"cluster.leader": 1}).without_effect()
    assert "has no effect" in str(error)


@pytest.mark.parametrize(("do", "more"), [("block", {}), ("slow", {"add_ms": 1})])
@pytest.mark.parametrize("one_way", [False, True])
def test_both_ends_of_a_link_can_be_random(do, more, one_way):
    event = {"do": do, "from": "random", "to": "random", "every_ms": 10, "one_way": one_way, **more}
    keys = {**STEADY, "cluster.nodes": 3, "stop.duration_ms": 6000, "scenario.event": [event]}
    faults = [x for x in trace(Scenario.from_dict(keys), 0).events if x.is_link_fault]
    links = [(fault.server, fault.peer) for fault in faults]
    if not one_way:
        assert links[::2] == [link[::-1] for link in links[1::2]]
    counts = Counter(links[:: 1 if one_way else 2])
    assert {*counts} == {(a, b) for a in range(3) for b in range(3) if a != b}
    assert max(counts.values()) < 1.6 * min(counts.values())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["site-loss", "rolling-upgrade"])
@pytest.mark.parametrize("keys", [[], ["cluster.leader=2"], ["cluster.log=[1,2,1,2,1]"]])
def test_built_in_scenarios_have_one_leader_change(name, keys):
    scenario = Scenario.preset("etcd-3.5", keys).under(name)
    assert {*raftfast.run(scenario, 20).samples["leader_changes"]} == {1}
    assert trace(scenario, 0).events[0].server == scenario.cluster.leader


@pytest.mark.parametrize("name", ["site-loss", "rolling-upgrade"])
def test_built_in_scenarios_choose_a_possible_leader_in_every_preset(name):
    for scenario in map(Scenario.preset, preset.names()):
        if (
            scenario.cluster.nodes > 2
            and scenario.timeouts.heartbeat_ms < scenario.timeouts.election_ms[0]
        ):
            assert scenario.under(name).cluster.leader in scenario.cluster.possible_leaders
