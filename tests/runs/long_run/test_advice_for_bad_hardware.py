"""Commands advise rightly for lossy networks and for slow disks."""

import json
import shlex
from pathlib import Path

import pytest

from tests.support.command import raftfast

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]


def run(line):
    return raftfast(*shlex.split(line), cwd=".")


def write_cluster(preset, *lines):
    Path("cluster.toml").write_text("\n".join([f'preset = "{preset}"', "nodes = 3", *lines]))


@pytest.mark.parametrize(
    ("loss", "verdict"),
    [
        (0.02, "Use election-timeout = 500"),
        (0.05, "Use election-timeout = 1500"),
        (0.1, "No configuration qualifies"),
    ],
)
@pytest.mark.usefixtures("without_safeguards")
def test_more_loss_needs_a_longer_timeout(loss, verdict):
    values = "election-timeout=500,700,1000,1500,2000,3000"
    assert verdict in run(f"sweep etcd --servers 3 -p loss={loss} -L {values} -n 500").stdout


def test_the_first_elections_of_new_clusters_reject_no_timeout():
    disk = 'persist_ms = { p50 = 8, p99 = 25, "p99.9" = 120, max = 1800 }'
    write_cluster("etcd-3.5", disk, "writes_per_s = 100")
    done = run("sweep cluster.toml -L election-timeout=1400,1600,1800,2000 --stalls 0/day -n 300")
    assert "Use election-timeout = 1600" in done.stdout


def test_a_busy_disk_has_elections_in_proportion_to_its_syncs():
    parts = "[0.999999, { uniform = [8, 16] }], [0.000001, { uniform = [2500, 4000] }]"
    write_cluster("etcd-3.5", f"persist_ms.mixture = [{parts}]", "writes_per_s = 1000")
    report = json.loads(run("run cluster.toml --stalls 0/day -n 10 --json").stdout)
    syncs_per_month = 30.4 * 86_400 / 0.012
    expected = 1e-6 * syncs_per_month
    assert report["expectation"]["needless_per_month"] == pytest.approx(expected, rel=0.05)


def test_a_hanging_disk_favours_a_short_timeout():
    hang = '{ do = "disk-stall", who = "leader", every_ms = "1 h", for_ms = "1000..8000" }'
    write_cluster("etcd-3.5", "persist_ms = 2", "writes_per_s = 10", f"event = [{hang}]")
    assert "--election-timeout=500" in run("tune cluster.toml --goal availability").stdout


def test_pauses_below_the_lease_need_no_longer_multiplier():
    cluster = "nomad --servers 3 -p latency_ms=0.1 --stalls 2/day --stall-ms 100..1400"
    done = run(f"sweep {cluster} -L raft_multiplier=2,3,4 -n 300")
    assert "Use raft_multiplier = 3" in done.stdout


def test_the_ends_of_a_lossy_link_can_depose_each_other():
    write_cluster("mongodb", "link = [{ from = 0, to = 1, loss = 0.3 }]")
    assert run("check cluster.toml --threshold 'needless_per_month <= 1' -n 200").returncode == 3
    # Plain runs have 1,200 elections a month while one of these two servers leads, and else none.
    report = json.loads(run("run cluster.toml --stalls 0/day -n 10 --json").stdout)
    assert 800 / 3 < report["expectation"]["needless_per_month"] < 1200
    done = run("sweep cluster.toml -L election=10000..11500,20000..23000 -n 200")
    assert "Use election_ms = 20000..23000" in done.stdout
