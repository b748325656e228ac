"""The rows from which the simulator draws random times."""

from raftfast import Scenario
from raftfast.runs.distribution_table import DistributionTable


def test_a_cut_from_below_allows_for_the_constant_part():
    def row(uniform, above_ms):
        table, keys = DistributionTable(), {"node.persist_ms": {"uniform": uniform, "plus": 20}}
        number = table.add(Scenario.from_dict(keys).node.persist_ms, above_ms)
        return table.rows[number]

    assert row([0, 100], 50) == row([30, 100], 0)
