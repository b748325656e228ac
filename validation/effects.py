"""Measures how often the interval of a key's effect covers the truth.

    python validation/effects.py [SEEDS]

The truth comes from the same sweep with many more trials. The default of 200 seeds takes about
five minutes.
"""

import sys
from typing import Any

import raftfast
from raftfast.sweeps.analysis.effects.effect_grid import Effect

CRASH = {"do": "crash", "who": "leader", "every_ms": 120_000, "for_ms": 5000}
CRASHES = raftfast.Scenario.of("etcd", kind="steady", event=[CRASH], duration_ms=300_000)
TIMEOUTS = {"election-timeout": [1500, 2000, 2500]}
GRID = {**TIMEOUTS, "nodes": [3, 5, 7], "latency": [1, 3, 8]}

# Each case has a scenario, the axes, the numbers of trials, and the trials for the truth. The
# effect of the last axis is judged.
CASES: dict[str, tuple[Any, dict[str, Any], tuple[int, ...], int]] = {
    "crashes": (CRASHES, {**TIMEOUTS, "latency": [1, 50]}, (100, 500), 100_000),
    "rare losses": ("etcd", {"loss": [0, 0.01]}, (100, 1000, 5000), 4_000_000),
    "rare split votes": ("etcd", {"latency": [1, 10]}, (100, 1000, 5000), 4_000_000),
    "grid": ("etcd", GRID, (100, 1000), 500_000),
}


def effects(scenario: Any, vary: dict[str, Any], **options: Any) -> dict[str, Effect]:
    with raftfast.sweep(scenario, vary=vary, executor="threads", jobs=1, **options) as points:
        keys = points.keys_swept[-1:]
        return {
            metric: next(x for x in points.importance(metric).effects if x.keys == keys)
            for metric in ("mean", "p99")
        }


def coverage(intervals: list[Any], truth: Any, no_effect: float) -> str:
    closed = [interval for interval in intervals if None not in interval]
    covered = sum(low <= truth <= high for low, high in closed)
    decided = sum(low > no_effect for low, _ in closed)
    return f"{covered} of {len(closed)} cover, {decided} decided"


def main(seeds: int = 200) -> None:
    for name, (scenario, vary, sizes, many) in CASES.items():
        truths = effects(scenario, vary, trials=many, seed=seeds)
        for trials, samples in ((sizes[0], True), *((size, False) for size in sizes)):
            options = {"trials": trials, "samples": samples}
            by_seed = [effects(scenario, vary, seed=seed, **options) for seed in range(seeds)]
            for metric, truth in truths.items():
                estimates = [x[metric] for x in by_seed]
                ratios = [x.relative.ci95 for x in estimates if x.relative]
                print(
                    f"{name}, {trials} trials{' with samples' if samples else ''}, {metric}:",
                    f"differences {coverage([x.ci95 for x in estimates], truth.difference, 0)};",
                    f"ratios {coverage(ratios, truth.relative and truth.relative.ratio, 1)}",
                    flush=True,
                )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
