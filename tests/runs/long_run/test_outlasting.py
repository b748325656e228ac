"""Stalls are left out only if their simulation would show no campaign, and the same outage."""

import numpy as np
import pytest

import raftfast
from raftfast import Scenario
from raftfast.core import constants as c
from raftfast.runs.long_run.outlasting import Outlasting
from raftfast.runs.long_run.player import Player, episodes
from raftfast.runs.long_run.stalls import with_stalls
from raftfast.scenarios import preset
from tests.conftest import HAS_COMPILED

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="needs thousands of stalls")

KEEPING = ["etcd", "etcd-3.4", "tikv", "raft-rs", "cockroachdb", "dragonboat"]
CONDITIONS = [
    {},
    {"latency": "1..40", "writes_per_s": 50},
    {"latency": {"p50": 2, "p99": 8}, "transport": "datagram", "loss": 0.001},
]


def cluster(name, **keys):
    scenario = with_stalls(Scenario.of(name, **keys), (1, 100))
    player = Player(scenario)
    return player, Outlasting.of(scenario, player.config)


def stalls(kind, lengths_ns, count=900):
    """Every third episode is a crash, so that the leaders and their timeouts vary."""
    kinds = np.where(np.arange(count) % 3, kind, c.FAULT_CRASH)
    return episodes(kinds, np.arange(count) * 10**12, lengths_ns)


def played_stalls(player, planned):
    rows, played = player.play(1, 0, planned)
    assert played == len(planned)
    return rows[rows[:, c.EPISODE_KIND] != c.FAULT_CRASH]


@pytest.mark.parametrize("keys", CONDITIONS)
@pytest.mark.parametrize("name", preset.names())
def test_no_stall_up_to_the_bound_causes_a_campaign(name, keys):
    player, outlasting = cluster(name, **keys)
    if not outlasting.harmless_ms:
        assert name not in KEEPING or keys
        return
    length_ns = round(outlasting.harmless_ms * 1e6)
    for kind in [c.FAULT_PAUSE] + [c.SLOW_WRITE] * ("writes_per_s" in keys):
        rows = played_stalls(player, stalls(kind, length_ns))
        assert not rows[:, [c.EPISODE_CAMPAIGNS, c.EPISODE_CHANGES]].any()
        is_outage = kind == c.FAULT_PAUSE or length_ns > c.HANG_NS
        assert rows[:, c.EPISODE_OUTAGE] == pytest.approx(is_outage * length_ns, rel=0.01)


@pytest.mark.parametrize("name", [*KEEPING, "paper"])
def test_a_stall_just_beyond_the_bound_is_a_counterexample(name):
    player, outlasting = cluster(name, nodes=3)
    length_ns = outlasting.harmless_ms * 1e6 + player.config.heartbeat_ns / 2
    assert played_stalls(player, stalls(c.FAULT_PAUSE, length_ns))[:, c.EPISODE_CAMPAIGNS].any()


@pytest.mark.parametrize("name", KEEPING)
@pytest.mark.parametrize(("heartbeats", "is_equal"), [(0, True), (1.5, False)])
def test_kept_timeouts_outlast_only_stalls_that_no_follower_notices(name, heartbeats, is_equal):
    """Each stall is planned twice, and the second copy is always simulated."""
    player, outlasting = cluster(name, nodes=3)
    rng = np.random.default_rng(1)
    lengths_ns = rng.uniform(outlasting.harmless_ms * 1e6, player.timeout_ns, 2000).repeat(3)
    planned = stalls(c.FAULT_PAUSE, lengths_ns, count=6000)
    extra_ns = outlasting.extra_ns - round(heartbeats * player.config.heartbeat_ns)
    outlasting._replace(extra_ns=extra_ns).mark(planned)
    planned[2::3, c.EPISODE_OUTLASTING] = 0
    rows = played_stalls(player, planned)
    is_left_out = rows[::2, c.EPISODE_DURATION] == 0
    assert is_left_out.mean() > 0.1
    assert (rows[::2, c.EPISODE_OUTAGE] == rows[::2, c.EPISODE_LENGTH])[is_left_out].all()
    assert (not rows[1::2, c.EPISODE_CAMPAIGNS][is_left_out].any()) == is_equal


@pytest.mark.parametrize(
    "keys",
    [
        {"clients.lease": "kubernetes"},
        {"process_ms": 1},
        {"drift_ppm": 100},
        {"loss": 0.01},
        {"latency": {"pareto": [1, 1.5]}},
        {"strategy": "adaptive"},
    ],
)
def test_nothing_is_outlasted_if_more_than_the_timeouts_decides(keys):
    assert cluster("etcd", **keys)[1] == Outlasting()


@pytest.mark.parametrize(
    "keys",
    [
        {"stalls": (1, (100, 1500))},
        {"stalls": (200, (100, 1600)), "strategy": "rotating-followers"},
        {"stalls": (0, 0), "latency": {"p50": 5, "p99": 150, "max": 2500}},
    ],
)
def test_threads_change_no_figure(keys, rough_rates):
    one, several = (raftfast.run("etcd", trials=1, jobs=jobs, **keys) for jobs in (1, 5))
    assert one.expectation == several.expectation
