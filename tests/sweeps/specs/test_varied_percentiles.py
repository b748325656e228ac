"""A sweep can vary one percentile of a distribution, wherever that distribution came from."""

import csv
from pathlib import Path

import pytest

import raftfast
from tests.support.command import raftfast as run_command

pytestmark = pytest.mark.usefixtures("in_tmp_path")

TIMES = "{p50=3,p99=20,max=300}"
PAUSE = 'scenario.event=[{do="pause",who="leader",at_ms=1,for_ms=1}]'


def sweep(*words):
    return run_command("sweep", *words, "-n", "3000", "-q", "--format", "csv", cwd=Path.cwd())


def digests(*words):
    done = sweep(*words)
    assert done.returncode == 0, done.stderr
    return [row["digest"] for row in csv.DictReader(done.stdout.splitlines())]


@pytest.mark.slow
@pytest.mark.parametrize(("part", "values"), [("p99", "20,60"), ("p50", "1,9"), ("max", "21,900")])
@pytest.mark.parametrize("key", ["persist_ms", "latency_ms"])
def test_an_option_gives_the_points_that_a_scenario_file_gives(key, part, values):
    Path("cluster.toml").write_text(f'preset = "etcd"\n{key} = {TIMES}\n', encoding="utf-8")
    varied = "-L", f"{key}.{part}={values}"
    expected = digests("cluster.toml", *varied)
    assert len(set(expected)) == 2
    assert digests("etcd", "-p", f"{key}={TIMES}", *varied, "-o", "a.db") == expected
    assert digests("a.db") == expected


@pytest.mark.slow
def test_an_option_can_change_another_part_than_the_sweep():
    Path("cluster.toml").write_text(f'preset = "etcd"\npersist_ms = {TIMES}\n', encoding="utf-8")
    varied = "-L", "persist_ms.p99=20,60"
    expected = digests("etcd", "-p", "persist_ms={p50=3,p99=20,max=900}", *varied)
    assert digests("cluster.toml", "-p", "persist_ms.max=900", *varied) == expected


def test_a_percentile_of_an_event_can_vary():
    given = "etcd", "-p", "kind=steady", "-p", "duration_ms=9000", "-p", PAUSE
    given += "-p", "event[0].for_ms={p50=900,p99=2000}"
    assert len(set(digests(*given, "-L", "event[0].for_ms.p99=2000,6000"))) == 2


def test_a_keyword_argument_is_not_called_ineffective():
    disk = {"p50": 3, "p99": 20, "max": 300}
    vary = {"persist_ms.p99": [20, 60]}
    with raftfast.sweep("etcd", vary=vary, persist_ms=disk, trials=5) as result:
        slower = result.spec.scenario(1)
    assert slower.node == raftfast.Scenario.of("etcd", persist_ms=disk | {"p99": 60}).node


@pytest.mark.parametrize(
    ("given", "varied"),
    [
        ("persist_ms.p99=5", "persist_ms.p99=20,60"),
        ("persist_ms=5", "persist_ms.p99=20,60"),
    ],
)
def test_a_varied_percentile_needs_another_one(given, varied):
    done = sweep("etcd", "-p", given, "-L", varied)
    assert done.returncode == 2
    assert "must have two or more different percentiles" in done.stderr
