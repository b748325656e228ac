"""Finds the timeouts that *outlast* a stall of the leader, so that it need not be simulated.

The pilot leaves out only the stalls that no possible timeout would notice. In systems such as etcd,
a follower keeps its timeout until the next election, and most of the kept timeouts are far longer.
"""

import math
from bisect import bisect_left

import numpy as np

from raftfast._util.limits import ns
from raftfast.core import constants as c
from raftfast.core.config import EngineConfig
from raftfast.runs.engine_config import SLOW_WRITE_HEARTBEATS
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.distributions import Distribution, fraction_above
from .hazards import all_latencies, highest_loss
from .memory import may_learn
from .player import Episodes

_NEGLIGIBLE = 1e-7
"""A delay or a series of losses may be this likely to prolong the silence beyond its bound."""
_HEARTBEATS_MAX = 20  # Hardly any timeout would outlast a longer delay.
_STEPS_PER_HEARTBEAT = 64


def extra_silence_ns(cluster: Scenario, config: EngineConfig) -> int | None:
    """Return by how much the silence of a stalled leader may exceed its stall.

    The result is None if the followers' current timeouts do not decide whether a stall does harm.
    """
    if not _depends_only_on_timeouts(cluster, config):
        return None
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


def mark_outlasting(planned: Episodes, extra_ns: int) -> None:
    """Give each stall that merely silences the leader the timeout that outlasts it."""
    kinds, lengths_ns = planned[:, c.EPISODE_KIND], planned[:, c.EPISODE_LENGTH]
    # A longer write makes the cluster unavailable, for a time that only its simulation shows.
    is_brief_write = (kinds == c.SLOW_WRITE) & (lengths_ns < c.HANG_NS)
    is_silent = (kinds == c.FAULT_PAUSE) | is_brief_write
    is_silent &= planned[:, c.EPISODE_WHO] == c.CURRENT_LEADER
    planned[:, c.EPISODE_OUTLASTING] = np.where(is_silent, lengths_ns + extra_ns, 0)


def _depends_only_on_timeouts(cluster: Scenario, config: EngineConfig) -> bool:
    timers = config.timers
    if not timers.restart_on & c.ON_CONTACT or timers.redraw_on & c.ON_CONTACT:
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
