"""`tune` advises only what the system accepts, however the timers were given."""

import random

import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.scenarios import preset
from raftfast.scenarios.keys.scaling import scaled
from raftfast.scenarios.systems import settings
from raftfast.scenarios.systems.problems import Severity
from raftfast.scenarios.systems.setting_values import implied_values
from raftfast.tuning.choices import Choices
from tests.support.examples import examples

SYSTEMS = [name for name in preset.names() if settings.declared(name)]
HALF_LEASE = {"HeartbeatTimeout": 9100, "ElectionTimeout": 9100, "LeaderLeaseTimeout": 4550}
SLOW_LEASE = {"HeartbeatTimeout": 5000, "ElectionTimeout": 5000}


def refusals(scenario):
    return [found.clause for found in scenario._objections if found.severity == Severity.REFUSED]


def as_own_settings(system, scenario):
    """Return the preset with only the settings that stand for the scenario's times."""
    declaring = scenario._real_system.declaring
    timers = scaled(scenario.timeouts, scenario.protocol)
    values = implied_values(scenario.declared_settings, declaring, *timers)
    own = {name: round(value) for name, value in values.items()}
    if "election_tick" in own:  # The application chooses the length of a tick.
        own["tick_ms"] = scenario.timeouts.tick_ms
    return Scenario.of(system, **own)


def random_cluster(rng, system):
    """Return a valid scenario in which some settings and some keys differ from the preset."""
    default = Scenario.preset(system)
    low_ms, high_ms = default.timeouts.election_ms
    while True:
        factor = rng.choice([1, 2, 5, 15])
        keys = {
            "election": [factor * low_ms, factor * high_ms],
            "election.low": factor * low_ms,
            "heartbeat": rng.choice([1, 2, 5]) * default.timeouts.heartbeat_ms,
        }
        if default.timeouts.tick_ms:
            keys["tick_ms"] = default.timeouts.tick_ms / rng.choice([1, 2])
        if default.protocol.check_quorum_ms:
            keys["check_quorum_ms"] = rng.choice([1, 3]) * default.protocol.check_quorum_ms
        for name, value in default.settings.items():
            keys[name] = round(rng.choice([1, 2, 5]) * value)
        given = dict(rng.sample(sorted(keys.items()), rng.randint(1, 3)))
        try:
            return Scenario.of(system, nodes=3, **given), given
        except InputError:
            continue


@pytest.mark.parametrize("system", SYSTEMS)
def test_the_system_accepts_both_ends_of_the_search(system):
    rng = random.Random(system)
    for _ in range(examples(3)):
        cluster, given = random_cluster(rng, system)
        choices = Choices(cluster)
        for value in (choices.values[0], choices.values[-1]):
            advised = choices.scenario(value)
            assert refusals(advised) == [], (given, value)
            assert refusals(as_own_settings(system, advised)) == [], (given, value)
        assert bool(choices.must_change) == bool(refusals(cluster)), given


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize(
    ("keys", "stall_ms", "reason", "timeout_ms"),
    [
        ({"heartbeat": 500}, (10, 20), "refused", 2500),
        ({"heartbeat": 500}, (100, 1500), "refused", 2500),
        ({"election": [15_000, 30_000]}, (20_000, 70_000), "longer", 50_000),
        ({"election": [60_000, 120_000]}, (10, 20), "refused", 50_000),
    ],
)
def test_keys_do_not_lead_beyond_the_limits_of_etcd(keys, stall_ms, reason, timeout_ms):
    advice = raftfast.tune("etcd", stalls_per_day=1, stall_ms=stall_ms, **keys)
    assert advice.reason == reason
    assert 0.9 * timeout_ms <= advice.best.timeout_ms <= timeout_ms
    assert refusals(Scenario.of("etcd", **keys).replace(**advice.best.settings)) == []


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("system", ["openraft", "openraft-0.9.9"])
def test_a_limit_on_the_range_of_the_candidates_raises_that_range(system):
    cluster = Scenario.of(system, election=[450, 600], heartbeat=375)
    assert refusals(cluster)
    advice = raftfast.tune(cluster, stalls_per_day=1, stall_ms=(100, 400))
    advised = cluster.replace(**advice.best.settings)
    assert refusals(advised) == refusals(as_own_settings(system, advised)) == []
    assert "candidate_ms" in str(advice)


def test_the_search_begins_at_five_heartbeats_that_wait_for_their_ticks():
    scenario = Scenario.of(None, election=[3000, 6000], tick_ms=500, kind="leader-crash")
    choices = Choices(scenario)
    assert all(choices.scenario(value).timeouts.election_ms[0] > 500 for value in choices.values)


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize(
    ("keys", "longest_ms", "keeps_timeout"),
    [
        (SLOW_LEASE, 2000, True),
        ({**SLOW_LEASE, "check_quorum_ms": 500}, 2000, True),
        ({"election": [5000, 10_000]}, 2000, True),
        ({}, 800, True),
        (SLOW_LEASE, 7000, False),
    ],
)
def test_a_lease_that_causes_the_elections_is_raised(keys, longest_ms, keeps_timeout):
    advice = raftfast.tune("hashicorp-raft", stalls_per_day=1, stall_ms=(600, longest_ms), **keys)
    advised = Scenario.of("hashicorp-raft", **keys).replace(**advice.best.settings)
    lease_ms = advised.protocol.check_quorum_ms
    assert advice.reached
    assert 0.9 * longest_ms <= lease_ms <= longest_ms + 200
    assert f"Raise LeaderLeaseTimeout to {lease_ms:g} ms" in " ".join(str(advice).split())
    assert (advice.best.timeout_ms == advice.current.timeout_ms) == keeps_timeout
    assert refusals(advised) == []


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("preset", ["hashicorp-raft", "hashicorp-raft-1.6"])
def test_the_timeout_grows_only_as_far_as_the_lease_needs(preset):
    timeouts_ms = []
    for longest_ms in range(1000, 6001, 1000):
        advice = raftfast.tune(preset, nodes=3, stalls_per_day=10, stall_ms=(200, longest_ms))
        assert (advice.reason, advice.reached) == ("leader lease", True)
        assert advice.best.timeout_ms <= longest_ms + 200
        assert advice.others
        assert len(advice.options) == len(advice.others) + 2
        timeouts_ms.append(advice.best.timeout_ms)
    assert timeouts_ms == sorted(timeouts_ms)


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize("stall_ms", [{"p50": 1000, "p90": 4000}, (200, 14_000), (200, 40_000)])
def test_the_lease_equals_the_timeout_if_nothing_meets_the_limit(stall_ms):
    advice = raftfast.tune("hashicorp-raft", stalls_per_day=100, stall_ms=stall_ms)
    assert advice.best.settings["LeaderLeaseTimeout"] == advice.best.settings["HeartbeatTimeout"]
    assert not advice.reached
    assert "To meet the limit, fix the stalls." in " ".join(str(advice).split())


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize(
    ("keys", "stall_ms", "reason"),
    [({"LeaderLeaseTimeout": 1000}, (600, 3000), "longer"), ({}, (20_000, 30_000), "stalls")],
)
def test_a_lease_is_not_blamed_if_a_longer_one_would_not_help(keys, stall_ms, reason):
    advice = raftfast.tune("hashicorp-raft", stalls_per_day=1, stall_ms=stall_ms, **keys)
    assert advice.reason == reason


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_a_lease_that_is_a_multiple_of_the_timeout_is_not_read_as_0_ms():
    keys = {"stalls_per_day": 10, "stall_ms": (200, 14_000), "check_quorum_ms": 0}
    assert raftfast.tune("hashicorp-raft", **keys).reason == "longer"
    advice = raftfast.tune("hashicorp-raft", **keys, check_quorum_factor=0.5)
    assert "The leader's lease of 500 ms is too short." in " ".join(str(advice).split())


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
@pytest.mark.parametrize(
    ("keys", "longest_ms", "reason"),
    [
        ({"latency_ms": 75}, 1000, "leader lease"),
        ({"latency_ms": 75}, 3000, "leader lease"),
        ({"latency_ms": 75}, 5500, "leader lease"),
        (HALF_LEASE, 4500, "shorter"),
        (HALF_LEASE, 2000, "shorter"),
    ],
)
def test_a_lease_is_also_tried_if_the_timeout_must_or_may_change(keys, longest_ms, reason):
    advice = raftfast.tune("hashicorp-raft", stalls_per_day=10, stall_ms=(200, longest_ms), **keys)
    advised = Scenario.of("hashicorp-raft", **keys).replace(**advice.best.settings)
    assert (advice.reason, advice.reached) == (reason, True)
    assert advised.protocol.check_quorum_ms == advice.best.timeout_ms <= longest_ms + 500
    assert "LeaderLeaseTimeout" in advice.to_dict()["finding"]
    assert refusals(advised) == []
