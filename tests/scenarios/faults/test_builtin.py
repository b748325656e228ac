"""The built-in scenarios contain the faults that their descriptions name."""

import pytest

from raftfast import InputError, Scenario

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
        ("rejoin", 6000, [event("partition", groups=[[5]], at_ms=500, for_ms=2000)]),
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
