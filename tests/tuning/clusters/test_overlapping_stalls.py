"""Overlapping stalls of one server are one stall."""

import pytest

from raftfast.tuning.clusters.cluster_files import read_cluster


def read(folder, lines):
    (folder / "leader.log").write_text("\n".join(lines) + "\n", "utf-8")
    return read_cluster([folder])


@pytest.mark.parametrize(
    ("second_s", "host", "lengths_ms"),
    [
        (10.09, "a", [3680]),
        (13.6, "a", [3680]),
        (13.7, "a", [3680, 3610]),
        (10.09, "b", [3610]),  # Only the second server steps down.
    ],
)
def test_a_slow_leader_logs_one_stall_in_lines_that_are_apart(tmp_path, second_s, host, lengths_ms):
    start = "{} | 2026-04-07T09:30:{:.3f}Z [WARN]  storage.raft: failed to contact"
    lines = [
        start.format("a", 10) + ": server-id=b time=3.68s",
        start.format(host, second_s) + ": server-id=c time=3.61s",
        start.format(host, second_s) + " quorum of nodes, stepping down",
    ]
    data = read(tmp_path, lines)
    assert [stall.length_ms for stall in data.stalls] == lengths_ms
    assert [election.cause for election in data.elections] == ["stall"]
    assert not data.unmeasured_stalls


def test_a_late_heartbeat_includes_all_slow_writes_that_delayed_it(tmp_path):
    lines = [
        "01.000000 I | raft: 1a became leader at term 2",
        "05.500000 W | wal: sync duration of 1.1s, expected less than 1s",
        "11.500000 W | wal: sync duration of 1.4s, expected less than 1s",
        "13.000000 W | wal: sync duration of 1.4s, expected less than 1s",
        "13.010000 W | etcdserver: failed to send out heartbeat on time "
        "(exceeded the 100ms timeout for 2.8s, to 2b)",
    ]
    data = read(tmp_path, [f"2026-04-07 09:30:{line}" for line in lines])
    assert [stall.length_ms for stall in data.stalls] == [1100, 3000]
