"""Draws election timeouts as protocol/timeouts.py does, with one trial per lane (vectors.py)."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.arrays import integers
from ...primitives.functions import inline
from ...primitives.vectors import (
    Ints,
    Mask,
    every,
    gather,
    ones,
    pick,
    ratios,
    server_keys,
    to_floats,
    to_ints,
    to_signed,
)
from ...protocol.formula_bounds import FormulaBounds
from .formula import LaneFormula
from .rng import LaneRng


class LaneTimeouts:
    """Draws a batch of timeouts, from the configured ranges or with a formula.

    The caller begins each draw of the batch with `begin`, and with `describe_history` if
    `has_history` is set. After `finish`, `drawn_ns` holds the timeouts, with 0 for an invalid one.
    """

    def __init__(self, rng: LaneRng, config: LaneConfig) -> None:
        self.rng = rng
        self.tick_ns = config.tick_ns
        self.unit_ns: int = max(config.tick_ns, 1)
        self.ranges = integers(config.timeout_ranges)
        self.are_alike = config.timeout_ranges == config.timeout_ranges[:4] * config.nodes
        # The ranges of the first server, as a follower and as a candidate.
        self.low = self.ranges[0]
        self.span = self.ranges[1] - self.low
        self.candidate_low = self.ranges[2]
        self.candidate_span = self.ranges[3] - self.candidate_low
        self.has_formula = len(config.formula.program) > 0
        self.has_history = config.has_history
        self.drawn_ns: list[Ints] = [0] * LANE_SERVERS
        if self.has_formula:
            self.formula = LaneFormula(config.formula, config.nodes)
            self.describe_cluster(config.nodes, config.heartbeat_ns)

    def describe_cluster(self, nodes: int, heartbeat_ns: int) -> None:
        """Write the inputs that are the same for all draws, because no heartbeat arrives."""
        for frame in range(nodes):
            self.formula.set_number(frame, INPUT_NODES, every(nodes))
            self.formula.set_time(frame, INPUT_GAP_MS, every(heartbeat_ns))

    def longest_election_ns(self, config: LaneConfig) -> int:
        """Return how long a first term can last without a timer both starting and expiring in it.

        The result is negative if a formula may return an invalid timeout in that term.
        """
        shortest_ns = min(config.timeout_ranges) * self.unit_ns
        if self.has_formula:
            by_formula_ns = self.shortest_by_formula(config)
            # A free-running timer's first timeout still comes from the configured range.
            shortest_ns = min(by_formula_ns, shortest_ns if config.free_running else LATE)
        # A timeout of k ticks can expire after little more than k - 1 ticks.
        return shortest_ns - self.unit_ns

    def shortest_by_formula(self, config: LaneConfig) -> int:
        """Return `FormulaBounds.shortest_ns` for all draws until the first term ends."""
        bounds = FormulaBounds(config.formula, config.nodes)
        bounds.set_integers(INPUT_SERVER, 0, config.nodes - 1)
        bounds.set_integers(INPUT_LOST, 0, LANE_PRE_CAMPAIGNS)
        bounds.set_integers(INPUT_TERM, config.crash, config.crash + max(config.term_steps))
        bounds.set_times(INPUT_NOW_MS, -config.heartbeat_ns, config.limit_ns)
        bounds.set_times(INPUT_CAMPAIGN_MS, 0, config.limit_ns)
        bounds.set_times(INPUT_PREVIOUS_MS, 0, DURATION_MAX_NS)
        bounds.set_times(INPUT_GAP_MS, config.heartbeat_ns, config.heartbeat_ns)
        if config.awaits_followers:
            bounds.set_times(INPUT_GAP_MS, 0, config.heartbeat_ns + config.limit_ns)
        ranges_ns = [end * self.unit_ns for end in config.timeout_ranges]
        shortest_ns = LATE
        for i in range(0, 4 if self.are_alike else len(ranges_ns), 2):
            in_range_ns = bounds.shortest_ns(i % 4 != 0, ranges_ns[i], ranges_ns[i + 1])
            shortest_ns = min(shortest_ns, in_range_ns)
        return shortest_ns

    @inline
    def begin(self, i: int, server: Ints, is_candidacy: Mask, ordinal: Ints, lost: Ints) -> None:
        """Begin draw `i`. `ordinal` counts the server's earlier draws of the same kind."""
        low = pick(is_candidacy, self.candidate_low, self.low)
        span = pick(is_candidacy, self.candidate_span, self.span)
        if not self.are_alike:
            at = (server << 2) + pick(is_candidacy, 2, 0)
            low = gather(self.ranges, at)
            span = gather(self.ranges, at + 1) - low
        keys = server_keys(DRAW_ELECTION, server)
        keys = pick(is_candidacy, server_keys(DRAW_CANDIDACY, server), keys)
        words = self.rng.words(keys, ordinal)
        self.drawn_ns[i] = self.in_ns(low + self.rng.scale(words, span))
        if self.has_formula:
            self.formula.set_float(i, INPUT_U, to_floats(to_signed(words >> 11)) * UNIT_SCALE)
            self.formula.set_number(i, INPUT_SERVER, server)
            self.formula.set_number(i, INPUT_CAMPAIGNING, ones(is_candidacy))
            self.formula.set_number(i, INPUT_LOST, lost)
            self.formula.set_time(i, INPUT_LOW_MS, self.in_ns(low))
            self.formula.set_time(i, INPUT_HIGH_MS, self.in_ns(low + span))
            self.formula.set_time(i, INPUT_UNIFORM_MS, self.drawn_ns[i])

    @inline
    def describe_history(
        self, i: int, now: Ints, term: Ints, previous_ns: Ints, campaign_ns: Ints
    ) -> None:
        """Give draw `i` the inputs that `CustomTimeouts.describe_history` writes."""
        self.formula.set_now(i, now)
        self.formula.set_number(i, INPUT_TERM, term)
        self.formula.set_time(i, INPUT_PREVIOUS_MS, previous_ns)
        self.formula.set_time(i, INPUT_CAMPAIGN_MS, campaign_ns)

    @inline
    def finish(self, count: int) -> None:
        """Complete the first `count` draws."""
        if self.has_formula and count > 0:
            self.formula.run(count)
            for i in range(count):
                timeout_ns = self.formula.timeout_ns[i]
                if self.tick_ns > 0:
                    timeout_ns = self.whole_ticks(timeout_ns + (self.tick_ns - 1))
                self.drawn_ns[i] = timeout_ns

    @inline
    def in_ns(self, timeout: Ints) -> Ints:
        """Convert a timeout to ns. Timeouts are in ticks if the clock counts ticks."""
        if self.tick_ns > 0:
            return timeout * self.tick_ns
        return timeout

    @inline
    def whole_ticks(self, time_ns: Ints) -> Ints:
        """Round a time down to whole ticks. Floats give the exact result for times below 2**51."""
        return to_ints(ratios(to_floats(time_ns), to_floats(every(self.tick_ns)))) * self.tick_ns
