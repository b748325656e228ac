"""A new leader waits for the old leader only while that server cannot respond."""

import numpy as np
import pytest

import raftfast
from raftfast import Scenario
from tests.support import shortcuts


def fault(do, after_ms=0, who=0, **fields):
    return {"do": do, "who": who, "at_ms": 5000 + after_ms, **fields}


def cluster(*events, **keys):
    keys |= {"cluster.leader": 0, "scenario.event": list(events)}
    return Scenario.of(
        "mongodb", electionTimeoutMillis=2000, kind="steady", duration=25_000, **keys
    )


def outage_ms(scenario):
    return np.median(raftfast.run(scenario, 30)["longest_outage_ms"])


RETURNS = {
    "pause": [fault("pause", for_ms=4000)],
    "cut": [fault("isolate", for_ms=4000)],
    "restart": [fault("pause"), fault("crash", 4000, for_ms=100)],
    "a cut outlasts a pause": [fault("pause", for_ms=3000), fault("isolate", for_ms=4000)],
    "a cut hides a crash": [fault("isolate", for_ms=4000), fault("crash", 3000)],
    "a follower stays away": [fault("pause", for_ms=4000), fault("pause", who=1)],
}


@pytest.mark.parametrize("events", RETURNS.values(), ids=RETURNS)
def test_the_wait_ends_when_the_old_leader_can_respond(events):
    scenario = cluster(*events)
    assert outage_ms(scenario) == 4000
    shortcuts.compare(scenario, trials=20, interpreted=1)


@pytest.mark.parametrize("do", ["pause", "isolate"])
def test_a_lasting_fault_costs_the_whole_wait(do):
    assert 11_000 < outage_ms(cluster(fault(do))) < 12_000


def test_a_winner_that_steps_down_never_takes_over():
    scenario = cluster(fault("pause"), fault("isolate", 4000, who="leader"))
    assert set(raftfast.run(scenario, 10)["leader_changes"]) == {1}


def test_a_dead_link_delays_the_takeover_without_any_event():
    dead = [{"from": 0, "to": [1, 2], "loss": 1}]
    scenario = cluster(nodes=3, check_quorum=False, **{"network.link": dead})
    assert set(raftfast.run(scenario, 10)["leader_changes"]) == {1}


def test_the_new_leader_still_writes_its_vote():
    """A single server wins before its write, and a fault must not shorten that write."""
    keys = {"persist_ms": 1000, "scenario.event": [{"do": "heal", "at_ms": 500}]}
    result = raftfast.run("default", 5, nodes=1, kind="cold-start", catch_up_ms=5000, **keys)
    assert result["election_ms"].min() > 1000


def test_the_wait_ends_in_a_long_run(rough_rates):
    scenario = Scenario.of("mongodb", electionTimeoutMillis=2000)
    compared = raftfast.compare(scenario, "mongodb", stalls=(1, (3000, 3100)), trials=20)
    expected = compared.prices[0].expectation
    assert 3000 < expected.outage_ms_per_month / expected.needless_per_month < 3500
