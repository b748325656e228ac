"""The tables and keys of a scenario: the type, the limits, the default and the effect of each.

All else that is said of a key comes from here: the messages about wrong values, the preset
"default", and the tables of docs/reference/scenarios.md. `RAFTFAST_UPDATE_DOCS=1 pytest
tests/project/test_docs.py` writes the last two, with the entries of the docstrings in their order.
"""

# No `from __future__ import annotations` here: msgspec would compile each of them at every start.

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any, Literal, get_args

import msgspec
from msgspec import Meta, Struct

from .._util.error_messages import Origin
from .._util.limits import INT64_MAX, NODES_MAX
from .clients import Clients
from .distributions import Distribution
from .timer_policies import POLICIES
from .value_types import (
    DurationMs,
    File,
    Flag,
    IdOrIds,
    Ids,
    Key,
    LinkEnd,
    Moment,
    Ms,
    MsOrZero,
    NodeId,
    Places,
    Range,
    RangeOrZero,
    Share,
    Target,
    convert,
    key_of,
)

if TYPE_CHECKING:
    Timer = str
else:
    Timer = Literal[tuple(POLICIES)]
_Terms = Annotated[
    tuple[Annotated[int, Meta(ge=0, le=100_000)], ...],
    Meta(description="a list of terms from 0 to 100000, one a server, such as [3, 6, 3]"),
]
_Parameters = Annotated[
    tuple[tuple[str, int | float], ...],
    Meta(description="a table of numbers, such as { factor = 1.5 }"),
]


class Top(Struct, frozen=True, kw_only=True):
    """The keys before the first table.

    name: A name to show in reports.
    seed: Random seed. Equal seeds give equal results: trial k depends only on the scenario, the
        seed and k.
    trials: How many trials to simulate.
    """

    name: Annotated[str, Meta(description="a string")] = ""
    seed: Annotated[int, Meta(ge=0, description="a whole number from 0 to 2^64-1")] = 1
    trials: Annotated[
        int, Meta(ge=1, le=INT64_MAX, description="a whole number from 1 to 2^63-1")
    ] = 10_000


class Cluster(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[cluster]. `down` is sorted.

    nodes: Number of servers.
    down: Servers that never run. At least one server must run.
    witnesses: Servers that vote but never become leader.
    learners: Servers that follow the leader and neither vote nor lead. They do not count
        towards a majority.
    log: Length of each server's log, such as `[3, 3, 2, 1, 1]`; `"equal"`; or `"distinct"`, a
        random order in each trial. Nobody votes for a candidate with a shorter log.
    quorum: Votes needed to win: `"majority"`, a number, or `"gist"` (half of the other voters and
        one's own vote: wrong for an even number of voters). A quorum below a majority is unsafe;
        the safety check reports the violations.
    leader: The server that leads at the start. Unset: a random one of those with the longest log.
    terms: The term of each server at the start, such as `[3, 6, 3]`. A server in another term than
        the leader's does not know the leader. Unset: 0, or 1 if the trial starts with a leader.
    """

    nodes: Annotated[int, Meta(ge=1, le=NODES_MAX)] = 5
    down: Ids = ()
    witnesses: Ids = ()
    learners: Ids = ()
    log: Annotated[
        Literal["equal", "distinct"] | tuple[Annotated[int, Meta(ge=0, le=INT64_MAX)], ...],
        Meta(
            description='"equal", "distinct" or a list of lengths from 0, such as [3, 3, 2, 1, 1]'
        ),
    ] = "equal"
    quorum: Annotated[
        Literal["majority", "gist"] | Annotated[int, Meta(ge=1)],
        Meta(
            description='"majority", "gist" or a number of votes, a whole number from 1 to '
            "cluster.nodes, less the learners"
        ),
    ] = "majority"
    leader: Annotated[NodeId, Meta(description="an id from 0, such as 0")] | None = None
    terms: _Terms | None = None

    @property
    def running(self) -> tuple[int, ...]:
        """The ids of the running servers, ascending; at least one."""
        down = set(self.down)
        return tuple(server for server in range(self.nodes) if server not in down)

    @property
    def voters(self) -> tuple[int, ...]:
        """The ids of the servers that vote, ascending; at least one of them is running."""
        learners = set(self.learners)
        return tuple(server for server in range(self.nodes) if server not in learners)

    @property
    def possible_leaders(self) -> tuple[int, ...]:
        """The ids of the running servers that can lead and have the longest log among these."""
        able = [i for i in self.running if i not in (*self.witnesses, *self.learners)]
        logs = dict(enumerate(self.log)) if isinstance(self.log, tuple) else {}
        longest = max((logs.get(i, 0) for i in able), default=0)
        return tuple(i for i in able if logs.get(i, 0) == longest)

    @property
    def votes_needed(self) -> int:
        """The votes a candidate needs to win, its own included.

        "gist" is half of the other voters, rounded down, plus its own, as in the program of
        scenarios/presets/gist-2015.toml: a majority of an odd number of voters, one vote less of an
        even one.
        """
        voters = len(self.voters)
        if self.quorum == "majority":
            return voters // 2 + 1
        return (voters - 1) // 2 + 1 if self.quorum == "gist" else self.quorum


class Server(Struct, frozen=True, kw_only=True):
    """One [[timeouts.server]]: the timeouts of one server, also for its leases.

    id: The server that has these timeouts.
    election_ms: Range of its election timeout. Unset: the range in `[timeouts]`.
    candidate_ms: Range of its timeout as a candidate.
    """

    id: Annotated[NodeId, Meta(description="an id, a whole number from 0")]
    election_ms: Range | None = None
    candidate_ms: Range | None = None


class Timeouts(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[timeouts]. Timeouts are drawn from [low, high) in ms; equal ends give a fixed timeout.

    `code` is the `strategy_code.Code` that `strategy` refers to, if it was loaded.

    election_ms: Range of the election timeout.
    candidate_ms: Range for candidates. Unset: the same as `election_ms`.
    strategy: A [named strategy](../guides/strategies.md) or a formula. `strategy` before the first
        table, or in an option, is the same key.
    formula: A [formula](../guides/strategies.md#formulas) that gives each timeout in milliseconds.
    parameters: Numbers for the formula or the class of a strategy, by name.
    heartbeat_ms: Interval between a leader's heartbeats. If a trial starts with a leader, it must
        be below the lowest election timeout.
    timer: When a timeout is drawn again: `"redraw"` at every contact with the leader, `"keep"`
        (etcd) at a change of term or role.
    tick_ms: Length of a tick. If set, timeouts are whole numbers of ticks. 0: no ticks.
    tick_phase: `"aligned"`: all servers tick at the same moments. `"random"`: each at its own.
    poll_ms: Range of the interval at which timers are checked. 0: at once.
    polled_by: With `poll_ms`, each `"server"` checks its own timer, or one `"loop"` [visits all
        servers](../background/model.md#timers) in random order and then sleeps.
    poll_step_ms: The loop sleeps for the lowest interval plus a multiple of this time. 0: for any
        time in the range.
    first_ms: Range for the first timeout after a start. Unset: `election_ms`.
    fast_forward_ms: How much of the first timeout has already passed when a server starts.
    start_factor: After a start, timeouts are this many times as long, until one has passed or the
        server campaigns.
    rank_ms: Added to a server's timeouts for each server that has a longer log and could lead.
    detector: Learns the lowest timeout from the heartbeats received: `"ewma"`, `"phi"`, `"aten"`,
        or `"dynatune"`, which follows round trips and losses and tunes the heartbeat interval, too.
        `"none"`: `election_ms` applies. A detector replaces a preset's timer and ticks by
        `timer = "redraw"` and `tick_ms = 0`.
    backoff: Longer timeouts after lost elections.
    backoff_factor: Factor for each lost election.
    backoff_ms: Time added per lost election; with `"kafka-2024"`, the unit of the delay.
    backoff_max_ms: The longest timeout or delay that a backoff gives.
    escape_ms: Added for each step of priority below the highest.
    """

    election_ms: Range = (150.0, 300.0)
    candidate_ms: Range | None = None
    heartbeat_ms: Ms = 50.0
    timer: Timer = "redraw"
    detector: Literal["none", "ewma", "phi", "aten", "dynatune"] = "none"
    first_ms: Range | None = None
    fast_forward_ms: MsOrZero = 0.0
    start_factor: Annotated[float, Meta(ge=1, le=1000)] = 1.0
    rank_ms: MsOrZero = 0.0
    backoff: Literal["none", "rejections", "failures", "lost-elections", "kafka-2024"] = "none"
    backoff_factor: Annotated[float, Meta(ge=1, le=1000)] = 2.0
    backoff_ms: Ms = 25.0
    backoff_max_ms: Ms = 30_000.0
    escape_ms: MsOrZero = 0.0
    tick_ms: MsOrZero = 0.0
    tick_phase: Literal["random", "aligned"] = "random"
    poll_ms: RangeOrZero = (0.0, 0.0)
    polled_by: Literal["server", "loop"] = "server"
    poll_step_ms: MsOrZero = 0.0
    server: tuple[Server, ...] = ()
    strategy: Annotated[str, Meta(description='a name or a formula, such as "slots"')] | None = None
    formula: Annotated[str, Meta(description='a formula, such as "low_ms + 50*u"')] | None = None
    parameters: _Parameters | None = None
    code: Any = None

    @property
    def candidate_range_ms(self) -> tuple[float, float]:
        """The range for candidates: `candidate_ms`, or `election_ms` if that is unset."""
        return self.election_ms if self.candidate_ms is None else self.candidate_ms


Quirk = Literal[
    "refuse-new-term",
    "restart-on-response",
    "deaf-to-responses",
    "pre-vote-own-term",
    "vote-for-leader",
    "persist-pre-vote",
    "pre-vote-any-log",
    "ignore-shorter-log",
]


class Protocol(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[protocol].

    pre_vote: Ask before an election whether it could be won. `"on"`: refused while a leader was
        heard from within the lowest timeout; `"log"`: only logs count; `"heartbeat-dead"`: refused
        while the voter knows a leader; `"dry-run"` (MongoDB); `"off"`.
    check_quorum: `true`: a leader steps down if no quorum has answered it for a while.
        `"periodic"` (etcd): it checks this only once in that time.
    check_quorum_ms: How long a leader goes on without answers. 0: `check_quorum_factor` times its
        lowest election timeout.
    check_quorum_factor: The factor that applies if `check_quorum_ms` is 0.
    recheck_ms: A distribution: a leader without a quorum first sends heartbeats, and looks again
        after this time. Unset: it steps down at once.
    catch_up_ms: A new leader first waits for an answer of the old one, at most until it has not
        heard from it for this long. A crashed one counts as an answer: its host refuses at once.
    sticky: Refuse votes for some time after hearing from a leader: `"min"` or `"max"` of the
        election timeout, `"until-own-timer"`, or a number of milliseconds. `"off"`: do not.
    refusals: `"silent"`: a server does not respond to a request that `sticky` refuses, or to a vote
        request of an older term. `"explicit"`: it responds with a refusal.
    repoll_ms: Interval at which a candidate repeats its request to voters that have not responded.
        0: never.
    repoll_denied: Also repeat the request to voters that have refused.
    step_down_timer: Timer of a candidate that steps down for a higher term: `"keep"` lets it run
        on, `"redraw"` starts it anew.
    redraw_on_precandidate: Whether a pre-candidate draws a new timeout. Unset: depends on
        `timeouts.timer`.
    on_rejection: `"follower"`: a candidate that can no longer win becomes a follower at once.
        `"wait"`: it waits until its timeout ends.
    outdated_wait_ms: A candidate that is refused by a server with a longer log waits this much
        longer before its next campaign.
    wait_for: Answers a candidate waits for, until its timeout ends: a `"quorum"`, `"all"`, or those
        of `"higher"` priority, which can veto.
    priority: Prefer some servers as leaders.
    priorities: One number for each server; higher is preferred. Empty: server 0 has the highest,
        which is the number of servers, and each one after it has one less.
    quirks: Known deviations of some implementations.
    """

    pre_vote: Literal["off", "on", "log", "heartbeat-dead", "dry-run"] = "off"
    check_quorum: Annotated[
        bool | Literal["periodic"], Meta(description='true, false or "periodic"')
    ] = False
    check_quorum_ms: MsOrZero = 0.0
    check_quorum_factor: Annotated[float, Meta(ge=0.001, le=1000)] = 1.0
    recheck_ms: Distribution | None = None
    catch_up_ms: MsOrZero = 0.0
    sticky: Annotated[
        Literal["off", "min", "max", "until-own-timer"] | Ms,
        Meta(description='"off", "min", "max", "until-own-timer" or a number of milliseconds'),
    ] = "off"
    refusals: Literal["explicit", "silent"] = "explicit"
    repoll_ms: MsOrZero = 0.0
    repoll_denied: Flag = False
    step_down_timer: Literal["keep", "redraw"] = "keep"
    redraw_on_precandidate: Flag | None = None
    on_rejection: Literal["wait", "follower"] = "wait"
    outdated_wait_ms: MsOrZero = 0.0
    wait_for: Literal["quorum", "all", "higher"] = "quorum"
    priority: Literal["none", "tie-break", "decay", "decay-fixed", "decay-skip", "escape"] = "none"
    priorities: Annotated[
        tuple[Annotated[int, Meta(ge=0, le=1_000_000)], ...],
        Meta(
            description="a list of whole numbers from 0 to 1000000, one a server, such as [2, 1, 1]"
        ),
    ] = ()
    quirks: Annotated[
        tuple[Quirk, ...],
        Meta(description="a list of " + ", ".join(f'"{quirk}"' for quirk in get_args(Quirk))),
    ] = ()


def directed(from_: Sequence[int], to: Sequence[int], one_way: bool) -> list[tuple[int, int]]:
    """Return each link between these servers once, and those back unless `one_way`."""
    forth = [(a, b) for a in from_ for b in to if a != b]
    back = [] if one_way else [(b, a) for a, b in forth]
    return [*dict.fromkeys(forth + back)]


class Link(Struct, frozen=True, kw_only=True):
    """One [[network.link]]; None for the value of [network] or of an earlier entry.

    from: A server, or a list of servers.
    to: A server, or a list of servers.
    one_way: Only in this direction, not back.
    latency_ms: One-way latency, a distribution.
    loss: Share of messages that are lost.
    duplicate: Share of messages that arrive twice.
    """

    from_: IdOrIds = msgspec.field(name="from")
    to: IdOrIds
    one_way: Flag = False
    latency_ms: Distribution | None = None
    loss: Share | None = None
    duplicate: Share | None = None

    def pairs(self) -> Iterator[tuple[int, int]]:
        """Yield each (sender, receiver) of this entry once; no server has a link to itself."""
        yield from directed(self.from_, self.to, self.one_way)


class Network(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[network]. Either `latency_ms` or `matrix` is set; later entries of `link` take precedence.

    `matrix[i][j]` is the one-way latency from server i to server j in ms, also if it was read from
    the round trips of `matrix_rtt_ms`, and if that has regions, and `places` those of the servers.

    latency_ms: One-way latency, a distribution.
    loss: Share of messages that are lost. By default, a latency from `{ ping = "ping.txt" }` sets
        it, too: (1 - loss)^2 of the pings were answered.
    duplicate: Share of messages that arrive twice.
    ordered: Messages on one link arrive in the order in which they were sent.
    transport: `"tcp"`: lost messages are [sent again](../background/model.md#messages), and arrive
        late. `"datagram"`: they are not.
    idle_timeout_ms: A server that has heard nothing from another for this long loses its next
        message to it. 0: never.
    matrix_ms: File with a table of one-way latencies between all servers, instead of `latency_ms`.
    matrix_rtt_ms: Like `matrix_ms`, but with round trips, which are halved.
    places: Where each server is, if the table has regions: `["eu-west-1", "eu-west-1",
        "us-east-1"]`. Two servers at one place have the latency on the diagonal, or half a
        millisecond.
    """

    latency_ms: Distribution | None = None
    loss: Share = 0.0
    duplicate: Share = 0.0
    ordered: Flag = False
    transport: Literal["datagram", "tcp"] = "datagram"
    idle_timeout_ms: MsOrZero = 0.0
    matrix_ms: File | None = None
    matrix_rtt_ms: File | None = None
    places: Places | None = None
    link: tuple[Link, ...] = ()
    matrix: tuple[tuple[float, ...], ...] | None = None


class Persist(Struct, frozen=True, kw_only=True):
    """[node.persist]: the time that each kind of write takes, in ms, instead of `persist_ms`.

    candidate: Time for a candidate's write before it asks for votes, a distribution.
    term: Time for a voter to write a new term.
    vote: Time for a voter to write its vote.
    lead: Time for a new leader's write before its first message.
    """

    candidate: Distribution
    term: Distribution
    vote: Distribution
    lead: Distribution


class Node(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[node]. Either `persist_ms` or `persist` is set.

    process_ms: Time to process a message or an expired timer, a distribution.
    persist_ms: Time to write a term, a vote or a client's entry to disk, a distribution.
    writes_block: What [waits](../background/model.md#logs-and-clients) while clients' entries are
        written: `"everything"`, `"sending"` (etcd), or `"nothing"` (hashicorp/raft).
    candidacy: `"before"`: a candidate writes its own vote before it starts its timer and asks for
        votes. `"timer-first"`: it starts its timer, writes, and then asks. `"overlapped"`: it asks
        while it writes.
    persistence: `"none"`: nothing is written, and a restarted server has forgotten its term and
        vote. This is unsafe; the safety check reports the violations. `"durable"`: both are kept.
    drift_ppm: Each server's clock is fast or slow by up to this many parts per million.
    """

    process_ms: Distribution
    persist_ms: Distribution | None = None
    candidacy: Literal["before", "timer-first", "overlapped"] = "before"
    writes_block: Literal["everything", "sending", "nothing"] = "everything"
    persistence: Literal["durable", "none"] = "durable"
    drift_ppm: Annotated[float, Meta(ge=0, lt=1e6)] = 0.0
    persist: Persist | None = None


class Event(Struct, frozen=True, kw_only=True):
    """One [[scenario.event]]. Either `at_ms` or `every_ms` is set, and the keys that `do` needs.

    `who`, `from_` and `to` are "leader", "random" or a tuple of ids. Each id is in at most one of
    the `groups`, which can have one "leader" or "random".

    do: `"crash"`, `"restart"`, `"pause"`, `"resume"` of a server; `"disk-stall"`: its next write
        takes `for_ms`; `"isolate"`: all its links are cut; `"transfer"` of leadership;
        `"partition"`, `"heal"`; `"block"`, `"unblock"`, `"slow"` of links.
    at_ms: The time of the event, or a range from which that time is drawn.
    every_ms: Repeat the event at random intervals with this mean, instead of `at_ms`.
    for_ms: Undo the event after this time, a distribution. Unset: it is never undone.
    who: `"leader"`, `"random"`, a server, or a list of servers. A random server is chosen from
        the running ones, or for a restart or resumption from those that are down or paused.
    from: Servers at one end of the links, `"leader"`, or `"random"` for one server.
    to: Servers at the other end, `"leader"` or `"random"`; of a transfer, the new leader. If both
        ends are random, they are two different servers.
    one_way: Only in this direction, not back.
    groups: Sides of a partition, such as `[[0, 1], [2, 3, 4]]`. Servers that are not listed form
        one more side. One of them can be `"leader"` or `"random"`.
    add_ms: Latency added by `"slow"`.
    """

    do: Literal[
        "crash",
        "restart",
        "pause",
        "resume",
        "transfer",
        "disk-stall",
        "isolate",
        "partition",
        "heal",
        "block",
        "unblock",
        "slow",
    ]
    at_ms: Moment | None = None
    every_ms: DurationMs | None = None
    for_ms: Distribution | None = None
    who: Annotated[
        Target | tuple[NodeId, ...],
        Meta(description='"leader", "random", an id or a list of ids, such as [1, 2]'),
    ] | None = None  # fmt: skip
    from_: LinkEnd | None = msgspec.field(name="from", default=None)
    to: LinkEnd | None = None
    one_way: Flag = False
    groups: Annotated[
        tuple[tuple[NodeId | Target, ...], ...],
        Meta(description='a list of lists of ids, such as [[0, 1], [2, 3, 4]] or [["leader", 1]]'),
    ] = ()
    add_ms: Ms | None = None


class Start(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[scenario]: how a trial begins, and the faults that occur in it.

    kind: How a trial starts. `"cold-start"`: all servers start. `"leader-crash"`: the leader has
        just crashed. `"steady"`: there is a leader.
    writes_per_s: How many entries clients write each second.
    crash_phase: `"synchronised"`: the last heartbeat before the crash reaches all servers at once.
        `"uniform"`: it takes the latency of each link.
    """

    kind: Literal["cold-start", "leader-crash", "steady"] = "cold-start"
    crash_phase: Literal["uniform", "synchronised"] = "uniform"
    writes_per_s: Annotated[
        float, Meta(ge=0, le=1e6, description="a number from 0 to 1e6 writes per second")
    ] = 0.0
    event: tuple[Event, ...] = ()


class Stop(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[stop]: when a trial ends.

    on: When a trial ends: with the first `"leader"`; when all reachable servers have `"followed"`
        it; when it has been `"stable"` for `stable_ms`; or after a `"duration"`. With
        `kind = "steady"` it is always `"duration"`.
    stable_ms: How long a leader must stay.
    duration_ms: How long a trial lasts.
    limit_ms: A trial without a leader by then is ended and counted as censored. Raised as needed if
        `duration_ms` or `stable_ms` is longer.
    """

    on: Literal["leader", "followed", "stable", "duration"] = "leader"
    stable_ms: Ms = 600.0
    duration_ms: DurationMs = 60_000.0
    limit_ms: DurationMs = 60_000.0

    @property
    def lasting_ms(self) -> float | None:
        """The length of every trial if `on` is "duration", else None."""
        return self.duration_ms if self.on == "duration" else None

    @property
    def horizon_ms(self) -> float:
        """The time at which a trial ends at the latest."""
        return min(self.limit_ms, self.lasting_ms or self.limit_ms)


DEFAULT_SPECS: Mapping[str, object] = {
    "network.latency_ms": {"uniform": [1, 5]},
    "node.process_ms": 0,
    "node.persist_ms": 0,
}
"""The defaults that are distributions, as a file would have them."""

TABLES: Mapping[str, type[Struct]] = {
    "": Top,
    "cluster": Cluster,
    "timeouts": Timeouts,
    "protocol": Protocol,
    "network": Network,
    "node": Node,
    "node.persist": Persist,
    "scenario": Start,
    "stop": Stop,
    "clients": Clients,
}
"""The struct of every table of a file by its dotted name; "" is for the keys before the first."""

LINKS = "network.link"
EVENTS = "scenario.event"
SERVERS = "timeouts.server"
STRATEGY = "timeouts.strategy"
FORMULA = "timeouts.formula"
PARAMETERS = "timeouts.parameters"


def keys_of(table: type[Struct]) -> dict[str, Key]:
    """Return the keys of a table, in order."""
    return {
        field.encode_name: key_of(field.type, field.required)
        for field in msgspec.structs.fields(table)
    }


def dotted(table: str, key: str) -> str:
    """Return the dotted name of a key of a table; the table "" has the keys before the first."""
    return f"{table}.{key}" if table else key


RECORDS: Mapping[str, type[Struct]] = {LINKS: Link, SERVERS: Server, EVENTS: Event}
"""The keys whose value is a list of tables, with the struct of such a table."""

RECORD_KEYS: Mapping[str, Mapping[str, Key]] = {
    key: keys_of(struct) for key, struct in RECORDS.items()
}
"""The keys of each table in `RECORDS`."""

KEYS: Mapping[str, Key] = {
    dotted(name, key): shape
    for name, table in TABLES.items()
    for key, shape in keys_of(table).items()
    if dotted(name, key) not in ("network.matrix", "node.persist", "timeouts.code")
}
"""Every key of a file by its dotted name, in the order of the tables above."""

DISTRIBUTIONS = frozenset(key for key, shape in KEYS.items() if shape.is_distribution)
"""The keys whose value is a distribution."""


def checked(key: str, value: object, source: str | None = None) -> Any:
    """Return a value of one of KEYS as its struct has it. Raises InputError as `convert` does."""
    return convert(KEYS[key], value, Origin(key, source))
