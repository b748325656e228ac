"""`timeouts.scale` multiplies the timeouts and the delays that belong to them."""

from raftfast import Scenario
from raftfast.scenarios.keys.scaling import scaled


def test_a_scaled_delay_lasts_at_least_one_tick():
    keys = {"timeouts.fast_forward_ms": 100, "timeouts.scale": 0.5}
    scenario = Scenario.preset("etcd-3.5").replace(**keys)
    timeouts, _ = scaled(scenario.timeouts, scenario.protocol)
    assert (timeouts.election_ms, timeouts.fast_forward_ms) == ((500, 1000), 100)


def test_every_timeout_and_delay_is_scaled_and_no_other_time():
    def tables(k):
        server = {"id": 1, "election_ms": [110 * k, 120 * k], "candidate_ms": [130 * k, 140 * k]}
        timeouts = {
            "election_ms": [100 * k, 200 * k],
            "candidate_ms": 70 * k,
            "first_ms": [k, 9 * k],
            "rank_ms": 11 * k,
            "escape_ms": 12 * k,
            "fast_forward_ms": 13 * k,
            "backoff_ms": 14 * k,
            "backoff_max_ms": 15 * k,
            "server": [server],
            "poll_ms": [1, 2],
            "scale": 3,
        }
        protocol = {"sticky": 16 * k, "check_quorum_ms": 17 * k, "repoll_ms": 18}
        scenario = Scenario.from_dict({"timeouts": timeouts, "protocol": protocol})
        return scenario.timeouts, scenario.protocol

    assert scaled(*tables(1)) == tables(3)


def test_built_in_scenarios_and_assumed_outages_follow_the_longest_scaled_timeout():
    scenario = Scenario.from_dict({"timeouts.scale": 2})
    lasting = scenario.under("bridge")
    assert (scenario.outage_ms, lasting.outage_ms, lasting.stop.duration_ms) == (None, 600, 36_000)
