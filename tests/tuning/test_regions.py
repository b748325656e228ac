"""What `tune` reads and says about a cluster across regions."""

import itertools
import math

import pytest

import raftfast
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.clusters.metrics.etcd_metrics import Cumulative, Page
from raftfast.tuning.findings import findings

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


def write_pages(folder, probes_ms):
    """Write a page for each member, given the probes of each (member, peer)."""
    name = "etcd_network_peer_round_trip_time_seconds"
    pages = {}
    for (member, peer), times_ms in probes_ms.items():
        lines = pages.setdefault(member, [f'etcd_server_id{{server_id="{member}"}} 1'])
        found = probes(times_ms)
        for limit_s, count in found.counts.items():
            limit = "+Inf" if limit_s == math.inf else limit_s
            lines.append(f'{name}_bucket{{To="{peer}",le="{limit}"}} {count}')
        lines.append(f'{name}_sum{{To="{peer}"}} {found.sum_s}')
    for member, lines in pages.items():
        lines.append('etcd_server_version{server_version="3.5.12"} 1')
        lines += ["etcd_server_has_leader 1", "etcd_server_leader_changes_seen_total 1"]
        (folder / f"{member}.txt").write_text("\n".join([*lines, ""]), encoding="utf-8")
    return [folder / f"{member}.txt" for member in pages]


def links_ms(folder, probes_ms):
    data = read_cluster(write_pages(folder, probes_ms))
    return [data.rtt_ms[0][1], data.rtt_ms[0][2], data.rtt_ms[1][2]]


DIRECTIONS = list(itertools.permutations(["a1", "b2", "c3"], 2))


@pytest.mark.parametrize("zeros", [10, 48, 2000])
@pytest.mark.parametrize("round_trip_ms", [2.5, 150])
def test_the_zeros_before_a_late_member_answers_are_no_round_trips(tmp_path, round_trip_ms, zeros):
    answered_ms = [round_trip_ms, 2 * round_trip_ms] * 50
    probes_ms = dict.fromkeys(DIRECTIONS, answered_ms)
    probes_ms["a1", "c3"] = probes_ms["b2", "c3"] = [0] * zeros + answered_ms
    assert links_ms(tmp_path, probes_ms) == pytest.approx([round_trip_ms] * 3)


def test_a_peer_that_has_never_answered_has_no_round_trip(tmp_path):
    probes_ms = {("a1", "b2"): [150, 300] * 50, ("a1", "c3"): [0] * 600}
    assert links_ms(tmp_path, probes_ms) == [pytest.approx(150), None, None]


@pytest.mark.parametrize("stalled_ms", [[], [150] * 6])
@pytest.mark.parametrize("connecting_ms", [0.08, 0.16, 4, 15])
def test_the_lowest_bucket_of_a_fast_link_holds_round_trips(tmp_path, connecting_ms, stalled_ms):
    probes_ms = dict.fromkeys(DIRECTIONS, [0.08, connecting_ms] * 500 + stalled_ms)
    assert all(0.05 <= link_ms <= 0.1 for link_ms in links_ms(tmp_path, probes_ms))


def test_a_slow_link_can_have_zeros_at_both_ends(tmp_path):
    probes_ms = dict.fromkeys(DIRECTIONS, [0] * 48 + [160, 320] * 50)
    assert links_ms(tmp_path, probes_ms) == pytest.approx([160] * 3)


def test_a_few_slow_probes_of_one_end_do_not_turn_stalls_into_round_trips(tmp_path):
    probes_ms = dict.fromkeys(DIRECTIONS, [0.08] * 17_280 + [150] * 6)
    probes_ms["c3", "a1"] = probes_ms["c3", "b2"] = [1.2] * 20
    assert max(links_ms(tmp_path, probes_ms)) <= 0.1


def test_zeros_are_dropped_although_the_median_probe_of_their_end_opens_a_connection(tmp_path):
    probes_ms = dict.fromkeys(DIRECTIONS, [50, 215] * 50)
    probes_ms["a1", "c3"] = probes_ms["b2", "c3"] = [0] * 48 + [50, 215] * 50 + [215]
    assert links_ms(tmp_path, probes_ms) == pytest.approx([50] * 3, rel=0.1)


def cluster_with(tmp_path, round_trips_ms, trips, pings_ms=(), members=("a1", "b2")):
    """Read the pages of members whose connecting probes take this number of round trips."""
    name = "etcd_network_peer_round_trip_time_seconds"
    near_ms, far_ms = round_trips_ms
    peers = {"a1": {"b2": near_ms, "c3": far_ms}, "b2": {"a1": near_ms, "c3": far_ms}}
    for member in members:
        lines = ['etcd_server_version{server_version="3.5.12"} 1']
        lines += [f'etcd_server_id{{server_id="{member}"}} 1']
        lines += ["etcd_server_has_leader 1", "etcd_server_leader_changes_seen_total 1"]
        for peer, round_trip_ms in peers[member].items():
            found = probes([round_trip_ms, trips * round_trip_ms] * 50)
            for limit_s, count in found.counts.items():
                limit = "+Inf" if limit_s == math.inf else limit_s
                lines.append(f'{name}_bucket{{To="{peer}",le="{limit}"}} {count}')
            lines.append(f'{name}_sum{{To="{peer}"}} {found.sum_s}')
            lines.append(f'{name}_count{{To="{peer}"}} 100')
        (tmp_path / f"{member}.txt").write_text("\n".join([*lines, ""]), encoding="utf-8")
    for number, ping_ms in enumerate(pings_ms):
        reply = f"64 bytes from 10.0.0.{number}: icmp_seq=1 ttl=64 time={ping_ms} ms\n"
        (tmp_path / f"ping{number}.txt").write_text(reply * 5, encoding="utf-8")
    return read_cluster(sorted(tmp_path.iterdir()))


@pytest.mark.sampled
@pytest.mark.parametrize("trips", [2, 3, 4])
@pytest.mark.parametrize("factor", [1, 4 / 3, 5 / 3])
@pytest.mark.parametrize("near_ms", range(26, 206, 9))
def test_one_ping_gives_the_round_trips_with_and_without_tls(tmp_path, near_ms, factor, trips):
    links_ms = [near_ms, near_ms * factor]
    data = cluster_with(tmp_path, links_ms, trips, pings_ms=[near_ms])
    assert sorted(data.rtt_ms[0]) == pytest.approx([0, *links_ms], rel=0.01)
    assert "slow link" not in [finding.kind for finding in findings(data, None)]
    assert not any("TLS" in note for note in data.notes)


@pytest.mark.sampled
@pytest.mark.parametrize("trips", [2, 3, 4])
@pytest.mark.parametrize("round_trip_ms", range(26, 206, 9))
def test_without_a_ping_the_round_trips_are_upper_bounds(tmp_path, round_trip_ms, trips):
    data = cluster_with(tmp_path, [round_trip_ms] * 2, trips)
    assert "slow link" not in [finding.kind for finding in findings(data, None)]
    if trips == 2:
        assert data.rtt_ms[0][1] == pytest.approx(round_trip_ms)
    else:
        assert data.rtt_ms[0][1] >= round_trip_ms
        assert any("round trips are upper bounds" in note for note in data.notes)


def test_the_ping_of_a_link_without_a_metric_is_no_sign_of_tls(tmp_path):
    data = cluster_with(tmp_path, [88, 88], trips=2, pings_ms=[53], members=["a1"])
    assert sorted(data.rtt_ms[0]) == pytest.approx([0, 88, 88], rel=0.01)
