"""Finds the smallest factor for a strategy's timeouts that keeps needless elections rare enough.

The method is regula falsi on the logarithms of the factor and the rate. The rate is noisy, and
ticks and lost messages give it steps. The search therefore first brackets the limit with growing
strides, then narrows the bracket, and finally interpolates between its ends.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from .._util.units import MONTH_DAYS
from ..errors import InputError
from ..runs.long_run.expectation import FAILOVERS, Expectation, with_interval
from ..runs.long_run.stalls import of_scenario
from ..runs.long_run.trials import ROUGH, LongTrials
from ..runs.timeout_samples import early_timeouts_per_month
from ..scenarios.scenario import Scenario

SCALE = "timeouts.scale"
LEADERLESS_MAX = 0.001
"""The largest share of crashes that a ranked strategy may leave without a leader."""

_HOPELESS = 0.2
"""A cluster that leaves this share of crashes leaderless has few elections for the wrong reason."""
_SCALE_MIN, _SCALE_MAX, _GROWTH_MAX = 1e-3, 1e6, 30.0
_HEARTBEATS_MAX = 1000
"""No factor is tried at which followers would wait for more heartbeats than this."""
_SLOPE = 3.0
"""Until two rates are known, the rate is assumed to fall with this power of the factor."""
_NEAR = 0.3
"""Two rates are close enough to interpolate between if their logarithms are this near the limit."""
_FAR = math.exp(3 * _NEAR)
"""Beyond this ratio to the limit, a rate lies on the other side of a cliff."""
_EARLY = 0.1
"""The share of the limit that may go to timeouts which end between two heartbeats."""
_ALMOST = 0.025
"""If the logarithm of a rate is this near the limit, the bracket's other end has little weight."""
_NARROW = 1.012
"""A bracket with this ratio between its ends is narrower than the noise of the figures."""
_MOVED, _MOVED_ROUGH = 0.1, 0.35
"""A single rate is enough if its logarithm is this near the limit, in a final or a rough fit."""
_SLOPES = (2.0, 4.5)
"""Extrapolating with `_SLOPE` is allowed only if the stalls' own slope lies in this range."""
_CLIFF_STEP = 0.02
"""The first stride from a good guess if messages are lost, because a cliff may be near."""
_OVERSHOOT, _STRIDE_MAX = _NEAR / 3, 16
"""Each try aims this far beyond the limit, to land on its other side. Until one does, the distance
doubles up to this multiple, which crosses the flat parts of the rate."""
_MARGIN, _CLIFF_MARGIN = 0.15, 0.4
"""Each try cuts off at least this share of the bracket. At a cliff, that is almost a bisection."""
_TICKS_MIN = 4
"""With fewer ticks in a timeout, whole steps are too coarse to interpolate between."""


class Fitted(NamedTuple):
    """A strategy's figures at the factor that just meets the limit.

    Attributes:
        scale: The factor. With ticks, it and the figures lie between two whole steps.
        saved_scale: The next factor that can be configured.
        months: The length of the simulated runs.
        problem: The reason why the strategy is not ranked, as the end of a sentence, or None.
    """

    scale: float
    saved_scale: float
    expectation: Expectation
    months: float
    problem: str | None = None


def fit(scenario: Scenario, limit: float, crashes: float, size: int, guess: float | None) -> Fitted:
    """Fit the factor of a scenario with leader stalls to `limit` needless elections a month.

    `size` is as for `LongTrials.expectation`. A `guess` of the factor saves time.
    """
    if scenario.timeouts.detector != "none":
        trials = LongTrials(scenario, of_scenario(scenario), crashes)
        scale = scenario.timeouts.scale or 1.0
        # Detectors are slow to simulate, and these figures decide no place.
        problem = "learns its timeouts, so no factor fits it"
        return Fitted(
            scale, scale, trials.expectation(min(size, 2 * ROUGH)), trials.months, problem
        )
    search = _Bracket(scenario, limit, crashes)
    start = guess or search.first_guess()
    if guess is None and size > 2 * ROUGH:
        rough = search.solve(start, ROUGH)
        if rough.expectation.leaderless > _HOPELESS or rough.scale >= search.highest:
            return rough
        start = rough.scale
    return search.solve(start, size, is_close=guess is not None or size > 2 * ROUGH)


def is_lossy(scenario: Scenario) -> bool:
    """Return whether messages are lost, which makes a fit about six times as slow."""
    return bool(scenario.network.loss or any(link.loss for link in scenario.network.link))


class _Bracket:
    def __init__(self, scenario: Scenario, limit: float, crashes: float) -> None:
        self._scenario, self._limit, self._crashes = scenario, limit, crashes
        self._stalls = of_scenario(scenario)
        self._trials: dict[float, LongTrials | None] = {}
        self._too_early: set[float] = set()
        self._step = scenario.timeouts.tick_ms / scenario.timeouts.election_ms[0]
        self.highest = 0.0
        self._is_lossy = is_lossy(scenario)
        # The rate falls with about the power _SLOPE if only stalls matter, and their own rate does.
        self._is_regular = False
        if len(self._stalls) == 1 and not (self._step or self._is_lossy):
            long_ms, short_ms = self._stalls[0].lengths_at(np.exp([-0.5, 0.5]) * limit / MONTH_DAYS)
            spread = math.log(long_ms / short_ms) if short_ms else 0.0
            self._is_regular = _SLOPES[0] * spread < 1 < _SLOPES[1] * spread

    def first_guess(self) -> float:
        """Return the factor at which a follower just outwaits the stalls that must be survived."""
        scale = self._scenario.timeouts.scale or 1.0
        per_day = np.array(self._limit / MONTH_DAYS)
        survived_ms = max(float(stall.lengths_at(per_day)) for stall in self._stalls)
        trials = self._trials_at(scale)
        if not (trials and survived_ms and 0 < trials.detection_ms < math.inf):
            return scale
        return scale * survived_ms / trials.detection_ms

    def _highest(self, guess: float) -> float:
        """Return the largest factor to try."""
        highest = min(_GROWTH_MAX * max(guess, 1), _SCALE_MAX)
        scale, trials = next(iter(self._trials.items()), None) or (guess, self._trials_at(guess))
        if trials and 0 < trials.detection_ms < math.inf:
            longest_ms = _HEARTBEATS_MAX * self._scenario.timeouts.heartbeat_ms
            highest = min(highest, scale * longest_ms / trials.detection_ms)
        return float(f"{max(highest, _SCALE_MIN):.2g}")

    def _trials_at(self, scale: float) -> LongTrials | None:
        """Return the trials at a factor, or None if timeouts would fall below the heartbeat."""
        if scale not in self._trials:
            try:
                scaled = self._scenario.replace(**{SCALE: scale})
            except InputError:
                self._trials[scale] = None
            else:
                self._trials[scale] = LongTrials(scaled, self._stalls, self._crashes)
                if early_timeouts_per_month(scaled) > _EARLY * self._limit:
                    self._too_early.add(scale)
        return self._trials[scale]

    def _at(self, scale: float, size: int) -> Fitted | None:
        if (trials := self._trials_at(scale)) is None or scale in self._too_early:
            return None
        point = Fitted(scale, scale, trials.expectation(min(size, ROUGH)), trials.months)
        # Frequent elections are slow to simulate, and such a point is not interpolated anyway.
        if point.expectation.needless_per_month_ci95_low > _FAR * self._limit and not self._step:
            return point
        return point._replace(expectation=trials.expectation(size))

    def _as_given(self) -> Fitted:
        scale = self._scenario.timeouts.scale or 1.0
        trials = LongTrials(self._scenario, self._stalls, self._crashes)
        return Fitted(scale, scale, trials.expectation(ROUGH), trials.months)

    def _excess(self, point: Fitted | None) -> float:
        """Return the logarithm of a rate's ratio to the limit, kept within a sensible range."""
        rate = point.expectation.needless_per_month if point else math.inf
        return math.log(min(max(rate / self._limit, 1e-2), 1e2))

    def _allowed(self, scale: float, low: float, high: float) -> float:
        """Round a factor. With ticks, prefer a whole step that lies between `low` and `high`."""
        if not self._is_stepped(scale):
            return float(f"{min(max(scale, _SCALE_MIN), self.highest):.4g}")
        steps = max(round(scale / self._step), math.floor(low / self._step + 1e-6) + 1)
        steps = min(steps, math.ceil(min(high, 2 * self.highest) / self._step - 1e-6) - 1)
        return math.floor(steps * self._step * 1e9 + 1e-3) / 1e9

    def _is_stepped(self, scale: float) -> bool:
        return 0 < _TICKS_MIN * self._step <= scale + 1e-9

    def solve(self, scale: float, size: int, is_close: bool = False) -> Fitted:
        """Narrow the factor down between one that is too small and one that is large enough."""
        self.highest = self.highest or self._highest(scale)
        scale = min(scale, self.highest)
        narrow = _NARROW if size > 2 * ROUGH else _NARROW**2
        low, high = 0.0, math.inf
        below = above = None
        stride = 1.0
        # Where the rate falls steeply, a rough rate gives a precise factor.
        small = max(size // 4, min(size, ROUGH))
        is_steep = self._is_lossy and not self._step and size > 2 * ROUGH
        while low < (scale := self._allowed(scale, low, high)) < high:
            # Beside a point that almost meets the limit, the other one has little weight.
            is_minor = (
                not self._step
                and min(self._excess(below), -self._excess(above) if above else 1) < _ALMOST
            )
            point = self._at(scale, small if is_minor or is_steep else size)
            excess = self._excess(point)
            is_hopeless = point is not None and point.expectation.leaderless > _HOPELESS
            if point and is_hopeless and excess <= 0 and above is None:
                return _judged(point)
            if point and not (is_hopeless or is_minor) and (moved := self._moved(point, size)):
                return _judged(moved)
            if excess > 0 or is_hopeless:
                low, below = scale, None if is_hopeless else point
            else:
                high, above = scale, point
            if low >= self.highest:
                break
            if not (low and above):
                scale *= _widening(excess, stride, is_close and self._is_lossy)
                stride = min(2 * stride, _STRIDE_MAX)
                continue
            too_many, too_few = self._excess(below), -self._excess(above)
            is_near = max(too_many, too_few) <= _NEAR or high <= narrow * low
            if is_near and not self._is_stepped(low):
                break
            scale = _narrowed(low, high, too_many, too_few)
        if above is None:
            problem = f"has too many needless elections at any factor up to {self.highest:g}"
            return (point or self._as_given())._replace(problem=problem)
        if is_steep:
            exact = self._trials[high].expectation(size)  # type: ignore[union-attr]
            above = _with_failovers(above, exact, 1)
            below = below and _with_failovers(below, exact, low / high)
        is_smooth = max(self._excess(below), -self._excess(above)) <= math.log(_FAR)
        if below and (is_smooth or self._is_stepped(low)):
            return _judged(self._between(below, above))
        return _judged(above)

    def _moved(self, point: Fitted, size: int) -> Fitted | None:
        """Return the figures at the limit, if they follow from a single point that is near it."""
        excess, figures = self._excess(point), point.expectation
        if not self._is_regular or abs(excess) > (_MOVED if size > 2 * ROUGH else _MOVED_ROUGH):
            return None
        beyond = excess + math.copysign(1e-3, excess)
        factor = math.exp(beyond / _SLOPE)
        try:
            scaled = self._scenario.replace(**{SCALE: point.scale * factor})
        except InputError:
            return None
        if factor < 1 and early_timeouts_per_month(scaled) > _EARLY * self._limit:
            return None
        rates = (figures.needless_per_month, *figures.interval("needless_per_month"))
        changed = with_interval("needless_per_month", *(x * math.exp(-beyond) for x in rates))
        other = point._replace(scale=point.scale * factor, expectation=replace(figures, **changed))
        other = _with_failovers(other, figures, factor)
        return self._between(*((point, other) if factor > 1 else (other, point)))

    def _between(self, below: Fitted, above: Fitted) -> Fitted:
        """Return the figures at which the rate equals the limit, by interpolation."""
        too_many, too_few = self._excess(below), -self._excess(above)
        share = too_many / (too_many + too_few)
        scale = below.scale + share * (above.scale - below.scale)
        first, last = vars(below.expectation), vars(above.expectation)
        known = {name: x + share * (last[name] - x) for name, x in first.items() if x is not None}
        figures = Expectation(**known)
        off = min(1.0, figures.needless_per_month_ci95_high / figures.needless_per_month - 1)
        rates = (self._limit * x for x in (1, 1 - off, 1 + off))
        fields = with_interval("needless_per_month", *rates)
        # An error in the rate moves the factor, and the failover with it.
        slope = max((too_many + too_few) / math.log(above.scale / below.scale), _SLOPE / 2)
        for name in FAILOVERS:
            value, (low, high) = getattr(figures, name), figures.interval(name)
            down, up = (math.hypot(x, value * off / slope) for x in (value - low, high - value))
            fields |= with_interval(name, value, value - down, value + up)
        unit = 10.0 ** (math.floor(math.log10(scale)) - 3)
        saved = above.scale if self._is_stepped(below.scale) else math.ceil(scale / unit) * unit
        return Fitted(scale, round(saved, 9), replace(figures, **fields), above.months)


def _widening(excess: float, stride: float, is_near_cliff: bool) -> float:
    """Return the multiplier that should take a factor to the other side of the limit."""
    step = (excess + stride * (_OVERSHOOT if excess > 0 else -_OVERSHOOT)) / _SLOPE
    most = _CLIFF_STEP * stride * math.sqrt(stride) if is_near_cliff else math.inf
    return math.exp(min(max(step, -most), most))


def _narrowed(low: float, high: float, too_many: float, too_few: float) -> float:
    """Return a factor that should replace the bracket's end that is further from the limit."""
    share = (too_many + math.copysign(_OVERSHOOT, too_few - too_many)) / (too_many + too_few)
    margin = _MARGIN if max(too_many, too_few) < math.log(_FAR) else _CLIFF_MARGIN
    return low * math.pow(high / low, min(max(share, margin), 1 - margin))


def _with_failovers(point: Fitted, source: Expectation, factor: float) -> Fitted:
    times = {k: x * factor for k, x in vars(source).items() if k.startswith("failover")}
    figures = replace(point.expectation, **times, leaderless=source.leaderless)
    return point._replace(expectation=figures)


def _judged(point: Fitted) -> Fitted:
    if (share := point.expectation.leaderless) <= LEADERLESS_MAX:
        return point
    return point._replace(problem=f"elects no leader after {round(100 * share, 1):g} % of crashes")
