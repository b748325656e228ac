"""The file of a sweep: what it refuses, and use by several programs at once."""

import os
import random
import re
import shutil
import sqlite3
import stat
import subprocess
import sys

import pytest

from raftfast import InputError, merge
from raftfast.sweeps.part import Part
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.spec import Spec
from raftfast.sweeps.storage.opening import open_to_write
from tests.support.command import raftfast as run
from tests.support.platforms import needs_links
from tests.support.sweeps import COMMAND, SPEC, contents

TINY = {**SPEC, "trials": 5, "sweep": {"cluster.nodes": [3, 5]}}


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "tiny.db"
    sweep(TINY, path, jobs=1, executor="threads", samples=True).close()
    return path


def test_a_foreign_file_is_rejected(tmp_path):
    text = tmp_path / "notes.db"
    text.write_text("all work and no play makes a dull database", "utf-8")
    other = tmp_path / "other.db"
    with sqlite3.connect(other) as db:
        db.execute("CREATE TABLE t (x)")
    for path, problem in (
        (text, "is not a raftfast results file"),
        (other, "is an SQLite file, but not a raftfast"),
    ):
        with pytest.raises(InputError, match=problem):
            SweepResult.open(path)
        before = path.read_bytes()
        with pytest.raises(InputError, match=problem):
            sweep(TINY, path)
        assert path.read_bytes() == before
    (tmp_path / "empty.db").touch()
    with pytest.raises(InputError, match=r"empty\.db: is empty: no sweep has written"):
        SweepResult.open(tmp_path / "empty.db")
    with pytest.raises(
        InputError,
        match=r"gone\.db: cannot be read: (No such file|File not found|The system cannot)",
    ):
        SweepResult.open(tmp_path / "gone.db")


@pytest.mark.sampled
@pytest.mark.parametrize("cut", [0.3, 0.6, 0.95])
def test_a_truncated_file_is_reported_as_damaged(file, cut):
    data = file.read_bytes()
    file.write_bytes(data[: int(len(data) * cut)])
    with pytest.raises(InputError, match=r"tiny\.db: is damaged: "):
        SweepResult.open(file)
    status = run("status", str(file))
    assert status.returncode == 2
    assert len(status.stderr.splitlines()) == 1


@pytest.mark.parametrize(
    ("version", "problem"),
    [(99, "a newer raftfast (format 99); upgrade"), (1, "an older raftfast (format 1); run the s")],
)
def test_a_file_of_another_format_is_rejected(file, version, problem):
    with sqlite3.connect(file) as db:
        db.execute(f"PRAGMA user_version = {version}")
    with pytest.raises(InputError, match=re.escape(f"was written by {problem}")):
        SweepResult.open(file)


def test_uncommitted_results_are_discarded(file):
    store = open_to_write(Spec.from_dict(TINY), file)
    with pytest.raises(ZeroDivisionError), store.file.writing():
        store.fail([(1, "a trial failed")])
        raise ZeroDivisionError
    assert store.failures() == {}
    store.close()


def test_a_larger_part_replaces_the_parts_that_it_contains(file):
    store = open_to_write(Spec.from_dict(TINY), file)
    spans = [(0, 10), (10, 10), (20, 10), (0, 20)]
    with store.file.writing():
        store.keep_parts(Part(1, first, trials, b"", b"", 0.0, 0) for first, trials in spans)
    assert [(part.first, part.trials) for part in store.parts(1)] == [(0, 20), (20, 10)]
    store.close()


def test_a_missing_folder_is_reported(tmp_path):
    with pytest.raises(InputError, match="does not exist"):
        sweep(TINY, tmp_path / "no" / "x.db")


def test_a_closed_file_needs_no_log_beside_it(file):
    """Readers of a log write to the folder, which may not be theirs to write to."""
    # SQLite's file format, 1.3: the versions of writing and reading are 1, and 2 with a log.
    assert file.read_bytes()[18:20] == b"\1\1"
    assert [other.name for other in file.parent.iterdir()] == [file.name]


def exported(path):
    with SweepResult.open(path) as result:
        wholes = [result.whole(point) for point in (0, 1)]
        samples = result.samples(1)["election_ms"].tolist()
        return list(result.rows()), wholes, samples, result.spec.to_dict()


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, 512])
def test_flipped_bits_and_lost_blocks_give_no_wrong_numbers(file, size):
    """Damage to results is always reported. Other damage is in parts that are not read."""
    data = file.read_bytes()
    expected = exported(file)
    rng = random.Random(8)
    found = 0
    for _ in range(40):
        at = rng.randrange(100, len(data)) // size * size
        lost = bytes([data[at] ^ 1 << rng.randrange(8)]) if size == 1 else bytes(size)
        file.write_bytes(data[:at] + lost + data[at + size :])
        try:
            assert exported(file) == expected
        except InputError as error:
            assert "is damaged: " in str(error) or "samples" in str(error)
            found += 1
    assert found > 5


def test_damage_in_a_large_file_is_found_when_a_point_is_read(file, monkeypatch):
    """Checking the whole file when it is opened would take too long."""
    with sqlite3.connect(file) as db:
        db.execute('UPDATE result SET "election_ms.mean" = "election_ms.mean" + 1e-9')
        db.execute("UPDATE distribution SET events = events + 1 WHERE point = 1")
    with pytest.raises(InputError, match="is damaged: point 0 does not match its checksum"):
        SweepResult.open(file)
    monkeypatch.setattr("raftfast.sweeps.storage.store._READ_MAX", 0)
    with SweepResult.open(file) as result:
        with pytest.raises(InputError, match="is damaged: point 0 does not match its checksum"):
            list(result.rows())
        with pytest.raises(InputError, match="the distribution of point 1 does not match"):
            result.whole(1)


@needs_links
def test_results_are_written_to_the_target_of_a_symlink(tmp_path):
    (tmp_path / "data").mkdir()
    link = tmp_path / "latest.db"
    link.symlink_to("data/real.db")
    sweep(TINY, link, jobs=1, executor="threads").close()
    assert link.is_symlink()
    assert [path.name for path in (tmp_path / "data").iterdir()] == ["real.db"]
    assert sorted(contents(link)) == [0, 1]


@pytest.mark.posix("named pipes")
def test_results_do_not_replace_a_pipe(tmp_path):
    pipe = tmp_path / "pipe.db"
    os.mkfifo(pipe)
    for command in ("sweep", "-P", "cluster.nodes=3..4", "-o"), ("status",):
        done = run(*command, str(pipe))
        assert done.returncode == 2
        problem = "is a device, a pipe or a folder; results need a regular file"
        assert done.stderr == f"raftfast: {pipe}: {problem}\n"
    assert stat.S_ISFIFO(pipe.stat().st_mode)
    assert list(tmp_path.iterdir()) == [pipe]


@pytest.mark.skipif(not os.path.isdir("/proc/self"), reason="needs a folder closed to root, too")
def test_a_read_only_folder_is_reported(tmp_path):
    done = run("sweep", "-P", "cluster.nodes=3..4", "-o", "/proc/self/x.db")
    assert done.returncode == 2
    assert done.stderr.startswith("raftfast: /proc/self/x.db: cannot be written: ")


@pytest.mark.slow
def test_a_sweep_killed_while_creating_its_file_starts_again(tmp_path):
    path = tmp_path / "begun.db"
    script = (
        "import os, sys\n"
        "import raftfast\n"
        "from raftfast.sweeps.storage.results_file import ResultsFile\n"
        "ResultsFile.set_meta = lambda *of: os._exit(9)\n"
        "raftfast.sweep({'sweep': {'cluster.nodes': [3, 5]}}, sys.argv[1])\n"
    )
    killed = subprocess.run([sys.executable, "-c", script, str(path)], check=False)
    assert killed.returncode == 9
    assert path.exists()
    sweep(TINY, path, jobs=1, executor="threads").close()
    assert sorted(contents(path)) == [0, 1]
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize("action", ["merge", "sweep with code"])
def test_a_file_whose_first_commit_was_killed_counts_as_new(file, action):
    """The file has a size until SQLite rolls it back."""
    path = file.with_name("begun.db")
    script = (
        "import os, sqlite3, sys\n"
        "db = sqlite3.connect(sys.argv[1], autocommit=False)\n"
        "db.execute('PRAGMA cache_size = 1')\n"
        "db.execute('CREATE TABLE meta AS SELECT zeroblob(99999)')\n"
        "os._exit(9)\n"
    )
    subprocess.run([sys.executable, "-c", script, str(path)], check=False)
    assert path.stat().st_size > 0
    if action == "merge":
        merge(path, [file]).close()
    else:
        sweep(TINY, path, strategy=lambda draw: draw.uniform_ms, executor="threads").close()
    assert sorted(contents(path)) == sorted(contents(file))


def test_a_file_is_recovered_after_its_writer_was_killed(file):
    """Without a log, as when a file is made or closed: SQLite rolls back an unfinished write."""
    before = exported(file)
    script = (
        "import os, sqlite3, sys\n"
        "db = sqlite3.connect(sys.argv[1])\n"
        "db.execute('PRAGMA cache_size = 1')\n"
        "db.execute('UPDATE result SET trials = 0')\n"
        "db.execute('INSERT INTO meta VALUES (1, zeroblob(99999), 1)')\n"
        "os._exit(9)\n"
    )
    subprocess.run([sys.executable, "-c", script, str(file)], check=False)
    assert file.with_name("tiny.db-journal").exists()
    assert exported(file) == before


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("unshare"), reason="needs a private mount")
def test_results_are_read_in_a_folder_that_cannot_be_written_to(file):
    """Also if a reader prevented the file from being closed properly."""
    with sqlite3.connect(file) as db:
        db.execute("PRAGMA journal_mode = WAL")
    db.close()
    folder = file.parent
    script = f"mount --bind {folder} {folder} && mount -o remount,bind,ro {folder} && "
    script += " ".join([*COMMAND, "status", str(file)])
    done = subprocess.run(
        ["unshare", "-rm", "sh", "-c", script], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "done 2 (100.0 %)" in " ".join(done.stdout.split())
