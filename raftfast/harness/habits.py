"""What the harness has learned about how a system reports the roles of its servers."""

import math
from dataclasses import dataclass, field
from enum import Enum, auto

from .entries import ElectionClaim

_VACANCY_FAILOVERS = 3
"""After a leader steps down, it is replaced within this multiple of the longest failover."""


class Repeats(Enum):
    """The patterns that a healthy leader keeps matching while it leads."""

    NOTHING = auto()
    LEADS = auto()
    LEADS_AND_FOLLOWS = auto()


@dataclass
class Habits:
    """A system's usual logging behaviour, which is used to interpret ambiguous log lines.

    Attributes:
        repeats: The patterns that a healthy leader keeps matching.
        reports_changes: Whether a follower matches `follows` again when its leader changes.
        follows_counts: How often each healthy leader matched `follows`, as etcd's leaders do.
        longest_calm_s: The longest time from an election until the cluster was recorded as calm.
        longest_failover_s: The longest time from a fault until the next claim.
    """

    repeats: Repeats
    reports_changes: bool = False
    follows_counts: list[int] = field(default_factory=list)
    longest_calm_s: float = 0.0
    longest_failover_s: float = 0.0

    @property
    def vacancy_max_s(self) -> float:
        """The time within which the followers replace a leader that stepped down, or inf."""
        return _VACANCY_FAILOVERS * self.longest_failover_s or math.inf

    def note_calm(self, leader: ElectionClaim, at_s: float) -> None:
        self.follows_counts.append(len(leader.follows_s))
        self.longest_calm_s = max(self.longest_calm_s, at_s - leader.at_s)

    def note_failover(self, duration_s: float) -> None:
        self.longest_failover_s = max(self.longest_failover_s, duration_s)

    def note_repetition(self, *, with_follows: bool) -> None:
        """Learn that a server matched `leads` again without winning another election."""
        if with_follows:
            self.repeats = Repeats.LEADS_AND_FOLLOWS
        elif self.repeats is Repeats.NOTHING:
            self.repeats = Repeats.LEADS

    def stepped_down_s(self, claim: ElectionClaim) -> float:
        """Return when a leader matched `follows` more often than healthy leaders do, or inf."""
        # The first leader may also have reported that it had joined, so prefer the later leaders.
        usual_count = max(self.follows_counts[1:] or self.follows_counts or [0])
        # If healthy leaders match `follows` repeatedly, another match is no evidence.
        if usual_count > 1 or self.repeats is Repeats.LEADS_AND_FOLLOWS:
            return math.inf
        return min(claim.follows_s[usual_count:], default=math.inf)
