"""What `raftfast sweep` takes: a scenario file to vary, or a results file to resume."""

import csv
import json
from pathlib import Path

import pytest

from raftfast import InputError
from raftfast.scenarios.schema import KEYS
from raftfast.sweeps.specs.axes import parse_list
from tests.support.command import raftfast
from tests.support.sweeps import TOML, contents

CLUSTER = """
preset = "etcd-3.5"
name = "ours"
trials = 200
[network]
latency_ms = { samples = "one_way.csv" }
[stop]
on = "followed"
"""
QUICK = ("-j", "1", "--executor", "threads", "-q")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder with cluster.toml, a scenario, and sweep.toml, a spec."""
    (tmp_path / "cluster.toml").write_text(CLUSTER, "utf-8")
    (tmp_path / "one_way.csv").write_text("1.5\n2.5\n30\n", "utf-8")
    (tmp_path / "sweep.toml").write_text(TOML, "utf-8")
    return tmp_path


def digests(text: str) -> list[str]:
    return [row["digest"] for row in csv.DictReader(text.splitlines())]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("varied", "options"),
    [
        (["-L", "election-timeout=500,900"], [["-p", f"election-timeout={x}"] for x in (500, 900)]),
        (["-P", "cluster.nodes=3..5:2"], [["-p", f"cluster.nodes={x}"] for x in (3, 5)]),
        # Events lie over the stop rule of the file, as with --scenario.
        (["-L", "under=leader-crash,deaf"], [["--scenario", x] for x in ("leader-crash", "deaf")]),
    ],
)
def test_each_point_is_a_run_of_the_scenario(
    folder: Path, varied: list[str], options: list[list[str]]
) -> None:
    done = raftfast("sweep", "cluster.toml", *varied, *QUICK, "--format", "csv", cwd=folder)
    assert done.returncode == 0, done.stderr
    runs = [raftfast("run", "cluster.toml", *x, "--format", "json", cwd=folder) for x in options]
    assert digests(done.stdout) == [json.loads(run.stdout)["digest"] for run in runs]


def test_the_preset_option_applies_to_a_scenario_without_a_preset(folder: Path) -> None:
    (folder / "disks.toml").write_text("trials = 100\n[node]\npersist_ms = 4\n", "utf-8")
    common = ("disks.toml", "--preset", "consul")
    swept = raftfast(
        "sweep", *common, "-L", "cluster.nodes=3,5", *QUICK, "--format", "csv", cwd=folder
    )
    run = raftfast("run", *common, "--format", "json", cwd=folder)
    assert digests(swept.stdout)[1] == json.loads(run.stdout)["digest"]


@pytest.mark.slow
def test_only_a_sweep_from_a_file_is_saved_by_default(folder: Path) -> None:
    varied = ("-L", "cluster.nodes=3,5", *QUICK)
    assert raftfast("sweep", "cluster.toml", *varied, cwd=folder).stdout.startswith("2 of 2")
    assert not (folder / "cluster.db").exists()
    raftfast("sweep", "cluster.toml", *varied, "-o", "ours.db", cwd=folder)
    assert "ours" in raftfast("status", "ours.db", cwd=folder).stdout
    raftfast("sweep", "sweep.toml", "-n", "5", *QUICK, cwd=folder)
    assert (folder / "sweep.db").exists()


@pytest.mark.slow
def test_rejected_combinations_of_options_are_left_out(folder: Path) -> None:
    varied = ("-L", "election-timeout=500,900", "-L", "heartbeat-interval=100,150")
    for _ in range(2):  # The second time, nothing is left to do.
        done = raftfast("sweep", "cluster.toml", *varied, "-o", "some.db", *QUICK, cwd=folder)
        assert done.stdout.startswith("some.db: 3 of 3 points; ")
        assert done.stderr == (
            "raftfast: skipped 1 point, because election-timeout must be at least 5 times "
            "heartbeat-interval\n"
        )


@pytest.mark.slow
def test_a_results_file_is_resumed_without_its_spec(folder: Path) -> None:
    """Its content says what it is, and it has all that the sweep needs."""
    varied = ("-L", "cluster.nodes=3,5,7", "-L", "network.loss=0,0.1", *QUICK, "--samples")
    raftfast("sweep", "cluster.toml", *varied, "-o", "whole.db", cwd=folder)
    raftfast("sweep", "cluster.toml", *varied, "-o", "begun", "--shard", "1/2", cwd=folder)
    assert len(contents(folder / "begun")) == 3
    shown = raftfast("top", "begun", cwd=folder).stdout
    assert shown.endswith("3 points are left, 0 failed\nTo run them:\n  raftfast sweep begun\n")
    for name in ("cluster.toml", "one_way.csv"):
        (folder / name).unlink()
    done = raftfast("sweep", "begun", *QUICK, cwd=folder)
    assert done.stdout.startswith("begun: 6 of 6 points; "), done.stderr
    assert contents(folder / "begun") == contents(folder / "whole.db")
    # The samples of all points are kept, as at the start.
    samples = raftfast("export", "begun", "--point", "5", "--samples", "5.csv", cwd=folder)
    assert samples.returncode == 0, samples.stderr
    more = raftfast("sweep", "begun", "-n", "300", *QUICK, cwd=folder)
    assert more.stdout.startswith("begun: 6 of 6 points; 1,800 trials")
    copy = raftfast("sweep", "begun", "-n", "200", "-o", "copy.db", *QUICK, cwd=folder)
    assert copy.returncode == 0, copy.stderr
    assert contents(folder / "copy.db") == contents(folder / "whole.db")


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["cluster.toml"], "cluster.toml: is a scenario, in which nothing varies; use -P or -L"),
        (["sweep.toml", "--preset", "consul"], "--preset: cannot be combined with a sweep file; "),
        (["done.db", "-p", "network.loss=0"], "done.db: holds the results of a sweep, whose keys "),
        (["done.db", "-s", "9"], "done.db: holds a different sweep (seed: 5 in done.db, 9 now)"),
        (["other.db"], "other.db: is an SQLite file, but not a raftfast results file"),
    ],
)
def test_invalid_sweep_commands_are_rejected_with_the_reason(
    folder: Path, arguments: list[str], message: str
) -> None:
    if "done.db" in arguments:
        raftfast("sweep", "sweep.toml", "-n", "1", "-o", "done.db", *QUICK, cwd=folder)
    if "other.db" in arguments:
        import sqlite3

        with sqlite3.connect(folder / "other.db") as other:
            other.execute("CREATE TABLE point (x)")
    done = raftfast("sweep", *arguments, *QUICK, cwd=folder)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith(f"raftfast: {message}")
    assert done.stderr.count("\n") == 1


RANGE_KEYS = [key for key, shape in KEYS.items() if shape.is_range]


@pytest.mark.parametrize("key", RANGE_KEYS)
def test_a_list_may_hold_one_range(key):
    (alone,) = parse_list(f"{key}=400..800").columns
    (longer,) = parse_list(f"{key}=400..800,500..1000").columns
    assert list(alone) == list(longer[:1])


@pytest.mark.parametrize(
    "text", ["nodes=3..5", "election.low=150..200", "latency=1..5", "first_ms=1..5:2"]
)
def test_a_range_of_points_in_a_list_is_refused(text):
    with pytest.raises(InputError, match=f"write -P {text}"):
        parse_list(text)
