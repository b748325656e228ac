"""`timeouts.scale` multiplies the timeouts and the delays that belong to them."""

from raftfast import Scenario
from raftfast.scenarios.scaling import scaled


def test_a_scaled_delay_lasts_at_least_one_tick():
    keys = {"timeouts.fast_forward_ms": 100, "timeouts.scale": 0.5}
    scenario = Scenario.preset("etcd-3.5").replace(**keys)
    timeouts, _ = scaled(scenario.timeouts, scenario.protocol)
    assert (timeouts.election_ms, timeouts.fast_forward_ms) == ((500, 1000), 100)
