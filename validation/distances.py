"""Compares the recorded failovers of real systems with their presets.

It prints the table in docs/background/validation.md from the times in tests/data/measured/. Each
system ran with three members on loopback, unless a folder beside its times describes its cluster.
Its leader was killed or paused repeatedly.
A failover ends when another member logs that it leads. A "library" ran alone, in a small program.
"""

import sys
from pathlib import Path
from typing import Any

import numpy as np

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import raftfast
from raftfast.comparisons.measurements.fit import MeasuredComparison, compare_measured
from validation.measured import read_measured
from validation.simulated import after_crashes

MEASURED = Path(__file__).resolve().parents[1] / "tests" / "data" / "measured"
QUEUES = 12
"""RabbitMQ's queues fail together, so one crash gives up to this many similar times in a row."""

SYSTEMS: dict[str, tuple[str, str, dict[str, Any]]] = {
    "consul": ("Consul 1.7", "consul-1.19", {}),
    "etcd": ("etcd 3.4", "etcd-3.4", {}),
    "etcd-3.5": ("etcd 3.5", "etcd-3.5", {}),
    "etcd-regions": ("etcd 3.5, five members in three regions", "etcd-3.5", {}),
    "mongodb": ("MongoDB 8.3", "mongodb", {}),
    "mongodb-writes": ("MongoDB 8.3, 20 writes a second", "mongodb", {"scenario.writes_per_s": 20}),
    "mongodb-2000": ("MongoDB 8.3, timeout 2 s", "mongodb", {"electionTimeoutMillis": 2000}),
    "nats": ("NATS 2.15", "nats", {}),
    "nomad": ("Nomad 1.11", "nomad", {}),
    "rabbitmq": ("RabbitMQ 4.2", "rabbitmq-ra", {}),
    "vault": ("Vault 2.0", "vault", {}),
    "kafka": ("library: Kafka, August 2026", "kafka", {"network.latency_ms": 0.2}),
    "kafka-2024": ("library: Kafka, October 2024", "kafka-2024", {}),
    "nuraft": ("library: NuRaft 3.0", "nuraft", {}),
    "clickhouse-keeper": ("library: NuRaft, Keeper's timeouts", "clickhouse-keeper", {}),
    "pysyncobj": ("library: PySyncObj 0.3.17", "pysyncobj", {}),
    "ratis": ("library: Ratis 3.2", "ratis", {}),
}  # fmt: skip
"""For each file: what was measured, the preset, and the keys that override the preset."""


def fit(file: str) -> MeasuredComparison:
    """Compare the failovers in a file with its preset."""
    _, preset, changes = SYSTEMS[file]
    times_ms = np.asarray(read_measured(MEASURED / f"{file}.csv"))
    independent = times_ms[::QUEUES] if file == "rabbitmq" else times_ms
    described = MEASURED / file / "cluster.toml"
    if described.exists():
        return compare_measured(independent, raftfast.run(described, 20_000).samples["election_ms"])
    return compare_measured(independent, after_crashes(preset, **changes))


def row(file: str, found: MeasuredComparison) -> str:
    """Return a row of the table."""
    (system, preset, _), median = SYSTEMS[file], found.quantiles[1]
    medians = f"{median.measured:,.0f} | {median.simulated:,.0f}"
    p = f"{found.p:.2f}" if found.p >= 0.01 else "<0.01"
    return f"| {system} | `{preset}` | {found.measured} | {medians} | {found.statistic:.2f} | {p} |"


if __name__ == "__main__":
    print(*(row(file, fit(file)) for file in SYSTEMS), sep="\n")
