"""The raw values for the fallback checks, in a form that is the same for every kind of input."""

import math
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from raftfast.checks.baselines.record import Record
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import BREACHED, Threshold
from raftfast.comparisons.elections import CENSORED, Elections, applies_to, without_limit
from raftfast.comparisons.sides import TwoSides
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.metric import Metric
from raftfast.statistics.observed import Observed

TIMES_MIN = 3
"""The minimum number of individual times. A smaller sample may double by chance."""
_ELECTIONS_MIN = 5
"""The minimum number of elections. A smaller sample may exceed an absolute threshold by chance."""
_TIMES_PER_OUTLIER = 6
_CENTRAL = 1.5
"""The central values of n sorted times are the middle _CENTRAL * sqrt(n) values.

The median alone is unreliable, because split votes make it jump between two modes.
"""


class RawTimes(NamedTuple):
    """The times of one measurement, in ms. A censored time is its bound, or inf in `high`.

    Attributes:
        p17: The 17th percentile. Five in six of the times are at least this long.
        low: The lowest of the central values. With up to five times, all are central.
        median: The median.
        high: The highest of the central values.
        are_enough: Whether a doubling of these times is too unlikely to be chance.
    """

    p17: float
    low: float
    median: float
    high: float
    are_enough: bool

    @classmethod
    def of(cls, sample: Observed, *, are_means: bool = False) -> RawTimes | None:
        size = sample.size
        if not size:
            return None
        outer = max(0, int((size - _CENTRAL * math.sqrt(size)) / 2))
        return cls(
            p17=sample.lowest.at(size // _TIMES_PER_OUTLIER + 1),
            low=sample.lowest.at(outer + 1),
            median=sample.quantile_range(0.5)[0],
            high=float(sample.highest(np.array([size - outer]))[0]),
            are_enough=size >= TIMES_MIN or are_means,
        )


class RawSide(NamedTuple):
    """The trials, elections or rounds of one side.

    Attributes:
        size: The number of trials, elections or rounds.
        failures: How many of them produced no leader, or failed.
        times: Returns the times of a measurement such as election_ms, or None if it has none.
        mean: Returns the mean of a measurement of simulated trials, with its interval.
    """

    size: int
    failures: int
    times: Callable[[str], RawTimes | None]
    mean: Callable[[str], Estimate] | None = None

    @property
    def failure_rate(self) -> float:
        return self.failures / self.size

    @property
    def has_only_failures(self) -> bool:
        return self.failures == self.size


class FailureTerms(NamedTuple):
    """The phrases for some failures, as in "3 of 9 failed", and for complete failure."""

    failed: str
    all_failed: str


ELECTION_TERMS = FailureTerms("produced no leader", "no election produced a leader")


@dataclass(frozen=True)
class RawValues:
    """The raw values of one part of a check, and the parameters of its fallback checks.

    Attributes:
        blank: A template for this part's results, without a metric.
        new: The values of this check.
        old: The values of the baseline, if there is one.
        off: The metrics that the user has turned "off".
        primary_metric: The time measurement that is checked even without a threshold.
        terms: The phrases that describe failures.
        size_min: The smallest sample that may breach an absolute threshold without a test.
        may_fail: Whether the absence of a leader may be intended.
        loses_majority: Whether the scenario's own events take down a majority.
        growth: The factor by which the times may grow merely because trials last longer.
        allowed_after_zero_ms: The largest allowed value of a time that was 0 in the baseline.
        timeout_ms: The shortest election timeout of a simulated baseline.
        are_failures_errors: Whether a single new failure indicates a bug rather than chance.
    """

    blank: CheckResult
    new: RawSide
    old: RawSide | None
    off: Collection[str]
    primary_metric: str = "election_ms"
    terms: FailureTerms = ELECTION_TERMS
    size_min: int = _ELECTIONS_MIN
    may_fail: bool = False
    loses_majority: bool = False
    growth: float = 1.0
    allowed_after_zero_ms: float = math.inf
    timeout_ms: float = math.inf
    are_failures_errors: bool = False

    def times(self, column: str) -> tuple[RawTimes | None, RawTimes | None]:
        """Return the new times of a measurement, and the times of the baseline."""
        return self.new.times(column), self.old.times(column) if self.old else None

    def added_result(self, threshold: Threshold) -> CheckResult:
        """Return a breach of a threshold that the user has not set."""
        return replace(
            self.blank,
            metric=threshold.metric,
            threshold=threshold,
            status=BREACHED,
            is_stand_in=True,
        )


def simulated_values(record: Record, later: Record | None = None) -> RawSide:
    """Return a record's raw values. A baseline's failures use the `later` run's time limit."""
    failures = record.censored
    if later is not None and later.censored and later.stop.horizon_ms < record.stop.horizon_ms:
        change = TwoSides(record.side(), later.side(), paired=False).find(CENSORED)
        if change and change.reference:
            failures = round(change.reference * record.trials)

    def times(column: str) -> RawTimes | None:
        return RawTimes.of(record.histograms().observed(column, record.stop))

    def mean(column: str) -> Estimate:
        # As in a summary, the interval allows for outages that did not occur in these trials.
        outage_ms = record.timeouts_ms[1] if record.stop.lasting_ms else None
        sample = record.histograms().observed(column, record.stop, outage_ms)
        return sample.estimate(Metric.of(f"{column}.mean"))

    return RawSide(record.trials, failures, times, mean)


def measured_values(side: Elections) -> RawSide:
    def times(column: str) -> RawTimes | None:
        metric = f"{column}.p50"
        if not applies_to(metric, side):
            return None
        return RawTimes.of(without_limit(side.sample_of(metric)), are_means=side.are_means)

    return RawSide(side.size, side.failures, times)
