"""The places of the servers, the place that site-loss takes down, and those needed for a quorum."""

from collections.abc import Sequence
from itertools import cycle, islice
from typing import Any

lazy from raftfast.scenarios.schema import Cluster
lazy from raftfast.scenarios.values.user_values import Layer

SITE_LOSS = "site-loss"
PLACES = "network.places"
PLACE_KEYS = (PLACES, "network.matrix_ms", "network.matrix_rtt_ms", "network.latency_ms")
"""The keys that decide whether the servers have places, and which ones."""


def server_places(places: Sequence[str], nodes: int) -> tuple[str, ...]:
    """Return the place of each server. A list that is shorter than the cluster is repeated."""
    return tuple(islice(cycle(places), nodes))


def servers_in(place: str, cluster: Cluster, places: Sequence[str]) -> list[int]:
    """Return the running servers of a place."""
    return [server for server in cluster.running if places[server] == place]


def lost_place(cluster: Cluster, places: Sequence[str]) -> str:
    """Return the leader's place, or else the place with most running voters (ties by name)."""
    if cluster.leader in cluster.running:
        return places[cluster.leader]
    voters = _running_voters(cluster, places)
    return max(sorted(voters), key=voters.__getitem__)


def place_taken_down(fault: Layer, cluster: Cluster, places: Sequence[str] | None) -> str:
    """Return the place whose running servers are exactly those that site-loss crashes, or ""."""
    if not places or fault.fault != SITE_LOSS:
        return ""
    events: Any = fault.values["scenario.event"]
    servers = events[0]["who"]
    return next((place for place in places if servers_in(place, cluster, places) == servers), "")


def vital_places(cluster: Cluster, places: Sequence[str]) -> list[str]:
    """Return the places without which the running voters have no quorum, sorted by name."""
    voters = _running_voters(cluster, places)
    spare = sum(voters.values()) - cluster.votes_needed
    return sorted(place for place, count in voters.items() if count > spare)


def _running_voters(cluster: Cluster, places: Sequence[str]) -> dict[str, int]:
    counts = dict.fromkeys(places, 0)
    for server in set(cluster.running) & set(cluster.voters):
        counts[places[server]] += 1
    return counts
