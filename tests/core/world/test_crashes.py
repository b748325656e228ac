"""A crash keeps only durable state, and nothing from an earlier leadership affects a later one."""

import numpy as np
import pytest

import raftfast
from raftfast import Scenario

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

ALL = [0, 1, 2]


def run_script(name, events, trials=20, **keys):
    scenario = Scenario.of(name, **keys, **{"scenario.event": events})
    return raftfast.run(scenario, trials)


def crash(who, at_ms, **fields):
    return {"do": "crash", "who": who, "at_ms": at_ms, **fields}


@pytest.mark.parametrize(
    "keys",
    [
        *({"backoff": kind} for kind in ("failures", "lost-elections", "kafka-2024")),
        *({"priority": kind} for kind in ("decay", "decay-fixed", "decay-skip")),
    ],
    ids=str,
)
def test_restarted_servers_campaign_as_often_as_new_servers(keys):
    keys = keys | {"nodes": 3, "loss": 1, "stop.on": "duration"}
    before, after = (
        run_script(None, [crash(ALL, 3000, for_ms=1000)], 200, duration=end_ms, **keys)
        for end_ms in (4000, 4800)
    )
    new = raftfast.run(Scenario.of(None, duration=800, **keys), 200)
    restarted = np.mean(after["campaigns"] - before["campaigns"])
    assert restarted == pytest.approx(np.mean(new["campaigns"]), rel=0.05)


def test_the_policy_boot_draws_again_at_each_start():
    first = raftfast.run("default", 20, nodes=1, timer="boot")["election_ms"]
    second = run_script(None, [crash(0, 1, for_ms=999)], nodes=1, timer="boot")["election_ms"]
    assert not np.isclose(first, second - 1000).any()


def test_an_aborted_write_no_longer_stops_the_ticks():
    keys = {"nodes": 1, "kind": "cold-start", "persist_ms": 60_000, "limit_ms": 10_000}
    result = run_script("etcd-3.5", [crash(0, 3000, for_ms=100)], **keys)
    assert set(result["campaigns"]) == {2}


def test_the_lease_after_a_restart_is_not_tuned():
    keys = {"detector": "dynatune", "pre_vote": "on", "quirks": ["remember-leader"]}
    keys |= {"nodes": 3, "kind": "steady", "cluster.leader": 0, "latency": 10, "duration": 1000}
    result = run_script(None, [crash(0, 10), crash(1, 20, for_ms=1)], **keys)
    assert result["longest_outage_ms"].min() > 150


def test_no_trial_waits_for_a_crashed_follower():
    result = run_script(None, [crash(4, [0, 400])], 200, latency=30, **{"stop.on": "followed"})
    assert not result["censored"].any()


def test_the_timeout_of_a_transfer_does_not_end_the_transfer_of_a_later_term():
    transfers = [
        {"do": "transfer", "to": to, "at_ms": at_ms} for to, at_ms in ((1, 10), (0, 30), (2, 50))
    ]
    keys = {"nodes": 3, "kind": "steady", "cluster.leader": 0, "latency": 1, "duration": 500}
    result = run_script(None, [crash(2, 0), *transfers], **keys)
    assert set(result["longest_outage_ms"]) == {150}


def test_a_forgotten_term_is_counted_once():
    keys = {"nodes": 1, "cluster.terms": [3], "persistence": "none", "stop.on": "duration"}
    result = run_script(None, [crash(0, 500, for_ms=1)], duration=1000, **keys)
    assert set(result["split_terms"]) == {0}
