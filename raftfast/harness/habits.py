"""What the harness has learned about how a system reports the roles of its servers."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from enum import Enum, auto

from .entries import Claim

_VACANCY_FAILOVERS = 3
"""Within this many of the longest failover, the followers replace a leader that has given up."""


class Repeats(Enum):
    """The patterns that a healthy leader keeps matching while it leads."""

    NOTHING = auto()
    LEADS = auto()
    LEADS_AND_FOLLOWS = auto()


@dataclass
class Habits:
    """The usual behaviour of a system, by which an ambiguous line of its log is judged.

    Attributes:
        repeats: The patterns that a healthy leader keeps matching.
        reports_changes: Whether a follower matches `follows` again when its leader changes.
        echoes: How often each leader of a calm cluster had matched `follows`, as etcd's does.
        longest_calm_s: The longest time from an election until the cluster was recorded as calm.
        longest_failover_s: The longest time from a fault until the next claim.
    """

    repeats: Repeats
    reports_changes: bool = False
    echoes: list[int] = field(default_factory=list)
    longest_calm_s: float = 0.0
    longest_failover_s: float = 0.0

    @property
    def vacancy_max_s(self) -> float:
        """The time within which the followers replace a leader that has given up, or inf."""
        return _VACANCY_FAILOVERS * self.longest_failover_s or math.inf

    def note_calm(self, leader: Claim, at_s: float) -> None:
        self.echoes.append(len(leader.follows_s))
        self.longest_calm_s = max(self.longest_calm_s, at_s - leader.at_s)

    def note_failover(self, duration_s: float) -> None:
        self.longest_failover_s = max(self.longest_failover_s, duration_s)

    def note_repetition(self, *, with_follows: bool) -> None:
        """Learn that a server matched `leads` again without winning another election."""
        if with_follows:
            self.repeats = Repeats.LEADS_AND_FOLLOWS
        elif self.repeats is Repeats.NOTHING:
            self.repeats = Repeats.LEADS

    def given_up_s(self, claim: Claim) -> float:
        """Return when a leader matched `follows` more often than healthy leaders do, or inf."""
        # The first leader may also have reported that it had joined, so prefer the later leaders.
        echoes = max(self.echoes[1:] or self.echoes or [0])
        # If healthy leaders match `follows` again and again, another match shows nothing.
        if echoes > 1 or self.repeats is Repeats.LEADS_AND_FOLLOWS:
            return math.inf
        return min(claim.follows_s[echoes:], default=math.inf)
