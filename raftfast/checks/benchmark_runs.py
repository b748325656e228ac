"""Applies thresholds to a benchmark run by run, if a side is a folder of runs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import chain

from ..comparisons.benchmark_runs import (
    change_of,
    fails_more_often,
    failure_rate,
    finite,
    only_known,
    run_metrics,
    runs_of,
    values_ms,
)
from ..comparisons.elections import CENSORED, Elections, applies_to
from ..statistics.benchmark_runs import TOLERANCE, RunTimes
from .result import CheckResult
from .thresholds import BREACHED, OK, UNCHECKED, UNDECIDED, ByMetric, Threshold, limits_slowdown


def check_runs(name: str, own: ByMetric, sides: Sequence[Elections]) -> list[CheckResult]:
    """Return a result for each threshold. The baseline, if there is one, is the first side."""
    known, results = run_metrics(sides), []
    for limit in _thresholds(own, sides):
        result = CheckResult(
            name, limit.metric, limit, UNCHECKED, trials=len(runs_of(sides[-1])), counted="runs"
        )
        if limit.metric == CENSORED and failure_rate(sides[-1]) == 1:
            result = replace(result, status=BREACHED, value=1.0, words="every round failed")
        elif limit.is_relative and len(sides) < 2:
            result = replace(result, words="there is no baseline")
        elif limit.metric == CENSORED:
            result = _of_failures(result, limit, sides[0], sides[-1])
        elif limit.metric in known:
            result = _of_times(result, limit, sides[0], sides[-1])
        else:
            result = replace(result, words=only_known(known))
        results.append(result)
    return results


def _thresholds(own: ByMetric, sides: Sequence[Elections]) -> list[Threshold]:
    known = run_metrics(sides)
    limits = [x for x in chain(*own.values()) if applies_to(x.metric, sides[-1])]
    is_replaced = any(limits_slowdown(x) and x.metric in known for x in limits)
    if not is_replaced and own.get(known[0]) != ():
        limits.insert(0, Threshold(known[0], f"<= +{TOLERANCE:.0%}", "ratio", None, TOLERANCE))
    if CENSORED not in own and failure_rate(sides[-1]):
        limits.append(Threshold(CENSORED, "<= +0", "change", None, 0.0))
    return limits


def _of_times(result: CheckResult, limit: Threshold, old: Elections, new: Elections) -> CheckResult:
    before, after = change_of(old, new, limit.metric)
    if not limit.is_relative:
        before, after = RunTimes(0.0, 0.0, 0.0), RunTimes.of(values_ms(new, limit.metric))
    elif finite(before.best) is None:
        return replace(result, value=finite(after.best), words="it failed in the baseline")

    def moved(bound: float) -> RunTimes:
        return before.times(1 + bound) if limit.of == "ratio" else before.plus(bound)

    pairs = [] if limit.high is None else [(after, moved(limit.high))]
    pairs += [] if limit.low is None else [(moved(limit.low), after)]
    status = UNDECIDED if any(x.may_exceed(y) for x, y in pairs) else OK
    return replace(
        result,
        status=BREACHED if any(x.exceeds(y) for x, y in pairs) else status,
        reference=before.best if limit.is_relative else None,
        value=finite(after.best),
    )


def _of_failures(
    result: CheckResult, limit: Threshold, old: Elections, new: Elections
) -> CheckResult:
    reference, rate = failure_rate(old) if limit.is_relative else None, failure_rate(new)
    (low, high), change, status = limit.bounds(reference), rate - (reference or 0.0), OK
    if (high is not None and change > high) or (low is not None and change < low):
        is_clear = reference is None or fails_more_often(new, old) or fails_more_often(old, new)
        status = BREACHED if is_clear else UNDECIDED
    return replace(result, status=status, reference=reference, value=rate)


def hides_doubling(results: Sequence[CheckResult], sides: Sequence[Elections]) -> bool:
    """Return whether the baseline's runs vary so much that twice their best time would pass."""
    hidden = []
    for result in results:
        if result.reference and result.threshold and limits_slowdown(result.threshold):
            old = change_of(sides[0], sides[-1], result.metric).old
            margin = (result.threshold.bounds(old.best)[1] or 0.0) / old.best
            hidden.append(not old.times(2).exceeds(old.times(1 + margin if margin < 1 else 1)))
    return bool(hidden) and all(hidden)
