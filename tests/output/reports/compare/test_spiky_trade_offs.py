"""A doubt about latency spikes leaves the trade-off in a comparison's verdict."""

from types import SimpleNamespace

import pytest

from raftfast.comparisons.prices import Price
from raftfast.output.reports.compare.trade_offs import _trade_off_finding

TRADE_OFF = "a fails over sooner, but b has fewer needless elections"


@pytest.mark.parametrize(
    ("rates", "spiky", "finding"),
    [
        ([40, 0.05], "a", f"{TRADE_OFF}."),
        ([40, 0.05], "ab", f"{TRADE_OFF}, apart from latency spikes."),
        ([40, 0.05], "b", f"{TRADE_OFF}, apart from latency spikes."),
        ([0, 0], "a", "a has the fastest failover."),
        ([0, 5], "a", "a has the fastest failover."),
        ([9, 5, 1], "ab", "a has the fastest failover, but c has the fewest needless elections."),
    ],
)
def test_spikes_put_only_the_lower_rate_in_doubt(rates, spiky, finding):
    prices = []
    for place, (name, rate) in enumerate(zip("abc", rates, strict=False), start=1):
        expected = SimpleNamespace(failover_ms=100 * place, needless_per_month=rate, leaderless=0)
        prices.append(Price(name, expected, None, omits_spikes=name in spiky))
    assert _trade_off_finding(prices, str) == finding
