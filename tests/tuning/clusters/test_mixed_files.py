"""A log tells the same, whatever else is in its file and however its text was escaped."""

from dataclasses import replace

import pytest

from raftfast.readers.reading import collecting, readings
from raftfast.tuning.clusters.cluster_files import read_cluster
from tests.readers.test_reading_reports import pings

PAGE = b"""# HELP etcd_server_id Server or member ID.
etcd_server_id{server_id="a1"} 1
go_goroutines 12
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 3
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 4
"""
LINE = (
    '{{"level":"warn","ts":"2026-03-{:02}T02:{:02}:00.100+01:00","caller":"etcdserver/raft.go:1",'
)
LATE = '"msg":"leader failed to send out heartbeat on time","exceeded-duration":"{}"}}\n'
LOG = "".join(
    [
        LINE.format(1, 0) + '"msg":"a1 switched to configuration voters=(161 178 195)"}\n',
        LINE.format(1, 1) + '"msg":"a1 became leader at term 2"}\n',
        *(
            LINE.format(10, 5 * i) + LATE.format(duration)
            for i, duration in enumerate(["532.1µs", "1.2s", "1m1.5s", "7µs", "8µs", "9µs"])
        ),
    ]
).encode()


def data_of(folder, *contents):
    folder.mkdir()
    for i, content in enumerate(contents):
        (folder / f"{i}.txt").write_bytes(content)
    return replace(read_cluster([folder]), notes=())


@pytest.mark.sampled
@pytest.mark.parametrize(
    "content",
    [
        *(LOG.replace(b"T02", b" 02").replace(b"+01:00", x) for x in (b"+01:00", b" +0100 CET")),
        *(
            LOG.replace("µ".encode(), micro)
            for micro in (
                rb"\u00b5",
                rb"\u00B5",
                rb"\u03bc",
                rb"\xc2\xb5",
                rb"\302\265",
                b"\xb5",
                "μ".encode(),
                "Âµ".encode(),
                b"&#181;",
                b"?",
            )
        ),
        bytes(70_000) + LOG,
        bytes(5_000_000) + LOG + bytes(100),
        LOG.replace(b"\n", b"\n\0", 1),
        LOG.replace(b"\n", bytes(512), 3),
    ],
    ids=len,
)
def test_a_log_is_recognised_in_every_form(tmp_path, content):
    expected = data_of(tmp_path / "plain", LOG)
    assert len(expected.stalls) == 6
    assert data_of(tmp_path / "other", content) == expected


@pytest.mark.slow
@pytest.mark.parametrize("order", ["012", "102", "201", "21", "01"])
def test_a_log_metrics_and_pings_are_read_from_one_file(tmp_path, order):
    hosts = [(2, 0.4), (3, 240), (4, 0.5)]
    parts = [[PAGE], [LOG * 80], [pings(host).encode() for host in hosts]]
    files = [content for i in order for content in parts[int(i)]]
    with collecting():
        joined = data_of(tmp_path / "one", b"".join(files))
        (reading,) = readings()
    assert joined == data_of(tmp_path / "several", *files)
    assert reading.used["log line"] == 640
    assert (joined.rtt_ms[0][1] == 240) == ("2" in order) == (reading.used.get("host") == 3)
    assert (joined.fsyncs is not None) == ("0" in order)


def test_every_file_of_a_folder_is_reported(tmp_path):
    with collecting():
        data_of(tmp_path / "a", LOG, b"hello\n", b"etcd\0\1\0" * 99 + LOG)
        lines = [str(reading).removeprefix(f"{tmp_path}/") for reading in readings()]
    assert lines == [
        "a/0.txt: read 8 log lines; 7 lines about stalls or elections",
        "a: read 1 file; left out 2 other files (1.txt, 2.txt)",
    ]


def test_a_removed_member_is_not_counted(tmp_path):
    def page(member, started_s, *peers):
        trips = 'etcd_network_peer_round_trip_time_seconds_bucket{{To="{}",le="+Inf"}} 2\n'
        more = f"process_start_time_seconds {started_s}\n" + "".join(map(trips.format, peers))
        return PAGE.replace(b"a1", member.encode()) + more.encode()

    old = [page("a", 1e9, "b", "c", "d"), page("b", 1e9, "a", "c", "d")]
    for name, peers, members in (("removed", "ab", "abd"), ("down", "abc", "abcd")):
        data = data_of(tmp_path / name, *old, page("d", 1e9 + 20, *peers))
        assert "".join(member.id for member in data.members) == members
