"""Averages the differences between the values of a swept key over the groups of points."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from statistics import fmean
from typing import Any

from raftfast._util.result_parts import parts_of
from raftfast.comparisons import metrics as metric_names
from raftfast.comparisons.metric_rows import Comparison, Differences
from raftfast.comparisons.pairs import PairwiseResult, Unjudged, judge_sides
from raftfast.comparisons.result import Compared
from raftfast.comparisons.verdicts import excludes_zero
from raftfast.statistics.differences import UNKNOWN, Difference, Ends, quotient
from raftfast.statistics.intervals import Z
from raftfast.sweeps.specs.axes import canonical


def electing_pairs(pairs: Sequence[PairwiseResult]) -> Sequence[PairwiseResult]:
    """Leave out the groups in which no trial elects a leader, unless all groups are like that.

    Such a group would add the time limit to both sides, and so hide the effect in the others.
    """
    if all(any(pair.have_leaders) for pair in pairs):
        return pairs
    electing = {canonical(pair.group) for pair in pairs if any(pair.have_leaders)}
    return [pair for pair in pairs if canonical(pair.group) in electing] or pairs


def averages(compared: Compared) -> Sequence[PairwiseResult]:
    """Return each value's difference from the reference, averaged over the groups of points.

    Metrics that relate two sides to each other, such as the hazard ratio, are not averaged. Points
    share their random numbers, so an average over many groups may be as uncertain as a single
    group. The intervals assume this worst case.
    """
    by_name: dict[str, list[PairwiseResult]] = {}
    for pair in electing_pairs(parts_of(compared).groups.averaged_pairs or compared.pairs):
        by_name.setdefault(pair.name, []).append(pair)
    unjudged: list[Unjudged] = []
    for name, pairs in by_name.items():
        trials = min(pair.trials for pair in pairs)
        means = tuple(_means(pairs))
        # Identity matters only for few trials, where no other pair has the verdict "same".
        identical = all(any(row.verdict == "same" for row in pair.rows) for pair in pairs)
        paired = all(pair.paired for pair in pairs)
        reference_elects = any(pair.have_leaders[0] for pair in pairs)
        other_elects = any(pair.have_leaders[1] for pair in pairs)
        have_leaders = reference_elects, other_elects
        differences = Differences(
            trials=trials,
            paired=paired,
            metrics=means,
            have_leaders=have_leaders,
            are_identical=identical,
        )
        unjudged.append((name, {}, differences))
    return judge_sides(unjudged, compared.band, compared.correction)


def _means(pairs: Sequence[PairwiseResult]) -> Iterator[tuple[str, Difference]]:
    by_metric: dict[str, list[Comparison]] = {}
    for row in averaged_rows(pairs):
        # The restricted mean replaces the mean only in groups with a censored trial.
        by_metric.setdefault(metric_names.unrestricted_name(row.metric), []).append(row)
    for metric_rows in by_metric.values():
        metric = max((row.metric for row in metric_rows), key=len)
        if metric not in metric_names.PAIRWISE_METRICS:
            yield metric, _mean(metric_rows)


def averaged_rows(pairs: Sequence[PairwiseResult]) -> list[Comparison]:
    """Return the rows of all pairs, except where a metric applies only to other pairs."""
    measured = set()
    for pair in pairs:
        measured |= {
            metric_names.unrestricted_name(row.metric) for row in pair.rows if _applies(row, pair)
        }
    rows = [
        row
        for pair in pairs
        for row in pair.rows
        if _applies(row, pair) or metric_names.unrestricted_name(row.metric) not in measured
    ]
    return rows + _omitted_outages(pairs)


def _applies(row: Comparison, pair: PairwiseResult) -> bool:
    return row.metric not in pair.inapplicable


def _omitted_outages(pairs: Sequence[PairwiseResult]) -> list[Comparison]:
    """Return the rows of unavailable_ms that only some pairs omit.

    A pair omits unavailable_ms if it equals election_ms.
    """
    omitting = []
    for pair in pairs:
        if not any(row.metric.startswith("unavail") for row in pair.rows):
            omitting.append(pair)
    if len(omitting) == len(pairs):
        return []
    named = {metric_names.unrestricted_name(row.metric) for pair in pairs for row in pair.rows}
    rows = []
    for pair in omitting:
        for row in pair.rows:
            metric = row.metric.replace("election_ms", "unavailable_ms")
            if metric != row.metric and metric_names.unrestricted_name(metric) in named:
                rows.append(replace(row, metric=metric))
    return rows


def _mean(rows: Sequence[Comparison]) -> Difference:
    reference = _mean_if_known([row.reference for row in rows])
    value = _mean_if_known([row.value for row in rows])
    difference = _mean_if_known([row.difference for row in rows])
    low = _mean_if_known([row.ci95[0] for row in rows])
    high = _mean_if_known([row.ci95[1] for row in rows])
    # Derive the p-value by scaling the interval until one of its ends touches zero.
    p = 1.0
    if difference:
        end = low if difference > 0 else high
        if end == difference:  # No group varies, so use the largest p of the groups that differ.
            p = max(row.p for row in rows if row.difference)
        elif end is not None:
            p = math.erfc(abs(difference) * Z / abs(difference - end) / math.sqrt(2))
    elif difference is None and excludes_zero((low, high)):  # A quantile is beyond the time limit.
        p = max(row.p for row in rows)
    testable = any(row.ci95 != (0.0, 0.0) for row in rows)
    ratio = quotient(value, reference)
    bounds = (
        _mean_bound([(row.reference, row.reference_at_least) for row in rows]),
        _mean_bound([(row.value, row.value_at_least) for row in rows]),
    )
    return Difference(
        reference=reference,
        value=value,
        difference=difference,
        ci95=(low, high),
        p=p,
        ratio=ratio,
        ratio_ci95=UNKNOWN,
        testable=testable,
        at_least=bounds,
    )


def _mean_if_known(values: Sequence[Any]) -> float | None:
    """Return the mean of some numbers, or None if any of them is None."""
    return None if None in values else fmean(values)


def _mean_bound(pairs: Sequence[Ends]) -> float | None:
    """Return the lower bound of the mean of (value, bound) pairs, or None if none has a bound."""
    if all(bound is None for _, bound in pairs):
        return None
    return fmean(value or bound or 0.0 for value, bound in pairs)
