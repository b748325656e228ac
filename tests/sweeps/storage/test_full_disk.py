"""If the disk fills while the log is merged into a results file, the command fails and says so."""

import shutil
import sqlite3
import subprocess
from pathlib import Path

import pytest

import raftfast
from raftfast import RunError, SweepResult
from raftfast.sweeps.storage import database
from tests.support.command import COMMAND, environment, raftfast as command

REMEDY = "keep both files, free some space and run the same command again"
COARSE = "etcd -L election-timeout=1000,2000 --stalls 1/day --stall-ms 200..1500 -n 50"


class FullDisk(sqlite3.Connection):
    """A connection that cannot copy its log into the file `full`, not even when it is closed."""

    full = ""
    unmerged = {}  # noqa: RUF012 - the contents of that file and its log

    def execute(self, statement, *values):
        if "wal_checkpoint" in statement and self.full:
            (_, _, path), *_ = super().execute("PRAGMA database_list")
            if Path(path).name == self.full:
                self.unmerged.update({x: x.read_bytes() for x in (Path(path), Path(f"{path}-wal"))})
                error = sqlite3.OperationalError("database or disk is full")
                error.sqlite_errorcode = sqlite3.SQLITE_FULL
                raise error
        return super().execute(statement, *values)


@pytest.fixture
def disk(monkeypatch, in_tmp_path):
    connect = sqlite3.connect
    monkeypatch.setattr(
        database.sqlite3, "connect", lambda *uri, **more: connect(*uri, factory=FullDisk, **more)
    )
    monkeypatch.setattr(FullDisk, "unmerged", {})
    monkeypatch.setattr(FullDisk, "full", "")
    return FullDisk


def digests_of_a_copy(path):
    shutil.copyfile(path, "copy.db")
    with SweepResult.open("copy.db") as points:
        assert not points.status()["left"]
        return points["digest"].tolist()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("sweep paper -L nodes=3,5 -n 20 -o {}.db", "{}.db"),
        ("merge {}.db part.db", "{}.db"),
        pytest.param(f"sweep {COARSE} --refine -o {{}}.db", "{}.db", marks=pytest.mark.slow),
        pytest.param(f"sweep {COARSE} --refine -o {{}}.db", "{}.fine.db", marks=pytest.mark.slow),
    ],
)
def test_the_same_command_finishes_the_file(disk, rough_rates, line, name):
    raftfast.sweep("paper", "part.db", vary={"nodes": [3, 5]}, trials=20).close()
    assert command(*line.format("whole").split(), cwd=Path.cwd()).returncode == 0
    disk.full = path = name.format("a")
    failed = command(*line.format("a").split(), cwd=Path.cwd())
    problem = f"{path}: the disk is full, and the file is incomplete without {path}-wal"
    assert (failed.returncode, failed.stdout) == (1, "")
    assert failed.stderr.splitlines()[-1] == f"raftfast: {problem}; {REMEDY}"

    disk.full = ""
    for file, contents in disk.unmerged.items():
        file.write_bytes(contents)
    assert command(*line.format("a").split(), cwd=Path.cwd()).returncode == 0
    assert not list(Path().glob("*-wal"))
    assert digests_of_a_copy(path) == digests_of_a_copy(name.format("whole"))


def test_python_raises_an_error(disk):
    disk.full = "a.db"
    with pytest.raises(RunError, match=r"incomplete without a\.db-wal"):
        raftfast.sweep("paper", "a.db", vary={"nodes": [3, 5]}, trials=20)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("unshare"), reason="a small disk needs a private mount")
@pytest.mark.parametrize("size", ["500k", "650k"])
def test_a_real_disk_fills_at_the_last_checkpoint(in_tmp_path, size):
    arguments = "sweep paper -P latency=1..100:1 -n 50 -j 1 -q -o"
    sweep = f"{' '.join(COMMAND)} {arguments} disk/a.db > /dev/null"
    script = (
        f"mkdir disk; mount -t tmpfs -o size={size} none disk; {sweep}; echo $?;"
        f" mount -o remount,size=10m disk; {sweep}; echo $?; ls disk; cp disk/a.db a.db"
    )
    done = subprocess.run(
        ["unshare", "-rm", "sh", "-c", script],
        env=environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout.split() == ["1", "0", "a.db"], done.stderr
    assert f"incomplete without disk/a.db-wal; {REMEDY}" in done.stderr
    command(*arguments.split(), "whole.db", cwd=Path.cwd())
    assert digests_of_a_copy("a.db") == digests_of_a_copy("whole.db")
