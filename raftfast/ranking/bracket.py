"""A root finder for the factor at which a falling rate meets its limit.

The *excess* is the logarithm of the rate's ratio to the limit. The method is regula falsi on the
excess and the logarithm of the factor. A rate is noisy, and ticks and lost messages give it steps.
Each try therefore aims a little beyond the root, so that both ends of the bracket close in.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass

from raftfast.runs.long_run.lengthening import SLOPE

SCALE_MIN, SCALE_MAX = 1e-3, 1e6  # The range of timeouts.scale.
EXCESS_MAX = math.log(100)  # Cap the excess, as larger values do not help to find the root.
_NEAR = 0.3
"""Between excesses within this distance of 0, the curve is almost straight."""
CLIFF = 0.9
"""Beyond this excess, the curve has a step."""
_OVERSHOOT = 0.1
"""Each try aims this far beyond the limit."""
_STRIDE_MAX = 16
"""Until a try lands on the other side, the overshoot doubles up to this multiple, which crosses the
flat parts of the rate."""
_CLIFF_STEP = 0.02
"""Beside a cliff, the excess overstates the distance. The first step is then limited to this
fraction of the factor."""
_CLIFF_POWER = 1.5
"""The limit on a step beside a cliff grows with this power of the stride."""
_MARGIN = 0.15
_CLIFF_MARGIN = 0.4
"""Each try cuts off at least this fraction of the bracket. At a cliff, it almost bisects it."""
_TICKS_MIN = 4
"""With fewer ticks in a timeout, whole steps are too coarse to interpolate between."""


@dataclass
class Bracket:
    """The factor `low` has an excess of `too_many`, and `high` an excess of minus `too_few`.

    `widen` and `narrow` yield the factors to try, and the caller must `add` each result.

    Attributes:
        step: The change of the factor that adds a tick to the shortest timeout, or 0.
        highest: The largest factor to try.
    """

    step: float
    highest: float
    low: float = 0.0
    high: float = math.inf
    too_many: float = EXCESS_MAX
    too_few: float = EXCESS_MAX

    @property
    def is_closed(self) -> bool:
        return self.low > 0 and self.high < math.inf

    @property
    def has_cliff(self) -> bool:
        return max(self.too_many, self.too_few) > CLIFF

    def is_stepped(self, scale: float) -> bool:
        return 0 < _TICKS_MIN * self.step <= scale + 1e-9

    def add(self, scale: float, excess: float) -> None:
        if excess > 0:
            self.low = scale
            self.too_many = excess
        else:
            self.high = scale
            self.too_few = -excess

    def widen(self, start: float, is_near_cliff: bool) -> Iterator[float]:
        """Walk with growing strides until the root is enclosed, or no factor is left."""
        scale = self.rounded(min(start, self.highest))
        stride = 1
        while not self.is_closed and self.low < self.highest and self.low < scale < self.high:
            yield scale
            distance = ((self.too_many if self.low else self.too_few) + stride * _OVERSHOOT) / SLOPE
            if is_near_cliff:
                distance = min(distance, _CLIFF_STEP * stride**_CLIFF_POWER)
            scale = self.rounded(scale * math.exp(distance if self.low else -distance))
            stride = min(2 * stride, _STRIDE_MAX)

    def narrow(self, ratio: float) -> Iterator[float]:
        """Close in until the ends are near the limit or within `ratio`, or else one tick apart."""
        while self.is_closed:
            is_near = max(self.too_many, self.too_few) <= _NEAR or self.high <= ratio * self.low
            # Aim to replace the end that is further from the limit.
            aim = self.too_many + math.copysign(_OVERSHOOT, self.too_few - self.too_many)
            margin = _CLIFF_MARGIN if self.has_cliff else _MARGIN
            fraction = min(max(aim / (self.too_many + self.too_few), margin), 1 - margin)
            scale = self.rounded(self.low * (self.high / self.low) ** fraction)
            if (is_near and not self.is_stepped(self.low)) or not self.low < scale < self.high:
                return
            yield scale

    def rounded(self, scale: float) -> float:
        """Round a factor. With ticks, prefer a whole step that lies within the bracket."""
        if not self.is_stepped(scale):
            return float(f"{min(max(scale, SCALE_MIN), self.highest):.4g}")
        # The tiny terms absorb rounding errors, which could otherwise add or drop a whole tick.
        first = math.floor(self.low / self.step + 1e-6) + 1
        last = math.ceil(min(self.high, 2 * self.highest) / self.step - 1e-6) - 1
        steps = min(max(round(scale / self.step), first), last)
        return math.floor(steps * self.step * 1e9 + 1e-3) / 1e9
