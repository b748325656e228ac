"""Vote or pre-vote requests and their responses, for one trial in each lane of a vector."""

from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import Ints, Mask, earlier, every, negated, no_lanes, ones, pick
from .rules import LaneRules
from .servers import LaneServers


class LaneBallot:
    """The requests and responses of one ballot, between the competitors and all servers.

    The competitors are the servers that campaign, and they occupy the first slots. The message
    arrays are indexed by `cell`. A message that is lost or never sent has an arrival time of LATE
    or later.
    """

    def __init__(self, servers: LaneServers, rules: LaneRules) -> None:
        self.rules = rules
        self.servers = servers
        self.links = self.servers.links
        self.batch = self.links.batch
        self.slots = self.servers.slots
        self.sent_at: list[Ints] = [0] * LANE_COMPETITORS  # when a competitor sends its requests
        # The time until which a server protects the old leader.
        self.denies_until: list[Ints] = [0] * LANE_SERVERS
        # When each request arrives, and the latency of its response.
        self.asked_at: list[Ints] = [0] * (LANE_COMPETITORS * LANE_SERVERS)
        self.way_back: list[Ints] = [0] * (LANE_COMPETITORS * LANE_SERVERS)
        self.has_tie = no_lanes()  # whether the order of two events at a server is unknown

    @inline
    def cell(self, competitor: int, slot: int) -> int:
        """Return the index of the request from `competitor` to `slot`, and of its response."""
        return competitor * LANE_SERVERS + slot

    @inline
    def voter(self, competitor: int, i: int) -> int:
        """Return the slot of the i-th server that is not `competitor`."""
        return i + (i >= competitor)

    @inline
    def start(self, kind: int) -> None:
        """Begin a ballot with requests of the given kind."""
        self.has_tie = no_lanes()
        for slot in range(self.slots):
            self.denies_until[slot] = self.rules.denies_until(
                kind, self.servers.heard[slot], self.servers.forgets_at(slot)
            )

    @inline
    def send_requests(self, kind: int, competitor: int, at: Ints, ordinal: Ints) -> None:
        """Send the competitor's requests to all other servers."""
        self.sent_at[competitor] = at
        sender = self.servers.id[competitor]
        for i in range(self.slots - 1):
            receiver = self.servers.id[self.voter(competitor, i)]
            self.links.address(i, DRAW_LATENCY, kind, sender, receiver, ordinal)
        self.links.draw_delays(self.slots - 1)
        self.asked_at[self.cell(competitor, competitor)] = every(LATE)
        for i in range(self.slots - 1):
            slot = self.voter(competitor, i)
            asked_at = at + self.batch.times[i]
            self.asked_at[self.cell(competitor, slot)] = earlier(asked_at, LATE)
            self.has_tie |= asked_at == self.servers.due[slot]

    @inline
    def assume_longest_latency(self, draws_requests: bool) -> Mask:
        """Hold a pre-vote for slot 0 in which responses have a simple link's longest latency.

        So do the requests, unless they are drawn. Returns the lanes in which slot 0 loses.
        """
        self.start(PACKET_PRE_VOTE_REQUEST)
        if draws_requests:
            ordinal = self.servers.pre_vote_ordinal(0)
            self.send_requests(PACKET_PRE_VOTE_REQUEST, 0, self.servers.due[0], ordinal)
        longest_ns = self.links.lows[0] + self.links.spans[0]
        grants = every(0)
        for slot in range(1, self.slots):
            if not draws_requests:
                self.asked_at[self.cell(0, slot)] = self.servers.due[0] + longest_ns
            self.way_back[self.cell(0, slot)] = every(longest_ns)
            grants += ones(self.is_accepted(0, slot))
        return (grants < self.rules.needed) & negated(self.has_tie)

    @inline
    def cancel_requests(self, competitor: int, cancels: Mask) -> None:
        """Cancel the requests of `competitor` in the lanes in which `cancels` is true."""
        self.sent_at[competitor] = pick(cancels, LATE, self.sent_at[competitor])
        for cell in range(self.cell(competitor, 0), self.cell(competitor, self.slots)):
            self.asked_at[cell] = pick(cancels, LATE, self.asked_at[cell])

    @inline
    def delay_request(self, cell: int, is_delayed: Mask, asked_at: Ints) -> None:
        """Let a lost request arrive after all."""
        self.asked_at[cell] = pick(is_delayed, asked_at, self.asked_at[cell])
        self.has_tie |= self.asked_at[cell] == self.servers.due[cell % LANE_SERVERS]

    @inline
    def delay_response(self, cell: int, is_delayed: Mask, way_back: Ints) -> None:
        """Let a lost response arrive after all."""
        self.way_back[cell] = pick(is_delayed, way_back, self.way_back[cell])

    @inline
    def loses_response(self, competitor: int, slot: int) -> Mask:
        cell = self.cell(competitor, slot)
        return self.responds(slot, self.asked_at[cell]) & (self.way_back[cell] == LATE)

    @inline
    def response_at(self, competitor: int, slot: int) -> Ints:
        """Return when a response that waits for no write arrives."""
        cell = self.cell(competitor, slot)
        asked_at = self.asked_at[cell]
        return pick(self.responds(slot, asked_at), asked_at + self.way_back[cell], LATE)

    @inline
    def is_accepted(self, competitor: int, slot: int) -> Mask:
        """Return whether a request arrives after the voter stops protecting the old leader."""
        return self.asked_at[self.cell(competitor, slot)] >= self.denies_until[slot]

    @inline
    def first_accepted(self, competitors: int, slot: int) -> Ints:
        """Return when the first accepted request (`is_accepted`) arrives at `slot`, or LATE."""
        first = every(LATE)
        for competitor in range(competitors):
            asked_at = self.asked_at[self.cell(competitor, slot)]
            first = earlier(first, pick(self.is_accepted(competitor, slot), asked_at, LATE))
        return first

    @inline
    def responds(self, slot: int, asked_at: Ints) -> Mask:
        """Return whether a server responds to a request that arrives at `asked_at`."""
        return self.rules.responds(asked_at, self.denies_until[slot])

    @inline
    def send_responses(self, kind: int, competitors: int, competitor: int) -> None:
        """Set `way_back` to the latencies of the responses to `competitor`."""
        for i in range(self.slots - 1):
            slot = self.voter(competitor, i)
            ordinal = self.earlier_responses(competitors, competitor, slot)
            if kind == PACKET_PRE_VOTE_RESPONSE:
                ordinal += self.servers.pre_vote_responses[slot]
            sender = self.servers.id[slot]
            self.links.address(i, DRAW_LATENCY, kind, sender, self.servers.id[competitor], ordinal)
        self.links.draw_delays(self.slots - 1)
        for i in range(self.slots - 1):
            self.way_back[self.cell(competitor, self.voter(competitor, i))] = self.batch.times[i]

    @inline
    def misses_a_competitor(self, competitors: int, competitor: int) -> Mask:
        """Return whether a request to another competitor, or the response to it, is lost."""
        is_lost = no_lanes()
        for i in range(competitors - 1):
            cell = self.cell(competitor, self.voter(competitor, i))
            is_lost |= self.asked_at[cell] + self.way_back[cell] >= LATE
        return is_lost & (self.sent_at[competitor] < LATE)

    @inline
    def earlier_responses(self, competitors: int, competitor: int, slot: int) -> Ints:
        """Return how many other competitors a server responds to before `competitor`."""
        asked_at = self.asked_at[self.cell(competitor, slot)]
        responses = every(0)
        for other in range(competitors):
            if other != competitor and other != slot:
                other_at = self.asked_at[self.cell(other, slot)]
                responses += ones((other_at < asked_at) & self.responds(slot, other_at))
                self.has_tie |= (other_at == asked_at) & (asked_at < LATE)
        return responses
