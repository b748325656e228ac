"""Builds a cluster's *calm* copy, in which nothing but its events can depose the leader."""

from typing import Any

from raftfast.runs.engine_config import SLOW_WRITE_HEARTBEATS
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import LINKS, Link
from raftfast.scenarios.values.distributions import Distribution, median_ms


def calm_cluster(cluster: Scenario) -> Scenario:
    """Remove the loss, the duplicates, the slow writes and the tails of all delays."""
    network, node = cluster.network, cluster.node
    keys: dict[str, Any] = {"network.loss": 0.0, "network.duplicate": 0.0}
    for name in ("latency_ms", "overhead_ms"):
        if _has_tail(delay := getattr(network, name)):
            keys[f"network.{name}"] = median_ms(delay)
    if network.link:
        links = zip(cluster.to_dict()["network"]["link"], network.link, strict=True)
        keys[LINKS] = [_calm_link(table, link) for table, link in links]
    if node.process_ms is not None and node.process_ms.kind != "constant":
        keys["node.process_ms"] = median_ms(node.process_ms)
    if node.persist_ms is not None and cluster.scenario.writes_per_s:
        quick_ms = SLOW_WRITE_HEARTBEATS * cluster.timeouts.heartbeat_ms
        keys["node.persist_ms"] = min(median_ms(node.persist_ms), quick_ms)
    return cluster.replace(**keys)


def _has_tail(delay: Distribution | None) -> bool:
    """A range of latencies stays, because equal delays would make split votes more likely."""
    return delay is not None and delay.kind not in ("constant", "uniform")


def _calm_link(table: dict[str, Any], link: Link) -> dict[str, Any]:
    calm = dict(table)
    if link.loss and link.loss < 1:  # A link that loses everything is cut, and stays so.
        calm["loss"] = 0.0
    if link.duplicate:
        calm["duplicate"] = 0.0
    if link.latency_ms is not None and _has_tail(link.latency_ms):
        calm["latency_ms"] = median_ms(link.latency_ms)
    return calm
