"""Raft's leader-election state machine, for use without the simulator.

It implements leader election as described in the Raft paper (Ongaro and Ousterhout, "In Search of
an Understandable Consensus Algorithm", 2014), with the same code as the simulator. It has no clock
and does no I/O. Every call takes the current time, and returns what the caller must persist and
send.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple

from msgspec.structs import replace

from raftfast._util.arguments import converting_arguments
from raftfast._util.limits import NODES_MAX, SEED_MAX, ns
from raftfast.core import constants
from raftfast.core.config import StrategyConfig, VotingConfig
from raftfast.engine import load
from raftfast.scenarios.values.timer_policies import SIMPLE_POLICIES, policy, ranges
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
    check_integer,
    count,
    flag,
    from_packet,
    milliseconds,
    to_packet,
)

NOW_NS_MAX = 2**61
"""The largest absolute value of a time in nanoseconds: 73 years, enough for any epoch."""

_TIMER_EVENTS = (
    constants.ON_CONTACT
    | constants.ON_VOTE_GRANTED
    | constants.ON_NEW_TERM
    | constants.ON_CANDIDATE_STEP_DOWN
    | constants.ON_TIMER_RESET
    | constants.ON_FOLLOW_LEADER
    | constants.ON_PRE_CAMPAIGN
    | constants.ON_CAMPAIGN
    | constants.ON_HEARTBEAT_SENT
    | constants.ON_TIMER_EXPIRED
)
"""The timer events that `Raft` handles. The rest require options that it does not offer."""


class Role(IntEnum):
    """The role of a server (Raft paper, section 5.1).

    Attributes:
        FOLLOWER: The server responds to leaders and candidates.
        PRE_CANDIDATE: The server is waiting for pre-votes.
        CANDIDATE: The server is waiting for votes.
        LEADER: The server has won the election for its current term.
    """

    FOLLOWER = constants.ROLE_FOLLOWER
    PRE_CANDIDATE = constants.ROLE_PRE_CANDIDATE
    CANDIDATE = constants.ROLE_CANDIDATE
    LEADER = constants.ROLE_LEADER


class Ready(NamedTuple):
    """The work that the caller must do after a call to `Raft`.

    Attributes:
        messages: The messages to send. They may be sent in any order, and may be lost.
        must_persist: Whether the caller must write the server's `term` and `voted_for` to stable
            storage before it sends any message (Raft paper, figure 2).
        became: The new role, or None if the role did not change.
    """

    messages: tuple[Message, ...] = ()
    must_persist: bool = False
    became: Role | None = None


class Raft:
    """One server of a cluster that elects a leader.

    Pass each incoming message to `receive`, and call `on_timeout` at `deadline_ns`. Both methods
    return a `Ready` with the work that you must then do. If its `must_persist` is true, write
    `term` and `voted_for` to disk before you send its `messages`. Messages may be lost, delayed,
    duplicated and reordered. All servers of the cluster vote.

    Args:
        server: The id of this server, from 0 to `nodes` - 1.
        nodes: The number of servers in the cluster.
        election_ms: A follower's timeout in ms, as a single number or as a range [low, high) to
            draw from. Random timeouts make split votes rare (Raft paper, section 5.2).
        candidate_ms: How long a candidate waits for votes, in the same form. None means
            the same timeout as for a follower.
        first_ms: The first timeout after start-up, in the same form. None means `election_ms`.
        heartbeat_ms: The interval between a leader's heartbeats.
        pre_vote: Whether the server asks if it could win before it starts a campaign (Ongaro's
            dissertation, section 9.6).
        timer: When the server draws a new timeout. With "redraw", it does so whenever it hears from
            a leader or grants a vote. With "keep" (as in etcd), these events restart the timer with
            the same timeout, and a new timeout is drawn only when the term or role changes. With
            "fixed", followers always wait for the upper end of `election_ms`. With "boot", the
            server draws a timeout only once, at start-up.
        step_down_timer: What happens to a candidate's timer when the candidate sees a higher term.
            The timer either continues ("keep") or restarts with a new timeout ("redraw").
        quorum: The number of votes needed to win, including the candidate's own vote. None means a
            majority. A smaller quorum is unsafe.
        log: How up to date the log is. Use its length, or any number that orders logs as section
            5.4.1 of the Raft paper does. The value can be changed later.
        term: The persisted term of a server that restarts, or 0 for a new server.
        voted_for: The persisted vote of a server that restarts, or None for a new server.
        seed: The random seed, from 0 to 2**64 - 1. Servers with the same seed still draw different
            timeouts, so a cluster can share a seed. A restarted server draws the same timeouts
            again unless it is given a new seed.
        now_ns: The start time. The server starts as a follower that knows no leader.
            Any clock can be used. If the clock goes backwards, the server's time stands still.
        engine: "compiled" or "python". None selects the compiled engine if it is available.

    Raises:
        ValueError: An argument is invalid. The message names the argument.

    Example:
        >>> node = Raft(server=0, nodes=3, seed=42)
        >>> node.on_timeout(node.deadline_ns).messages[0]
        VoteRequest(sender=0, to=1, term=1, log=0)
    """

    @converting_arguments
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
        self._nodes = check_integer("nodes", nodes, 1, NODES_MAX)
        self._server = check_integer("server", server, 0, self._nodes - 1)
        self._peers = tuple(peer for peer in range(self._nodes) if peer != self._server)
        majority = self._nodes // 2 + 1
        needed = majority if quorum is None else check_integer("quorum", quorum, 1, self._nodes)
        first_vote = constants.NONE
        if voted_for is not None:
            first_vote = check_integer("voted_for", voted_for, 0, self._nodes - 1)
        term = count("term", term)
        length = count("log", log)
        self._now_ns = check_integer("now_ns", now_ns, -NOW_NS_MAX, NOW_NS_MAX)
        election = bounds("election_ms", election_ms)
        candidate = None if candidate_ms is None else bounds("candidate_ms", candidate_ms)
        heartbeat_ns = ns(milliseconds("heartbeat_ms", heartbeat_ms))
        pre_vote = flag("pre_vote", pre_vote)
        options = replace(policy(timer, step_down_timer), own_candidate_range=int(bool(candidate)))
        if first_ms is not None:
            first_ns = [ns(end) for end in bounds("first_ms", first_ms)]
            options = replace(options, first_ranges=first_ns * self._nodes)
        if timer not in SIMPLE_POLICIES:
            raise ValueError(f"timer: must be one of {', '.join(SIMPLE_POLICIES)}, not {timer!r}")
        follower_range, candidate_range = ranges(timer, election, candidate)
        bounds_ns = [ns(end) for end in (*follower_range, *candidate_range)]
        if engine not in (None, "compiled", "python"):
            raise ValueError(f"engine: must be 'compiled', 'python' or None, not {engine!r}")
        classes = load(engine)
        rng = classes.Rng()
        rng.start_trial(check_integer("seed", seed, 0, SEED_MAX), 0)
        voting = VotingConfig(
            voters=[True] * self._nodes,
            quorum=needed,
            pre_vote=int(pre_vote),
            term_steps=[1] * self._nodes,
            lease_ns=[ns(election[0])] * self._nodes,
        )
        self._raft = classes.RaftServers(voting)
        up = [i == self._server for i in range(self._nodes)]
        clock = classes.Clock(rng, self._nodes)
        detector = classes.Detector(self._nodes, 0, heartbeat_ns, 1)
        no_strategy = classes.CustomTimeouts(self._raft, StrategyConfig(), 0)
        self._timeouts = classes.Timeouts(
            clock, detector, bounds_ns * self._nodes, up, options, no_strategy
        )
        self._timeouts.clear(0)
        self._raft.set_follower(self._server, term, first_vote, constants.NONE, self._now_ns)
        self._raft.set_log(self._server, length)
        first = classes.FirstTimers(classes.FreeRunning(self._timeouts, options), options, False)
        first.start(self._server, self._now_ns, 1)
        self._role = Role.FOLLOWER

    @property
    def server(self) -> int:
        """The id of this server."""
        return self._server

    @property
    def nodes(self) -> int:
        """The number of servers in the cluster, including this server."""
        return self._nodes

    @property
    def role(self) -> Role:
        """The current role."""
        return self._role

    @property
    def term(self) -> int:
        """The latest term that the server has seen, which never decreases."""
        return int(self._raft.term[self._server])

    @property
    def voted_for(self) -> int | None:
        """The server that this server voted for in `term`, possibly itself, or None."""
        return _server_or_none(self._raft.voted_for[self._server])

    @property
    def leader(self) -> int | None:
        """The leader of `term`, possibly this server, or None while the leader is unknown."""
        return _server_or_none(self._raft.leader[self._server])

    @property
    def log(self) -> int:
        """A number that shows how up to date the log is. Set it whenever the log grows.

        Setting it to anything but an integer from 0 to 2**36 - 1 raises ValueError.
        """
        return int(self._raft.log[self._server])

    @log.setter
    def log(self, log: int) -> None:
        self._raft.set_log(self._server, count("log", log))

    @property
    def votes(self) -> int:
        """The number of votes that the server has received, including its own vote.

        A pre-candidate counts pre-votes, and a follower has 0 votes. For a leader, the count stays
        as it was when the leader was elected.
        """
        return 0 if self._role == Role.FOLLOWER else int(self._raft.votes_granted[self._server])

    @property
    def deadline_ns(self) -> int | None:
        """The time at which to call `on_timeout`. Read it again after every call.

        It is None for a leader without peers, which needs no timer.
        """
        due = int(self._timeouts.deadline(self._server))
        return None if due >= constants.NEVER else due

    def __repr__(self) -> str:
        role = self._role.name.lower().replace("_", "-")
        return f"<Raft server {self._server} of {self._nodes}: {role}, term {self.term}>"

    # Handlers.

    def receive(self, message: Message, now_ns: int) -> Ready:
        """Handle an incoming message of any type.

        The method `on_...` for each type has the same arguments, result and errors.

        Args:
            message: One of the six message types. A message from an old term is valid.
            now_ns: The current time. If an earlier call passed a later time, that time is used.

        Returns:
            The work that the caller must do.

        Raises:
            TypeError: `message` is not one of the six message types.
            ValueError: The message is addressed to another server, comes from this server or an
                unknown server, or has a number that is out of range. The server's state is
                unchanged.
        """
        for kind in FORMATS:
            if isinstance(message, kind):
                return self._handle(message, kind, now_ns)
        name = type(message).__name__
        raise TypeError(f"message: must be a message of leader election, not {name}")

    def on_timeout(self, now_ns: int) -> Ready:
        """Handle an expired timer. A leader sends heartbeats, and any other server campaigns.

        A candidate begins the next term and votes for itself (Raft paper, section 5.2). With
        `pre_vote`, the server first asks for pre-votes without leaving its current term. If its own
        vote is enough for a quorum, it becomes leader at once. A call before `deadline_ns` has no
        effect.

        Args:
            now_ns: The current time, as for `receive`.

        Returns:
            The work that the caller must do.
        """
        now_ns = self._advance(now_ns)
        if now_ns < self._timeouts.deadline(self._server):
            return Ready()
        self._raft.on_timeout(self._server, now_ns)
        return self._finish(now_ns)

    def on_vote_request(self, message: VoteRequest, now_ns: int) -> Ready:
        """Respond to a candidate's request for a vote.

        If the request has a higher term, the server first adopts that term (Raft paper, section
        5.1). It grants its vote if the request is for its current term, it has not voted for
        another candidate in that term, and the candidate's log is at least as up to date as its own
        (sections 5.2 and 5.4.1). Granting a vote restarts the timer (figure 2, rules for
        followers).
        """
        return self._handle(message, VoteRequest, now_ns)

    def on_vote_response(self, message: VoteResponse, now_ns: int) -> Ready:
        """Count a vote, and become leader once a quorum has voted (Raft paper, section 5.2).

        Only votes for the current term count, and only one per server. A new leader sends
        heartbeats at once. If the response has a higher term, the server becomes a follower
        (section 5.1).
        """
        return self._handle(message, VoteResponse, now_ns)

    def on_append_request(self, message: AppendRequest, now_ns: int) -> Ready:
        """Follow a leader of the current or a higher term, and reject a leader of an older term.

        A candidate also steps down if it hears from a leader in its own term (Raft paper, section
        5.2). Following a leader restarts the timer. A leader of an older term receives this
        server's term in the response (section 5.1). A leader never follows another leader of the
        same term.
        """
        return self._handle(message, AppendRequest, now_ns)

    def on_append_response(self, message: AppendResponse, now_ns: int) -> Ready:
        """Step down if the response has a higher term (Raft paper, section 5.1).

        The field `success` has no effect on elections.
        """
        return self._handle(message, AppendResponse, now_ns)

    def on_pre_vote_request(self, message: PreVoteRequest, now_ns: int) -> Ready:
        """Tell the sender whether this server would vote for it, without changing any state.

        The server grants the pre-vote if the proposed term is higher than its own, the sender's log
        is at least as up to date as its own, and it has not heard from the leader of its term
        within the minimum election timeout (Ongaro's dissertation, sections 9.6 and 4.2.3). A
        leader always denies it. The method works even if `pre_vote` is off.
        """
        return self._handle(message, PreVoteRequest, now_ns)

    def on_pre_vote_response(self, message: PreVoteResponse, now_ns: int) -> Ready:
        """Count a pre-vote, and campaign once a quorum agrees (Ongaro's dissertation, section 9.6).

        Only pre-votes for the proposed term count, and only one per server. If a denial has a
        higher term, the server becomes a follower.
        """
        return self._handle(message, PreVoteResponse, now_ns)

    # Common to all handlers.

    def _handle(self, message: Message, kind: type[Message], now_ns: int) -> Ready:
        """Validate a message before any state changes, and then call its handler."""
        check(message, kind, self._server, self._nodes)
        now_ns = self._advance(now_ns)
        self._raft.step(self._server, to_packet(message, kind), message.term, now_ns)
        return self._finish(now_ns)

    def _advance(self, now_ns: int) -> int:
        self._now_ns = max(self._now_ns, check_integer("now_ns", now_ns, -NOW_NS_MAX, NOW_NS_MAX))
        return self._now_ns

    def _finish(self, now_ns: int) -> Ready:
        """Update the timer after a handler has run, and collect the handler's messages.

        Raises NotImplementedError if the handler produced a timer event or a message that only the
        simulator supports.
        """
        raft = self._raft
        became = None
        timer_events = raft.timer_events
        if timer_events:
            unknown = timer_events & ~_TIMER_EVENTS
            if unknown:
                raise NotImplementedError(f"timer events {unknown:#x}: unknown to raftfast.live")
            self._timeouts.apply(self._server, timer_events, now_ns)
            role = Role(raft.role[self._server])
            if role != self._role:
                self._role = became = role
            if role == Role.LEADER and not self._peers:
                self._timeouts.stop(self._server)
        # Ignore PERSIST_LEAD, because `Ready` does not cover a new leader's first log entry.
        must_persist = (raft.to_persist & ~constants.PERSIST_LEAD) > 0
        messages = self._outbox() if raft.has_message else ()
        return Ready(messages, must_persist, became)

    def _outbox(self) -> tuple[Message, ...]:
        raft = self._raft
        receivers = self._peers if raft.out_to == constants.ALL_PEERS else (raft.out_to,)
        if receivers and receivers[0] < 0:
            raise NotImplementedError(f"receivers {raft.out_to}: unknown to raftfast.live")
        return tuple(from_packet(raft.out_packet, to, raft.out_term) for to in receivers)


def _server_or_none(server: int) -> int | None:
    return None if server == constants.NONE else int(server)
