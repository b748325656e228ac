"""Compares real clusters that had slow disks or lost packets with the simulation.

    python validation/real_disks_and_loss.py

It prints the tables under "Slow disks and packet loss" in RESULTS.md, which also has the method.
Each recording NAME.csv in tests/data/measured/disks-and-loss/ has one row for each cluster. The
scenario NAME.toml configured both the real cluster and the simulation. These columns are used:

    seconds        how long the cluster ran after its first election
    elections_s    the times at which a member became the leader
    outages        START_S:LENGTH_MS for each wait of over 300 ms for a successful write
"""

import csv
import math
import statistics
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from scipy.stats import chi2, t as student_t

import raftfast
from raftfast._util.units import MONTH_DAYS

RECORDINGS = Path(__file__).resolve().parents[1] / "tests/data/measured/disks-and-loss"
CONTROLS = ("etcd-control", "etcd35-control-500", "nomad-control")
DISKS = (
    "etcd-disk-1000",
    "etcd-disk-only-log-1000",
    "etcd-disk-1500",
    "etcd-disk-2200",
    "etcd-disk-2600",
    "etcd-busy-1000",
    "etcd35-hangs-1000",
    "etcd35-hangs-4500",
    "nomad-disk-1",
)
LOSS = (
    "etcd35-idle-loss5-500",
    "etcd35-idle-loss10-700",
    "etcd35-loss10-700",
    "etcd35-idle-loss15-1000",
    "etcd35-no-prevote-loss2-500",
    "etcd35-no-prevote-loss5-500",
    "etcd35-no-prevote-loss10-1000",
    "etcd-idle-loss10-1000",
    "etcd-idle-loss15-1000",
    "etcd-idle-loss20-1000",
    "etcd-loss20-1000",
    "etcd-idle-loss30-1000",
    "etcd-loss30-1000",
    "nomad-idle-loss10-1",
    "nomad-idle-loss20-1",
    "nomad-idle-loss25-1",
)
PERIOD_S = 300
"""All rates are given for this period."""
PERIODS_PER_MONTH = MONTH_DAYS * 86_400 / PERIOD_S
TRIALS = 1000


@dataclass(frozen=True)
class Cluster:
    """What one real cluster did in `seconds`."""

    seconds: float
    elections: int
    waiting_s: float


@dataclass(frozen=True)
class Rates:
    """The elections and the time without a working leader, in one period."""

    elections: float
    waiting_s: float


def read_clusters(name: str) -> list[Cluster]:
    clusters = []
    with (RECORDINGS / f"{name}.csv").open(encoding="utf-8", newline="") as file:
        for row in csv.DictReader(file):
            waiting_ms = sum(float(outage.split(":")[1]) for outage in row["outages"].split())
            elections = len(row["elections_s"].split())
            clusters.append(Cluster(float(row["seconds"]), elections, waiting_ms / 1000))
    return clusters


def measured(name: str) -> Rates:
    clusters = read_clusters(name)
    periods = sum(cluster.seconds for cluster in clusters) / PERIOD_S
    return Rates(
        elections=sum(cluster.elections for cluster in clusters) / periods,
        waiting_s=sum(cluster.waiting_s for cluster in clusters) / periods,
    )


def elections_interval(name: str) -> tuple[float, float]:
    """Return the exact 95 % Poisson interval of the real elections in one period."""
    clusters = read_clusters(name)
    periods = sum(cluster.seconds for cluster in clusters) / PERIOD_S
    count = sum(cluster.elections for cluster in clusters)
    low = chi2.ppf(0.025, 2 * count) / 2 if count else 0.0
    high = chi2.ppf(0.975, 2 * count + 2) / 2
    return low / periods, high / periods


def waiting_margin_s(name: str) -> float:
    """Return the 95 % margin of error of the real waiting time, with clusters as the units."""
    waits_s = [cluster.waiting_s * PERIOD_S / cluster.seconds for cluster in read_clusters(name)]
    _, quantile = student_t.interval(0.95, df=len(waits_s) - 1)
    return float(quantile * statistics.stdev(waits_s) / math.sqrt(len(waits_s)))


@cache
def plain_run(name: str) -> Rates:
    """Return the rates of new simulated clusters that run for as long as the real clusters."""
    seconds = statistics.mean(cluster.seconds for cluster in read_clusters(name))
    path = RECORDINGS / f"{name}.toml"
    scenario = raftfast.Scenario.of(path, kind="steady", duration_ms=seconds * 1000)
    samples = raftfast.run(scenario, trials=TRIALS).samples
    periods = seconds / PERIOD_S
    return Rates(
        elections=float(samples["leader_changes"].mean()) / periods,
        waiting_s=float(samples["unavailable_ms"].mean()) / 1000 / periods,
    )


@cache
def estimated_elections(name: str) -> float:
    """Return the monthly estimate of needless elections, scaled to one period."""
    # The estimate does not depend on the number of trials.
    result = raftfast.run(RECORDINGS / f"{name}.toml", trials=1, stalls=(0, 0))
    return result.expectation.needless_per_month / PERIODS_PER_MONTH


def _rate(value: float) -> str:
    if value >= 10:
        return f"{value:.0f}"
    if value >= 1:
        return f"{value:.1f}"
    return f"{value:.2f}" if value >= 0.005 else "0"


def row(name: str) -> str:
    """Return the row of a recording. Only clusters with slow disks have waiting times."""
    real = measured(name)
    low, high = elections_interval(name)
    cells = [
        f"`{name}`",
        str(len(read_clusters(name))),
        f"{_rate(real.elections)} ({_rate(low)} to {_rate(high)})",
        _rate(plain_run(name).elections),
    ]
    if name in DISKS:
        cells.append(f"{real.waiting_s:.0f} ± {waiting_margin_s(name):.0f}")
        cells.append(f"{plain_run(name).waiting_s:.0f}")
    else:
        cells.append(_rate(estimated_elections(name)))
    return f"| {' | '.join(cells)} |"


def main() -> None:
    for table in (DISKS, LOSS):
        for name in table:
            print(row(name), flush=True)
        print()
    controls = [cluster for name in CONTROLS for cluster in read_clusters(name)]
    elections = sum(cluster.elections for cluster in controls)
    print(f"{len(controls)} control clusters had {elections} elections.")


if __name__ == "__main__":
    main()
