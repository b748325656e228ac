"""The cluster of docs/guides/your-cluster.md works with every command of the manual."""

import json
import shlex
from pathlib import Path

import pytest

import raftfast
from raftfast import InputError, Scenario
from tests.conftest import HAS_COMPILED
from tests.support.command import ROOT, raftfast as run_command
from tests.support.documents import BLOCK

GUIDE = (ROOT / "docs/guides/your-cluster.md").read_text(encoding="utf-8")
ETCD = 'preset = "etcd-3.5"\n\n[settings]\nelection-timeout = 2000\nheartbeat-interval = 200\n'


@pytest.fixture(autouse=True)
def guide_files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, _, body in BLOCK.findall(GUIDE):
        if name:
            Path(name).write_text(body, encoding="utf-8")


def edit(name, old, new):
    text = Path(name).read_text(encoding="utf-8")
    assert old in text
    Path(name).write_text(text.replace(old, new), encoding="utf-8")


def printed(line):
    done = run_command(*shlex.split(line), cwd=Path.cwd())
    assert done.returncode == 0, (line, done.stdout, done.stderr)
    return " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates many running clusters")
@pytest.mark.parametrize(
    ("system", "timeouts", "size"),
    [(ETCD, "election-timeout=2000,3000", 13), ('preset = "consul"\n', "raft_multiplier=3,5", 14)],
    ids=["etcd", "consul"],
)
def test_the_cluster_goes_through_every_command(system, timeouts, size):
    edit("cluster.toml", ETCD, system)
    two = "--strategy uniform --strategy slots"
    sizes = "-L nodes=3,5,7,9 --x nodes --plot nodes.svg"
    expected = {
        "run cluster.toml --stalls own": "needless elections",
        f"compare cluster.toml {two} --stalls own -n 500": "slots",
        "compare --measured failovers.csv cluster.toml": "12 measured",
        f"sweep cluster.toml -L {timeouts} --stalls own --refine -n 300 -o c.db": "Use ",
        "top c.db": "Use ",
        "trace cluster.toml --trial 0": "leader",
        f"rank cluster.toml {two} --stalls own --fixed-parameters -n 300": "slots",
        "tune cluster.toml": " ms",
        f"sweep cluster.toml --scenario leader-crash {sizes} -n 100": "nodes",
        "sweep cluster.toml -L persist_ms.p99=9,40,120 -n 100": "3 of 3 points",
        "run cluster.toml -p nodes=7 --scenario site-loss -n 50": "7 servers",
        "init --check cluster.toml": "",
        "check raftfast.toml -n 200 --save first.json": "",
        "check raftfast.toml -n 200 --against first.json --save second.json": f"{size} scenarios",
        "history first.json second.json": "2 ",
    }
    for line, words in expected.items():
        assert words in printed(line), line


@pytest.mark.slow
@pytest.mark.skipif(not HAS_COMPILED, reason="simulates a running cluster")
def test_the_cluster_is_well_below_one_needless_election_a_month():
    found = json.loads(
        run_command("run", "cluster.toml", "--stalls=own", "--json", cwd=Path.cwd()).stdout
    )
    assert 0.05 < found["expectation"]["needless_per_month"] < 0.5


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({"persist_ms.p99": 40}, {"p50": 2, "p99": 40, "max": 250}),
        ({"persist_ms.max": 400}, {"p50": 2, "p99": 9, "max": 400}),
        ({"persist_ms.p99.9": 30}, {"p50": 2, "p99": 9, "p99.9": 30, "max": 250}),
        ({"persist_ms.p50": 1, "persist_ms.p99": 3}, {"p50": 1, "p99": 3}),
    ],
)
def test_one_percentile_replaces_only_its_own_value(keys, expected):
    cluster = Scenario.load("cluster.toml")
    assert cluster.replace(**keys).node == cluster.replace(persist_ms=expected).node


def test_one_percentile_of_an_event_can_be_changed():
    edit("cluster.toml", 'samples = "pauses.csv"', "p50 = 100, p99 = 900")
    cluster = Scenario.load("cluster.toml")
    whole = cluster.replace(**{"scenario.event[0].for_ms": {"p50": 100, "p99": 2000}})
    assert cluster.replace(**{"scenario.event[0].for_ms.p99": 2000}).scenario == whole.scenario


def test_too_many_places_are_refused_with_a_list_that_works():
    cluster = Scenario.load("cluster.toml").replace(places=["eu", "eu", "us", "us", "asia"])
    with pytest.raises(InputError, match=r'places = \["eu", "us", "asia"\] is repeated'):
        cluster.replace(nodes=3)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("file", "old", "new", "words"),
    [
        ("cluster.toml", '"6 days"', '"1 day"', "every_ms 6 days -> "),
        ("cluster.toml", "p99 = 9", "p99 = 12", "node.persist_ms.p99 9 -> 12"),
        ("pauses.csv", "400", "410", "scenario.event[0].for_ms.samples a file with contents"),
    ],
)
def test_a_check_names_the_field_that_changed(file, old, new, words):
    printed("check cluster.toml -n 50 --save baseline.json")
    edit(file, old, new)
    text = printed("check cluster.toml -n 50 --against baseline.json --allow-changed")
    assert words in text
    assert ("a file" in text) == (file == "pauses.csv")


def test_a_remote_replica_of_tikv_gets_the_keys_that_describe_it():
    server = {"timeouts.server": [{"id": 4, "election_ms": "50s..60s"}]}
    remote = Scenario.preset("tikv").replace(leader=0, down=[1], **server)
    assert "-p pre_vote=log -p sticky=10000" in " ".join(str(raftfast.run(remote, 50)).split())
    described = raftfast.run(remote.replace(pre_vote="log", sticky=10_000), 200)
    assert described["p50"] < 13_000
    assert "withholds" not in str(described)
    with pytest.raises(InputError) as caught:
        remote.replace(**{"raft-min-election-timeout-ticks": 50})
    assert "did you mean" not in str(caught.value)


def test_a_check_reads_a_file_of_latencies_only_as_latencies():
    Path("link.csv").write_text("latency_ms,pause_ms\n2,\n3,\n4,\n", encoding="utf-8")
    assert raftfast.check("etcd", trials=20, latency={"samples": "link.csv"}, save="b.json").passed
