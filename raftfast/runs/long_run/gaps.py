"""Computes how often loss and delays leave a *gap* between heartbeats that may depose the leader.

Links are independent, so the void (voids.py) of several links is the product of their own voids.
Its decrease from one length to the next is the rate of the gaps that are longer. Each rate becomes
one more kind of stall: enough followers get no requests, the leader gets too few responses, or one
of the leader's own steps is slow.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise

import numpy as np
from msgspec.structs import replace

from raftfast._util.limits import NS_PER_MS, ns
from raftfast._util.type_aliases import Floats
from raftfast._util.units import DAY_MS, MONTH_DAYS
from raftfast.core import constants as c
from raftfast.core.config import EngineConfig
from raftfast.runs.engine_config import engine_config, follower_range_ns
from raftfast.runs.margins import is_margin_sampled, shortest_used_ms
from raftfast.runs.timeout_samples import follower_timeouts
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.systems.round_trips import round_trip_ms
from raftfast.scenarios.values.distributions import Distribution
from .player import Episodes
from .silences import Stream
from .stalls import StallRate
from .voids import DelayGrid, Direction, Transport, Voids, link_voids, slow_steps

REQUESTS, RESPONSES, STEP = "held requests", "held responses", "slow step"
GAP_HEARTBEATS_MAX = 2000
"""The voids take time and memory in proportion to the square of the heartbeats in a gap."""
_NEGLIGIBLE_PER_MONTH = 0.003
_LONGEST_TIMEOUTS = 2  # Longer gaps are shortened to this many of the longest timeouts.
_SAMPLED_FRACTION = 0.8  # A sample of timeouts may lack the shortest ones.
_PROTECTIVE_PRE_VOTES = (c.PRE_VOTE_BY_LEASE, c.PRE_VOTE_HEARTBEAT_DEAD)


@dataclass(frozen=True, eq=False)
class GapRate(StallRate):
    """The gaps of one kind, while the server `who` leads.

    Attributes:
        lengths_ms: The possible lengths, which are whole cells.
        rates_per_day: The rate of the gaps that have at least each length.
        voids: The void of each of the leader's links at each length, beginning with the link to
            the next server.
        links: The number of links that fall silent together.
    """

    lengths_ms: Floats = field(kw_only=True)
    rates_per_day: Floats = field(kw_only=True)
    voids: Floats = field(kw_only=True)
    links: int = field(kw_only=True)

    __hash__ = object.__hash__
    __eq__ = object.__eq__

    def lengths_at(self, rates_per_day: Floats) -> Floats:
        frequent_enough = np.searchsorted(-self.rates_per_day, -rates_per_day)
        return self.lengths_ms[np.maximum(frequent_enough - 1, 0)]

    def placed(self, rows: Episodes, heartbeat_ms: float, rng: np.random.Generator) -> Episodes:
        """Choose the links of these episodes, or the step that is slow."""
        if self.do == STEP:
            rows[:, c.EPISODE_EXTRAS] = rng.integers(len(self.voids) + 1, size=len(rows))
            return rows
        lengths_ms = (rows[:, c.EPISODE_LENGTH] - 1) / NS_PER_MS
        places = np.searchsorted(self.lengths_ms, lengths_ms)
        rows[:, c.EPISODE_LINKS] = self.links
        rows[:, c.EPISODE_FIRST_LINK] = self._first_links(places, rng)
        if self.do == REQUESTS:
            # The last link to fall silent begins the gap. The others may have timed out by then.
            void = np.minimum.accumulate(np.median(self.voids, axis=0))
            for link in range(1, min(self.links, c.LEADS_MAX)):
                own = np.searchsorted(-void, -void[places] * rng.random(len(rows))) - 1
                leads = (self.lengths_ms[own.clip(places)] - lengths_ms) // heartbeat_ms
                packed = leads.clip(0, c.LEAD_MAX).astype(np.int64) << c.LEAD_BITS * link
                rows[:, c.EPISODE_EXTRAS] |= packed
        return rows

    def _first_links(self, places: Episodes, rng: np.random.Generator) -> Episodes:
        """Draw where each run of silent links begins, in proportion to its probability."""
        if (self.voids == self.voids[0]).all():
            return rng.integers(len(self.voids), size=places.size)
        together = np.prod([np.roll(self.voids, -link, axis=0) for link in range(self.links)], 0)
        # A void that does not shrink, as on a cut link, begins no gap.
        by_length = together - together[:, -1:] * _is_cut(together)
        # The longest possible gaps end where the voids do, so they take the links of shorter ones.
        last_place = max(int(np.count_nonzero(by_length.sum(axis=0) > 0)) - 1, 0)
        chances = np.cumsum(by_length[:, np.minimum(places, last_place)], axis=0)
        return np.asarray((chances[:-1] < rng.random(places.size) * chances[-1]).sum(axis=0))


def _is_cut(voids: Floats) -> Floats:
    return np.isclose(voids[:, -1:], 1).astype(float)


def longest_gap_ms(cluster: Scenario, config: EngineConfig) -> float:
    """Return the length from which every gap has the same effect."""
    times_ms = [follower_range_ns(config, server)[1] / NS_PER_MS for server in range(config.nodes)]
    if cluster.timeouts.formula or cluster.timeouts.code:  # These may leave the range.
        times_ms.append(2 * follower_timeouts(cluster).median_ms)
    if cluster.quorum_window_ms < math.inf:
        times_ms.append(cluster.quorum_window_ms)
    return _LONGEST_TIMEOUTS * (max(times_ms) + cluster.timeouts.heartbeat_ms)


def find_gaps(cluster: Scenario, calm: Scenario) -> list[GapRate]:
    """Return a cluster's gaps that are long enough to matter to its `calm` copy, and not rare."""
    config = engine_config(cluster)
    heartbeat_ms = config.heartbeat_ns / NS_PER_MS
    longest_ms = min(longest_gap_ms(calm, config), GAP_HEARTBEATS_MAX * heartbeat_ms)
    grid = DelayGrid.up_to(longest_ms, heartbeat_ms)
    transport = _transport(cluster, config)
    timeout_ms = shortest_used_ms(calm) - config.tick_ns / NS_PER_MS
    if is_margin_sampled(calm):
        timeout_ms *= _SAMPLED_FRACTION
    links_by_leader = _links_by_leader(cluster)
    gaps: list[GapRate] = []
    for leader, links in links_by_leader.items():
        voids = [link_voids(grid, transport, out, back) for out, back in links]
        gaps += _link_gaps(grid, config, voids, leader, timeout_ms, cluster.quorum_window_ms)
    if transport.process_ms is not None:
        # For each heartbeat, the leader handles its timer and all responses.
        per_ms = slow_steps(grid, transport.process_ms, config.nodes) / heartbeat_ms
        harmless_ms = min(timeout_ms, cluster.quorum_window_ms) - heartbeat_ms
        no_voids = np.zeros((config.nodes - 1, grid.cells))
        gaps += _rates(STEP, c.CURRENT_LEADER, grid, per_ms, harmless_ms, no_voids, links=0)
    return gaps


def _transport(cluster: Scenario, config: EngineConfig) -> Transport:
    stream = None
    if config.tcp:
        has_entries = config.writes.interval != c.NONE
        trip_ns = ns(round_trip_ms(cluster))
        stream = Stream(has_entries, config.connection_timeout_ns, config.heartbeat_ns, trip_ns)
    process_ms = None if cluster.node.process_ms.is_nothing else cluster.node.process_ms
    return Transport(bool(config.ordered), stream, bool(config.thin_streams), process_ms)


def _links_by_leader(cluster: Scenario) -> dict[int, list[tuple[Direction, Direction]]]:
    """Return both directions of each leader's links. CURRENT_LEADER stands for equal leaders."""
    network, nodes = cluster.network, cluster.cluster.nodes
    latencies_ms: dict[tuple[int, int], Distribution] = {}
    losses: dict[tuple[int, int], float] = {}
    for link in network.links_with_matrix():
        if link.latency_ms is not None:
            latencies_ms |= dict.fromkeys(link.pairs(), link.latency_ms)
        if link.loss is not None:
            losses |= dict.fromkeys(link.pairs(), link.loss)

    def direction(sender: int, to: int) -> Direction:
        latency_ms = latencies_ms.get((sender, to), network.latency_ms)
        if latency_ms is None:
            assert network.matrix is not None
            latency_ms = Distribution("constant", (network.matrix[sender][to],))
        plus_ms = latency_ms.plus_ms + network.constant_overhead_ms
        loss = losses.get((sender, to), network.loss)
        return Direction(replace(latency_ms, plus_ms=plus_ms), loss)

    def links(leader: int) -> list[tuple[Direction, Direction]]:
        followers = [(leader + step) % nodes for step in range(1, nodes)]
        return [(direction(leader, other), direction(other, leader)) for other in followers]

    if not network.link and network.matrix is None:
        return {c.CURRENT_LEADER: links(0)}
    return {leader: links(leader) for leader in cluster.cluster.possible_leaders}


def _link_gaps(
    grid: DelayGrid,
    config: EngineConfig,
    voids: Sequence[Voids],
    leader: int,
    timeout_ms: float,
    window_ms: float,
) -> Iterator[GapRate]:
    """`window_ms` is how long a leader stays without hearing from a quorum."""
    requests = [void.requests for void in voids]
    responses = [void.responses for void in voids]
    to_campaign = _links_to_campaign(config)
    running_voters = int(np.count_nonzero(np.logical_and(config.voting.voters, config.up)))
    to_step_down = min(max(running_voters - config.voting.quorum + 1, 1), len(voids))

    request_rates = -np.diff(_of_any(requests, to_campaign).mean(axis=1)) / grid.cell_ms
    response_rates = _failed_checks(grid, _of_any(responses, to_step_down), window_ms)
    if to_campaign == to_step_down:  # Held requests also show what their missing responses do.
        response_rates -= _failed_checks(grid, _of_any(requests, to_step_down), window_ms)
        timeout_ms = min(timeout_ms, window_ms)
    yield from _rates(
        REQUESTS, leader, grid, request_rates, timeout_ms, _by_link(requests), to_campaign
    )
    yield from _rates(
        RESPONSES, leader, grid, response_rates, window_ms, _by_link(responses), to_step_down
    )


def _links_to_campaign(config: EngineConfig) -> int:
    """One follower can depose a leader. If the voters protect the leader, it takes a quorum."""
    voting = config.voting
    is_protected = voting.pre_vote in _PROTECTIVE_PRE_VOTES or (voting.sticky and voting.pre_vote)
    return min(voting.quorum, config.nodes - 1) if is_protected else 1


def _of_any(voids: Sequence[Floats], links: int) -> Floats:
    """Return the sum, over all sets of this many links, of the product of their voids."""
    if all(void is voids[0] for void in voids):
        return float(math.comb(len(voids), links)) * voids[0] ** links
    sums = [np.ones_like(voids[0])] + [np.zeros_like(voids[0])] * links
    for void in voids:
        sums[1:] = [same + void * fewer for fewer, same in pairwise(sums)]
    return sums[-1]


def _failed_checks(grid: DelayGrid, void: Floats, window_ms: float) -> Floats:
    """Return the rates of gaps as a leader sees them that checks its window before each heartbeat.

    Only the number of failed checks in a row matters. A forced gap has n of them if it exceeds the
    window by n heartbeats, whatever the phase of the real gap.
    """
    per_ms = np.zeros(grid.cells)
    window = round(min(window_ms / grid.cell_ms, grid.cells))
    cells = np.arange(window, grid.cells, grid.phases)
    failures = void[cells, cells % grid.phases]
    per_ms[cells[1:] - 1] = -np.diff(failures) / grid.heartbeat_ms
    return np.maximum.accumulate(per_ms[::-1])[::-1]


def _by_link(voids: Sequence[Floats]) -> Floats:
    return np.array([void[1:].mean(axis=1) for void in voids])


def _rates(
    do: str,
    leader: int,
    grid: DelayGrid,
    per_ms: Floats,
    harmless_ms: float,
    voids: Floats,
    links: int,
) -> Iterator[GapRate]:
    """Yield the gaps from `harmless_ms` on, unless even these are negligible."""
    lengths_ms = grid.cell_ms * np.arange(1, grid.cells + 1)
    may_harm = lengths_ms >= harmless_ms
    lengths_ms = lengths_ms[may_harm]
    rates_per_day = DAY_MS * np.minimum.accumulate(np.maximum(per_ms, 0)[may_harm])
    if MONTH_DAYS * rates_per_day.max(initial=0) > _NEGLIGIBLE_PER_MONTH:
        yield GapRate(
            do,
            partial(_longer_per_day, lengths_ms, rates_per_day),
            leader,
            lengths_ms=lengths_ms,
            rates_per_day=rates_per_day,
            voids=voids[:, may_harm],
            links=links,
        )


def _longer_per_day(lengths_ms: Floats, rates_per_day: Floats, ms: float) -> float:
    return float(rates_per_day[lengths_ms > ms].max(initial=0))
