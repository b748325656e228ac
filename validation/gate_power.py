"""Measures the false alarms and the power of `check` and `compare` on measured times.

    python validation/gate_power.py [REPETITIONS]

The script uses only the public API and fixed seeds, so two releases can be compared cell by cell.
"""

import sys
import tempfile
import warnings
from contextlib import chdir
from itertools import product

import numpy as np

import raftfast

SIZES, FACTORS = (5, 20, 200), (1.0, 1.1, 1.3)
POPULATION = 200_000


def populations():
    rng = np.random.default_rng(1)
    uniform, chance = rng.uniform(150, 300, POPULATION), rng.random(POPULATION)
    return {
        "etcd": raftfast.run("etcd", POPULATION, nodes=3).samples["election_ms"],
        "uniform": uniform,
        "ticks": 100.0 * rng.choice([2, 3, 4], POPULATION, p=[0.7, 0.2, 0.1]),
        "two humps": 150 + uniform / 10 + 1000 * (chance < 0.5),
        "rare hump": uniform + 2000 * (chance < 0.03),
        "5 % failed": np.where(chance < 0.05, np.inf, uniform),
    }


def alarms(before, after, limits):
    """Return whether the default check, the absolute limits and the comparison find a change."""
    rows = raftfast.compare(before, after).rows()
    verdicts = {row["metric"]: row["verdict"] for row in rows}
    return [
        not raftfast.check(measured=after, against="before.json"),
        not raftfast.check(measured=after, thresholds=limits),
        *(verdicts.get(f"election_ms.{x}") in ("lower", "higher") for x in ("mean", "p50")),
    ]


def main(repetitions):
    print("Each cell has the alarms in per cent, without a slowdown / at 10 % / at 30 %.\n")
    print("| times | n | default check | limits at the truth | compare, mean | compare, p50 |")
    print("|---|--:|---|---|---|---|")
    for (name, times_ms), size in product(populations().items(), SIZES):
        rng, counts = np.random.default_rng(size), np.zeros((len(FACTORS), 4))
        truths = {"mean": times_ms.mean(), "p50": np.median(times_ms)}
        limits = {key: f"<= {x:.3f}" for key, x in truths.items() if np.isfinite(x)}
        for _ in range(repetitions):
            before, after = rng.choice(times_ms, (2, size))
            raftfast.check(measured=before, save="before.json")
            counts += [alarms(before, factor * after, limits) for factor in FACTORS]
        cells = (" / ".join(f"{100 * x / repetitions:.1f}" for x in row) for row in counts.T)
        print(f"| {name} | {size} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    warnings.simplefilter("ignore", raftfast.Notice)
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        main(int(sys.argv[1]) if sys.argv[1:] else 300)
