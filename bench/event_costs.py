"""Fits the factors of raftfast/runs/long_run/work.py to random healthy clusters.

Run `python bench/event_costs.py [CLUSTERS [SEED]]`. It counts the events that the event loop still
simulates in each cluster, and prints the factors whose prices come closest to these fractions.
The factors decide the length of a plain run, so a change of them moves estimates.
"""

import random
import sys
from collections.abc import Sequence
from unittest import mock

import numpy as np
from scipy.optimize import least_squares

from raftfast import Scenario
from raftfast._util.limits import ns
from raftfast.runs.long_run import work
from raftfast.runs.long_run.plain_run import SteadyTrials
from raftfast.runs.long_run.stalls import MONTH_MS, steady

FACTORS = (
    "_WRITE_HEARTBEATS",
    "_WRITE_HEARTBEATS_WITH_TAIL",
    "_MESSAGE_HEARTBEATS",
    "_RETRANSMISSION_HEARTBEATS",
    "_SETTLING_LATENCIES",
)
_PRESETS = ("etcd-3.5", "consul", "paper", "tikv", "kafka", "nuraft")
_HEARTBEATS = 20_000


def random_cluster(rng: random.Random) -> Scenario:
    scenario = Scenario.preset(rng.choice(_PRESETS))
    heartbeat_ms = scenario.timeouts.heartbeat_ms
    median_ms = heartbeat_ms * rng.choice([0.01, 0.05, 0.2])
    keys = {
        "nodes": rng.choice([3, 5]),
        "latency_ms": rng.choice([median_ms, {"lognormal": [median_ms, rng.uniform(0.3, 1)]}]),
        "loss": rng.choice([0, 0.001, 0.01, 0.03]),
        "persist_ms": {"p50": heartbeat_ms / 50, "p99": heartbeat_ms * rng.choice([0.1, 0.5, 1])},
        "writes_per_s": rng.choice([0, 1, 5]) * 1000 / heartbeat_ms,
    }
    return steady(scenario.replace(**keys), [], MONTH_MS)


def simulated_fraction(cluster: Scenario) -> float:
    """Return the fraction of events that are not skipped, plus the price of skipping the rest."""
    trials = SteadyTrials(cluster)
    trials.run(0, ns(_HEARTBEATS * cluster.timeouts.heartbeat_ms))
    events = trials.work / work.event_cost(cluster)
    return min(trials.simulated_events / events + work._UNEVENTFUL_COST, 1.0)


def log_errors(
    factors: Sequence[float], clusters: Sequence[Scenario], fractions: Sequence[float]
) -> np.ndarray:
    with mock.patch.multiple(work, **dict(zip(FACTORS, factors, strict=True))):
        return np.log([work.event_cost(cluster) for cluster in clusters]) - np.log(fractions)


def main(count: int = 200, seed: int = 1) -> None:
    rng = random.Random(seed)
    clusters = [random_cluster(rng) for _ in range(count)]
    fractions = [simulated_fraction(cluster) for cluster in clusters]
    present = [getattr(work, name) for name in FACTORS]
    fitted = least_squares(log_errors, present, bounds=(0, np.inf), args=(clusters, fractions)).x
    for name, old, new in zip(FACTORS, present, fitted, strict=True):
        print(f"{name}: {old:g} at present, {new:.3g} fitted")
    for label, factors in (("present", present), ("fitted", fitted)):
        error = np.exp(np.quantile(abs(log_errors(factors, clusters, fractions)), 0.9))
        print(f"With the {label} factors, nine in ten prices are within a factor of {error:.2f}.")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
