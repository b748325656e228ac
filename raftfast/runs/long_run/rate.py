"""The monthly rate of needless elections, as the sum of its causes."""

from dataclasses import replace
from typing import NamedTuple

from raftfast.statistics.counts import poisson_interval, poisson_tail
from .expectation import Expectation, interval_fields
from .hazards import SPIKES

QUIET_MONTHS = 3.0
"""The rule of three: if this many months have no election, the rate is below one a month."""


class ConfirmingRun(NamedTuple):
    """The needless elections of a healthy cluster, in a run that left out no time.

    Attributes:
        months: The length of the run, or 0 if it could not be simulated.
        causes: The causes that the estimate can miss, and for which the run was made.
        is_cut_short: Whether the budget ended before the run had settled the rate.
    """

    elections: int
    months: float
    causes: tuple[str, ...]
    is_cut_short: bool = False

    @property
    def per_month(self) -> float:
        return self.elections / self.months if self.elections else 0.0

    @property
    def interval(self) -> tuple[float, float]:
        """The 95 % interval of `per_month`."""
        low, high = poisson_interval(self.elections)
        return low / self.months, high / self.months


class MonthlyRate(NamedTuple):
    """The needless elections in a month, with their 95 % interval and the parts of `value`.

    Attributes:
        from_loss: The part of `from_network` that forced series of lost messages have shown.
        p: The p-value of a breach, or None if it follows from the interval.
    """

    value: float
    low: float
    high: float
    from_stalls: float = 0.0
    from_writes: float = 0.0
    from_loss: float = 0.0
    p: float | None = None

    @property
    def from_network(self) -> float:
        """The part that neither stalls nor slow writes have caused."""
        return max(0.0, self.value - self.from_stalls - self.from_writes)

    def with_run(self, run: ConfirmingRun, limit: float) -> MonthlyRate:
        """Replace the network's part by the rate of a confirming run, if that has found more."""
        if not run.elections:
            return self
        run_low, run_high = run.interval
        # The estimate of loss is more precise than a small count, but it has no spikes at all.
        observed = run.per_month if SPIKES in run.causes else run_low
        if observed <= self.from_network:
            return self
        others_low = max(0.0, self.low - self.from_network)
        return self._replace(
            value=self.value - self.from_network + run.per_month,
            low=others_low + run_low,
            high=self.high - self.from_network + run_high,
            p=poisson_tail(run.elections, max(0.0, limit - others_low) * run.months),
        )

    def added_to(self, expectation: Expectation) -> Expectation:
        fields = interval_fields("needless_per_month", self.value, self.low, self.high)
        return replace(expectation, **fields)


NO_ELECTIONS = MonthlyRate(0.0, 0.0, 0.0)
