"""The requests of one kind and their responses, between all servers in a round."""

from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import (
    Ints,
    Mask,
    any_lane,
    earlier,
    every,
    later,
    negated,
    no_lanes,
    ones,
    pick,
    small_products,
)
from .servers import LaneRoundServers


class LaneRoundMessages:
    """Draws the latencies of messages, and counts the messages. The arrays are indexed by `cell`.

    The caller sets `sent_at` and `replied_at`. A message that is lost or never sent has a time of
    LATE. A round computes its times repeatedly, so latencies are kept as long as they are valid.
    """

    def __init__(self, servers: LaneRoundServers, kind: int) -> None:
        self.servers = servers
        self.links = self.servers.links
        self.batch = self.links.batch
        self.slots = self.servers.slots
        self.kind = kind
        self.is_random = self.links.is_lossy or not self.links.are_constant
        self.is_constant = not (self.is_random or self.links.per_link)
        self.is_drawn = False  # whether the latencies are known, and the same in every round
        self.requests: list[Ints] = [0] * ROUND_SERVERS  # the ordinals at the start of the round
        self.responses: list[Ints] = [0] * ROUND_SERVERS
        self.sent_at: list[Ints] = [0] * ROUND_SERVERS
        self.way_out: list[Ints] = [0] * ROUND_CELLS
        self.asked_at: list[Ints] = [0] * ROUND_CELLS
        self.replied_at: list[Ints] = [0] * ROUND_CELLS  # `asked_at`, if the voter responds
        self.ordinal: list[Ints] = [0] * ROUND_CELLS  # for which `way_back` was drawn
        self.way_back: list[Ints] = [0] * ROUND_CELLS
        self.response_at: list[Ints] = [0] * ROUND_CELLS
        self.longest = every(0)  # the longest latency of a request
        self.is_instant = no_lanes()  # whether a request takes no time
        self.has_tie: Mask = no_lanes()  # whether the order of two events is unknown
        # The results of `count`.
        self.sent = every(0)
        self.lost = every(0)  # messages that a link lost; TCP would send them again
        self.dropped = every(0)  # messages to servers that are down
        self.events = every(0)
        self.last_at = every(0)  # when the last message arrives, even if the trial ends earlier

    @inline
    def cell(self, competitor: int, slot: int) -> int:
        """Return the index of the request from `competitor` to `slot`, and of its response."""
        return competitor * ROUND_SERVERS + slot

    @inline
    def other(self, slot: int, i: int) -> int:
        """Return the slot of the i-th server that is not in `slot`."""
        return i + (i >= slot)

    def start_trials(self, starts: Mask) -> None:
        """Start new trials in the lanes in which `starts` is true."""
        if self.is_random:
            for slot in range(self.slots):
                self.requests[slot] = pick(starts, 0, self.requests[slot])
                self.responses[slot] = pick(starts, 0, self.responses[slot])

    def draw_requests(self) -> None:
        """Draw the latencies that the next requests of every server would have."""
        if self.is_drawn:
            return
        self.is_drawn = self.is_constant
        longest = every(0)
        shortest = every(LATE)
        for competitor in range(self.slots):
            sender = self.servers.id[competitor]
            ordinal = self.requests[competitor]
            for i in range(self.slots - 1):
                receiver = self.servers.id[self.other(competitor, i)]
                self.links.address(i, DRAW_LATENCY, self.kind, sender, receiver, ordinal)
            self.links.draw_delays(self.slots - 1)
            self.replied_at[self.cell(competitor, competitor)] = every(LATE)
            for i in range(self.slots - 1):
                cell = self.cell(competitor, self.other(competitor, i))
                latency = self.batch.times[i]
                self.way_out[cell] = latency
                self.way_back[cell] = latency
                self.ordinal[cell] = every(NONE)
                longest = later(longest, pick(latency < LATE, latency, 0))
                shortest = earlier(shortest, latency)
        self.longest = longest
        self.is_instant = shortest == 0

    @inline
    def deliver(self, competitor: int, slot: int) -> Ints:
        """Set and return the time at which the request from `competitor` arrives at `slot`."""
        cell = self.cell(competitor, slot)
        asked_at = earlier(self.sent_at[competitor] + self.way_out[cell], LATE)
        self.asked_at[cell] = asked_at
        return asked_at

    def send_responses(self) -> None:
        """Set `response_at` from `replied_at`."""
        self.has_tie = no_lanes()
        for competitor in range(self.slots):
            if not self.is_constant:
                self.draw_responses(competitor)
            for i in range(self.slots - 1):
                cell = self.cell(competitor, self.other(competitor, i))
                self.response_at[cell] = earlier(self.replied_at[cell] + self.way_back[cell], LATE)

    @inline
    def draw_responses(self, competitor: int) -> None:
        """Draw the latencies of the responses to `competitor` if their ordinals have changed."""
        has_changed = no_lanes()
        has_tie = no_lanes()
        receiver = self.servers.id[competitor]
        for i in range(self.slots - 1):
            slot = self.other(competitor, i)
            cell = self.cell(competitor, slot)
            replied_at = self.replied_at[cell]
            ordinal = self.responses[slot]
            ties = every(0)
            if self.is_random:
                for other in range(self.slots):
                    other_at = self.replied_at[self.cell(other, slot)]
                    ordinal += ones(other_at < replied_at)
                    ties += ones(other_at == replied_at)
            has_tie |= (ties > 1) & (replied_at < LATE)
            has_changed |= (ordinal != self.ordinal[cell]) & (replied_at < LATE)
            sender = self.servers.id[slot]
            self.links.address(i, DRAW_LATENCY, self.kind + 1, sender, receiver, ordinal)
        self.has_tie |= has_tie
        if any_lane(has_changed):
            self.links.draw_delays(self.slots - 1)
            for i in range(self.slots - 1):
                cell = self.cell(competitor, self.other(competitor, i))
                self.ordinal[cell] = self.batch.ordinals[i]
                self.way_back[cell] = self.batch.times[i]

    @inline
    def place_of(self, at: Ints, slot: int, began_at: Ints) -> Ints:
        """Return a number that orders responses by their arrival, and then by their senders."""
        return (earlier(at - began_at, LATE >> COMPETITOR_BITS) << COMPETITOR_BITS) + slot

    @inline
    def time_of(self, place: Ints, began_at: Ints) -> Ints:
        """Return the time of arrival in a result of `place_of`."""
        return pick(place < LATE, began_at + (place >> COMPETITOR_BITS), LATE)

    def has_unknown_order(self, competitor: int, at: Ints) -> Mask:
        """Return whether responses that reach `competitor` at `at` may be out of id order."""
        if self.is_constant:
            return no_lanes()
        first = every(LATE)
        last = every(0)
        for i in range(self.slots - 1):
            cell = self.cell(competitor, self.other(competitor, i))
            is_tied = self.response_at[cell] == at
            first = earlier(first, pick(is_tied, self.asked_at[cell], LATE))
            last = later(last, pick(is_tied, self.asked_at[cell], 0))
        return (first < last) & (at < LATE)

    def count(self, until: Ints, won_at: Ints, leader: Ints, last_voter: Ints) -> None:
        """Count the messages that are sent before `until`, and the events at which they arrive.

        The trial ends at `won_at`, when `leader` gets its vote from the slot `last_voter`. `leader`
        is NONE if these messages do not decide the election.
        """
        last_at = every(0)
        broadcasts = every(0)
        responses = every(0)
        lost = every(0)
        events = every(0)
        has_tie: Mask = no_lanes()
        for competitor in range(self.slots):
            is_sent = self.sent_at[competitor] < until
            is_leader = self.servers.id[competitor] == leader
            broadcasts += ones(is_sent)
            self.requests[competitor] += ones(is_sent)
            if self.kind == PACKET_VOTE_REQUEST:
                has_tie |= is_leader & self.has_unknown_order(competitor, won_at)
            for i in range(self.slots - 1):
                slot = self.other(competitor, i)
                cell = self.cell(competitor, slot)
                asked_at = self.asked_at[cell]
                response_at = self.response_at[cell]
                responds = self.replied_at[cell] < until
                is_last = response_at == won_at
                has_tie |= (asked_at == won_at) | (is_last & negated(is_leader))
                self.responses[slot] += ones(responds)
                responses += ones(responds)
                is_handled = (response_at < until) | (is_last & (last_voter >= slot))
                events += ones(asked_at < until) + ones(is_handled)
                if self.links.is_lossy:
                    lost += ones(is_sent & (asked_at == LATE))
                    lost += ones(responds & (response_at == LATE))
                arrival = pick(response_at < LATE, response_at, asked_at)
                last_at = later(last_at, pick(arrival < LATE, arrival, 0))
        self.sent = small_products(broadcasts, every(self.links.nodes - 1)) + responses
        self.lost = lost
        self.dropped = small_products(broadcasts, every(self.links.nodes - self.slots))
        self.events = events
        self.last_at = last_at
        self.has_tie |= has_tie
