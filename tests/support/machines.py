"""Creates instances of the public `Raft` in each role, for its tests."""

from typing import Any

from raftfast.runs.live.machine import Raft, Ready, Role
from raftfast.runs.live.messages import VoteResponse

MS = 1_000_000
NOW = 1000 * MS
"""A time after every first timeout of these tests."""


def server(engine: str, **options: Any) -> Raft:
    """Server 0 of three at time 0; `options` are arguments of `Raft`."""
    return Raft(**{"server": 0, "nodes": 3, "seed": 1, "engine": engine, **options})


def expire(raft: Raft) -> Ready:
    """Call `on_timeout` at the server's deadline."""
    assert raft.deadline_ns is not None
    return raft.on_timeout(raft.deadline_ns)


def candidate(engine: str, **options: Any) -> Raft:
    raft = server(engine, **options)
    expire(raft)
    assert raft.role is Role.CANDIDATE
    return raft


def leader(engine: str, **options: Any) -> Raft:
    """Server 0, elected in term 1 by server 1."""
    raft = candidate(engine, **options)
    raft.receive(VoteResponse(1, 0, raft.term, True), NOW)
    assert raft.role is Role.LEADER
    return raft
