"""The statements of the manual's first pages that their code blocks do not cover."""

from pathlib import Path

import pytest

import raftfast
from tests.support.command import ROOT
from tests.support.documents import BLOCK

GUIDE = (ROOT / "docs/guides/your-cluster.md").read_text(encoding="utf-8")
PING = "64 bytes from 10.0.0.2: icmp_seq={} ttl=64 time=0.412 ms\n"
FIO = """\
fio-3.33
wal: (groupid=0, jobs=1): err= 0: pid=10073: Sun Jan  3 15:23:24 2027
  fsync/fdatasync/sync_file_range:
    sync (usec): min=72, max=19449, avg=169.01, stdev=622.42
    sync percentiles (usec):
     |  1.00th=[   75],  5.00th=[   77], 10.00th=[   83], 20.00th=[   96],
     | 30.00th=[  100], 40.00th=[  128], 50.00th=[  139], 60.00th=[  145],
     | 70.00th=[  165], 80.00th=[  172], 90.00th=[  180], 95.00th=[  188],
     | 99.00th=[  251], 99.50th=[ 1483], 99.90th=[14484], 99.95th=[15664],
     | 99.99th=[18220]
     issued rwts: total=0,10029,0,0 short=10029,0,0,0 dropped=0,0,0,0
"""


@pytest.mark.parametrize(
    ("table", "replaced_keys", "alternative"),
    [
        (
            "[network]",
            ("matrix_rtt_ms", "places", "overhead_ms"),
            'latency_ms = { ping = "ping.txt" }',
        ),
        ("[node]", ("persist_ms",), 'persist_ms = { samples = "fio.txt" }'),
    ],
    ids=["ping", "fio"],
)
def test_the_described_cluster_accepts_the_output_of_a_tool(
    table, replaced_keys, alternative, tmp_path, monkeypatch
):
    assert f"`{alternative}`" in GUIDE
    monkeypatch.chdir(tmp_path)
    files = {name: body for name, _, body in BLOCK.findall(GUIDE) if name}
    files["ping.txt"] = "".join(PING.format(number) for number in range(1, 101))
    files["fio.txt"] = FIO
    lines = files["cluster.toml"].splitlines()
    kept = "\n".join(line for line in lines if not line.startswith(replaced_keys))
    files["faster.toml"] = kept.replace(table, f"{table}\n{alternative}")
    for name, body in files.items():
        Path(name).write_text(body, encoding="utf-8")

    described = raftfast.run("cluster.toml", trials=100)
    faster = raftfast.run("faster.toml", trials=100)
    assert faster["p50"] < described["p50"]


def test_the_median_election_can_be_faster_than_the_shortest_timeout():
    concepts = (ROOT / "docs/guides/concepts.md").read_text(encoding="utf-8")
    assert "takes about 260 ms" in concepts
    result = raftfast.run("etcd", trials=2000, election="300..600")
    assert result["p50"] == pytest.approx(260, abs=10)
