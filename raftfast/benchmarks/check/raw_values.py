"""The raw values of a benchmark, for the fallback checks."""

import math
from collections.abc import Sequence

import numpy as np

from raftfast.benchmarks.run_times import values_ms, without_timer
from raftfast.benchmarks.runs import failed_rounds
from raftfast.checks.evaluation.raw_values import (
    TIMES_MIN,
    FailureTerms,
    RawSide,
    RawTimes,
    measured_values,
)
from raftfast.comparisons.elections import Elections, applies_to
from raftfast.statistics.observed import observed

ROUND_TERMS = FailureTerms("failed", "every round failed")


def benchmark_values(side: Elections, earlier: Elections | None = None) -> RawSide:
    """Return a side's raw values, minus any timer overhead that the `earlier` runs lack."""
    if not (side.method.is_folder or side.method.is_summary):
        return measured_values(side)

    def times(column: str) -> RawTimes | None:
        return _run_times(side, earlier) if applies_to(f"{column}.p50", side) else None

    if side.method.is_folder:
        failures, successes = failed_rounds(side)
        return RawSide(failures + successes, failures, times)
    return RawSide(side.size, side.failures, times)


def _run_times(side: Elections, earlier: Elections | None) -> RawTimes | None:
    """Return the medians of the runs or, with too few runs, the quartiles that the files report."""
    runs = side.runs
    medians_ms: Sequence[float] = values_ms(runs, "p50")
    if medians_ms[0] == math.inf:
        return None
    if earlier is not None:
        medians_ms = without_timer(medians_ms, runs, earlier.runs)
    median_times = RawTimes.of(observed(np.array(medians_ms)))
    if median_times is None or median_times.are_enough or side.method.is_folder:
        return median_times
    summaries = [run.statistics_ms for run in runs]
    minima_ms = [statistics.get("min") or 0.0 for statistics in summaries]
    lower_quartiles_ms = [statistics.get("p25") or math.inf for statistics in summaries]
    upper_quartiles_ms = [statistics.get("p75") or 0.0 for statistics in summaries]
    are_means = all(run.iterations != 1 for run in runs)
    return RawTimes(
        p17=min(minima_ms),
        low=min(median_times.low, *lower_quartiles_ms),
        median=median_times.median,
        high=max(median_times.high, *upper_quartiles_ms),
        are_enough=side.size >= TIMES_MIN or are_means,
    )
