"""What the runs and rounds of a benchmark show: their kind, their metrics and their failures."""

import math
from collections.abc import Iterable, Sequence

from msgspec.structs import replace
lazy from scipy.stats import fisher_exact

from raftfast._util.error_messages import Origin
from raftfast._util.wording import fitting_unit, joined
from raftfast.checks.result import short_metric
from raftfast.comparisons.elections import CENSORED, MINIMUM, Elections
from raftfast.readers.run_summary import RunSummary
from raftfast.statistics.differences import ALPHA
from raftfast.statistics.metric import Metric, full_metric
from . import run_times
from .outliers import outlier_notes
from .run_times import (
    RUNS_WANTED,
    SAME,
    SINGLE_ROUND_TOLERANCE,
    SINGLE_VALUE_TOLERANCE,
    SLOWER,
    TOLERANCE,
    UNDECIDED,
    RunChange,
)

MEAN = "election_ms.mean"
MEDIAN = "election_ms.p50"

FAILED = "failed"
"""The verdict on a benchmark that has no time."""

MORE_RUNS = (
    f"Run both versions in turn, at least {RUNS_WANTED} times each, and give a folder of files "
    "for each version."
)

_ELECTION_MIN_MS = 20.0
"""A shorter time is no election, because it is below any practical election timeout."""
_ELECTION_SD_MIN = 0.05
"""The least relative spread of elections. Of 28 recordings, only one of MongoDB has less."""

_STATISTICS = {"min", "mean", "p50", "p90", "p95", "p99", "max"}


def are_runs(sides: Iterable[Elections]) -> bool:
    return any(side.method.is_folder for side in sides)


def is_benchmark(sides: Iterable[Elections]) -> bool:
    """Return whether a benchmark tool has measured a side. Its times may not be elections."""
    return any(side.method.tool for side in sides)


def are_elections(sides: Sequence[Elections]) -> bool:
    """Return whether a benchmark's rounds are random, like elections, rather than times of code.

    This chooses the statistic that represents a run. Of two versions, one is enough, because a
    change may add the split votes that make the rounds vary. In a longer history, half of the
    versions are enough.
    """
    return 2 * sum(map(_has_random_rounds, sides)) >= len(sides)


def _has_random_rounds(side: Elections) -> bool:
    runs = [run for run in side.runs if run.has_times]
    return not side.method.count_unit and 2 * sum(map(_is_random, runs)) > len(runs)


def _is_random(run: RunSummary) -> bool:
    mean_ms = run.value_ms("mean")
    # A round that is the mean of several elections varies less than they do.
    sd_ms = run.value_ms("sd") * math.sqrt(max(run.iterations, 1))
    return mean_ms >= _ELECTION_MIN_MS and _ELECTION_SD_MIN * mean_ms <= sd_ms < math.inf


def file_tolerance(sides: Sequence[Elections]) -> float | None:
    """Return the default tolerance of the mean in single files, or None for measured elections."""
    has_times = all(failure_rate(side) < 1 for side in sides)
    if (has_times and all(side.method.tool for side in sides)) or sides[-1].method.count_unit:
        return run_tolerance(sides)
    if all(map(has_single_value, sides)) or are_single_means(sides):
        return run_tolerance(sides)
    return None


def run_tolerance(sides: Sequence[Elections]) -> float:
    """Return the default tolerance for runs, which is wider if no side shows any variation."""
    if sides[-1].method.count_unit or not all(map(_is_one_time, sides)):
        return TOLERANCE
    return SINGLE_VALUE_TOLERANCE if are_single_means(sides) else SINGLE_ROUND_TOLERANCE


def _is_one_time(side: Elections) -> bool:
    if side.method.is_folder:
        return sum(run.rounds for run in side.runs) < 2
    return has_single_value(side)


def compared_runs(side: Elections, other: Elections) -> Sequence[RunSummary]:
    """Return a side's runs. Beside a single mean, each mean in a file counts as one run."""
    has_several_means = side.are_means and not side.method.is_summary and side.size > 1
    if side.method.is_folder or not has_several_means or not _is_one_time(other):
        return side.runs
    iterations = min(run.iterations for run in side.runs)
    runs = [RunSummary.of([time_ms], are_means=True) for time_ms in side.sample.by_trial.tolist()]
    return [replace(run, iterations=iterations) for run in runs]


def unit_of_times(sides: Iterable[Elections]) -> tuple[str, float]:
    """Return the `fitting_unit` for the fastest typical time of these sides."""
    sides = list(sides)
    count_unit = sides[0].method.count_unit if sides else ""
    medians_ms = [
        side.sample.ascending[side.sample.seen // 2] for side in sides if side.sample.seen
    ]
    return fitting_unit(min(filter(None, medians_ms), default=1.0), count_unit)


def has_single_value(side: Elections) -> bool:
    """Return whether a file gives no information about the spread of its times."""
    if side.method.is_summary:
        return side.size < 2 or side.moments is None
    return side.size < 2


def are_single_means(sides: Iterable[Elections]) -> bool:
    """Return whether some side has a single value, and each such value is a mean."""
    singles = [side for side in sides if has_single_value(side) and side.sample.seen]
    return bool(singles) and all(map(_is_mean, singles))


def _is_mean(side: Elections) -> bool:
    run = side.runs[0]
    if run.iterations:
        return run.iterations > 1 or run.rounds > 1
    return side.are_means


def noise_caveats(benchmarks: Iterable[Sequence[Elections]]) -> list[str]:
    """Given the sides of each benchmark, return a clause if the noise between runs is ignored."""
    for sides in benchmarks:
        sizes = [len(side.runs) for side in sides if side.method.tool]
        if 1 in sizes:
            return [
                "one run cannot tell a change from noise, as it does not show how much runs vary"
            ]
        if sizes and not are_runs(sides):
            return ["pooled files cannot tell a change from the noise between runs"]
    return []


def noise_notes(benchmarks: Iterable[Sequence[Elections]]) -> list[str]:
    benchmarks = list(benchmarks)
    notes = outlier_notes(side for sides in benchmarks for side in sides)
    if clauses := noise_caveats(benchmarks):
        notes.append(f"{clauses[0].capitalize()}. {MORE_RUNS}")
    elif any(are_runs(sides) and has_few_runs(sides) for sides in benchmarks):
        notes.append(MORE_RUNS)
    return notes


def has_few_runs(sides: Sequence[Elections], metric: str = MEAN) -> bool:
    """Return whether a compared side has some runs with a value of this metric, but too few."""
    statistic = Metric.of(metric).statistic
    sizes = []
    for side in sides:
        sizes.append(sum(run.value_ms(statistic) < math.inf for run in side.runs))
    return len(sides) > 1 and any(0 < size < RUNS_WANTED for size in sizes)


def run_metrics(sides: Iterable[Elections]) -> list[str]:
    """Return the metrics that some run of each side has. The first is the default."""
    sides = list(sides)
    shared = set(_STATISTICS)
    for side in sides:
        stated = [run.statistics_ms for run in side.runs if run.has_times]
        if stated:
            shared &= set().union(*stated)
    metrics = [f"election_ms.{statistic}" for statistic in shared]
    # Split votes never change the fastest election.
    default = MEAN if are_elections(sides) else MINIMUM
    return sorted(metrics, key=lambda metric: (metric != default, metric != MEAN, metric))


def chosen_metrics(sides: Sequence[Elections], requested: Sequence[str]) -> list[str]:
    """Return the default, or the times that were asked for. Raises InputError if one is unknown."""
    available = run_metrics(sides)
    wanted = [metric for metric in map(full_metric, requested) if metric != CENSORED]
    for metric in wanted:
        if metric not in available:
            raise Origin("metrics").wrong(short_metric(metric), available_statistics_message(sides))
    return wanted or available[:1]


def available_statistics_message(sides: Sequence[Elections]) -> str:
    """Return a message that lists the statistics that these runs have."""
    statistics = [short_metric(metric) for metric in run_metrics(sides)]
    return f"these runs have only {joined(statistics)}"


def values_ms(side: Elections, metric: str) -> list[float]:
    return run_times.values_ms(side.runs, Metric.of(metric).statistic)


def benchmark_change(
    old: Elections, new: Elections, metric: str, tolerance: float = TOLERANCE
) -> RunChange:
    old_runs, new_runs = compared_runs(old, new), compared_runs(new, old)
    return run_times.judge_change(old_runs, new_runs, Metric.of(metric).statistic, tolerance)


def default_verdict(old: Elections, new: Elections, metric: str, tolerance: float) -> str:
    """Return the verdict under a `run_tolerance`, which does not call a visible change the same."""
    verdict = benchmark_change(old, new, metric, tolerance).verdict
    if verdict == SAME and benchmark_change(old, new, metric).verdict != SAME:
        return UNDECIDED  # Only the wide tolerance for a single value covers this change.
    return verdict


def has_slower_median(old: Elections, new: Elections) -> bool:
    """Return whether the minimum hides a slowdown, which happens if the rounds are random."""
    if not {MINIMUM, MEDIAN} <= set(run_metrics([old, new])):
        return False
    tolerance = run_tolerance([old, new])
    is_median_slower = benchmark_change(old, new, MEDIAN, tolerance).verdict == SLOWER
    return is_median_slower and benchmark_change(old, new, MINIMUM, tolerance).verdict != SLOWER


def finite(value: float) -> float | None:
    return value if math.isfinite(value) else None


def failure_rate(side: Elections) -> float:
    failed, passed = failed_rounds(side)
    return failed / (failed + passed)


def failed_rounds(side: Elections) -> tuple[int, int]:
    """Return the numbers of rounds that have failed and that have succeeded."""
    failed = sum(run.failures for run in side.runs)
    return failed, sum(run.rounds for run in side.runs) - failed


def fails_more_often(side: Elections, other: Elections) -> bool:
    """Return whether `side` clearly fails more often than `other`.

    Machine load does not cause failures, so the rounds of all runs are pooled. If `other` never
    fails, even a few rounds are enough when `side` fails in every run or throughout one run.
    """
    if failure_rate(side) <= failure_rate(other):
        return False
    runs = [run for run in side.runs if run.rounds]
    fails_in_every_run = all(run.failures for run in runs)
    fails_a_whole_run = any(run.failures == run.rounds for run in runs)
    is_broken = fails_in_every_run or fails_a_whole_run
    if is_broken and not failure_rate(other):
        return True
    return p_of_failures(side, other) < ALPHA


def p_of_failures(*sides: Elections) -> float:
    table = [failed_rounds(side) for side in sides]
    return float(fisher_exact(table).pvalue)


def shown_metric(side: Elections) -> str:
    """Return the metric that a table shows for a benchmark that only one side has."""
    return run_metrics([side])[0] if side.method.is_folder else MEAN


def best_ms(side: Elections) -> float:
    """Return the `shown_metric` of the best run."""
    return min(values_ms(side, shown_metric(side)))
