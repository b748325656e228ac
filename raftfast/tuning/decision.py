"""The rule by which `raftfast tune` decides whether and how to change the election timeout.

If a cluster has more needless elections than the user accepts, its timeout is raised just enough to
meet the limit. If no timeout meets the limit, the recommended timeout brings the number of
elections close to its minimum. For a cluster that is already within the limit, the shortest timeout
that meets the limit is recommended.

The current timeout is kept unless a change cuts the number of elections or the timeout by a third.
As a result, a cluster with too many elections never gets a shorter timeout, and accepting more
elections never leads to a longer timeout.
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
"""The reason why a timeout is recommended.

Reasons for changing the timeout:

- "longer": A longer timeout causes fewer needless elections.
- "shorter": A shorter timeout gives a faster failover.
- "chosen": The recommended timeout minimises the time without a leader.
- "round trips": The current settings are too short for the network's round-trip time.
- "profiles": The current settings match none of OpenShift's profiles.
- "leases": With a longer timeout, clients would lose too many leases.
- "longer for leases": With a shorter timeout, clients would lose too many leases.

Reasons for keeping the current timeout:

- "keep": The timeout meets the limit, and a much shorter timeout would not.
- "lower bound": The timeout meets the limit and is close to the shortest timeout allowed.
- "few days": The data cover too short a time to justify another timeout.
- "stalls": There are too many elections, but no timeout would avoid many of them.
- "unexplained": There are too many elections, but stalls do not explain them.
- "chance": Stalls have caused too many elections so far, but will cause fewer in the long run.
- "changed": The timeout was changed recently, and there is too little evidence to change it again.
- "cause": A problem that was found in the cluster should be fixed before the timeout is shortened.
- "unseen": The logs do not show the short stalls that would matter with a shorter timeout.
- "incident": The logs cover only a single incident.
- "no rate": The data do not show how often leaders stall.
"""

Shortfall = Literal["few days", "upper bound"]

VOUCHING_DAYS = 14.0
"""The number of days that logs must cover to verify a limit of one needless election per month. A
limit of two elections per month needs half as many days."""
SLACK = 1.02
"""The current timeout meets a limit up to this factor. Otherwise one election in 30 days would
break a limit of one a month, because a month is slightly longer."""
NEAR_LEAST = 1.1
"""A timeout counts as long enough if it causes at most this many times the minimum possible number
of elections."""
_WORTH = 2 / 3
"""A change is worthwhile only if it reduces the number of elections, or the timeout, to at most
this share of its current value."""
_WORTH_AGAIN = 1 / 2
"""A recently changed timeout is shortened only if it can be cut to this share or less."""
_FAR_ABOVE = 3.0
"""If the estimated election rate exceeds the limit by this factor, the timeout may be changed a
second time, even if no election has happened since the first change."""
_CHANCE = 0.03
"""A significance level. Changing the timeout a second time is justified if, at the accepted rate,
the probability of seeing so many elections since the first change is below this level."""


@dataclass(frozen=True)
class Evidence:
    """The evidence about a cluster's needless elections.

    `by_stalls` and `others` count only elections that happened while the timeout was at least as
    long as it is now.

    Attributes:
        days: The number of days that the logs cover. It is infinite if the user gave the rate of
            stalls, and 0 if that rate is unknown.
        by_stalls: The number of needless elections that stalls caused.
        others: The number of needless elections without a known cause.
        shows_trouble: Whether any observed or given stall is long enough to cause an election.
        share: The share of `days` during which the timeout was at least as long as it is now.
        is_changed: Whether the timeout changed during the logged period.
        is_incident: Whether the logs are only an excerpt around one incident.
        against_shorter: A reason not to shorten the timeout, regardless of the stalls.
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
        """The number of months during which `by_stalls` and `others` were counted."""
        return self.share * self.days / MONTH_DAYS

    @property
    def reliable_per_month(self) -> float:
        """The lowest monthly limit on needless elections that logs of this length can verify."""
        return VOUCHING_DAYS / math.ceil(self.days) if 0 < self.days < math.inf else 0.0

    def tells_rate(self, accepted: float) -> bool:
        """Return whether the rate of stalls is known well enough to check a monthly limit."""
        return self.days > 0 and not (self.is_incident and accepted * self.days / MONTH_DAYS < 1)

    def per_month(self, elections: int) -> float:
        """Convert a number of elections in the logs to a rate per month."""
        return elections / self.months if elections and self.months else 0.0


class Decision(NamedTuple):
    """The recommended value of the setting, and the reason for it.

    Attributes:
        value: The recommended value.
        reason: The reason for the recommendation.
        shortfall: The reason why a longer recommended timeout still exceeds the limit, or None.
            "few days" means that the logs are too short to justify a lower target. "upper bound"
            means that even the longest timeout would hardly reduce the elections further.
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
    """Decide whether to keep the current value of a setting or to change it to one of `values`.

    Args:
        values: The possible values in ascending order. A larger value gives a longer timeout.
        needless: A function that returns the number of needless elections per month that stalls
            cause at a given value of the setting.
        is_at_most: A function that returns whether a value causes at most a given number of
            needless elections per month. If it returns True for one number, it must return True for
            every larger number, or the advice will be inconsistent.
        current: The current value.
        accepted: The acceptable number of needless elections per month.
        evidence: The elections that the logs show.
    """

    def shortest(most: float) -> int | None:
        index = bisect_left(values, True, key=lambda value: is_at_most(value, most))
        return values[index] if index < len(values) else None

    if not evidence.tells_rate(accepted):
        return Decision(current, "incident" if evidence.days else "no rate")
    elections, reliable = evidence.by_stalls + evidence.others, evidence.reliable_per_month
    if evidence.shows_trouble and not is_at_most(current, SLACK * accepted):
        expected = needless(current)
        is_settling = evidence.is_changed and expected <= _FAR_ABOVE * max(accepted, reliable)
        if is_settling and not _is_clearly_more(elections, accepted * evidence.months):
            return Decision(current, "changed")
        # Apart from random variation, the longest timeout causes the fewest elections.
        least = NEAR_LEAST * needless(values[-1])
        worth = _WORTH * max(expected, evidence.per_month(evidence.by_stalls))
        target = min(max(accepted, reliable, least), worth)
        # The longest timeout meets the target, even if a more precise estimate says otherwise.
        longer = (shortest(target) or values[-1]) if max(reliable, least) <= worth else None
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
    """Decide whether to shorten the timeout of a cluster that already meets the limit.

    `best` is the smallest value that meets the limit, or None if no value does.
    """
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
    """Return whether a Poisson variable with the given mean is unlikely to reach `count`."""
    if not mean:
        return count > 0
    below = (math.exp(k * math.log(mean) - mean - math.lgamma(k + 1)) for k in range(count))
    return 1 - math.fsum(below) < _CHANCE
