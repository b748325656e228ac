"""Counts the needless elections from lost messages, latency spikes and slow processing.

These causes matter only if they leave a gap between heartbeats, and gaps.py knows how often they
do. The gaps are forced among the stalls of the cluster's calm copy, which has no gaps of its own.
Where the assumptions of that method fail, a plain run with the real loss and delays answers.
"""

from collections.abc import Sequence
from functools import cached_property

from raftfast._util.units import DAY_MS
from raftfast.core import constants as c
from raftfast.runs.engine_config import engine_config
from raftfast.runs.margins import is_margin_sampled, shortest_used_ms
from raftfast.scenarios.diagnostics.running_cluster import has_uneven_loss
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import EVENTS
from raftfast.scenarios.values.distributions import (
    Distribution,
    fraction_above,
    is_unbounded,
    median_ms,
)
from .calm import calm_keys, quick_write_keys
from .crashes import plain_events
from .gaps import GAP_HEARTBEATS_MAX, GapRate, find_gaps, longest_gap_ms
from .hazards import LOSS, SPIKES, all_latencies, highest_loss, network_may_depose
from .plain_run import ElectionTally, PlainRun, not_measured
from .player import Player
from .precision import DEFAULT, EXACT, Precision
from .rate import MonthlyRate
from .stalls import MONTH_MS, StallRate, distribution_stall_rate, steady
from .trials import LongTrials

_UNCERTAINTY = 1.5
"""The interval of the gaps' elections extends by this factor, for the errors of the calm copy."""
_LOAD_MAX = 0.5  # Beyond this fraction of the leader's time, its steps wait for each other.
_SHORTEST_FRACTION = 0.001  # This fraction of the messages stands for the fastest ones.
_CROWDED_FRACTION = 0.1  # If gaps and their recoveries fill this much of the time, they overlap.
_HEAVY_LOSS = 0.2  # From this loss on, the elections lose their own messages, too.
_TRIALS = 4  # A cluster keeps its timeouts and the phases of its ticks, so several share a run.
_UNEVEN_TRIALS = 8  # With uneven loss, a trial's first leader decides its rate.
_HARMFUL_FACTOR = 1.1


class NetworkHazards:
    """The loss and the delays of one cluster.

    Attributes:
        gaps: The gaps to force on the calm copy. There are none if they are negligible, or if only
            a plain run can count the elections.
        needs_run: Whether the gaps' formula does not apply.
    """

    def __init__(
        self, cluster: Scenario, crashes_per_month: float, precision: Precision = DEFAULT
    ) -> None:
        self._check_size_max = precision.check_size_max
        self._cluster = cluster
        self._crashes = crashes_per_month
        self.gaps: list[GapRate] = []
        self.needs_run = False
        self._may_mislead = False
        self._has_heavy_loss = False
        if not (precision.counts_network and network_may_depose(cluster)):
            return
        self._calm = _calm_copy(cluster)
        longest_ms = longest_gap_ms(self._calm, engine_config(self._calm))
        self.needs_run = _is_beyond_formula(cluster, longest_ms)
        gaps = [] if self.needs_run else find_gaps(cluster, self._calm)
        if gaps and _has_wide_latency(cluster):
            self.needs_run = True  # The formula then gives only an upper bound.
            return
        self.gaps = gaps
        most_per_day = max((gap.per_day(0) for gap in gaps), default=0)
        is_crowded = most_per_day * longest_ms / DAY_MS > _CROWDED_FRACTION
        # A strategy that observes its heartbeats may choose other timeouts in the calm copy.
        may_adapt = is_margin_sampled(cluster)
        # The formula does not add a slow step of the leader to the delay of its messages.
        has_both_tails = bool(gaps) and _has_both_tails(cluster)
        self._has_heavy_loss = bool(gaps) and _heaviest_loss(cluster) >= _HEAVY_LOSS
        self._may_mislead = is_crowded or may_adapt or has_both_tails or self._has_heavy_loss

    @property
    def is_harmless(self) -> bool:
        """Whether the trials of the cluster itself can count all its elections."""
        return not (self.gaps or self.needs_run)

    def trials(
        self,
        stalls: Sequence[StallRate],
        precision: Precision,
        player: Player | None = None,
        jobs: int = 1,
    ) -> LongTrials:
        """Return the trials for the cluster's rate. `player` belongs to the cluster itself."""
        if self.gaps:
            with_gaps = [*stalls, *self.gaps]
            return LongTrials(self._calm, with_gaps, self._crashes, precision.for_gaps(), jobs=jobs)
        if self.needs_run:
            precision = precision._replace(counts_rests=False)
        return LongTrials(self._cluster, stalls, self._crashes, precision, player, jobs)

    def rate(self, estimate: MonthlyRate, size: int) -> MonthlyRate:
        """Return the rate of `trials` with the method's uncertainty, or with a plain run's count.

        Raises UnmeasurableError if that run is needed, but too short.
        """
        estimated = estimate.from_network
        tally = self.tally(size)
        if tally is not None:
            low, high = tally.interval
            is_more_precise = high < _UNCERTAINTY * tally.per_month
            is_preferred = self.needs_run or self._has_heavy_loss or is_more_precise
            if is_preferred or not low <= estimated <= high:
                return estimate.with_network(tally.per_month, low, high)
        if not self.gaps:
            return estimate
        return estimate._replace(
            low=max(estimate.low - estimated * (1 - 1 / _UNCERTAINTY), estimate.low / _UNCERTAINTY),
            high=min(estimate.high + estimated * (_UNCERTAINTY - 1), estimate.high * _UNCERTAINTY),
        )

    def tally(self, size: int) -> ElectionTally | None:
        """Return the plain run, unless there is none or it is too short to correct the estimate."""
        if not (self.needs_run or self._may_mislead):
            return None
        months = self._run.affordable_months
        if not self.needs_run:
            months *= min(size, self._check_size_max) / EXACT
        trials = _UNEVEN_TRIALS if has_uneven_loss(self._cluster) else _TRIALS
        tally = self._run.tally(months, size, trials)
        if tally.is_conclusive:
            return tally
        if self.needs_run:
            raise not_measured(self._cluster, "such long delays would take too long to simulate")
        return None

    @cached_property
    def _run(self) -> PlainRun:
        quick = self._cluster.replace(**quick_write_keys(self._cluster), **{EVENTS: []})
        return PlainRun(steady(quick, plain_events(quick, self._crashes), MONTH_MS))


def gap_fractions(cluster: Scenario) -> dict[str, float]:
    """Return the fraction of the gaps that would remain with only LOSS, and with only SPIKES."""
    if not highest_loss(cluster):
        return {LOSS: 0.0, SPIKES: 1.0}
    calm = _calm_copy(cluster)
    total = _gaps_per_day(cluster, calm)
    if not total:
        return {LOSS: 1.0, SPIKES: 0.0}
    only_loss = cluster.replace(**calm_keys(cluster, keeps_loss=True))
    only_spikes = cluster.replace(**calm_keys(cluster, keeps_delays=True))
    return {
        LOSS: _gaps_per_day(only_loss, calm) / total,
        SPIKES: _gaps_per_day(only_spikes, calm) / total,
    }


def _gaps_per_day(cluster: Scenario, calm: Scenario) -> float:
    # The shortest gaps are the most frequent, but seldom do harm.
    return sum(gap.per_day(_HARMFUL_FACTOR * gap.lengths_ms[0]) for gap in find_gaps(cluster, calm))


def _calm_copy(cluster: Scenario) -> Scenario:
    """Only an ordered link can be held up for an exact time."""
    return cluster.replace(**calm_keys(cluster), **{"network.ordered": True})


def _is_beyond_formula(cluster: Scenario, longest_gap_ms: float) -> bool:
    heartbeat_ms = cluster.timeouts.heartbeat_ms
    if longest_gap_ms > 2 * GAP_HEARTBEATS_MAX * heartbeat_ms:
        return True
    process_ms = cluster.node.process_ms
    if cluster.cluster.nodes * _mean_ms(process_ms) > _LOAD_MAX * heartbeat_ms:
        return True
    timeout_ms = shortest_used_ms(cluster)
    return any(median_ms(latency) > timeout_ms for latency in set(all_latencies(cluster)))


def _heaviest_loss(cluster: Scenario) -> float:
    """Return the highest loss of a link that is not cut."""
    losses = [cluster.network.loss, *(link.loss or 0.0 for link in cluster.network.link)]
    return max((loss for loss in losses if loss < 1), default=0.0)


def _has_both_tails(cluster: Scenario) -> bool:
    return is_unbounded(cluster.node.process_ms) and any(map(is_unbounded, all_latencies(cluster)))


def _has_wide_latency(cluster: Scenario) -> bool:
    """Return whether the usual message takes over a heartbeat interval more than the fastest."""
    for latency in set(all_latencies(cluster)):
        early_ms = median_ms(latency) - cluster.timeouts.heartbeat_ms
        if early_ms > 0 and 1 - fraction_above(latency, early_ms) > _SHORTEST_FRACTION:
            return True
    return False


def _mean_ms(time_ms: Distribution) -> float:
    """Return the mean of the times, apart from those that are longer than any timeout."""
    return distribution_stall_rate("pause", 1.0, time_ms).total_below(c.HANG_NS / c.MILLISECOND_NS)
