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
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from .._util.wording import number, number_text, signed
from ..comparisons.elections import (
    CENSORED,
    CHANGES,
    Elections,
    election_difference,
    election_estimate,
    further_column,
    is_known,
)
from ..comparisons.metric_rows import Comparison, compare
from ..comparisons.metrics import AGAINST, OF_LEASES, is_rate, plain
from ..comparisons.sides import SideColumn, Trials, TwoSides
from ..comparisons.verdicts import detectable, rounded
from ..statistics.columns import TIMES
from ..statistics.differences import UNKNOWN, Difference, Ends
from ..statistics.intervals import trials_for
from ..statistics.means import restricted_mean_difference
from ..statistics.metric import Metric
from ..statistics.quantiles import Sample
from ..statistics.ranks import chance_of_ranks
from ..statistics.summary import summarise
from .baseline import Record
from .checklist import ChecklistEntry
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
    for_measured,
    limits_slowdown,
    more_trials,
    status_of,
)
from .throughput import Throughput

if TYPE_CHECKING:
    from ..runs.result import Result

_Change = Difference | Comparison

CHANGED = "changed"
"""The status of a metric that has no threshold, but differs from its value in the baseline."""

ADVICE = "advice"
"""The status of a throughput result that has no threshold and is purely informational."""

NO_EVIDENCE = ThresholdEvidence(None, UNKNOWN, None, None, exact=True)

_BIN = 1e-3
"""The largest relative error of a quantile that is read from a histogram."""

_BLIND = 0.2
"""The half-width of an interval, relative to the baseline, that hides even large regressions."""

_FEW = 20
"""A sample of fewer times also gets the rank test, because one outlier ruins its intervals."""

_TRIALS_MAX = 10**10
"""The largest number of additional trials that a result may suggest."""


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of checking one metric of one scenario against a threshold.

    Attributes:
        scenario: The name of the scenario or of the measured elections.
        metric: The name of the metric, such as "election_ms.p99".
        threshold: The threshold, or None if the metric has no threshold.
        status: "ok", "breached", "undecided" or "unchecked". A metric without a threshold has the
            status "changed" or "advice". If the status depends on the total number of intervals in
            the check, it stays empty until `settled` is called.
        reference: The value in the baseline, or None.
        value: The value in this run, or None.
        ends: The 95 % interval of the change (value - reference). If there is no reference, this is
            the interval of the value itself.
        words: An explanation, such as why the result is undecided. Before `settled` is called, this
            is the reason to show if the result turns out to be undecided.
        more_trials: The number of additional trials that would settle an undecided result, or None.
        evidence: The estimate, interval and bounds from which `settled` derives the status.
        trials: The number of trials on which the evidence is based.
        counted: What messages call the trials, either "trials" or "elections".
        ratio_ends: The 95 % interval of value / reference, from which percentages are taken.
        rank_p: For a small sample, the p-value of the exact rank test against the upper bound.
        doubled_p: The value of `rank_p` if the metric had doubled.
    """

    scenario: str
    metric: str
    threshold: Threshold | None
    status: str = ""
    reference: float | None = None
    value: float | None = None
    ends: Ends = UNKNOWN
    words: str = ""
    more_trials: int | None = None
    evidence: ThresholdEvidence = NO_EVIDENCE
    trials: int = 0
    counted: str = "trials"
    ratio_ends: Ends = UNKNOWN
    rank_p: float | None = None
    doubled_p: float = 1.0

    def settled(self, factor: float, level: float = 0.0) -> CheckResult:
        """Return the result with its status, given the `interval_factor` and the `rank_level`."""
        if self.status:
            return self
        status = status_of(self.evidence, factor)
        if status == UNDECIDED and self.rank_p is not None and self.rank_p < level:
            words = f"p = {self.rank_p:.2g} in an exact rank test"
            return replace(self, status=BREACHED, words=words)
        if status != UNDECIDED or self.words:
            words = self.words if status == UNDECIDED else ""
            return replace(self, status=status, words=words)
        more = more_trials(self.evidence, self.trials, factor)
        if more is None or more > _TRIALS_MAX:
            return replace(self, status=status, words=self._sensitivity(factor))
        also = ", in the baseline too," if self.reference is not None else ""
        words = f"about {rounded(more):,} more {self.counted}{also} would settle it"
        return replace(self, status=status, words=words, more_trials=more)

    def could_show_doubling(self, factor: float, level: float) -> bool:
        """Return whether a sample of this size and spread would show twice the baseline's value."""
        estimate, low = self.evidence.estimate, self.evidence.ends[0]
        if self.doubled_p < level:
            return True
        if estimate is None or low is None or self.reference is None or self.trials < 2:
            return False
        reach = factor * (estimate - low)
        if is_rate(self.metric):  # A rate of 0 cannot double, so ask for half of all rows.
            return reach < (self.reference or 0.5)
        if not self.reference or not self.value:
            return True
        margin = (self.evidence.high or 0.0) / self.reference
        return 2 * (1 - reach / self.value) > 1 + (margin if margin < 1 else 0)

    def _sensitivity(self, factor: float) -> str:
        """Say how large a regression this sample would have found."""
        estimate, (low, high), evidence = self.evidence.estimate, self.evidence.ends, self.evidence
        if self.reference is None or estimate is None or self.metric in AGAINST:
            return ""
        way, bound, end = "rise", evidence.high, low
        if bound is None:
            way, bound = "fall", -(evidence.low or 0.0)
            end = None if high is None else 2 * estimate - high
        if (least := detectable(estimate, (end, None), factor)) is None:
            return f"these {self.counted} are too few to show a {way}" if end is None else ""
        if is_rate(self.metric):
            size = f"{number(100 * (bound + least), 2)} points"
        elif self.reference:
            size = f"{number(100 * (bound + least) / abs(self.reference), 2)} %"
        else:
            size = number(bound + least, 2) + unit_of(self.metric)
        return f"these {self.counted} would probably have shown a {way} of {size}"

    @property
    def has_own_threshold(self) -> bool:
        """Whether the threshold names this metric, rather than covering it through "*"."""
        return self.threshold is not None and self.threshold.metric == self.metric

    @property
    def change(self) -> str:
        """The change and its interval, in per cent if possible, such as "+5.2 % (+4 to +6 %)"."""
        if self.reference is None:
            return ""
        ends = _relative(self.reference, self.ratio_ends) or self.ends
        return change_text(self.metric, self.reference, self.value, ends)

    @property
    def values(self) -> str:
        """The baseline's value and the new value, such as "246.9 -> 301.2 ms".

        Without a baseline, the string shows the new value and its interval. If neither value is
        known, the string is empty.
        """
        if self.value is self.reference is None:
            return ""
        unit = unit_of(self.metric)
        if self.reference is not None:
            return f"{number_text(self.reference)} -> {number_text(self.value)}{unit}"
        low, high = self.ends
        interval = "" if low == high else f" ({number_text(low)} to {number_text(high)})"
        return f"{number_text(self.value)}{unit}{interval}"

    def __str__(self) -> str:
        """Return one line with the metric, its values and the status of its threshold."""
        if self.metric == DIGEST:
            return f"{self.metric}: {self.words}"
        verbs = {OK: "holds", BREACHED: "breaches", UNDECIDED: "may breach"}
        verb = verbs.get(self.status, "was not checked against")
        standing = "has no threshold" if self.threshold is None else f"{verb} {self.threshold.text}"
        change, why = self.change and f"[{self.change}]", self.words and f"({self.words})"
        return " ".join(filter(None, [f"{self.metric}:", self.values, change, standing, why]))


def _relative(reference: float | None, ratio_ends: Ends) -> Ends | None:
    """Return the interval of a ratio as changes of the reference, or None if it is unknown."""
    low, high = ratio_ends
    if not reference or low is None or high is None:
        return None
    return reference * (low - 1), reference * (high - 1)


def change_text(metric: str, reference: float, value: float | None, interval: Ends) -> str:
    """Format the change in a metric and its interval, as percentages if possible."""
    scale, unit = (100 / abs(reference), " %") if reference else (1.0, unit_of(metric))
    ends = [None if end is None else scale * end for end in interval]
    middle = None if value is None else scale * (value - reference)
    if interval == (0, 0) and middle == 0:
        return "unchanged"
    places = _change_decimals([x for x in (*ends, middle) if x is not None], ends)
    low, high = (signed(end, places) for end in ends)
    shown = "?" if middle is None else signed(middle, places) + unit
    return f"{shown} ({low} to {high}{unit})"


def unit_of(metric: str) -> str:
    """Return a metric's unit with a leading space, or an empty string for counts and rates."""
    if Metric.of(metric).is_time:
        return " ms"
    return " trials per zlib run" if metric == THROUGHPUT else ""


def _change_decimals(numbers: list[float], ends: list[float | None]) -> int:
    """Return how many decimals (1 to 6) show the first digit of an interval's width."""
    low, high = ends
    width = abs(high - low) if low is not None and high is not None else 0.0
    width = width or max((abs(x) for x in numbers), default=0.0)
    places = 1
    while width and width * 10**places < 2 and places < 6:
        places += 1
    return places


def comparisons(pending: Sequence[CheckResult]) -> int:
    """Return the number of results whose status depends on a confidence interval."""
    return sum(not comparison.evidence.exact for comparison in pending)


def rank_level(pending: Sequence[CheckResult]) -> float:
    """Return the level of each rank test. They share the 2.5 % that upper limits leave unused."""
    tested = {(x.scenario, Metric.of(x.metric).column) for x in pending if x.rank_p is not None}
    return 0.025 / max(1, len(tested))


def limits_by_column(results: Sequence[CheckResult]) -> dict[str, list[CheckResult]]:
    """Group the results of the limits on a slowdown by their measurement, such as election_ms."""
    groups: dict[str, list[CheckResult]] = {}
    for x in results:
        is_level = x.metric not in (*AGAINST, THROUGHPUT, ALL) and not is_rate(x.metric)
        if x.threshold and limits_slowdown(x.threshold) and is_level and x.status != UNCHECKED:
            groups.setdefault(Metric.of(x.metric).column, []).append(x)
    return {
        column: group
        for column, group in groups.items()
        if column == "election_ms" or any(x.has_own_threshold for x in group)
    }


def is_too_small(results: Sequence[CheckResult], factor: float, level: float) -> bool:
    """Return whether some measurement with a relative limit could have doubled unnoticed."""
    groups = [*limits_by_column(results).values()]
    groups += ([x] for x in results if x.metric == CHANGES and x.reference is not None)
    return not all(any(x.could_show_doubling(factor, level) for x in group) for group in groups)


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
        counted: What messages call the trials.
    """

    name: str
    thresholds: Sequence[Threshold]
    trials: int
    is_compared: bool
    same: bool = False
    off: Collection[str] = ()
    counted = "trials"

    @abstractmethod
    def _samples(self, metric: str) -> list[Sample]:
        """Return the values behind a metric, in the baseline and in this run."""

    @abstractmethod
    def _find(self, metric: str) -> Difference | None:
        """Return a metric's difference from the baseline, or None if it has none."""

    @abstractmethod
    def _estimate(self, metric: str) -> MetricEstimate:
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
            names = {x.metric for x in added}
            results = [x for x in results if x.threshold or plain(x.metric) not in names] + added
        yield from results

    def _stand_ins(self, limited: Sequence[CheckResult]) -> Iterator[CheckResult]:
        """If the sample is too small for all limits on a measurement, apply them to its middle.

        Otherwise a limit on p99 would let a hundred elections pass even if all times had doubled.
        """
        if not all(map(_is_blind, limited)):
            return
        limits = [replace(x.threshold, metric=x.metric) for x in limited if x.threshold]
        loosest = max(limits, key=lambda x: (x.of == "ratio", x.high or 0.0))
        named, taken = Metric.of(loosest.metric), {*self.off, *(x.metric for x in limits)}
        for metric in (f"{named.column}.mean", f"{named.column}.p50"):
            if metric not in map(plain, taken) and (difference := self._find(metric)):
                text = f"{loosest.text} (for {named.statistic})"
                threshold = replace(loosest, metric=metric, text=text, low=None)
                yield self._change(threshold, metric, difference)

    def _of_thresholds(self) -> Iterator[CheckResult]:
        for threshold in self.thresholds:
            if threshold.metric == THROUGHPUT:
                continue
            if threshold.is_relative and not self.is_compared:
                yield self._pending(threshold, status=UNCHECKED, words="there is no baseline")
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
        value, ends, exact = self._estimate(threshold.metric)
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
        ends = threshold.of == "ratio" and _relative(difference.reference, difference.ratio_ci95)
        evidence = ThresholdEvidence(
            difference.difference, ends or difference.ci95, low, high, unmoved
        )
        includes_zero = (threshold.low or 0) <= 0 <= (threshold.high or 0)
        allows_no_change = threshold.of != "value" and includes_zero
        reference, value = self._values(metric, difference)
        return self._pending(
            threshold, evidence, metric=metric, status=OK if unmoved and allows_no_change else "",
            reference=reference, value=value, ends=difference.ci95,
            ratio_ends=difference.ratio_ci95,
            words="" if difference.reference is not None else "the baseline has no value",
            **self._rank_tests(threshold, metric, difference),
        )  # fmt: skip

    def _rank_tests(self, threshold: Threshold, metric: str, change: _Change) -> dict[str, float]:
        """Return `rank_p` and `doubled_p` for a limit on the middle of a small sample."""
        is_middle = plain(metric).endswith(("_ms.mean", "_ms.p50"))
        reference, value, margin = change.reference, change.value, threshold.high
        if not is_middle or margin is None or not reference or not value:
            return {}
        before, after = (sample.ascending for sample in self._samples(metric))
        if min(before.size, after.size) >= _FEW:
            return {}
        factor, offset = (1 + margin, 0.0) if threshold.of == "ratio" else (1.0, margin)
        allowed, most = factor * before + offset, factor * reference + offset
        doubled = after * 2 * reference / value
        return {
            "rank_p": chance_of_ranks(allowed, after) if value > most else 1.0,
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
        same = reference is not None and record.repeats(reference)
        is_compared = reference is not None
        super().__init__(entry.name, entry.thresholds, result.trials, is_compared, same, entry.off)

    def _samples(self, metric: str) -> list[Sample]:
        return [self._sides.column(i, Metric.of(metric).column).sample for i in range(2)]

    def _find(self, metric: str) -> Difference | None:
        return self._sides.find(metric)

    def _value(self, threshold: Threshold) -> CheckResult:
        if threshold.metric.startswith(OF_LEASES) and self.entry.scenario.clients.lease == "none":
            return self._pending(threshold, status=UNCHECKED, words="needs clients.lease")
        return super()._value(threshold)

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

    def _estimate(self, metric: str) -> MetricEstimate:
        if metric in AGAINST:
            return NOTHING
        if Metric.of(metric).is_computable and Metric.of(metric).is_share:
            value, low, high = self.result.estimate(metric)
            return MetricEstimate(value, (low, high))
        summary = {"metrics": self.record.metrics, "rates": self.record.rates}
        return estimate(metric, Trials.of(self.result), summary)

    @cached_property
    def _sides(self) -> TwoSides:
        assert self.reference is not None
        return TwoSides(self.reference.side(), self.record.side(), paired=False)


class MeasuredEvaluation(_Evaluation):
    """Evaluates measured elections, and compares them with the baseline's elections, if any."""

    counted = "elections"

    def __init__(
        self,
        name: str,
        own: ByMetric,
        measured: Elections,
        reference: Elections | None,
    ) -> None:
        self._sides = [measured] if reference is None else [reference, measured]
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
        results = [*super().results()]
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

    def _samples(self, metric: str) -> list[Sample]:
        return [side.sample_of(metric) for side in self._sides]

    def _find(self, metric: str) -> Difference | None:
        before, after = self._samples(metric)
        is_possible = is_known(metric, *self._sides)
        return election_difference(metric, before, after) if is_possible else None

    def _estimate(self, metric: str) -> MetricEstimate:
        return MetricEstimate(*election_estimate(metric, self._sides[-1].sample_of(metric)))


def _is_blind(result: CheckResult) -> bool:
    """Return whether a threshold is undecided because its interval is very wide, or unknown."""
    estimate, low = result.evidence.estimate, result.evidence.ends[0]
    if estimate is None or low is None or result.reference is None:
        return True
    return status_of(result.evidence, 1.0) != OK and estimate - low > _BLIND * result.reference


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


class MetricEstimate(NamedTuple):
    """A metric's value and its 95 % interval. Unknown numbers are None.

    `exact` is True for a statistic that describes only these trials and has no interval, such as
    the maximum.
    """

    value: float | None
    ends: Ends
    exact: bool = False


NOTHING = MetricEstimate(None, UNKNOWN)


def estimate(metric: str, trials: Trials, summary: Mapping[str, Any]) -> MetricEstimate:
    """Estimate a metric from a set of trials and their `Result.summary`.

    Censored trials are treated as in `metric_rows.find`: a missing time counts as longer than the
    limit. If any trial is censored, the mean is the restricted mean, and a quantile may have only a
    lower bound.
    """
    column, statistic = Metric.of(metric).column, Metric.of(metric).statistic
    if column == "rate":
        rate = summary["rates"].get(statistic)
        return NOTHING if rate is None else MetricEstimate(rate["value"], tuple(rate["ci95"]))
    if statistic in ALONE:
        value = summary["metrics"][column][statistic]
        return MetricEstimate(value, (value, value), exact=True)
    if column in TIMES:
        time = TwoSides(trials, trials, paired=False).column(0, column)
    else:
        values = trials.samples[column]
        time = SideColumn(values, limited=bool(np.isnan(values).any()))
    horizon_ms = trials.stop.horizon_ms
    if share := Metric.of(metric).quantile:
        limit = horizon_ms if time.limited and time.watched else math.inf
        sample = Sample.of(time.values, limit)
        return MetricEstimate(sample.quantile(share), sample.interval(share))
    if not time.limited:
        entry = summary["metrics"][column]
        if entry["mean"] is None:
            entry = summarise(time.values)
        low, high = entry["ci95"]["mean"] or UNKNOWN
        return MetricEstimate(entry["mean"], (low, high))
    if not time.watched or time.values.size < 2:
        return NOTHING
    # Get the interval of the mean by comparing the values with a sample of zeros.
    zeros = np.zeros(time.values.size)
    difference = restricted_mean_difference(zeros, time.values, horizon_ms, paired=False)
    return MetricEstimate(difference.value, difference.ci95)


def throughput_result(
    scenario: str, threshold: Threshold | None, now: Throughput, before: Throughput | None
) -> CheckResult:
    """Evaluate a throughput threshold. If there is none, return an informational result.

    `before` is the throughput in the baseline, or None if there is no baseline.
    """
    is_relative = before is not None if threshold is None else threshold.is_relative
    if not is_relative:
        reference, estimated, ends = None, now.value, (now.low, now.high)
    elif before is None:
        return CheckResult(scenario, THROUGHPUT, threshold, UNCHECKED, words="there is no baseline")
    else:
        reference, estimated = before.value, now.value - before.value
        ends = _throughput_change(before, now)
    result = CheckResult(scenario, THROUGHPUT, threshold, ADVICE, reference, now.value, ends)
    if threshold is None:
        return result
    evidence = ThresholdEvidence(estimated, ends, *threshold.bounds(reference))
    return replace(result, status="", evidence=evidence, words="another run may settle it")


def _throughput_change(before: Throughput, now: Throughput) -> tuple[float, float]:
    """Return the 95 % interval of the difference between two throughputs.

    Machine speed has a multiplicative effect on throughput, so the calculation uses logarithms. The
    two intervals are combined with the MOVER method (Zou and Donner, Statist. Med. 27 (2008)
    1693-1702).
    """
    middle = math.log(now.value / before.value)
    low = math.hypot(math.log(now.value / now.low), math.log(before.high / before.value))
    high = math.hypot(math.log(now.high / now.value), math.log(before.value / before.low))
    return before.value * math.expm1(middle - low), before.value * math.expm1(middle + high)
