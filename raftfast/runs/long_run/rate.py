"""The monthly rate of needless elections, as the sum of its causes."""

from dataclasses import replace
from typing import NamedTuple

from .expectation import Expectation, interval_fields

QUIET_MONTHS = 3.0
"""The rule of three: if this many months have no election, the rate is below one a month."""


class MonthlyRate(NamedTuple):
    """The needless elections in a month, with their 95 % interval and the parts of `value`."""

    value: float
    low: float
    high: float
    from_stalls: float = 0.0
    from_writes: float = 0.0

    @property
    def from_network(self) -> float:
        """The part that neither stalls nor slow writes have caused."""
        return max(0.0, self.value - self.from_stalls - self.from_writes)

    def with_network(self, per_month: float, low: float, high: float) -> MonthlyRate:
        """Replace the network's part by a rate with its own interval."""
        others = self.from_stalls + self.from_writes
        # The former interval's width belongs to the parts in proportion.
        fraction = others / self.value if self.value else 1.0
        return self._replace(
            value=others + per_month,
            low=fraction * self.low + low,
            high=fraction * self.high + high,
        )

    def added_to(self, expectation: Expectation) -> Expectation:
        fields = interval_fields("needless_per_month", self.value, self.low, self.high)
        return replace(expectation, **fields)


NO_ELECTIONS = MonthlyRate(0.0, 0.0, 0.0)
