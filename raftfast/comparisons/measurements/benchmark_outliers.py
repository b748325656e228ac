"""Keeps one very slow round, such as that of a cold start, out of a benchmark's mean."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from statistics import median_high
from typing import NamedTuple

from raftfast._util.error_messages import listed
from raftfast._util.wording import counted, time
from raftfast.comparisons.elections import Elections
from raftfast.statistics.means import SampleMoments

_ROUNDS_MIN = 5
_DEVIATIONS = 6
_FACTOR = 1.25
"""An outlier exceeds the mean of the other rounds by this factor, and by `_DEVIATIONS` of their
standard deviations."""


class _Rounds(NamedTuple):
    """The round that may be an outlier, or 0 if there are too few rounds, and the other rounds."""

    longest_ms: float
    others: SampleMoments

    @property
    def spread(self) -> float:
        """The standard deviation relative to the mean, because versions differ in speed."""
        return math.sqrt(self.others.variance) / (self.others.mean or 1.0)

    def has_outlier(self, usual_spread: float) -> bool:
        deviation_ms = max(self.spread, usual_spread) * self.others.mean
        limit_ms = max(_FACTOR * self.others.mean, self.others.mean + _DEVIATIONS * deviation_ms)
        return 0 < limit_ms < self.longest_ms


def without_outliers(
    sides: Sequence[Mapping[str, Elections]], files: Iterable[str]
) -> list[dict[str, Elections]]:
    """Mark the outliers. A slow round is no outlier if another side has several such rounds."""
    marked = [dict(side) for side in sides]
    by_name: dict[str, list[tuple[dict[str, Elections], str, _Rounds]]] = {}
    for side, file in zip(marked, files, strict=True):
        for name, times in side.items():
            if rounds := _rounds(times):
                by_name.setdefault(name, []).append((side, file, rounds))
    for name, versions in by_name.items():
        usual_spread = median_high(rounds.spread for _, _, rounds in versions)
        for side, file, rounds in versions:
            if rounds.has_outlier(usual_spread):
                label = f"{name} in {file}" if name else file
                side[name] = side[name]._replace(outlier_ms=rounds.longest_ms, label=label)
    return marked


def outlier_clauses(sides: Iterable[Elections]) -> list[str]:
    """Return a clause that names the outliers, if there are any."""
    outliers = [f"{time(side.outlier_ms)} for {side.label}" for side in sides if side.outlier_ms]
    if not outliers:
        return []
    return [f"the means leave out {counted(len(outliers), 'outlier')} ({listed(outliers)})"]


def outlier_notes(sides: Iterable[Elections]) -> list[str]:
    """Return `outlier_clauses` as sentences."""
    return [f"{clause[0].upper()}{clause[1:]}." for clause in outlier_clauses(sides)]


def _rounds(times: Elections) -> _Rounds | None:
    if not times.method.tool or times.method.is_folder or times.failures:
        return None
    moments = times.moments
    if moments is None or moments.size < 2:
        return None
    if moments.size < _ROUNDS_MIN:
        # This side keeps a slow round, so its spread must keep that round on other sides, too.
        return _Rounds(0.0, moments)
    longest_ms = times.sample.limit
    if times.method.is_summary:
        stated_ms = [min(run.value_ms("max"), run.value_ms("longest")) for run in times.runs]
        longest_ms = max(stated_ms)
    if longest_ms == math.inf:
        return None
    return _Rounds(longest_ms, moments.without(longest_ms))
