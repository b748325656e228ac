"""Finds the smallest factor for a strategy's timeouts that keeps needless elections rare enough."""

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
_NARROW = 1.012
_TICKS_MIN = 4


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
    return search.solve(start, size)


class _Bracket:
    def __init__(self, scenario: Scenario, limit: float, crashes: float) -> None:
        self._scenario, self._limit, self._crashes = scenario, limit, crashes
        self._stalls = of_scenario(scenario)
        self._trials: dict[float, LongTrials | None] = {}
        self._too_early: set[float] = set()
        self._step = scenario.timeouts.tick_ms / scenario.timeouts.election_ms[0]
        self.highest = 0.0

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

    def solve(self, scale: float, size: int) -> Fitted:
        """Narrow the factor down between one that is too small and one that is large enough."""
        self.highest = self.highest or self._highest(scale)
        scale = min(scale, self.highest)
        narrow = _NARROW if size > 2 * ROUGH else _NARROW**2
        low, high = 0.0, math.inf
        below = above = None
        haste = 1.0
        while low < (scale := self._allowed(scale, low, high)) < high:
            # Beside a point that almost meets the limit, the other one has little weight.
            is_minor = (
                not self._step
                and min(self._excess(below), -self._excess(above) if above else 1) < _ALMOST
            )
            point = self._at(scale, max(size // 4, min(size, ROUGH)) if is_minor else size)
            excess = self._excess(point)
            is_hopeless = point is not None and point.expectation.leaderless > _HOPELESS
            if point and is_hopeless and excess <= 0 and above is None:
                return _judged(point)
            if excess > 0 or is_hopeless:
                low, below = scale, None if is_hopeless else point
            else:
                high, above = scale, point
            if low >= self.highest:
                break
            if not (low and above):
                # Aim a little beyond the limit, so that the next factor lies on its other side.
                scale *= math.exp(
                    (excess + haste * math.copysign(_NEAR / 3, excess - 1e-12)) / _SLOPE
                )
                haste = min(2 * haste, 16)  # Loss makes the rate fall in steps, with flat parts.
                continue
            too_many, too_few = self._excess(below), -self._excess(above)
            is_near = max(too_many, too_few) <= _NEAR or high <= narrow * low
            if is_near and not self._is_stepped(low):
                break
            aim = too_many + math.copysign(_NEAR / 3, too_few - too_many)
            margin = 0.15 if max(too_many, too_few) < math.log(_FAR) else 0.4
            scale = low * (high / low) ** min(max(aim / (too_many + too_few), margin), 1 - margin)
        if above is None:
            problem = f"has too many needless elections at any factor up to {self.highest:g}"
            return (point or self._as_given())._replace(problem=problem)
        is_smooth = max(self._excess(below), -self._excess(above)) <= math.log(_FAR)
        if below and (is_smooth or self._is_stepped(low)):
            return _judged(self._between(below, above))
        return _judged(above)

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


def _judged(point: Fitted) -> Fitted:
    if (share := point.expectation.leaderless) <= LEADERLESS_MAX:
        return point
    return point._replace(problem=f"elects no leader after {round(100 * share, 1):g} % of crashes")
