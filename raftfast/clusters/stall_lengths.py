"""Estimates how long stalls were that etcd has only counted.

A stall leaves traces that depend on its length. While a leader stands still, Prometheus waits for
its metrics, and other members wait for the answers to their pings. If its disk hangs, a write is
slow. The traces show how the lengths are distributed: whether they end sharply, or have a heavy
tail. How many there are is not used, as not every stall leaves one of each kind.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from .._util.array_types import Floats

# In the shortest stall that is counted:
_GRID = np.geomspace(1, 400, 300)
_READS = np.geomspace(1.5, 100, 30)
_SCALES = np.geomspace(0.15, 300, 40)[:, None, None]
_SHAPES = np.array([-5, -2, -1, -0.4, 1e-6, 0.2, 0.4, 0.6, 0.8, 1])[:, None]
"""The shapes of generalised Pareto distributions, which fit the largest values of nearly any
distribution. A negative shape has a sharp end, a shape near 0 is exponential, and a positive shape
has a heavy tail."""
_NEWEST = 1 / 8
"""The share of the latest ping in the average that etcd keeps. Later ones shrink it as much."""
_PINGS = _NEWEST * (1 - _NEWEST) ** np.arange(20)
_NEAR = 0.9
"""Slow disks can cause other lengths than the rest does. So if stalls cost elections, slow writes
only count from this part of the shortest one that can."""
_LEAST = 1e-99


@dataclass(frozen=True)
class Counts:
    """The traces that the stalls of leaders have left in metrics. Times are in ms.

    late: how many delayed a heartbeat, by more than an interval.
    explained: how many of these cost an election.
    hidden: how many others did, and delayed none, as another member led before they ended.
    reads_ms: how long it took to read the metrics of leaders, again and again.
    pings: how often the average of pings was above each limit.
    syncs: how many writes of leaders took longer than each limit.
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
    """Return the time between two heartbeats for each stall that delayed one, longest first."""
    if not counts.late:
        return []
    # A stall begins half an interval after a heartbeat, on average.
    half_ms = counts.heartbeat_ms / 2
    grid = 3 * half_ms * _GRID
    costly_ms = counts.election_ms - half_ms if counts.explained else grid[0]
    laws, likelihoods = _laws(counts, grid, costly_ms)
    # So often is more than a length left of a stall at a random time.
    areas = np.diff(grid) * (laws[:, 1:] + laws[:, :-1]) / 2
    rests = np.pad(np.cumsum(areas[:, ::-1], axis=1)[:, ::-1], ((0, 0), (0, 1)))

    reads_ms = np.array(counts.reads_ms)
    reads = {limit: float((reads_ms > limit).sum()) for limit in (grid[0] * _READS).tolist()}
    syncs = {limit: n for limit, n in counts.syncs.items() if limit >= _NEAR * costly_ms}
    likelihoods += _likelihoods(reads, grid, rests)
    likelihoods += _likelihoods(counts.pings, grid, rests, 1 / _PINGS)
    likelihoods += _likelihoods(syncs, grid, laws)
    weights = np.exp(likelihoods - likelihoods.max())
    law = np.maximum(weights @ laws / weights.sum(), _slow_writes(counts.syncs, grid))

    # Whoever reads the result adds the hidden ones, with lengths like those of the explained.
    costly = counts.explained + counts.hidden
    ranks = (np.arange(counts.explained) + 0.5) * costly / max(1, counts.explained)
    others = costly + np.arange(counts.late - counts.explained) + 0.5
    lengths: list[float] = np.interp(-np.concatenate([ranks, others]), -law, grid).tolist()
    return [ms + half_ms for ms in lengths]


def _laws(counts: Counts, grid: Floats, costly_ms: float) -> tuple[Floats, Floats]:
    """Return how many stalls are longer than each length, by many laws, and their log-likelihoods.

    All agree with the number of stalls, and with that of elections. If there were any, the laws are
    for stalls that can cost one, and the number of shorter ones falls exponentially.
    """
    total, costly = counts.late + counts.hidden, counts.explained + counts.hidden
    # Each follower waits for one to two timeouts, and the first one starts the election.
    waited = np.clip((grid + counts.heartbeat_ms / 2) / counts.election_ms - 1, 0, 1)
    costs = np.diff(1 - (1 - waited) ** max(1, counts.members - 1), append=1)
    scales_ms = grid[0] * _SCALES
    beyond = np.maximum(grid - costly_ms, 0) / scales_ms
    shares = np.maximum(1 + _SHAPES * beyond, 0) ** (-1 / _SHAPES)
    # Without a trace, an exponential law from all stalls to those that cost an election is best.
    fall = np.log(total / max(0.5, costly)) / (4 / 3 * counts.election_ms - grid[0])
    usual = scales_ms * max(fall, 0.5 / counts.election_ms)
    prior = (-np.log1p(_SHAPES**2) - np.log1p(np.log(usual) ** 2)).reshape(-1)
    shares = shares.reshape(-1, grid.size)
    expected = np.maximum(shares @ costs, _LEAST)
    if not costly:
        return total * shares, prior - total * expected
    longer = np.minimum(total, costly / expected)
    expected = longer * expected
    prior += costly * np.log(expected / costly) - expected + costly
    part = np.clip((grid - grid[0]) / (costly_ms - grid[0]), 0, 1)
    return total * (longer[:, None] / total) ** part * shares, prior


def _likelihoods(
    longer: Mapping[float, float], grid: Floats, laws: Floats, factors: Floats | float = 1.0
) -> Floats:
    """Return the log-likelihood of each law, given how many traces are longer than each limit.

    factors: a trace is shorter than what it is of by any of these.
    """
    limits = sorted(longer)
    if not limits or not longer[limits[0]]:
        return np.zeros(len(laws))
    lengths = np.outer(limits, factors)
    expected = np.array([np.interp(lengths, grid, law).sum(axis=1) for law in laws])
    between = -np.diff([longer[limit] for limit in limits], append=0)
    shares = -np.diff(expected, append=0) / np.maximum(expected[:, :1], _LEAST)
    return np.asarray(np.log(np.maximum(shares, _LEAST)) @ between)


def _slow_writes(syncs: Mapping[float, float], grid: Floats) -> Floats:
    """Return how many writes were longer than each length: there were at least as many stalls."""
    limits = sorted(syncs)
    none = (i for i, limit in enumerate(limits, 1) if syncs[limit] < 0.5)
    known = limits[: next(none, None)]
    if not known:
        return np.zeros(grid.size)
    counted = np.log([max(0.5, syncs[limit]) for limit in known])
    return np.where(grid <= known[-1], np.exp(np.interp(grid, known, counted)), 0.0)
