"""Votes in simulations that the reference model leaves out, where the exact effect is known."""

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario

# Server 0 times out at 100 ms, the others much later. Each message takes 10 ms.
ONE_CANDIDATE = {
    "timeouts": {"election_ms": 1000, "server": [{"id": 0, "election_ms": 100}]},
    "network": {"latency_ms": 10},
}


@pytest.mark.parametrize(
    ("node", "expected"),
    [
        # Writes take 30 ms: the candidate writes before it asks, the voters before they respond.
        ({"persist_ms": 30}, 180.0),
        ({"persist_ms": 30, "candidacy": "overlapped"}, 150.0),
        # Only the candidate writes. The write ends after the responses arrive, or before.
        ({"persist": {"candidate": 30}, "candidacy": "overlapped"}, 130.0),
        ({"persist": {"candidate": 5}, "candidacy": "overlapped"}, 120.0),
    ],
)
@pytest.mark.usefixtures("cold_start")
def test_the_election_time_includes_the_write_of_the_own_vote(node, expected):
    scenario = Scenario.from_dict({**ONE_CANDIDATE, "node": node})
    assert (raftfast.run(scenario, 2).samples["election_ms"] == expected).all()


def test_a_witness_votes_and_never_leads():
    scenario = Scenario.from_dict({"cluster": {"witnesses": [0, 1]}})
    for kind in ("cold-start", "leader-crash"):
        result = raftfast.run(scenario.replace(**{"scenario.kind": kind}), 2000)
        assert set(np.unique(result.samples["leader"])) == {2.0, 3.0, 4.0}
    # It ignores its timeout. Servers 1 and 2 are down, and 3 and 4 split every vote.
    tables = {**ONE_CANDIDATE, "cluster": {"witnesses": [0], "down": [1, 2]}}
    assert raftfast.run(Scenario.from_dict(tables), 2).samples["censored"].all()
    with pytest.raises(InputError, match="one must be able to lead"):
        scenario.replace(**{"cluster.down": [2, 3, 4]})


@pytest.mark.parametrize(("quirks", "expected"), [([], 140.0), (["wait-after-start"], 1040.0)])
@pytest.mark.usefixtures("cold_start")
def test_servers_that_have_just_started_grant_pre_votes_unless_they_wait(quirks, expected):
    tables = {**ONE_CANDIDATE, "protocol": {"pre_vote": "on", "quirks": quirks}}
    tables["cluster"] = {"witnesses": [1, 2, 3, 4]}
    assert (raftfast.run(tables, 2).samples["election_ms"] == expected).all()


@pytest.mark.parametrize(
    ("quirks", "candidate_ms", "expected_ms"),
    [([], 100, 420), (["leader-keeps-timer"], 100, 320), (["leader-keeps-timer"], 500, 600)],
)
@pytest.mark.usefixtures("cold_start")
def test_the_delay_from_stepping_down_to_the_next_campaign(quirks, candidate_ms, expected_ms):
    """Server 0 campaigns at 100 ms, wins at 120 ms, is cut off, and steps down at 320 ms."""
    tables = {
        **ONE_CANDIDATE,
        "protocol": {"check_quorum": True, "check_quorum_ms": 190, "quirks": quirks},
        "scenario": {"event": [{"do": "isolate", "who": 0, "at_ms": 121}]},
        "stop": {"on": "duration"},
    }
    for duration_ms, campaigns in ((expected_ms - 1, 1), (expected_ms + 1, 2)):
        result = raftfast.run(tables, 2, duration_ms=duration_ms, candidate_ms=candidate_ms)
        assert (result.samples["campaigns"] == campaigns).all()
