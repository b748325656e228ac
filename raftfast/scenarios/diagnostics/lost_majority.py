"""Recognises scenarios in which no cluster could keep a leader, as no majority is left."""

from __future__ import annotations

import math

from raftfast.scenarios.schema import Event
from raftfast.scenarios.simulated import Simulated
from raftfast.scenarios.values.distributions import median_ms

_SILENCING = ("crash", "pause", "isolate", "disk-stall")


def loses_majority(scenario: Simulated) -> bool:
    """Return whether the events take down or cut off a majority at the same time."""
    cluster = scenario.cluster
    running = set(cluster.voters) & set(cluster.running)
    spare = len(running) - cluster.votes_needed - (scenario.scenario.kind == "leader-crash")
    events = scenario.scenario.event
    if any(_splits_majority(event, len(running), cluster.votes_needed) for event in events):
        return True

    outages = []
    for event in events:
        if event.do not in _SILENCING:
            continue
        servers = len(event.who) if isinstance(event.who, tuple) else 1
        if event.at_ms is None:  # The event repeats, and without an end it hits every server.
            if event.for_ms is None or servers > spare:
                return True
            continue
        first_ms, last_ms = event.at_ms if isinstance(event.at_ms, tuple) else 2 * (event.at_ms,)
        length_ms = math.inf if event.for_ms is None else median_ms(event.for_ms)
        outages.append((first_ms, last_ms + length_ms, servers))
    return any(
        sum(servers for first_ms, end_ms, servers in outages if first_ms <= at_ms < end_ms) > spare
        for at_ms, _, _ in outages
    )


def _splits_majority(event: Event, voters: int, votes_needed: int) -> bool:
    if event.do != "partition" or not isinstance(event.groups, tuple):
        return False
    sizes = [len(group) for group in event.groups]
    return max(*sizes, voters - sum(sizes)) < votes_needed
