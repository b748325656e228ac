"""How often leaders stall for longer than a given time, also for longer than was ever seen."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np

from .._util.array_types import Floats
from .._util.units import DAY_MS
from ..clusters.cluster_data import ClusterData
from ..errors import InputError
from ..runs.distribution_table import share_above
from ..scenarios.distributions import Distribution
from ..scenarios.scenario import Scenario
from ..scenarios.schema import Event

_STALLS = ("pause", "disk-stall", "isolate")
SHORTEST = 3
"""The shortest stall that matters, in heartbeat intervals. Shorter stalls cost no election with any
timeout, and say nothing about long stalls."""
_TAIL = 10
"""The tail is estimated from at most this many of the longest stalls."""
_NEAR = 3
"""A stall that is shorter than the longest one by this factor may have another cause, so it does
not count for the tail."""
_LOGGED_LEASES = 3
_SOME_MS = 1e-6
"""A length that every stall exceeds."""
_GROUPS = 50
_GRID = 500


Stalls = tuple[float, tuple[float, float]]
"""The number of stalls a day, and their shortest and longest length in ms. All lengths in between
are equally likely."""


@dataclass(frozen=True)
class StallRate:
    """One kind of stall: `per_day(ms)` is how many a day last longer than `ms`.

    `do` is the event of a scenario that simulates it.
    """

    do: str
    per_day: Callable[[float], float]

    def total_below(self, ms: float) -> float:
        """How long the stalls shorter than `ms` last in all, in ms a day."""
        grid = np.linspace(0.0, ms, _GRID)
        rates = np.array([self.per_day(x) for x in grid]) - self.per_day(ms)
        return float((rates[1:] + rates[:-1]).sum() / 2 * (grid[1] - grid[0]))

    def event(self, low_ms: float, high_ms: float, groups: int = _GROUPS) -> dict[str, Any]:
        """The event of a scenario for stalls longer than `low_ms`, with the `lengths` of these."""
        every_ms = round(DAY_MS / self.per_day(low_ms), 3)
        lengths = self.lengths(low_ms, high_ms, groups)
        return {"do": self.do, "who": "leader", "every_ms": every_ms, "for_ms": lengths}

    def lengths(self, low_ms: float, high_ms: float, groups: int = _GROUPS) -> dict[str, Any]:
        """The distribution of stalls longer than `low_ms`, as in a scenario.

        Those longer than `high_ms` are as long as that.
        """
        grid = np.geomspace(max(low_ms, 1.0), high_ms, groups + 1)[1:].tolist()
        ends = [low_ms, *(float(f"{ms:.4g}") for ms in grid)]
        rates = [self.per_day(low_ms), *(self.per_day(ms) for ms in ends[1:])]
        shares = -np.diff([*rates, 0.0]) / rates[0]
        parts = zip(shares.tolist(), ends, [*ends[1:], high_ms], strict=True)
        mixture = [[round(share, 12), {"uniform": [a, b]}] for share, a, b in parts if share > 0]
        return {"mixture": mixture}


def of_cluster(data: ClusterData) -> StallRate:
    """The stalls in the logs of a cluster, continued beyond the longest one.

    Where there are stalls, they count. Beyond, the rate is at least that of a Pareto distribution
    through the longest ones, averaged over all exponents that fit them: the fewer they are, the
    heavier the tail. If there are none, one is assumed that was just too short to matter.

    Many stalls that cause an election leave no line in the log. So for each election that a logged
    stall explains, one election without a known cause counts as a stall of a similar length. One
    more counts with the shortest such length, but not for the tail. The rest may have any cause.
    With hashicorp/raft, a step-down without a logged length counts as the shortest unlogged stall.

    Raises InputError if no log of a leader is there, so that nothing is known of stalls.
    """
    seen, days = _observed(data)
    explained, unexplained = data.needless
    hidden: list[float] = []
    doubtful: list[float] = []
    if data.lease_ms is not None:
        # A leader that logs no length has stalled for over three leases, or was cut off.
        hidden = [max(_LOGGED_LEASES * data.lease_ms, *seen[-1:], 0.0)] * data.unmeasured_stalls
    elif known := min(explained, unexplained, seen.size):
        shares = (np.arange(known) + 0.5) / known
        hidden = np.quantile(seen[-explained:], shares).tolist()
        doubtful = [float(seen[-explained:][0])] if unexplained > known else []
    least_ms = SHORTEST * data.interval_ms
    lengths = np.sort([*seen, *hidden])
    longest = [ms for ms in lengths[-_TAIL:] if ms >= max(least_ms, lengths[-1] / _NEAR)]
    start = longest[0] if longest else least_ms
    # A gamma distribution of the exponent, 1 and 1 before the data, gives this average.
    count, logarithms = max(1, len(longest)), 1 + float(np.log(np.divide(longest, start)).sum())
    all_lengths = np.sort([*lengths, *doubtful])

    def per_day(ms: float) -> float:
        counted = all_lengths.size - int(np.searchsorted(all_lengths, ms, side="right"))
        beyond = math.log(max(1.0, ms / start))
        continued = count * (logarithms / (logarithms + beyond)) ** (count + 1)
        return max(counted, continued) / days

    return StallRate("pause", per_day)


def counted_per_day(data: ClusterData, ms: float) -> tuple[float, float]:
    """The exact 95 % interval of how many stalls a day last longer than `ms`.

    It assumes that stalls are independent, but nothing about their lengths. An election without a
    known cause counts as a stall that was longer than the election timeout. Whether it was also
    longer than a higher `ms` is unknown: then, it only raises the upper end.

    Raises InputError if no log of a leader is there.
    """
    seen, days = _observed(data)
    timeouts_ms = [election.timeout_ms for election in data.elections if election.is_unexplained]
    longer = int((seen > ms).sum())
    least = longer + sum(ms <= timeout_ms for timeout_ms in timeouts_ms)
    most = longer + len(timeouts_ms)
    return _mean_with(least, 0.025) / days, _mean_with(most + 1, 0.975) / days


def _mean_with(count: int, chance: float) -> float:
    """Return the mean of a Poisson number that is at least `count` with this chance.

    That is a quantile of the gamma distribution, but to import scipy takes longer than to tune.
    """
    smaller = np.arange(count)
    factorials = np.cumsum(np.log(np.maximum(smaller, 1)))
    low, high = 0.0, count + 10 * math.sqrt(count) + 10
    for _ in range(60):
        mean = (low + high) / 2
        below = float(np.exp(smaller * math.log(mean) - mean - factorials).sum())
        low, high = (mean, high) if 1 - below < chance else (low, mean)
    return low


def _observed(data: ClusterData) -> tuple[Floats, float]:
    """Return the lengths of stalls, ascending, and days."""
    if not data.leader_days:
        problem = "no log of a leader; give the logs and /metrics pages of all members"
        raise InputError(data.lack or problem)
    return np.array(data.paused_ms), data.leader_days


def of_distribution(do: str, per_day: float, length: Distribution) -> StallRate:
    """Stalls at a known rate, whose length has a known distribution."""
    return StallRate(do, lambda ms: per_day * share_above(length, max(ms, _SOME_MS)))


def is_stall(event: Event) -> bool:
    """Whether an event of a scenario is a repeated stall of the leader."""
    is_repeated = event.every_ms is not None and event.for_ms is not None
    return is_repeated and event.do in _STALLS and event.who == "leader"


def of_scenario(scenario: Scenario) -> list[StallRate]:
    """The repeated stalls of the leader in a scenario.

    Raises InputError if there are none.
    """
    rates = [
        of_distribution(event.do, DAY_MS / event.every_ms, event.for_ms)
        for event in scenario.scenario.event
        if is_stall(event) and event.every_ms and event.for_ms
    ]
    if not rates:
        problem = 'has no stalls of the leader: an event with every_ms, for_ms, who = "leader" and '
        raise InputError(f"{problem}do = {', '.join(_STALLS)}", key="scenario.event")
    return rates
