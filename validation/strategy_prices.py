"""Simulates what each entry of `raftfast strategies` costs, and writes the table that it shows.

    python validation/strategy_prices.py > raftfast/scenarios/strategy_prices.toml

All have the same five servers, timeouts and stalls, so that only the strategies differ.
"""

from __future__ import annotations

import json
import tomllib
from collections.abc import Collection

from raftfast import Scenario
from raftfast.runs.long_run.precision import ROUGH
from raftfast.runs.long_run.stalls import of_scenario, with_stalls
from raftfast.runs.long_run.trials import LongTrials
from raftfast.scenarios import strategy_catalog

HEAD = """\
# What strategies cost, by validation/strategy_prices.py: the mean time to a new leader after a
# crash, in ms, and needless elections a month, if the leader stalls for 0.2 to 5 s once a day."""
COMMON = {"cluster.nodes": 5, "timeouts.heartbeat_ms": 100}
TIMEOUTS = {"timeouts.election_ms": [1000, 2000]}
SITUATIONS = {
    "one data centre": {"network.latency_ms": {"uniform": [0.2, 1]}},
    "three regions": {"network.latency_ms": {"uniform": [20, 45]}},
    "5 % loss": {"network.latency_ms": {"uniform": [0.2, 1]}, "network.loss": 0.05},
}
STALLS = (1.0, (200.0, 5000.0))
CRASHES = 1500


def price(scenario: Scenario) -> tuple[float, float]:
    stalling = with_stalls(scenario, STALLS)
    # A detector needs every heartbeat, so a full sample would take many minutes.
    size = CRASHES if scenario.timeouts.detector == "none" else ROUGH
    figures = LongTrials(stalling, of_scenario(stalling)).expectation(size)
    return figures.failover_ms, figures.needless_per_month


def prices(place: str, names: Collection[str] = ()) -> dict[str, tuple[float, float]]:
    """What the strategies with these names cost in one of SITUATIONS; all by default."""
    situation = SITUATIONS[place]
    sides = {"default": Scenario.from_dict({}).replace(**COMMON, **TIMEOUTS, **situation)}
    for entry in strategy_catalog.entries():
        # Detectors find the timeouts themselves.
        timeouts = {} if entry.key == "timeouts.detector" else TIMEOUTS
        scenario = Scenario.from_dict(tomllib.loads(entry.toml))
        sides[entry.name] = scenario.replace(**COMMON, **timeouts, **situation)
    return {name: price(side) for name, side in sides.items() if name in (names or sides)}


def main() -> None:
    """Print the table."""
    found = [prices(place) for place in SITUATIONS]
    print(f"{HEAD}\nsituations = {json.dumps([*SITUATIONS])}\n\n[prices]")
    for name in found[0]:
        costs = [[round(there[name][0]), round(there[name][1], 1)] for there in found]
        print(f"{json.dumps(name)} = {costs}")


if __name__ == "__main__":
    main()
