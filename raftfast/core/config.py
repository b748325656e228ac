"""What the simulator needs to know about a scenario. `runs/engine_config.py` finds it out."""

from __future__ import annotations

from array import array
from collections.abc import Sequence
from typing import Any

from msgspec import Struct

from .constants import INPUTS_SIZE, STOP_ON_DURATION

DistributionRow = tuple[int, int, float, float, float, int, int, int]
"""kind, base_ns, a, b, c, first component's row, start in the pool, count: see distributions.py."""


class VotingConfig(Struct, frozen=True):
    """How servers vote, for `RaftServers` and `Leases`.

    The defaults are the rules of the paper. Lists have one number per server, or none if their
    option is off; `voters` is 1 for those that vote. `lease` is how long a server refuses pre-votes
    after it heard from a leader, `sticky` how long it refuses votes: `*_ns` in nanoseconds,
    `*_timeout` in the unit of the timeouts, which is ticks if the clock has them. `checks_quorum`
    is one of the QUORUM_CHECK_ constants, or 0.
    """

    voters: list[int]
    quorum: int
    pre_vote: int
    term_steps: list[int]
    lease_ns: list[int]
    lease_timeout: Sequence[int] = ()
    sticky: int = 0  # what protects a leader from vote requests: see in_leader_lease
    sticky_ns: Sequence[int] = ()
    sticky_timeout: Sequence[int] = ()
    sticky_factor: int = 0
    silent_refusals: int = 0  # a refusal because of a leader sends no response
    refuses_new_term: int = 0  # a candidate refuses the vote request that makes it step down
    restart_on_response: int = 0  # a vote response with a higher term restarts the timer
    ignores_responses: int = 0  # responses with a higher term are ignored
    votes_for_leader: int = 0  # the leader that a voter knows may ask it for its vote
    persists_pre_votes: int = 0  # a pre-candidate first persists its vote for itself
    checks_again: int = 0  # a leader looks at its quorum twice before it steps down
    counts_refusals: int = 0  # another option needs to know who refused
    steps_down_on_rejection: int = 0  # a candidate that cannot win any more becomes a follower
    wait_for: int = 0  # whose answers a candidate needs besides a quorum: has_won
    pre_votes_own_term: int = 0  # pre-votes are granted for the voter's own term, too
    pre_votes_any_log: int = 0  # pre-votes are granted without comparing logs
    ignores_shorter_logs: int = 0  # a voter does not adopt the term of a candidate that is behind
    reports_outdated_log: int = 0  # a refusal by a longer log is the event ON_LOG_OUTDATED
    checks_quorum: int = 0
    check_quorum_ns: Sequence[int] = ()
    heartbeats_per_check: Sequence[int] = ()
    own_intervals: int = 0  # each follower has a heartbeat interval of its own (Dynatune)
    transfers: int = 0
    tie_break: int = 0  # voters refuse candidates with an equal log and a lower priority
    priorities: Sequence[int] = ()


class TimersConfig(Struct, frozen=True):
    """The timer policy and its options, for `Timeouts`. Times are in ns or ticks.

    - `redraw_on`, `restart_on`: the events, as bits, that draw a new timeout and those that restart
      the last one.
    - `single_draw`: draw one timeout per server and trial, and use it always (policy "boot").
      Candidates use the same random number, unless they have their `own_candidate_range`.
    - `jitter_window`: keep a timeout for as long as the range is wide (MongoDB). A restart draws a
      new timeout only after this window, or if the range changes (`Timeouts.redraw_jitter`).
    - `free_running`: followers' timers run on when they hear from a leader (hashicorp/raft, Ratis).
      An expired timer counts only if the last contact is old enough: the minimum timeout ago (1),
      or the timeout that expired (2).
    - `each_tick`: draw anew at each tick after the minimum timeout (etcd 2.3, `isElectionTimeout`).
      At d ticks past the minimum, of m in the range, the timer expires with a probability of d/m.
    - `first_ranges`: [low, high) of every server's first timeout after it boots, if that differs.
    - `fast_forward`: that timeout is shorter by so much (etcd).
    - `start_factor`: a follower's free-running timeouts are so many times as long after the server
      boots. That ends when the server campaigns, or after one such timeout, when it looks at its
      last contact at once (Vault, `SetupCluster`).
    - `rank_delay`: added to every timeout for each server with a longer log (Redis Cluster).
    - `has_backoff`: `Timeouts.set_backoff` lengthens candidates' timeouts, up to `timeout_max`.
    """

    redraw_on: int
    restart_on: int
    single_draw: int = 0
    own_candidate_range: int = 0
    jitter_window: int = 0
    free_running: int = 0
    each_tick: int = 0
    first_ranges: list[int] = []
    fast_forward: int = 0
    start_factor: float = 1.0
    rank_delay: int = 0
    has_backoff: int = 0
    timeout_max: int = 0


class WritesConfig(Struct, frozen=True):
    """The writes of clients' entries, for `Disks`: rows of `distributions`, or -1.

    `blocks` is one of the WRITES_BLOCK_ constants.
    """

    interval: int
    slow_interval: int
    slow_write: int
    blocks: int


class BackoffConfig(Struct, frozen=True):
    """How long a server waits before it campaigns again, for `Backoff`.

    `step` is in the unit of the timeouts; `passive` is 1 for servers that never campaign;
    `top_priority` is the highest priority of a voter; `outdated_wait_ns` is the additional wait of
    a server that a longer log has refused.
    """

    kind: int
    decay: int
    passive: list[int]
    top_priority: int
    factor: float
    step: int
    step_ns: int
    wait_max_ns: int
    outdated_wait_ns: int = 0


class LeaseConfig(Struct, frozen=True):
    """The lease of [clients], for `LeaseHolder`; zeros if there is none.

    `holder` is one of the HOLDER_ constants. `deadline_ns` counts from the beginning of a renewal;
    `retries` is 1 if a request without an answer is repeated before. A new leader lets the lease
    last `renewed_ns`, unless that is 0. An election that begins only when it has expired takes as
    long as the simulated one, but at most `election_ns`: that one may have waited for a quorum.
    `contenders` clients, the holder among them, measure its age themselves; 0 if none does.
    """

    holder: int = 0
    renew_ns: int = 0
    deadline_ns: int = 0
    retries: int = 0
    expires_ns: int = 0
    renewed_ns: int = 0
    election_ns: int = 0
    retry_ns: int = 0
    contenders: int = 0


class FormulaConfig(Struct, frozen=True):
    """The program of a formula, for `Formula`.

    `registers` are their first values, and the last instruction gives the timeout. The
    instructions before the position `varying` use only constants and the inputs `server`,
    `campaigning`, `lost`, `low_ms`, `high_ms` and `nodes`. `is_monotonic` is 1 if the other
    instructions use only the random number, and their result only rises or only falls with it.
    """

    program: Sequence[int] = ()
    registers: Sequence[float] = (0.0,) * INPUTS_SIZE
    varying: int = 0
    is_monotonic: int = 0


class StrategyConfig(Struct, frozen=True):
    """A custom strategy, for `CustomTimeouts`. `kind` is a STRATEGY_ constant, or 0.

    `name` is for errors. `has_history` is 1 if the strategy needs the time, the term or what a
    server has seen. For STRATEGY_C, `function` is the address. For STRATEGY_PYTHON, it returns a
    new `raftfast.callbacks.Callback`.
    """

    kind: int = 0
    name: str = ""
    has_history: int = 0
    formula: FormulaConfig = FormulaConfig()
    function: Any = None


class EngineConfig(Struct, frozen=True):
    """All that `core.ensemble.Ensemble` needs to know about a scenario. It can be pickled.

    `up` is 1 for servers that run, `eligible` for those of them that can lead. `logs` are log
    lengths by rank. `timeout_ranges` holds [low, high) of a follower's and of a candidate's
    timeout, four numbers per server, in nanoseconds or ticks. `latency`, `node_distributions`
    (process, persist, and the four writes of [node.persist]) and `link_latencies` are rows of
    `distributions`, -1 for none. `loses_state` is 1 if a server that restarts has lost its term and
    vote. `leader` is the server that leads at the start, or -1 for a random one. `terms` are the
    terms at the start, or empty for the usual ones. `every_event` is 1 to take no shortcut
    (core/shortcuts/quiet_time.py).
    """

    nodes: int
    up: list[int]
    eligible: list[int]
    logs: list[int]
    distinct_logs: int
    timeout_ranges: list[int]
    heartbeat_ns: int
    timers: TimersConfig
    detector: int
    poll_range: tuple[int, int]
    poll_step_ns: int
    polled_by_loop: int
    tick_ns: int
    tick_aligned: int
    drift_ppm: float
    voting: VotingConfig
    backoff: BackoffConfig
    writes: WritesConfig
    repoll_ns: int
    repoll_denied: int
    recheck: int
    catch_up_ns: int
    distributions: list[DistributionRow]
    pool: list[float]
    latency: int
    probabilities: list[float]
    ordered: int
    tcp: int
    idle_timeout_ns: int
    node_distributions: list[int]
    crash: int
    steady: int
    faults: Sequence[tuple[int, ...]]
    groups: list[int]
    can_be_busy: int
    overlapped_writes: int
    timer_before_write: int
    loses_state: int
    synchronised: int
    stop_on: int
    stable_ns: int
    duration_ns: int
    limit_ns: int
    lease: LeaseConfig
    leader: int = -1
    terms: list[int] = []
    strategy: StrategyConfig = StrategyConfig()
    link_latencies: array[int] | None = None
    link_losses: array[float] | None = None
    link_duplicates: array[float] | None = None
    every_event: int = 0

    @property
    def logs_can_differ(self) -> bool:
        """Whether two servers can have logs of different lengths at any time of a trial."""
        return bool(
            self.distinct_logs or max(self.logs) or self.faults or self.stop_on == STOP_ON_DURATION
        )


class LaneConfig(Struct, frozen=True):
    """What `Lanes` needs to know about a scenario; `lane_config.py` derives it.

    All servers have the same settings. Ranges of timeouts are [low, low + span), in ticks or ns.

    - `running`: the ids of the servers that are up, including a leader that will crash.
    - `longest_ns`: an election of up to this length ends before any timer that starts during it.
    - `voting_restarts`: a server that grants a vote starts its timer again.
    - `pre_vote_redraws`: a pre-candidate draws a new timeout instead of keeping its last one.
    - `knows_next_timeout`: lanes can tell when a server acts again after a lost pre-vote.
    - `lease_ns`: how long a server refuses pre-votes after the last heartbeat.
    - `sticky_ns`, `pre_vote_sticky_ns`: how long it refuses votes and pre-votes after the last
      heartbeat, unless its own timer expires earlier. LATE is for ever, and -LATE is not at all.
    - `latencies`: rows of `distributions`, one for all links or one for each.
    - `loss_ends`: likewise, the least `Rng.draw` with which a message is not lost.
    - `write`: the row for the time that writing a term and vote takes, or NONE.
    - `writes_block_receiving`: messages that arrive during a write wait for its end.
    """

    nodes: int
    running: list[int]
    quorum: int
    crash: int
    synchronised: int
    heartbeat_ns: int
    limit_ns: int
    longest_ns: int
    tick_ns: int
    tick_aligned: int
    election_low: int
    election_span: int
    candidate_low: int
    candidate_span: int
    free_running: int
    voting_restarts: int
    pre_vote: int
    pre_vote_redraws: int
    knows_next_timeout: int
    lease_ns: int
    sticky_ns: int
    pre_vote_sticky_ns: int
    silent_refusals: int
    steps_down_on_rejection: int
    distributions: list[DistributionRow]
    pool: list[float]
    latencies: list[int]
    loss_ends: list[int]
    tcp: int
    write: int
    writes_block_receiving: int


NETWORK_FIELDS = ("distributions", "pool", "latency", "probabilities")
"""The fields that `Ensemble.reconfigure_network` can change."""

RECONFIGURABLE = {
    *NETWORK_FIELDS, "timeout_ranges", "heartbeat_ns",
    "voting.lease_ns", "voting.lease_timeout", "voting.sticky_ns", "voting.sticky_timeout",
    "voting.check_quorum_ns", "voting.heartbeats_per_check",
}  # fmt: skip
"""The fields that `Ensemble.reconfigure` can change."""
