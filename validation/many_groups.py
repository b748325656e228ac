"""Compares the last group's failover with crashes of a real NATS server that led many streams.

    python validation/many_groups.py

Three servers on loopback had idle streams with three replicas, and each led a third of them. An
election lasts from SIGKILL until the log line of the stream's new leader.
"""

from pathlib import Path

import numpy as np

import raftfast

RECORDING = Path(__file__).parents[1] / "tests/data/measured/nats-streams.csv"
STREAMS = (30, 150)


def measured_ms(streams: int) -> np.ndarray:
    """Return the time until the last stream had a leader, for each crash."""
    counts, crashes, times_ms = np.loadtxt(RECORDING, delimiter=",", skiprows=2, unpack=True)
    chosen = counts == streams
    return np.array([times_ms[chosen & (crashes == one)].max() for one in set(crashes[chosen])])


def predicted_ms(streams: int) -> np.ndarray:
    return raftfast.run("nats", nodes=3, groups=streams).samples["election_ms"]


def row(streams: int) -> str:
    real_ms = measured_ms(streams)
    medians = [f"{np.median(times_ms):,.0f}" for times_ms in (real_ms, predicted_ms(streams))]
    return f"| {streams} | {streams // 3} | {real_ms.size} | {' | '.join(medians)} |"


if __name__ == "__main__":
    print(*map(row, STREAMS), sep="\n")
