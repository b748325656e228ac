"""Compares points of a sweep that differ in one key only.

If the sweep kept samples and the points have the same seed, trials are compared in pairs. Otherwise
the stored distributions are compared, which are exact for counts and within 0.05 % for times. They
do not know which trial used which random numbers, so the intervals are wider.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import fmean
from typing import TYPE_CHECKING, Any

from ..errors import InputError
from ..histograms.histograms import Histograms
from ..runs.batch import Progress
from ..scenarios.layers import parse_value
from ..scenarios.messages import Origin, hint
from ..specs.axes import canonical
from ..statistics.columns import COLUMNS
from ..statistics.differences import Difference, quotient
from ..statistics.intervals import Z
from ..statistics.summary import Floats
from ..toml import inline
from . import metrics as known
from .compared import (
    Compared,
    PairwiseResult,
    Side,
    Unjudged,
    check_options,
    check_stops,
    compare_with_first,
    judged,
)
from .comparison import BAND, Comparison, Differences, Trials

if TYPE_CHECKING:
    from ..sweeps.results import SweepResult

_TRIALS_MAX = 5_000_000
"""The most trials of a point: each takes some 90 bytes of memory, but a small file can claim any
number."""


class HistogramColumns(Mapping[str, Floats]):
    """The columns of a stored distribution, each made when it is needed (see
    `Histograms.column`)."""

    def __init__(self, stored: Histograms) -> None:
        self._stored = stored

    def __getitem__(self, name: str) -> Floats:
        return self._stored.column(name)

    def __iter__(self) -> Iterator[str]:
        return iter(COLUMNS)

    def __len__(self) -> int:
        return len(COLUMNS)


@dataclass(frozen=True)
class _Group:
    """Finished points that differ in one key only: `points` by the text of its value."""

    common: Mapping[str, Any]
    points: dict[str, int]


def compare_points(
    result: SweepResult,
    by: str,
    *,
    reference: object = None,
    band: float = BAND,
    correction: str = "holm",
    metrics: Sequence[str] = (),
    progress: Progress | None = None,
) -> Compared:
    """Compare the points that differ in the key `by` only with the one that has the reference's
    value.

    reference: that value, or its text as in an option; by default the first value of the sweep. The
    finished points whose other keys are equal form a group. A group without the reference or
    without another point is skipped. progress(done, groups) is called after each group. The other
    arguments are those of `comparing.compare`.

    Raises InputError if the key is not swept, if it does not have the reference's value, and if no
    two points differ in that key only.
    """
    check_options(band, correction, None)
    if by not in (keys := result.keys_swept):
        raise Origin("by").wrong(by, f"is not swept; {hint(by, keys)} keys: {', '.join(keys)}")
    chosen = known.choose(metrics) if metrics else None
    groups = _groups(result, by)
    first = _reference(groups, by, reference)
    comparable = [group for group in groups if first in group.points and len(group.points) > 1]
    if not comparable:
        raise _no_pairs_error(result, by)
    digests = {row["point"]: row["digest"] for row in result.rows(["point", "digest"])}
    sides: list[Side] = []
    found: list[Unjudged] = []
    for done, group in enumerate(comparable, 1):
        names = [first, *(name for name in group.points if name != first)]
        mine, other = _compared(result, group, names, chosen)
        sides += [replace(side, digest=digests[side.point]) for side in mine]
        found += [(name, group.common, one) for name, one in zip(names[1:], other, strict=True)]
        if progress is not None:
            progress(done, len(comparable))
    pairs = judged(found, band, correction)
    if not any(pair.rows for pair in pairs):
        raise known.no_metrics_error(metrics)
    tests = sum(one.tests for *_, one in found)
    compared = Compared(first, tuple(sides), pairs, band, correction, tests, asked=tuple(metrics))
    return replace(compared, by=by, skipped=len(groups) - len(comparable))


def text_of(value: object) -> str:
    """A value as it is written in an option: TOML, but strings without quotes."""
    return value if isinstance(value, str) else inline(value)


def _groups(result: SweepResult, by: str) -> list[_Group]:
    """Finished points, grouped by their other keys, in the order of the spec."""
    found: dict[str, _Group] = {}
    spec = result.spec
    failed = result.failures
    for row in result.rows(["point"]):
        point = row["point"]
        values = dict(spec.point(point).values)
        if by not in values or point in failed:
            continue
        name = text_of(values.pop(by))
        group = found.setdefault(canonical(values), _Group(values, {}))
        group.points.setdefault(name, point)
    return list(found.values())


def _reference(groups: Sequence[_Group], by: str, reference: object) -> str:
    values = list(dict.fromkeys(name for group in groups for name in group.points))
    if not values:
        raise InputError(f"no finished point has {by}", key="by")
    if reference is None:
        return values[0]
    same = {canonical(parse_value(name, by, "reference")): name for name in values}
    wanted = parse_value(reference, by, "reference") if isinstance(reference, str) else reference
    if canonical(wanted) not in same:
        raise Origin("reference").wrong(
            reference, f"not a value of {by}; it has {', '.join(values)}"
        )
    return same[canonical(wanted)]


def _no_pairs_error(result: SweepResult, by: str) -> InputError:
    others = [key for key in result.keys_swept if key != by]
    also = f"; {', '.join(others)} differ, too" if others else ""
    problem = f"the reference and another finished point must differ in {by} only{also}"
    return InputError(problem, key="by")


def _compared(
    result: SweepResult, group: _Group, names: Sequence[str], chosen: known.Chosen | None
) -> tuple[list[Side], list[Differences]]:
    points = [group.points[name] for name in names]
    scenarios = [result.scenario(point) for point in points]
    check_stops(names, scenarios)
    wholes = [result.whole(point) for point in points]
    for whole in wholes:
        if whole.trials > _TRIALS_MAX:
            problem = f"point {whole.point} has {whole.trials:,} trials; "
            problem += f"at most {_TRIALS_MAX:,} can be compared"
            raise InputError(problem, key="by")
    stored = [whole.histograms() for whole in wholes]
    seeds = {scenario.seed for scenario in scenarios}
    columns: list[Any] = [_samples(result, point) for point in points] if len(seeds) == 1 else []
    paired = bool(columns) and None not in columns
    if not paired:
        columns = [HistogramColumns(one) for one in stored]
    trials = [
        Trials(column, x.stop, x.seed if paired else None)
        for column, x in zip(columns, scenarios, strict=True)
    ]
    sides = [
        Side(name, one.trials, x.seed, one.censored, one.total("violations"), point=point)
        for name, point, one, x in zip(names, points, stored, scenarios, strict=True)
    ]
    return sides, compare_with_first(trials, chosen)


def _samples(result: SweepResult, point: int) -> Mapping[str, Any] | None:
    """The samples of a point; None if not all of them were kept."""
    try:
        return result.samples(point)
    except InputError:
        return None


def averages(compared: Compared) -> Sequence[PairwiseResult]:
    """The mean difference of each value of the key from the reference, over all groups of points.

    Metrics that compare trial with trial have no mean. As points share their random numbers, the
    mean over many groups may be as uncertain as one of them: the intervals assume that.
    """
    names = dict.fromkeys(pair.name for pair in compared.pairs)
    found: list[Unjudged] = []
    for name in names:
        pairs = [pair for pair in compared.pairs if pair.name == name]
        trials = min(pair.trials for pair in pairs)
        means = tuple(_means([row for pair in pairs for row in pair.rows]))
        found.append((name, {}, Differences(trials, all(pair.paired for pair in pairs), means)))
    return judged(found, compared.band, compared.correction)


def _means(rows: Sequence[Comparison]) -> Iterator[tuple[str, Difference]]:
    by_metric: dict[str, list[Comparison]] = {}
    for row in rows:
        # Only groups with a censored trial have the restricted mean, in place of the mean.
        by_metric.setdefault(known.plain(row.metric), []).append(row)
    for same in by_metric.values():
        metric = max((row.metric for row in same), key=len)
        if metric not in known.AGAINST:
            yield metric, _mean(same)


def _mean(rows: Sequence[Comparison]) -> Difference:
    reference, value, difference, low, high = (
        None if None in numbers else fmean(numbers)
        for numbers in zip(
            *((row.reference, row.value, row.difference, *row.ci95) for row in rows), strict=True
        )
    )
    # The p at which the interval, widened evenly, would begin to contain zero.
    p = 1.0
    if difference:
        end = low if difference > 0 else high
        if end is not None and end != difference:
            p = math.erfc(abs(difference) * Z / abs(difference - end) / math.sqrt(2))
    testable = any(row.ci95 != (0.0, 0.0) for row in rows)
    ratio = quotient(value, reference)
    return Difference(reference, value, difference, (low, high), p, ratio, testable=testable)
