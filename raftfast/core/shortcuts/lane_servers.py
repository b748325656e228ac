"""The running servers and their timers, for one trial in each lane of a vector (vectors.py)."""

from __future__ import annotations

from ..config import LaneConfig
from ..constants import *
from ..primitives.arrays import integers
from ..primitives.functions import *
from ..primitives.vectors import *
from .lane_links import LaneLinks


class LaneServers:
    """The state of the servers until one of them enters a new term.

    Each running server has a *slot*, which is its index in the arrays. Servers change slots, so
    that in every lane the campaigning servers occupy the first slots. `start` corresponds to
    `Ensemble.start_trial`, and the timers correspond to timeouts.py and clock.py.
    """

    def __init__(self, links: LaneLinks, config: LaneConfig) -> None:
        self.links = links
        self.batch = self.links.batch
        self.rng = self.links.rng
        self.slots = len(config.running) - config.crash
        self.running = integers(config.running)
        self.crash = config.crash
        self.synchronised = config.synchronised
        self.heartbeat_ns = config.heartbeat_ns
        self.tick_ns = config.tick_ns
        self.tick_aligned = config.tick_aligned
        self.election_low = config.election_low
        self.election_span = config.election_span
        self.candidate_low = config.candidate_low
        self.candidate_span = config.candidate_span
        self.free_running = config.free_running
        self.pre_vote = config.pre_vote
        self.pre_vote_redraws = config.pre_vote_redraws
        self.lease_ns = config.lease_ns
        self.sticky_ns = config.sticky_ns
        self.pre_vote_sticky_ns = config.pre_vote_sticky_ns

        self.id: list[Ints] = [0] * LANE_SERVERS
        self.due: list[Ints] = [0] * LANE_SERVERS  # when the server campaigns next
        self.timeout_ns: list[Ints] = [0] * LANE_SERVERS  # the server's first timeout
        self.heard: list[Ints] = [0] * LANE_SERVERS  # when the server's leases began
        self.pre_campaigns: list[Ints] = [0] * LANE_SERVERS  # the number of lost pre-campaigns
        self.pre_vote_responses: list[Ints] = [0] * LANE_SERVERS  # the number of responses sent
        # The time at which a free-running timer expires too soon after a heartbeat to start a
        # campaign, or LATE. This array is not reordered when servers change slots.
        self.idle_expiry: list[Ints] = [0] * LANE_SERVERS
        self.is_unsure = every(0) != 0  # whether only the event loop can simulate the trial's start

    @inline
    def start(self) -> None:
        """Start the trials that `rng` has selected."""
        zero = every(0)
        broadcast = zero  # when the leader sent its last heartbeat
        leader = zero
        leader_slot = every(self.slots)
        if self.crash:
            leader_slot = self.rng.below(
                server_keys(DRAW_LEADER, zero), zero, every(self.slots + 1)
            )
            leader = gather(self.running, leader_slot)
            span = every(self.heartbeat_ns)
            broadcast = -self.rng.below(server_keys(DRAW_CRASH, zero), zero, span)
        for slot in range(self.slots):
            running = self.running[slot]
            self.id[slot] = pick(leader_slot > slot, running, self.running[slot + self.crash])
            self.heard[slot] = broadcast
            self.pre_campaigns[slot] = zero
            self.pre_vote_responses[slot] = zero
        if self.crash and not self.synchronised:
            self.deliver_last_heartbeat(leader)
        if self.tick_ns > 0:
            self.count_from_ticks(broadcast)
        self.is_unsure = zero != 0
        if self.free_running:
            self.draw_timeouts(1)
            for slot in range(self.slots):
                self.start_free_running(slot)
        else:
            self.draw_timeouts(0)
            for slot in range(self.slots):
                self.due[slot] = self.heard[slot] + self.timeout_ns[slot]

    @inline
    def deliver_last_heartbeat(self, leader: Ints) -> None:
        """Add the latency of the last heartbeat to `heard`."""
        for slot in range(self.slots):
            self.links.address(
                slot, DRAW_BROADCAST, PACKET_APPEND_REQUEST, leader, self.id[slot], every(0)
            )
        self.links.draw_latencies(self.slots)
        for slot in range(self.slots):
            self.heard[slot] += self.batch.times[slot]

    @inline
    def set_keys(self, purpose: int, ordinal: int) -> None:
        """Prepare a batch of one random number for each server, by slot."""
        for slot in range(self.slots):
            self.batch.keys[slot] = server_keys(purpose, self.id[slot])
            self.batch.ordinals[slot] = every(ordinal)

    @inline
    def draw_timeouts(self, ordinal: int) -> None:
        """Draw each server's follower timeout, and store it in `timeout_ns`."""
        self.set_keys(DRAW_ELECTION, ordinal)
        self.batch.uniform(self.election_low, self.election_span, self.slots)
        for slot in range(self.slots):
            self.timeout_ns[slot] = self.in_ns(self.batch.times[slot])

    @inline
    def in_ns(self, timeout: Ints) -> Ints:
        """Convert a timeout to ns. Timeouts are in ticks if the clock counts ticks."""
        if self.tick_ns > 0:
            return timeout * self.tick_ns
        return timeout

    @inline
    def count_from_ticks(self, broadcast: Ints) -> None:
        """Move `heard` back to the preceding tick, from which timeouts and leases are measured."""
        tick_ns = self.tick_ns
        self.set_keys(DRAW_TICK_PHASE, 0)
        for slot in range(self.slots if self.tick_aligned else 0):
            self.batch.keys[slot] = server_keys(DRAW_TICK_PHASE, every(0))
        self.batch.uniform(0, tick_ns, self.slots)
        for slot in range(self.slots):
            heard = self.heard[slot]
            tick = broadcast + self.batch.times[slot]
            if unlikely(any_lane(tick + tick_ns < heard)):
                tick += quotients(later(heard - tick, 0), tick_ns) * tick_ns
            self.heard[slot] = pick(tick < heard, tick, tick - tick_ns)

    @inline
    def start_free_running(self, slot: int) -> None:
        """Start a free-running timer that has been running since long before the trial.

        If the first expiry comes too soon after a heartbeat to start a campaign, it is skipped.
        `timeout_ns` must hold the timeout that follows the first expiry.
        """
        keys = server_keys(DRAW_JITTER_WINDOW, self.id[slot])
        shortest = self.election_low * 1.0
        longest = (self.election_low + self.election_span) * 1.0
        u = to_floats(self.rng.draw(keys, every(0))) * UNIT_SCALE
        first = to_ints(
            square_roots(shortest * shortest + u * (longest * longest - shortest * shortest))
        )
        due = self.rng.below(keys, every(1), first)
        second = self.timeout_ns[slot]
        is_idle = due < self.overdue_at(slot, first)
        self.is_unsure |= is_idle & (due + second < self.overdue_at(slot, second))
        self.idle_expiry[slot] = pick(is_idle, due, LATE)
        self.timeout_ns[slot] = pick(is_idle, second, first)
        self.due[slot] = pick(is_idle, due + second, due)

    @inline
    def overdue_at(self, slot: int, timeout_ns: Ints) -> Ints:
        """Return the earliest time at which a free-running timer's expiry starts a campaign."""
        if self.free_running == 1:
            return self.heard[slot] + self.election_low
        return self.heard[slot] + timeout_ns

    @inline
    def due_after_pre_campaign(self) -> Ints:
        """Return the time at which the timer in slot 0 is next due after its server starts a
        pre-campaign."""
        if not self.pre_vote_redraws:
            return self.due[0] + self.timeout_ns[0]
        keys = server_keys(DRAW_CANDIDACY, self.id[0])
        draw = self.rng.below(keys, self.pre_campaigns[0], every(self.candidate_span))
        return self.due[0] + self.in_ns(self.candidate_low + draw)

    @inline
    def lose_pre_campaign(self, loses: Mask, due: Ints) -> None:
        """Count a lost pre-campaign for slot 0 and set its timer to `due`, in the `loses` lanes."""
        self.pre_campaigns[0] += ones(loses)
        self.due[0] = pick(loses, due, self.due[0])

    @inline
    def count_pre_vote_response(self, slot: int, responds: Mask) -> None:
        """Count a server's response to a lost pre-campaign, in lanes where `responds` is true."""
        self.pre_vote_responses[slot] += ones(responds)

    @inline
    def refuses_until(self, slot: int, kind: int) -> Ints:
        """Return the time at which a server stops refusing this kind of request to protect the old
        leader.

        A server forgets the old leader when its own timer expires.
        """
        heard = self.heard[slot]
        forgets_at = pick(self.pre_campaigns[slot] > 0, -LATE, self.due[slot])
        if kind == PACKET_VOTE_REQUEST:
            return earlier(heard + self.sticky_ns, forgets_at)
        return later(heard + self.lease_ns, earlier(heard + self.pre_vote_sticky_ns, forgets_at))

    @inline
    def move_first_timer_to_front(self) -> None:
        """Move the server whose timer is due first to slot 0."""
        for slot in range(1, self.slots):
            self.swap(self.due[slot] < self.due[0], 0, slot)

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
        if self.pre_vote:
            self.swap_values(self.timeout_ns, swaps, a, b)
            self.swap_values(self.pre_campaigns, swaps, a, b)
            self.swap_values(self.pre_vote_responses, swaps, a, b)

    @inline
    def swap_values(self, values: list[Ints], swaps: Mask, a: int, b: int) -> None:
        """Swap two entries of one array, in the lanes in which `swaps` is true."""
        first = values[a]
        second = values[b]
        values[a] = pick(swaps, second, first)
        values[b] = pick(swaps, first, second)
