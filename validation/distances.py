"""Prints the table of measured systems in docs/background/validation.md."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import numpy as np

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from raftfast.comparisons.fit import MeasuredComparison, compare_measured, read_measured
from validation.simulated import after_crashes

MEASURED = Path(__file__).resolve().parents[1] / "tests" / "data" / "measured"
QUEUES = 12
"""Each crash of RabbitMQ has up to so many values, one after the other, which are alike."""

SYSTEMS: dict[str, tuple[str, str, dict[str, Any]]] = {
    "consul": ("Consul 1.7", "consul-1.19", {}),
    "etcd": ("etcd 3.4", "etcd-3.4", {}),
    "etcd-3.5": ("etcd 3.5", "etcd-3.5", {}),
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
"""For each file: what was measured, the preset, and what was special about the cluster."""


def fit(file: str) -> MeasuredComparison:
    """Compare the failovers in a file with its preset."""
    _, preset, changes = SYSTEMS[file]
    times_ms = np.asarray(read_measured(MEASURED / f"{file}.csv"))
    independent = times_ms[::QUEUES] if file == "rabbitmq" else times_ms
    return compare_measured(independent, after_crashes(preset, **changes))


def row(file: str, found: MeasuredComparison) -> str:
    """Return a row of the table."""
    (system, preset, _), median = SYSTEMS[file], found.quantiles[1]
    medians = f"{median.measured:,.0f} | {median.simulated:,.0f}"
    p = f"{found.p:.2f}" if found.p >= 0.01 else "<0.01"
    return f"| {system} | `{preset}` | {found.measured} | {medians} | {found.statistic:.2f} | {p} |"


if __name__ == "__main__":
    print(*(row(file, fit(file)) for file in SYSTEMS), sep="\n")
