"""Simulates the crashes and pauses that were measured with real systems."""

from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

import raftfast

Floats = NDArray[np.float64]

LOOPBACK = {"cluster.nodes": 3, "network.latency_ms": 0.1}
"""The clusters that were measured: three members on one machine."""

# The last versions without pre-vote, by the system's name.
_OLDER = {"consul": (1, 19), "nomad": (1, 8), "vault": (1, 17), "etcd": (3, 4)}
_PRESETS = {"rabbitmq": "rabbitmq-ra", "etcd": "etcd-3.5"}


def preset_for(system: str, version: str) -> str:
    """Return the preset for a version of a system, such as consul-1.19 for Consul 1.7.3."""
    last = _OLDER.get(system, (0, 0))
    if tuple(int(part) for part in version.lstrip("v").split(".")[:2]) <= last:
        return f"{system}-{last[0]}.{last[1]}"
    return _PRESETS.get(system, system)


def after_crashes(preset: str, trials: int = 20_000, **changes: Any) -> Floats:
    """Return simulated times in ms from the crash of a leader until the next one."""
    scenario = raftfast.Scenario.preset(preset).replace(**{**LOOPBACK, **changes})
    return raftfast.run(scenario, trials=trials).samples["election_ms"]


def after_pauses(
    preset: str, lengths_s: Sequence[float], trials: int = 2000, **changes: Any
) -> tuple[float, Floats]:
    """Simulate pauses of a leader of these lengths, each as often as the others.

    Returns the share that cost the leadership, and for those the times in ms from the start of a
    pause until the next leader.
    """
    cluster = raftfast.Scenario.preset(preset).replace(**{**LOOPBACK, **changes})
    longest_ms = cluster.timeouts.election_ms[1]
    times = []
    for length_s in lengths_s:
        pause = {
            "do": "pause",
            "who": "leader",
            "for_ms": 1000 * length_s,
            "at_ms": [2 * longest_ms, 3 * longest_ms],
        }
        scenario = cluster.replace(
            **{
                "scenario.kind": "steady",
                "scenario.event": [pause],
                "stop.duration_ms": 10 * longest_ms + 1000 * length_s,
            }
        )
        samples = raftfast.run(scenario, trials=trials).samples
        times.append(samples["unavailable_ms"][samples["leader_changes"] > 0])
    after = np.concatenate(times)
    return after.size / (trials * len(lengths_s)), after
