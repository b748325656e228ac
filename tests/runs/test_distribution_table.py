"""The rows from which the simulator draws random times."""

import math

import pytest

from raftfast import Scenario
from raftfast.runs.distribution_table import DistributionTable, median
from raftfast.scenarios.values.distributions import Distribution, fraction_above

SAMPLES = Distribution("samples", (), plus_ms=1, values_ms=(9, 2, 4, 7, 1))
BEYOND_SIGMA = 0.158655254


def parsed(spec):
    return Scenario.from_dict({"node.persist_ms": spec}).node.persist_ms


def test_a_lower_truncation_accounts_for_the_constant_offset():
    def row(uniform, above_ms):
        table, keys = DistributionTable(), {"node.persist_ms": {"uniform": uniform, "plus": 20}}
        number = table.add(Scenario.from_dict(keys).node.persist_ms, above_ms)
        return table.rows[number]

    assert row([0, 100], 50) == row([30, 100], 0)


@pytest.mark.parametrize(
    ("spec", "ms", "share", "median_ms"),
    [
        ({"constant": 3, "plus": 1}, 4, 0, 4),
        ({"uniform": [2, 12], "plus": 1}, 5, 0.8, 8),
        ({"exponential": 4, "plus": 1}, 9, math.exp(-2), 1 + 4 * math.log(2)),
        ({"exponential": 4, "plus": 1}, 1, 1, 1 + 4 * math.log(2)),
        ({"exponential": 0, "plus": 1}, 1, 0, 1),
        ({"pareto": [2, 3], "plus": 1}, 1, 1, 1 + 2 * 2 ** (1 / 3)),
        ({"lognormal": [5, 2], "plus": 1}, 1, 1, 6),
        ({"lognormal": [5, 0]}, 0, 1, 5),
        ({"pareto": [2, 3]}, 4, 1 / 8, 2 * 2 ** (1 / 3)),
        ({"pareto": [2, 3]}, 1, 1, 2 * 2 ** (1 / 3)),
        ({"lognormal": [5, 2]}, 5 * math.exp(2), BEYOND_SIGMA, 5),
        ({"normal": [3, 3], "below": "clamp"}, 6, BEYOND_SIGMA, 3),
        ({"normal": [3, 3]}, 6, BEYOND_SIGMA / (1 - BEYOND_SIGMA), 3.600521),
        ({"mixture": [[0.2, 9], [0.8, {"uniform": [0, 8]}]], "plus": 1}, 7, 0.4, 6),
    ],
)
def test_shares_and_medians_follow_the_definitions(spec, ms, share, median_ms):
    distribution = parsed(spec)
    found = fraction_above(distribution, ms), median(distribution)
    assert found == pytest.approx((share, median_ms), abs=2e-6)


def test_truncation_keeps_the_longer_samples_and_reweights_a_mixture():
    table = DistributionTable()
    table.add(SAMPLES, 4.5)
    assert table.pool == [9e6, 4e6, 7e6]
    table = DistributionTable()
    table.add(SAMPLES, 5)
    assert (table.pool, fraction_above(SAMPLES, 5)) == ([9e6, 7e6], 0.4)
    mixture = {"mixture": [[0.5, 1], [0.1, 9], [0.4, {"uniform": [0, 8]}]], "plus": 1}
    table.add(parsed(mixture), 3)
    assert table.pool[2:] == pytest.approx([0.1 / (0.1 + 0.4 * 0.75), 1])
    assert table.rows[-1][2:4] == (2e6, 6e6)


def test_a_truncated_tail_begins_at_the_fraction_of_all_shorter_draws():
    table = DistributionTable()
    for spec in ({"pareto": [3, 2]}, {"normal": [3, 3]}):
        table.add(parsed(spec), 6)
    assert [row[4] for row in table.rows] == pytest.approx([0.75, 1 - BEYOND_SIGMA])
