"""Keeps one very slow round, such as that of a cold start, out of a benchmark's mean.

A *round* is one time that a benchmark tool reports. A *side* is one of the compared versions.
`Elections` holds any measured times, which here are the rounds of one benchmark on one side.
"""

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
    """With too few rounds to single one out, `longest_ms` is None and `others` has all rounds."""

    longest_ms: float | None
    others: SampleMoments

    @property
    def spread(self) -> float:
        """The standard deviation relative to the mean, because versions differ in speed."""
        return math.sqrt(self.others.variance) / (self.others.mean or 1.0)

    def outlier_ms(self, usual_spread: float) -> float | None:
        if self.longest_ms is None:
            return None
        mean_ms = self.others.mean
        deviation_ms = max(self.spread, usual_spread) * mean_ms
        limit_ms = max(_FACTOR * mean_ms, mean_ms + _DEVIATIONS * deviation_ms)
        return self.longest_ms if 0 < limit_ms < self.longest_ms else None


def without_outliers(
    sides: Sequence[Mapping[str, Elections]], files: Iterable[str]
) -> list[dict[str, Elections]]:
    """Return a copy of each side's benchmarks, with `outlier_ms` set if a round is an outlier.

    Widely varying rounds on the other sides can keep a slow round from being an outlier.
    """
    rounds_of_sides = [
        {name: rounds for name, times in side.items() if (rounds := _split_rounds(times))}
        for side in sides
    ]
    spreads: dict[str, list[float]] = {}
    for rounds_by_name in rounds_of_sides:
        for name, rounds in rounds_by_name.items():
            spreads.setdefault(name, []).append(rounds.spread)
    usual_spreads = {name: median_high(spreads[name]) for name in spreads}

    marked = [dict(side) for side in sides]
    for side, file, rounds_by_name in zip(marked, files, rounds_of_sides, strict=True):
        for name, rounds in rounds_by_name.items():
            if outlier_ms := rounds.outlier_ms(usual_spreads[name]):
                label = f"{name} in {file}" if name else file
                side[name] = side[name]._replace(outlier_ms=outlier_ms, label=label)
    return marked


def outlier_clauses(sides: Iterable[Elections]) -> list[str]:
    """Return a clause that names the outliers, if there are any."""
    outliers = [f"{time(side.outlier_ms)} for {side.label}" for side in sides if side.outlier_ms]
    if not outliers:
        return []
    return [f"the means leave out {counted(len(outliers), 'outlier')} ({listed(outliers)})"]


def outlier_notes(sides: Iterable[Elections]) -> list[str]:
    return [f"{clause[0].upper()}{clause[1:]}." for clause in outlier_clauses(sides)]


def _split_rounds(times: Elections) -> _Rounds | None:
    # A folder's times are the means of whole runs.
    are_rounds = times.method.tool and not times.method.is_folder
    if not are_rounds or times.failures:
        return None
    moments = times.moments
    if moments is None or moments.size < 2:
        return None
    if moments.size < _ROUNDS_MIN:
        # A slow round stays in this side's mean. It widens this side's spread, which can keep an
        # equally slow round in the means of the other sides, too.
        return _Rounds(longest_ms=None, others=moments)
    longest_ms = _longest_round_ms(times)
    if longest_ms == math.inf:
        return None
    return _Rounds(longest_ms, others=moments.without(longest_ms))


def _longest_round_ms(times: Elections) -> float:
    """Return the time of the longest round, or inf if a summary does not state it."""
    if not times.method.is_summary:  # A summary has the statistics of each run, but no rounds.
        return times.sample.limit  # For measured times, this is the largest time.
    # A run's longest round is named "max" if users can choose it as a metric, or else "longest".
    # `value_ms` is inf for a missing name, so `min` selects the name that is present.
    return max(min(run.value_ms("max"), run.value_ms("longest")) for run in times.runs)
