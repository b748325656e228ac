"""Starts each server's first timer, at the start of a trial or after a crash."""

from ..config import TimersConfig
from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import inline, random_key, unlikely
from .free_running import FreeRunning


class FirstTimers:
    """Starts the first timers.

    Either call `start_all`, or call `Timeouts.clear` and then one start method for every server.

    Attributes:
        fast_start: Whether `start` does not need `start_special`.
        starts_by_clock: Whether `start_special` only needs to draw a timeout and consult the clock.
    """

    def __init__(
        self, free_running: FreeRunning, options: TimersConfig, has_connections: bool
    ) -> None:
        self.free_running = free_running
        self.timeouts = self.free_running.timeouts
        self.clock = self.timeouts.clock
        self.rng = self.clock.rng
        self.fast_forward = options.fast_forward
        if options.is_quick_start and not has_connections:
            self.fast_forward = 0
        self.restart_fast_forward = 0 if options.is_quick_start else self.fast_forward
        self.has_first_ranges = len(options.first_ranges) > 0
        self.first_low = integers(options.first_ranges[0::2])
        self.first_high = integers(options.first_ranges[1::2])
        special_boot = self.has_first_ranges or self.fast_forward != 0 or options.start_factor > 1.0
        is_simple = not (self.timeouts.learns or options.free_running or special_boot)
        self.fast_start = (
            is_simple and self.timeouts.fast_restart and not self.timeouts.special_draw
        )
        self.starts_by_clock = is_simple and not options.jitter_window

    @inline
    def start_all(self) -> None:
        """Begin a trial at time 0, and start the timers of all servers that are up."""
        self.timeouts.clear(0)
        first = NONE
        earliest = NEVER
        for i in range(self.timeouts.nodes):
            if unlikely(not self.timeouts.up[i]):
                self.start_stopped(i)
                continue
            at = self.start(i, 0, True)
            first = i if at < earliest else first
            earliest = at if at < earliest else earliest
        self.timeouts.first = first
        self.timeouts.first_at = earliest

    @inline
    def start(self, server: int, now: int, boots: bool) -> int:
        """Start a follower's timer at `now`, which may be negative, and return when it is due.

        `boots` is True if the server boots, and False if it has been running for a long time.
        """
        self.timeouts.election_draws[server] = 1
        self.timeouts.candidacy_draws[server] = 0
        self.timeouts.timeout_kind[server] = DRAW_ELECTION
        self.timeouts.draw_pending[server] = True
        if unlikely(not self.fast_start):
            at = self.start_special(server, now, boots, self.fast_forward)
        else:
            at = now + self.timeouts.draw(server)
        self.timeouts.due[server] = at
        self.timeouts.start_number[server] = server
        return at

    def start_special(self, server: int, now: int, boots: bool, fast_forward: int) -> int:
        """Return when the server's first timer is due. Used unless `fast_start` is set.

        On a fast clock, a timeout of a few ticks or a timeout tuned by Dynatune may expire before
        the next heartbeat. If it would expire before the trial starts, the timer is postponed to
        time 0, because nothing can happen earlier.
        """
        # Each reboot gets different random numbers.
        draws = self.timeouts.election_draws[server] - 1
        self.timeouts.boot_ordinal[server] = draws
        self.timeouts.started_at[server] = now
        self.timeouts.lost[server] = 0
        self.timeouts.was_denied[server] = False
        if self.starts_by_clock:
            if self.timeouts.bounds_formula:
                self.timeouts.draw_pending[server] = False
                self.timeouts.timeout[server] = self.timeouts.draw_by_formula(server)
                return max(0, now + self.timeouts.timeout[server])
            return max(0, self.clock.expiry_seen_at(server, self.timeouts.draw(server), False, now))
        if self.timeouts.strategy.has_history:
            self.start_history(server, not boots, now)
        # A follower that did not boot keeps what Dynatune measured before the trial.
        if self.timeouts.detector.kind > 0 and (boots or not self.timeouts.dynatune.enabled):
            self.timeouts.detector.start(server, now)

        timeout = self.timeouts.draw(server)
        uses_first_range = boots and self.has_first_ranges
        if uses_first_range:
            low = self.first_low[server]
            key = random_key(DRAW_FIRST_TIMEOUT, server)
            timeout = self.timeouts.draw_from(low, self.first_high[server] - low, key, draws)
            timeout += self.timeouts.rank_delay * self.timeouts.rank[server]
            self.timeouts.timeout[server] = timeout

        if self.timeouts.jitter_window:
            # The current jitter window began at a random time before `now`.
            self.timeouts.drawn_at[server] = now - self.rng.below(
                random_key(DRAW_JITTER_WINDOW, server), draws, self.timeouts.election_span[server]
            )
            if uses_first_range:
                # The first timeout has no jitter window, so the next restart must draw a new
                # timeout.
                self.timeouts.drawn_at[server] = now - DURATION_MAX_NS

        if self.timeouts.free_running:
            self.free_running.last_contact[server] = now
            self.free_running.slow_until[server] = 0
            if boots and self.free_running.start_factor > 1.0:
                return self.start_slowly(server, now, draws)
            if not boots:
                return self.start_midway(server, now, draws)

        if boots and fast_forward > 0:
            timeout = timeout - fast_forward if timeout > fast_forward else 1
        return max(0, self.clock.expiry_seen_at(server, timeout, False, now))

    def start_slowly(self, server: int, now: int, draws: int) -> int:
        """Start a free-running timer whose first timeouts are lengthened by `start_factor`."""
        timeout = self.free_running.slow_timeout(server, draws)
        self.free_running.slow_until[server] = self.clock.expiry_seen_at(
            server, timeout, False, now
        )
        return self.free_running.slow_expiry(server, now)

    def start_midway(self, server: int, now: int, draws: int) -> int:
        """Start a free-running timer for which time 0 is a random moment within a timeout."""
        low = (
            self.timeouts.rank_delay * self.timeouts.rank[server]
            + self.timeouts.election_low[server]
        )
        key = random_key(DRAW_JITTER_WINDOW, server)
        length = self.clock.interval(key, 2 * draws, low, low + self.timeouts.election_span[server])
        self.timeouts.timeout[server] = length
        left = self.rng.below(key, 2 * draws + 1, length)
        self.timeouts.started_at[server] = left - length
        return self.clock.next_poll(server, left, now)

    def boot(self, server: int, now: int) -> None:
        """Start the timer of a server that restarts after a crash."""
        self.timeouts.forget_suspended(server)
        self.timeouts.request_draw(server, False)
        at = self.start_special(server, now, True, self.restart_fast_forward)
        self.timeouts.set_due(server, at if at > now else now)

    def start_leader(self, server: int, broadcast: int) -> None:
        """Start the timer of a leader that sent its last heartbeat at `broadcast` (ns)."""
        self.start_stopped(server)
        self.timeouts.kept_due[server] = 0
        self.timeouts.was_denied[server] = False
        self.timeouts.timeout_kind[server] = DRAW_ELECTION
        self.timeouts.start_number[server] = server
        due = self.clock.next_heartbeat(server, self.timeouts.heartbeat_ns, True, broadcast)
        self.timeouts.due[server] = due if due > 0 else 0
        # If the leader steps down, its free-running timer will need a last contact time.
        self.free_running.last_contact[server] = broadcast
        self.free_running.slow_until[server] = 0
        if self.timeouts.dynatune.enabled and self.timeouts.nodes > 1:
            at = self.timeouts.dynatune.schedule(server, self.clock.rate[server])
            self.timeouts.due[server] = at if at > 0 else 0

    def start_stopped(self, server: int) -> None:
        """Begin a trial with the timer of `server` stopped, as if it were down."""
        if unlikely(self.timeouts.detector.kind > 0):
            self.timeouts.detector.start(server, 0)
        if unlikely(self.timeouts.strategy.has_history):
            self.start_history(server, False, 0)
        self.timeouts.due[server] = NEVER
        self.timeouts.draw_pending[server] = False
        self.timeouts.boot_ordinal[server] = 0
        self.timeouts.election_draws[server] = 0
        self.timeouts.candidacy_draws[server] = 0

    def start_history(self, server: int, has_leader: bool, now: int) -> None:
        """Reset the history that the strategy keeps for `server`, including its last timeout."""
        self.timeouts.timeout[server] = 0
        self.timeouts.strategy.start(server, self.timeouts.heartbeat_ns, has_leader, now)
