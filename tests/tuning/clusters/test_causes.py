"""Why a leader was replaced, at the edge of each rule. Times are in seconds."""

from datetime import UTC, datetime

import pytest

from raftfast.tuning.clusters.cluster_data import Stall
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.clusters.etcd_log import LoggedCampaign, RaftEvent
from raftfast.tuning.clusters.term_history import TermHistory


def stall(end_s, length_ms, leader="a"):
    return {"stalls": [Stall(end_s, length_ms, leader, "heartbeats")]}


@pytest.mark.parametrize(
    ("facts", "causes"),
    [
        (stall(100, 1900), "stall"), (stall(100, 1899), "unknown"),
        (stall(100, 3000, "c"), "unknown"),
        (stall(95, 3000), "stall"), (stall(94.9, 3000), "unknown"),
        (stall(131, 30_000), "stall"), (stall(131.1, 30_000), "unknown"),
        ({"lost": [(95, "a")]}, "connection"), ({"lost": [(94.9, "a"), (99, "c")]}, "unknown"),
        ({"lost": [(101, "a")]}, "connection"), ({"lost": [(101.1, "a")]}, "unknown"),
        ({"more": [RaftEvent("started", 900, "a", 5)]}, "restart"),
        ({"more": [RaftEvent("started", 900, "c", 5)]}, "unknown"),
        ({"more": [RaftEvent("started", 97, "c", 5)]}, "restart"),
        ({"more": [RaftEvent("transfer", 99, "a", 7)], **stall(100, 3000)}, "transfer"),
        ({"more": [RaftEvent("elected", 160, "a", 8, "b")], **stall(160, 3000)}, "stall"),
        ({"downs": [(104.9, "a")]}, "quorum"), ({"downs": [(105.1, "a")]}, "unknown quorum"),
        ({"downs": [(99, "a")], **stall(100, 3000)}, "stall"),
        ({"campaigns": [("response", "c", 7)]}, "rejoin"),
        ({"campaigns": [("vote", "c", 6), ("vote", "c", 7), ("vote", "b", 8)]}, "rejoin"),
        ({"campaigns": [("vote", "c", 5), ("vote", "c", 6), ("pre-vote", "c", 7)]}, "unknown"),
        ({"campaigns": [("response", "c", 7), ("vote", "b", 6)]}, "unknown"),
    ],
)  # fmt: skip
def test_a_cause_lies_within_two_timeouts_and_a_second(facts, causes):
    """b replaces a at 100 s. The timeout has been 2 s since 50 s."""
    seen = [RaftEvent("elected", 10, "b", 5, "a"), RaftEvent("elected", 100, "b", 8, "b")]
    campaigns = [LoggedCampaign(*x) for x in facts.get("campaigns", ())]
    history = TermHistory(
        [seen, facts.get("more", [])],
        facts.get("lost", []),
        None,
        campaigns,
        facts.get("downs", ()),
    )
    timeouts, covered = [(0, 500), (50, 2000), (200, 9000)], {"a": [(0, 999)]}
    _, *later = history.elections(facts.get("stalls", []), 100, timeouts, covered)
    assert [x.cause for x in later] == causes.split()
    assert history.leader_seconds({"a": [(30, 60), (90, 500)], "b": [(0, 107)]}) == 47


def test_a_member_loses_its_leader_alone_unless_a_stall_ends_within_five_seconds():
    kinds = [("elected", 0), ("lost", 99), ("elected", 100), ("elected", 300)]
    history = TermHistory([[RaftEvent(*x, "b", 5, "a") for x in kinds]], [], None, [])
    losses = [history.lone_losses("b", **stall(end_s, 900)) for end_s in (94, 95, 105, 106)]
    assert losses == [1, 0, 0, 1]


def vault(folder, *logs, **options):
    for name, lines in enumerate(logs):
        (folder / str(name)).write_text("".join(
            f"{datetime.fromtimestamp(1.7e9 + at_s, UTC).isoformat()} [INFO] storage.raft: {x}\n"
            for at_s, x in lines
        ))  # fmt: skip
    return read_cluster([folder], **options)


def silent(at_s, peer, ms):
    return at_s, f"failed to contact: server-id={peer} time={ms}ms"


def test_only_late_lease_checks_are_stalls_and_the_shortest_bounds_the_timeout(tmp_path):
    lines = [
        silent(0, "a", 1300),  # A multiplier of at most 2, and so a lease of 1 s.
        silent(1, "a", 2300),  # The same follower is still down.
        silent(100, "a", 2900), silent(100.04, "b", 1800), (100.5, "failed to contact quorum"),
        silent(200, "c", 1040), (200, "failed to contact quorum"), (43_200, "snapshot"),
    ]  # fmt: skip
    data = vault(tmp_path, lines)
    assert [x.length_ms for x in data.stalls] == [1300, 1800]
    assert [(x.cause, x.timeout_ms) for x in data.elections] == [("stall", 2000), ("quorum", 2000)]
    assert (data.election_ms, data.lease_ms, data.unmeasured_stalls) == (2000, 1000, 1)
    assert (len(data.members), data.days, data.timeout_changed) == (5, 0.5, False)
    assert "1040 ms" in data.notes[0] and "at most 2" in data.notes[0] and "all" in data.notes[1]
    raised = vault(tmp_path, lines, present={"election-timeout": 7000})
    assert (raised.election_ms, raised.share_at_timeout, raised.timeout_changed) == (7000, 0, True)


@pytest.mark.parametrize(
    ("at_s", "line", "cause"),
    [
        (881, "transferring leadership", "transfer"), (879, "transferring leadership", "unknown"),
        (4599, "initial configuration", "restart"), (4601, "initial configuration", "unknown"),
    ],
)  # fmt: skip
def test_a_cause_in_hashicorp_raft_lies_close_to_the_election(tmp_path, at_s, line, cause):
    start, leads, end = (0, "initial configuration"), "entering leader state", (9000, "snapshot")
    data = vault(tmp_path, [start, (5, leads), (at_s, line), end], [start, (1000, leads), end])
    assert [x.cause for x in data.elections] == ["first", cause]
