"""Compares benchmarks run by run, if a side is a folder of runs."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from .._util.error_messages import Origin
from .._util.wording import joined
from ..errors import InputError
from ..readers.run_summary import RunSummary
from ..statistics.benchmark_runs import FASTER, RUNS, SLOWER, UNDECIDED, RunChange
from ..statistics.differences import ALPHA, UNKNOWN, quotient
from ..statistics.metric import Metric, full_metric
from ..statistics.ranks import chance_of_ranks
from .elections import CENSORED, Elections, side_of
from .metric_rows import Comparison
from .result import Compared, PairwiseResult

MINIMUM = "election_ms.min"

MORE_RUNS = (
    f"Run both versions in turn, at least {RUNS} times each, and give a folder of files for each "
    "version."
)


def are_runs(sides: Iterable[Elections]) -> bool:
    return any(side.method.is_folder for side in sides)


def runs_of(side: Elections) -> Sequence[RunSummary]:
    """Times without recorded runs, such as those of an earlier baseline, count as one run."""
    if side.method.runs:
        return side.method.runs
    run = RunSummary.of(side.sample.by_trial.tolist(), are_means=side.are_means)
    only_mean = RunSummary(run.rounds, {"mean": run.statistics_ms["mean"]}, run.failures)
    return [only_mean if side.method.is_summary else run]


def noise_caveats(benchmarks: Iterable[Sequence[Elections]]) -> list[str]:
    """Given the sides of each benchmark, return a clause if the noise between runs is ignored."""
    for sides in benchmarks:
        sizes = [len(runs_of(side)) for side in sides if side.method.tool]
        if 1 in sizes:
            return [
                "one run cannot tell a change from noise, as it does not show how much runs vary"
            ]
        if sizes and not are_runs(sides):
            return ["pooled files cannot tell a change from the noise between runs"]
    return []


def noise_notes(benchmarks: Iterable[Sequence[Elections]]) -> list[str]:
    benchmarks = [*benchmarks]
    if clauses := noise_caveats(benchmarks):
        return [f"{clauses[0].capitalize()}. {MORE_RUNS}"]
    return [MORE_RUNS] if any(map(has_few_runs, benchmarks)) else []


def has_few_runs(sides: Sequence[Elections]) -> bool:
    return len(sides) > 1 and are_runs(sides) and any(len(runs_of(x)) < RUNS for x in sides)


def run_metrics(sides: Iterable[Elections]) -> list[str]:
    """Return the metrics that every run has. The first is the default."""
    shared = set.intersection(*({*run.statistics_ms} for side in sides for run in runs_of(side)))
    return sorted((f"election_ms.{x}" for x in shared - {"sd"}), key=_default_first)


def _default_first(metric: str) -> tuple[bool, str]:
    return metric != MINIMUM, metric


def chosen_metrics(sides: Iterable[Elections], asked: Sequence[str]) -> list[str]:
    """Return the default, or the times that were asked for. Raises InputError if one is unknown."""
    known, wanted = run_metrics(sides), [x for x in map(full_metric, asked) if x != CENSORED]
    for metric in wanted:
        if metric not in known:
            raise Origin("metrics").wrong(metric, only_known(known))
    return wanted or known[:1]


def only_known(metrics: Sequence[str]) -> str:
    return f"these runs have only {joined([Metric.of(x).statistic for x in metrics])}"


def values_ms(side: Elections, metric: str) -> list[float]:
    return [run.value_ms(Metric.of(metric).statistic) for run in runs_of(side)]


def change_of(old: Elections, new: Elections, metric: str) -> RunChange:
    return RunChange.of(values_ms(old, metric), values_ms(new, metric))


def finite(value: float) -> float | None:
    return value if math.isfinite(value) else None


def failure_rate(side: Elections) -> float:
    failed, passed = _rounds(side)
    return failed / (failed + passed)


def _rounds(side: Elections) -> tuple[int, int]:
    failed = sum(run.failures for run in runs_of(side))
    return failed, sum(run.rounds for run in runs_of(side)) - failed


def fails_more_often(side: Elections, other: Elections) -> bool:
    """A busy machine causes no failures, so all rounds count. Even very few rounds suffice if the
    other side never fails, and this side fails in every run or in a whole run."""
    if failure_rate(side) <= failure_rate(other):
        return False
    runs = runs_of(side)
    is_broken = all(x.failures for x in runs) or any(x.failures == x.rounds for x in runs)
    return (is_broken and not failure_rate(other)) or _p_of_failures(side, other) < ALPHA


def _p_of_failures(*sides: Elections) -> float:
    from scipy.stats import fisher_exact

    return float(fisher_exact([*map(_rounds, sides)]).pvalue)


def compare_runs(
    sides: Mapping[str, Elections], reference: str, tolerance: float, metrics: Sequence[str]
) -> Compared:
    """Compare the sides of one benchmark with its reference."""
    old, pairs, chosen = sides[reference], [], chosen_metrics(sides.values(), metrics)
    others = {name: side for name, side in sides.items() if name != reference}
    for name, new in others.items():
        if conflict := old.method.conflict(new.method):
            problem = "{} and {} differ in {}: {} and {}".format(reference, name, *conflict)
            raise InputError(problem, key="compare")
        rows = [_of_failures(old, new)] if failure_rate(old) or failure_rate(new) else []
        rows += (_of_times(old, new, metric, tolerance) for metric in chosen)
        size = min(len(runs_of(old)), len(runs_of(new)))
        pairs.append(PairwiseResult(name, {}, size, False, tuple(rows)))
    listed = tuple(side_of(name, sides[name]) for name in (reference, *others))
    return Compared(
        reference, listed, tuple(pairs), tolerance, "none", len(pairs), asked=(*chosen,)
    )


def _of_times(old: Elections, new: Elections, metric: str, tolerance: float) -> Comparison:
    before, after = (np.array(values_ms(side, metric)) for side in (old, new))
    p = min(1.0, 2 * chance_of_ranks(before, after), 2 * chance_of_ranks(after, before))
    change = change_of(old, new, metric)
    words = change.verdict(tolerance)
    verdict = {SLOWER: "higher", FASTER: "lower"}.get(words, words)
    return _row(metric, finite(change.old.best), finite(change.new.best), p, verdict, words)


def _of_failures(old: Elections, new: Elections) -> Comparison:
    verdict = words = UNDECIDED
    if fails_more_often(new, old):
        verdict, words = "higher", "more failures"
    elif fails_more_often(old, new):
        verdict, words = "lower", "fewer failures"
    p = _p_of_failures(old, new)
    return _row(CENSORED, failure_rate(old), failure_rate(new), p, verdict, words)


def _row(
    metric: str, old: float | None, new: float | None, p: float, verdict: str, words: str
) -> Comparison:
    change, ratio = None if old is None or new is None else new - old, quotient(new, old)
    return Comparison(metric, old, new, change, UNKNOWN, ratio, UNKNOWN, p, p, verdict, None, words)
