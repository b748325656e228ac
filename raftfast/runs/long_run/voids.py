"""Computes the probability that a link delivers no heartbeat, or no response, for some time.

Times are counted in *cells*, of which a heartbeat interval has a whole number, its *phases*. A
*delay* is an array with the probability of each number of cells, and what it lacks from 1 is lost.
A *void* has a row for each length, and a column for each phase at which that length may begin. It
holds the probability that nothing arrives in so many cells.
"""

import math
from functools import lru_cache
from typing import NamedTuple

import numpy as np

from raftfast._util.limits import NS_PER_MS
from raftfast._util.type_aliases import Floats
from raftfast._util.units import MS_MAX
from raftfast.core import constants as c
from raftfast.scenarios.values.distributions import Distribution, fraction_above, median_ms
from .silences import Stream, sampled_silences

_CELLS = 256
_PHASES_MAX = 32
_FAR_STEPS = 64  # This many times, spaced logarithmically, cover the tail beyond the cells.
_NEAR_MEDIAN = np.outer([-1, 1], 0.5 ** np.arange(0.5, 30, 0.5)).ravel()
"""A distribution is also evaluated this many cells from its median, as it may be very narrow."""
_RETRANSMIT_MIN_MS = c.RETRANSMIT_MIN_NS / NS_PER_MS
_LOSS_MIN = 1e-12
_SECOND_LOSSES = 4  # The loss of any of this many packets makes TCP wait for its timer.
_SINGLE_WAITS = 1.4  # A second loss at least doubles the wait of TCP's timer.
_SLOW_TRIPS = 0.1  # The sampled silences stand for all round trips but this slowest fraction.


class DelayGrid(NamedTuple):
    """The cells up to the longest gap that matters. Longer delays fall into a last cell."""

    heartbeat_ms: float
    phases: int
    cells: int

    @classmethod
    def up_to(cls, longest_ms: float, heartbeat_ms: float) -> DelayGrid:
        heartbeats = math.ceil(longest_ms / heartbeat_ms)
        phases = min(max(_CELLS // heartbeats, 1), _PHASES_MAX)
        return cls(heartbeat_ms, phases, phases * heartbeats)

    @property
    def cell_ms(self) -> float:
        return self.heartbeat_ms / self.phases


class Direction(NamedTuple):
    """One direction of a link."""

    latency_ms: Distribution
    loss: float


class Transport(NamedTuple):
    """What all links have in common. `stream` describes their connections if they use TCP."""

    is_ordered: bool
    stream: Stream | None
    is_thin: bool
    process_ms: Distribution | None


class Voids(NamedTuple):
    requests: Floats
    responses: Floats


@lru_cache(maxsize=64)  # A point of a sweep is measured in several stages.
def link_voids(grid: DelayGrid, transport: Transport, out: Direction, back: Direction) -> Voids:
    """Return the voids of a leader's link, whose responses need both directions."""
    request, held_out = _one_way(grid, transport, out)
    response, held_back = _one_way(grid, transport, back)
    round_trip = _added(request, response)
    return Voids(
        requests=_void(grid, request, transport.is_ordered) + held_out,
        responses=_void(grid, round_trip, transport.is_ordered)
        + (held_out + held_back + _busy(grid, transport.process_ms)),
    )


def slow_steps(grid: DelayGrid, process_ms: Distribution, steps: int) -> Floats:
    """Return the probability that some steps together take at least 1, 2, ... cells."""
    step = _delay(grid, process_ms)
    total = step
    for _ in range(steps - 1):
        total = _added(total, step)
    return sums_from(total)[1 : grid.cells + 1]


@lru_cache(maxsize=64)
def _one_way(grid: DelayGrid, transport: Transport, direction: Direction) -> tuple[Floats, Floats]:
    """Return a message's delay, and the void that older messages add by holding up the link."""
    latency_ms, loss = direction
    sent = _delay(grid, latency_ms)
    delay = (1 - loss) * sent
    held = _overhang(grid, latency_ms) if transport.is_ordered else np.zeros((grid.cells + 1, 1))
    if transport.stream is None or not _LOSS_MIN < loss < 1:
        return delay, held
    # After one loss, the timer or the next heartbeat repairs it. More losses hold up the link.
    wait = _delay(grid, latency_ms, factor=2, plus_ms=_RETRANSMIT_MIN_MS)
    before_next_heartbeat = wait * (np.arange(wait.size) < grid.phases)
    delay = delay + loss * _added(sent, before_next_heartbeat)
    if transport.is_thin:
        silences = _thin_silences(grid, transport.stream, loss, wait)
    else:
        silences = _backoff_silences(grid, transport.stream, loss)
    return delay, held + sums_from(sums_from(silences))[1 : grid.cells + 2, None]


@lru_cache(maxsize=16)
def _busy(grid: DelayGrid, process_ms: Distribution | None) -> Floats:
    """Return the void of a follower that does not respond, because it is still processing."""
    if process_ms is None:
        return np.zeros((grid.cells + 1, 1))
    return _void(grid, _delay(grid, process_ms), is_ordered=True) + _overhang(grid, process_ms)


def _delay(grid: DelayGrid, time_ms: Distribution, factor: int = 1, plus_ms: float = 0) -> Floats:
    """Return the delay of `factor` times a distribution, plus a constant.

    Each value is divided between its two nearest cells, so that even a small jitter counts. The
    median is moved onto a cell, so that a constant has no jitter.
    """
    own_middle_ms = factor * median_ms(time_ms)
    edges = np.arange(2 * grid.cells + 2.0) - round((own_middle_ms + plus_ms) / grid.cell_ms)
    cells = np.union1d(edges, _NEAR_MEDIAN.clip(edges[0], edges[-1]))
    above = _fractions_above(time_ms, (own_middle_ms + cells * grid.cell_ms) / factor)
    mean_above = np.add.reduceat(_trapezoids(cells, above), np.searchsorted(cells, edges[:-1]))
    return np.maximum(-np.diff(mean_above, prepend=1, append=0), 0)


def _added(first: Floats, second: Floats) -> Floats:
    """Return the delay of two steps in a row."""
    total = np.convolve(first, second)
    last = first.size - 1
    return np.append(total[:last], total[last:].sum())


def _void(grid: DelayGrid, delay: Floats, is_ordered: bool) -> Floats:
    # `ages` has a column for each phase, with the age of each heartbeat when the void begins. A
    # heartbeat with a negative age has not been sent yet.
    ages = np.arange(grid.cells - 1, -grid.cells - 1, -1).reshape(-1, grid.phases)
    at_least = sums_from(delay)
    arrives_after = np.concatenate([np.full(grid.cells - 1, at_least[0]), at_least])
    lengths = np.arange(grid.cells + 1)[:, None, None]
    after_begin = arrives_after[grid.cells + ages]
    after_end = arrives_after[grid.cells + ages + lengths]
    if not is_ordered:  # Each heartbeat must be early, lost or late.
        return np.asarray((np.maximum(1 - after_begin, 0) + after_end).prod(axis=1))
    # The first heartbeat that has not arrived yet holds up all later ones.
    are_earlier_gone = np.cumprod(np.vstack([np.ones(grid.phases), 1 - after_begin[:-1]]), axis=0)
    return np.asarray((are_earlier_gone * after_end).sum(axis=1))


def _overhang(grid: DelayGrid, time_ms: Distribution) -> Floats:
    """Return the void that an ordered link owes to heartbeats that are older than the grid."""
    near_ms = grid.cell_ms * np.arange(grid.cells, 2 * grid.cells + 1)
    times_ms = np.append(near_ms, np.geomspace(near_ms[-1], MS_MAX, _FAR_STEPS))
    excess_ms = sums_from(_trapezoids(times_ms, _fractions_above(time_ms, times_ms)))
    return excess_ms[: grid.cells + 1, None] / grid.heartbeat_ms


def _backoff_silences(grid: DelayGrid, stream: Stream, loss: float) -> Floats:
    """Return how many silences of each length begin in a cell, as retransmissions fail in turn."""
    silences = np.zeros(2 * grid.cells + 2)
    wait_ms = _RETRANSMIT_MIN_MS + stream.round_trip_ns / NS_PER_MS
    # The heartbeats within the first wait must be lost, too. Without any, a probe comes first.
    losses = 2 + wait_ms // grid.heartbeat_ms
    elapsed_ms = wait_ms
    if wait_ms < grid.heartbeat_ms:
        losses += 1 + 2 * wait_ms // grid.heartbeat_ms
        elapsed_ms *= 2
    while elapsed_ms < silences.size * grid.cell_ms:
        wait_ms *= 2
        elapsed_ms += wait_ms
        cell = min(round((grid.heartbeat_ms + elapsed_ms) / grid.cell_ms), silences.size - 1)
        silences[cell] += loss**losses * (1 - loss) / grid.phases
        losses += 1
    return silences


def _thin_silences(grid: DelayGrid, stream: Stream, loss: float, wait: Floats) -> Floats:
    """Like `_backoff_silences`, for a thin connection whose timer has this first `wait`."""
    lengths_ns, per_ns = sampled_silences(stream, loss)
    cell_ns = grid.cell_ms * NS_PER_MS
    # Each silence is divided between its two nearest cells, as it may barely exceed a timeout.
    shorter, excess = np.divmod(np.minimum(lengths_ns / cell_ns, wait.size - 1), 1)
    cells = np.minimum([shorter, shorter + 1], wait.size - 1).astype(int)
    shares = np.array([1 - excess, excess])
    silences = np.bincount(cells.ravel(), (shares * per_ns * cell_ns).ravel(), wait.size)
    # The first wait includes a round trip, which can be a spike. It follows a heartbeat interval.
    slow_waits = -np.diff(np.minimum(sums_from(wait), _SLOW_TRIPS), append=0)
    slow_waits[-grid.phases - 1] += slow_waits[-grid.phases :].sum()
    waits_per_cell = _SECOND_LOSSES * loss**2 / grid.phases
    silences[grid.phases :] += waits_per_cell * slow_waits[: -grid.phases]
    # The delay has the silences after a single loss, which the timer or the next heartbeat ends.
    first_wait_ms = _RETRANSMIT_MIN_MS + stream.round_trip_ns / NS_PER_MS
    repair_cells = min(math.ceil(_SINGLE_WAITS * first_wait_ms / grid.cell_ms), grid.phases)
    silences[: grid.phases + repair_cells + 1] = 0
    return np.asarray(silences, dtype=float)


def sums_from(values: Floats) -> Floats:
    """Return the sum of the values from each index on."""
    return np.cumsum(values[::-1])[::-1]


def _trapezoids(x: Floats, y: Floats) -> Floats:
    return np.diff(x) * (y[1:] + y[:-1]) / 2


def _fractions_above(distribution: Distribution, times_ms: Floats) -> Floats:
    """Apply `fraction_above` to many times. Samples would be far too slow one by one."""
    own_ms = times_ms - distribution.plus_ms
    if distribution.kind == "mixture":
        parts = zip(distribution.parameters, distribution.components, strict=True)
        fractions = [weight * _fractions_above(part, own_ms) for weight, part in parts]
        return np.asarray(np.sum(fractions, axis=0))
    if distribution.kind == "samples":
        values_ms = np.sort(distribution.values_ms)
        return 1 - np.searchsorted(values_ms, own_ms, side="right") / values_ms.size
    if distribution.kind in ("constant", "uniform"):
        low_ms, high_ms = distribution.parameters[0], distribution.parameters[-1]
        return np.clip((high_ms - own_ms) / max(high_ms - low_ms, 1e-9), 0, 1)
    return np.array([fraction_above(distribution, ms) for ms in times_ms.tolist()])
