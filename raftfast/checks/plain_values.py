"""The values of a part of a check, in a form that is the same for every kind of input."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from ..comparisons.benchmark_runs import failed_rounds
from ..comparisons.elections import CENSORED, Elections, applies_to, without_limit
from ..comparisons.sides import TwoSides
from ..statistics.benchmark_runs import values_ms, without_timer
from ..statistics.estimate import Estimate
from ..statistics.metric import Metric
from ..statistics.observed import Observed, observed
from .record import Record
from .result import CheckResult
from .thresholds import BREACHED, Threshold

_TIMES_MIN = 3
"""Fewer single times may double by chance."""
_ELECTIONS_MIN = 5
"""Fewer elections may all exceed an absolute limit by chance."""
_TIMES_PER_FLUKE = 6
_CENTRAL = 1.5
"""The central values of n sorted times number about this multiple of the square root of n. Plain
medians would not do, because split votes make a median jump between two humps."""


class PlainTimes(NamedTuple):
    """The times of one measurement, in ms. A censored time is its bound, or inf in `high`.

    Attributes:
        most: A time that five in six of the times reach.
        low: The lowest of the central values. With up to five times, all are central.
        median: The median.
        high: The highest of the central values.
        are_enough: Whether a doubling of these times is too unlikely to be chance.
    """

    most: float
    low: float
    median: float
    high: float
    are_enough: bool

    @classmethod
    def of(cls, sample: Observed, *, are_means: bool = False) -> PlainTimes | None:
        size = sample.size
        if not size:
            return None
        outer = max(0, int((size - _CENTRAL * math.sqrt(size)) / 2))
        return cls(
            most=sample.lowest.at(size // _TIMES_PER_FLUKE + 1),
            low=sample.lowest.at(outer + 1),
            median=sample.quantile_range(0.5)[0],
            high=float(sample.highest(np.array([size - outer]))[0]),
            are_enough=size >= _TIMES_MIN or are_means,
        )


class PlainSide(NamedTuple):
    """The trials, elections or rounds of one side.

    Attributes:
        size: Their number.
        failures: How many of them found no leader, or failed.
        times: Returns the times of a measurement such as election_ms, or None if it has none.
        mean: Returns the mean of a measurement of simulated trials, with its interval.
    """

    size: int
    failures: int
    times: Callable[[str], PlainTimes | None]
    mean: Callable[[str], Estimate] | None = None

    @property
    def failure_rate(self) -> float:
        return self.failures / self.size

    @property
    def has_only_failures(self) -> bool:
        return self.failures == self.size


class FailureTerms(NamedTuple):
    """The words for some failures, as in "3 of 9 failed", and for nothing but failures."""

    failed: str
    all_failed: str


OF_ELECTIONS = FailureTerms("found no leader", "no election found a leader")
OF_ROUNDS = FailureTerms("failed", "every round failed")


@dataclass(frozen=True)
class PlainValues:
    """The view of a part's values that all kinds of parts have in common.

    Attributes:
        blank: A result of this part, without a metric.
        new: The values of this check.
        old: The values of the baseline, if there is one.
        off: The metrics that the user has turned "off".
        main_time: The measurement that matters most.
        terms: The words for failures.
        size_min: The smallest sample that may breach an absolute limit without a test.
        may_fail: Whether the part may be meant to have no leader.
        growth: The factor by which the times may grow only because trials last longer.
        most_after_zero_ms: What counts as the doubling of a time that was 0.
        timeout_ms: The shortest election timeout of a simulated baseline.
        are_failures_errors: Whether a single new failure is an error in the code, and not chance.
    """

    blank: CheckResult
    new: PlainSide
    old: PlainSide | None
    off: Collection[str]
    main_time: str = "election_ms"
    terms: FailureTerms = OF_ELECTIONS
    size_min: int = _ELECTIONS_MIN
    may_fail: bool = False
    growth: float = 1.0
    most_after_zero_ms: float = math.inf
    timeout_ms: float = math.inf
    are_failures_errors: bool = False

    def times(self, column: str) -> tuple[PlainTimes | None, PlainTimes | None]:
        """Return the new times of a measurement, and the times of the baseline."""
        return self.new.times(column), self.old.times(column) if self.old else None

    def added_result(self, limit: Threshold) -> CheckResult:
        """Return the breach of a limit that the user has not set."""
        return replace(
            self.blank, metric=limit.metric, threshold=limit, status=BREACHED, is_stand_in=True
        )


def of_record(record: Record, later: Record | None = None) -> PlainSide:
    """Return simulated trials. A baseline is judged by the time limit of the `later` run."""
    failures = record.censored
    if later is not None and later.censored and later.stop.horizon_ms < record.stop.horizon_ms:
        change = TwoSides(record.side(), later.side(), paired=False).find(CENSORED)
        if change and change.reference:
            failures = round(change.reference * record.trials)

    def times(column: str) -> PlainTimes | None:
        return PlainTimes.of(record.histograms().observed(column, record.stop))

    def mean(column: str) -> Estimate:
        # As in a summary, the interval allows for outages that these trials have not seen.
        outage_ms = record.timeouts_ms[1] if record.stop.lasting_ms else None
        sample = record.histograms().observed(column, record.stop, outage_ms)
        return sample.estimate(Metric.of(f"{column}.mean"))

    return PlainSide(record.trials, failures, times, mean)


def of_measured(side: Elections, earlier: Elections | None = None) -> PlainSide:
    """Return measured times. Runs are relieved of the timer's share that `earlier` runs lack."""

    def times(column: str) -> PlainTimes | None:
        metric = f"{column}.p50"
        if not applies_to(metric, side):
            return None
        if side.method.is_folder or side.method.is_summary:
            return _of_runs(side, earlier)
        return PlainTimes.of(without_limit(side.sample_of(metric)), are_means=side.are_means)

    if side.method.is_folder:
        failures, successes = failed_rounds(side)
        return PlainSide(failures + successes, failures, times)
    return PlainSide(side.size, side.failures, times)


def _of_runs(side: Elections, earlier: Elections | None) -> PlainTimes | None:
    """Return the medians of the runs or, with too few runs, the quartiles that the files state."""
    runs = side.runs
    medians_ms: Sequence[float] = values_ms(runs, "p50")
    if medians_ms[0] == math.inf:
        return None
    if earlier is not None:
        medians_ms = without_timer(medians_ms, runs, earlier.runs)
    of_medians = PlainTimes.of(observed(np.array(medians_ms)))
    if of_medians is None or of_medians.are_enough or side.method.is_folder:
        return of_medians
    stated = [run.statistics_ms for run in runs]
    minima_ms = [statistics.get("min") or 0.0 for statistics in stated]
    lower_quartiles_ms = [statistics.get("p25") or math.inf for statistics in stated]
    upper_quartiles_ms = [statistics.get("p75") or 0.0 for statistics in stated]
    are_means = all(run.iterations != 1 for run in runs)
    return PlainTimes(
        most=min(minima_ms),
        low=min(of_medians.low, *lower_quartiles_ms),
        median=of_medians.median,
        high=max(of_medians.high, *upper_quartiles_ms),
        are_enough=side.size >= _TIMES_MIN or are_means,
    )
