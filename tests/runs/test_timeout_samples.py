"""The timeouts that a strategy really gives to followers."""

import pytest

from raftfast import Scenario
from raftfast.runs.timeout_samples import early_timeouts_per_month, follower_timeouts


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, (126, 326, 50, 0)),
        ({"cluster.witnesses": [0, 1], "protocol.pre_vote": "on"}, (326, 426, 50, 150)),
        ({"timeouts.tick_ms": 20, "protocol.sticky": "max"}, (140, 340, 60, 300)),
        ({"protocol.pre_vote": "log", "timeouts.fast_forward_ms": 90}, (126, 326, 50, 0)),
        ({"scenario.kind": "leader-crash", "node.drift_ppm": 1e5}, (126, 326, 50, 0)),
    ],
)
def test_the_sample_has_the_usual_timeouts_of_servers_that_can_lead(keys, expected):
    scenario = Scenario.from_dict({"strategy": "126 + 100 * server", **keys})
    assert follower_timeouts(scenario) == expected


@pytest.mark.parametrize(
    ("keys", "share"),
    [({}, 1 / 4 + 1 / 8), ({"cluster.learners": [0]}, 1 / 8), ({"timeouts.timer": "keep"}, 0)],
)
def test_early_timeouts_are_counted_for_every_heartbeat_and_server(keys, share):
    """The timeout is below the 50 ms of a heartbeat if u is below 1/4, or 1/8 for server 1."""
    scenario = Scenario.from_dict({"strategy": "25 * server + 200 * u", **keys})
    heartbeats = 20 * 86_400 * 30.4375
    assert early_timeouts_per_month(scenario) == pytest.approx(share * heartbeats, rel=1e-3)
