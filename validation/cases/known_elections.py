"""Elections with a known distribution, and the error rates of checks and histories on them."""

from collections import Counter
from dataclasses import replace
from functools import cache

import numpy as np

from raftfast import Scenario, run
from raftfast.checks.baselines.baseline import Baseline
from raftfast.checks.baselines.record import Record
from raftfast.checks.checklist import Checklist, ChecklistEntry
from raftfast.checks.evaluation.elections import MeasuredEvaluation
from raftfast.checks.evaluation.fallback_checks import apply_fallback_checks
from raftfast.checks.evaluation.outcomes import CheckedElections, CheckedScenario
from raftfast.checks.evaluation.power import AlarmBudget
from raftfast.checks.evaluation.scenarios import Evaluation
from raftfast.checks.history.result import Version
from raftfast.checks.history.tracked_metrics import Tracker
from raftfast.checks.runner import check
from raftfast.checks.thresholds import (
    BREACHED,
    effective_thresholds,
    for_measured,
    read,
    read_measured,
)
from raftfast.comparisons.elections import Elections, elections


@cache
def population_ms(preset):
    """The failovers of three servers."""
    scenario = Scenario.preset(preset, ["cluster.nodes=3"])
    return run(scenario, trials=50_000, jobs=1).samples["election_ms"]


SHAPES = ("exact", "polled", "polled slowly", "slow rounds", "Pareto", "leaderless")


def draw(rng, shape, size, factor=1.0):
    """Election times in one of the SHAPES that real files have."""
    times_ms = factor * rng.choice(population_ms("etcd-3.5"), size)
    if shape.startswith("polled"):
        poll_ms = 1000 if shape == "polled slowly" else 250
        return np.ceil(times_ms / poll_ms) * poll_ms
    if shape == "slow rounds":
        return factor * (rng.normal(1000, 20, size) + 1500 * (rng.random(size) < 0.04))
    if shape == "Pareto":
        return factor * 1000 * (1 + rng.pareto(1.5, size))
    return np.where(rng.random(size) < 0.6 * (shape == "leaderless"), np.inf, times_ms)


def measure(rng, shape, size, factor=1.0):
    return {"": Elections(elections(draw(rng, shape, size, factor)))}


def breaches(shape, sizes, factor, pairs):
    """The fraction of pairs that breach each default threshold, and "any" of them."""
    rng, counts = np.random.default_rng(sizes), Counter(any=0)
    for _ in range(pairs):
        before, after = measure(rng, shape, sizes[0]), measure(rng, shape, sizes[1], factor)
        report = check(Checklist("", ()), Baseline.of(before, ""), elections=after)
        counts.update([*(x.metric for x in report.breaches), *["any"] * bool(report.breaches)])
    return {metric: count / pairs for metric, count in counts.items()}


def longer_tail(_, times_ms):
    """Stretch the slowest 7 % by half, and shorten the fastest 40 % to keep the mean."""
    low_ms, high_ms, shrink = _tail_shape()
    return times_ms * np.select([times_ms > high_ms, times_ms < low_ms], [1.5, shrink], 1)


@cache
def _tail_shape():
    all_ms = population_ms("etcd-3.5")
    low_ms, high_ms = np.quantile(all_ms, [0.4, 0.93])
    return low_ms, high_ms, 1 - 0.5 * all_ms[all_ms > high_ms].sum() / all_ms[all_ms < low_ms].sum()


REGRESSIONS = {
    "none": lambda _, ms: ms,
    "10 % slower": lambda _, ms: 1.1 * ms,
    "twice as slow": lambda _, ms: 2 * ms,
    "a tenth ten times as slow": lambda rng, ms: np.where(rng.random(ms.size) < 0.1, 10 * ms, ms),
    "p95 longer by half, equal mean and median": longer_tail,
    "5 % leaderless": lambda rng, ms: np.where(rng.random(ms.size) < 0.05, np.inf, ms),
}


def caught(regression, size, checks, limits=()):
    """The fraction of checks that fail if the function `regression` changes the new times."""
    rng, failed = np.random.default_rng(size), 0
    checklist = Checklist("", (), read_measured(dict(limits), None))
    for _ in range(checks):
        before = Baseline.of(measure(rng, "exact", size), "")
        after = Elections(elections(regression(rng, draw(rng, "exact", size))))
        failed += bool(check(checklist, before, elections={"": after}).breaches)
    return failed / checks


def caught_by_ranks(shape, size, factor, items, checks):
    """The power to catch a slowdown in one of several items, with and without the rank test."""
    rng = np.random.default_rng(size)
    failed = [0, 0]
    for _ in range(checks):
        old, new = (measure(rng, shape, size, side_factor)[""] for side_factor in (1, factor))
        ranked = list(MeasuredEvaluation("", for_measured({}, old, new), (), [old, new]).results())
        unranked = [replace(result, rank_p=None) for result in ranked]
        values = CheckedElections("", [], "", new, old).raw_values()
        for i, pending in enumerate([ranked, unranked]):
            budget = AlarmBudget.of(pending, speeds=0, looks=1)
            budget = budget._replace(named=items * budget.named, ranked=items * budget.ranked)
            results = apply_fallback_checks(budget.settled(pending), values, looks=1)
            failed[i] += any(result.status == BREACHED for result in results)
    return [count / checks for count in failed]


def caught_simulated(limits, factor, trials, checks):
    """For each threshold, the fraction of checks that fail with timers `factor` times as long."""
    failed = Counter()
    for seed in range(checks):
        sides = []
        for i, scale in enumerate((1, factor)):
            keys = [f"heartbeat-interval={100 * scale}", f"election-timeout={1000 * scale}"]
            scenario = Scenario.preset("etcd-3.5", ["cluster.nodes=3", *keys])
            sides.append(run(scenario, trials=trials, seed=2 * seed + i, jobs=1))
        before, after = (Record.of(side, None) for side in sides)
        for metric, text in limits:
            entry = ChecklistEntry(
                "", scenario, effective_thresholds(read({metric: text}, None), scenario)
            )
            results = [*Evaluation(entry, sides[1], after, before).results()]
            results = AlarmBudget.of(results, speeds=0, looks=1).settled(results)
            part = CheckedScenario("", results, entry, after, before, [], "", None)
            results = apply_fallback_checks(results, part.raw_values(), looks=1)
            failed[metric, text] += any(x.status == BREACHED for x in results)
    return {limit: count / checks for limit, count in failed.items()}


def false_steps(shape, sizes, runs, series):
    """The fraction of unchanged histories with a step. The runs cycle through `sizes`."""
    rng, found = np.random.default_rng([runs, *sizes]), 0
    for _ in range(series):
        each = (measure(rng, shape, sizes[i % len(sizes)]) for i in range(runs))
        versions = [Version("", measured=x) for x in each]
        found += any(
            x.steps for x in Tracker(None, ["election_ms.mean", "rate.censored"]).trends(versions)
        )
    return found / series


def worst(shares):
    return max((share for metric, share in shares.items() if metric != "any"), default=0.0)


def steps_found(factor, noise, series):
    """The fraction of histories with a step within one run of the true step.

    If there is no true step, any step counts.
    """
    rng, found = np.random.default_rng(1), 0
    for _ in range(series):
        at = rng.integers(5, 36)
        factors = np.where(np.arange(40) < at, 1, factor) * rng.lognormal(0, noise, 40)
        versions = [Version("", measured=measure(rng, "exact", 100, x)) for x in factors]
        steps = [step.version for trend in Tracker(None).trends(versions) for step in trend.steps]
        found += any(factor == 1 or abs(step - at) <= 1 for step in steps)
    return found / series
