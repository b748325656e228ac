"""Compares the needless elections of real etcd and Nomad clusters with the predicted rates.

    python validation/real_rates.py

It prints the table in docs/background/validation.md from the recordings in
tests/data/measured/needless-elections/, which validation/record_pauses.py made.
"""

import csv
import math
from dataclasses import dataclass
from pathlib import Path

from scipy.stats import t as student_t

import raftfast
from raftfast._util.units import MONTH_DAYS

RECORDINGS = Path(__file__).resolve().parents[1] / "tests/data/measured/needless-elections"
CONTROLS = ("etcd-1000-control", "nomad-1-control")
"""The recordings in which the recorder waited instead of pausing the leader."""
CRASH = "x"
PAUSE_MS = (500, 1600)
MONTHLY = 1.0
WEEKLY = MONTH_DAYS / 7
PLAIN_TRIALS = 4000
PLAIN_PAUSE_EVERY_MS = 600_000  # Simulated pauses are this rare so that they hardly ever overlap.


@dataclass(frozen=True)
class Series:
    """The configuration of the clusters in one recording.

    Attributes:
        crashes_per_month: The rate of the leader's crashes, if each pause stands for a day.
    """

    preset: str
    setting: str
    value: int
    crashes_per_month: float = 0.0

    def scenario(self) -> raftfast.Scenario:
        return raftfast.Scenario.preset(self.preset).replace(nodes=3, **{self.setting: self.value})


SERIES = {
    "etcd-1000": Series("etcd", "election-timeout", 1000),
    "etcd-1000-crashes": Series("etcd", "election-timeout", 1000, MONTHLY),
    "etcd-1200-crashes": Series("etcd", "election-timeout", 1200, MONTHLY),
    "etcd-1300-crashes": Series("etcd", "election-timeout", 1300, MONTHLY),
    "etcd-1300-weekly-crashes": Series("etcd", "election-timeout", 1300, WEEKLY),
    "etcd-1800-crashes": Series("etcd", "election-timeout", 1800, MONTHLY),
    "nomad-1": Series("nomad", "raft_multiplier", 1),
    "nomad-3": Series("nomad", "raft_multiplier", 3),
    "nomad-4": Series("nomad", "raft_multiplier", 4),
}


@dataclass(frozen=True)
class Measured:
    """The counts of one recording. `margin` is the 95 % margin of error of `per_month`."""

    clusters: int
    pauses: int
    per_month: float
    margin: float


def read_clusters(name: str) -> list[list[int]]:
    """Return the number of elections after each pause, for each cluster of a recording."""
    clusters = []
    with (RECORDINGS / f"{name}.csv").open(encoding="utf-8", newline="") as file:
        for row in csv.DictReader(file):
            rounds = zip(row["faults"].split(), row["elections"], strict=True)
            # The election after a crash is not needless.
            clusters.append([int(elections) for fault, elections in rounds if fault != CRASH])
    return clusters


def measured(name: str) -> Measured:
    """Return the real rate of needless elections, if each pause stands for a day."""
    clusters = read_clusters(name)
    pauses = sum(len(cluster) for cluster in clusters)
    per_pause = sum(sum(cluster) for cluster in clusters) / pauses

    # The pauses of one cluster are not independent, because etcd keeps its timeouts between
    # elections. This is therefore the standard error of a ratio, with clusters as the units.
    squares = sum((sum(cluster) - per_pause * len(cluster)) ** 2 for cluster in clusters)
    standard_error = math.sqrt(squares * len(clusters) / (len(clusters) - 1)) / pauses
    _, quantile = student_t.interval(0.95, df=len(clusters) - 1)
    return Measured(
        clusters=len(clusters),
        pauses=pauses,
        per_month=per_pause * MONTH_DAYS,
        margin=quantile * standard_error * MONTH_DAYS,
    )


def predicted_per_month(name: str) -> float:
    """Return the rate of needless elections that raftfast predicts for one pause a day."""
    series = SERIES[name]
    if not series.crashes_per_month:
        # Without crashes, etcd's rate falls as a cluster ages, so simulate clusters of equal age.
        real = measured(name)
        return _plain_run_per_pause(series, real.pauses / real.clusters) * MONTH_DAYS
    result = raftfast.run(
        series.scenario(),
        trials=1,  # The rate of `stalls` does not depend on the trials.
        stalls=(1, PAUSE_MS),
        crashes_per_month=series.crashes_per_month,
    )
    return result.expectation.needless_per_month


def _plain_run_per_pause(series: Series, pauses: float) -> float:
    """Return the elections for each pause, in new clusters that have this many on average."""
    pause = {
        "do": "pause",
        "who": "leader",
        "every_ms": PLAIN_PAUSE_EVERY_MS,
        "for_ms": {"uniform": list(PAUSE_MS)},
    }
    keys = {"kind": "steady", "event": [pause], "duration_ms": pauses * PLAIN_PAUSE_EVERY_MS}
    result = raftfast.run(series.scenario().replace(**keys), trials=PLAIN_TRIALS)
    return float(result.samples["leader_changes"].mean()) / pauses


def row(name: str) -> str:
    """Return a row of the table."""
    series = SERIES[name]
    real = measured(name)
    crashes = {0.0: "none", MONTHLY: "monthly", WEEKLY: "weekly"}[series.crashes_per_month]
    predicted = round(predicted_per_month(name), 2)
    cells = [
        f"`{series.setting}={series.value}`",
        crashes,
        str(real.clusters),
        f"{real.pauses:,}",
        f"{real.per_month:.2f} ± {real.margin:.2f}" if real.per_month else "0",
        f"{predicted:.2f}" if predicted else "0",
    ]
    return f"| {series.preset} | {' | '.join(cells)} |"


def main() -> None:
    for name in SERIES:
        print(row(name))
    recordings = [measured(name) for name in SERIES]
    clusters = sum(recording.clusters for recording in recordings)
    pauses = sum(recording.pauses for recording in recordings)
    print(f"\nIn all, {clusters} clusters had {pauses:,} pauses.")

    controls = [cluster for name in CONTROLS for cluster in read_clusters(name)]
    rounds = sum(len(cluster) for cluster in controls)
    elections = sum(sum(cluster) for cluster in controls)
    print(f"{len(controls)} control clusters had {elections} elections in {rounds:,} rounds.")


if __name__ == "__main__":
    main()
