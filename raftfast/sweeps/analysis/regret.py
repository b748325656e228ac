"""The rule that recommends a setting: the smallest worst regret among the settings that qualify.

Every array has a row for each setting and a column for each condition. The *regret* of a setting
in a condition is its loss against the best qualifying setting of that condition. Unlike an average
over the conditions, the worst regret does not let five similar faults outvote a sixth.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..._util.array_types import Bools, Floats
from ...statistics.differences import ALPHA, z_of
from ...statistics.intervals import Z
from ..conditions import Condition

BAND = 0.02
"""Times that differ by at most this share are as good as each other, as in `rank`."""

_FLOOR = 0.1
"""Times below this share of the average best time count as equal, as some faults cost 0 ms."""
_FLOOR_MIN_MS = 1e-6

Indices = NDArray[np.intp]


class Estimates(NamedTuple):
    """Values and the ends of their 95 % intervals. An unknown number is nan."""

    value: Floats
    low: Floats
    high: Floats


@dataclass(frozen=True)
class Limit:
    """A condition on results, with the figures that it applies to.

    Attributes:
        is_met: Whether each point meets the limit. A censored point may do so without a value.
    """

    rule: Condition
    estimates: Estimates
    is_met: Bools

    @property
    def is_upper(self) -> bool:
        return not self.rule.sign.startswith(">")

    @property
    def bound(self) -> float:
        """The number to compare with. Of a list of values, the smallest stands for all."""
        return float(self.rule.operand if self.rule.is_order else min(self.rule.operand))

    def worst(self, setting: int) -> int:
        """Return the condition in which a setting has its worst value, or an unknown value."""
        values = self.estimates.value[setting]
        costs = np.nan_to_num(values if self.is_upper else -values, nan=np.inf)
        return int(np.lexsort([costs, ~self.is_met[setting]])[-1])

    @property
    def is_surely_met(self) -> Bools:
        """Whether the whole interval meets the limit."""
        if not self.rule.is_order:
            return self.is_met
        if self.is_upper:
            return self.is_met & (self.estimates.high <= self.bound)
        return self.is_met & (self.estimates.low >= self.bound)

    @property
    def may_be_met(self) -> Bools:
        """Whether a part of the interval meets the limit."""
        if not self.rule.is_order:
            return self.is_met
        if self.is_upper:
            return self.is_met | (self.estimates.low < self.bound)
        return self.is_met | (self.estimates.high > self.bound)

    @property
    def excess(self) -> Floats:
        """The distance by which each point misses the limit, as a share of the limit."""
        distance = np.abs(self.estimates.value - self.bound) / (abs(self.bound) or 1)
        return np.where(self.is_met, 0, np.nan_to_num(distance, nan=np.inf))


class CloseCall(NamedTuple):
    """A setting whose interval crosses a limit.

    Attributes:
        limit: The position of the limit among all limits.
        narrowing: The factor by which the interval must shrink to clear the limit, or inf.
    """

    setting: int
    limit: int
    condition: int
    narrowing: float


@dataclass(frozen=True)
class Decision:
    """The order of the settings, and the reasons to doubt it.

    Attributes:
        order: The settings, best first. Those that do not qualify follow, the closest first.
        qualifies: Whether each setting has a result and meets every limit in every condition.
        passes: The same for each condition.
        regrets: The regret in each condition: the logarithm of a ratio for times, and otherwise a
            difference. It is negative if a setting is better but does not qualify.
        leaders: The best qualifying setting of each condition.
        tied: The other settings that may be as good as the winner, best first.
        possible_gain: By how much the worst regret of a tied setting may be below the winner's.
        tie_narrowing: The factor by which the intervals must shrink to settle the ties. It is at
            most 1 if they are settled, and inf if an interval has an open end.
        lucky: The limit that the winner may meet only by chance.
        safe: The best setting whose intervals meet all limits.
        unlucky: The best setting that would win but misses a limit, perhaps only by chance.
    """

    order: Indices
    qualifies: Bools
    passes: Bools
    regrets: Floats
    leaders: Indices
    tied: Sequence[int] = ()
    possible_gain: float = 0.0
    tie_narrowing: float = 0.0
    lucky: CloseCall | None = None
    safe: int | None = None
    unlucky: CloseCall | None = None

    @property
    def winner(self) -> int | None:
        first = int(self.order[0])
        return first if self.qualifies[first] else None


def decide(
    metric: Estimates,
    limits: Sequence[Limit],
    is_safe: Bools,
    *,
    is_time: bool,
    largest: bool = False,
) -> Decision:
    """Order the settings, and find out whether chance may have decided the winner.

    `is_safe` has one value for each setting. At least one setting must have a value of the metric
    in each condition. Times are compared by their ratios. Shares and counts are often 0, so they
    are compared by their differences.
    """
    has_result = ~np.isnan(metric.value) & is_safe[:, None]
    passes = has_result.copy()
    excess = np.where(has_result.all(axis=1), 0.0, np.inf)
    for limit in limits:
        passes &= limit.is_met
        excess = np.maximum(excess, limit.excess.max(axis=1))
    misses = (~passes).sum(axis=1)
    qualifies = misses == 0
    contenders = qualifies if qualifies.any() else ~qualifies

    costs = -metric.value if largest else metric.value
    errors = np.nan_to_num((metric.high - metric.low) / (2 * Z), nan=np.inf, posinf=np.inf)
    band = 0.0
    if is_time:
        times_ms = np.maximum(metric.value, _floor_ms(metric.value[contenders]))
        costs = np.log(times_ms)
        errors = errors / times_ms
        band = math.log1p(BAND)
    leaders = np.where(contenders[:, None] & ~np.isnan(costs), costs, np.inf).argmin(axis=0)
    conditions = np.arange(leaders.size)
    regrets = costs - costs[leaders, conditions]
    worst_regrets = regrets.max(axis=1)
    order = np.lexsort([regrets.mean(axis=1), worst_regrets, excess, misses])
    first = int(order[0])

    may_qualify = has_result.all(axis=1)
    surely_qualifies = qualifies.copy()
    for limit in limits:
        may_qualify &= limit.may_be_met.all(axis=1)
        surely_qualifies &= limit.is_surely_met.all(axis=1)
    would_win = may_qualify & ~qualifies
    if qualifies[first]:
        would_win &= worst_regrets < worst_regrets[first] - band
    unlucky = None
    if would_win.any():
        setting = int(order[would_win[order].argmax()])
        unlucky = _close_call(setting, limits, [~limit.is_met[setting] for limit in limits])
    if not qualifies[first]:
        return Decision(order, qualifies, passes, regrets, leaders, unlucky=unlucky)

    lucky = None
    if not surely_qualifies[first]:
        lucky = _close_call(first, limits, [~limit.is_surely_met[first] for limit in limits])
    safe = int(order[surely_qualifies[order].argmax()]) if surely_qualifies.any() else None
    variances = errors**2 + errors[leaders, conditions] ** 2
    ties = _ties(regrets, variances, first, order[1 : qualifies.sum()], band)
    return Decision(order, qualifies, passes, regrets, leaders, *ties, lucky, safe, unlucky)


def _floor_ms(times_ms: Floats) -> float:
    # Equal best times count once, so that repeating a condition changes nothing.
    best_ms = np.unique(np.fmin.reduce(times_ms))
    return max(_FLOOR * float(best_ms.mean()), _FLOOR_MIN_MS)


class _Ties(NamedTuple):
    settings: list[int]
    possible_gain: float
    narrowing: float


def _ties(regrets: Floats, variances: Floats, winner: int, rivals: Indices, band: float) -> _Ties:
    """Find the rivals that are within the band, or that no condition proves to be worse.

    The errors count as independent, which is cautious if the points share their random numbers.
    """
    if not rivals.size:
        return _Ties([], 0.0, 0.0)
    own_regret = regrets[winner].max()
    own_variance = variances[winner, regrets[winner].argmax()] if own_regret > 0 else 0.0
    z = z_of(2 * ALPHA / rivals.size)  # The test is one-sided, with Bonferroni's correction.
    gaps = regrets[rivals] - own_regret
    margins = z * np.sqrt(variances[rivals] + own_variance)
    least_gaps = (gaps - margins).max(axis=1)
    is_tied = (least_gaps <= 0) | (gaps.max(axis=1) <= band)
    if not is_tied.any():
        return _Ties([], 0.0, 0.0)

    # A tie is settled once the margin is below the gap, or below the band.
    worst = gaps[is_tied].argmax(axis=1)
    margin = margins[is_tied, worst]
    wanted = np.maximum(gaps[is_tied, worst], band)
    narrowing = (margin[wanted > 0] / wanted[wanted > 0]).max(initial=0)
    possible_gain = max(0.0, -float(least_gaps.min()))
    return _Ties(rivals[is_tied].tolist(), possible_gain, float(narrowing))


def _close_call(setting: int, limits: Sequence[Limit], crossed: Sequence[Bools]) -> CloseCall:
    """Return the hardest of a setting's close calls. `crossed` marks them for each limit."""
    calls = []
    for place, (limit, is_crossed) in enumerate(zip(limits, crossed, strict=True)):
        if not is_crossed.any():
            continue
        value, low, high = (figures[setting] for figures in limit.estimates)
        bound = limit.bound
        reach = np.where(value <= bound, high - value, value - low)
        with np.errstate(divide="ignore", invalid="ignore"):
            narrowing = np.nan_to_num(reach / np.abs(bound - value), nan=np.inf, posinf=np.inf)
        condition = int(np.where(is_crossed, narrowing, -1).argmax())
        calls.append(CloseCall(setting, place, condition, float(narrowing[condition])))
    return max(calls, key=lambda call: call.narrowing)
