"""Allows heartbeat skipping even if outsiders campaign, provided that all requests are denied."""

from ...constants import *
from ...protocol.leases import Leases
from .outsiders import Outsiders


class DeniedCampaigns:
    """Decides whether leases make a leader and its followers deny every request from an outsider.

    Such a request changes nothing, so the event loop can deliver it between skipped heartbeats.
    """

    def __init__(self, outsiders: Outsiders, leases: Leases) -> None:
        self.outsiders = outsiders
        self.leases = leases
        self.network = self.outsiders.network
        self.connections = self.network.connections
        self.raft = self.network.raft
        self.nodes = self.network.nodes

    def are_certain(self, leader: int, next_contact: int, gap_ns: int) -> bool:
        """Return whether every request is certain to be denied.

        The followers hear from `leader` by `next_contact`, and then at least every `gap_ns`.
        """
        if self.raft.reports_outdated_log:
            return False
        for i in range(self.nodes):
            is_insider = i == leader or self.outsiders.follows(i)
            if is_insider and not self.leases.always_denies(i, next_contact, gap_ns):
                return False
        for i in range(self.nodes):
            if self.outsiders.is_running(i) and not self.is_harmless(i, leader):
                return False
        return True

    def is_harmless(self, outsider: int, leader: int) -> bool:
        """Return whether `outsider` can send nothing but the requests that are denied."""
        for i in range(self.nodes):
            if (i == leader or self.outsiders.follows(i)) and self.has_vote_or_backlog(outsider, i):
                return False
        if self.outsiders.admits_flaky:
            # With a higher term, its response to a heartbeat would depose the leader.
            return self.raft.term[outsider] <= self.raft.term[leader]
        # The leader's denials would come between the heartbeats that TCP keeps.
        gets_no_response = self.raft.silent_refusals or self.network.is_cut(outsider, leader)
        return gets_no_response or not self.network.tcp

    def has_vote_or_backlog(self, outsider: int, other: int) -> bool:
        """Return whether `outsider` has the vote of `other`, or an old message can still arrive."""
        is_granted = self.raft.vote_decision(outsider, other) == VOTE_GRANTED
        has_vote = is_granted and self.raft.is_campaigning(outsider)
        return has_vote or self.has_backlog(outsider, other) or self.has_backlog(other, outsider)

    def has_backlog(self, sender: int, to: int) -> bool:
        """Return whether TCP would deliver lost messages together with the next one."""
        link = sender * self.nodes + to
        is_failing = self.network.tcp and self.connections.failing_since[link] != NEVER
        return is_failing and not self.network.is_cut(sender, to)
