"""Finds the timeouts that *outlast* a stall of the leader, so that it need not be simulated.

A follower hears nothing for the stall itself, and for a bounded *extra* time around it. If all
possible timeouts are longer, the stall is never planned. In systems such as etcd, a follower also
keeps its timeout until the next election, so the simulator can compare each stall with these.
"""

import math
from bisect import bisect_left
from typing import NamedTuple

import numpy as np

from raftfast._util.limits import NS_PER_MS, ns
from raftfast.core import constants as c
from raftfast.core.config import EngineConfig
from raftfast.runs.engine_config import SLOW_WRITE_HEARTBEATS, follower_range_ns
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.distributions import Distribution, fraction_above
from .hazards import all_latencies, highest_loss
from .memory import may_learn
from .player import Episodes
from .schedule import KINDS
from .stalls import StallRate

_SILENCING = c.FAULT_PAUSE, c.SLOW_WRITE
_NEGLIGIBLE = 1e-7
"""A delay or a series of losses may be this likely to prolong the silence beyond its bound."""
_HEARTBEATS_MAX = 20  # Hardly any timeout would outlast a longer delay.
_STEPS_PER_HEARTBEAT = 64


class Outlasting(NamedTuple):
    """What the timeouts of a cluster outlast. The default is nothing.

    Attributes:
        harmless_ms: The longest stall that every possible timeout outlasts.
        extra_ns: The extra silence if followers keep their timeouts, or else 0.
    """

    harmless_ms: float = 0.0
    extra_ns: int = 0

    @classmethod
    def of(cls, cluster: Scenario, config: EngineConfig) -> Outlasting:
        extra_ns = _depends_only_on_timeouts(cluster, config) and _extra_silence_ns(cluster)
        if not extra_ns:
            return cls()
        harmless_ms = 0.0
        if not config.strategy.kind:  # A strategy may leave the range.
            shortest_ns = min(
                follower_range_ns(config, server)[0] for server in range(config.nodes)
            )
            # The first tick may come at once.
            harmless_ms = (shortest_ns - config.tick_ns - extra_ns) / NS_PER_MS
        is_redrawn = config.timers.redraw_on & c.ON_CONTACT
        return cls(max(harmless_ms, 0.0), 0 if is_redrawn else extra_ns)

    def harmless_for(self, stall: StallRate) -> float:
        only_silences = stall.who == c.CURRENT_LEADER and KINDS[stall.do] in _SILENCING
        return self.harmless_ms if only_silences else 0.0

    def mark(self, planned: Episodes) -> None:
        """Give each stall that only silences the leader the kept timeout that outlasts it."""
        if not self.extra_ns:
            return
        is_of_leader = planned[:, c.EPISODE_WHO] == c.CURRENT_LEADER
        only_silences = is_of_leader & np.isin(planned[:, c.EPISODE_KIND], _SILENCING)
        outlasting_ns = planned[:, c.EPISODE_LENGTH] + self.extra_ns
        planned[:, c.EPISODE_OUTLASTING] = np.where(only_silences, outlasting_ns, 0)


def _extra_silence_ns(cluster: Scenario) -> int | None:
    """Return by how much the silence of a stalled leader may exceed its stall, if that is known."""
    heartbeat_ms = cluster.timeouts.heartbeat_ms
    heartbeats = 1.0
    if loss := highest_loss(cluster):
        if loss == 1 or cluster.network.transport == "tcp":
            return None
        heartbeats += math.floor(math.log(_NEGLIGIBLE, loss))
    if cluster.scenario.writes_per_s:  # A write that is too quick to count as a stall may follow.
        heartbeats += SLOW_WRITE_HEARTBEATS
    latencies = set(all_latencies(cluster))
    jitter_ms = max((_jitter_ms(latency, heartbeat_ms) for latency in latencies), default=0.0)
    if jitter_ms == math.inf:
        return None
    return ns(heartbeats * heartbeat_ms + jitter_ms) + 1


def _depends_only_on_timeouts(cluster: Scenario, config: EngineConfig) -> bool:
    timers = config.timers
    if not (timers.restart_on | timers.redraw_on) & c.ON_CONTACT:
        return False
    if timers.free_running or timers.jitter_window or timers.each_tick or may_learn(config):
        return False
    if any(cluster.timeouts.poll_ms) or cluster.node.drift_ppm:
        return False
    if not cluster.node.process_ms.is_nothing or cluster.clients.lease != "none":
        return False
    check = cluster.protocol.check_quorum
    # A stalled leader misses its ticks, so a check that counts them does not see the stall.
    return not check or (check == "periodic" and bool(config.tick_ns))


def _jitter_ms(latency: Distribution, heartbeat_ms: float) -> float:
    """Return by how much one message may be slower than another, which may be infinite."""
    if latency.kind in ("constant", "uniform"):
        return latency.parameters[-1] - latency.parameters[0]
    step_ms = heartbeat_ms / _STEPS_PER_HEARTBEAT
    steps = range(_HEARTBEATS_MAX * _STEPS_PER_HEARTBEAT)
    first_rare = bisect_left(
        steps, True, key=lambda step: fraction_above(latency, step * step_ms) <= _NEGLIGIBLE
    )
    return first_rare * step_ms if first_rare in steps else math.inf
