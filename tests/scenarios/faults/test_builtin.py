"""The built-in scenarios contain the faults that their descriptions name."""

import pytest

from raftfast import InputError, Scenario, run
from raftfast.scenarios import preset
from tests.support.command import raftfast

# Six servers, so that a half is no majority. The longest timeout is 100 ms.
SIX = Scenario.from_dict({"cluster.nodes": 6, "timeouts.election_ms": [60, 100]})


def event(do, **keys):
    return {"do": do, **{key.rstrip("_"): value for key, value in keys.items()}}


def in_turn(*order):
    return [event("crash", who=[x], at_ms=1000 * i, for_ms=300) for i, x in enumerate(order, 1)]


@pytest.mark.parametrize(
    ("name", "duration_ms", "events"),
    [
        ("rolling-restart", 7000, in_turn(0, 1, 2, 3, 4, 5)),
        ("partition-heal", 4000,
         [event("partition", groups=[[0, 1, 2, 3]], at_ms=1000, for_ms=1000)]),
        ("bridge", 6000, [event("block", from_=[0, 1, 2], to=[4, 5], at_ms=1000)]),
        ("deaf", 6000, [event("block", from_=[1, 2, 3, 4, 5], to=0, one_way=True, at_ms=1000)]),
        ("rejoin", 6000, [event("isolate", who="follower", at_ms=500, for_ms=2000)]),
        ("site-loss", 4000, [event("crash", who=[0, 1], at_ms=1000, for_ms=1000)]),
        ("member-down", 864e5,
         [event("crash", who=[5], at_ms=0, for_ms=864e5),
          event("pause", who="leader", every_ms=36e5, for_ms={"uniform": [0, 200]})]),
        ("slow-member", 40_000,
         [event("disk-stall", who=[5], every_ms=1000, for_ms={"exponential": 20})]),
    ],
)  # fmt: skip
def test_built_in_scenarios_match_their_descriptions(name, duration_ms, events):
    scenario = SIX.under(name)
    assert (scenario.stop.lasting_ms, scenario.value("scenario.event")) == (duration_ms, events)


def test_a_slow_disk_and_a_flaky_link_are_as_described():
    assert SIX.under("slow-disk").value("node.persist_ms") == {"exponential": 20}
    (link,) = SIX.under("flaky-link").network.link
    assert (link.from_, link.to, link.loss, link.one_way) == ((0,), (1, 2, 3, 4, 5), 0.5, False)


def test_the_leader_is_upgraded_last_and_hands_over_to_a_server_that_can_lead():
    scenario = SIX.replace(cluster={"down": [0], "witnesses": [1], "learners": [2, 5]})
    upgrade = scenario.under("rolling-upgrade")
    transfer = event("transfer", who="leader", to=3, at_ms=5900)
    assert upgrade.cluster.leader == 4
    assert upgrade.value("scenario.event") == [transfer, *in_turn(0, 1, 2, 3, 5, 4)]


def test_site_loss_hits_the_site_of_the_configured_leader():
    scenario = SIX.replace(**{"cluster.leader": 5}).under("site-loss")
    assert (scenario.cluster.leader, scenario.scenario.event[0].who) == (5, (5, 0))


def test_only_a_leader_crash_suits_two_servers():
    two = Scenario.from_dict({"cluster.nodes": 2})
    assert two.under("leader-crash").scenario.kind == "leader-crash"
    with pytest.raises(InputError, match="3 or more, not 2"):
        two.under("rejoin")


HAND_OVER = {
    *("etcd-3.4", "etcd-3.5", "etcd-3.6", "etcd-3.7", "pd", "k3s", "rke2", "tikv"),
    *("vault", "vault-1.17", "openbao", "cockroachdb", "cockroachdb-leader-leases"),
    *("kafka", "kafka-2024", "mongodb", "nats", "braft", "jraft"),
    # These presets describe no program.
    *("default", "paper", "figure16", "availsim", "gist-2015"),
    *("refloated-combo", "refloated-expo", "refloated-fixed", "refloated-org"),
}


@pytest.mark.parametrize("name", preset.names())
def test_an_upgrade_has_a_handover_only_if_the_system_has_one(name):
    events = Scenario.of(name).under("rolling-upgrade").scenario.event
    assert ("transfer" in [event.do for event in events]) == (name in HAND_OVER)


@pytest.mark.parametrize(
    ("options", "description", "range_ms"),
    [
        ([], "and does not hand over.", (7000, 13_000)),
        (["-p", "hands_over=true"], "and hands over first.", (1, 20)),
    ],
)
def test_the_key_decides_what_an_upgrade_of_consul_costs(options, description, range_ms):
    done = raftfast("run", "consul", "--scenario", "rolling-upgrade", "-n", "10", *options)
    assert description in " ".join(done.stdout.split())
    upgrade = Scenario.of("consul", "rolling-upgrade", hands_over=bool(options))
    assert range_ms[0] < run(upgrade, trials=10)["unavailable_ms.mean"] < range_ms[1]


@pytest.mark.parametrize("name", ["etcd", "consul"])
def test_a_follower_that_rejoins_leaves_a_leader_with_pre_vote_alone(name):
    assert run(Scenario.of(name, "rejoin"), trials=30)["leader_changes.mean"] == 0
