"""`sweep --refine` searches between a timeout that is too short and one that loses leases."""

import pytest

import raftfast

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("both")]


@pytest.mark.parametrize(
    ("preset", "keys", "values"),
    [
        ("k3s", {}, [2500, 10_000]),
        ("rke2", {}, [10_000, 2500, 15_000]),
        ("k3s", {"heartbeat-interval": 100}, [1000, 2500, 10_000]),
    ],
)
def test_a_value_between_two_rejected_values_is_found(preset, keys, values):
    options = {"vary": {"election-timeout": values}, "nodes": 3, "trials": 200, **keys}
    options["stalls"] = (1, (200, 4500))
    with raftfast.sweep(preset, **options) as coarse:
        assert coarse.recommend().setting is None
        assert "between 2500 and 10000 with refine=True" in " ".join(str(coarse).split())
    with raftfast.sweep(preset, refine=True, **options) as fine:
        assert 3000 <= fine.recommend().setting["election-timeout"] <= 4500
