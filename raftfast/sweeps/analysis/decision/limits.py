"""The results of a sweep's configurations, and the constraints that they must meet.

Every array has a row for each configuration and a column for each condition.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.sweeps.filters import Condition


class CellEstimate(NamedTuple):
    """One value of `Estimates`."""

    value: float
    low: float
    high: float

    def widened(self, factor: float) -> CellEstimate:
        low = self.low - (factor - 1) * (self.value - self.low)
        high = self.high + (factor - 1) * (self.high - self.value)
        return CellEstimate(self.value, low, high)


class Estimates(NamedTuple):
    """Values and the ends of their 95 % intervals. An unknown number is nan."""

    value: Floats
    low: Floats
    high: Floats

    def at(self, cell: tuple[int, int]) -> CellEstimate:
        return CellEstimate._make(numbers.item(cell) for numbers in self)

    def set(self, cells: tuple[int | Ints, int], estimate: CellEstimate) -> None:
        for numbers, number in zip(self, estimate, strict=True):
            numbers[cells] = number


@dataclass(frozen=True)
class Limit:
    """A constraint on a result column, with the estimates that it applies to.

    Attributes:
        is_met: Whether each point meets the constraint. A censored point may do so without a value.
    """

    constraint: Condition
    estimates: Estimates
    is_met: Bools

    @property
    def is_upper(self) -> bool:
        return not self.constraint.sign.startswith(">")

    @property
    def bound(self) -> float:
        """The number to compare with. For a list of values, it is the smallest."""
        return float(
            self.constraint.operand if self.constraint.is_order else min(self.constraint.operand)
        )

    def worst(self, configuration: int) -> int:
        """Return the condition of a configuration's worst value, or of an unknown value."""
        values = self.estimates.value[configuration]
        costs = np.nan_to_num(values if self.is_upper else -values, nan=np.inf)
        return int(np.lexsort([costs, ~self.is_met[configuration]])[-1])

    @property
    def is_surely_met(self) -> Bools:
        """Whether the whole interval meets the constraint."""
        if not self.constraint.is_order:
            return self.is_met
        if self.is_upper:
            return self.is_met & (self.estimates.high <= self.bound)
        return self.is_met & (self.estimates.low >= self.bound)

    @property
    def may_be_met(self) -> Bools:
        """Whether a part of the interval meets the constraint."""
        if not self.constraint.is_order:
            return self.is_met
        if self.is_upper:
            return self.is_met | (self.estimates.low < self.bound)
        return self.is_met | (self.estimates.high > self.bound)

    @property
    def excess(self) -> Floats:
        """The distance by which each point misses the bound, as a fraction of the bound."""
        distance = np.abs(self.estimates.value - self.bound) / (abs(self.bound) or 1)
        return np.where(self.is_met, 0, np.nan_to_num(distance, nan=np.inf))
