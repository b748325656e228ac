"""A sweep gives up no safety whose benefit it has not simulated."""

import pytest

import raftfast
from raftfast import Scenario
from tests.support.command import raftfast as command

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]

TIMEOUTS = {"election-timeout": [500, 700, 1000, 2000]}
PAUSES = {"do": "pause", "who": "leader", "every_ms": "1 day", "for_ms": 100}


def advice(scenario, vary, **options):
    with raftfast.sweep(scenario, vary=vary, trials=1000, **options) as points:
        recommendation = points.recommend()
        return recommendation.setting, " ".join(str(recommendation).split())


def test_without_stalls_the_current_timeout_is_the_shortest():
    setting, text = advice("etcd", TIMEOUTS)
    assert setting == {"election-timeout": 1000}
    assert "Shorter timeouts are not recommended, because your leaders' stalls are unknown." in text
    assert "below the current margin; tolerates 350 ms" in text
    assert "Try" not in text


def test_two_swept_timers_set_the_margin_together():
    _, text = advice(None, {"election_ms.low": [100, 200], "election_ms.ratio": [1.5, 2]})
    assert (
        "Timeouts below the default election_ms.low = 150 and election_ms.ratio = 2 are not" in text
    )


@pytest.mark.parametrize(
    ("keys", "timeout_ms"),
    [
        ({"stalls": (0, 0)}, 500),
        ({"event": [PAUSES]}, 500),
        ({"persist_ms": {"p50": 2, "p99": 9, "max": 250}, "writes_per_s": 50}, 1000),
        ({"crashes_per_month": 4}, 1000),
    ],
)
def test_only_knowing_the_stalls_allows_a_shorter_timeout(keys, timeout_ms):
    keys = dict(keys)
    cluster = Scenario.of("etcd", event=keys.pop("event", []))
    assert advice(cluster, TIMEOUTS, **keys)[0] == {"election-timeout": timeout_ms}


def test_nothing_is_recommended_if_every_timeout_is_shorter():
    setting, text = advice("etcd", {"election-timeout": [500, 700]})
    assert not setting
    assert "No configuration qualifies" in text


def test_a_longer_heartbeat_interval_narrows_the_margin():
    setting, _ = advice("paper", {"heartbeat": [25, 75, 120]})
    assert setting == {"timeouts.heartbeat_ms": 75}


@pytest.mark.parametrize("keys", [[], ["-p", "strategy=rotating-followers"]])
def test_refining_stays_at_the_current_timeout_or_above(keys):
    line = ["sweep", "etcd", *keys, "-L", "election-timeout=500,2000", "-n", "500"]
    done = command(*line, "-o", "a.db", "--refine", cwd=".")
    assert "Use election-timeout = 1000" in done.stdout
    with raftfast.SweepResult.open("a.fine.db") as fine:
        assert min(value for value in fine["election-timeout"] if value != 500) == 1000


@pytest.mark.parametrize(
    ("vary", "setting", "reason"),
    [
        ({"pre_vote": ["off", "on"]}, {"protocol.pre_vote": "on"}, "lacks pre-vote"),
        ({"check_quorum": [False, True]}, {"protocol.check_quorum": True}, "lacks check-quorum"),
        ({"strategy": ["slots", "uniform"]}, {"strategy": "uniform"}, "can deadlock"),
    ],
)
def test_an_unsafe_row_is_shown_but_does_not_win(vary, setting, reason):
    found, text = advice("paper", vary)
    assert found == setting
    assert reason in text


def test_a_filter_chooses_among_the_rows_without_a_protection():
    vary = {"pre_vote": ["off", "on"], "election.low": [150, 300]}
    with raftfast.sweep("paper", vary=vary, trials=500) as points:
        assert points.recommend(where="pre_vote=off").setting["timeouts.election_ms.low"] == 150


def test_the_elections_from_spikes_reject_a_configuration():
    keys = {"nodes": 3, "latency": {"p50": 10, "p99": 239.5}, "ordered": False, "seed": 2}
    setting, _ = advice("ratis", {"raft.server.rpc.timeout.min": [150, 600]}, **keys)
    assert setting == {"raft.server.rpc.timeout.min": 600}
