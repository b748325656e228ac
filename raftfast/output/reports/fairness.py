"""The warnings of `raftfast compare` about strategies that are not compared on equal terms."""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np

from ..._util.wording import time
from ...runs.result import Result
from ...runs.timeout_samples import follower_timeouts

_SAME = 1.05
"""Typical timeouts count as equal up to this ratio."""


def warnings_about(results: Mapping[str, Result]) -> list[str]:
    """Return sentences on timeouts that are too short, or that differ between strategies."""
    scenarios = {name: result.scenario for name, result in results.items()}
    if not any(scenario.strategy for scenario in scenarios.values()):
        return []
    samples = {name: follower_timeouts(scenario) for name, scenario in scenarios.items()}
    texts = []
    for name, x in samples.items():
        if not (scenarios[name].timeouts.formula or scenarios[name].timeouts.code):
            continue
        start = f"With {name}, followers can time out after {time(x.shortest_ms)}"
        if x.shortest_ms <= x.heartbeat_ms:
            texts.append(
                f"{start}, but heartbeats come only every {time(x.heartbeat_ms)}, so no leader "
                "would last in a running cluster."
            )
        elif x.shortest_ms < x.lease_ms:
            texts.append(
                f"{start}, but voters refuse them for {time(x.lease_ms)} after the last heartbeat. "
                "This lease follows timeouts.election_ms and timeouts.scale, not the strategy."
            )
    # The first campaign also shows the delay of a strategy that lets timeouts pass.
    detections = {name: result.samples["detect_ms"] for name, result in results.items()}
    what = "timeout"
    typical = {name: x.median_ms for name, x in samples.items()}
    if all(x.stop.on != "duration" for x in scenarios.values()) and not any(
        np.isnan(times).all() for times in detections.values()
    ):
        what = "time to the first campaign"
        typical = {name: float(np.nanmedian(times)) for name, times in detections.items()}
    first, *_, last = sorted(typical, key=typical.__getitem__)
    if (
        scenarios[first].strategy != scenarios[last].strategy
        and typical[last] > _SAME * typical[first]
    ):
        texts.append(
            f"The median {what} is {time(typical[first])} with {first} and {time(typical[last])} "
            f"with {last}. To compare at an equal rate of needless elections, use raftfast rank."
        )
    return texts
