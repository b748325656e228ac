"""Judges a change in a benchmark against the variation between its runs.

The rounds of one run share the state of the machine, so each run counts as one value. A busy
machine only adds time, so the fastest runs are the most reliable. One side is slower if even its
best run exceeds the third-best run of the other side by a tolerance. With three runs, the
third-best run is the worst. With more runs, it approaches the best run, which sharpens the rule.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from statistics import median
from typing import NamedTuple

TOLERANCE = 0.15
RUNS = 3
"""The number of runs that each side should have."""

SLOWER, UNDECIDED, FASTER, SAME = "slower", "undecided", "faster", "same"

_RUNS_PER_FLUKE = 8
"""One run in this many is set aside as too fast, because a long series is likely to have one."""


class RunTimes(NamedTuple):
    """The runs that represent one side. A failed run is inf."""

    best: float
    third: float
    median: float

    @classmethod
    def of(cls, runs: Sequence[float], other_size: int | None = None) -> RunTimes:
        """If the other side has fewer runs, take the same quantiles as that side takes."""
        size = min(len(runs), max(RUNS, other_size or len(runs)))
        scale, flukes = (len(runs) + 1) / (size + 1), size // _RUNS_PER_FLUKE
        best, third = (
            sorted(runs)[round(scale * (flukes + rank)) - 1] for rank in (1, min(RUNS, size))
        )
        return cls(best, third, median(runs))

    def times(self, factor: float) -> RunTimes:
        return RunTimes(*(factor * time for time in self))

    def plus(self, margin: float) -> RunTimes:
        return RunTimes(*(time + margin for time in self))

    def exceeds(self, other: RunTimes) -> bool:
        return self.best > other.third

    def may_exceed(self, other: RunTimes) -> bool:
        return self.best > other.best or self.median > other.median


class RunChange(NamedTuple):
    old: RunTimes
    new: RunTimes

    @classmethod
    def of(cls, old: Sequence[float], new: Sequence[float]) -> RunChange:
        return cls(RunTimes.of(old, len(new)), RunTimes.of(new, len(old)))

    def verdict(self, tolerance: float = TOLERANCE) -> str:
        (old, new), factor = self, 1 + tolerance
        if new.exceeds(old.times(factor)):
            return SLOWER
        if old.exceeds(new.times(factor)):
            return FASTER
        is_open = new.may_exceed(old.times(factor)) or old.best > factor * new.best
        return UNDECIDED if is_open or math.isinf(new.best) else SAME
