"""Builds a cluster's *calm* copies, in which loss and delays cannot depose the leader."""

from typing import Any

from raftfast.runs.engine_config import SLOW_WRITE_HEARTBEATS
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import LINKS
from raftfast.scenarios.values.distributions import Distribution, median_ms

_JITTER_HEARTBEATS_MAX = 1 / 4
_PROCESS_MIN_MS = 0.001  # Only a server that takes some time for its steps can have a slow one.


def calm_keys(
    cluster: Scenario, *, keeps_loss: bool = False, keeps_delays: bool = False
) -> dict[str, Any]:
    """Return the keys that remove the loss, the duplicates and the tails of all delays."""
    network, process_ms = cluster.network, cluster.node.process_ms
    links = [dict(table) for table in cluster.to_dict()["network"]["link"]] if network.link else []
    keys: dict[str, Any] = {LINKS: links} if links else {}
    if not keeps_loss:
        keys |= {"network.loss": 0.0, "network.duplicate": 0.0}
        for table, link in zip(links, network.link, strict=True):
            if link.loss and link.loss < 1:  # A link that loses everything is cut, and stays so.
                table["loss"] = 0.0
            if link.duplicate:
                table["duplicate"] = 0.0
    if keeps_delays:
        return keys
    jitter_max_ms = _JITTER_HEARTBEATS_MAX * cluster.timeouts.heartbeat_ms
    for name in ("latency_ms", "overhead_ms"):
        if _is_wide(delay := getattr(network, name), jitter_max_ms):
            keys[f"network.{name}"] = median_ms(delay)
    for table, link in zip(links, network.link, strict=True):
        if link.latency_ms is not None and _is_wide(link.latency_ms, jitter_max_ms):
            table["latency_ms"] = median_ms(link.latency_ms)
    if process_ms is not None and process_ms.kind != "constant":
        keys["node.process_ms"] = max(median_ms(process_ms), _PROCESS_MIN_MS)
    return keys


def quick_write_keys(cluster: Scenario) -> dict[str, Any]:
    """Return the keys that remove the slow writes, which would take most of a plain run's time."""
    persist_ms = cluster.node.persist_ms
    if persist_ms is None or not cluster.scenario.writes_per_s:
        return {}
    quick_ms = SLOW_WRITE_HEARTBEATS * cluster.timeouts.heartbeat_ms
    return {"node.persist_ms": min(median_ms(persist_ms), quick_ms)}


def _is_wide(delay: Distribution | None, jitter_max_ms: float) -> bool:
    """A narrow range of latencies stays, because equal delays make split votes more likely."""
    if delay is None:
        return False
    if delay.kind not in ("constant", "uniform"):
        return True
    return delay.parameters[-1] - delay.parameters[0] > jitter_max_ms
