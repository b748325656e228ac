"""TCP's delivery of a lost message with the next one on its link, for one trial in each lane."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import Ints, Mask, any_lane, every, no_lanes, ones, pick
from .ballot import LaneBallot
from .pre_votes import LanePreVotes


class LaneDeliveries:
    """Finds when lost pre-vote messages arrive, once an election (election.py) is computed.

    A link between two competitors carries both requests and responses, so any of four messages can
    be the next one. On other links, it is the vote request or its response. retransmissions.py
    handles the lost messages that no other message follows.

    Attributes:
        lost: The number of lost messages that were found since `deliver_requests` began.
    """

    def __init__(
        self, pre_campaigning: LanePreVotes, votes: LaneBallot, config: LaneConfig
    ) -> None:
        self.pre_campaigning = pre_campaigning
        self.pre_votes = self.pre_campaigning.ballot
        self.votes = votes
        self.servers = self.votes.servers
        self.links = self.votes.links
        self.slots = self.servers.slots
        self.pre_vote = config.pre_vote
        self.awaits_followers = config.awaits_followers
        self.has_writes = config.write != NONE
        self.is_unsure: Mask = no_lanes()
        self.lost = every(0)
        self.next_sent_at = every(0)  # see `next_arrival`

    @inline
    def covers_competitors(self) -> bool:
        """Return whether the losses between two competitors can be computed."""
        # Without latency, a campaign could seem to deliver the very pre-vote that it needs.
        return self.pre_vote and not self.has_writes and self.links.lowest_ns > 0

    def deliver_requests(self, competitors: int) -> None:
        """Let each lost pre-vote request arrive with the next message on its link."""
        self.is_unsure = no_lanes()
        self.lost = every(0)
        between_competitors = every(0)
        for competitor in range(competitors):
            for i in range(self.slots - 1):
                slot = self.votes.voter(competitor, i)
                cell = self.votes.cell(competitor, slot)
                is_lost = self.pre_votes.asked_at[cell] == LATE
                asked_at = self.votes.asked_at[cell]
                if slot < competitors:
                    between_competitors += ones(is_lost)
                    sent_at = self.servers.due[competitor]
                    asked_at = self.next_arrival(competitor, slot, is_lost, sent_at)
                self.pre_votes.delay_request(cell, is_lost, asked_at)
                self.lost += ones(is_lost)
        # One request could arrive with a response that the other request changes.
        self.is_unsure |= between_competitors > 1
        if any_lane(self.lost > 0):  # The responses may now have other ordinals.
            for competitor in range(competitors):
                self.pre_votes.send_responses(PACKET_PRE_VOTE_RESPONSE, competitors, competitor)
            self.is_unsure |= self.pre_votes.has_tie

    def deliver_responses(self, competitors: int, ends_at: Ints) -> None:
        """Let each lost pre-vote response between two competitors arrive with the next message."""
        for competitor in range(competitors):
            for i in range(competitors - 1):
                slot = self.votes.voter(competitor, i)
                cell = self.votes.cell(competitor, slot)
                asked_at = self.pre_votes.asked_at[cell]
                is_lost = self.pre_votes.loses_response(competitor, slot)
                at = self.next_arrival(slot, competitor, is_lost, asked_at)
                self.pre_votes.delay_response(cell, at < LATE, at - asked_at)
                self.lost += ones(is_lost)
                # A lost vote request or vote must not arrive before the trial ends.
                is_lost = self.votes.asked_at[cell] == LATE
                at = self.next_arrival(competitor, slot, is_lost, self.votes.sent_at[competitor])
                self.is_unsure |= at <= ends_at
                is_lost = self.votes.loses_response(competitor, slot)
                # A pre-vote response of the same instant was sent before the lost vote.
                after_loss = self.votes.asked_at[cell] + 1
                at = self.next_arrival(slot, competitor, is_lost, after_loss)
                self.is_unsure |= at <= ends_at

    def check_quorums(
        self, competitors: int, campaign_at: list[Ints], entered_at: list[Ints]
    ) -> None:
        """Check that the delivered messages change the time of no campaign."""
        for competitor in range(competitors):
            self.pre_campaigning.find_quorum(competitor)
            quorum_at = self.pre_campaigning.quorum_at[competitor]
            quorum_at = pick(quorum_at <= entered_at[competitor], quorum_at, LATE)
            self.is_unsure |= quorum_at != campaign_at[competitor]

    def next_arrival(self, sender: int, to: int, is_lost: Mask, lost_at: Ints) -> Ints:
        """Return when the next message between two competitors arrives after a loss, or LATE."""
        at = every(LATE)
        if not any_lane(is_lost):
            return at
        there = self.votes.cell(sender, to)
        back = self.votes.cell(to, sender)
        asked_at = self.pre_votes.asked_at[back]
        # The order of a response and a vote request that are sent together is unknown.
        campaign_at = self.votes.sent_at[sender]
        is_tied = (asked_at == campaign_at) | (self.votes.asked_at[back] == campaign_at)
        self.is_unsure |= is_lost & is_tied & (campaign_at < LATE)
        self.next_sent_at = pick(is_lost, LATE, -LATE)
        at = self.if_next(lost_at, self.servers.due[sender], self.pre_votes.asked_at[there], at)
        at = self.if_next(lost_at, asked_at, self.pre_votes.response_at(to, sender), at)
        at = self.if_next(lost_at, campaign_at, self.votes.asked_at[there], at)
        asked_at = self.votes.asked_at[back]
        return self.if_next(lost_at, asked_at, self.votes.response_at(to, sender), at)

    @inline
    def if_next(self, lost_at: Ints, sent_at: Ints, arrives_at: Ints, otherwise: Ints) -> Ints:
        """Return a message's arrival if it is the first so far to get through after the loss."""
        is_next = (sent_at >= lost_at) & (sent_at < self.next_sent_at) & (arrives_at < LATE)
        self.next_sent_at = pick(is_next, sent_at, self.next_sent_at)
        return pick(is_next, arrives_at, otherwise)

    @inline
    def are_unknown(self, competitors: int, entered_at: list[Ints]) -> Mask:
        """Return whether a lost message may arrive with another in a way that lanes do not know."""
        is_unknown: Mask = no_lanes()
        is_unknown |= every(self.awaits_followers) > 0
        for competitor in range(competitors):
            # A link between two competitors carries both requests and responses.
            if not self.covers_competitors():
                is_unknown |= self.votes.misses_a_competitor(competitors, competitor)
            if self.pre_vote:
                if not self.covers_competitors():
                    is_unknown |= self.pre_votes.misses_a_competitor(competitors, competitor)
                for slot in range(self.slots):
                    cell = self.votes.cell(competitor, slot)
                    asked_at = self.pre_votes.asked_at[cell]
                    resent_at = self.votes.asked_at[cell]
                    is_unknown |= (asked_at < LATE) & (asked_at > resent_at)
                    # A resent request must be the last one, and find its receiver in the old term.
                    is_resent = (asked_at == LATE) & (resent_at < LATE)
                    is_unknown |= is_resent & (entered_at[slot] < resent_at)
                    for i in range(competitors - 1):
                        other = self.votes.cell(self.votes.voter(competitor, i), slot)
                        is_unknown |= is_resent & (self.pre_votes.asked_at[other] >= resent_at)
        return is_unknown
