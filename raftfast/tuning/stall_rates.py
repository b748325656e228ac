"""Estimates how often leader stalls exceed a given length, even a length not yet observed."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np

from .._util.array_types import Floats
from .._util.units import DAY_MS
from .._util.wording import joined
from ..clusters.cluster_data import ClusterData
from ..errors import InputError
from ..runs.distribution_table import share_above
from ..scenarios.distributions import Distribution
from ..scenarios.scenario import Scenario
from ..scenarios.schema import Event

_STALLS = ("pause", "disk-stall", "isolate")
SHORTEST = 3
"""The shortest stall that matters, in heartbeat intervals. Shorter stalls cause no elections,
whatever the timeout, and say nothing about long stalls."""
_TAIL = 10
"""The tail of the distribution is estimated from at most this many of the longest stalls."""
_NEAR = 3
"""A stall is used to estimate the tail only if its length is within this factor of the longest
stall. A much shorter stall may have a different cause."""
_LOGGED_LEASES = 3
_SOME_MS = 1e-6
"""A tiny length in ms that every stall exceeds."""
_GROUPS = 50
_GRID = 500


Stalls = tuple[float, tuple[float, float]]
"""The number of stalls per day, and their minimum and maximum length in ms. All lengths in between
are equally likely."""


@dataclass(frozen=True)
class StallRate:
    """The rate of one kind of stall.

    Attributes:
        do: The scenario event that simulates this kind of stall, such as "pause".
        per_day: A function that returns how many stalls per day last longer than a given time in
            ms.
    """

    do: str
    per_day: Callable[[float], float]

    def total_below(self, ms: float) -> float:
        """Return the total duration of the stalls that are shorter than `ms`, in ms per day."""
        grid = np.linspace(0.0, ms, _GRID)
        rates = np.array([self.per_day(x) for x in grid]) - self.per_day(ms)
        return float((rates[1:] + rates[:-1]).sum() / 2 * (grid[1] - grid[0]))

    def event(self, low_ms: float, high_ms: float, groups: int = _GROUPS) -> dict[str, Any]:
        """Return a scenario event for the stalls longer than `low_ms`, capped at `high_ms`."""
        every_ms = round(DAY_MS / self.per_day(low_ms), 3)
        lengths = self.lengths(low_ms, high_ms, groups)
        return {"do": self.do, "who": "leader", "every_ms": every_ms, "for_ms": lengths}

    def lengths(self, low_ms: float, high_ms: float, groups: int = _GROUPS) -> dict[str, Any]:
        """Return the length distribution of the stalls longer than `low_ms`, in scenario format.

        Stalls that are longer than `high_ms` are shortened to `high_ms`.
        """
        grid = np.geomspace(max(low_ms, 1.0), high_ms, groups + 1)[1:].tolist()
        ends = [low_ms, *(float(f"{ms:.4g}") for ms in grid)]
        rates = [self.per_day(low_ms), *(self.per_day(ms) for ms in ends[1:])]
        shares = -np.diff([*rates, 0.0]) / rates[0]
        parts = zip(shares.tolist(), ends, [*ends[1:], high_ms], strict=True)
        mixture = [[round(share, 12), {"uniform": [a, b]}] for share, a, b in parts if share > 0]
        return {"mixture": mixture}


def of_cluster(data: ClusterData) -> StallRate:
    """Return the rate of the stalls in a cluster's logs, extrapolated beyond the longest stall.

    The rate is never lower than the observed rate. For long stalls, the rate follows a Pareto
    distribution that is fitted to the longest observed stalls and averaged over all plausible
    exponents. Fewer observed stalls therefore give a heavier tail. If the logs have no stall that
    is long enough to matter, one stall just below that length is assumed.

    Many stalls that cause an election leave no line in the log. For each election that a logged
    stall explains, one unexplained election therefore counts as a stall of similar length. One
    further unexplained election counts as a stall of the shortest such length, but is not used to
    fit the tail. The remaining unexplained elections are ignored, because they could have any
    cause.

    For hashicorp/raft, a step-down without a logged length counts as the shortest stall that would
    not have been logged.

    Raises:
        InputError: There is no log from a leader, so nothing is known about stalls.
    """
    seen, days = _observed(data)
    explained, unexplained = data.needless
    hidden: list[float] = []
    doubtful: list[float] = []
    if data.lease_ms is not None:
        # A leader that logs no length either stalled for over three leases or was cut off.
        hidden = [max(_LOGGED_LEASES * data.lease_ms, *seen[-1:], 0.0)] * data.unmeasured_stalls
    elif known := min(explained, unexplained, seen.size):
        shares = (np.arange(known) + 0.5) / known
        hidden = np.quantile(seen[-explained:], shares).tolist()
        doubtful = [float(seen[-explained:][0])] if unexplained > known else []
    least_ms = SHORTEST * data.interval_ms
    lengths = np.sort([*seen, *hidden])
    longest = [ms for ms in lengths[-_TAIL:] if ms >= max(least_ms, lengths[-1] / _NEAR)]
    start = longest[0] if longest else least_ms
    # The average follows from a Gamma(1, 1) prior on the Pareto exponent.
    count, logarithms = max(1, len(longest)), 1 + float(np.log(np.divide(longest, start)).sum())
    all_lengths = np.sort([*lengths, *doubtful])

    def per_day(ms: float) -> float:
        counted = all_lengths.size - int(np.searchsorted(all_lengths, ms, side="right"))
        beyond = math.log(max(1.0, ms / start))
        continued = count * (logarithms / (logarithms + beyond)) ** (count + 1)
        return max(counted, continued) / days

    return StallRate("pause", per_day)


def counted_per_day(data: ClusterData, ms: float) -> tuple[float, float]:
    """Return the exact 95 % confidence interval for the daily rate of stalls longer than `ms`.

    The interval assumes that stalls are independent, but assumes nothing about their lengths. An
    election without a known cause counts as a stall that was longer than the election timeout. If
    `ms` exceeds that timeout, the stall may or may not have been longer than `ms`, so the election
    raises only the upper end of the interval.

    Raises:
        InputError: There is no log from a leader.
    """
    seen, days = _observed(data)
    timeouts_ms = [election.timeout_ms for election in data.elections if election.is_unexplained]
    longer = int((seen > ms).sum())
    least = longer + sum(ms <= timeout_ms for timeout_ms in timeouts_ms)
    most = longer + len(timeouts_ms)
    return _mean_with(least, 0.025) / days, _mean_with(most + 1, 0.975) / days


def _mean_with(count: int, chance: float) -> float:
    """Return the mean at which a Poisson variable reaches `count` with probability `chance`.

    The result is a quantile of the gamma distribution. It is computed here because importing scipy
    would take longer than the whole tuning.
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
    """Return the stall lengths in ms in ascending order, and the number of observed days."""
    if not data.leader_days:
        problem = "no log of a leader; give the logs and /metrics pages of all members"
        raise InputError(data.lack or problem)
    return np.array(data.paused_ms), data.leader_days


def of_distribution(do: str, per_day: float, length: Distribution) -> StallRate:
    """Return the `StallRate` for a known number of stalls per day and a length distribution."""
    return StallRate(do, lambda ms: per_day * share_above(length, max(ms, _SOME_MS)))


def is_stall(event: Event) -> bool:
    """Return whether a scenario event is a repeated stall of the leader."""
    is_repeated = event.every_ms is not None and event.for_ms is not None
    return is_repeated and event.do in _STALLS and event.who == "leader"


def of_scenario(scenario: Scenario) -> list[StallRate]:
    """Return the rate of each repeated leader stall in a scenario.

    Raises InputError if the scenario has no such stall.
    """
    rates = [
        of_distribution(event.do, DAY_MS / event.every_ms, event.for_ms)
        for event in scenario.scenario.event
        if is_stall(event) and event.every_ms and event.for_ms
    ]
    if not rates:
        problem = 'has no stalls of the leader; add an event with every_ms, for_ms, who = "leader" '
        raise InputError(f"{problem}and do = {joined(_STALLS, 'or')}", key="scenario.event")
    return rates
