"""Evaluates a run of a scenario against its thresholds and against the baseline.

If the run and the baseline have the same digest, nothing has changed and no statistics are needed.
Otherwise the two distributions are compared. Runs with the same seed use the same random numbers,
but a baseline stores only histograms, so its trials cannot be paired with the new trials. The runs
are therefore compared as independent samples, which makes the intervals wider than necessary, but
never too narrow.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np

from .._util.units import MS_MAX
from ..comparisons.elections import (
    CENSORED,
    CHANGES,
    OF_INCIDENTS,
    Elections,
    election_difference,
    election_estimate,
    further_column,
    is_known,
)
from ..comparisons.metric_rows import Comparison, compare
from ..comparisons.metrics import AGAINST, is_rate, plain
from ..comparisons.sides import Trials, TwoSides
from ..statistics.differences import UNKNOWN, Difference, Ends
from ..statistics.histograms.on_request import Estimate
from ..statistics.intervals import quantile_ranks, trials_for
from ..statistics.metric import Metric
from ..statistics.quantiles import Sample
from ..statistics.ranks import chance_of_ranks
from ..statistics.summary import wilson
from .baseline import Record
from .checklist import ChecklistEntry
from .power import is_blind, limits_by_column
from .result import CHANGED, NO_EVIDENCE, CheckResult, as_changes
from .thresholds import (
    ALL,
    ALONE,
    BREACHED,
    DIGEST,
    OK,
    THROUGHPUT,
    UNCHECKED,
    UNDECIDED,
    ByMetric,
    Threshold,
    ThresholdEvidence,
    chosen,
    for_measured,
    why_idle,
)

if TYPE_CHECKING:
    from ..runs.result import Result

_Change = Difference | Comparison

_BIN = 1e-3
"""The largest relative error of a quantile that is read from a histogram."""

_FAILURES = {CENSORED, CHANGES, *OF_INCIDENTS} - {"rate.reclaims"}
"""The rates that are never 100 % in a healthy system. Reclaims can be a mere habit of the log."""

_FEW = 20
"""A sample of fewer times also gets the rank test, because one outlier ruins its intervals."""

_FAR, _FAR_LEVEL = 1.499, 0.005
"""A slowdown by half is tested at this level however many tests a check has, because unchanged
times hardly ever show one. Five rounds on each side cannot reach a level below 1/252."""


@dataclass
class _Evaluation(ABC):
    """The base class that evaluates a set of trials against thresholds.

    Attributes:
        name: The name of the scenario or of the measured elections.
        thresholds: The thresholds to evaluate.
        trials: The number of trials.
        is_compared: Whether there is a baseline.
        same: Whether the results equal the results in the baseline.
        off: The metrics that must not get a threshold.
        earlier_trials: The number of trials in the baseline.
        counted: What messages call the trials.
    """

    name: str
    thresholds: Sequence[Threshold]
    trials: int
    is_compared: bool
    same: bool = False
    off: Collection[str] = ()
    earlier_trials = 0
    counted = "trials"

    @abstractmethod
    def _samples(self, metric: str) -> list[Sample]:
        """Return the values behind a metric, in the baseline and in this run."""

    @abstractmethod
    def _find(self, metric: str) -> Difference | None:
        """Return a metric's difference from the baseline, or None if it has none."""

    @abstractmethod
    def _estimate(self, metric: str) -> Estimate:
        """Return a metric's value in this run, with its interval."""

    def _digest(self, threshold: Threshold) -> CheckResult:
        raise NotImplementedError

    def _others(self) -> Iterator[CheckResult]:
        """Yield the results for the metrics that no threshold names."""
        yield from ()

    def _values(self, metric: str, difference: _Change) -> tuple[float | None, float | None]:
        """Return the baseline's value and the new value, as precisely as they are known."""
        return difference.reference, difference.value

    def results(self) -> Iterator[CheckResult]:
        """Yield a result for each threshold in order, then for each changed metric without one.

        Throughput thresholds are skipped, because the runner evaluates them separately.
        """
        results = [*self._of_thresholds()]
        if self.is_compared and not self.same:
            results += self._others()
            added = [
                x for group in limits_by_column(results).values() for x in self._stand_ins(group)
            ]
            added += self._behind_deadlines(results)
            names = {x.metric for x in added}
            results = [x for x in results if x.threshold or plain(x.metric) not in names] + added
        yield from results

    def _stand_ins(self, limited: Sequence[CheckResult]) -> Iterator[CheckResult]:
        """If the sample is too small for all limits on a measurement, apply them to its middle.

        Otherwise a limit on p99 would let a hundred elections pass even if all times had doubled.
        """
        if not all(map(is_blind, limited)):
            return
        limits = [replace(x.threshold, metric=x.metric) for x in limited if x.threshold]
        loosest = max(limits, key=lambda x: (x.of == "ratio", x.high or 0.0))
        yield from self._on_middle(loosest, [x.metric for x in limits])

    def _behind_deadlines(self, results: Sequence[CheckResult]) -> Iterator[CheckResult]:
        """Forbid a doubling of each time whose only relative limits are on deadlines.

        A deadline that all trials meet, or that most trials miss, shows no slowdown of any size.
        """
        limited = {*limits_by_column(results)}
        for threshold in (x.threshold for x in results if x.threshold and x.status != UNCHECKED):
            named = Metric.of(threshold.metric)
            is_limit = threshold.is_relative and threshold.high is not None
            if is_limit and named.over_ms is not None and named.column not in limited:
                limited.add(named.column)
                yield from self._on_middle(
                    replace(threshold, text="<= +100%", of="ratio", high=1.0)
                )

    def _on_middle(self, limit: Threshold, others: Sequence[str] = ()) -> Iterator[CheckResult]:
        """Apply a limit to the mean and the median, unless they are off or among the `others`."""
        named, taken = Metric.of(limit.metric), {*self.off, *others}
        for metric in (f"{named.column}.mean", f"{named.column}.p50"):
            if metric not in map(plain, taken) and (difference := self._find(metric)):
                text = f"{limit.text} (for {named.statistic})"
                threshold = replace(limit, metric=metric, text=text, low=None)
                yield self._change(threshold, metric, difference)

    def _of_thresholds(self) -> Iterator[CheckResult]:
        for threshold in self.thresholds:
            if threshold.metric == THROUGHPUT:
                continue
            if threshold.is_relative and not self.is_compared:
                which = " (this is for all other metrics)" if threshold.metric == ALL else ""
                yield self._pending(
                    threshold, status=UNCHECKED, words=f"there is no baseline{which}"
                )
            elif threshold.metric == DIGEST:
                yield self._digest(threshold)
            elif threshold.metric == ALL:
                yield from [self._pending(threshold, status=OK)] if self.same else []
            elif not threshold.is_relative:
                yield self._value(threshold)
            elif self.same:
                yield self._unchanged(threshold)
            elif (difference := self._find(threshold.metric)) is None:
                yield self._pending(threshold, status=UNDECIDED, words="a run has no value")
            else:
                yield self._change(threshold, threshold.metric, difference)

    def _pending(
        self, threshold: Threshold | None, evidence: ThresholdEvidence = NO_EVIDENCE, **known: Any
    ) -> CheckResult:
        """Return a result with the given fields. If no status is given, `settled` sets it later."""
        known = {"metric": "" if threshold is None else threshold.metric, **known}
        known |= {"trials": self.trials, "counted": self.counted}
        return CheckResult(self.name, threshold=threshold, evidence=evidence, **known)

    def _value(self, threshold: Threshold) -> CheckResult:
        """Evaluate an absolute threshold, which needs no baseline."""
        estimate = self._estimate(threshold.metric)
        value, ends = estimate.value, estimate.ends
        exact = value is not None and Metric.of(threshold.metric).statistic in ALONE
        if value and threshold.high == 0 and is_rate(threshold.metric):
            # One such event proves that the rate is not 0.
            return self._pending(threshold, status=BREACHED, value=value, ends=ends)
        evidence = ThresholdEvidence(value, ends, threshold.low, threshold.high, exact)
        reason = _why_undecided(threshold, evidence, self.trials, self.counted)
        return self._pending(threshold, evidence, value=value, ends=ends, words=reason)

    def _unchanged(self, threshold: Threshold) -> CheckResult:
        """Evaluate a relative threshold for results that equal the baseline.

        The threshold holds unless it demands a change.
        """
        metric = threshold.metric
        value = AGAINST.get(metric, self._estimate(metric).value)
        at = value if threshold.of == "value" else 0.0
        evidence = ThresholdEvidence(at, (at, at), threshold.low, threshold.high, exact=True)
        return self._pending(threshold, evidence, reference=value, value=value, ends=(0.0, 0.0))

    def _change(self, threshold: Threshold, metric: str, difference: _Change) -> CheckResult:
        low, high = threshold.bounds(difference.reference)
        if threshold.of == "value":
            # Shift the bounds, because a metric in AGAINST is measured from its neutral value.
            offset = AGAINST[metric]
            low, high = (None if end is None else end - offset for end in (low, high))
        unmoved = difference.p == 1 and difference.difference == 0
        ends = threshold.of == "ratio" and as_changes(difference.reference, difference.ratio_ci95)
        if ends is None and is_rate(metric) and metric != "rate.availability":
            ends = _with_noisy_limit(difference, threshold.high, self.earlier_trials)
        evidence = ThresholdEvidence(
            difference.difference, ends or difference.ci95, low, high, unmoved
        )
        includes_zero = (threshold.low or 0) <= 0 <= (threshold.high or 0)
        allows_no_change = threshold.of != "value" and includes_zero
        holds = unmoved and allows_no_change
        if holds and Metric.of(metric).quantile:  # Different samples can tie at a quantile.
            before, after = self._samples(metric)
            holds = np.array_equal(before.ascending, after.ascending)
        reference, value = self._values(metric, difference)
        return self._pending(
            threshold, evidence, metric=metric, status=OK if holds else "",
            reference=reference, value=value,
            ends=UNKNOWN if reference is None else difference.ci95,
            ratio_ends=difference.ratio_ci95,
            words="" if difference.reference is not None else "the baseline has no value",
            **self._rank_tests(threshold, metric, difference),
        )  # fmt: skip

    def _rank_tests(self, threshold: Threshold, metric: str, change: _Change) -> dict[str, Any]:
        """Return the results of the rank tests for a limit on the middle of a small sample."""
        is_middle = plain(metric).endswith(("_ms.mean", "_ms.p50"))
        reference, value, margin = change.reference, change.value, threshold.high
        if not is_middle or margin is None or reference is None or not value:
            return {}
        before, after = (sample.ascending for sample in self._samples(metric))
        if min(before.size, after.size) >= _FEW:
            return {}
        factor, offset = (1 + margin, 0.0) if threshold.of == "ratio" else (1.0, margin)
        allowed, most = factor * before + offset, factor * reference + offset
        doubled = after * 2 * reference / value
        return {
            "rank_p": chance_of_ranks(allowed, after) if value > most else 1.0,
            "is_far": value > most
            and chance_of_ranks(np.maximum(allowed, _FAR * before), after) < _FAR_LEVEL,
            "doubled_p": chance_of_ranks(allowed if most < 2 * reference else before, doubled),
        }


class Evaluation(_Evaluation):
    """Evaluates one scenario by comparing the new `record` with the baseline's `reference`."""

    def __init__(
        self, entry: ChecklistEntry, result: Result, record: Record, reference: Record | None
    ) -> None:
        self.entry = entry
        self.result = result
        self.record = record
        self.reference = reference
        self.earlier_trials = reference.trials if reference else 0
        same = reference is not None and record.repeats(reference)
        is_compared = reference is not None
        self._before = {x.metric: self._earlier(x.metric) for x in entry.thresholds}
        # Choose again, because the baseline can show that a limit is idle.
        own = {**dict.fromkeys(entry.off, ()), "": entry.thresholds}
        thresholds = chosen(own, entry.scenario, self._before)
        super().__init__(entry.name, thresholds, result.trials, is_compared, same, entry.off)

    def _earlier(self, metric: str) -> float | None:
        if self.reference is None:
            return None
        named = Metric.of(metric)
        if named.winner is not None and not self.record.repeats(self.reference):
            difference = self._find(metric)
            return difference.reference if difference else math.nan
        if named.column == "rate":
            return self.reference.rates.get(named.statistic, {}).get("value")
        return self.reference.metrics.get(named.column, {}).get(named.statistic)

    def _samples(self, metric: str) -> list[Sample]:
        return [self._sides.column(i, Metric.of(metric).column).sample for i in range(2)]

    def _find(self, metric: str) -> Difference | None:
        return self._sides.find(metric)

    def _of_thresholds(self) -> Iterator[CheckResult]:
        for result in super()._of_thresholds():
            reason = result.threshold and why_idle(
                result.threshold, self.entry.scenario, self._before
            )
            # A constant can still lie beyond its limit, and the check must then fail.
            if reason and result.settled(1.0).status != BREACHED:
                yield self._pending(result.threshold, status=UNCHECKED, words=reason)
            else:
                yield result

    def _digest(self, threshold: Threshold) -> CheckResult:
        assert self.reference is not None
        if self.record.digest == self.reference.digest:
            return self._pending(threshold, status=OK, words="equal to the baseline's")
        words = f"{self.record.digest[:16]}, in the baseline {self.reference.digest[:16]}"
        return self._pending(threshold, status=BREACHED, words=words)

    def _others(self) -> Iterator[CheckResult]:
        named = {plain(threshold.metric) for threshold in self.thresholds}
        off = {plain(metric) for metric in self.entry.off}
        for_all = [threshold for threshold in self.thresholds if threshold.metric == ALL]
        for row in compare(*self._sides.both, paired=False):
            if plain(row.metric) in named:
                continue
            covering = [] if plain(row.metric) in off else for_all
            for threshold in covering:
                yield self._change(threshold, row.metric, row)
            if not covering and row.verdict in ("lower", "higher"):
                reference, value = self._values(row.metric, row)
                yield self._pending(
                    None, metric=row.metric, status=CHANGED, reference=reference, value=value,
                    ends=row.ci95, ratio_ends=row.ratio_ci95, words=row.words,
                )  # fmt: skip

    def _values(self, metric: str, difference: _Change) -> tuple[float | None, float | None]:
        # Prefer the values in the summaries, which are more precise than the histograms.
        assert self.reference is not None
        return (
            _exact(self.reference, metric, difference.reference),
            _exact(self.record, metric, difference.value),
        )

    def _estimate(self, metric: str) -> Estimate:
        named = Metric.of(metric)
        if metric in AGAINST:
            return Estimate(None)
        if named.statistic in ALONE:
            value = self.record.metrics[named.column][named.statistic]
            return Estimate(value, value, value)
        entry = self.record.metrics.get(named.column, {})
        is_complete = entry.get("mean") is not None and entry["count"] == self.trials
        if named.is_share or (is_complete and not named.quantile):
            return self.result.estimate(plain(metric))
        estimate = Trials.of(self.result).estimate(named)
        limit_ms = self.result.scenario.stop.horizon_ms
        if estimate == (None, limit_ms, None):  # A censored trial takes longer than its limit.
            return Estimate(None, math.nextafter(limit_ms, math.inf))
        return estimate

    @cached_property
    def _sides(self) -> TwoSides:
        assert self.reference is not None
        return TwoSides(self.reference.side(), self.record.side(), paired=False)


class MeasuredEvaluation(_Evaluation):
    """Evaluates measured elections, and compares them with the baseline's elections, if any."""

    def __init__(
        self,
        name: str,
        own: ByMetric,
        measured: Elections,
        reference: Elections | None,
    ) -> None:
        self.counted = "runs" if measured.method.tool else "elections"
        self._sides = [measured] if reference is None else [reference, measured]
        self.earlier_trials = self._sides[0].sample.size
        thresholds = for_measured(own, *self._sides)
        self._unknown = [
            x
            for x in thresholds
            if not is_known(x.metric, *(self._sides if x.is_relative else [measured]))
        ]
        known = [threshold for threshold in thresholds if threshold not in self._unknown]
        off = [metric for metric, limits in own.items() if not limits]
        super().__init__(name, known, measured.sample.size, reference is not None, off=off)

    def results(self) -> Iterator[CheckResult]:
        results = [*map(self._unless_saturated, super().results())]
        if not self._sides[-1].sample.seen and CENSORED not in self.off:
            results = [x for x in results if x.metric != CENSORED]
            threshold = next(x for x in self.thresholds if x.metric == CENSORED)
            words = "no election found a leader"
            yield self._pending(threshold, status=BREACHED, value=1.0, ends=(1.0, 1.0), words=words)
        yield from results
        for threshold in self._unknown:
            words = "the times are means of several iterations, so quantiles are unknown"
            if column := further_column(threshold.metric):
                words = f"one side lacks {column}, or defines it differently; measure both again"
            yield self._pending(threshold, status=UNCHECKED, words=words)

    def _rank_tests(self, threshold: Threshold, metric: str, change: _Change) -> dict[str, Any]:
        if any(side.method.is_summary for side in self._sides):
            return {}
        return super()._rank_tests(threshold, metric, change)

    def _unless_saturated(self, result: CheckResult) -> CheckResult:
        """Mark a limit on the rise of a rate as unchecked if the baseline's rate is 100 %."""
        limit = result.threshold
        can_only_rise = limit and limit.low is None and (limit.high or 0) >= 0
        if can_only_rise and result.metric in _FAILURES and result.reference == 1:
            words = "the baseline is already at 100 %, so no rate can be worse"
            return self._pending(limit, status=UNCHECKED, words=words)
        return result

    def _samples(self, metric: str) -> list[Sample]:
        return [side.sample_of(metric) for side in self._sides]

    def _find(self, metric: str) -> Difference | None:
        before, after = self._samples(metric)
        is_possible = is_known(metric, *self._sides)
        return election_difference(metric, before, after) if is_possible else None

    def _estimate(self, metric: str) -> Estimate:
        sample, named = self._sides[-1].sample_of(metric), Metric.of(metric).like_election
        estimate = election_estimate(metric, sample)
        if sample.seen == sample.size or not named.is_time:
            return estimate
        # An election without a leader exceeds any limit, and leaves the mean without an upper end.
        if named.quantile is None:
            return estimate._replace(high=None)
        is_failure = (quantile_ranks(sample.size, named.quantile)[0] or 0) > sample.seen
        return Estimate(None, MS_MAX) if is_failure else estimate

    def _value(self, threshold: Threshold) -> CheckResult:
        result, sample = super()._value(threshold), self._sides[-1].sample_of(threshold.metric)
        if result.ends[1] is None and (failed := sample.size - sample.seen):
            ends = UNKNOWN if result.ends[0] == MS_MAX else result.ends
            return replace(
                result, ends=ends, words=f"{failed:,} of {sample.size:,} found no leader"
            )
        return result


def _with_noisy_limit(change: _Change, margin: float | None, trials: int) -> Ends:
    """Lower the interval of a change in a rate by the noise of its limit, a multiple of the
    baseline's rate. This is Newcombe's method for the new rate minus that multiple."""
    (low, high), rate = change.ci95, change.reference
    if low is None or change.difference is None or not rate or not margin or margin < 0:
        return change.ci95
    variance = ((1 + margin) ** 2 - 1) * (wilson(rate * trials, trials)[2] - rate) ** 2
    return change.difference - math.sqrt((change.difference - low) ** 2 + variance), high


def _why_undecided(
    threshold: Threshold, evidence: ThresholdEvidence, trials: int, counted: str
) -> str:
    """Return any reason besides a wide interval why an absolute threshold may be undecided.

    Return an empty string if there is no such reason.
    """
    named = Metric.of(threshold.metric)
    column, statistic = named.column, named.statistic
    if evidence.estimate is None and evidence.ends == UNKNOWN:
        return "there is no value"
    if named.quantile and evidence.estimate is None:
        return "too many trials reached their limit (stop.limit_ms)"
    if statistic == "mean" and evidence.estimate == threshold.high == 0:
        return f"no number of trials shows that a mean is 0; use {column}.max"
    if named.over_ms is not None and evidence.estimate is None:
        return "trials ended before that deadline; raise stop.limit_ms"
    if named.quantile and None in evidence.ends:
        needed = trials_for(named.quantile)
        return f"{statistic} needs at least {needed:,} {counted}" if trials < needed else ""
    return ""


def _exact(record: Record, metric: str, value: float | None) -> float | None:
    """Return the more precise value from the record's summary if it agrees with `value`.

    `value` was read from a histogram. It is returned unchanged if the two numbers differ by more
    than the histogram's error.
    """
    column, statistic = Metric.of(metric).column, Metric.of(metric).statistic
    exact = record.metrics.get(column, {}).get(statistic)
    if value is None or exact is None or abs(exact - value) > _BIN * abs(exact):
        return value
    return float(exact)
