"""Judges a change in a benchmark against the variation between its runs.

The rounds of one run share the state of the machine, so each run counts as one value. A busy
machine only adds time, so the fastest runs are the most reliable. One side is slower if even its
best run exceeds the third-best run of the other side by a tolerance. With three runs, the
third-best run is the worst. With more runs, it approaches the best run, which sharpens the test.
"""

import math
from collections.abc import Sequence
from statistics import median
from typing import NamedTuple

from raftfast.readers.run_summary import RunSummary
from raftfast.statistics.breaches import RelativeLimit

TOLERANCE = 0.15
SINGLE_VALUE_TOLERANCE = 0.5
"""The tolerance for a single mean. It fails about 5 % of the unchanged builds in public histories,
and finds nearly all doublings."""
SINGLE_ROUND_TOLERANCE = 2.0
"""The tolerance for a single round. Recorded failovers tripled in 1 of 300 comparisons."""
RUNS_WANTED = 3
"""The number of runs that each side should have."""

SLOWER = "slower"
UNDECIDED = "undecided"
FASTER = "faster"
SAME = "same"

_RUNS_PER_OUTLIER = 8
"""One run in this many is discarded as too fast, because long series tend to have outliers."""

_TIMER_MS = 1.5e-3
"""The most that a timer adds to a round. perf_counter added 0.16 us, and process_time 1.2 us."""
_TIMER_FRACTION = 0.01
_COMPARABLE_RUNS = 2
"""The timer is ignored if it explains at most _TIMER_FRACTION of the time in this many runs."""

Runs = Sequence[RunSummary]


class RunTimes(NamedTuple):
    """The runs that represent one side. They are inf if no run has a time."""

    best: float
    third: float
    median: float

    @classmethod
    def of(cls, times_ms: Sequence[float], other_size: int = 0) -> RunTimes:
        """Pick the representative runs, at the other side's quantiles if it has fewer runs."""
        size = len(times_ms)
        if other_size:
            size = min(size, max(RUNS_WANTED, other_size))
        scale = (len(times_ms) + 1) / (size + 1)
        outliers = size // _RUNS_PER_OUTLIER
        ascending = sorted(times_ms)
        best = ascending[round(scale * (outliers + 1)) - 1]
        third = ascending[round(scale * (outliers + min(RUNS_WANTED, size))) - 1]
        return cls(best, third, median(ascending))

    def moved(self, limit: RelativeLimit) -> RunTimes:
        return RunTimes(*(limit.factor * time_ms + limit.offset for time_ms in self))

    def exceeds(self, other: RunTimes) -> bool:
        return self.best > other.third

    def may_exceed(self, other: RunTimes) -> bool:
        return self.best > other.best or self.median > other.median


_NO_BASELINE = RunTimes(0.0, 0.0, 0.0)


class Judgement(NamedTuple):
    """The result of comparing a benchmark's new runs with one threshold.

    Attributes:
        old: The runs that represent the old side. They are 0 for an absolute threshold.
        new: The runs that represent the new side.
        bound_ms: The time that the new runs must cross to breach the threshold.
        is_breached: Whether the new runs are beyond the threshold, regardless of noise.
        may_be_breached: Whether the best or the median runs could be beyond the threshold.
        depends_on_timer: Whether the unknown timer overhead determines if there is a breach.
    """

    old: RunTimes
    new: RunTimes
    bound_ms: float
    is_breached: bool
    may_be_breached: bool
    depends_on_timer: bool


def judge(old: Runs, new: Runs, statistic: str, limit: RelativeLimit) -> Judgement:
    """Apply a threshold to a statistic of each run. `old` is empty for an absolute threshold."""
    old_ms, new_ms = values_ms(old, statistic), values_ms(new, statistic)
    after = RunTimes.of(new_ms, len(old))
    least_after = RunTimes.of(without_timer(new_ms, new, old), len(old))
    before = least_before = _NO_BASELINE
    if old:
        before = RunTimes.of(old_ms, len(new))
        least_before = RunTimes.of(without_timer(old_ms, old, new), len(new))
    bound = before.moved(limit)
    least_bound = least_before.moved(limit)

    # In a breach, the new runs lie above an upper bound, or a lower bound lies above the new runs.
    if limit.is_upper:
        above, least_above = after, least_after
        below, least_below = bound, least_bound
    else:
        above, least_above = bound, least_bound
        below, least_below = after, least_after
    is_breached = least_above.exceeds(below)
    return Judgement(
        old=before,
        new=after,
        bound_ms=bound.third if limit.is_upper else bound.best,
        is_breached=is_breached,
        may_be_breached=above.may_exceed(least_below),
        depends_on_timer=above.exceeds(least_below) and not is_breached,
    )


def values_ms(runs: Runs, statistic: str) -> list[float]:
    """Return a value for each run. All values are inf if no run has one.

    A run that failed, is absent or lacks the statistic counts as the slowest run of its side. It
    can then neither become the best new run, nor make the baseline impossible to exceed.
    """
    stated_ms = [run.value_ms(statistic) for run in runs]
    slowest_ms = max(filter(math.isfinite, stated_ms), default=math.inf)
    times_ms = []
    for run, time_ms in zip(runs, stated_ms, strict=True):
        # A mean falls if the slowest round fails.
        is_unknown = time_ms == math.inf or (statistic == "mean" and run.failures > 0)
        times_ms.append(slowest_ms if is_unknown else time_ms)
    return times_ms


def without_timer(times_ms: Sequence[float], runs: Runs, others: Runs) -> Sequence[float]:
    """Return the shortest times that these runs could have with the other side's iterations.

    A round reads the timer once, so with fewer iterations, each has more timer overhead.
    """
    iterations_max = max((run.iterations for run in others), default=0)
    least_ms = []
    comparable = 0
    for run, time_ms in zip(runs, times_ms, strict=True):
        timer_ms = 0.0
        if 0 < run.iterations < iterations_max:
            timer_ms = _TIMER_MS * (1 / run.iterations - 1 / iterations_max)
        least_ms.append(max(0.0, time_ms - timer_ms))
        if run.has_times and timer_ms <= _TIMER_FRACTION * time_ms:
            comparable += 1
    if comparable >= min(_COMPARABLE_RUNS, len(runs)):
        return times_ms
    return least_ms


class RunChange(NamedTuple):
    """A change in either direction.

    Attributes:
        verdict: SLOWER, FASTER, SAME or UNDECIDED.
        slowdown: The judgement of the tolerance as an upper threshold.
    """

    verdict: str
    slowdown: Judgement


def judge_change(old: Runs, new: Runs, statistic: str, tolerance: float = TOLERANCE) -> RunChange:
    limit = RelativeLimit(0.0, 1 + tolerance)
    slowdown = judge(old, new, statistic, limit)
    speedup = judge(new, old, statistic, limit)
    if slowdown.is_breached:
        return RunChange(SLOWER, slowdown)
    if speedup.is_breached:
        return RunChange(FASTER, slowdown)
    may_be_faster = slowdown.old.best > limit.factor * slowdown.new.best
    is_open = slowdown.may_be_breached or may_be_faster or math.isinf(slowdown.new.best)
    return RunChange(UNDECIDED if is_open else SAME, slowdown)
