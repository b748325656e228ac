"""Estimates the lengths of stalls that etcd's metrics have only counted.

A stall leaves indirect evidence that depends on its length. While a leader is paused, Prometheus
waits for the leader's metrics, and other members wait for replies to their pings. If the leader's
disk hangs, a write is slow. This evidence shows whether the length distribution has a sharp cut-off
or a heavy tail. The total amount of evidence is ignored, because not every stall leaves evidence of
each kind.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from raftfast._util.type_aliases import Floats

# The next three arrays are in multiples of the shortest stall that etcd counts.
_GRID = np.geomspace(1, 400, 300)
_READS = np.geomspace(1.5, 100, 30)
_SCALES = np.geomspace(0.15, 300, 40)[:, None, None]
_SHAPES = np.array([-5, -2, -1, -0.4, 1e-6, 0.2, 0.4, 0.6, 0.8, 1])[:, None]
"""The candidate shape parameters of a generalised Pareto distribution, which can fit the tail of
nearly any distribution. A negative shape gives a sharp cut-off, a shape near 0 gives an exponential
tail, and a positive shape gives a heavy tail."""
_NEWEST_WEIGHT = 1 / 8
"""The weight of the newest ping in etcd's moving average of round trips. Each later ping reduces
the weight of the earlier pings by the same fraction."""
_PINGS = _NEWEST_WEIGHT * (1 - _NEWEST_WEIGHT) ** np.arange(20)
_SLOW_WRITE_FRACTION = 0.9
"""If stalls caused elections, a slow write counts as evidence only if it lasts at least this
fraction of the shortest stall that can cause an election. Shorter writes are ignored because stalls
from slow disks can differ in length from other stalls."""
_TINY = 1e-99


@dataclass(frozen=True)
class Counts:
    """The traces that leader stalls have left in the metrics. Times are in ms.

    Attributes:
        late: The number of stalls that delayed a heartbeat by more than one interval.
        explained: The number of those stalls that caused an election.
        hidden: The number of further stalls that caused an election. They delayed no heartbeat,
            because another member became leader before they ended.
        members: The number of members.
        heartbeat_ms: The heartbeat interval.
        election_ms: The election timeout.
        reads_ms: The duration of each scrape of a leader's metrics.
        pings: The number of times that the average round trip exceeded each limit.
        syncs: The number of disk syncs on leaders that took longer than each limit.
    """

    late: int
    explained: int
    hidden: int
    members: int
    heartbeat_ms: float
    election_ms: float
    reads_ms: Sequence[float] = ()
    pings: Mapping[float, float] = field(default_factory=dict)
    syncs: Mapping[float, float] = field(default_factory=dict)


def lengths_ms(counts: Counts) -> list[float]:
    """Estimate the gap between heartbeats in ms for each counted stall, longest first."""
    if not counts.late:
        return []
    # A stall begins half an interval after a heartbeat, on average.
    half_ms = counts.heartbeat_ms / 2
    grid = 3 * half_ms * _GRID
    disruptive_ms = counts.election_ms - half_ms if counts.explained else grid[0]
    distributions, likelihoods = _candidate_distributions(counts, grid, disruptive_ms)
    # Compute how often, at a random moment, the remaining time of a stall exceeds each length.
    areas = np.diff(grid) * (distributions[:, 1:] + distributions[:, :-1]) / 2
    rests = np.pad(np.cumsum(areas[:, ::-1], axis=1)[:, ::-1], ((0, 0), (0, 1)))

    reads_ms = np.array(counts.reads_ms)
    reads = {limit: float((reads_ms > limit).sum()) for limit in (grid[0] * _READS).tolist()}
    syncs = {
        limit: n
        for limit, n in counts.syncs.items()
        if limit >= _SLOW_WRITE_FRACTION * disruptive_ms
    }
    likelihoods += _likelihoods(reads, grid, rests)
    likelihoods += _likelihoods(counts.pings, grid, rests, 1 / _PINGS)
    likelihoods += _likelihoods(syncs, grid, distributions)
    weights = np.exp(likelihoods - likelihoods.max())
    distribution = np.maximum(
        weights @ distributions / weights.sum(), _slow_writes(counts.syncs, grid)
    )

    # Leave out the hidden stalls, which delayed no heartbeat. They are added later, with lengths
    # similar to the other stalls that caused an election.
    disruptive = counts.explained + counts.hidden
    ranks = (np.arange(counts.explained) + 0.5) * disruptive / max(1, counts.explained)
    others = disruptive + np.arange(counts.late - counts.explained) + 0.5
    lengths: list[float] = np.interp(-np.concatenate([ranks, others]), -distribution, grid).tolist()
    return [ms + half_ms for ms in lengths]


def _candidate_distributions(
    counts: Counts, grid: Floats, disruptive_ms: float
) -> tuple[Floats, Floats]:
    """Return candidate distributions of stall lengths, and the log-likelihood of each candidate.

    A candidate gives the number of stalls that are longer than each length in `grid`. Every
    candidate is fitted to the numbers of stalls and elections. If there were elections, the
    candidates differ in how they distribute the stalls that are long enough to cause an election,
    and the number of shorter stalls falls exponentially with their length.
    """
    total = counts.late + counts.hidden
    disruptive = counts.explained + counts.hidden
    # Each follower waits between one and two timeouts. The first to time out starts the election.
    waited = np.clip((grid + counts.heartbeat_ms / 2) / counts.election_ms - 1, 0, 1)
    election_weights = np.diff(1 - (1 - waited) ** max(1, counts.members - 1), append=1)
    scales_ms = grid[0] * _SCALES
    beyond = np.maximum(grid - disruptive_ms, 0) / scales_ms
    fractions = np.maximum(1 + _SHAPES * beyond, 0) ** (-1 / _SHAPES)
    # Without other evidence, prefer an exponential distribution that fits both the total number of
    # stalls and the number that caused an election.
    fall = np.log(total / max(0.5, disruptive)) / (4 / 3 * counts.election_ms - grid[0])
    usual = scales_ms * max(fall, 0.5 / counts.election_ms)
    prior = (-np.log1p(_SHAPES**2) - np.log1p(np.log(usual) ** 2)).reshape(-1)
    fractions = fractions.reshape(-1, grid.size)
    expected = np.maximum(fractions @ election_weights, _TINY)
    if not disruptive:
        return total * fractions, prior - total * expected
    longer = np.minimum(total, disruptive / expected)
    expected = longer * expected
    prior += disruptive * np.log(expected / disruptive) - expected + disruptive
    part = np.clip((grid - grid[0]) / (disruptive_ms - grid[0]), 0, 1)
    return total * (longer[:, None] / total) ** part * fractions, prior


def _likelihoods(
    longer: Mapping[float, float],
    grid: Floats,
    distributions: Floats,
    factors: Floats | float = 1.0,
) -> Floats:
    """Return the log-likelihood of each of the `distributions`.

    `longer` gives the number of observations that exceeded each limit. `factors` are the possible
    ratios of a stall's length to its observed value.
    """
    limits = sorted(longer)
    if not limits or not longer[limits[0]]:
        return np.zeros(len(distributions))
    lengths = np.outer(limits, factors)
    expected = np.array(
        [np.interp(lengths, grid, distribution).sum(axis=1) for distribution in distributions]
    )
    between = -np.diff([longer[limit] for limit in limits], append=0)
    fractions = -np.diff(expected, append=0) / np.maximum(expected[:, :1], _TINY)
    return np.asarray(np.log(np.maximum(fractions, _TINY)) @ between)


def _slow_writes(syncs: Mapping[float, float], grid: Floats) -> Floats:
    """Return how many writes exceeded each length. This is a lower bound on the stall count."""
    limits = sorted(syncs)
    empty_from = (i for i, limit in enumerate(limits, 1) if syncs[limit] < 0.5)
    usable_limits = limits[: next(empty_from, None)]
    if not usable_limits:
        return np.zeros(grid.size)
    counted = np.log([max(0.5, syncs[limit]) for limit in usable_limits])
    return np.where(grid <= usable_limits[-1], np.exp(np.interp(grid, usable_limits, counted)), 0.0)
