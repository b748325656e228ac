"""No order of ordinary steps loses the trials in a results file."""

import random
import shutil
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

import raftfast
from raftfast import Notice, SweepResult
from raftfast.sweeps.storage import write_ahead_log
from tests.support.command import environment
from tests.support.examples import seeds
from tests.support.time_limits import PATIENCE_S

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates")

VARY = {"election-timeout": [1000, 2000]}
SELECT = """
import _sqlite3, sys
db = _sqlite3.connect(sys.argv[1])
print(*db.execute("PRAGMA integrity_check").fetchone())
print(*db.execute("SELECT total(trials) FROM result").fetchone())
db.close()
"""
EXIT = """
import os, sys, raftfast
progress = (lambda _: os._exit(0)) if sys.argv[2] == "during" else None
points = raftfast.sweep("a.db", trials=int(sys.argv[1]), executor="threads", progress=progress)
os._exit(0)
"""


def python(*arguments):
    command = [sys.executable, *arguments]
    return subprocess.check_output(command, env=environment(), text=True, timeout=PATIENCE_S)


def stored_trials(path):
    """Return the trials that another program finds in a file, which must be intact."""
    verdict, trials = python("-S", "-c", SELECT, path).splitlines()
    assert verdict == "ok"
    return float(trials)


def trials_of_a_copy():
    return stored_trials(shutil.copy("a.db", "copy.db"))


def start(path="a.db", trials=20, **options):
    return raftfast.sweep("etcd", path, vary=VARY, trials=trials, **options)


class Notebook:
    """A program that works with one results file, and leaves its results open."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.results = []
        self.iterators = []
        self.requested = 0
        self.returned = 0

    def more_trials(self):
        self.requested += 20
        return self.requested

    def keep(self, result):
        self.results.append(result)
        self.returned = result["trials"].sum()
        assert self.returned == 2 * self.requested

    def meanwhile(self, *_progress):
        self.random.choice([self.select, self.open, self.read, self.compare])()

    def some_result(self):
        if not self.results:
            self.open()
        return self.random.choice(self.results)

    def sweep(self):
        self.keep(start(trials=self.more_trials()))

    def resume(self):
        self.keep(raftfast.sweep("a.db", trials=self.more_trials(), progress=self.meanwhile))

    def interrupt(self):
        def press_ctrl_c(_progress):
            raise KeyboardInterrupt

        with pytest.raises(KeyboardInterrupt):
            raftfast.sweep("a.db", trials=self.more_trials(), progress=press_ctrl_c)
        assert trials_of_a_copy() == stored_trials("a.db")

    def merge(self):
        start("part.db", self.more_trials()).close()
        self.keep(raftfast.merge("a.db", ["part.db"], progress=self.meanwhile))

    def exit(self):
        moment = self.random.choice(["during", "after"])
        python("-c", EXIT, str(self.more_trials()), moment)
        if moment == "after":
            self.returned = 2 * self.requested

    def open(self):
        self.results.append(SweepResult.open("a.db"))

    def read(self):
        result = self.some_result()
        assert result["trials"].sum() >= self.returned
        self.iterators.append(result.rows())
        next(self.iterators[-1])

    def recommend(self):
        assert self.some_result().recommend("mean").setting == {"election-timeout": 1000}

    def compare(self):
        raftfast.compare("a.db", by="election-timeout")

    def close(self):
        if self.results:
            self.results.pop(self.random.randrange(len(self.results))).close()

    def copy(self):
        assert trials_of_a_copy() >= self.returned

    def select(self):
        assert stored_trials("a.db") >= self.returned


WRITING_STEPS = ["sweep", "resume", "resume", "interrupt", "merge", "exit"]
OTHER_STEPS = ["open", "read", "recommend", "compare", "close", "copy", "copy", "select"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("seed", seeds(10))
def test_returned_trials_are_in_the_file_and_in_its_copies(seed):
    notebook = Notebook(seed)
    steps = notebook.random.choices(WRITING_STEPS + OTHER_STEPS, k=10)
    for step in ["sweep", *steps, "copy", "select"]:
        getattr(notebook, step)()
    while notebook.results:
        notebook.close()
    notebook.select()


@pytest.mark.slow
def test_results_that_were_read_during_a_sweep_leave_no_log():
    with start() as earlier:
        rows = earlier.rows()
        next(rows)
        seen = []
        with start(trials=40, progress=lambda _: seen.append(earlier["trials"].sum())):
            assert [path.name for path in Path().iterdir()] == ["a.db"]
            assert trials_of_a_copy() == seen[-1] == 80


def test_a_comparison_leaves_the_locks_of_a_running_sweep_alone():
    def compare_and_select(_progress):
        raftfast.compare("a.db", by="election-timeout")
        stored_trials("a.db")
        assert Path("a.db-wal").exists()

    start().close()
    start(trials=40, progress=compare_and_select).close()


@pytest.mark.slow
def test_an_idle_program_does_not_keep_results_out_of_the_file():
    with closing(sqlite3.connect("a.db")) as other:
        start(progress=lambda _: other.execute("SELECT point FROM result").fetchall()).close()
        assert trials_of_a_copy() == 40


def test_a_query_that_keeps_results_in_the_log_is_reported(monkeypatch):
    monkeypatch.setattr(write_ahead_log, "_READERS_MS", 0)
    with closing(sqlite3.connect("a.db")) as other:
        other.execute("BEGIN")
        with pytest.warns(Notice, match="the latest results stay in a.db-wal"):
            start(progress=lambda _: other.execute("SELECT point FROM result")).close()
    assert stored_trials("a.db") == 40


@pytest.mark.slow
def test_a_sweep_in_another_thread_forks_no_workers(monkeypatch):
    monkeypatch.setattr("os.fork", None, raising=False)
    with ThreadPoolExecutor(1) as pool, pool.submit(start, jobs=2).result() as result:
        assert result.status()["done"] == 2


@pytest.mark.posix("moving an open file")
@pytest.mark.parametrize("step", ["rename", "delete", "replace"])
@pytest.mark.parametrize("is_browsed", [False, True])
def test_a_complete_file_is_still_read_after_it_was_moved(step, is_browsed):
    with closing(sqlite3.connect("a.db")) as browser:

        def browse(_):
            if is_browsed:  # An idle connection keeps the file in write-ahead mode.
                browser.execute("SELECT point FROM result").fetchall()

        returned = start(progress=browse)
    with returned, SweepResult.open("a.db") as opened:
        if step == "rename":
            Path("a.db").rename("b.db")
        else:
            Path("a.db").unlink()
        if step == "replace":
            raftfast.sweep(None, "a.db", vary={"nodes": [7]}, trials=5).close()
        for result in returned, opened:
            assert [row["trials"] for row in result.rows()] == [20, 20]


@pytest.mark.posix("moving an open file")
def test_a_file_that_is_moved_without_the_results_in_its_log_is_not_read():
    start().close()
    with closing(sqlite3.connect("a.db", isolation_level=None)) as writer:
        writer.execute("PRAGMA journal_mode = WAL")
        writer.execute("REPLACE INTO meta SELECT * FROM meta")
        with SweepResult.open("a.db") as result:
            for name in "a.db", "a.db-wal", "a.db-shm":
                Path(name).unlink()
            with pytest.raises(raftfast.InputError, match="was moved"):
                list(result.rows())
