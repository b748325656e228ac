"""`stop.on = "committed"`: when a new leader commits the first entry of its term."""

import itertools

import numpy as np
import pytest

import raftfast
from raftfast.scenarios.preset import names

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")

COMMITTED = {"stop.on": "committed"}
BLOCKING = ["everything", "sending", "nothing"]


def gaps_ms(preset="etcd", **keys):
    """Return the gaps after the least contested elections, and their winners."""
    result = raftfast.run(preset, trials=60, **COMMITTED, **keys)
    is_calm = result["campaigns"] == result["campaigns"].min()
    return (result["committed_ms"] - result["election_ms"])[is_calm], result["leader"][is_calm]


def after_election(*events, **keys):
    """Trace a trial of three servers. Each event gets the leader, and counts from its election."""
    keys = {"nodes": 3, "latency": 10, "kind": "cold-start", "transport": "datagram"} | keys
    baseline = raftfast.trace("etcd", **COMMITTED, **keys).outcome
    tables = [event(baseline["leader"]) for event in events]
    keys["scenario.event"] = [x | {"at_ms": baseline["election_ms"] + x["at_ms"]} for x in tables]
    outcome = raftfast.trace("etcd", **COMMITTED, **keys).outcome
    return outcome["committed_ms"] - baseline["election_ms"], outcome["leader"] == baseline[
        "leader"
    ]


def followers(leader):
    return [x for x in range(3) if x != leader]


@pytest.mark.sampled
@pytest.mark.parametrize("preset", names())
def test_the_commit_takes_one_round_trip(preset):
    gaps, _ = gaps_ms(
        preset, kind="cold-start", latency=2, persist=0, process=0, loss=0, overhead=0
    )
    assert gaps == pytest.approx(4)


@pytest.mark.parametrize("blocked", BLOCKING)
@pytest.mark.parametrize(("nodes", "expected_ms"), [(1, 7), (2, 27), (5, 27)])
def test_a_disk_adds_one_write(blocked, nodes, expected_ms):
    gaps, _ = gaps_ms(nodes=nodes, kind="cold-start", latency=10, persist=7, writes_block=blocked)
    assert gaps == pytest.approx(expected_ms)


@pytest.mark.parametrize("blocked", BLOCKING)
def test_responses_to_heartbeats_do_not_overtake_the_write(blocked):
    gaps, _ = gaps_ms(latency=10, persist=250, writes_block=blocked)
    assert gaps == pytest.approx(270)


def test_the_nearest_majority_of_running_voters_commits():
    places = np.array([0, 1, 3, 10, 25, 45])
    one_way_ms = abs(places[:, None] - places)
    pairs = itertools.combinations(range(6), 2)
    links = [{"from": i, "to": j, "latency_ms": int(one_way_ms[i, j])} for i, j in pairs]
    keys = {"network.link": links, "down": [1], "learners": [2]}
    gaps, winners = gaps_ms(nodes=6, kind="cold-start", **keys)
    assert {*winners} == {0, 3, 4, 5}
    expected_ms = 2 * np.sort(one_way_ms[:, [0, 3, 4, 5]])[:, 2]
    assert gaps == pytest.approx(expected_ms[winners.astype(int)])


def test_a_change_of_the_commit_alone_changes_the_digest():
    """The delay begins after the last vote was sent, so it affects only the entry."""
    keys = {"nodes": 2, "kind": "cold-start", "latency": 10, "trials": 1, **COMMITTED}
    at_ms = raftfast.run("etcd", **keys)["election_ms"][0] - 1
    slow = {"do": "slow", "from": 0, "to": 1, "at_ms": at_ms}
    old, new = (raftfast.run("etcd", event=[slow | {"add_ms": ms}], **keys) for ms in (1, 5))
    assert [x for x in old.samples if (old.samples[x] < new.samples[x]).any()] == ["committed_ms"]
    assert old.digest != new.digest


@pytest.mark.slow
def test_the_commit_is_the_primary_metric():
    old, new = (raftfast.run("etcd", trials=300, latency=ms, **COMMITTED) for ms in (5, 50))
    assert new["p50"] == new["committed_ms.p50"]
    assert new.election_histogram(5)[0][0] == new["committed_ms.min"]
    assert "the first commit is" in " ".join(str(raftfast.compare(old, new)).split())
    with raftfast.sweep(new.scenario, vary={"nodes": [3, 5]}, jobs=1) as points:
        assert points["digest"][1] == new.digest
        assert points["mean"][1] == pytest.approx(new["committed_ms.mean"])


def test_a_duplicate_acknowledgement_counts_once():
    keys = {"latency": "1..20", "duplicate": 0.9, "transport": "datagram", "nodes": 7}
    for trial in range(10):
        events = raftfast.trace("etcd", trial=trial, **COMMITTED, **keys).events
        heard = {x.peer for x in events if (x.event, x.message) == ("receive", "append response")}
        assert (len(heard), events[-1].event) == (3, "commit")


def test_a_heartbeat_resends_a_lost_entry():
    gap_ms, is_same = after_election(
        lambda x: {"do": "isolate", "who": x, "at_ms": -1, "for_ms": 2}
    )
    # The election took 40 ms from the leader's tick, so its next tick is 60 ms away.
    assert (gap_ms, is_same) == (pytest.approx(60 + 20), True)


def test_a_leader_that_is_deposed_does_not_end_the_trial():
    gap_ms, is_same = after_election(lambda x: {"do": "isolate", "who": x, "at_ms": 5})
    assert gap_ms > 900
    assert not is_same


@pytest.mark.parametrize("blocked", BLOCKING)
def test_a_crash_loses_an_unfinished_write(blocked):
    def crash(leader):
        return {"do": "crash", "who": followers(leader), "at_ms": 12, "for_ms": 1}

    # After an election of 50 ms, the next heartbeat is 50 ms away.
    assert after_election(crash, persist=5, writes_block=blocked)[0] == pytest.approx(50 + 25)


def test_a_paused_leader_commits_when_it_resumes():
    def pause(leader):
        return {"do": "pause", "who": leader, "at_ms": 1, "for_ms": 300}

    assert after_election(pause, nodes=1, persist=5)[0] == pytest.approx(301)


def test_the_leader_counts_itself_only_after_its_write():
    keys = {"nodes": 2, "kind": "cold-start", "latency": 1, "persist": "1..30"}
    for trial in range(10):
        events = raftfast.trace("etcd", trial=trial, **COMMITTED, **keys).events
        leader_at, follower_at = (x.written_ms for x in events if x.event == "write")
        assert events[-1].at_ms == pytest.approx(max(leader_at, follower_at + 1))
