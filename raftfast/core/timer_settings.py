"""The settings of server timers: ranges, policies and their options."""

from __future__ import annotations

from .arrays import floats, integers
from .clock import Clock
from .config import EngineConfig
from .constants import *
from .detector import Detector
from .functions import *
from .rng import Rng


class TimerSettings:
    """The columns and settings of `Timeouts`, which describes them.

    `ranges` has four numbers per server: the range [low, high) of its timeouts as a follower, then
    as a candidate. low == high is a fixed timeout. Timeouts are in ns, or in ticks if the clock
    ticks. These options are off until `configure`:

    - `free_running`: followers' timers run on when they hear from a leader (hashicorp/raft, Ratis).
      An expired timer counts only if the last contact is old enough: the minimum timeout ago (1),
      or the timeout that expired (2).
    - `each_tick`: draw anew at each tick after the minimum timeout (etcd 2.3, `isElectionTimeout`).
      At d ticks past the minimum, of m in the range, the timer expires with a probability of d/m.
    - `strategy`: all timeouts come from this function, which raftfast/callbacks.py describes.
    - `first_low`, `first_high`: the range of the first timeout after a server boots.
    - `fast_forward`: that timeout is shorter by so much, in ns or ticks (etcd).
    - `start_factor`: a follower's free-running timeouts are so many times as long after the server
      boots. That ends when the server campaigns, or after one such timeout, when it looks at its
      last contact at once (Vault, `SetupCluster`).
    - `rank_delay`: added to every timeout for each server with a longer log (Redis Cluster).
    - `has_backoff`: `set_backoff` lengthens candidates' timeouts, up to `timeout_max`.
    """

    def __init__(
        self,
        rng: Rng,
        clock: Clock,
        detector: Detector,
        nodes: int,
        heartbeat_ns: int,
        ranges: list[int],
        up: list[int],
    ) -> None:
        self.rng = rng
        self.clock = clock
        self.detector = detector
        self.dynatune = detector.dynatune
        self.tracks_contact = 0  # `record_contact` is needed
        self.nodes = nodes
        self.heartbeat_ns = heartbeat_ns
        self.up = integers(up)

        # The policy and its options.
        self.set_policy(0, 0)
        self.single_draw = 0
        self.jitter_window = 0
        self.free_running = 0
        self.each_tick = 0
        self.own_candidate_range = 1
        self.fast_restart = 1  # timers restart without `restart_by_clock`
        self.fast_start = 0  # `start` does not need `start_special`
        self.starts_by_clock = 0  # `start_special` has little to do
        self.has_first_ranges = 0
        self.fast_forward = 0
        self.start_factor = 1.0
        self.rank_delay = 0
        self.has_backoff = 0
        self.has_strategy = 0
        self.strategy_failed = 0  # the strategy returned an invalid timeout: `invalid_timeout`
        self.invalid_timeout = 0
        self.special_draw = 0  # `draw` needs `draw_special`
        self.timeout_max = NEVER

        # The timer that expires first, or NONE if that is not known, and a time before which
        # none expires.
        self.first = NONE
        self.first_at = NEVER

        # Columns: a range is [low, low + span).
        self.election_low = [0] * SERVERS_SIZE
        self.election_span = [0] * SERVERS_SIZE
        self.candidate_low = [0] * SERVERS_SIZE
        self.candidate_span = [0] * SERVERS_SIZE
        self.due = [0] * SERVERS_SIZE
        self.start_number = [0] * SERVERS_SIZE  # orders timers due at the same time
        self.timeout = [0] * SERVERS_SIZE  # the last one drawn
        self.draw_pending = [0] * SERVERS_SIZE
        self.timeout_kind = [0] * SERVERS_SIZE  # DRAW_ELECTION (follower) or DRAW_CANDIDACY
        self.started_at = [0] * SERVERS_SIZE
        self.election_draws = [0] * SERVERS_SIZE  # draws of each kind in this trial, taken or not
        self.candidacy_draws = [0] * SERVERS_SIZE
        self.suspended_due = integers([NEVER] * nodes)  # `due` of timers that expired in a pause
        self.drawn_at = integers(nodes)
        self.last_contact = integers(nodes)  # for free-running timers
        self.slow_until = integers(nodes)  # see `start_factor`; 0: not slow
        self.rank = integers(nodes)
        self.scale = floats(nodes)
        self.extra = integers(nodes)
        self.lost = integers(nodes)  # candidacies in a row, with the current one
        self.first_low = integers(nodes)
        self.first_high = integers(nodes)
        self.set_ranges(ranges)

    def set_ranges(self, ranges: list[int]) -> None:
        """Set the timeout ranges: four numbers per server, as described for the class."""
        for i in range(self.nodes):
            self.election_low[i] = ranges[4 * i]
            self.election_span[i] = ranges[4 * i + 1] - ranges[4 * i]
            self.candidate_low[i] = ranges[4 * i + 2]
            self.candidate_span[i] = ranges[4 * i + 3] - ranges[4 * i + 2]

    def configure(self, config: EngineConfig) -> None:
        """Apply the timer settings of a scenario."""
        self.set_policy(config.redraw_on, config.restart_on)
        if config.single_draw:
            self.use_single_draw(config.own_candidate_range)
        if config.jitter_window:
            self.use_jitter_window()
        self.free_running = config.free_running
        self.each_tick = config.each_tick
        self.fast_forward = config.fast_forward
        self.start_factor = config.start_factor
        self.rank_delay = config.rank_delay
        if config.first_ranges is not None:
            self.has_first_ranges = 1
            self.first_low = integers(config.first_ranges[0::2])
            self.first_high = integers(config.first_ranges[1::2])
        if config.strategy is not None:
            self.has_strategy = 1
            self.strategy = strategy_function(config.strategy)
        if config.backoff.kind:
            self.has_backoff = 1
            self.timeout_max = config.backoff.timeout_max
        self.choose_fast_paths()

    def set_policy(self, redraw_on: int, restart_on: int) -> None:
        """Set the events, as bits, that draw a new timeout and those that restart the last one."""
        self.redraw_on = redraw_on
        self.restart_on = restart_on
        # Events that restart a follower's timeout but replace a candidate's: see `apply`.
        self.restart_draws_on = restart_on & (CONTACT | VOTE_GRANTED | CAMPAIGN_SKIPPED)

    def use_single_draw(self, own_candidate_range: int) -> None:
        """Draw one timeout per server and trial, and use it always (policy "boot").

        Candidates use the same random number, unless they have a range of their own.
        """
        self.single_draw = 1
        self.special_draw = 1
        self.own_candidate_range = own_candidate_range

    def use_jitter_window(self) -> None:
        """Keep a timeout for a while: the jitter window, as long as the range is wide (MongoDB).

        A restart draws a new timeout only after the window, or if the range changes
        (`redraw_jitter`).
        """
        self.jitter_window = 1
        self.restart_draws_on = 0

    def set_backoff(self, server: int, scale: float, extra: int) -> None:
        """Multiply the timeouts of `server` as a candidate by `scale`, then add `extra`."""
        self.scale[server] = scale
        self.extra[server] = extra

    def set_rank(self, server: int, rank: int) -> None:
        """Set how many servers have a longer log than `server`."""
        self.rank[server] = rank

    def choose_fast_paths(self) -> None:
        """Find out which fast paths the settings permit. Call this after the methods above."""
        varies = self.each_tick or self.rank_delay or self.has_strategy or self.detector.kind
        self.fast_restart = 1 if self.clock.exact and not (varies or self.jitter_window) else 0
        self.tracks_contact = 1 if self.free_running or self.detector.kind > 0 else 0
        self.special_draw = 1 if varies or self.single_draw or self.has_backoff else 0
        special_boot = self.has_first_ranges or self.fast_forward or self.start_factor > 1.0
        is_plain = not (self.special_draw or self.tracks_contact or special_boot)
        self.fast_start = 1 if self.fast_restart and is_plain else 0
        self.starts_by_clock = 1 if is_plain and not self.jitter_window else 0
