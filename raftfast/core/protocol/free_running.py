"""Timers that keep running when a follower hears from its leader (hashicorp/raft, Ratis)."""

from ..config import TimersConfig
from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import to_int
from .timeouts import Timeouts


class FreeRunning:
    """Decides whether the expiry of a free-running timer starts a campaign.

    Attributes:
        last_contact: When each server last heard from a leader or granted a vote, or -NEVER
            after `forget_contact`.
        slow_until: When `start_factor` stops applying to each server, or 0.
    """

    def __init__(self, timeouts: Timeouts, options: TimersConfig) -> None:
        self.timeouts = timeouts
        self.clock = self.timeouts.clock
        self.kind = options.free_running
        self.start_factor = options.start_factor
        self.last_contact = integers(self.timeouts.nodes)
        self.slow_until = integers(self.timeouts.nodes)

    def on_timer_events(self, server: int, timer_events: int, now: int) -> None:
        if timer_events & (ON_CONTACT | ON_VOTE_GRANTED):
            self.last_contact[server] = now
        elif timer_events & (ON_CAMPAIGN | ON_PRE_CAMPAIGN):
            self.slow_until[server] = 0

    def forget_contact(self, server: int) -> None:
        """Let the next expiry start a campaign, unless the server has a new contact before it."""
        self.last_contact[server] = -NEVER

    def is_overdue(self, server: int, now: int) -> bool:
        """Return whether the expiry of a follower's free-running timer starts a campaign.

        If the last contact with a leader is too recent (see `TimersConfig.free_running`), the timer
        is restarted instead.
        """
        if self.last_contact[server] == -NEVER:
            return True
        age_min = (
            self.timeouts.election_low[server] if self.kind == 1 else self.timeouts.timeout[server]
        )
        if now < self.slow_until[server]:
            age_min = to_int(age_min * self.start_factor)
        if now >= self.clock.expires_at(server, age_min, False, self.last_contact[server]):
            return True
        self.timeouts.request_draw(server, False)
        self.timeouts.restart_by_clock(server, ON_TIMER_EXPIRED, now)
        if now < self.slow_until[server]:
            self.timeouts.set_due(server, self.slow_expiry(server, now))
        else:
            self.slow_until[server] = 0
        return False

    def run_on(self, server: int, end: int) -> int:
        """Advance the free-running timer of a follower that keeps hearing from its leader.

        The timer expires and restarts repeatedly, until it is due at `end` or later. Each expiry
        has the same effect as a call to `is_overdue` that returns False. The clock must be exact.

        Returns the number of times that the timer expired.
        """
        if self.slow_until[server] > 0:
            return 0
        due = self.timeouts.deadline(server)
        first = self.timeouts.election_draws[server]
        draws = first
        timeout = self.timeouts.timeout[server]
        while due < end:
            timeout = self.timeouts.uniform(server, DRAW_ELECTION, draws)
            due += timeout
            draws += 1
        if draws > first:
            self.timeouts.election_draws[server] = draws
            self.timeouts.timeout[server] = timeout
            self.timeouts.started_at[server] = due - timeout
            self.timeouts.set_due(server, due)
        return draws - first

    def slow_timeout(self, server: int, draws: int) -> int:
        """Return how long `start_factor` applies to the server's timeouts after a boot."""
        return to_int(self.timeouts.uniform(server, DRAW_SLOW_START, draws) * self.start_factor)

    def slow_expiry(self, server: int, now: int) -> int:
        """Return the expiry time of a lengthened post-boot timeout that starts at `now`."""
        timeout = to_int(self.timeouts.timeout[server] * self.start_factor)
        at = self.clock.expiry_seen_at(server, timeout, False, now)
        return at if at < self.slow_until[server] else self.slow_until[server]
