"""A results file needs none of the files that its sweep has read."""

import json
import shlex
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from raftfast import SweepResult
from raftfast.scenarios.schema import DISTRIBUTIONS
from raftfast.sweeps.storage.sql_schema import text_checksum
from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates", "short_runs")

SHORT = '{samples="short.csv"}'
LONG = '{samples="long.csv"}'
FILES = {
    "short.csv": "latency_ms\n2\n1\n3\n",
    "long.csv": "latency_ms\n900\n300\n1500\n",
    "matrix.csv": "0,1,2\n1,0,3\n2,3,0\n",
    "ping.txt": "64 bytes from 127.0.0.1: icmp_seq=1 ttl=64 time=2.5 ms\n",
    "link.toml": f"preset = 'etcd'\nnetwork.link = [{{from=0, to=1, latency_ms={SHORT}}}]",
    "disk.toml": f"preset = 'etcd'\npersist_ms = {SHORT}",
    "pauses.toml": "preset = 'etcd'\n"
    f"scenario.event = [{{do='pause', who='leader', every_ms=8e7, for_ms={LONG}}}]",
}
STALLS = "--stalls 1/day --stall-ms 100..1500"
STALLS_FROM_FILE = f"etcd --stalls 1/day --stall-ms '{LONG}'"
SWEEPS = [
    STALLS_FROM_FILE,
    "pauses.toml --stalls own",
    "disk.toml --scenario slow-disk",
    "pauses.toml --stalls own --scenario rejoin",
    "pauses.toml",
    f"link.toml {STALLS}",
    "link.toml --scenario flaky-link",
    f"etcd --stalls 1/day --stall-ms '{{mixture=[[0.5, {LONG}], [0.5, 10]]}}'",
    f"etcd -p 'latency={{ping=\"ping.txt\"}}' {STALLS}",
    f"etcd -L 'latency=1,{SHORT}'",
    f"etcd -p matrix_ms=matrix.csv {STALLS}",
    "etcd -p matrix_rtt_ms=matrix.csv",
    *(f"etcd -p '{key}={SHORT}'" for key in sorted(DISTRIBUTIONS - {"network.overhead_ms"})),
    f"etcd -p matrix_ms=matrix.csv -p 'overhead_ms={SHORT}'",
]


def run(command, folder="."):
    done = raftfast(*shlex.split(command), cwd=Path(folder))
    assert done.returncode == 0, done.stderr
    return done


def sweep_command(arguments):
    return f"sweep {arguments} -p nodes=3 -L election-timeout=1200,1600 -n 20"


def sweep_and_delete_inputs(arguments):
    Path("inputs").mkdir()
    for name, text in FILES.items():
        Path("inputs", name).write_text(text)
    run(f"{sweep_command(arguments)} -o ../whole.db", "inputs")
    run(f"{sweep_command(arguments)} -o ../half.db --shard 1/2", "inputs")
    report = run("top ../whole.db", "inputs").stdout
    shutil.rmtree("inputs")
    return report


def rows(path):
    with SweepResult.open(path) as result:
        return list(result.rows())


def forget_lengths(path):
    """Store the stalls as releases before 0.16.0 did."""
    with closing(sqlite3.connect(path)) as db, db:
        query = "DELETE FROM meta WHERE key GLOB 'faults*' RETURNING value"
        faults = json.loads(db.execute(query).fetchall()[0][0])
        stalls = {name: faults["pauses"][name] for name in ("per_day", "for_ms")}
        text = json.dumps(stalls | {"crashes": faults["crashes_per_month"]})
        row = ("stalls", text, text_checksum("stalls", text))
        db.execute("REPLACE INTO meta VALUES (?, ?, ?)", row)


@pytest.mark.sampled
@pytest.mark.parametrize("arguments", SWEEPS)
def test_a_sweep_is_finished_and_reported_without_its_inputs(arguments):
    report = sweep_and_delete_inputs(arguments)
    run("sweep half.db")
    assert rows("half.db") == rows("whole.db")
    Path("half.db").replace("whole.db")
    Path("elsewhere").mkdir()
    assert run("top ../whole.db", "elsewhere").stdout == report
    for command in ("sweep whole.db -o other.db --refine", "run whole.db --point 1"):
        assert "no such file" not in run(command).stderr


@pytest.mark.slow
def test_an_older_shard_does_not_remove_the_lengths():
    sweep_and_delete_inputs(STALLS_FROM_FILE)
    forget_lengths(shutil.copy("half.db", "older.db"))
    run("merge half.db older.db")
    run("sweep half.db")
    assert rows("half.db") == rows("whole.db")


def test_a_changed_file_of_lengths_is_another_sweep():
    sweep_and_delete_inputs(STALLS_FROM_FILE)
    Path("long.csv").write_text(FILES["short.csv"])
    done = raftfast(*shlex.split(sweep_command(STALLS_FROM_FILE)), "-o", "half.db", cwd=Path())
    assert done.returncode == 2
    assert "has results for different stalls" in done.stderr
