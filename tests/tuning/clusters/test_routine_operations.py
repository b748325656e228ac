"""Routine operations are not mistaken for faults.

The logs in tests/data/etcd_operations are excerpts from etcd 3.5.1 and 3.4.16 on loopback. Each
cluster began with the members m0, m1 and m2.
"""

import re
from pathlib import Path

import pytest

from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.output.findings import describe_leader_changes

RECORDINGS = Path(__file__).parents[2] / "data/etcd_operations"
VOTERS = {
    "snapshot": ["1e9e", "27b8", "8a5a"],
    "replacement": ["2abc", "44db", "b05d"],
    "removed-leader": ["5663", "8695", "d832"],
    "defragmentation-and-learner": ["2eee", "5aec", "5c3e", "8e16"],
    "snapshots-and-learner-3.4": ["1e72", "adf5", "b897"],
    "replacement-3.4": ["7f21", "b02c", "f818"],
}
"""The first digits of the ids that each cluster listed as its voters at the end."""


def without(pattern):
    return lambda lines: [line for line in lines if not re.search(pattern, line)]


FORMS = {
    "as logged": list,
    "latest first": reversed,
    "without voters": without("voters="),
    "without added peers": without("added"),
}


def read(folder, operation, change=list, names="*"):
    for log in (RECORDINGS / operation).glob(names):
        lines = log.read_text("utf-8").splitlines(keepends=True)
        (folder / log.name).write_text("".join(change(lines)), "utf-8")
    return read_cluster([folder])


def ids(data):
    return sorted(member.id[:4] for member in data.members)


@pytest.mark.sampled
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("operation", VOTERS)
def test_an_operation_leaves_the_right_members_and_no_outage(tmp_path, operation, form):
    data = read(tmp_path, operation, FORMS[form])
    assert ids(data) == VOTERS[operation]
    assert not (data.outages or data.shutdowns or data.leader_errors or any(data.needless))


def test_a_removed_leader_belongs_to_the_cluster_although_no_line_lists_it_as_a_voter(tmp_path):
    data = read(tmp_path, "removed-leader", lambda lines: lines[2:], "m[012].log")
    assert ids(data) == VOTERS["removed-leader"]
    assert "once after a crash, restart or removal" in describe_leader_changes(data)


@pytest.mark.parametrize("time", ["01:40", "01:59"])
def test_a_removal_at_another_time_does_not_explain_an_election(tmp_path, time):
    def moved(lines):
        return [line.replace("01:53", time) if "removed member" in line else line for line in lines]

    assert read(tmp_path, "removed-leader", moved).elections[-1].cause == "unknown"


def test_the_removal_of_another_member_does_not_explain_an_election(tmp_path):
    def of_another(lines):
        return [line.replace('peer-id":"3e35', 'peer-id":"ffff') for line in lines]

    assert read(tmp_path, "removed-leader", of_another).elections[-1].cause == "unknown"


def test_a_removal_that_is_logged_again_keeps_its_time(tmp_path):
    def repeated(lines):
        removals = [line for line in lines if "removed member" in line]
        return lines + [line.replace("01:53", "01:59") for line in removals]

    assert read(tmp_path, "removed-leader", repeated).elections[-1].cause == "restart"
