"""Looks for the needless elections that rare latency spikes cause.

A long run simulates only the few thousand heartbeats around its faults, so it misses such spikes.
This search simulates a healthy cluster without leaving out any time, until its budget is used up.
"""

from __future__ import annotations

import math

from msgspec import Struct
from msgspec.structs import replace

from ... import engine
from ..._util.limits import NS_PER_MS
from ...core import constants as c
from ...scenarios.distributions import fraction_above, median_ms
from ...scenarios.problems import margin_ms
from ...scenarios.round_trips import round_trip_ms
from ...scenarios.scenario import Scenario
from ...scenarios.simulated import Simulated
from ...statistics.counts import poisson_tail
from ..engine_config import engine_config
from ..worker import Worker
from .stalls import MONTH_MS, steady

_EVENTS = 4.5e6
"""The budget, which takes the compiled engine about a second."""
_SPENT_MIN = 0.95  # The rest of the budget is not worth another cluster.
_SKIPPED_PER_EVENT = 128
"""This many events in skipped heartbeats cost about as much as one simulated event."""
_CALL_EVENTS = 20
"""An event that calls a strategy in Python costs about as much as this many other events."""
_FIRST_HEARTBEATS = 2000
_GROWTH = 4
_CLUSTERS = 8
"""A cluster keeps its timeouts and the phases of its ticks, so several share the budget."""
_MONTHS = 3.0
"""The rule of three: if this many months have no election, the rate is below one a month."""
_ELECTIONS_MAX = 30  # More would hardly improve the estimate.
_ALPHA = 0.02


class SpikeRun(Struct, frozen=True):
    """The needless elections in a run without faults, and its length."""

    elections: int
    months: float

    def exceeds(self, per_month: float) -> bool:
        """Return whether the run shows that the rate of elections is above a limit."""
        return self.elections > 0 and poisson_tail(self.elections, per_month * self.months) < _ALPHA

    @property
    def is_conclusive(self) -> bool:
        """Whether the run rules out one election a month."""
        return self.elections == 0 and self.months >= _MONTHS


def has_spikes(cluster: Simulated) -> bool:
    """Return whether a heartbeat is late by half of the cluster's margin at least once a month."""
    network = cluster.network
    delays = [network.latency_ms, cluster.node.process_ms]
    delays += [link.latency_ms for link in network.link]
    heartbeats = cluster.cluster.nodes * MONTH_MS / cluster.timeouts.heartbeat_ms
    spare_ms = max(0.0, margin_ms(cluster) - round_trip_ms(cluster))
    for delay in filter(None, delays):
        late_ms = median_ms(delay) + spare_ms / 2
        if heartbeats * fraction_above(delay, late_ms) >= 1:
            return True
    return False


def search_spikes(cluster: Scenario, fraction: float) -> SpikeRun:
    """Run a cluster for a fraction of the budget. Raises RunError at a limit of the simulator."""
    # The budget counts simulated events, so the length must not depend on RAFTFAST_EVERY_EVENT.
    config = replace(engine_config(steady(cluster, [], MONTH_MS)), every_event=False)
    is_calling = config.strategy.has_rules or config.timers.redraw_on & c.ON_CONTACT
    budget = fraction * _EVENTS
    if cluster.timeouts.code is not None and is_calling:
        budget /= _CALL_EVENTS
    month_ns = MONTH_MS * NS_PER_MS
    duration_ns = _FIRST_HEARTBEATS * config.heartbeat_ns
    run = SpikeRun(0, 0.0)
    spent = 0.0
    trial = 0
    while spent < _SPENT_MIN * budget and run.months < _MONTHS and run.elections < _ELECTIONS_MAX:
        duration_ns = min(duration_ns, math.ceil(_MONTHS / _CLUSTERS * month_ns))
        shortened = replace(config, duration_ns=duration_ns, limit_ns=duration_ns)
        worker = Worker(shortened, engine.name())
        columns, events = worker.run(cluster.seed, trial, 1)
        skipped = worker.ensemble.heartbeat_skipping.events
        cost = events - skipped + skipped / _SKIPPED_PER_EVENT
        elections = int(columns[c.COLUMN_LEADER_CHANGES, 0])
        run = SpikeRun(run.elections + elections, run.months + duration_ns / month_ns)
        spent += cost
        trial += 1
        affordable = min(budget / _CLUSTERS, budget - spent)
        duration_ns = round(duration_ns * min(_GROWTH, affordable / max(cost, 1)))
    return run
