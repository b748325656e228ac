"""Whether to change the election timeout, and to what: the rule behind `raftfast tune`.

A cluster with more needless elections than accepted gets the shortest longer timeout that meets the
limit, or if none does, a timeout that comes close to the least possible number. Any other cluster
gets the shortest timeout that meets the limit. The current timeout stays unless a change saves a
third. So a cluster with too many elections never gets a shorter timeout, and accepting more
elections never leads to a longer one.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from .._util.units import MONTH_DAYS

Reason = Literal[
    "longer", "shorter", "chosen", "round trips", "profiles", "leases", "longer for leases", "keep",
    "lower bound", "few days", "stalls", "unexplained", "chance", "changed", "cause", "unseen",
    "incident", "no rate",
]  # fmt: skip
"""Why a timeout is recommended.

These reasons change it:

- "longer", "shorter": for fewer needless elections, or for a faster failover.
- "chosen": it gives the least time without a leader.
- "round trips", "profiles": the current settings break the rule for round trips, or are none of
  OpenShift's profiles.
- "leases", "longer for leases": a longer timeout, or a shorter one, loses too many leases.

These reasons keep it:

- "keep": it meets the limit, and no much shorter timeout does.
- "lower bound": it meets the limit, and the search ends too close below it.
- "few days": the data cover too short a time to justify another timeout.
- "stalls": there are too many elections, but no timeout avoids many of them.
- "unexplained": there are too many elections, but stalls do not explain them.
- "chance": stalls have cost more elections than accepted, but will cost fewer in the long run.
- "changed": the timeout has been changed, and too little has happened since to change it again.
- "cause": a finding about the cluster should be fixed before the timeout is shortened.
- "unseen": the logs do not show the short stalls on which a shorter timeout depends.
- "incident": the logs cover a single incident.
- "no rate": nothing shows how often leaders stall.
"""

Shortfall = Literal["few days", "upper bound"]

VOUCHING_DAYS = 14.0
"""This many days of logs can support a limit of one needless election a month. Half as many days
can support a limit of two."""
NEAR_LEAST = 1.1
"""A timeout that comes this close to the least possible number of elections is long enough."""
_WORTH = 2 / 3
"""A change is worthwhile if it leaves at most this share of the elections, or of the timeout."""
_WORTH_AGAIN = 1 / 2
"""If the timeout has just been changed, a shorter one must be at most this share of it."""
_FAR_ABOVE = 3.0
"""An estimate of this many times the limit justifies a second change before any new election."""
_CHANCE = 0.03
"""A second change is also justified if the elections since the first would be at most this likely
at the accepted rate."""


@dataclass(frozen=True)
class Evidence:
    """The evidence on a cluster's needless elections.

    days: how long the logs are; infinite if the rate of stalls is given, and 0 if it is unknown.
    by_stalls, others: needless elections that stalls caused, and those without a known cause. Both
        count only elections that happened with the current timeout or a longer one.
    share: the share of the days with such a timeout.
    shows_trouble: whether a stall was long enough to cost the leadership, or is known to be.
    is_changed: whether the timeout was a different one at some time of the logs.
    is_incident: whether the logs are an excerpt around one incident.
    against_shorter: a reason not to shorten the timeout, whatever the stalls suggest.
    """

    days: float = math.inf
    by_stalls: int = 0
    others: int = 0
    shows_trouble: bool = True
    share: float = 1.0
    is_changed: bool = False
    is_incident: bool = False
    against_shorter: Reason | None = None

    @property
    def months(self) -> float:
        """The time in which `by_stalls` and `others` were counted."""
        return self.share * self.days / MONTH_DAYS

    @property
    def reliable_per_month(self) -> float:
        """The lowest rate of needless elections that logs of this length can support."""
        return VOUCHING_DAYS / math.ceil(self.days) if 0 < self.days < math.inf else 0.0

    def tells_rate(self, accepted: float) -> bool:
        """Return whether the data show how often leaders stall, to judge a limit a month."""
        return self.days > 0 and not (self.is_incident and accepted * self.days / MONTH_DAYS < 1)

    def per_month(self, elections: int) -> float:
        """Return a number of elections as a rate."""
        return elections / self.months if elections and self.months else 0.0


class Decision(NamedTuple):
    """The recommended value and its reason.

    shortfall: why a longer timeout still leaves more elections than accepted. "few days": the logs
    are too short to aim for fewer. "upper bound": the longest timeout hardly has fewer.
    """

    value: int
    reason: Reason
    shortfall: Shortfall | None = None


def decide(
    values: Sequence[int],
    needless: Callable[[int], float],
    is_at_most: Callable[[int, float], bool],
    current: int,
    accepted: float,
    evidence: Evidence,
) -> Decision:
    """Choose between `current` and some `values`, which ascend like their timeouts.

    needless: the needless elections a month that stalls cause with a value.
    is_at_most: whether these are at most a number. For the advice to be consistent, it must be true
        for each larger number, too.
    accepted: the limit, in needless elections a month.
    """

    def shortest(most: float) -> int | None:
        index = bisect_left(values, True, key=lambda value: is_at_most(value, most))
        return values[index] if index < len(values) else None

    if not evidence.tells_rate(accepted):
        return Decision(current, "incident" if evidence.days else "no rate")
    elections, reliable = evidence.by_stalls + evidence.others, evidence.reliable_per_month
    if evidence.shows_trouble and not is_at_most(current, accepted):
        expected = needless(current)
        is_settling = evidence.is_changed and expected <= _FAR_ABOVE * max(accepted, reliable)
        if is_settling and not _is_clearly_more(elections, accepted * evidence.months):
            return Decision(current, "changed")
        # The longest timeout has the fewest elections, but for chance.
        least = NEAR_LEAST * needless(values[-1])
        worth = _WORTH * max(expected, evidence.per_month(evidence.by_stalls))
        target = min(max(accepted, reliable, least), worth)
        longer = shortest(target) if max(reliable, least) <= worth else None
        if longer is None or longer <= current:
            return Decision(current, "few days" if least <= worth < reliable else "stalls")
        shortfall: Shortfall = "few days" if reliable > least else "upper bound"
        return Decision(longer, "longer", shortfall if target > accepted else None)
    if evidence.per_month(elections) > accepted:
        is_unexplained = evidence.others > evidence.by_stalls
        return Decision(current, "unexplained" if is_unexplained else "chance")
    return _shorter(shortest(accepted), values[0], current, accepted, evidence)


def _shorter(
    best: int | None, lowest: int, current: int, accepted: float, evidence: Evidence
) -> Decision:
    """Decide for a cluster that meets the limit; `best` is the shortest value that does."""
    if accepted < evidence.reliable_per_month:
        return Decision(current, "few days")
    if best is None or best > _WORTH * current:
        is_bound = best == lowest and lowest > _WORTH * current
        return Decision(current, "lower bound" if is_bound else "keep")
    if evidence.against_shorter is not None:
        return Decision(current, evidence.against_shorter)
    if evidence.is_changed and best > _WORTH_AGAIN * current:
        return Decision(current, "changed")
    return Decision(best, "shorter")


def _is_clearly_more(count: int, mean: float) -> bool:
    """Return whether a Poisson number with this mean is rarely as large as `count`."""
    if not mean:
        return count > 0
    below = (math.exp(k * math.log(mean) - mean - math.lgamma(k + 1)) for k in range(count))
    return 1 - math.fsum(below) < _CHANCE
