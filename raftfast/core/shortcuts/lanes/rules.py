"""The voting rules of protocol/raft.py that both kinds of lanes apply, for equal logs."""

from ...config import LaneConfig
from ...constants import *
from ...primitives.functions import inline
from ...primitives.vectors import Ints, Mask, earlier, every, later


class LaneRules:
    """Decides which requests a server denies, and when a candidate has enough responses.

    Attributes:
        needed: The number of votes that a candidate needs besides its own.
        rejections: The number of denials that make a candidate step down, or more than the number
            of voters if candidates never step down for that reason.
    """

    def __init__(self, config: LaneConfig) -> None:
        self.needed = config.quorum - 1
        self.rejections = config.nodes + 1
        if config.steps_down_on_rejection:
            self.rejections = config.voters - config.quorum + 1
        self.silent_refusals = config.silent_refusals
        self.earliest: list[Ints] = [0] * LANE_SERVERS
        self.set_times(config)

    def set_times(self, config: LaneConfig) -> None:
        self.starting_until = config.starting_until
        self.sticky_ns = config.sticky_ns
        self.pre_vote_sticky_ns = config.pre_vote_sticky_ns

    @inline
    def denies_until(self, kind: int, heard: Ints, forgets_at: Ints) -> Ints:
        """Return the time until which a server denies requests to protect the old leader.

        The server's leases began at `heard`, and end early if it forgets the old leader.
        """
        lease_ns = self.sticky_ns if kind == PACKET_VOTE_REQUEST else self.pre_vote_sticky_ns
        return later(earlier(heard + lease_ns, forgets_at), self.starting_until)

    @inline
    def responds(self, asked_at: Ints, denies_until: Ints) -> Mask:
        """Return whether a server responds to a request that arrives at `asked_at`."""
        if self.silent_refusals:
            return (asked_at < LATE) & (asked_at >= denies_until)
        return asked_at < LATE

    @inline
    def clear_responses(self, count: int) -> None:
        """Begin to collect responses, of which a candidate needs `count`."""
        for place in range(count):
            self.earliest[place] = every(LATE)

    @inline
    def add_response(self, count: int, at: Ints) -> None:
        """Add a response that reaches the candidate at `at`."""
        for place in range(count):
            other = self.earliest[place]
            self.earliest[place] = earlier(at, other)
            at = later(at, other)

    @inline
    def enough_at(self, count: int) -> Ints:
        """Return the time at which the candidate has `count` responses, or LATE."""
        return self.earliest[count - 1]
