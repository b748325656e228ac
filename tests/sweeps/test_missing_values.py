"""A point without a value in a column fails every condition on that column."""

import pytest

import raftfast


@pytest.mark.sampled
@pytest.mark.parametrize("sign", ["<", "<=", ">", ">=", "=", "!="])
def test_no_condition_holds_for_a_missing_value(sign):
    spec = {"trials": 5, "sweep": {"cluster.nodes": [3]}}
    with raftfast.sweep(spec, jobs=1, executor="threads") as points:
        (condition,) = points.conditions(f"election_ms.p99{sign}5")
    assert condition.holds([None]) == [False]
