"""Narrows the interval of an effect by pairing the trials of points with the same random numbers.

A *line* of the grid consists of the points that differ only in one axis. The trials of a few lines
show how the errors are correlated. All estimates and standard errors still come from the results
file. Without stored samples, the trials are replayed, but only for an effect that may be due to
chance. A replay counts only if it has the stored digest, and code is never replayed.

The interval stays unpaired if a few trials dominate the differences, if trials are censored, if the
points differ in their seeds or numbers of trials, or if several keys are sampled together.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.statistics.effects import Levels
from raftfast.statistics.paired_effects import remaining_variance
from .point_scores import PointScores

_REPLAYED_LINES = (3, 2)
"""The number of lines to replay, and the number to fall back on if that takes too many events."""
_STORED_LINES_MAX = 32
_STORED_TRIALS = 100_000
"""With stored samples, lines are paired until they hold this many trials per value of the key."""
_LEVELS_MAX = 6
"""If an axis has more values, only its best and its worst value are paired."""

Lines = dict[int, float]
"""The chosen lines, each with the relative number of lines that it represents."""


class Pairing:
    """Pairs the trials of a sweep. `points` holds the point number at each grid position."""

    def __init__(self, points: Ints, trials: int, scores: PointScores) -> None:
        self._points = points
        self._scores = scores
        stored = min(_STORED_LINES_MAX, _STORED_TRIALS // trials) if scores.has_samples else 0
        self._counts = (max(stored, _REPLAYED_LINES[0]), *_REPLAYED_LINES[1:])
        # Differences and ratios use the same lines, so that one replay serves both.
        self._lines: dict[int, Lines] = {}

    def narrowed(self, levels: Levels, axis: int, errors: Floats, *, may_replay: bool) -> Levels:
        """Return the levels of an axis with the variances that remain after pairing."""
        best, worst, difference, (low, _) = levels.spread()
        may_replay = may_replay and low == 0
        has_trials = may_replay or self._scores.has_samples or axis in self._lines
        if low is None or not difference or not has_trials:
            return levels
        known_levels = np.flatnonzero(np.isfinite(levels.means)).tolist()
        points = np.moveaxis(self._points, axis, 0).reshape(levels.means.size, -1)
        errors = np.moveaxis(errors, axis, 0).reshape(points.shape)
        is_whole = np.isfinite(errors[known_levels]).all(axis=0)
        noise = np.where(is_whole, np.hypot(errors[best], errors[worst]), 0.0)
        # In a grid with gaps, two levels are also compared by way of all other levels.
        has_gaps = levels.detours is not None
        choices = [known_levels] if len(known_levels) <= _LEVELS_MAX else []
        if not has_gaps:
            choices.append([best, worst])
        for count in self._counts:
            lines = self._lines.get(axis) or _chosen_lines(noise, count)
            for chosen in choices:
                fractions = self._remaining_variances(chosen, lines, points, errors, may_replay)
                if not fractions:
                    continue
                self._lines[axis] = lines
                if has_gaps:
                    fractions = dict.fromkeys(fractions, max(fractions.values()))
                paired = {pair: fraction for pair, fraction in fractions.items() if fraction < 1}
                return replace(levels, paired=paired)
        return levels

    def _remaining_variances(
        self, levels: Sequence[int], lines: Lines, points: Ints, errors: Floats, may_replay: bool
    ) -> dict[tuple[int, int], float]:
        """Return the remaining variance for each pair of levels, or {} if trials are missing."""
        places = [(level, line) for level in levels for line in lines]
        scores = self._scores.of([int(points[place]) for place in places], may_replay=may_replay)
        if scores is None:
            return {}
        sides = {}
        for place, point_scores in zip(places, scores, strict=True):
            _, line = place
            weighted_error = lines[line] * errors[place]
            sides[place] = weighted_error, point_scores
        return {
            (a, b): remaining_variance([(sides[a, line], sides[b, line]) for line in lines])
            for a, b in combinations(levels, 2)
        }


def _chosen_lines(noise: Floats, count: int) -> Lines:
    """Draw a systematic sample in proportion to the noise, because noisy lines matter most."""
    lines = np.flatnonzero(noise)
    if lines.size <= count:
        return dict.fromkeys(lines.tolist(), 1.0)
    lines = lines[np.argsort(noise[lines], kind="stable")]
    cumulative = noise[lines].cumsum()
    positions = cumulative[-1] * (np.arange(count) + 0.5) / count
    drawn = lines[cumulative.searchsorted(positions)]
    return {line: times / noise[line] for line, times in Counter(drawn.tolist()).items()}
