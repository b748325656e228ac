"""What `tune` reads and says about a cluster across regions."""

import math

import pytest

import raftfast
from raftfast.tuning.clusters.metrics.etcd_metrics import Cumulative, Page

LIMITS_S = [0.0001 * 2**power for power in range(16)] + [math.inf]


def probes(times_ms):
    counts = {limit: sum(ms / 1000 <= limit for ms in times_ms) for limit in LIMITS_S}
    return Cumulative(counts, sum(times_ms) / 1000)


@pytest.mark.parametrize("round_trip_ms", [0.9, 86, 132, 192])
@pytest.mark.parametrize("trips", [(1, 2), (1, 1)])
def test_a_probe_that_opens_a_connection_does_not_lengthen_the_link(round_trip_ms, trips):
    found = probes([round_trip_ms * factor for factor in trips] * 50)
    assert found.round_trip_ms([]) == pytest.approx(round_trip_ms)


@pytest.mark.slow
@pytest.mark.parametrize("interval_ms", [100, 500, 1000])
def test_a_bound_from_the_heartbeat_interval_is_named(interval_ms):
    cluster = raftfast.Scenario.of("etcd", heartbeat_interval=interval_ms, election_timeout=5000)
    advice = raftfast.tune(cluster, stalls_per_day=0.01, stall_ms=50)
    assert advice.limited_by == "heartbeat-interval"
    assert (
        "heartbeat-interval" in " ".join(str(advice).split()).partition("The search tried")[2][:150]
    )


@pytest.mark.parametrize(
    ("times_ms", "pings_ms", "expected_ms"),
    [
        pytest.param([192, 384], [1, 132, 160], 192, id="nearer members"),
        pytest.param([200, 600], [200], 200, id="TLS"),
        pytest.param([192, 384] * 50 + [3000], [132, 192], 192, id="stalls"),
        pytest.param([192, 384] * 50 + [3000], [132], 204.8, id="stalls and a nearer member"),
    ],
)
def test_only_a_ping_of_the_same_link_replaces_the_probes(times_ms, pings_ms, expected_ms):
    assert probes(times_ms * 10).round_trip_ms(pings_ms) == pytest.approx(expected_ms)


@pytest.mark.slow
def test_a_link_without_a_metric_is_assumed_to_be_as_slow_as_the_slowest_known_link(tmp_path):
    name = "etcd_network_peer_round_trip_time_seconds"
    lines = ['etcd_server_version{server_version="3.5.12"} 1', 'etcd_server_id{server_id="a1"} 1']
    lines += ["etcd_server_has_leader 1", "etcd_server_leader_changes_seen_total 1"]
    for peer, round_trip_ms in [("b2", 1), ("c3", 180)]:
        found = probes([round_trip_ms, 2 * round_trip_ms] * 50)
        for limit_s, count in found.counts.items():
            limit = "+Inf" if limit_s == math.inf else limit_s
            lines.append(f'{name}_bucket{{To="{peer}",le="{limit}"}} {count}')
        lines += [f'{name}_sum{{To="{peer}"}} {found.sum_s}', f'{name}_count{{To="{peer}"}} 100']
    (tmp_path / "metrics.txt").write_text("\n".join([*lines, ""]), encoding="utf-8")
    text = " ".join(str(raftfast.tune(tmp_path / "metrics.txt")).split())
    assert "A round trip takes 180 ms, so use 1800 ms" in text
    assert "the longest known round trips are assumed" in text


def test_the_single_probe_of_an_old_version_may_lie_at_the_limit_of_a_bucket():
    page = Page(version="3.2.9", round_trips={"peer": probes([202, 206] * 50)})
    assert page.round_trip_ms("peer", []) == pytest.approx(204, abs=1)
