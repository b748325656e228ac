"""Compares the preset figure16 with all ten lines of figure 16 of the Raft paper.

    python validation/figure16.py

It prints the table in validation/RESULTS.md, which takes about a minute. The figure is in
section 9.3 of the extended paper. The paper does not state the disk latency, the network latency or
the timer jitter, so the disk and the network were fitted to 150-300 ms, and jitter to 150-150 ms.

With 150-150 ms, the servers campaign in lockstep until jitter has separated their timers, which
takes hundreds of rounds. LogCabin starts a candidate's timer before it writes the vote
(node.candidacy = "timer-first"). With raftfast's default, the disk separates the timers, and the
median is 0.6 s.
"""

from pathlib import Path

import numpy as np

import raftfast

PERCENTILES = Path(__file__).resolve().parents[1] / "tests/data/fig16/percentiles.csv"


def published_ms() -> dict[str, np.ndarray]:
    """Return the percentiles 1 to 99 of each line, by its range of timeouts, such as "150-300"."""
    names = PERCENTILES.read_text(encoding="utf-8").partition("\n")[0].split(",")
    columns = np.loadtxt(PERCENTILES, delimiter=",", skiprows=1).T
    return dict(zip(names[1:], columns[1:], strict=True))


def simulated_ms(line: str, trials: int) -> np.ndarray:
    """Return the simulated times of a line, ascending; infinite for a trial without a leader."""
    low_ms, high_ms = map(int, line.split("-"))
    keys = {"timeouts.election_ms": [low_ms, high_ms], "timeouts.heartbeat_ms": low_ms / 2}
    result = raftfast.run(raftfast.Scenario.preset("figure16").replace(**keys), trials)
    return np.sort(np.nan_to_num(result.samples["followed_ms"], nan=np.inf))


def distance(times_ms: np.ndarray, percentiles_ms: np.ndarray) -> float:
    """Return the Kolmogorov-Smirnov distance, as far as the percentiles show it."""
    shares = np.searchsorted(times_ms, percentiles_ms) / len(times_ms)
    return float(np.abs(shares - np.arange(1, 100) / 100).max())


if __name__ == "__main__":
    for name, real_ms in published_ms().items():
        times = simulated_ms(name, 10_000 if name == "150-150" else 100_000)
        medians = f"{real_ms[49]:.1f} | {np.median(times):.1f}"
        print(f"| {name} ms | {medians} | {distance(times, real_ms):.3f} |")
