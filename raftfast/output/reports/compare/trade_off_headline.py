"""Words the trade-off between failover and needless elections, as far as tests have shown it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from raftfast.comparisons.prices import Price
from raftfast.comparisons.running_rows import MEAN, NEEDLESS_RATE, TAIL, is_lower
from raftfast.comparisons.verdicts import percent
from raftfast.output.reports.rates import rates_instead


@dataclass(frozen=True)
class TradeOff:
    """The sides that keep a leader, with the reference first. `band` is a negligible fraction."""

    prices: Sequence[Price]
    label: Callable[[str], str]
    band: float

    def headline(self) -> str:
        """Compare the winner with the reference, or a winning reference with the runner-up."""
        reference = self.prices[0]
        by_speed = sorted(self.prices, key=lambda price: price.expectation.failover_ms)
        best = next((price for price in by_speed if not price.beaten_by), by_speed[0])
        # If those two do not clearly differ, take the first pair that does.
        pairs = [(best, reference)]
        pairs += [(first, other) for first in (reference, best) for other in by_speed]
        for first, other in pairs:
            tail = self._tail_difference(first, other) or self._tail_difference(other, first)
            if finding := self._difference(first, other) or tail:
                return finding
        return "No difference was found in the failovers or in the needless elections."

    def _is_lower(self, first: Price, other: Price, figure: str) -> bool:
        return is_lower(first.expectation, other.expectation, figure, self.band, len(self.prices))

    def _difference(self, first: Price, other: Price) -> str:
        if self._is_lower(other, first, MEAN):
            first, other = other, first
        is_sooner = self._is_lower(first, other, MEAN)
        if not is_sooner and self._is_lower(other, first, NEEDLESS_RATE):
            first, other = other, first
        rates_differ = self._is_lower(first, other, NEEDLESS_RATE) or self._is_lower(
            other, first, NEEDLESS_RATE
        )
        name, other_name = self.label(first.name), self.label(other.name)
        if is_sooner:
            sooner = f"{name} fails over {_gain(first, other, MEAN)} sooner than {other_name}"
            if rates_differ:
                return f"{sooner}, with {_rates(first, other)}."
            return f"{sooner}, and the needless elections do not clearly differ."
        if rates_differ:
            rates = f"{_rates(first, other)} with {other_name}"
            return f"{name} has {rates}, and the mean failovers do not clearly differ."
        return ""

    def _tail_difference(self, first: Price, other: Price) -> str:
        if not self._is_lower(first, other, TAIL):
            return ""
        return (
            f"With {self.label(first.name)}, the slowest 10 % of failovers end "
            f"{_gain(first, other, TAIL)} sooner than with {self.label(other.name)}. The means and "
            "the needless elections do not clearly differ."
        )


def _gain(first: Price, other: Price, figure: str) -> str:
    return percent(1 - getattr(first.expectation, figure) / getattr(other.expectation, figure))


def _rates(first: Price, other: Price) -> str:
    own, others = (price.expectation.needless_per_month for price in (first, other))
    return rates_instead(own, others, "needless election")
