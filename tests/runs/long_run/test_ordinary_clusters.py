"""Ordinary clusters at the edges of the estimate's methods get the rate of a plain run."""

import pytest

import raftfast
from raftfast.runs.long_run.stalls import distribution_stall_rate
from raftfast.scenarios.values.distributions import Distribution

pytestmark = pytest.mark.skipif(raftfast.backend != "compiled", reason="simulates years")


def plain_rate(scenario, months):
    steady = scenario.replace(kind="steady", duration_ms="730 h")
    return raftfast.run(steady, trials=months)["leader_changes.mean"]


@pytest.mark.slow
@pytest.mark.parametrize("low_ms", [1400, 1500, 1800])
def test_tcp_loses_leaders_with_timeouts_below_two_heartbeats(low_ms):
    """TCP retransmits several times within one of NATS's heartbeat intervals."""
    keys = {"nodes": 3, "latency_ms": "5..20", "loss": 0.02, "election.low": low_ms}
    scenario = raftfast.Scenario.of("nats", **keys)
    estimate = raftfast.run(scenario, trials=10).expectation.needless_per_month
    assert 0.5 < estimate / plain_rate(scenario, months=12) < 2


@pytest.mark.parametrize("high_ms", [5826.769, 5826.2, 999.96, 200.001])
def test_no_part_of_rounded_lengths_is_inverted(high_ms):
    rate = distribution_stall_rate("pause", 1440, Distribution("exponential", (1000.0,)))
    parts = [part["uniform"] for _, part in rate.lengths(200, high_ms)["mixture"]]
    assert all(200 <= low <= high <= high_ms for low, high in parts)


@pytest.mark.slow
@pytest.mark.parametrize("who", ["random", "follower", 2])
def test_frequent_pauses_with_a_tail_are_measured(who):
    pauses = {"do": "pause", "who": who, "every_ms": "1 min", "for_ms": {"lognormal": [100, 0.8]}}
    assert raftfast.run("etcd", trials=10, event=[pauses]).expectation is not None


@pytest.mark.slow
def test_frequent_short_partitions_are_measured_within_the_overrun():
    partitions = {"do": "partition", "groups": "random", "every_ms": "5 min", "for_ms": 300}
    assert raftfast.run("etcd", trials=10, event=[partitions]).expectation.needless_per_month < 1
