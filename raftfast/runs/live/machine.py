"""`Raft`: the state machine of leader election for use without the simulator.

It implements leader election of "the paper" (Ongaro and Ousterhout, "In Search of an Understandable
Consensus Algorithm", 2014) with the same code as the simulator. It has no clock and does no I/O:
every call takes the current time, and returns what to persist and to send.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple

from msgspec.structs import replace

from ..._util.limits import NODES_MAX, SEED_MAX, ns
from ...core import constants
from ...core.config import StrategyConfig, VotingConfig
from ...engine import load
from ...scenarios.timer_policies import SIMPLE_POLICIES, policy, ranges
from .messages import (
    FORMATS,
    AppendRequest,
    AppendResponse,
    Message,
    PreVoteRequest,
    PreVoteResponse,
    VoteRequest,
    VoteResponse,
    bounds,
    check,
    count,
    flag,
    from_packet,
    milliseconds,
    to_packet,
    whole,
)

NOW_NS_MAX = 2**61
"""The largest absolute value of a time in nanoseconds: 73 years, enough for any epoch."""

_TIMER_EVENTS = (
    constants.ON_CONTACT
    | constants.ON_VOTE_GRANTED
    | constants.ON_NEW_TERM
    | constants.ON_CANDIDATE_STEP_DOWN
    | constants.ON_LEADER_STEP_DOWN
    | constants.ON_FOLLOW_LEADER
    | constants.ON_PRE_CAMPAIGN
    | constants.ON_CAMPAIGN
    | constants.ON_HEARTBEAT_SENT
    | constants.ON_TIMER_EXPIRED
)
"""The others follow from options that `Raft` does not have."""


class Role(IntEnum):
    """The role of a server (the paper, section 5.1). Pre-candidates are waiting for pre-votes."""

    FOLLOWER = constants.ROLE_FOLLOWER
    PRE_CANDIDATE = constants.ROLE_PRE_CANDIDATE
    CANDIDATE = constants.ROLE_CANDIDATE
    LEADER = constants.ROLE_LEADER


class Ready(NamedTuple):
    """The work that the caller must do after a call to `Raft`.

    messages: to be sent, in any order. Messages may be lost.
    must_persist: if true, write `term` and `voted_for` to stable storage before sending any message
        (the paper, figure 2).
    became: the new role, or None if the role did not change.
    """

    messages: tuple[Message, ...] = ()
    must_persist: bool = False
    became: Role | None = None


class Raft:
    """One server, `server` of 0 .. `nodes` - 1, of a cluster that elects a leader.

    Pass each message that arrives to `receive`, call `on_timeout` at `deadline_ns`, and carry out
    each `Ready` that they return. Messages may be lost, delayed, duplicated and reordered. All
    servers of the cluster vote.

    election_ms, candidate_ms: the timeouts of followers, and those of candidates waiting for votes:
        random in [low, high) milliseconds, or one number. None for `candidate_ms` means as
        followers. Random timeouts make split votes rare (the paper, section 5.2).
    first_ms: the first timeout after the start, in the same form. None means `election_ms`.
    heartbeat_ms: the interval between the heartbeats of a leader.
    pre_vote: ask whether a campaign could succeed before it begins (Ongaro's dissertation, section
        9.6).
    timer: "redraw": every contact with a leader and every granted vote draws a new timeout. "keep":
        they restart the timer with the same timeout, and a new term or role draws another one (as
        in etcd). "fixed": followers always wait the upper end of `election_ms`.
    step_down_timer: whether the timer of a candidate that sees a higher term continues ("keep") or
        restarts with a new timeout ("redraw").
    quorum: the votes needed to win, including the candidate's own; None for a majority. Fewer are
        not safe.
    log: how up to date the log is (the paper, section 5.4.1): its length, or any number that orders
        logs as that section does. It can be changed later.
    term, voted_for: the persisted values of a server that restarts; 0 and None for a new one.
    seed: 0 to 2**64 - 1. Servers with the same seed still draw different timeouts, so a cluster can
        share one. A restarted server repeats its timeouts unless it gets another seed.
    now_ns: the time of the start, when the server is a follower that has just heard from a leader.
        Any clock can be used; if it goes backwards, the time stands still.
    engine: "compiled" or "python"; None for the compiled one if available.

    Raises ValueError with the name of the argument for an invalid value.

    Example:
        >>> node = Raft(server=0, nodes=3, seed=42)
        >>> node.on_timeout(node.deadline_ns).messages[0]
        VoteRequest(sender=0, to=1, term=1, log=0)
    """

    def __init__(
        self,
        *,
        server: int,
        nodes: int,
        election_ms: float | Sequence[float] = (150, 300),
        candidate_ms: float | Sequence[float] | None = None,
        first_ms: float | Sequence[float] | None = None,
        heartbeat_ms: float = 50,
        pre_vote: bool = False,
        timer: str = "redraw",
        step_down_timer: str = "keep",
        quorum: int | None = None,
        log: int = 0,
        term: int = 0,
        voted_for: int | None = None,
        seed: int = 0,
        now_ns: int = 0,
        engine: str | None = None,
    ) -> None:
        self._nodes = whole("nodes", nodes, 1, NODES_MAX)
        self._server = whole("server", server, 0, self._nodes - 1)
        self._peers = tuple(peer for peer in range(self._nodes) if peer != self._server)
        majority = self._nodes // 2 + 1
        needed = majority if quorum is None else whole("quorum", quorum, 1, self._nodes)
        first_vote = constants.NONE
        if voted_for is not None:
            first_vote = whole("voted_for", voted_for, 0, self._nodes - 1)
        term = count("term", term)
        length = count("log", log)
        self._now_ns = whole("now_ns", now_ns, -NOW_NS_MAX, NOW_NS_MAX)
        election = bounds("election_ms", election_ms)
        candidate = None if candidate_ms is None else bounds("candidate_ms", candidate_ms)
        heartbeat_ns = ns(milliseconds("heartbeat_ms", heartbeat_ms))
        asks = flag("pre_vote", pre_vote)
        options = replace(policy(timer, step_down_timer), own_candidate_range=int(bool(candidate)))
        if first_ms is not None:
            first_ns = [*map(ns, bounds("first_ms", first_ms))]
            options = replace(options, first_ranges=first_ns * self._nodes)
        if timer not in SIMPLE_POLICIES:
            raise ValueError(f"timer: must be one of {', '.join(SIMPLE_POLICIES)}, not {timer!r}")
        drawn = [ns(end) for pair in ranges(timer, election, candidate) for end in pair]
        if engine not in (None, "compiled", "python"):
            raise ValueError(f"engine: must be 'compiled', 'python' or None, not {engine!r}")
        chosen = load(engine)
        rng = chosen.Rng()
        rng.start_trial(whole("seed", seed, 0, SEED_MAX), 0)
        ones, leases_ns = [1] * self._nodes, [ns(election[0])] * self._nodes
        self._raft = chosen.RaftServers(
            VotingConfig(ones, needed, pre_vote=int(asks), term_steps=ones, lease_ns=leases_ns)
        )
        up = [int(i == self._server) for i in range(self._nodes)]
        clock = chosen.Clock(rng, self._nodes)
        detector = chosen.Detector(self._nodes, 0, heartbeat_ns, 1)
        plain = chosen.CustomTimeouts(self._raft, StrategyConfig(), 0)
        self._timeouts = chosen.Timeouts(clock, detector, drawn * self._nodes, up, options, plain)
        self._timeouts.clear(0)
        self._raft.become_follower(self._server, term, first_vote, constants.NONE, self._now_ns)
        self._raft.set_log(self._server, length)
        self._timeouts.start(self._server, self._now_ns, 1)
        self._role = Role.FOLLOWER

    @property
    def server(self) -> int:
        """The id of this server."""
        return self._server

    @property
    def nodes(self) -> int:
        """The number of servers, this one included."""
        return self._nodes

    @property
    def role(self) -> Role:
        """The current role."""
        return self._role

    @property
    def term(self) -> int:
        """The latest term the server has seen. It never decreases (the paper, section 5.1)."""
        return int(self._raft.term[self._server])

    @property
    def voted_for(self) -> int | None:
        """The server that got this one's vote in `term`, possibly itself; None without a vote."""
        return _server_or_none(self._raft.voted_for[self._server])

    @property
    def leader(self) -> int | None:
        """The leader of `term`, possibly the server itself; None while it is unknown."""
        return _server_or_none(self._raft.leader[self._server])

    @property
    def log(self) -> int:
        """How up to date the log is; set it when the log grows.

        Raises ValueError for anything but an integer from 0 to 2**36 - 1.
        """
        return int(self._raft.log[self._server])

    @log.setter
    def log(self, log: int) -> None:
        self._raft.set_log(self._server, count("log", log))

    @property
    def votes(self) -> int:
        """The votes received, its own included; pre-votes for a pre-candidate, 0 for a follower.

        For a leader, the votes with which it was elected.
        """
        return 0 if self._role == Role.FOLLOWER else int(self._raft.votes_granted[self._server])

    @property
    def deadline_ns(self) -> int | None:
        """The time to call `on_timeout`; every other call can change it.

        None for a leader without peers, which has no timer.
        """
        due = int(self._timeouts.deadline(self._server))
        return None if due >= constants.NEVER else due

    def __repr__(self) -> str:
        role = self._role.name.lower().replace("_", "-")
        return f"<Raft server {self._server} of {self._nodes}: {role}, term {self.term}>"

    # Handlers.

    def receive(self, message: Message, now_ns: int) -> Ready:
        """Call the handler for the type of a message.

        Raises TypeError for anything but the six messages. Raises ValueError, without changing
        anything, for a message to another server, from this one or an unknown one, or with a number
        that is out of range. Messages of old terms are valid. If `now_ns` is less than in an
        earlier call, the earlier time is used.
        """
        for kind in FORMATS:
            if isinstance(message, kind):
                return self._handle(message, kind, now_ns)
        name = type(message).__name__
        raise TypeError(f"message: must be a message of leader election, not {name}")

    def on_timeout(self, now_ns: int) -> Ready:
        """Handle the timer: a leader sends heartbeats, any other server campaigns.

        A candidate begins the next term and votes for itself (the paper, section 5.2); with
        `pre_vote` it first asks for pre-votes, in its current term. If its own vote is enough, it
        becomes leader at once. Before `deadline_ns` the call has no effect. `now_ns` is as in
        `receive`.
        """
        now_ns = self._advance(now_ns)
        if now_ns < self._timeouts.deadline(self._server):
            return Ready()
        self._raft.on_timeout(self._server, now_ns)
        return self._finish(now_ns)

    def on_vote_request(self, message: VoteRequest, now_ns: int) -> Ready:
        """Answer a candidate.

        The server first adopts a higher term (the paper, section 5.1). It grants its vote if the
        request is for its term, it has not voted for another candidate in that term, and the
        candidate's log is at least as up to date as its own (sections 5.2 and 5.4.1). Granting a
        vote restarts the timer (figure 2, rules for followers). Raises the errors of `receive`.
        """
        return self._handle(message, VoteRequest, now_ns)

    def on_vote_response(self, message: VoteResponse, now_ns: int) -> Ready:
        """Count a vote, and become leader once there are enough (the paper, section 5.2).

        Only votes for the current term count, one per server. A new leader sends heartbeats at
        once. On a higher term, the server becomes a follower (section 5.1). Raises the errors of
        `receive`.
        """
        return self._handle(message, VoteResponse, now_ns)

    def on_append_request(self, message: AppendRequest, now_ns: int) -> Ready:
        """Follow the leader of this or a higher term; reject one of an older term.

        A candidate also becomes a follower of the leader of its term (the paper, section 5.2). The
        timer restarts. A leader of an older term gets the server's term as an answer (section 5.1).
        A leader does not follow another one in its own term. Raises the errors of `receive`.
        """
        return self._handle(message, AppendRequest, now_ns)

    def on_append_response(self, message: AppendResponse, now_ns: int) -> Ready:
        """Step down if the answer has a higher term (the paper, section 5.1).

        `success` has no effect on elections. Raises the errors of `receive`.
        """
        return self._handle(message, AppendResponse, now_ns)

    def on_pre_vote_request(self, message: PreVoteRequest, now_ns: int) -> Ready:
        """Answer whether the server would vote for the sender, without changing any state.

        It would if the proposed term is higher than its own, the log is at least as up to date, and
        it has not heard from a leader within the minimum election timeout (Ongaro's dissertation,
        sections 9.6 and 4.2.3). A leader would not. Works without `pre_vote`, too. Raises the
        errors of `receive`.
        """
        return self._handle(message, PreVoteRequest, now_ns)

    def on_pre_vote_response(self, message: PreVoteResponse, now_ns: int) -> Ready:
        """Count a pre-vote, and campaign once there are enough (dissertation, section 9.6).

        Only pre-votes for the proposed term count, one per server. On a denial from a higher term,
        the server becomes a follower. Raises the errors of `receive`.
        """
        return self._handle(message, PreVoteResponse, now_ns)

    # Common to all handlers.

    def _handle(self, message: Message, kind: type[Message], now_ns: int) -> Ready:
        """Check a message before its handler changes anything, and call the handler."""
        check(message, kind, self._server, self._nodes)
        now_ns = self._advance(now_ns)
        self._raft.step(self._server, to_packet(message, kind), message.term, now_ns)
        return self._finish(now_ns)

    def _advance(self, now_ns: int) -> int:
        self._now_ns = max(self._now_ns, whole("now_ns", now_ns, -NOW_NS_MAX, NOW_NS_MAX))
        return self._now_ns

    def _finish(self, now_ns: int) -> Ready:
        """Update the timer after a handler, and collect its messages.

        Raises NotImplementedError for what only a simulation can handle.
        """
        raft = self._raft
        became = None
        if timer_events := raft.timer_events:
            if unknown := timer_events & ~_TIMER_EVENTS:
                raise NotImplementedError(f"timer events {unknown:#x}: unknown to raftfast.live")
            self._timeouts.apply(self._server, timer_events, now_ns)
            role = Role(raft.role[self._server])
            if role != self._role:
                self._role = became = role
            if role == Role.LEADER and not self._peers:
                self._timeouts.stop(self._server)
        # PERSIST_LEAD stands for an entry of a new leader, which is no part of `Ready`.
        must_persist = (raft.to_persist & ~constants.PERSIST_LEAD) > 0
        return Ready(self._outbox() if raft.has_message else (), must_persist, became)

    def _outbox(self) -> tuple[Message, ...]:
        raft = self._raft
        receivers = self._peers if raft.out_to == constants.ALL_PEERS else (raft.out_to,)
        if receivers and receivers[0] < 0:
            raise NotImplementedError(f"receivers {raft.out_to}: unknown to raftfast.live")
        return tuple(from_packet(raft.out_packet, to, raft.out_term) for to in receivers)


def _server_or_none(server: int) -> int | None:
    return None if server == constants.NONE else int(server)
