"""The times and durations of slow writes, as marks in time (marks.py)."""

from ..config import EngineConfig
from ..constants import *
from ..primitives.functions import inline, random_key, to_int
from .distributions import Distributions
from .marks import Marks


class SlowWrites:
    """Each server has two streams of marks: for *short* writes of up to `short_ns`, and the rest.

    A mark begins a write unless the previous write is still in progress. All times are in ns.
    """

    def __init__(self, distributions: Distributions, config: EngineConfig) -> None:
        self.distributions = distributions
        self.rng = self.distributions.rng
        self.marks = Marks(self.rng, config.nodes, MARKS_PER_BLOCK)
        self.interval = config.writes.slow_interval
        self.duration = config.writes.slow_write
        self.blocks = config.writes.blocks
        self.tick_ns = config.tick_ns
        self.short_ns = 0
        self.short_end = 0  # the random number for the duration of a short write is below this
        self.short_chance = 0.0
        self.long_chance = 0.0

    def divide(self, heartbeat_ns: int) -> None:
        """Choose which writes are short. They must not hang, and must not drop a tick."""
        self.short_ns = min(heartbeat_ns, HANG_NS)
        if self.blocks == WRITES_BLOCK_SENDING:
            self.short_ns = min(self.tick_ns - self.tick_ns // 16, HANG_NS)  # A clock may drift.
        elif self.blocks == WRITES_BLOCK_EVERYTHING:  # A response can then wait for two writes.
            self.short_ns = min(heartbeat_ns // 3, HANG_NS)
        self.short_end = self.distributions.draws_within(self.duration, self.short_ns)
        chance = self.distributions.chance_per_ns(self.interval)
        self.short_chance = chance * (self.short_end * UNIT_SCALE)
        self.long_chance = chance * ((RANDOM_END - self.short_end) * UNIT_SCALE)

    @inline
    def next_short(self, server: int, after: int) -> int:
        if self.short_end == 0:
            return NEVER
        key = random_key(DRAW_NEXT_WRITE, server << 4)
        return self.marks.first(key, self.short_chance, after + 1)

    @inline
    def next_long(self, server: int, after: int) -> int:
        if self.short_end == RANDOM_END:
            return NEVER
        key = random_key(DRAW_NEXT_WRITE, (server << 4) + 1)
        return self.marks.first(key, self.long_chance, after + 1)

    def next_mark(self, server: int, after: int) -> int:
        short_at = self.next_short(server, after)
        long_at = self.next_long(server, after)
        return min(short_at, long_at)

    def duration_ns(self, server: int, at: int) -> int:
        """Return the duration of the write that is marked at the time `at`."""
        if self.next_long(server, at - 1) == at:
            return self.long_duration_ns(server, at)
        return self.draw_duration(server, at, 0, self.short_end)

    def long_duration_ns(self, server: int, at: int) -> int:
        return self.draw_duration(server, at, self.short_end, RANDOM_END - self.short_end)

    def draw_duration(self, server: int, at: int, low: int, span: int) -> int:
        """Return the duration for one of the `span` random numbers from `low` on."""
        key = random_key(DRAW_SLOW_WRITE, SERVERS_SIZE + server)
        if self.distributions.is_uniform(self.duration):
            return self.distributions.sample(self.duration, key, at)
        offset = to_int(self.rng.draw(key, at) * (span * UNIT_SCALE))
        return self.distributions.sample_from(self.duration, key, at, low + min(offset, span - 1))

    def may_cover(self, server: int, at: int, since: int, margin_ns: int) -> bool:
        """Return whether a mark after `since` would write at a time within `margin_ns` of `at`."""
        began_at = self.next_mark(server, since)
        while began_at <= at + margin_ns:
            if began_at + self.duration_ns(server, began_at) >= at - margin_ns:
                return True
            began_at = self.next_mark(server, began_at)
        return False

    def busy_until(self, server: int, at: int, free_at: int, longest_ns: int) -> int:
        """Return the end of the write that is in progress at `at`, or else a time up to `at`.

        The disk is free at the earlier time `free_at`, and no later write exceeds `longest_ns`.
        """
        # Whether a mark begins a write depends on the earlier marks, back to a free moment.
        until = at
        while until > free_at:
            if not self.may_cover(server, until, max(until - longest_ns - 1, free_at), 0):
                break
            until -= at - until + longest_ns
        until = max(until, free_at)
        began_at = self.next_mark(server, until)
        while began_at <= at:
            until = began_at + self.duration_ns(server, began_at)
            began_at = self.next_mark(server, until)
        return until
