"""Margins follow the servers' timeouts, and only harmless clusters skip the full simulation."""

import pytest

from raftfast import InputError, Scenario
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.hazards import Hazards, find_hazards, network_may_depose
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.margins import margin_ms
from raftfast.runs.problems import as_subjects, assess
from raftfast.scenarios.strategies.named_strategies import all_strategies
from raftfast.sweeps.analysis.verification.confirmation import harshest_conditions

SPIKES = {"latency": {"mixture": [[0.99999, 2], [0.00001, 400]]}, "ordered": True}
DISK = {"persist_ms": {"mixture": [[0.999, 1], [0.001, 400]]}, "writes_per_s": 1}
LOSS = {"loss": 0.01}


class Short:
    def timeout_ms(self, draw):
        return 150 + 150 * draw.u


SHORT_TIMEOUTS = [
    {"election": (150, 300)},
    {"timeouts.scale": 0.03},
    {"strategy": "150 + 150 * u"},
    pytest.param({"strategy": Short}, marks=pytest.mark.slow),
    {"timeouts.server": [{"id": 1, "election_ms": [150, 300]}]},
    {"detector": "ewma", "election": (5000, 5100)},
]


def cluster(**keys):
    return Scenario.of("paper", **{"election": (5000, 10000), "heartbeat": 50, "latency": 2} | keys)


@pytest.mark.parametrize("keys", SHORT_TIMEOUTS)
def test_every_way_to_set_a_timeout_gives_its_margin_and_hazards(keys):
    assert margin_ms(cluster(**keys)) == pytest.approx(100, rel=0.2)
    assert all(find_hazards(cluster(**keys, **SPIKES, **DISK, **LOSS)))
    assert not any(find_hazards(cluster(**keys)))


# These detectors' timeouts follow the latency, so the latency is never far below them.
@pytest.mark.parametrize("strategy", sorted(all_strategies().keys() - {"dynatune", "phi-accrual"}))
def test_a_latency_far_below_the_timeouts_is_no_spike(strategy):
    for latency in ((30, 60), (10, 300), SPIKES["latency"]):
        assert not find_hazards(cluster(strategy=strategy, latency=latency)).spikes


def test_a_sampled_margin_is_trusted_less():
    keys = {"election": (1200, 2400), **SPIKES}
    assert not find_hazards(cluster(strategy="slots", **keys)).spikes
    assert find_hazards(cluster(strategy="rotating-slots", **keys)).spikes


@pytest.mark.parametrize("third", [{"nodes": 2}, {"learners": [2]}, {"witnesses": [2]}])
def test_only_the_ranges_of_possible_candidates_count(third):
    ranges = [{"id": server, "election_ms": [1000, 1500]} for server in (0, 1)]
    keys = {"nodes": 3, "heartbeat": 200, "check_quorum": True, "timeouts.server": ranges}
    healthy = Scenario.of("paper", **keys | third)
    assert margin_ms(healthy) == 800
    assert assess(as_subjects({"": healthy})).failures == []
    with pytest.raises(InputError, match=r"shortest election timeout \(150\)"):
        Scenario.of("paper", **keys)


def test_a_server_with_a_short_range_also_has_a_short_quorum_window():
    keys = {"check_quorum": True, "check_quorum_factor": 0.5, **SHORT_TIMEOUTS[4]}
    assert margin_ms(cluster(**keys)) == 25


@pytest.mark.parametrize(
    ("strategy", "is_harmless"),
    [
        ("uniform", True),
        ("3000 + 3000 * u", True),
        ("150 if u < 1e-6 else 5000", False),
        ("5000 if term < 3 else 150", False),
    ],
)
def test_long_timeouts_are_harmless_only_if_they_are_proven(strategy, is_harmless):
    assert any(find_hazards(cluster(strategy=strategy, **SPIKES, **DISK, **LOSS))) != is_harmless


@pytest.mark.parametrize(
    ("keys", "causes"),
    [
        ({"loss": 0.2}, ()),
        ({"loss": 0.2, "transport": "tcp"}, ()),  # Silences have their own bound.
        ({"loss": 0.2, "transport": "tcp", "thin_streams": False}, ("message loss",)),
        ({"link": [{"from": 0, "to": 1, "loss": 0.9}]}, ("message loss",)),
        ({"election": (150, 300), **DISK, "writes_block": "nothing"}, ()),
        ({"election": (600, 900), **DISK, "heartbeat": 500}, ("slow disk writes",)),
    ],
)
def test_the_hazards_of_loss_and_writes(keys, causes):
    assert find_hazards(cluster(**keys)).causes == causes


def test_the_four_harshest_conditions_cover_each_cause():
    hazards = {i: Hazards(0, i, 0) for i in range(8)} | {8: Hazards(0, 0, 1), 9: Hazards(5, 0, 0)}
    assert harshest_conditions(hazards, {2: 0.5, 0: 0.9}) == [7, 8, 9, 2]
    assert harshest_conditions({0: hazards[0]}, {}) == []


@pytest.mark.parametrize(
    ("name", "keys", "is_harmless"),
    [
        ("etcd", {"loss": 0.001}, True),
        ("etcd", {"latency": {"p50": 2, "p99": 20}, "loss": 0.001}, True),
        ("consul", {"loss": 0.01}, True),
        ("etcd", {"loss": 0.05}, False),
        ("etcd-3.4", {"loss": 0.01}, False),
        ("paper", {"loss": 0.01}, False),
        ("logcabin", {"latency": {"p50": 2.5, "p99": 47}}, False),
        ("paper", {"latency": "1..75"}, True),
        ("paper", {"latency": "1..82"}, False),  # A plain run has several elections an hour.
        ("nomad", {"latency": "1..200"}, True),
        ("nomad", {"latency": "1..400"}, False),  # The leader's lease is shorter than the timeout.
    ],
)
def test_harmless_loss_and_tails_need_no_simulation(name, keys, is_harmless):
    assert network_may_depose(Scenario.of(name, **keys)) != is_harmless


@pytest.mark.slow
@pytest.mark.parametrize("name", ["etcd", "etcd-3.4", "nomad", "tikv", "kafka", "raft-rs", "jraft"])
def test_the_highest_harmless_loss_causes_no_elections(name):
    losses = [1e-6, 1e-5, 1e-4, 3e-4, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1]
    clusters = [Scenario.of(name, nodes=3, loss=loss) for loss in losses]
    *_, highest = (one for one in clusters if not network_may_depose(one))
    assert ClusterJudge(highest, 1, Effort.COUNT).measure().rate.value < 0.01
