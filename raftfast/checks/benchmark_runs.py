"""Applies thresholds to the output of benchmark tools.

Folders are judged run by run. The rounds of single files may be elections, so they are tested like
measured elections, except for the limits that no test can decide.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import chain

from ..comparisons.benchmark_runs import (
    MEAN,
    MEDIAN,
    MINIMUM,
    are_runs,
    are_single_means,
    fails_more_often,
    failure_rate,
    finite,
    has_single_value,
    only_known,
    run_metrics,
)
from ..comparisons.elections import CENSORED, Elections, applies_to
from ..comparisons.metrics import is_rate
from ..statistics.benchmark_runs import SINGLE_VALUE_TOLERANCE, TOLERANCE, Judgement, judge
from ..statistics.breaches import Limit
from ..statistics.metric import Metric
from .evaluate_measured import evaluate_measured
from .result import RUNS, CheckResult, Reason
from .significance import limits_of
from .thresholds import (
    BREACHED,
    OK,
    UNCHECKED,
    UNDECIDED,
    ByMetric,
    Threshold,
    for_measured,
    limits_slowdown,
)

CALIBRATION = "the runs differ in their iterations, so the timer may hide or explain a change"
NO_BASELINE = "there is no baseline"
_ONE_ROUND = "a single round may double by chance, so only a limit that you set applies"


def check_benchmark(name: str, own: ByMetric, sides: Sequence[Elections]) -> list[CheckResult]:
    """Return a result for each threshold. The baseline, if there is one, is the first side."""
    given = [limit for limit in chain(*own.values()) if applies_to(limit.metric, sides[-1])]
    if are_runs(sides):
        return [_of_runs(name, limit, sides) for limit in _for_folders(given, own, sides)]
    return _check_single_files(name, given, own, sides)


def _for_folders(
    given: Sequence[Threshold], own: ByMetric, sides: Sequence[Elections]
) -> list[Threshold]:
    known = run_metrics(sides)
    limits = list(given)
    is_replaced = any(limits_slowdown(limit) and limit.metric in known for limit in given)
    if not is_replaced and own.get(known[0]) != ():
        limits.insert(0, _slowdown_limit(known[0], TOLERANCE))
    if CENSORED not in own and failure_rate(sides[-1]):
        limits.append(Threshold(CENSORED, "<= +0", "change", None, 0.0))
    return limits


def _slowdown_limit(metric: str, tolerance: float) -> Threshold:
    return Threshold(metric, f"<= +{tolerance:.0%}", "ratio", None, tolerance)


def _check_single_files(
    name: str, given: Sequence[Threshold], own: ByMetric, sides: Sequence[Elections]
) -> list[CheckResult]:
    untested = [limit for limit in given if _has_no_test(limit, sides)]
    tested = [limit for limit in for_measured(own, *sides) if limit not in untested]
    defaults = [limit for limit in tested if limit not in given and not is_rate(limit.metric)]
    is_replaced = any(limits_slowdown(limit) for limit in untested)
    has_single_means = are_single_means(sides)
    has_no_spread = all(has_single_value(side) for side in sides)
    if is_replaced or has_single_means or has_no_spread:
        tested = [limit for limit in tested if limit not in defaults]

    results = evaluate_measured(name, tested, own, sides)
    results += [_of_runs(name, limit, sides) for limit in untested]
    if is_replaced or not any(limit.metric == MEAN for limit in defaults):
        return results
    default = _slowdown_limit(MEAN, SINGLE_VALUE_TOLERANCE)
    if has_single_means:
        results.append(_of_runs(name, default, sides))
    elif has_no_spread:
        results.append(CheckResult(name, MEAN, default, UNCHECKED, words=_ONE_ROUND))
    return results


def _has_no_test(limit: Threshold, sides: Sequence[Elections]) -> bool:
    """Return whether a limit applies to the values of single files as they stand."""
    compared = sides if limit.is_relative else sides[-1:]
    if limit.metric == MINIMUM:
        return True
    if limit.metric not in run_metrics(compared):
        return False
    if any(map(has_single_value, compared)):
        return True
    is_stated = any(side.method.is_summary for side in compared)
    are_means = all(side.are_means for side in compared)
    # A median of means cannot be compared with a median of single rounds, which may be random.
    return limit.metric == MEDIAN and (is_stated or are_means)


def _of_runs(name: str, limit: Threshold, sides: Sequence[Elections]) -> CheckResult:
    old, new = sides[0], sides[-1]
    result = CheckResult(name, limit.metric, limit, UNCHECKED, trials=len(new.runs), counted=RUNS)
    if limit.is_relative and len(sides) < 2:
        return replace(result, words=NO_BASELINE, reason=Reason.NO_BASELINE)
    if limit.metric == CENSORED:
        return _of_failures(result, limit, old, new)
    compared = sides if limit.is_relative else [new]
    if limit.metric not in run_metrics(compared):
        return replace(result, words=only_known(compared))
    return _of_times(result, limit, judgements(limit, sides))


def judgements(limit: Threshold, sides: Sequence[Elections]) -> list[Judgement]:
    """Judge each bound of a threshold on a time."""
    old = sides[0].runs if limit.is_relative else ()
    statistic = Metric.of(limit.metric).statistic
    return [judge(old, sides[-1].runs, statistic, bound) for bound in limits_of(limit)]


def _of_times(result: CheckResult, limit: Threshold, bounds: Sequence[Judgement]) -> CheckResult:
    result = replace(result, value=finite(bounds[0].new.best))
    if limit.is_relative:
        result = replace(result, reference=finite(bounds[0].old.best))
        if result.reference is None:
            return replace(result, words="it failed in the baseline")
    if any(bound.is_breached for bound in bounds):
        return replace(result, status=BREACHED)
    if any(bound.depends_on_timer for bound in bounds):
        return replace(result, status=UNDECIDED, words=CALIBRATION, reason=Reason.TIMER_OVERHEAD)
    if any(bound.may_be_breached for bound in bounds):
        return replace(result, status=UNDECIDED)
    return replace(result, status=OK)


def _of_failures(
    result: CheckResult, limit: Threshold, old: Elections, new: Elections
) -> CheckResult:
    reference = failure_rate(old) if limit.is_relative else None
    rate = failure_rate(new)
    result = replace(result, reference=reference, value=rate)
    low, high = limit.bounds(reference)
    change = rate - (reference or 0.0)
    meets_high = high is None or change <= high
    meets_low = low is None or change >= low
    if meets_high and meets_low:
        return replace(result, status=OK)
    is_clear = reference is None or fails_more_often(new, old) or fails_more_often(old, new)
    return replace(result, status=BREACHED if is_clear else UNDECIDED)


def hides_doubling(results: Sequence[CheckResult], sides: Sequence[Elections]) -> bool:
    """Return whether the baseline's runs vary so much that twice their best time would pass."""
    hidden = []
    for result in results:
        limit = result.threshold
        if result.counted == RUNS and result.reference and limit and limits_slowdown(limit):
            old = judgements(limit, sides)[0].old
            margin = (limit.bounds(old.best)[1] or 0.0) / old.best
            if margin >= 1:  # This limit allows a doubling, which then only needs to show.
                margin = 0.0
            doubled = old.moved(Limit(0.0, 2.0))
            hidden.append(not doubled.exceeds(old.moved(Limit(0.0, 1 + margin))))
    return bool(hidden) and all(hidden)
