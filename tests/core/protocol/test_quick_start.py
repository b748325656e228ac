"""A new etcd cluster skips all but two ticks of its first timeout."""

import pytest

import raftfast
from raftfast import Scenario

COLD = Scenario.of("etcd", nodes=3, kind="cold-start")
OTHER_QUIRKS = [quirk for quirk in COLD.protocol.quirks if quirk != "quick-start"]


def first_timeouts_ms(scenario):
    return raftfast.run(scenario, trials=200).samples["detect_ms"]


@pytest.mark.parametrize(
    ("timeout_ms", "heartbeat_ms"), [(1000, 100), (500, 100), (5000, 100), (5000, 1000)]
)
def test_the_skipped_time_follows_the_settings(timeout_ms, heartbeat_ms):
    quick = COLD.replace(**{"election-timeout": timeout_ms, "heartbeat-interval": heartbeat_ms})
    plain = quick.replace(quirks=OTHER_QUIRKS)
    skipped_ms = first_timeouts_ms(plain) - first_timeouts_ms(quick)
    assert skipped_ms == pytest.approx(timeout_ms - 2 * heartbeat_ms)


def test_a_cluster_starts_as_fast_as_a_real_one():
    real_median_ms = 334  # Twelve starts of etcd 3.5.1 on loopback.
    result = raftfast.run(COLD, trials=500, latency_ms=0.1)
    assert result["election_ms.p50"] == pytest.approx(real_median_ms, rel=0.15)


RESTARTS = [{"do": "crash", "who": [0, 1, 2], "at_ms": 3000, "for_ms": 100}]


@pytest.mark.parametrize(
    "keys",
    [
        {"down": [2]},
        {"nodes": 2},
        {"kind": "leader-crash"},
        {"kind": "steady", "duration_ms": 10_000, "event": RESTARTS},
    ],
)
def test_other_starts_keep_their_whole_timeout(keys):
    quick = COLD.replace(**keys)
    plain = quick.replace(quirks=OTHER_QUIRKS)
    assert raftfast.run(quick, trials=20).digest == raftfast.run(plain, trials=20).digest


def test_a_restart_after_a_quick_start_keeps_its_whole_timeout():
    keys = {"event": RESTARTS, "stop.on": "duration", "duration_ms": 10_000}
    outages_ms = raftfast.run(COLD.replace(**keys), trials=50).samples["longest_outage_ms"]
    assert outages_ms.min() > 1000
