"""A results file among several: one sweep writes to it while others read, write or copy it."""

import os
import sqlite3
import subprocess
import sys

import pytest

from raftfast import RunError
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.storage.lock import Lock
from tests.support.sweeps import SPEC, contents

LOOK = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).execute('SELECT * FROM meta').fetchall()"


@pytest.fixture
def small(monkeypatch):
    """A sweep whose points are saved one by one: it runs them with `progress`."""
    monkeypatch.setattr("raftfast.sweeps.session.TASK_S", 1e-9)
    monkeypatch.setattr("raftfast.sweeps.session._COMMIT_S", 0)

    def begin(path, progress=None):
        sweep(SPEC, path, jobs=1, executor="threads", progress=progress).close()
        return contents(path)

    return begin


@pytest.mark.slow
def test_two_sweeps_do_not_make_or_write_one_file(tmp_path, small, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.storage.lock._TIMEOUT_S", 0)
    path = tmp_path / "new.db"
    lock = Lock(path)
    with pytest.raises(RunError, match=r"new\.db: another sweep is writing to it"):
        small(path)
    assert not path.exists()
    lock.release()
    assert len(small(path)) == 12
    assert list(tmp_path.iterdir()) == [path]


def test_locking_works_after_a_stale_or_deleted_lock_file(tmp_path, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.storage.lock._TIMEOUT_S", 0)
    path, beside = tmp_path / "x.db", tmp_path / "x.db.lock"
    beside.touch()  # by a sweep that was killed
    lock = Lock(path)
    with pytest.raises(RunError):
        Lock(path)
    lock.release()
    assert not beside.exists()


@pytest.mark.posix("fork")
def test_a_forked_worker_releases_its_lock_without_deleting_the_file(tmp_path, monkeypatch):
    path, beside = tmp_path / "x.db", tmp_path / "x.db.lock"
    lock = Lock(path)
    monkeypatch.setattr(lock, "_owner", os.getpid() + 1)
    lock.release()
    assert beside.exists()


@pytest.mark.slow
def test_readers_do_not_remove_the_write_ahead_log_of_a_running_sweep(tmp_path, small):
    """Opening and closing the file in the sweep's own process would end SQLite's locks on it. The
    next program to close it would then delete the log, as if it were the last one."""
    path = tmp_path / "read.db"
    log = tmp_path / "read.db-wal"
    seen = []

    def look(progress):
        if len(seen) < 3:
            with SweepResult.open(path) as result:
                result.status()
            subprocess.run([sys.executable, "-c", LOOK, str(path)], check=True)
            seen.append(log.exists())

    assert len(small(path, look)) == 12
    assert seen == [True] * 3


def test_another_writer_only_delays_saving(tmp_path, small, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.session._LOCK_TIMEOUT_S", 0.01)
    monkeypatch.setattr("raftfast.sweeps.storage.database.BUSY_S", 0.01)
    path = tmp_path / "busy.db"
    other = sqlite3.connect(path, isolation_level=None)
    saved = []

    def count():
        return other.execute("SELECT count(*) FROM result").fetchone()[0]

    def lock(progress):
        if not saved:
            other.execute("BEGIN IMMEDIATE")
            saved.append(count())
        elif progress.done > saved[0] and len(saved) == 1:
            saved.append(count())
            other.close()

    assert len(small(path, lock)) == 12
    assert saved[0] == saved[1]


@pytest.mark.slow
def test_results_that_cannot_be_saved_at_the_end_are_reported(tmp_path, small, monkeypatch):
    monkeypatch.setattr("raftfast.sweeps.session._LOCK_TIMEOUT_S", 0.01)
    monkeypatch.setattr("raftfast.sweeps.session._LAST_S", 0.05)
    path = tmp_path / "locked.db"
    other = []

    def lock(progress):
        if not other:
            other.append(sqlite3.connect(path, isolation_level=None))
            other[0].execute("BEGIN IMMEDIATE")

    with pytest.raises(
        RunError, match=r"is locked by another program, and \d+ finished points? could"
    ):
        small(path, lock)
    other[0].close()
    assert len(small(path)) == 12


def test_a_copy_without_the_write_ahead_log_has_the_checkpointed_points(
    tmp_path, small, monkeypatch
):
    monkeypatch.setattr("raftfast.sweeps.session._CHECKPOINT_S", 0)
    path, copy = tmp_path / "whole.db", tmp_path / "copy.db"
    found = []

    def look(progress):
        if progress.done >= 4 and not found:
            # In another process: closing the file in this one would end the sweep's locks.
            code = "import shutil, sys; shutil.copyfile(*sys.argv[1:])"
            subprocess.run([sys.executable, "-c", code, str(path), str(copy)], check=True)
            found.append(len(contents(copy)))

    assert len(small(path, look)) == 12
    assert found[0] >= 3
