"""Converts the distributions of a scenario to rows for the engine, in nanoseconds."""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass, field

from .._util.limits import NS_PER_MS, ns
from .._util.units import MS_MAX
from ..core import constants
from ..core.config import DistributionRow
from ..scenarios.distributions import Distribution, normal_below_zero, share_above

_UNBOUNDED = ("normal", "exponential", "lognormal", "pareto")


@dataclass
class DistributionTable:
    """The rows and the pool of numbers for `core.world.distributions.Distributions`.

    Equal distributions share a row.
    """

    rows: list[DistributionRow] = field(default_factory=list)
    pool: list[float] = field(default_factory=list)
    row_of: dict[tuple[Distribution, float], int] = field(default_factory=dict)

    def add(self, distribution: Distribution, above_ms: float = 0.0) -> int:
        """Return the row number of a distribution, adding a row if the distribution is new.

        If `above_ms` is given, the row produces only values above that time. The distribution must
        be able to produce such values (see `share_above`).
        """
        key = distribution, above_ms
        if key not in self.row_of:
            self.rows.append((0, 0, 0.0, 0.0, 0.0, 0, 0, 0))
            self.row_of[key] = len(self.rows) - 1
            self._fill(self.row_of[key], distribution, above_ms)
        return self.row_of[key]

    def _fill(self, row: int, d: Distribution, above_ms: float = 0.0) -> None:
        kind = getattr(constants, f"DIST_{d.kind.upper()}")
        base = ns(d.plus_ms)
        a = b = c = 0.0
        first = start = count = 0
        if d.kind == "mixture":
            left_ms = above_ms - d.plus_ms if above_ms else -1.0  # Negative keeps all values.
            shares = [share_above(component, left_ms) for component in d.components]
            parts = [
                (weight * share, component)
                for weight, share, component in zip(d.parameters, shares, d.components, strict=True)
                if share > 0.0
            ]
            start, count, first = len(self.pool), len(parts), len(self.rows)
            whole = sum(weight for weight, _ in parts) if above_ms > 0.0 else 1.0
            total = 0.0
            for weight, _ in parts:
                total += weight / whole
                self.pool.append(total)
            # Reserve adjacent rows for the components: a nested mixture appends rows of its own.
            self.rows.extend([(0, 0, 0.0, 0.0, 0.0, 0, 0, 0)] * count)
            for i, (_, component) in enumerate(parts):
                self._fill(first + i, component, max(left_ms, 0.0))
        elif d.kind == "samples":
            values = [ms for ms in d.values_ms if ms + d.plus_ms > above_ms or not above_ms]
            start, count = len(self.pool), len(values)
            self.pool.extend(float(ns(value)) for value in values)
        elif d.kind == "constant":
            base += ns(d.parameters[0])
        elif d.kind == "uniform":
            low = ns(max(d.parameters[0], above_ms - d.plus_ms) if above_ms else d.parameters[0])
            a, b = float(low), float(ns(d.parameters[1]) - low)
        elif d.kind == "exponential":
            a = d.parameters[0] * NS_PER_MS
        elif d.kind in ("lognormal", "pareto"):
            a, b = d.parameters[0] * NS_PER_MS, d.parameters[1]
        else:
            a, b = d.parameters[0] * NS_PER_MS, d.parameters[1] * NS_PER_MS
            c = normal_below_zero(*d.parameters) if d.below == "redraw" else -1.0
        if above_ms > 0.0 and d.kind in _UNBOUNDED:
            c = max(c, 1.0 - (1.0 - max(c, 0.0)) * share_above(d, above_ms))
        self.rows[row] = (kind, base, a, b, c, first, start, count)


def median(d: Distribution) -> float:
    """Return the median of a distribution in ms, to the nanosecond."""
    times_ns = range(ns(MS_MAX))
    return (
        bisect_left(times_ns, True, key=lambda x: share_above(d, x / NS_PER_MS) <= 0.5) / NS_PER_MS
    )
