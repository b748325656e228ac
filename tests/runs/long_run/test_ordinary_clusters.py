"""Ordinary clusters at the edges of the estimate's methods get the rate of a plain run."""

import re

import pytest

import raftfast
from raftfast.runs.long_run.stalls import distribution_stall_rate
from raftfast.scenarios.values.distributions import Distribution
from tests.support.command import raftfast as command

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


@pytest.mark.slow
def test_a_generated_limit_is_about_twice_the_upper_end_of_the_rate(tmp_path):
    """The smallest sample of these pauses has an interval that is three times too wide."""
    pauses = '{ do = "pause", who = 1, every_ms = "2 h", for_ms = "1000..14000" }'
    (tmp_path / "tikv.toml").write_text(f'preset = "tikv"\nnodes = 3\nevent = [{pauses}]')
    assert command("init", "--check", "tikv.toml", cwd=tmp_path).returncode == 0
    check = (tmp_path / "raftfast.toml").read_text()
    limit = float(re.search(r'needless_per_month = "<= ([\d.]+)"', check)[1])
    _, high = raftfast.run(tmp_path / "tikv.toml").expectation.interval("needless_per_month")
    assert high < limit < 3 * high
