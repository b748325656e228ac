"""Availability, connections and logs under heavy loss and long cuts."""

from itertools import cycle

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.scenarios import preset

pytestmark = pytest.mark.skipif(raftfast.backend != "compiled", reason="takes minutes")


def steady(name, nodes, duration_ms, *events, trials=20, **keys):
    tables = {
        "preset": name,
        "cluster": {"nodes": nodes, "leader": 0, "log": "equal", "down": []},
        "scenario": {"kind": "steady", "event": [*events]},
        "stop": {"on": "duration", "duration_ms": duration_ms, "limit_ms": duration_ms},
    }
    return raftfast.run(Scenario.from_dict(tables).replace(**keys), trials, jobs=1)


def availability(result):
    """A summary would take several times as long as two trials."""
    return 1 - result.samples["unavailable_ms"].mean() / result.scenario.stop.duration_ms


def block(sender, to, at_ms=0, **more):
    return {"do": "block", "from": sender, "to": to, "at_ms": at_ms, **more}


@pytest.mark.slow
@pytest.mark.parametrize(("name", "nodes"), list(zip(preset.names(), cycle((3, 5)))))
def test_a_cluster_is_available_without_loss_and_not_with_heavy_loss(name, nodes):
    duration_ms = 200 * Scenario.preset(name).timeouts.election_ms[1]

    def available(**network):
        return availability(steady(name, nodes, duration_ms, trials=2, network=network))

    assert available(loss=0) == 1
    assert max(available(loss=loss) for loss in (0.99, 0.9999, 1)) < 0.05
    responses = {"from": [*range(1, nodes)], "to": 0, "one_way": True, "loss": 0.9999}
    unheard = steady(name, nodes, duration_ms, trials=2, network={"link": [responses]})
    assert availability(unheard) < 0.05 or unheard.samples["leader_changes"].all()


@pytest.mark.parametrize("kind", ["cold-start", "leader-crash"])
def test_a_leader_that_is_elected_despite_loss_does_not_count_for_long(kind):
    keys = {"scenario": {"kind": kind}, "network": {"loss": 0.97}}
    result = steady("paper", 3, 600_000, protocol={"quirks": ["deaf-to-responses"]}, **keys)
    assert 0 < result.samples["unavailable_ms"].min() < 600_000
    assert result.samples["unavailable_ms"].mean() > 0.995 * 600_000


@pytest.mark.parametrize("name", ["mongodb", "redpanda", "braft"])
def test_a_leader_without_a_quorum_is_replaced(name):
    events = {"do": "crash", "who": 1, "at_ms": 0}, block(0, [2, 3])
    result = steady(name, 5, 600_000, *events, scenario={"writes_per_s": 20})
    assert result["rate.availability"] > 0.9


def test_pysyncobj_elects_once_if_one_link_is_cut():
    result = steady("pysyncobj", 3, 18_000, block(0, 1, [5000, 6000], for_ms=8000))
    assert {*result.samples["leader_changes"]} == {1}


@pytest.mark.parametrize(
    ("timeout_ms", "cut_s", "outage_s"),
    [(None, 32, 32.3), (300_000, 32, 57), (40_000, 32, 42), (1e6, 240, 343), (300_000, 320, 320.3)],
)
def test_a_cut_lasts_until_tcp_retransmits_or_reconnects(timeout_ms, cut_s, outage_s):
    cut = {"do": "partition", "groups": [[0], [1]], "at_ms": 1000, "for_ms": 1000 * cut_s}
    network = {"latency_ms": 2, "connection_timeout_ms": timeout_ms}
    result = steady("etcd-3.5", 3, 500_000, cut, network=network)
    assert result["unavailable_ms.p50"] / 1000 == pytest.approx(outage_s, abs=1.5)


def test_a_connection_cannot_close_before_its_first_retransmission():
    with pytest.raises(InputError, match="from 250"):
        Scenario.preset("etcd-3.5", ["network.connection_timeout_ms=0"])


@pytest.mark.sampled
@pytest.mark.parametrize("timer", ["redraw", "keep"])
def test_servers_that_have_fallen_behind_wait_longer(timer):
    def campaigners(strategy):
        events = block(0, [1, 2], 920), {"do": "crash", "who": 0, "at_ms": 1000}
        keys = {"timeouts": {"strategy": strategy, "timer": timer}, "scenario.writes_per_s": 2000}
        scenario = steady("paper", 5, 1300, *events, **keys).scenario
        traces = (raftfast.trace(scenario, trial) for trial in range(10))
        return {x.server for trace in traces for x in trace.events if x.role == "candidate"}

    assert campaigners("by-log") == {3, 4}
    assert campaigners("uniform") >= {1, 2}


def test_servers_that_have_caught_up_no_longer_wait():
    crash = {"do": "crash", "who": 0, "at_ms": 1000}
    results = (
        steady("paper", 3, 3000, crash, cluster={"log": [3, 2, 1]}, timeouts={"strategy": name})
        for name in ("by-log", "uniform")
    )
    assert np.array_equal(*(result.samples["detect_ms"] for result in results))


def test_logs_grow_with_dynatune():
    keys = {"timeouts.strategy": "dynatune", "scenario.writes_per_s": 100}
    assert steady("paper", 3, 10_000, block(0, 1, 1000), **keys)["leader_changes.mean"] < 3
