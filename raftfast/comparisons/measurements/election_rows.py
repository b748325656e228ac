"""Compares sets of measured elections, giving each metric a p-value and a verdict.

Samples of measured times are small, and a correction for many rows would leave them all undecided.
The rows that can decide the overall verdict are therefore corrected only for each other. These rows
are the medians, or the mean if the times are means themselves, and the rates of failures, incidents
and leader changes that occurred. All other rows are corrected for the number of all rows.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from raftfast._util.error_messages import Origin
from raftfast.comparisons.elections import (
    CENSORED,
    CHANGED_RATE,
    INCIDENT_RATES,
    MEASURED_EXAMPLES,
    USUAL_METRICS,
    Elections,
    further_column,
    is_known,
    is_measured,
)
from raftfast.comparisons.metric_rows import Comparison, Differences, judge
from raftfast.comparisons.metrics import is_rate
from raftfast.comparisons.pairs import PairwiseResult
from raftfast.comparisons.result import Compared, Side
from raftfast.errors import InputError
from raftfast.readers.method import LATER_TIMES
from raftfast.statistics.differences import ALPHA
from raftfast.statistics.metric import full_metric
from .election_differences import difference_between

DEFAULT_REQUEST = ("election_ms",)
_MEDIANS = [f"{column}.p50" for column in ("election_ms", *LATER_TIMES)]
_NO_VERDICT = 5


FailureWords = Callable[[Sequence[Elections], float], str]
"""Returns the clause that says how long a failure of these sides counts in a mean."""


def election_failure_words(_: Sequence[Elections], longest_ms: float) -> str:
    return f"if each election without a leader counts as {longest_ms:g} ms"


class _Pair(NamedTuple):
    """The reference of a series and the side `name`. `series` is an index."""

    series: int
    name: str
    before: Elections
    after: Elections


def compare_series(
    all_series: Sequence[Mapping[str, Elections]],
    reference: str,
    band: float,
    metrics: Sequence[str] = (),
    correction: str = "holm",
    failure_words: FailureWords = election_failure_words,
) -> list[Compared]:
    """Compare the sides of each series with its side named `reference`.

    The first row of each pair gives the overall verdict. That row shows the rate of failed
    elections or of an incident if it is clearly higher, and otherwise a median or the rate of
    leader changes. `metrics` names further metrics.

    Raises InputError if one is not measured, or if stalls are compared with failovers.
    """
    pairs = []
    for i, sides in enumerate(all_series):
        for name, side in sides.items():
            if name != reference:
                pair = _Pair(i, name, sides[reference], side)
                _check_comparable(pair, reference)
                pairs.append(pair)
    looks = max(side.method.looks for sides in all_series for side in sides.values())
    rows_per_pair = _compare_pairs(pairs, band, correction, looks, measured_metrics(metrics))

    results: list[list[PairwiseResult]] = [[] for _ in all_series]
    for pair, rows in zip(pairs, rows_per_pair, strict=True):
        size = min(pair.before.size, pair.after.size)
        noted = (_add_cut_off_note(row, pair, failure_words) for row in rows)
        worst_first = tuple(sorted(noted, key=_rank))
        results[pair.series].append(
            PairwiseResult(name=pair.name, group={}, trials=size, paired=False, rows=worst_first)
        )

    asked = DEFAULT_REQUEST + tuple(full_metric(metric) for metric in metrics)
    compared = []
    for sides, series_pairs in zip(all_series, results, strict=True):
        reference_first = dict.fromkeys([reference, *sides])
        compared.append(
            Compared(
                reference=reference,
                sides=tuple(measured_side(name, sides[name]) for name in reference_first),
                pairs=tuple(series_pairs),
                band=band,
                correction=correction,
                tests=len(pairs),
                looks=looks,
                asked=asked,
            )
        )
    return compared


def _check_comparable(pair: _Pair, reference: str) -> None:
    before, after = pair.before.method, pair.after.method
    if before.differs_in_metric(after):
        problem = f"{reference} has {before.column}, but {pair.name} has {after.column}"
        raise InputError(f"{problem}; choose a metric that both have with --column", key="compare")
    if pair.before.are_stalls != pair.after.are_stalls:
        problem = (
            f"only one of {reference} and {pair.name} has stalls; measure both in the same way"
        )
        raise InputError(problem, key="compare")


def measured_metrics(extra: Sequence[str]) -> list[str]:
    """Return the usual metrics and the extra ones. Raises InputError if one is not measured."""
    extra = [full_metric(name) for name in extra]
    for name in extra:
        if name not in DEFAULT_REQUEST and not is_measured(name):
            raise Origin("metrics").wrong(name, f"not a measured metric; use {MEASURED_EXAMPLES}")
    measured = [name for name in extra if is_measured(name)]
    return list(dict.fromkeys([*USUAL_METRICS, *measured]))


def has_overall_verdicts(compared: Compared) -> bool:
    """Return whether each pair of a comparison of measured elections has an overall verdict."""
    for pair in compared.pairs:
        if not pair.rows:
            return False
        first = pair.rows[0]
        if _rank(first) >= _NO_VERDICT or first.verdict == "undecided":
            return False
    return True


def measured_side(name: str, measured: Elections) -> Side:
    return Side(
        name=name,
        trials=measured.size,
        seed=None,
        censored=measured.failures,
        violations=0,
        times=measured.sample,
        measured=measured,
    )


def _rank(row: Comparison) -> int:
    """Return a row's rank, worst finding first. Ranks from _NO_VERDICT give no overall verdict."""
    is_worse = row.verdict == "higher"
    if row.metric in (CENSORED, *INCIDENT_RATES):
        if is_worse:
            return -1
        has_fewer_failures = row.metric == CENSORED and row.verdict == "lower"
        return 0 if has_fewer_failures else _NO_VERDICT + 1
    if is_worse and row.metric in _MEDIANS:
        return 1 if row.metric == "failover_ms.p50" else 2
    return {"failover_ms.p50": 3, "election_ms.p50": 4, CHANGED_RATE: 4}.get(
        row.metric, _NO_VERDICT
    )


def _compare_pairs(
    pairs: Sequence[_Pair],
    band: float,
    correction: str,
    looks: int,
    metrics: Sequence[str],
) -> list[list[Comparison]]:
    """Return the rows of each pair, with their p-values corrected for all rows and all looks.

    Measured samples are small. To preserve statistical power, the rows that can decide the overall
    verdict are corrected as a separate family.
    """
    differences = {}
    for metric in metrics:
        for i, pair in enumerate(pairs):
            if difference := _differences(metric, pair.before, pair.after, ALPHA / looks):
                differences[metric, i] = difference

    def judged(family: Sequence[tuple[str, int]]) -> dict[tuple[str, int], Comparison]:
        unjudged = [differences[key] for key in family]
        verdicts = judge(unjudged, band=band, correction=correction, looks=looks)
        return {key: row for key, (row,) in zip(family, verdicts, strict=True)}

    decisive = [(metric, i) for metric, i in differences if _can_decide_verdict(metric, pairs[i])]
    by_key = judged(list(differences)) | judged(decisive)

    rows: list[list[Comparison]] = [[] for _ in pairs]
    for (_, i), row in by_key.items():
        rows[i].append(row)
    return rows


def _can_decide_verdict(metric: str, pair: _Pair) -> bool:
    if is_rate(metric):
        return metric in (CHANGED_RATE, CENSORED, *INCIDENT_RATES)
    if pair.before.are_means or pair.after.are_means:
        return metric == "election_ms.mean"
    return metric in _MEDIANS


def _differences(
    metric: str, before: Elections, after: Elections, alpha: float
) -> Differences | None:
    """Return the difference in one metric, ready to be judged, or None if it is not shown."""
    if not _is_shown(metric, before, after):
        return None
    difference = difference_between(metric, before, after, alpha)
    if difference is None:
        return None
    size = min(before.size, after.size)
    if further_column(metric):
        size = min(before.sample_of(metric).size, after.sample_of(metric).size)
    return Differences(size, False, ((metric, difference),), are_measured=True)


def _add_cut_off_note(row: Comparison, pair: _Pair, failure_words: FailureWords) -> Comparison:
    """Add a note to a mean's row about the time that is assumed for elections without a leader."""
    sides = pair.before, pair.after
    samples = [side.sample_of(row.metric) for side in sides]
    if not row.metric.endswith(".mean") or all(sample.seen == sample.size for sample in samples):
        return row
    longest_ms = max(sample.limit for sample in samples)
    return replace(row, words=f"{row.words}, {failure_words(sides, longest_ms)}")


def _is_shown(metric: str, *sides: Elections) -> bool:
    if not is_known(metric, *sides):
        # If both sides consist of means, still show the median of those means.
        are_all_means = all(side.are_means and side.lists_times for side in sides)
        return metric == "election_ms.p50" and are_all_means
    if metric in (CENSORED, *INCIDENT_RATES):
        return any(side.hits(metric) for side in sides)
    column = further_column(metric)
    if column and metric in USUAL_METRICS:
        return any(side.has_distinct(column) for side in sides)
    return True
