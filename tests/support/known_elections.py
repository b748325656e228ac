"""Elections with a known distribution, and how often checks and histories err on them."""

from __future__ import annotations

from collections import Counter
from functools import cache

import numpy as np

from raftfast import Scenario, run
from raftfast.checks.baseline import Baseline
from raftfast.checks.checklist import Checklist
from raftfast.checks.history import Version, trends
from raftfast.checks.runner import check
from raftfast.comparisons.elections import Elections, elections


@cache
def population_ms(preset):
    """The failovers of three servers."""
    scenario = Scenario.preset(preset, ["cluster.nodes=3"])
    return run(scenario, trials=50_000, jobs=1).samples["election_ms"]


def measure(rng, preset, size, poll_ms=0, factor=1.0):
    """Elections as a harness sees them, which may look for the leader only every `poll_ms`."""
    times_ms = factor * rng.choice(population_ms(preset), size)
    if poll_ms:
        times_ms = np.ceil(times_ms / poll_ms) * poll_ms + rng.random(size)
    return {"": Elections(elections(times_ms))}


def breaches(preset, size, poll_ms, factor, pairs):
    """The share of pairs that breach each default threshold, and "any" of them."""
    rng, counts = np.random.default_rng([size, poll_ms]), Counter(any=0)
    for _ in range(pairs):
        before, after = (measure(rng, preset, size, poll_ms, x) for x in (1.0, factor))
        report = check(Checklist("", ()), Baseline.of(before, ""), elections=after)
        counts.update([*(x.metric for x in report.breaches), *["any"] * bool(report.breaches)])
    return {metric: count / pairs for metric, count in counts.items()}


def worst(shares):
    return max((share for metric, share in shares.items() if metric != "any"), default=0.0)


def steps_found(factor, noise, series):
    """The share of histories with a step within one run of the true one, or with any if none is."""
    rng, found = np.random.default_rng(1), 0
    for _ in range(series):
        at = rng.integers(5, 36)
        factors = np.where(np.arange(40) < at, 1, factor) * rng.lognormal(0, noise, 40)
        versions = [Version("", measured=measure(rng, "etcd-3.5", 100, 0, x)) for x in factors]
        steps = [step.version for trend in trends(versions, None) for step in trend.steps]
        found += any(factor == 1 or abs(step - at) <= 1 for step in steps)
    return found / series
