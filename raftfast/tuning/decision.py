"""Decides for `raftfast tune` whether and how to change the election timeout.

If a cluster has more needless elections than the user accepts, its timeout is raised just enough to
meet the limit. If no timeout meets the limit, the recommended timeout brings the number of
elections close to its minimum. For a cluster that is already within the limit, the shortest timeout
that meets the limit is recommended.

A longer timeout needs two separate incidents with stalls of known length, and no number is
recommended if the simulation does not explain the observed elections.

The current timeout is kept unless a change cuts the number of elections or the timeout by a third.
As a result, a cluster with too many elections never gets a shorter timeout, and accepting more
elections never leads to a longer timeout.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from raftfast._util.units import MONTH_DAYS
from raftfast.statistics.counts import poisson_tail

TuningReason = Literal[
    "longer",
    "shorter",
    "chosen",
    "round trips",
    "profiles",
    "leases",
    "longer for leases",
    "keep",
    "lower bound",
    "few days",
    "stalls",
    "unexplained",
    "chance",
    "changed",
    "cause",
    "unseen",
    "incident",
    "no rate",
    "counters",
    "hidden",
    "misfit",
    "unknown change",
    "too small",
    "no leader",
    "unknown timeout",
    "refused",
    "leader lease",
]
"""The reason why a timeout is recommended.

Reasons for changing the timeout:

- "longer": A longer timeout causes fewer needless elections.
- "shorter": A shorter timeout gives a faster failover.
- "chosen": The recommended timeout minimises the time without a leader.
- "round trips": The current settings are too short for the network's round-trip time.
- "profiles": The current settings match none of OpenShift's profiles.
- "refused": The system refuses the current timeout.
- "leader lease": The leader's lease must be longer, which may also need a longer timeout.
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
- "incident": The stalls that matter belong to a single incident.
- "no rate": The data do not show how often leaders stall.
- "counters": Single /metrics pages count stalls and leader changes, but show nothing else.
- "hidden": The logs lack the lines that report elections.
- "misfit": The simulation of the current timeout disagrees with the observed elections.
- "unknown change": The timeout is not shortened, because stalls do not explain some elections.
- "too small": The cluster has too few members to replace a leader.
- "no leader": The cluster, or one of its members, has no leader at the end of the data. Or
  the simulated cluster often elects no leader after a crash.
- "unknown timeout": The data contradict the default timeout, but do not show the real timeout.
"""
WITHOUT_RATES = (
    "incident",
    "no rate",
    "counters",
    "hidden",
    "misfit",
    "too small",
    "no leader",
    "unknown timeout",
    "unexplained",
)
"""The reasons for which the simulated rates do not apply to the cluster."""

Shortfall = Literal["few days", "upper bound", "no rate"]

VERIFICATION_DAYS = 14.0
"""The number of days that logs must cover to verify a limit of one needless election per month. A
limit of two elections per month needs half as many days."""
SLACK = 1.02
"""The current timeout may exceed the limit by this factor. Otherwise, one election in 30 days would
exceed a limit of one a month, because a month is slightly longer than 30 days."""
NEAR_MINIMUM_FACTOR = 1.1
"""A timeout counts as long enough if it causes at most this many times the minimum possible number
of elections."""
WORTHWHILE_FRACTION = 2 / 3
"""A change is worthwhile only if it reduces the number of elections, or the timeout, to at most
this fraction of its current value."""
_SECOND_CHANGE_FRACTION = 1 / 2
"""A recently changed timeout is shortened only if it can be cut to this fraction or less."""
_SECOND_CHANGE_FACTOR = 3.0
"""If the estimated election rate exceeds the limit by this factor, the timeout may be changed a
second time, even if no election has happened since the first change."""
_ALPHA = 0.03
"""A significance level. Changing the timeout a second time is justified if, at the accepted rate,
the probability of seeing at least the observed number of elections since the first change is below
this level."""
_EXCESS_FACTOR = 2.5
_EXCESS_ALPHA = 0.001
"""The observed elections contradict the simulation if their number is this unlikely even at
`_EXCESS_FACTOR` times the simulated rate. The margin is wide, because many stalls leave no line in
a log."""
_DEFICIT_FACTOR = 0.8
_DEFICIT_ALPHA = 0.01
"""The observed elections also contradict the simulation if such a low number is this unlikely even
at `_DEFICIT_FACTOR` times the simulated rate."""
SURVIVED_MIN = 3
"""A leader can survive a few long stalls, because its followers may have stalled with it."""
INCIDENTS_MIN = 2


@dataclass(frozen=True)
class LoggedEvidence:
    """The evidence about a cluster's needless elections.

    `by_stalls` and `others` count only elections that happened while the timeout was at least as
    long as it is now.

    Attributes:
        days: The number of days that the logs cover. It is infinite if the user gave the rate of
            stalls, and 0 if that rate is unknown.
        by_stalls: The number of needless elections that stalls caused.
        others: The number of needless elections without a known cause.
        shows_trouble: Whether any observed or given stall is long enough to cause an election.
        share: The fraction of `days` during which the timeout was at least as long as it is now.
        is_changed: Whether the timeout changed during the logged period.
        is_incident: Whether the logs are only an excerpt around one incident.
        against_shorter: A reason not to shorten the timeout, regardless of the stalls.
        incidents: The number of separate incidents in which a stall of known length was long
            enough to cause an election. It is infinite if the user gave the stalls.
        hides_elections: Whether there may have been elections that the data cannot show.
        survived: The number of stalls that should certainly have caused an election, but did not.
    """

    days: float = math.inf
    by_stalls: int = 0
    others: int = 0
    shows_trouble: bool = True
    share: float = 1.0
    is_changed: bool = False
    is_incident: bool = False
    against_shorter: TuningReason | None = None
    incidents: float = math.inf
    hides_elections: bool = False
    survived: int = 0

    @property
    def months(self) -> float:
        """The number of months during which `by_stalls` and `others` were counted."""
        return self.share * self.days / MONTH_DAYS

    @property
    def reliable_per_month(self) -> float:
        """The lowest monthly limit on needless elections that logs of this length can verify."""
        return VERIFICATION_DAYS / math.ceil(self.days) if 0 < self.days < math.inf else 0.0

    @property
    def elections(self) -> int:
        return self.by_stalls + self.others

    def unless_unexplained(self, reason: TuningReason) -> TuningReason:
        """Return `reason`, or "unexplained" if stalls caused less than half of the elections."""
        return "unexplained" if self.others > self.by_stalls else reason

    def tells_rate(self, accepted: float) -> bool:
        """Return whether the rate of stalls is known well enough to check a monthly limit."""
        is_excerpt = self.is_incident or (self.days < 1 and not self.shows_trouble)
        return self.days > 0 and not (is_excerpt and accepted * self.days / MONTH_DAYS < 1)

    def is_too_short(self, accepted: float) -> bool:
        """Return whether a rate would be based only on extrapolation to unobserved stalls."""
        return not self.shows_trouble and self.reliable_per_month > max(1.0, accepted)

    def per_month(self, elections: int) -> float:
        return elections / self.months if elections and self.months else 0.0

    def contradicts(self, simulated_per_month: float) -> bool:
        """Return whether the observed elections rule out the simulated needless election rate."""
        if not 0 < self.months < math.inf:
            return False
        expected = simulated_per_month * self.months
        observed = self.elections
        if poisson_tail(observed, _EXCESS_FACTOR * expected + 1) < _EXCESS_ALPHA:
            return True
        if self.survived >= SURVIVED_MIN and not observed:
            return True
        lower_tail = 1 - poisson_tail(observed + 1, _DEFICIT_FACTOR * expected)
        return lower_tail < _DEFICIT_ALPHA and not self.hides_elections


def far_exceeds_expected(observed: int, expected: float) -> bool:
    """Return whether the logs show far more events than the simulation expects in that time."""
    return observed > 0 and poisson_tail(observed, _EXCESS_FACTOR * expected) < _ALPHA


class TuningDecision(NamedTuple):
    """The recommended value of the setting, and the reason for it.

    Attributes:
        value: The recommended value.
        reason: The reason for the recommendation.
        shortfall: The reason why a longer recommended timeout still exceeds the limit, or None.
            "few days" means that the logs are too short to justify a lower target. "upper bound"
            means that even the longest timeout would hardly reduce the elections further. "no
            rate" means that the change is mandatory, but the data are insufficient to estimate
            rates.
    """

    value: int
    reason: TuningReason
    shortfall: Shortfall | None = None


def decide(
    values: Sequence[int],
    needless: Callable[[int], float],
    is_at_most: Callable[[int, float], bool],
    current: int,
    accepted: float,
    evidence: LoggedEvidence,
) -> TuningDecision:
    """Decide whether to keep the current value of a setting or to change it to one of `values`.

    The values are in ascending order, and a larger value gives a longer timeout. `needless` returns
    the needless elections per month that stalls cause with a value. If `is_at_most` holds for one
    limit, it must hold for every larger limit, or the advice will be inconsistent.
    """

    def shortest(limit: float) -> int | None:
        index = bisect_left(values, True, key=lambda value: is_at_most(value, limit))
        return values[index] if index < len(values) else None

    if not evidence.tells_rate(accepted):
        return TuningDecision(current, _no_rate_reason(evidence))
    if evidence.contradicts(expected := needless(current)):
        return TuningDecision(current, evidence.unless_unexplained("misfit"))
    if evidence.shows_trouble and not is_at_most(current, SLACK * accepted):
        # Apart from random variation, the longest timeout causes the fewest elections.
        achievable = NEAR_MINIMUM_FACTOR * needless(values[-1])
        # The longest timeout meets the target, even if a more precise estimate says otherwise.
        return _decide_longer(
            lambda limit: shortest(limit) or values[-1],
            current,
            expected,
            achievable,
            accepted,
            evidence,
        )
    if evidence.per_month(evidence.elections) > accepted:
        return TuningDecision(current, evidence.unless_unexplained("chance"))
    if evidence.hides_elections:
        return TuningDecision(current, "hidden")
    return _decide_shorter(shortest, values[0], current, accepted, evidence)


def _no_rate_reason(evidence: LoggedEvidence) -> TuningReason:
    if evidence.is_incident:
        return "incident"
    if evidence.elections:
        return "unexplained"
    if evidence.hides_elections:
        return "hidden"
    return "few days" if evidence.days else "no rate"


def _decide_longer(
    shortest: Callable[[float], int],
    current: int,
    expected: float,
    achievable: float,
    accepted: float,
    evidence: LoggedEvidence,
) -> TuningDecision:
    """Decide whether to lengthen a timeout that causes `expected` needless elections a month."""
    reliable = evidence.reliable_per_month
    is_settling = evidence.is_changed and expected <= _SECOND_CHANGE_FACTOR * max(
        accepted, reliable
    )
    if is_settling and poisson_tail(evidence.elections, accepted * evidence.months) >= _ALPHA:
        return TuningDecision(current, "changed")
    if evidence.incidents < INCIDENTS_MIN:
        return TuningDecision(current, evidence.unless_unexplained("incident"))
    worthwhile = WORTHWHILE_FRACTION * max(expected, evidence.per_month(evidence.by_stalls))
    target = min(max(accepted, reliable, achievable), worthwhile)
    longer = shortest(target) if max(reliable, achievable) <= worthwhile else current
    if longer <= current:
        return TuningDecision(
            current, "few days" if achievable <= worthwhile < reliable else "stalls"
        )
    shortfall: Shortfall = "few days" if reliable > achievable else "upper bound"
    return TuningDecision(longer, "longer", shortfall if target > accepted else None)


def _decide_shorter(
    shortest: Callable[[float], int | None],
    lowest: int,
    current: int,
    accepted: float,
    evidence: LoggedEvidence,
) -> TuningDecision:
    """Decide whether to shorten the timeout to the shortest value that meets the limit."""
    if accepted < evidence.reliable_per_month:
        return TuningDecision(current, "few days")
    best = shortest(accepted)
    if best is None or best > WORTHWHILE_FRACTION * current:
        is_bound = best == lowest and lowest > WORTHWHILE_FRACTION * current
        return TuningDecision(current, "lower bound" if is_bound else "keep")
    if evidence.against_shorter is not None:
        return TuningDecision(current, evidence.against_shorter)
    if evidence.is_changed and best > _SECOND_CHANGE_FRACTION * current:
        return TuningDecision(current, "changed")
    return TuningDecision(best, "shorter")
