"""The running servers and their timers, for one trial in each lane of a vector (vectors.py)."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.arrays import integers
from ...primitives.functions import inline, unlikely
from ...primitives.vectors import (
    Ints,
    Mask,
    all_lanes,
    any_lane,
    every,
    gather,
    no_lanes,
    ones,
    pick,
    server_keys,
)
from .start import LaneStart
from .timeouts import LaneTimeouts


class LaneServers:
    """The state of the servers until one of them enters a new term.

    Servers change their slots (start.py), so that in every lane the campaigning servers occupy
    the first slots. The timers correspond to timeouts.py and clock.py.
    """

    def __init__(self, start: LaneStart, config: LaneConfig) -> None:
        self.start = start
        self.links = self.start.links
        self.batch = self.links.batch
        self.slots = self.start.slots
        self.members = self.start.members
        self.tick_ns = config.tick_ns
        self.free_running = config.free_running != 0
        self.pre_vote = config.pre_vote
        self.pre_vote_redraws = config.pre_vote_redraws
        self.skip_redraws = config.redraw_on & ON_CAMPAIGN_SKIPPED != 0
        # Whether lanes can compute the timeout after a lost pre-vote, or a learner's next timeout.
        self.knows_next_timeout = (
            not (config.single_draw or config.jitter_window or config.has_history)
            and config.repoll_ns == 0
        )
        self.campaign_skips = integers(config.campaign_skips)
        self.has_priorities = any(config.campaign_skips)
        self.restarts_timers = self.pre_vote or self.has_priorities

        self.id: list[Ints] = [0] * LANE_SERVERS
        self.due: list[Ints] = [0] * LANE_SERVERS  # when the server campaigns next
        self.timeout_ns: list[Ints] = [0] * LANE_SERVERS  # the server's first timeout
        self.heard: list[Ints] = [0] * LANE_SERVERS  # when the server's leases began
        self.pre_campaigns: list[Ints] = [0] * LANE_SERVERS  # the number of lost pre-campaigns
        self.skipped: list[Ints] = [0] * LANE_SERVERS  # the number of expiries without a campaign
        self.resent_pre_votes: list[Ints] = [0] * LANE_SERVERS  # requests that TCP has sent again
        self.pre_vote_responses: list[Ints] = [0] * LANE_SERVERS  # the number of responses sent
        # The time at which a free-running timer expires too soon after a heartbeat to start a
        # campaign, or LATE. This array is not reordered when servers change slots.
        self.idle_expiry: list[Ints] = [0] * LANE_SERVERS
        # Whether only the event loop can simulate the trial's start, or its skipped campaigns.
        self.is_unsure: Mask = no_lanes()
        self.set_times(config)

    def set_times(self, config: LaneConfig) -> None:
        self.timeouts = LaneTimeouts(self.start.rng, config)
        self.shortest_timeout_ns = self.timeouts.longest_election_ns(config)
        self.lease_extras_ns = integers(config.lease_extras_ns)
        self.leases_differ = any(config.lease_extras_ns)

    @inline
    def start_trials(self) -> None:
        """Start the trials that `rng` has selected."""
        self.start.choose_servers(self.id, self.heard)
        # With an `if` around these loops, GCC emits more instructions for each trial.
        for slot in range(self.members if self.pre_vote else 0):
            self.pre_campaigns[slot] = every(0)
            self.pre_vote_responses[slot] = every(0)
        for slot in range(self.members if self.links.retransmits | self.has_priorities else 0):
            self.resent_pre_votes[slot] = every(0)
            self.skipped[slot] = every(0)
        self.is_unsure = no_lanes()
        if self.free_running:
            self.draw_first_timeouts()
            self.draw_timeouts(1)
            for slot in range(self.members):
                self.start_free_running(slot)
            return
        self.draw_timeouts(0)
        if self.tick_ns > 0:
            self.start.count_from_ticks(self.id, self.heard)
        for slot in range(self.members):
            self.due[slot] = self.heard[slot] + self.timeout_ns[slot]
        if unlikely(self.leases_differ):  # A longer lease ends as if it had begun later.
            for slot in range(self.members):
                self.heard[slot] += gather(self.lease_extras_ns, self.id[slot])

    @inline
    def set_keys(self, purpose: int, ordinal: int) -> None:
        """Prepare a batch of one random number for each server, by slot."""
        for slot in range(self.members):
            self.batch.keys[slot] = server_keys(purpose, self.id[slot])
            self.batch.ordinals[slot] = every(ordinal)

    @inline
    def draw_timeouts(self, ordinal: int) -> None:
        """Draw each server's follower timeout, and store it in `timeout_ns`."""
        if unlikely(self.timeouts.has_formula or not self.timeouts.are_alike):
            self.draw_separately(ordinal)
            return
        # With the same range in every lane, this is faster than `LaneTimeouts.begin`.
        if self.timeouts.span < SHORT_SPAN:
            for slot in range(self.members):
                keys = server_keys(DRAW_ELECTION, self.id[slot])
                drawn = self.start.rng.below_short(keys, ordinal, self.timeouts.span)
                self.timeout_ns[slot] = self.timeouts.in_ns(self.timeouts.low + drawn)
            return
        self.set_keys(DRAW_ELECTION, ordinal)
        self.batch.uniform(self.timeouts.low, self.timeouts.span, self.members)
        for slot in range(self.members):
            self.timeout_ns[slot] = self.timeouts.in_ns(self.batch.times[slot])

    def draw_separately(self, ordinal: int) -> None:
        """Do the work of `draw_timeouts` with a formula, or with a range for each server."""
        zero = every(0)
        for slot in range(self.members):
            self.timeouts.begin(slot, self.id[slot], no_lanes(), every(ordinal), zero)
            if self.timeouts.has_history:
                term = every(self.start.crash)
                self.timeouts.describe_history(slot, self.heard[slot], term, zero, zero)
        self.timeouts.finish(self.members)
        for slot in range(self.members):
            self.timeout_ns[slot] = self.timeouts.drawn_ns[slot]

    @inline
    def draw_first_timeouts(self) -> None:
        """Store in `due` when the free-running timers of servers that boot first expire."""
        if not self.start.crash:
            self.draw_timeouts(0)
            for slot in range(self.members):
                self.due[slot] = self.timeout_ns[slot]

    @inline
    def start_free_running(self, slot: int) -> None:
        """Start a free-running timer. Before a crash, it has been running for a long time.

        If the first expiry comes too soon after a heartbeat to start a campaign, it is skipped.
        `timeout_ns` must hold the timeout that follows the first expiry.
        """
        first = self.due[slot]
        due = first
        if self.start.crash:
            first = self.start.current_timeout(self.id[slot])
            due = self.start.first_expiry(self.id[slot], first)
        second = self.timeout_ns[slot]
        is_idle = self.start.is_idle(due, self.heard[slot], first)
        self.is_unsure |= is_idle & self.start.is_idle(due + second, self.heard[slot], second)
        self.idle_expiry[slot] = pick(is_idle, due, LATE)
        self.timeout_ns[slot] = pick(is_idle, second, first)
        self.due[slot] = pick(is_idle, due + second, due)

    @inline
    def due_after_pre_campaign(self) -> Ints:
        """Return when the timer in slot 0 is next due after its server starts a pre-campaign."""
        if not self.pre_vote_redraws:
            return self.due[0] + self.timeout_ns[0]
        lost = self.pre_campaigns[0]
        self.timeouts.begin(0, self.id[0], all_lanes(), lost, lost)
        self.timeouts.finish(1)
        return self.due[0] + self.timeouts.drawn_ns[0]

    @inline
    def timeout_after_skips(self, slot: int, expiries: Ints) -> Ints:
        """Return the timeout of a server whose timer has expired without starting a campaign."""
        if not self.skip_redraws:
            return self.timeout_ns[slot]
        if self.free_running:
            expiries += ones(self.idle_expiry[slot] < LATE)
        self.timeouts.begin(0, self.id[slot], no_lanes(), expiries, every(0))
        self.timeouts.finish(1)
        return self.timeouts.drawn_ns[0]

    @inline
    def lose_pre_campaign(self, loses: Mask, due: Ints) -> None:
        """Count a lost pre-campaign for slot 0 and set its timer to `due`, in the `loses` lanes."""
        self.pre_campaigns[0] += ones(loses)
        self.due[0] = pick(loses, due, self.due[0])

    @inline
    def pre_vote_ordinal(self, slot: int) -> Ints:
        """Return the ordinal of a server's next pre-vote requests."""
        if self.links.retransmits:
            return self.pre_campaigns[slot] + self.resent_pre_votes[slot]
        return self.pre_campaigns[slot]

    @inline
    def count_resent_pre_vote(self, is_resent: Mask) -> None:
        """Count a retransmission of a pre-vote request by the server in slot 0."""
        self.resent_pre_votes[0] += ones(is_resent)

    @inline
    def count_pre_vote_response(self, slot: int, responds: Mask) -> None:
        """Count a server's response to a lost pre-campaign, in lanes where `responds` is true."""
        self.pre_vote_responses[slot] += ones(responds)

    @inline
    def forgets_at(self, slot: int) -> Ints:
        """Return the time at which a server forgets the old leader, because its timer expires."""
        return pick(self.pre_campaigns[slot] > 0, -LATE, self.due[slot])

    @inline
    def move_first_timer_to_front(self) -> None:
        """Move the server whose timer is due first to slot 0."""
        for slot in range(1, self.slots):
            self.swap(self.due[slot] < self.due[0], 0, slot)

    def skip_campaigns(self) -> None:
        """Restart the first timer, until it belongs to a server that may campaign."""
        self.is_unsure |= self.due[0] <= 0  # See `LaneElection.start`.
        while any_lane(self.must_skip(0)):
            skips = self.must_skip(0)
            skipped_at = self.due[0]
            self.skipped[0] += ones(skips)
            timeout_ns = self.timeout_after_skips(0, self.skipped[0])
            self.timeout_ns[0] = pick(skips, timeout_ns, self.timeout_ns[0])
            self.due[0] = skipped_at + pick(skips, timeout_ns, 0)
            self.heard[0] = pick(skips, -LATE, self.heard[0])  # The server forgets the old leader.
            self.move_first_timer_to_front()
            self.is_unsure |= skips & (self.due[0] + self.links.lowest_ns == skipped_at)

    def must_skip(self, slot: int) -> Mask:
        return self.skipped[slot] < gather(self.campaign_skips, self.id[slot])

    @inline
    def move_to_slot(self, server: Ints, to: int) -> None:
        """Move `server` to slot `to`, if it is currently in a later slot."""
        for slot in range(to + 1, self.slots):
            self.swap(self.id[slot] == server, to, slot)

    @inline
    def swap(self, swaps: Mask, a: int, b: int) -> None:
        """Swap the servers in slots `a` and `b`, in the lanes in which `swaps` is true."""
        self.swap_values(self.id, swaps, a, b)
        self.swap_values(self.due, swaps, a, b)
        self.swap_values(self.heard, swaps, a, b)
        if self.restarts_timers:
            self.swap_values(self.timeout_ns, swaps, a, b)
            self.swap_values(self.pre_campaigns, swaps, a, b)
            self.swap_values(self.pre_vote_responses, swaps, a, b)
            if unlikely(self.links.retransmits | self.has_priorities):
                self.swap_values(self.resent_pre_votes, swaps, a, b)
                self.swap_values(self.skipped, swaps, a, b)

    @inline
    def swap_values(self, values: list[Ints], swaps: Mask, a: int, b: int) -> None:
        """Swap two entries of one array, in the lanes in which `swaps` is true."""
        first = values[a]
        second = values[b]
        values[a] = pick(swaps, second, first)
        values[b] = pick(swaps, first, second)
