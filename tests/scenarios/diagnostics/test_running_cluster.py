"""The cluster that gives a lower bound on needless elections if links differ in their loss."""

import pytest

from raftfast import Scenario
from raftfast.scenarios.diagnostics.running_cluster import with_even_loss, with_lasting_leader

# Every possible leader has a lossy link.
LINKS = [{"from": 0, "to": 1, "loss": 0.3}, {"from": 1, "to": 2, "loss": 0.3}]


@pytest.mark.parametrize(
    ("keys", "loss"),
    [
        ({"pre_vote": "off"}, 0.3),
        ({"pre_vote": "log"}, 0.3),
        ({"pre_vote": "dry-run"}, 0.3),
        ({"pre_vote": "on", "quirks": ["pre-vote-without-lease"]}, 0.3),
        ({"pre_vote": "on", "quirks": ["pre-vote-without-lease"], "check_quorum": True}, 0),
        ({"pre_vote": "on"}, 0),
        ({"pre_vote": "heartbeat-dead"}, 0),
        ({"pre_vote": "log", "sticky": "min"}, 0),
    ],
    ids=str,
)
def test_a_lossy_link_remains_if_one_follower_can_depose_the_leader(keys, loss):
    cluster = Scenario.from_dict({"network.link": LINKS}).replace(nodes=3, **keys)
    assert [link.loss for link in with_even_loss(cluster).network.link] == [loss, loss]


@pytest.mark.parametrize(
    ("keys", "is_protected"),
    [
        ({"pre_vote": "log"}, False),
        ({"pre_vote": "dry-run"}, False),
        ({"pre_vote": "on", "quirks": ["pre-vote-without-lease"]}, False),
        ({"pre_vote": "on"}, True),
        ({"pre_vote": "off", "sticky": "min"}, True),
    ],
    ids=str,
)
def test_the_best_leader_is_assumed_only_if_no_follower_can_depose_it(keys, is_protected):
    cluster = Scenario.from_dict({"network.link": LINKS[:1]}).replace(nodes=3, **keys)
    assert with_lasting_leader(cluster).cluster.leader == (2 if is_protected else None)
