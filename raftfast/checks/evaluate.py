"""Evaluates a run of a scenario against its thresholds and against the baseline's record of it.

If the digests are equal, nothing changed and no statistics are needed. Otherwise the distributions
of both runs are compared. With the same seed both runs had the same random numbers, but the
baseline does not know which trial had which; so they are compared as independent samples, which
makes the intervals wider than necessary, never too narrow.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from .._util.wording import number_text, signed
from ..comparisons.measured import Elections, election_difference, election_estimate, is_known
from ..comparisons.metric_rows import Comparison, compare
from ..comparisons.metrics import AGAINST, OF_LEASES, plain
from ..comparisons.sides import SideColumn, Trials, TwoSides
from ..statistics.columns import TIMES
from ..statistics.differences import UNKNOWN, Difference, Ends
from ..statistics.intervals import PERCENTILES, trials_for
from ..statistics.means import restricted_mean_difference
from ..statistics.quantiles import Sample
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
    Threshold,
    ThresholdEvidence,
    more_trials,
    status_of,
)
from .throughput import Throughput

if TYPE_CHECKING:
    from ..runs.result import Result

_Change = Difference | Comparison

CHANGED = "changed"
"""The status of a metric that differs from the baseline's and has no threshold."""

ADVICE = "advice"
"""The status of a throughput without a threshold."""

NO_EVIDENCE = ThresholdEvidence(None, UNKNOWN, None, None, exact=True)

_BIN = 1e-3
"""The largest relative error of a quantile that is read from a histogram."""

_TRIALS_MAX = 10**10
"""Numbers of trials above this are not suggested."""


@dataclass(frozen=True, slots=True)
class CheckResult:
    """A metric of a scenario and the status of its threshold.

    status: OK, BREACHED, UNDECIDED, UNCHECKED, or without a threshold CHANGED or ADVICE. reference,
    value: the baseline's and this run's. ends: the 95 % interval of the change (value - reference),
    or of the value if there is no reference. words: a reason, such as why it is undecided.

    A status that depends on how many intervals the whole check has is empty until the result is
    `settled` by its `evidence`. Till then, its words are the reason to give if it stays undecided,
    instead of how many more trials it takes. trials: the number behind the evidence. counted: what
    the trials are called.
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

    def settled(self, factor: float) -> CheckResult:
        """The result with its status; `factor` is that of `interval_factor`."""
        if self.status:
            return self
        status = status_of(self.evidence, factor)
        if status != UNDECIDED or self.words:
            words = self.words if status == UNDECIDED else ""
            return replace(self, status=status, words=words)
        more = more_trials(self.evidence, self.trials, factor)
        if more is None or more > _TRIALS_MAX:
            return replace(self, status=status)
        also = ", in the baseline too," if self.reference is not None else ""
        # Rounded up to two digits: with fewer trials it might still be undecided.
        step = 10 ** max(0, len(str(more)) - 2)
        words = f"about {-(-more // step) * step:,} more {self.counted}{also} would settle it"
        return replace(self, status=status, words=words, more_trials=more)

    @property
    def has_own_threshold(self) -> bool:
        """Whether the metric has a threshold of its own, not only that of "*"."""
        return self.threshold is not None and self.threshold.metric == self.metric

    @property
    def change(self) -> str:
        """The change with its interval, in per cent if possible: "+5.2 % (+4 to +6 %)"."""
        if self.reference is None:
            return ""
        return change_text(self.metric, self.reference, self.value, self.ends)

    @property
    def values(self) -> str:
        """Both values, "246.9 -> 301.2 ms", or without a baseline the value and its interval; empty
        if there is none."""
        if self.value is self.reference is None:
            return ""
        unit = unit_of(self.metric)
        if self.reference is not None:
            return f"{number_text(self.reference)} -> {number_text(self.value)}{unit}"
        low, high = self.ends
        interval = "" if low == high else f" ({number_text(low)} to {number_text(high)})"
        return f"{number_text(self.value)}{unit}{interval}"

    def __str__(self) -> str:
        """One line: the metric, its values and the status of its threshold."""
        if self.metric == DIGEST:
            return f"{self.metric}: {self.words}"
        verbs = {OK: "holds", BREACHED: "breaches", UNDECIDED: "may breach"}
        verb = verbs.get(self.status, "was not checked against")
        standing = "has no threshold" if self.threshold is None else f"{verb} {self.threshold.text}"
        change, why = self.change and f"[{self.change}]", self.words and f"({self.words})"
        return " ".join(filter(None, [f"{self.metric}:", self.values, change, standing, why]))


def change_text(metric: str, reference: float, value: float | None, interval: Ends) -> str:
    """The change of a metric with the interval of the difference, in per cent if possible."""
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
    """The unit of a metric after a space; empty for counts and shares."""
    column, _, statistic = metric.partition(".")
    if column in TIMES and statistic != "count" and metric not in AGAINST:
        return " ms"
    return " trials/yardstick" if metric == THROUGHPUT else ""


def _change_decimals(numbers: list[float], ends: list[float | None]) -> int:
    """How many decimals, from 1 to 6, show the width of an interval with one significant digit."""
    low, high = ends
    width = abs(high - low) if low is not None and high is not None else 0.0
    width = width or max((abs(x) for x in numbers), default=0.0)
    places = 1
    while width and width * 10**places < 2 and places < 6:
        places += 1
    return places


def comparisons(pending: Sequence[CheckResult]) -> int:
    """How many of the results depend on a confidence interval."""
    return sum(not comparison.evidence.exact for comparison in pending)


@dataclass
class _Evaluation(ABC):
    """The results of thresholds.

    trials: how many there were, called `counted`. is_compared: whether there is a baseline. same:
    whether nothing differs from it.
    """

    name: str
    thresholds: Sequence[Threshold]
    trials: int
    is_compared: bool
    same: bool = False
    counted = "trials"

    @abstractmethod
    def _find(self, metric: str) -> Difference | None:
        """The difference from the baseline; None if neither has a value."""

    @abstractmethod
    def _estimate(self, metric: str) -> MetricEstimate:
        """The value and its interval."""

    def _digest(self, threshold: Threshold) -> CheckResult:
        raise NotImplementedError

    def _others(self) -> Iterator[CheckResult]:
        """The metrics without a threshold of their own."""
        yield from ()

    def _values(self, metric: str, difference: _Change) -> tuple[float | None, float | None]:
        """Both values, as exactly as they are known."""
        return difference.reference, difference.value

    def results(self) -> Iterator[CheckResult]:
        """One result for every threshold except those of throughput, in their order, and then the
        metrics that changed without a threshold."""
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
                yield self._pending(threshold, status=UNDECIDED, words="neither run has a value")
            else:
                yield self._change(threshold, threshold.metric, difference)
        if self.is_compared and not self.same:
            yield from self._others()

    def _pending(
        self, threshold: Threshold | None, evidence: ThresholdEvidence = NO_EVIDENCE, **known: Any
    ) -> CheckResult:
        """A result with the fields that are known; without a status, the evidence decides."""
        known = {"metric": "" if threshold is None else threshold.metric, **known}
        known |= {"trials": self.trials, "counted": self.counted}
        return CheckResult(self.name, threshold=threshold, evidence=evidence, **known)

    def _value(self, threshold: Threshold) -> CheckResult:
        """A threshold of a value, which needs no baseline."""
        value, ends, exact = self._estimate(threshold.metric)
        evidence = ThresholdEvidence(value, ends, threshold.low, threshold.high, exact)
        reason = _why_undecided(threshold, evidence, self.trials, self.counted)
        return self._pending(threshold, evidence, value=value, ends=ends, words=reason)

    def _unchanged(self, threshold: Threshold) -> CheckResult:
        """A relative threshold where nothing changed: it holds unless it demands a change."""
        metric = threshold.metric
        value = AGAINST.get(metric, self._estimate(metric).value)
        at = value if threshold.of == "value" else 0.0
        evidence = ThresholdEvidence(at, (at, at), threshold.low, threshold.high, exact=True)
        return self._pending(threshold, evidence, reference=value, value=value, ends=(0.0, 0.0))

    def _change(self, threshold: Threshold, metric: str, difference: _Change) -> CheckResult:
        """A relative threshold, given the difference from the baseline."""
        low, high = threshold.bounds(difference.reference)
        if threshold.of == "value":  # The difference of a metric in AGAINST is from its reference.
            offset = AGAINST[metric]
            low, high = (None if end is None else end - offset for end in (low, high))
        unmoved = difference.p == 1 and difference.difference == 0
        evidence = ThresholdEvidence(difference.difference, difference.ci95, low, high, unmoved)
        includes_zero = (threshold.low or 0) <= 0 <= (threshold.high or 0)
        allows_no_change = threshold.of != "value" and includes_zero
        reference, value = self._values(metric, difference)
        return self._pending(
            threshold, evidence, metric=metric, status=OK if unmoved and allows_no_change else "",
            reference=reference, value=value, ends=difference.ci95,
            words="" if difference.reference is not None else "the baseline has no value",
        )  # fmt: skip


class Evaluation(_Evaluation):
    """The results of one scenario; `record` is of this run, `reference` the baseline's."""

    def __init__(
        self, entry: ChecklistEntry, result: Result, record: Record, reference: Record | None
    ) -> None:
        self.entry = entry
        self.result = result
        self.record = record
        self.reference = reference
        same = reference is not None and record.repeats(reference)
        is_compared = reference is not None
        super().__init__(entry.name, entry.thresholds, result.trials, is_compared, same)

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
                    ends=row.ci95, words=row.words,
                )  # fmt: skip

    def _values(self, metric: str, difference: _Change) -> tuple[float | None, float | None]:
        # The summaries are more exact than a histogram.
        assert self.reference is not None
        return (
            _exact(self.reference, metric, difference.reference),
            _exact(self.record, metric, difference.value),
        )

    def _estimate(self, metric: str) -> MetricEstimate:
        if metric in AGAINST:
            return NOTHING
        summary = {"metrics": self.record.metrics, "rates": self.record.rates}
        return estimate(metric, Trials.of(self.result), summary)

    @cached_property
    def _sides(self) -> TwoSides:
        assert self.reference is not None
        return TwoSides(self.reference.side(), self.record.side(), paired=False)


class MeasuredEvaluation(_Evaluation):
    """The results of measured elections, against those of the baseline if it has any."""

    counted = "elections"

    def __init__(
        self,
        name: str,
        thresholds: Sequence[Threshold],
        measured: Elections,
        reference: Elections | None,
    ) -> None:
        self._sides = [measured] if reference is None else [reference, measured]
        self._unknown = [x for x in thresholds if not is_known(x.metric, *self._sides)]
        known = [threshold for threshold in thresholds if threshold not in self._unknown]
        super().__init__(name, known, measured.sample.size, is_compared=reference is not None)

    def results(self) -> Iterator[CheckResult]:
        yield from super().results()
        for threshold in self._unknown:
            words = "the times are means of several iterations, which tell no quantile"
            yield self._pending(threshold, status=UNCHECKED, words=words)

    def _find(self, metric: str) -> Difference | None:
        return election_difference(metric, *(side.sample for side in self._sides))

    def _estimate(self, metric: str) -> MetricEstimate:
        return MetricEstimate(*election_estimate(metric, self._sides[-1].sample))


def _why_undecided(
    threshold: Threshold, evidence: ThresholdEvidence, trials: int, counted: str
) -> str:
    """Why a threshold of a value may stay undecided, if not for want of precision; else ""."""
    column, _, statistic = threshold.metric.partition(".")
    if evidence.estimate is None and evidence.ends == UNKNOWN:
        return "there is no value"
    if statistic == "mean" and evidence.estimate == threshold.high == 0:
        return f"no number of trials shows that a mean is 0; use {column}.max"
    if statistic in PERCENTILES and None in evidence.ends:
        needed = trials_for(PERCENTILES[statistic])
        return f"{statistic} needs at least {needed:,} {counted}" if trials < needed else ""
    return ""


def _exact(record: Record, metric: str, value: float | None) -> float | None:
    """The summary's value, unless it is another number than that of the histogram."""
    column, _, statistic = metric.partition(".")
    exact = record.metrics.get(column, {}).get(statistic)
    if value is None or exact is None or abs(exact - value) > _BIN * abs(exact):
        return value
    return float(exact)


class MetricEstimate(NamedTuple):
    """A value and its 95 % interval; None for what is not known.

    exact: the value describes these trials only and has no interval.
    """

    value: float | None
    ends: Ends
    exact: bool = False


NOTHING = MetricEstimate(None, UNKNOWN)


def estimate(metric: str, trials: Trials, summary: Mapping[str, Any]) -> MetricEstimate:
    """Estimate a metric from a set of trials, given their `Result.summary`.

    Censored trials count as in `comparison.find`: if a time is missing, it is beyond the limit, so
    a mean is the restricted one, and of a quantile only a lower bound may be known.
    """
    column, _, statistic = metric.partition(".")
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
    if statistic in PERCENTILES:
        limit = horizon_ms if time.limited and time.watched else math.inf
        sample, share = Sample.of(time.values, limit), PERCENTILES[statistic]
        return MetricEstimate(sample.quantile(share), sample.interval(share))
    if not time.limited:
        entry = summary["metrics"][column]
        if entry["mean"] is None:
            entry = summarise(time.values)
        low, high = entry["ci95"]["mean"] or UNKNOWN
        return MetricEstimate(entry["mean"], (low, high))
    if not time.watched or time.values.size < 2:
        return NOTHING
    # The interval is that of the difference from a sample in which every value is 0.
    zeros = np.zeros(time.values.size)
    difference = restricted_mean_difference(zeros, time.values, horizon_ms, paired=False)
    return MetricEstimate(difference.value, difference.ci95)


def throughput_result(
    scenario: str, threshold: Threshold | None, now: Throughput, before: Throughput | None
) -> CheckResult:
    """The result of a threshold of throughput, or without one a result for information.

    before: the baseline's throughput, if any.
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
    """The interval of the difference of two throughputs.

    A slower machine multiplies a throughput, so the intervals of the logarithms are joined by MOVER
    (Zou and Donner, Statist. Med. 27 (2008) 1693-1702).
    """
    middle = math.log(now.value / before.value)
    low = math.hypot(math.log(now.value / now.low), math.log(before.high / before.value))
    high = math.hypot(math.log(now.high / now.value), math.log(before.value / before.low))
    return before.value * math.expm1(middle - low), before.value * math.expm1(middle + high)
