"""The floor of a check: rules on plain values, which run after all tests.

A test fails a check only if it proves a breach, so every loss of information favours a pass. The
floor bounds that loss. It is the same for every kind of input, and it can only add breaches.
"""

from __future__ import annotations

import math
from dataclasses import replace

from .._util.wording import time_text
from ..comparisons.elections import CENSORED
from ..statistics.counts import binomial_tail
from ..statistics.differences import ALPHA, UNKNOWN, count_difference
from ..statistics.metric import Metric
from ..statistics.summary import wilson
from .plain_values import PlainValues
from .result import RUNS, CheckResult
from .thresholds import ALL, BREACHED, UNCHECKED, UNDECIDED, Threshold

_FAILURE_LEVEL = 0.005
"""At this level, eight new failures are clearly more than none."""
_ORIGIN = "(for every check)"
_LIFTED_BY = 'which only a looser limit on this metric, or "off", allows'


def with_floor(results: list[CheckResult], values: PlainValues, looks: int) -> list[CheckResult]:
    """Return the results of one part, with the breaches that its plain values show.

    `looks` is the number of times that a growing sample may be checked.
    """
    breaches = [_of_failures(results, values, _FAILURE_LEVEL / looks)]
    breaches += (_of_absolute_limit(result, values) for result in results)
    for column in _watched_times(results, values):
        if not _is_explained(column, [*results, *filter(None, breaches)]):
            breach = _of_doubling(column, results, values)
            breaches.append(breach or _of_doubled_mean(column, results, values))
    for breach in filter(None, breaches):
        results = _with_breach(results, breach)
    return results


def is_blind(results: list[CheckResult], values: PlainValues) -> bool:
    """Return whether a time without a limit has too few values for the floor to watch it."""
    for column in _watched_times(results, values):
        new, old = values.times(column)
        is_small = new and old and not (new.are_enough and old.are_enough)
        if is_small and not _slowdown_limits(column, results):
            return True
    return False


def has_doubled_median(results: list[CheckResult], values: PlainValues) -> bool:
    """Return whether a time that no test watches has doubled, even if that may be chance."""
    for column in _watched_times(results, values):
        if any(result.counted != RUNS for result in _slowdown_limits(column, results)):
            continue
        new, old = values.times(column)
        if new and old and new.median > _allowed_ms(column, old.median, results, values):
            return True
    return False


def _of_failures(
    results: list[CheckResult], values: PlainValues, level: float
) -> CheckResult | None:
    """Return a breach if nothing succeeded, or if clearly more failed than in the baseline."""
    new, old = values.new, values.old
    if not new.failures or values.may_fail or CENSORED in values.off:
        return None
    usual_rate = old.failure_rate if old and not old.has_only_failures else 0.0
    limited = [result for result in results if result.metric == CENSORED and result.threshold]
    strictest = min(limited, key=lambda result: _most(result, usual_rate), default=None)
    allowed_rate = _most(strictest, usual_rate) if strictest else usual_rate

    if new.has_only_failures and allowed_rate < 1:
        words = values.terms.all_failed
    elif values.are_failures_errors and (strictest or ALL not in values.off):
        if any(result.status == BREACHED for result in limited):
            return None
        words = f"{new.failures:,} of {new.size:,} {values.terms.failed}"
    elif old and allowed_rate <= usual_rate and (strictest or ALL not in values.off):
        new_share = new.size / (new.size + old.size)
        is_clear = binomial_tail(new.failures, new.failures + old.failures, new_share) < level
        if not is_clear or any(result.status == BREACHED for result in limited):
            return None
        words = f"{new.failures:,} of {new.size:,} {values.terms.failed}"
    else:
        return None

    own_limit = Threshold(CENSORED, f"<= +0 {_ORIGIN}", "change", None, 0.0)
    breach = replace(
        strictest or values.added_result(own_limit),
        status=BREACHED,
        words=words,
        reason=None,
        value=new.failure_rate,
        reference=None,
        more_trials=None,
    )
    is_relative = breach.threshold is not None and breach.threshold.is_relative
    if old and is_relative:
        change = count_difference((old.failures, new.failures), (old.size, new.size), ALPHA)
        breach = replace(breach, reference=change.reference)
        ends = change.ci95
    else:
        _, low, high = wilson(new.failures, new.size)
        ends = float(low), float(high)
    # The rounds of a run are not independent, so runs have no intervals.
    return breach if breach.counted == RUNS else replace(breach, ends=ends)


def _of_absolute_limit(result: CheckResult, values: PlainValues) -> CheckResult | None:
    """Return a breach if a metric and nearly all of its times exceed an absolute limit."""
    limit = result.threshold
    metric = Metric.of(result.metric)
    if result.status != UNDECIDED or limit is None or limit.is_relative or not metric.is_time:
        return None
    value_ms = result.at_least[1] or result.value or 0.0
    if limit.high is None or value_ms <= limit.high or values.new.size < values.size_min:
        return None
    times = values.new.times(metric.column)
    if times is None or times.most <= limit.high:
        return None
    words = "all or nearly all times exceed the limit"
    return replace(result, status=BREACHED, words=words, reason=None, more_trials=None)


def _of_doubling(
    column: str, results: list[CheckResult], values: PlainValues
) -> CheckResult | None:
    """Return a breach if the central values of a time have doubled."""
    new, old = values.times(column)
    if new is None or old is None or not (new.are_enough and old.are_enough):
        return None
    allowed_ms = _allowed_ms(column, old.high, results, values)
    if new.low <= allowed_ms:
        return None
    metric = f"{column}.p50"
    if old.high:
        margin = allowed_ms / old.high - 1
        limit = Threshold(metric, f"<= +{margin:.0%} {_ORIGIN}", "ratio", None, margin)
    else:
        limit = Threshold(metric, f"<= +{allowed_ms:g} {_ORIGIN}", "change", None, allowed_ms)
    median_ms = new.median if new.median < math.inf else None
    breach = values.added_result(limit)
    breach = replace(breach, reference=old.median, value=median_ms, words=_LIFTED_BY)
    for result in results:
        if result.metric == metric and result.ratio_ends != UNKNOWN:
            return replace(breach, ends=result.ends, ratio_ends=result.ratio_ends)
    return breach


def _of_doubled_mean(
    column: str, results: list[CheckResult], values: PlainValues
) -> CheckResult | None:
    """Return a breach if the mean time without a leader has more than doubled.

    A collapse in a minority of the trials leaves the central values as they were.
    """
    metric = f"{column}.mean"
    if column != values.main_time or metric in values.off:
        return None
    if not (values.old and values.old.mean and values.new.mean):
        return None
    if not all(times and times.are_enough for times in values.times(column)):
        return None
    new, old = values.new.mean(column), values.old.mean(column)
    (new_low_ms, _), (_, old_high_ms) = new.ends, old.ends
    if new_low_ms is None or old_high_ms is None or old.value is None:
        return None
    doubled_ms = max(2 * values.growth * old_high_ms, values.timeout_ms)
    allowed_ms = _as_limits_allow(doubled_ms, column, old_high_ms, results)
    if new_low_ms <= allowed_ms:
        return None
    limit = Threshold(metric, f"<= {allowed_ms:.0f} {_ORIGIN}", "absolute", None, allowed_ms)
    breach = replace(values.added_result(limit), value=new.value, ends=new.ends)
    words = f"up from {time_text(old.value)}, {_LIFTED_BY}"
    return replace(breach, at_least=(None, new.at_least), words=words)


def _watched_times(results: list[CheckResult], values: PlainValues) -> list[str]:
    """Return the main time, and each time on whose statistics or deadlines the user set a limit."""
    if values.old is None:
        return []
    columns = [] if ALL in values.off else [values.main_time]
    for result in results:
        metric = Metric.of(result.metric).like_election
        is_of_time = metric.is_time or metric.over_ms is not None
        if is_of_time and result.has_own_threshold and _limits_rise(result):
            columns.append(Metric.of(result.metric).column)
    return [column for column in dict.fromkeys(columns) if f"{column}.p50" not in values.off]


def _is_explained(column: str, results: list[CheckResult]) -> bool:
    """Return whether a breach already shows that a time has risen, or that elections fail."""
    for result in results:
        is_related = result.metric == CENSORED or Metric.of(result.metric).column == column
        if is_related and result.status == BREACHED:
            return True
    return False


def _allowed_ms(
    column: str, time_ms: float, results: list[CheckResult], values: PlainValues
) -> float:
    """Return twice a time of the baseline, or more if a limit of the user allows more."""
    doubled_ms = 2 * values.growth * time_ms or values.most_after_zero_ms
    return _as_limits_allow(doubled_ms, column, time_ms, results)


def _as_limits_allow(
    doubled_ms: float, column: str, time_ms: float, results: list[CheckResult]
) -> float:
    limited = _slowdown_limits(column, results)
    if not limited:
        central = f"{column}.p50", f"{column}.mean"
        limited = [result for result in results if result.metric in central and result.threshold]
    return max([doubled_ms, *filter(math.isfinite, (_most(result, time_ms) for result in limited))])


def _slowdown_limits(column: str, results: list[CheckResult]) -> list[CheckResult]:
    limited = []
    for result in results:
        metric = Metric.of(result.metric)
        if metric.column == column and metric.is_time and _limits_rise(result):
            limited.append(result)
    return limited


def _limits_rise(result: CheckResult) -> bool:
    """Return whether a result has a relative upper limit that could be checked."""
    limit = result.threshold
    if limit is None or result.status == UNCHECKED:
        return False
    return limit.is_relative and limit.high is not None


def _most(result: CheckResult, reference: float) -> float:
    """Return the highest value that the threshold of a result allows, given the baseline's."""
    assert result.threshold is not None
    high = result.threshold.bounds(reference)[1]
    if high is None:
        return math.inf
    return reference + high if result.threshold.is_relative else high


def _with_breach(results: list[CheckResult], breach: CheckResult) -> list[CheckResult]:
    """Put a breach in the place of the result for its threshold, or else append it."""
    for place, result in enumerate(results):
        if result.metric == breach.metric and result.threshold in (None, breach.threshold):
            return [*results[:place], breach, *results[place + 1 :]]
    return [*results, breach]
