"""Keeps one very slow round, such as that of a cold start, out of a benchmark's mean."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from statistics import median_high

from raftfast._util.error_messages import listed
from raftfast._util.wording import counted, time
from raftfast.comparisons.elections import Elections
from raftfast.statistics.means import SampleMoments

_ROUNDS_MIN = 5
_DEVIATIONS = 6
_FACTOR = 1.25
"""An outlier exceeds the mean of the other rounds by this factor, and by `_DEVIATIONS` of their
standard deviations."""


def without_outliers(
    sides: Sequence[Mapping[str, Elections]], files: Iterable[str]
) -> list[dict[str, Elections]]:
    """Mark the outliers. A slow round is no outlier if another side has several such rounds."""
    spreads: dict[str, list[float]] = {}
    for side in sides:
        for name, times in side.items():
            if split := _longest_and_others(times):
                others = split[1]
                spread = math.sqrt(others.variance) / _scale_ms(times, others)
                spreads.setdefault(name, []).append(spread)
    usual = {name: median_high(spreads[name]) for name in spreads}

    marked = [dict(side) for side in sides]
    for side, file in zip(marked, files, strict=True):
        for name in side.keys() & usual.keys():
            if outlier_ms := _outlier_ms(side[name], usual[name]):
                label = f"{name} in {file}" if name else file
                side[name] = side[name]._replace(outlier_ms=outlier_ms, label=label)
    return marked


def outlier_clauses(sides: Iterable[Elections]) -> list[str]:
    """Return a clause that names the outliers, if there are any."""
    outliers = [f"{time(side.outlier_ms)} for {side.label}" for side in sides if side.outlier_ms]
    if not outliers:
        return []
    return [f"the means leave out {counted(len(outliers), 'outlier')} ({listed(outliers)})"]


def _outlier_ms(times: Elections, usual_spread: float) -> float | None:
    if not (split := _longest_and_others(times)):
        return None
    longest_ms, others = split
    deviation_ms = max(math.sqrt(others.variance), usual_spread * _scale_ms(times, others))
    limit_ms = max(_FACTOR * others.mean, others.mean + _DEVIATIONS * deviation_ms)
    return longest_ms if 0 < limit_ms < longest_ms else None


def _scale_ms(times: Elections, others: SampleMoments) -> float:
    """Return the fastest round, which differs between versions but ignores slow rounds."""
    return min(others.mean, *(run.value_ms("min") for run in times.runs)) or 1.0


def _longest_and_others(times: Elections) -> tuple[float, SampleMoments] | None:
    if not times.method.tool or times.method.is_folder or times.failures:
        return None
    moments = times.moments
    if moments is None or moments.size < _ROUNDS_MIN:
        return None
    longest_ms = times.sample.limit
    if times.method.is_summary:
        longest_ms = max(min(run.value_ms("max"), run.value_ms("longest")) for run in times.runs)
    return (longest_ms, moments.without(longest_ms)) if longest_ms < math.inf else None
