"""Compares the needless elections from loss and delays with plain runs, in random clusters.

    python -m validation.random_networks [FIRST [COUNT]]

Each cluster's tail is widened until the estimate expects about ELECTIONS in a short plain run. That
run is a series of *lives*, each from one crash to the next, because servers that keep their
timeouts have most of their elections early.
"""

import math
import random
import sys
import warnings
from collections.abc import Callable
from typing import NamedTuple

import raftfast
from raftfast import Scenario
from raftfast.scenarios.values.distributions import median_ms

MONTH_MS = 730 * 3_600_000
EVENTS = 4e6
LIVES = 20
ELECTIONS = 80
ELECTIONS_MIN = 30
FACTOR_MAX = 3
_SEARCH_STEPS = 9
PRESETS = [
    "paper",
    "etcd",
    "etcd-3.4",
    "etcd-2.3",
    "consul",
    "nomad",
    "logcabin",
    "tikv",
    "braft",
    "clickhouse-keeper",
    "cockroachdb",
    "dragonboat",
    "jraft",
    "kafka",
    "mongodb",
    "nats",
    "nuraft",
    "openraft",
    "pd",
    "pysyncobj",
    "rabbitmq-ra",
    "raft-rs",
    "ratis",
    "redis-cluster",
    "redpanda",
    "rethinkdb",
    "vault",
]
SHAPES: dict[str, Callable[[float, float], object]] = {
    "lognormal": lambda width, ms: {"p50": ms, "p99": ms * (1.1 + 30 * width)},
    "pareto": lambda width, ms: {"pareto": [ms * width, 2.5]},
    "exponential": lambda width, ms: {"exponential": 10 * ms * width},
    "spike": lambda width, ms: {
        "mixture": [[0.9995, ms], [0.0005, {"uniform": [0, 100 * ms * width]}]]
    },
}


class Row(NamedTuple):
    """The elections of one cluster's plain run. `expected` is nan if the rate was not measured."""

    label: str
    seen: float
    expected: float
    has_short_delays: bool

    @property
    def is_wrong(self) -> bool:
        if math.isnan(self.expected):
            return self.has_short_delays
        is_close = self.seen / FACTOR_MAX <= self.expected <= self.seen * FACTOR_MAX
        return self.seen >= ELECTIONS_MIN and not is_close


def expected_elections(cluster: Scenario, months: float) -> float:
    """Return the estimate for a plain run. A cluster that keeps no leader has infinitely many."""
    try:
        result = raftfast.run(cluster, trials=1, stalls=(0, 0), crashes_per_month=LIVES / months)
    except raftfast.RaftfastError:
        return math.inf
    return months * result.expectation.needless_per_month if result.expectation else math.nan


def seen_elections(cluster: Scenario, months: float) -> float:
    elections = 0.0
    for life in range(LIVES):
        life_ms = round(-math.log((life + 0.5) / LIVES) * months / LIVES * MONTH_MS)
        keys = {
            "kind": "steady",
            "stop.on": "duration",
            "duration_ms": life_ms,
            "limit_ms": life_ms,
        }
        result = raftfast.run(cluster.replace(**keys), trials=1, seed=1000 + life)
        elections += result["leader_changes.mean"]
    return elections


def compare(number: int) -> Row:
    rng = random.Random(number)
    preset = PRESETS[number % len(PRESETS)]
    shape = rng.choice(list(SHAPES))
    key = rng.choice(["latency_ms", "latency_ms", "process_ms"])
    nodes = rng.choice([3, 3, 4, 5])
    keys = {"nodes": nodes, "ordered": rng.random() < 0.6, "loss": rng.choice([0, 0, 0.002, 0.02])}
    base = Scenario.of(preset, **keys)
    heartbeat_ms = base.timeouts.heartbeat_ms
    is_process = key == "process_ms"
    months = EVENTS / (nodes * (4 if is_process else 2)) * heartbeat_ms / MONTH_MS
    unit_ms = heartbeat_ms / (200 if is_process else 30)

    low, high = 0.02, 200.0
    for _ in range(_SEARCH_STEPS):
        width = math.sqrt(low * high)
        cluster = base.replace(**{key: SHAPES[shape](width, unit_ms)})
        expected = expected_elections(cluster, months)
        if ELECTIONS / 2 < expected < 3 * ELECTIONS:
            break
        # A rate that is not measured has too few elections for a plain run.
        low, high = (low, width) if expected > ELECTIONS else (width, high)
    delay = cluster.node.process_ms if is_process else cluster.network.latency_ms
    assert delay is not None
    return Row(
        label=f"{number} {preset}, {key} {shape} {width:.3g}, {keys}",
        seen=seen_elections(cluster, months),
        expected=expected_elections(cluster.replace(seed=2), months),
        has_short_delays=median_ms(delay) < heartbeat_ms / 10,
    )


def main(first: int = 0, count: int = 100) -> bool:
    warnings.simplefilter("ignore")
    rows = []
    for number in range(first, first + count):
        row = compare(number)
        rows.append(row)
        verdict = "WRONG" if row.is_wrong else ""
        print(f"{row.seen:8.0f} {row.expected:10.1f} {verdict:5} {row.label}", flush=True)
    wrong = sum(row.is_wrong for row in rows)
    unmeasured = sum(math.isnan(row.expected) for row in rows)
    print(f"{wrong} of {count} are wrong, and {unmeasured} are not measured")
    return wrong > 0 or unmeasured > count / 5


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
