"""TCP's retransmissions (world/connections.py), for one trial in each lane (vectors.py)."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import Ints, Mask, any_lane, earlier, every, later, ones, pick
from .ballot import LaneBallot


class LaneRetransmissions:
    """Resends one lost request and one lost response of a ballot, if slot 0 is the only competitor.

    This sets the messages' arrival times in the ballot. All other lost messages stay lost,
    as does a message that is lost again. The caller must check that no other message takes the link
    before the retransmission, because the lost message would arrive together with that one.

    Attributes:
        request_resent_at: When the lost request is sent again, or LATE.
        response_resent_at: When the lost response is sent again, or LATE.
        responder: The id of the server that sends this response, or NONE.
    """

    def __init__(self, ballot: LaneBallot, config: LaneConfig) -> None:
        self.ballot = ballot
        self.servers = self.ballot.servers
        self.links = self.ballot.links
        self.batch = self.links.batch
        self.slots = self.ballot.slots
        self.timeout_ns = config.connection_timeout_ns
        self.request_resent_at = every(LATE)
        self.response_resent_at = every(LATE)
        self.responder = every(NONE)
        self.wait_ns = every(0)  # see `resend`

    @inline
    def clear(self) -> None:
        self.request_resent_at = every(LATE)
        self.response_resent_at = every(LATE)
        self.responder = every(NONE)

    @inline
    def shortest_wait_ns(self) -> int:
        """Return a lower bound on the time from a loss to its retransmission."""
        return min(RETRANSMIT_MIN_NS + 2 * self.links.lowest_ns, self.timeout_ns)

    @inline
    def count(self) -> Ints:
        return ones(self.request_resent_at < LATE) + ones(self.response_resent_at < LATE)

    @inline
    def last_at(self) -> Ints:
        """Return the time of the last retransmission, or -LATE."""
        request_resent_at = pick(self.request_resent_at < LATE, self.request_resent_at, -LATE)
        return later(
            request_resent_at, pick(self.response_resent_at < LATE, self.response_resent_at, -LATE)
        )

    def resend_request(self, kind: int, resends: Mask, ordinal: Ints) -> None:
        """Send the lost request again, in the lanes in which it is the only one."""
        receiver = every(0)
        losses = every(0)
        for slot in range(1, self.slots):
            is_lost = self.ballot.asked_at[slot] == LATE
            receiver = pick(is_lost, self.servers.id[slot], receiver)
            losses += ones(is_lost)
        # The ordinals of several requests would depend on the order of their retransmissions.
        resends &= losses == 1
        if not any_lane(resends):
            return
        delay_ns = self.resend(kind, self.servers.id[0], receiver, ordinal)
        sent_at = self.ballot.sent_at[0]
        resends &= (sent_at < LATE) & (delay_ns < LATE)
        self.request_resent_at = pick(resends, sent_at + self.wait_ns, LATE)
        for slot in range(1, self.slots):
            is_resent = resends & (self.servers.id[slot] == receiver)
            self.ballot.delay_request(slot, is_resent, sent_at + delay_ns)

    def resend_response(self, kind: int, resends: Mask, written_at: list[Ints]) -> None:
        """Resend the lost response from the last slot that has lost one.

        A response to a vote request is sent at `written_at` if it grants the vote. If a response is
        lost again, its `way_back` stays LATE, so that the caller still sees the loss.
        """
        responder = every(NONE)
        ordinal = every(0)
        sent_at = every(0)
        for slot in range(1, self.slots):
            asked_at = self.ballot.asked_at[slot]
            is_lost = (self.ballot.way_back[slot] == LATE) & self.ballot.responds(slot, asked_at)
            responder = pick(is_lost, self.servers.id[slot], responder)
            if kind == PACKET_PRE_VOTE_RESPONSE:
                ordinal = pick(is_lost, self.servers.pre_vote_responses[slot], ordinal)
            else:
                asked_at = pick(self.ballot.is_accepted(0, slot), written_at[slot], asked_at)
            sent_at = pick(is_lost, asked_at, sent_at)
        resends &= responder != NONE
        if not any_lane(resends):
            return
        delay_ns = self.resend(kind, later(responder, 0), self.servers.id[0], ordinal)
        self.response_resent_at = pick(resends, sent_at + self.wait_ns, LATE)
        self.responder = pick(resends, responder, NONE)
        for slot in range(1, self.slots):
            self.ballot.delay_response(slot, self.servers.id[slot] == self.responder, delay_ns)

    def resend(self, kind: int, sender: Ints, receiver: Ints, ordinal: Ints) -> Ints:
        """Return the time from a message's loss to its arrival, or LATE if it is lost again.

        The retransmission takes the next ordinal. `wait_ns` is set to the time until it is sent.
        """
        self.links.address(0, DRAW_LATENCY, kind, sender, receiver, ordinal)
        self.links.draw_latencies(1)
        self.wait_ns = earlier(RETRANSMIT_MIN_NS + 2 * self.batch.times[0], self.timeout_ns)
        self.links.address(0, DRAW_LATENCY, kind, sender, receiver, ordinal + 1)
        self.links.draw_delays(1)
        return earlier(self.wait_ns + self.batch.times[0], LATE)
