"""The settings of server timers: ranges, policies and their options."""

from __future__ import annotations

from ..config import TimersConfig
from ..constants import *
from ..primitives.arrays import floats, integers
from ..primitives.functions import *
from ..world.clock import Clock
from .custom_timeouts import CustomTimeouts
from .detector import Detector


class TimerSettings:
    """The columns and settings of `Timeouts`, which describes them.

    `ranges` has four numbers per server: the range [low, high) of its timeouts as a follower, then
    as a candidate. low == high is a fixed timeout. Timeouts are in ns, or in ticks if the clock
    ticks. `TimersConfig` describes the policy and its options. All timeouts come from `strategy` if
    that has a kind.
    """

    def __init__(
        self,
        clock: Clock,
        detector: Detector,
        ranges: list[int],
        up: list[int],
        options: TimersConfig,
        strategy: CustomTimeouts,
    ) -> None:
        nodes = len(up)
        self.clock = clock
        self.rng = self.clock.rng
        self.detector = detector
        self.dynatune = detector.dynatune
        self.nodes = nodes
        self.heartbeat_ns = self.detector.heartbeat_ns
        self.up = integers(up)
        self.strategy = strategy
        self.has_strategy = int(self.strategy.kind > 0)
        self.set_options(options)
        self.choose_fast_paths()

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
        self.set_ranges(ranges)

    def set_ranges(self, ranges: list[int]) -> None:
        """Set the timeout ranges: four numbers per server, as described for the class."""
        self.strategy.forget_frames()
        for i in range(self.nodes):
            self.election_low[i] = ranges[4 * i]
            self.election_span[i] = ranges[4 * i + 1] - ranges[4 * i]
            self.candidate_low[i] = ranges[4 * i + 2]
            self.candidate_span[i] = ranges[4 * i + 3] - ranges[4 * i + 2]

    def set_options(self, options: TimersConfig) -> None:
        """Set the policy and its options."""
        self.redraw_on = options.redraw_on
        self.restart_on = options.restart_on
        self.single_draw = options.single_draw
        self.own_candidate_range = options.own_candidate_range if self.single_draw else 1
        self.jitter_window = options.jitter_window
        # Events that restart a follower's timeout but replace a candidate's: see `apply`.
        draws_on = self.restart_on & (ON_CONTACT | ON_VOTE_GRANTED | ON_CAMPAIGN_SKIPPED)
        self.restart_draws_on = 0 if self.jitter_window else draws_on
        self.free_running = options.free_running
        self.each_tick = options.each_tick
        self.fast_forward = options.fast_forward
        self.start_factor = options.start_factor
        self.rank_delay = options.rank_delay
        self.has_first_ranges = int(len(options.first_ranges) > 0)
        self.first_low = integers(options.first_ranges[0::2])
        self.first_high = integers(options.first_ranges[1::2])
        self.has_backoff = options.has_backoff
        self.timeout_max = options.timeout_max

    def set_backoff(self, server: int, scale: float, extra: int) -> None:
        """Multiply the timeouts of `server` as a candidate by `scale`, then add `extra`."""
        self.scale[server] = scale
        self.extra[server] = extra

    def set_rank(self, server: int, rank: int) -> None:
        """Set how many servers have a longer log than `server`."""
        self.rank[server] = rank

    def choose_fast_paths(self) -> None:
        """Find out which fast paths the settings permit.

        With `fast_restart`, timers restart without `restart_by_clock`. With `fast_start`, `start`
        does not need `start_special`; with `starts_by_clock`, that has little to do. With
        `tracks_contact`, `record_contact` is needed, and with `special_draw`, `draw_special`. With
        `bounds_formula`, the shortest timeout of a formula is known, so that draws can be deferred.
        """
        has_other_rule = self.each_tick or self.rank_delay or self.detector.kind or self.has_backoff
        has_other_timer = self.jitter_window or self.single_draw or self.free_running
        is_simple = self.clock.exact and not (has_other_rule or has_other_timer)
        self.bounds_formula = 1 if is_simple and self.strategy.is_monotonic else 0
        varies = self.each_tick or self.rank_delay or self.has_strategy or self.detector.kind
        self.fast_restart = 1 if self.clock.exact and not (varies or self.jitter_window) else 0
        watches = self.free_running or self.detector.kind > 0 or self.strategy.has_history
        self.tracks_contact = 1 if watches else 0
        self.special_draw = 1 if varies or self.single_draw or self.has_backoff else 0
        special_boot = self.has_first_ranges or self.fast_forward or self.start_factor > 1.0
        is_plain = not (self.tracks_contact or special_boot)
        self.fast_start = 1 if self.fast_restart and is_plain and not self.special_draw else 0
        self.starts_by_clock = 1 if is_plain and not self.jitter_window else 0
