"""Tests `raftfast tune` on synthetic clusters: python validation/advice.py [--clusters 100]

Stability: a cluster with the default settings gives 30 days of logs or metrics to `tune`, restarts
with the recommended timeout, has the same stalls for another 30 days, and gives all 60 days to
`tune`. The advice is stable if the second timeout is within a quarter of the first.

Blame: how often `tune` names a member for its stalls, if all members are equal and if one is not.
"""

import argparse
import math
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import mean

import numpy as np

import raftfast
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.findings import findings

if __package__ in (None, ""):
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from validation.cluster_files import DAY_S, IDS, History

DAYS = 30
LAWS: Sequence[Callable[[np.random.Generator, int], np.ndarray]] = (
    lambda rng, n: rng.lognormal(math.log(rng.uniform(250, 900)), rng.uniform(0.4, 0.9), n),
    lambda rng, n: rng.exponential(rng.uniform(300, 900), n),
    lambda rng, n: rng.uniform(200, rng.uniform(1500, 5000), n),
    lambda rng, n: 200 * (1 + rng.pareto(rng.uniform(1.5, 2.5), n)),
)
"""Ways to draw the lengths of stalls in ms."""


def add_stalls(
    history: History, rng: np.random.Generator, start_s: float, lengths_ms: np.ndarray
) -> None:
    """Add stalls at random times of the `DAYS` from `start_s` on."""
    times_s = np.sort(rng.uniform(start_s + 7200, start_s + DAYS * DAY_S - 7200, len(lengths_ms)))
    for at_s, length_ms in zip(times_s, lengths_ms, strict=True):
        history.stall(at_s, min(length_ms, 30_000), luck=rng.random(2).min())


def followed(seed: int, folder: Path, *, has_logs: bool) -> tuple[int, int]:
    """Return the recommended timeout of a random cluster before and after following the advice."""
    rng = np.random.default_rng(seed)
    lengths_ms = LAWS[seed % len(LAWS)](rng, rng.poisson(DAYS * rng.uniform(1, 5)))
    history, timeouts_ms = History(), [1000]
    for month in range(2):
        history.shut_down(month * DAYS * DAY_S)
        history.start(month * DAYS * DAY_S + 1, timeouts_ms[-1])
        add_stalls(history, rng, month * DAYS * DAY_S, lengths_ms)
        write = history.write_logs if has_logs else history.write_prometheus
        overrides = [] if has_logs else [f"election-timeout={timeouts_ms[-1]}"]
        advice = raftfast.tune(write(folder, (month + 1) * DAYS), overrides=overrides)
        timeouts_ms.append(advice.best.settings["election-timeout"])
    return timeouts_ms[1], timeouts_ms[2]


def is_stable(before_ms: int, after_ms: int) -> bool:
    """Return whether the second advice is within a quarter of the first."""
    return abs(after_ms / before_ms - 1) < 0.25


def blamed(
    seed: int, folder: Path, shares: Sequence[float], stalls: Sequence[int] | None = None
) -> set[int]:
    """Return the members that are named for any reason, given their leadership fractions.

    stalls: how many each member has; by default, all have the same random rate.
    """
    rng = np.random.default_rng(seed)
    counts = stalls or rng.poisson(rng.choice([10, 20, 60, 200]) * np.array(shares))
    history, start_s = History(timeout_ms=5000), 0.0
    history.start(0)
    for member, (share, count) in enumerate(zip(shares, counts, strict=True)):
        if member:
            history.transfer(start_s, member)
        end_s = start_s + share * DAYS * DAY_S
        for at_s in np.sort(rng.uniform(start_s + 60, end_s - 60, count)):
            history.stall(at_s, rng.uniform(300, 2000))
        start_s = end_s
    data = read_cluster(history.write_logs(folder, DAYS))
    labels = {label for finding in findings(data, None) for label in finding.members}
    return {IDS.index(member.id) for member in data.members if member.label in labels}


def main() -> None:
    """Print the fractions of stable advice and of blamed members."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--clusters", type=int, default=100, help="for each case (%(default)s)")
    seeds = range(parser.parse_args().clusters)
    many = range(10 * len(seeds))
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for source in ("logs", "metrics"):
            pairs = [followed(seed, folder, has_logs=source == "logs") for seed in seeds]
            print(f"stable with {source}: {mean(is_stable(*x) for x in pairs):.0%}", flush=True)
        for shares in ((1 / 3, 1 / 3, 1 / 3), (0.8, 0.1, 0.1)):
            share = mean(bool(blamed(seed, folder, shares)) for seed in many)
            print(f"blamed among equals, if one leads {shares[0]:.0%} of the time: {share:.1%}")
        share = mean(blamed(seed, folder, (1 / 3,) * 3, (2, 16, 2)) == {1} for seed in many)
        print(f"named with 16 of 20 stalls: {share:.1%}")


if __name__ == "__main__":
    main()
