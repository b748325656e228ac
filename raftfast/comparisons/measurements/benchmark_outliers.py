"""Keeps one very slow round, such as that of a cold start, out of a benchmark's mean."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

from raftfast._util.error_messages import listed
from raftfast._util.wording import counted, time
from raftfast.comparisons.elections import Elections

_ROUNDS_MIN = 5
_DEVIATIONS = 6
_FACTOR = 1.25
"""An outlier exceeds the mean of the other rounds by this factor, and by `_DEVIATIONS` of their
standard deviations."""


def without_outliers(side: Mapping[str, Elections], file: str) -> dict[str, Elections]:
    marked = dict(side)
    for name, times in side.items():
        if outlier_ms := _outlier_ms(times):
            label = f"{name} in {file}" if name else file
            marked[name] = times._replace(outlier_ms=outlier_ms, label=label)
    return marked


def outlier_clauses(sides: Iterable[Elections]) -> list[str]:
    """Return a clause that names the outliers, if there are any."""
    outliers = [f"{time(side.outlier_ms)} for {side.label}" for side in sides if side.outlier_ms]
    if not outliers:
        return []
    return [f"the means leave out {counted(len(outliers), 'outlier')}: {listed(outliers)}"]


def _outlier_ms(times: Elections) -> float | None:
    if not times.method.tool or times.method.is_folder or times.failures:
        return None
    moments = times.moments
    if moments is None or moments.size < _ROUNDS_MIN:
        return None
    longest_ms = times.sample.limit
    if times.method.is_summary:
        longest_ms = max(min(run.value_ms("max"), run.value_ms("longest")) for run in times.runs)
    others = moments.without(longest_ms)
    limit_ms = max(_FACTOR * others.mean, others.mean + _DEVIATIONS * math.sqrt(others.variance))
    return longest_ms if 0 < limit_ms < longest_ms < math.inf else None
