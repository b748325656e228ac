"""Simulates the trade-off of each entry of `raftfast strategies`, and writes the table it shows.

    python validation/strategy_prices.py > raftfast/scenarios/strategies/strategy_prices.toml

All entries have the same five servers, timeouts and stalls, so that only the strategies differ.
"""

import json
import tomllib
from collections.abc import Collection

from raftfast import Scenario
from raftfast.runs.long_run.precision import ROUGH_SIZE
from raftfast.runs.long_run.stalls import scenario_stall_rates, with_stalls
from raftfast.runs.long_run.trials import LongTrials
from raftfast.scenarios.strategies import strategy_catalog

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


def trade_off(scenario: Scenario) -> tuple[float, float]:
    stalling = with_stalls(scenario, STALLS)
    # A detector needs every heartbeat, so a full sample would take many minutes.
    size = CRASHES if scenario.timeouts.detector == "none" else ROUGH_SIZE
    estimate = LongTrials(stalling, scenario_stall_rates(stalling)).expectation(size)
    return estimate.failover_ms, estimate.needless_per_month


def prices(place: str, names: Collection[str] = ()) -> dict[str, tuple[float, float]]:
    """Return the trade-offs of these strategies (by default, all) in one of SITUATIONS."""
    situation = SITUATIONS[place]
    sides = {"default": Scenario.from_dict({}).replace(**COMMON, **TIMEOUTS, **situation)}
    for entry in strategy_catalog.entries():
        # Detectors find the timeouts themselves.
        timeouts = {} if entry.key == "timeouts.detector" else TIMEOUTS
        scenario = Scenario.from_dict(tomllib.loads(entry.toml))
        sides[entry.name] = scenario.replace(**COMMON, **timeouts, **situation)
    return {name: trade_off(side) for name, side in sides.items() if name in (names or sides)}


def main() -> None:
    """Print the table."""
    by_situation = [prices(place) for place in SITUATIONS]
    print(f"{HEAD}\nsituations = {json.dumps([*SITUATIONS])}\n\n[prices]")
    for name in by_situation[0]:
        costs = [
            [round(situation_prices[name][0]), round(situation_prices[name][1], 1)]
            for situation_prices in by_situation
        ]
        print(f"{json.dumps(name)} = {costs}")


if __name__ == "__main__":
    main()
