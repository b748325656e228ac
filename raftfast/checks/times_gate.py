"""Matches measured elections with the baseline, and applies their thresholds."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import chain

from raftfast.comparisons.elections import CENSORED, Elections, applies_to, further_column
from .baselines.baseline import Baseline, main_name
from .baselines.matching import MatchedSeries, pair_series
from .check_run import CheckRun
from .evaluation.elections import MeasuredEvaluation
from .evaluation.outcomes import CheckedElections, FailedPart
from .result import CheckResult
from .thresholds import (
    MEASURED,
    UNCHECKED,
    ByMetric,
    for_measured,
    part_name,
    reject_minimum,
    turned_off,
)


class TimesGate:
    """The steps of a check that depend on the kind of its measured times."""

    run_type = CheckRun

    def pair(
        self, elections: Mapping[str, Elections], baseline: Baseline, allow_changed: bool
    ) -> MatchedSeries:
        return pair_series(elections, baseline, allow_changed)

    def parts(
        self, pairing: MatchedSeries, configured: ByMetric, *, has_baseline: bool
    ) -> list[CheckedElections]:
        """Evaluate each series. `configured` has the user's thresholds, without defaults."""
        # Apart from stalls, the main series is a file's only one, or the only one named after
        # elections.
        main = main_name(pairing.now)
        measured = []
        for series, now in pairing.now.items():
            part = CheckedElections(
                name=MEASURED if series == main else part_name(series),
                results=[],
                series=series,
                elections=now,
                before=pairing.before.get(series),
                off=turned_off(configured),
                limits_failures=CENSORED in configured,
                has_baseline=has_baseline,
            )
            measured.append(self._evaluated(part, configured))
        if measured:
            # Every result needs a part, so the first part takes those that apply to none.
            measured[0].results += _unused_thresholds(configured, measured)
        return measured

    def _evaluated(self, part: CheckedElections, configured: ByMetric) -> CheckedElections:
        reject_minimum(configured)
        thresholds = for_measured(configured, *part.sides)
        evaluation = MeasuredEvaluation(part.name, thresholds, part.off, part.sides)
        return replace(part, results=list(evaluation.results()))

    def missing(self, pairing: MatchedSeries, measured: Sequence[CheckedElections]) -> list[str]:
        """Return the baseline's series that the measured files lack."""
        return [name or MEASURED for name in pairing.removed]

    def failures(
        self, measured: Sequence[CheckedElections], baseline: Baseline | None, *, lacks_series: bool
    ) -> tuple[list[FailedPart], list[str]]:
        """Return what has newly failed as a whole, and a caveat for each other such failure."""
        return [], []


def _unused_thresholds(
    configured: ByMetric, measured: Sequence[CheckedElections]
) -> list[CheckResult]:
    """Return a result for each threshold that applies to none of the measured times."""
    first = measured[0]
    results = []
    for threshold in chain(*configured.values()):
        if any(applies_to(threshold.metric, part.elections) for part in measured):
            continue
        if column := further_column(threshold.metric):  # For example, committed_ms.
            message = f"{column} was not measured"
        elif first.elections.are_stalls:
            message = "only stalls were measured"
        else:
            message = "no stalls were measured"
        result = CheckResult(first.name, threshold.metric, threshold, UNCHECKED, words=message)
        results.append(first.own_result(result))
    return results
