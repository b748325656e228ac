"""Recognises the long runs that releases before 0.16.0 could get wrong."""

from __future__ import annotations

from collections.abc import Sequence

from raftfast.runs.engine_config import engine_config
from raftfast.runs.margins import margin_ms
from raftfast.scenarios.diagnostics.running_cluster import has_memory
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.systems.round_trips import round_trip_ms
from .memory import keeps_timeouts, may_learn
from .pilot import HARMLESS_FRACTION
from .precision import Precision
from .schedule import Schedule, ScreenedStall, months_min
from .stability import NEEDLESS_MAX
from .stalls import StallRate, has_slow_writes, write_stall_rate

_STALLS_PER_MONTH_MAX = 3000
"""With more stalls, all trials together could be too short to show one election a month."""


def were_too_young(
    cluster: Simulated, rates: Sequence[StallRate], crashes: float, needless_per_month: float
) -> bool:
    """Return whether the start of the simulated clusters may have distorted an earlier result."""
    if has_memory(cluster):  # The first crash was timed.
        return True
    harmless_ms = HARMLESS_FRACTION * max(margin_ms(cluster) - round_trip_ms(cluster), 0.0)
    if has_slow_writes(cluster):
        rates = [*rates, write_stall_rate(cluster, harmless_ms / 2)]
    stalls = [ScreenedStall(rate, harmless_ms) for rate in rates]
    if not any(stall.simulated_per_day for stall in stalls):
        return False
    config = engine_config(cluster)
    heartbeat_ms = cluster.timeouts.heartbeat_ms
    schedule = Schedule(stalls, heartbeat_ms, cluster.seed, Precision(), may_learn(config))
    if keeps_timeouts(config):
        return schedule.affordable_months(crashes) < months_min(crashes)
    return needless_per_month <= NEEDLESS_MAX and schedule.stalls_per_month > _STALLS_PER_MONTH_MAX
