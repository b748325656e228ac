"""Applies thresholds to the output of benchmark tools.

Folders are evaluated run by run. The rounds in a single file may be elections, so they are tested
like measured elections, except for thresholds to which no statistical test applies.

Failed rounds are a breach if Fisher's exact test shows a rise. If the baseline has none, a failure
in every run or one wholly failed run suffices.
"""

from collections.abc import Sequence
from dataclasses import replace

from raftfast.benchmarks.run_times import TOLERANCE, Judgement, judge
from raftfast.benchmarks.runs import (
    MEAN,
    MEDIAN,
    are_runs,
    available_statistics_message,
    compared_runs,
    fails_more_often,
    failure_rate,
    file_tolerance,
    finite,
    has_single_value,
    has_slower_median,
    run_metrics,
    run_tolerance,
)
from raftfast.checks.evaluation.power import are_within_amounts
from raftfast.checks.evaluation.significance import threshold_limits
from raftfast.checks.result import CheckResult, UncheckedReason
from raftfast.checks.thresholds import (
    BREACHED,
    OK,
    UNCHECKED,
    UNDECIDED,
    ByMetric,
    Threshold,
    applicable_thresholds,
    for_measured,
    limits_slowdown,
)
from raftfast.comparisons.elections import CENSORED, MINIMUM, Elections
from raftfast.comparisons.metrics import is_rate
from raftfast.readers.run_summary import RunSummary
from raftfast.statistics.breaches import RelativeLimit
from raftfast.statistics.metric import Metric
from .rounds import evaluate_rounds

_TIMER_OVERHEAD = (
    "the runs differ in their iterations, so timer overhead may hide or explain a change"
)
RUNS = "runs"
"""What a result counts if it is based on whole runs rather than on a test."""
NO_BASELINE = "there is no baseline"


def check_benchmark(
    name: str, configured: ByMetric, sides: Sequence[Elections]
) -> list[CheckResult]:
    """Return a result for each threshold. The baseline, if there is one, is the first side."""
    applicable = applicable_thresholds(configured, sides[-1])
    if are_runs(sides):
        thresholds = _folder_thresholds(applicable, configured, sides)
        results = [_check_runs(name, threshold, sides) for threshold in thresholds]
    else:
        results = _check_single_files(name, applicable, configured, sides)
    return [result if result.threshold in applicable else _shown(result) for result in results]


def _shown(result: CheckResult) -> CheckResult:
    """Make a rise undecided if only the wide default for a single value lets it pass."""
    is_compared = result.counted == RUNS and result.metric != CENSORED
    if not is_compared or result.status != OK or not result.reference or result.value is None:
        return result
    has_risen = result.value > (1 + TOLERANCE) * result.reference
    return replace(result, status=UNDECIDED) if has_risen else result


def _folder_thresholds(
    applicable: Sequence[Threshold], configured: ByMetric, sides: Sequence[Elections]
) -> list[Threshold]:
    available = run_metrics(sides)
    thresholds = list(applicable)
    is_replaced = any(
        limits_slowdown(threshold) and threshold.metric in available for threshold in applicable
    )
    if not is_replaced and configured.get(available[0]) != ():
        tolerance = run_tolerance(sides)
        thresholds.insert(0, slowdown_threshold(available[0], tolerance))
        # Medians are noisier than minima, so only a clear slowdown of theirs is reported.
        is_code = available[0] == MINIMUM and len(sides) > 1
        if is_code and configured.get(MEDIAN) != () and has_slower_median(sides[0], sides[-1]):
            thresholds.insert(1, slowdown_threshold(MEDIAN, tolerance))
    if CENSORED not in configured and failure_rate(sides[-1]):
        thresholds.append(Threshold(CENSORED, "<= +0", of="change", high=0.0))
    return thresholds


def slowdown_threshold(metric: str, tolerance: float) -> Threshold:
    return Threshold(metric, f"<= +{tolerance:.0%}", of="ratio", high=tolerance)


def _check_single_files(
    name: str, applicable: Sequence[Threshold], configured: ByMetric, sides: Sequence[Elections]
) -> list[CheckResult]:
    untested = [threshold for threshold in applicable if _has_no_test(threshold, sides)]
    tested = [
        threshold for threshold in for_measured(configured, *sides) if threshold not in untested
    ]
    defaults = [
        threshold
        for threshold in tested
        if threshold not in applicable and not is_rate(threshold.metric)
    ]
    is_replaced = any(limits_slowdown(threshold) for threshold in untested)
    tolerance = file_tolerance(sides)
    if is_replaced or tolerance:
        tested = [threshold for threshold in tested if threshold not in defaults]
    # If the user has turned off the mean, the median takes its place.
    defaulted = {threshold.metric for threshold in defaults}
    metric = next((metric for metric in (MEAN, MEDIAN) if metric in defaulted), None)
    if tolerance and metric and not is_replaced:
        default = slowdown_threshold(metric, tolerance)
        (untested if _has_no_test(default, sides) else tested).append(default)

    results = evaluate_rounds(name, tested, configured, sides)
    return results + [_check_runs(name, threshold, sides) for threshold in untested]


def _has_no_test(threshold: Threshold, sides: Sequence[Elections]) -> bool:
    """Return whether a threshold is compared directly with the files' values, without a test."""
    compared = sides if threshold.is_relative else sides[-1:]
    if threshold.metric == MINIMUM:
        return True
    if threshold.metric not in run_metrics(compared):
        return False
    if any(map(has_single_value, compared)):
        return True
    is_summary = any(side.method.is_summary for side in compared)
    are_means = all(side.are_means for side in compared)
    # A median of means cannot be compared with a median of single rounds, which may be random.
    return threshold.metric == MEDIAN and (is_summary or are_means)


def _check_runs(name: str, threshold: Threshold, sides: Sequence[Elections]) -> CheckResult:
    old, new = sides[0], sides[-1]
    result = CheckResult(
        name,
        threshold.metric,
        threshold,
        UNCHECKED,
        trials=len(new.runs),
        counted=RUNS,
        has_test=False,
    )
    if threshold.is_relative and len(sides) < 2:
        return replace(result, words=NO_BASELINE, reason=UncheckedReason.NO_BASELINE)
    if threshold.metric == CENSORED:
        return _check_failures(result, threshold, old, new)
    compared = sides if threshold.is_relative else [new]
    if threshold.metric not in run_metrics(compared):
        message = available_statistics_message(compared)
        return replace(result, words=message, reason=UncheckedReason.INAPPLICABLE)
    return _check_times(result, threshold, judgements(threshold, sides))


def judgements(threshold: Threshold, sides: Sequence[Elections]) -> list[Judgement]:
    """Evaluate each bound of a threshold on a time metric."""
    old: Sequence[RunSummary] = ()
    new = sides[-1].runs
    if threshold.is_relative:
        old, new = compared_runs(sides[0], sides[-1]), compared_runs(sides[-1], sides[0])
    statistic = Metric.of(threshold.metric).statistic
    return [judge(old, new, statistic, bound) for bound in threshold_limits(threshold)]


def _check_times(
    result: CheckResult, threshold: Threshold, bounds: Sequence[Judgement]
) -> CheckResult:
    result = replace(result, value=finite(bounds[0].new.best))
    if threshold.is_relative:
        result = replace(result, reference=finite(bounds[0].old.best))
        if result.reference is None:
            return replace(result, words="it failed in the baseline")
    if any(bound.is_breached for bound in bounds):
        return replace(result, status=BREACHED)
    if any(bound.depends_on_timer for bound in bounds):
        return replace(
            result, status=UNDECIDED, words=_TIMER_OVERHEAD, reason=UncheckedReason.TIMER_OVERHEAD
        )
    if any(bound.may_be_breached for bound in bounds):
        return replace(result, status=UNDECIDED)
    return replace(result, status=OK)


def _check_failures(
    result: CheckResult, threshold: Threshold, old: Elections, new: Elections
) -> CheckResult:
    reference = failure_rate(old) if threshold.is_relative else None
    rate = failure_rate(new)
    result = replace(result, reference=reference, value=rate)
    low, high = threshold.bounds(reference)
    change = rate - (reference or 0.0)
    meets_high = high is None or change <= high
    meets_low = low is None or change >= low
    if meets_high and meets_low:
        return replace(result, status=OK)
    is_significant = reference is None or fails_more_often(new, old) or fails_more_often(old, new)
    return replace(result, status=BREACHED if is_significant else UNDECIDED)


def hides_doubling(results: Sequence[CheckResult], sides: Sequence[Elections]) -> bool:
    """Return whether the baseline is so noisy that a doubling of its best time would pass."""
    hidden = []
    limited = []
    for result in results:
        threshold = result.threshold
        if not result.has_test and result.reference and threshold and limits_slowdown(threshold):
            limited.append(result)
            old = judgements(threshold, sides)[0].old
            margin = (threshold.bounds(old.best)[1] or 0.0) / old.best
            if margin >= 1:  # Doubling is allowed, so it only has to be detectable.
                margin = 0.0
            doubled = old.moved(RelativeLimit(0.0, 2.0))
            hidden.append(not doubled.exceeds(old.moved(RelativeLimit(0.0, 1 + margin))))
    return all(hidden) and not are_within_amounts(limited)
