"""The public `Raft` as the author of a Raft library uses it: messages in, messages out."""

import random
from typing import Any

import pytest
from hypothesis import given, settings, strategies as st

from raftfast.runs.live.machine import Raft, Ready, Role
from raftfast.runs.live.messages import (
    AppendRequest,
    AppendResponse,
    Message,
    PreVoteRequest,
    PreVoteResponse,
    VoteRequest,
    VoteResponse,
)
from raftfast.scenarios.values.timer_policies import SIMPLE_POLICIES
from tests.support.examples import examples
from tests.support.machines import MS, NOW, expire, server


def state(raft: Raft) -> tuple[object, ...]:
    return raft.role, raft.term, raft.voted_for, raft.leader, raft.votes


def test_three_servers_elect_a_leader_through_a_list(engine: str) -> None:
    """The paper, section 5.2: one of three wins, and its heartbeats make followers of the rest."""
    servers = [Raft(server=i, nodes=3, seed=7, engine=engine) for i in range(3)]
    mail: list[Message] = []
    now = 0
    while sum(raft.leader is not None for raft in servers) < 3:
        first = min(servers, key=lambda raft: raft.deadline_ns or 0)
        now = max(now, first.deadline_ns or 0)
        mail += first.on_timeout(now).messages
        while mail:
            message = mail.pop(0)
            mail += servers[message.to].receive(message, now + MS).messages
        now += MS
        assert now < 10_000 * MS
    winner = servers[servers[0].leader or 0]
    assert winner.role is Role.LEADER
    assert winner.votes >= 2
    assert {raft.leader for raft in servers} == {winner.server}
    assert {raft.term for raft in servers} == {winner.term}
    assert sorted(raft.role for raft in servers) == [Role.FOLLOWER, Role.FOLLOWER, Role.LEADER]


def test_a_server_reports_each_step_from_follower_to_deposed_leader(engine: str) -> None:
    """What `Raft` says to its caller; tests/data/interactions has the rules that it follows."""
    raft = server(engine, nodes=5, now_ns=5 * MS, log=8)
    assert (raft.server, raft.nodes, raft.log) == (0, 5, 8)
    assert repr(raft) == "<Raft server 0 of 5: follower, term 0>"
    assert state(raft) == (Role.FOLLOWER, 0, None, None, 0)
    raft.log = 9
    due = raft.deadline_ns
    assert due is not None
    assert 155 * MS <= due < 305 * MS
    assert raft.on_timeout(due - 1) == Ready()
    asked = tuple(VoteRequest(0, peer, 1, 9) for peer in (1, 2, 3, 4))
    assert raft.on_timeout(due) == Ready(asked, must_persist=True, became=Role.CANDIDATE)
    assert state(raft) == (Role.CANDIDATE, 1, 0, None, 1)

    assert raft.receive(VoteResponse(1, 0, 1, False), NOW) == Ready()
    assert raft.receive(VoteResponse(2, 0, 1, True), NOW) == Ready()
    heartbeats = tuple(AppendRequest(0, peer, 1) for peer in (1, 2, 3, 4))
    assert raft.receive(VoteResponse(3, 0, 1, True), NOW) == Ready(heartbeats, became=Role.LEADER)
    assert state(raft) == (Role.LEADER, 1, 0, 0, 3)
    for beat in (1, 2, 3):
        assert raft.deadline_ns == NOW + 50 * beat * MS
        assert expire(raft) == Ready(heartbeats)
    assert raft.receive(AppendResponse(1, 0, 1, True), NOW) == Ready()

    follows = Ready((AppendResponse(0, 2, 4, True),), must_persist=True, became=Role.FOLLOWER)
    assert raft.receive(AppendRequest(2, 0, 4), NOW) == follows
    assert state(raft) == (Role.FOLLOWER, 4, None, 2, 0)
    ended = raft.receive(AppendResponse(1, 0, 5, False), NOW)
    assert ended == Ready(must_persist=True)


def test_a_voter_persists_a_vote_once_and_restarts_its_timer(engine: str) -> None:
    raft = server(engine, term=4, voted_for=1)
    due = raft.deadline_ns
    refused = Ready((VoteResponse(0, 2, 4, False),))
    assert raft.receive(VoteRequest(2, 0, 4, 0), 9 * MS) == refused
    assert raft.deadline_ns == due
    assert raft.receive(VoteRequest(1, 0, 4, 0), 9 * MS) == Ready((VoteResponse(0, 1, 4, True),))
    assert raft.deadline_ns != due
    granted = Ready((VoteResponse(0, 2, 5, True),), must_persist=True)
    assert raft.receive(VoteRequest(2, 0, 5, 0), 9 * MS) == granted


def test_a_pre_vote_is_refused_soon_after_contact_with_the_leader(engine: str) -> None:
    """Refused within the lowest timeout after the last contact (dissertation, section 9.6)."""
    raft = server(engine, pre_vote=True, log=4)
    raft.receive(AppendRequest(2, 0, 1), 0)
    for now, granted in ((150 * MS - 1, 0), (150 * MS, 3)):
        response = Ready((PreVoteResponse(0, 1, 1, granted),))
        assert raft.receive(PreVoteRequest(1, 0, 3, 4), now) == response
    raft = server(engine, pre_vote=True, log=4)  # This server knows no leader.
    assert raft.receive(PreVoteRequest(1, 0, 3, 4), 0) == Ready((PreVoteResponse(0, 1, 0, 3),))
    asked = (PreVoteRequest(0, 1, 1, 4), PreVoteRequest(0, 2, 1, 4))
    assert expire(raft) == Ready(asked, became=Role.PRE_CANDIDATE)
    assert state(raft) == (Role.PRE_CANDIDATE, 0, None, None, 1)
    assert raft.receive(PreVoteResponse(2, 0, 0, 0), NOW) == Ready()
    assert raft.receive(PreVoteResponse(2, 0, 0, 1), NOW).became is Role.CANDIDATE


def test_a_single_server_leads_without_a_deadline(engine: str) -> None:
    raft = server(engine, nodes=1)
    assert expire(raft) == Ready(must_persist=True, became=Role.LEADER)
    assert (raft.leader, raft.votes, raft.deadline_ns) == (0, 1, None)
    assert raft.on_timeout(NOW) == Ready()


class World:
    """Servers whose messages a test may deliver in any order, drop and repeat; it checks safety.

    A server that crashes comes back with what its author wrote down because `must_persist` said
    so, and with nothing else.
    """

    def __init__(self, engine: str, nodes: int, **choices: Any) -> None:
        self.choices = {"nodes": nodes, "engine": engine, "seed": 3, **choices}
        self.now = 0
        self.disks: list[tuple[int, int | None]] = [(0, None)] * nodes
        self.raft = [Raft(server=i, **self.choices) for i in range(nodes)]
        self.mail: list[Message] = []
        self.votes: dict[tuple[int, int], int] = {}
        self.leaders: dict[int, int] = {}
        self.history: list[object] = []

    def settle(self, i: int, term: int, ready: Ready) -> None:
        """Do what a `Ready` says, as its contract has it, and check the invariants (figure 3)."""
        raft = self.raft[i]
        assert raft.term >= term
        if ready.must_persist:
            self.disks[i] = (raft.term, raft.voted_for)
        assert self.disks[i] == (raft.term, raft.voted_for)
        if raft.voted_for is not None:
            assert self.votes.setdefault((i, raft.term), raft.voted_for) == raft.voted_for
        if raft.role is Role.LEADER:
            assert self.leaders.setdefault(raft.term, i) == i
        self.mail += ready.messages
        self.history += [ready, raft.role, raft.term, raft.votes, raft.leader, raft.deadline_ns]

    def expire(self, i: int) -> None:
        term, deadline = self.raft[i].term, self.raft[i].deadline_ns
        if deadline is not None:
            self.now = max(self.now, deadline)
            self.settle(i, term, self.raft[i].on_timeout(self.now))

    def deliver(self, k: int, keep: bool = False) -> None:
        if self.mail:
            k %= len(self.mail)
            message = self.mail[k] if keep else self.mail.pop(k)
            term = self.raft[message.to].term
            self.settle(message.to, term, self.raft[message.to].receive(message, self.now))

    def restart(self, i: int) -> None:
        term, voted_for = self.disks[i]
        choices = {**self.choices, "term": term, "voted_for": voted_for, "now_ns": self.now}
        self.raft[i] = Raft(server=i, **choices)

    def play(self, steps: list[tuple[str, int]]) -> None:
        for what, k in steps:
            self.now += k % 7 * MS
            match what:
                case "expire":
                    self.expire(k % len(self.raft))
                case "restart":
                    self.restart(k % len(self.raft))
                case "drop":
                    if self.mail:
                        del self.mail[k % len(self.mail)]
                case _:
                    self.deliver(k, keep=what == "repeat")


STEPS = st.lists(
    st.tuples(
        st.sampled_from(["deliver"] * 8 + ["expire", "expire", "repeat", "drop", "restart"]),
        st.integers(0, 1000),
    ),
    max_size=120,
)


@pytest.mark.slow
@settings(max_examples=examples(25))
@given(
    steps=STEPS,
    nodes=st.integers(1, 5),
    pre_vote=st.booleans(),
    timer=st.sampled_from(SIMPLE_POLICIES),
)
def test_safety_with_reordering_loss_duplicates_and_crashes(
    engine: str, steps: list[tuple[str, int]], nodes: int, pre_vote: bool, timer: str
) -> None:
    """The paper, figure 3 and section 5.4.3: election safety, one vote a term, terms only rise."""
    World(engine, nodes, pre_vote=pre_vote, timer=timer).play(steps)


def random_steps(seed: int, length: int) -> list[tuple[str, int]]:
    rng = random.Random(seed)
    words = ["deliver"] * 12 + ["expire", "expire", "repeat", "drop", "restart"]
    return [(rng.choice(words), rng.randrange(1000)) for _ in range(length)]


@pytest.mark.slow
def test_random_runs_agree_on_both_engines_and_have_elections(both: tuple[str, str]) -> None:
    """The safety test above is about something: leaders come and go, terms are contested."""
    elections = terms = 0
    for seed in range(16):
        rules = {"timer": SIMPLE_POLICIES[seed % 4], "pre_vote": seed % 8 > 3}
        worlds = [World(engine, 3 + seed % 2, **rules) for engine in both]
        for world in worlds:
            world.play(random_steps(seed, 300))
        assert worlds[0].history == worlds[1].history
        elections += len(worlds[0].leaders)
        terms += max(raft.term for raft in worlds[0].raft)
    assert terms > elections > 40


def test_a_quorum_below_a_majority_gives_two_leaders(engine: str) -> None:
    """Half of four servers is the gist's mistake: the check above can fail."""
    world = World(engine, 4, quorum=2)
    world.expire(0)
    world.expire(3)
    for request in (VoteRequest(0, 1, 1, 0), VoteRequest(3, 2, 1, 0)):
        world.deliver(world.mail.index(request))
    world.deliver(world.mail.index(VoteResponse(1, 0, 1, True)))
    with pytest.raises(AssertionError):
        world.deliver(world.mail.index(VoteResponse(2, 3, 1, True)))
