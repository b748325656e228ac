"""A sweep that was interrupted in any way can be continued, with exactly the same results."""

import multiprocessing
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path

import pytest

from raftfast.errors import RunError
from raftfast.runs.worker import Worker
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.spec import Spec
from tests.support.command import environment
from tests.support.sweeps import COMMAND, TOML, contents, sweep_command
from tests.support.time_limits import PATIENCE_S

TRIALS = "2000"
KILLS = 6
RESUME = "run the same command again to resume"
ENDLESS = """
trials = 10
[base]
cluster.nodes = 101
scenario.kind = "steady"
stop.on = "duration"
[sweep]
"stop.duration_ms" = [10, 20, 9e8, 1e9]
"""
"""Two points that are finished at once, and two whose first trial takes minutes."""


@pytest.fixture(scope="module")
def spec(tmp_path_factory):
    path = tmp_path_factory.mktemp("spec") / "small.toml"
    # Four times as many points.
    path.write_text(TOML + '"network.duplicate" = [0.0, 0.01, 0.02, 0.03]\n', "utf-8")
    return path


@pytest.fixture(scope="module")
def undisturbed(spec, tmp_path_factory):
    out = tmp_path_factory.mktemp("undisturbed") / "out.db"
    finish(spec, out)
    return contents(out)


@pytest.fixture
def endless(tmp_path, monkeypatch):
    monkeypatch.setenv("RAFTFAST_EVERY_EVENT", "1")  # A shortcut would end the long trials at once.
    path = tmp_path / "endless.toml"
    path.write_text(ENDLESS, "utf-8")
    return path


def finish(spec: Path, out: Path) -> None:
    sweep(Spec.load(spec).replace(trials=int(TRIALS)), out, jobs=2).close()


def workers_of(process: subprocess.Popen, after_s: float = 0.2) -> list[int]:
    """Its worker processes, some moments into their work."""
    until = time.monotonic() + PATIENCE_S
    while time.monotonic() < until:
        listed = subprocess.run(
            ["pgrep", "-P", str(process.pid)], capture_output=True, text=True, check=False
        )
        children = list(map(int, listed.stdout.split()))
        if len(children) >= 2:
            time.sleep(after_s)
            return children
        time.sleep(0.02)
    raise AssertionError("no workers")


def is_running(process: int) -> bool:
    """Whether a process is running; a zombie is not."""
    try:
        return Path(f"/proc/{process}/stat").read_text("utf-8").rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
def test_a_sweep_resumes_after_being_killed_at_random_moments(
    spec, undisturbed, tmp_path, monkeypatch
):
    """The sweep is a forked process that commits after every task, so it takes little time."""
    monkeypatch.setattr("raftfast.sweeps.session._COMMIT_S", 0)
    monkeypatch.setattr("raftfast.sweeps.plan.PIECES_MAX", 2)
    loaded = Spec.load(spec).replace(trials=int(TRIALS))
    out = tmp_path / "killed.db"

    def run_until_killed(points: int, delay_s: float) -> None:
        def kill(progress):
            if progress.done < points:
                return
            if not delay_s:
                os.kill(os.getpid(), signal.SIGKILL)
            threading.Timer(delay_s, os.kill, (os.getpid(), signal.SIGKILL)).start()

        sweep(loaded, out, jobs=2, progress=kill).close()

    rng = random.Random(4)
    found = []
    for kills in range(KILLS):
        # The first kill is certain to come before the end. Later ones may interrupt a commit.
        moment = 1 + 6 * kills, rng.uniform(0.001, 0.01) if kills else 0
        process = multiprocessing.get_context("fork").Process(target=run_until_killed, args=moment)
        process.start()
        process.join()
        found.append(len(contents(out)))
    finish(spec, out)
    assert contents(out) == undisturbed
    assert 0 < found[0] < len(undisturbed) == loaded.size
    assert found == sorted(found)


@pytest.mark.slow
def test_an_interrupted_sweep_stops_and_reports_its_saved_results(spec, tmp_path):
    out = tmp_path / "interrupted.db"

    command = [*sweep_command(spec, out, "-n", "1e6", "-j", "2")]
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    workers_of(process, 0.4)
    process.send_signal(signal.SIGINT)
    _, errors = process.communicate(timeout=PATIENCE_S)
    assert process.returncode == 130
    kept = f"{len(contents(out))} of 48 points are stored in {out}"
    last = errors.strip().splitlines()[-1]
    assert last.startswith(f"raftfast: interrupted; {kept}") and last.endswith(f"; {RESUME}")
    # A file that was closed properly has no log.
    assert [path.name for path in tmp_path.iterdir()] == [out.name]


@pytest.mark.slow
def test_an_interrupt_does_not_wait_for_the_end_of_a_trial(endless, tmp_path):
    command = sweep_command(endless, tmp_path / "endless.db", "-j", "2")
    process = subprocess.Popen(command, start_new_session=True)
    try:
        workers = workers_of(process)
        process.terminate()
        assert process.wait(PATIENCE_S) == 130
        assert not any(map(is_running, workers))
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.slow
@pytest.mark.posix("signals")
@pytest.mark.parametrize("name", ["SIGKILL", "SIGTERM"])
def test_a_dead_worker_loses_no_results(spec, undisturbed, tmp_path, monkeypatch, name):
    how = signal.Signals[name]
    monkeypatch.setattr("raftfast.sweeps.plan.PIECES_MAX", 2)  # Most tasks come after the signal.
    others = {*multiprocessing.active_children()}
    done_at_signal = []

    def end_a_worker(progress):
        if not done_at_signal:
            done_at_signal.append(progress.done)
            os.kill(({*multiprocessing.active_children()} - others).pop().pid, how)

    out = tmp_path / "worker.db"
    sweep(Spec.load(spec).replace(trials=int(TRIALS)), out, jobs=2, progress=end_a_worker).close()
    assert done_at_signal[0] < len(undisturbed)
    assert contents(out) == undisturbed


@pytest.mark.slow
@pytest.mark.parametrize("command", ["sweep", "run"])
def test_workers_do_not_outlive_a_killed_parent(endless, tmp_path, command):
    words = sweep_command(endless, tmp_path / "orphans.db", "-j", "2")
    if command == "run":  # It has worker processes with the interpreted backend alone.
        words = [*COMMAND, "run", "-q", "-n", "1e8", "-j", "2"]
    env = environment({"RAFTFAST_PURE": "1"} if command == "run" else {})
    process = subprocess.Popen(words, env=env, start_new_session=True)
    try:
        children = workers_of(process)
        process.kill()
        process.wait()
        until = time.monotonic() + PATIENCE_S
        while any(map(is_running, children)):
            assert time.monotonic() < until
            time.sleep(0.1)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.slow
@pytest.mark.parametrize("how", ["deleted", "replaced", "deleted with its folder"])
def test_a_lost_results_file_ends_the_sweep_soon(endless, tmp_path, monkeypatch, how):
    monkeypatch.setattr("raftfast.sweeps.plan.PIECES_MAX", 1)  # Every point is saved by itself.
    monkeypatch.setattr("raftfast.sweeps.session._COMMIT_S", 0.05)
    folder = tmp_path / "results"
    folder.mkdir()
    path, other = folder / "out.db", tmp_path / "other.db"
    with closing(sqlite3.connect(other)) as db:
        db.execute("CREATE TABLE theirs (a)")
    until = time.monotonic() + PATIENCE_S

    def lose(progress):
        assert time.monotonic() < until, "nobody noticed"
        if progress.done < 2 or not other.exists():
            return
        if how == "replaced":
            shutil.copy(other, folder)
            (folder / "other.db").rename(path)
        elif how == "deleted":
            path.unlink()
        else:
            shutil.rmtree(folder)
        other.unlink()

    with pytest.raises(RunError) as raised:
        sweep(endless, path, jobs=2, executor="threads", progress=lose)
    says = f"{path}: was {how.split()[0]} while the sweep ran; "
    if not folder.exists():
        assert str(raised.value) == f"{says}its results are lost"
        return
    assert str(raised.value) == f"{says}finished points are in {path}.saved"
    assert contents(f"{path}.saved").keys() == {0, 1}
    if how == "replaced":  # A log left from the old file would damage the new one.
        with closing(sqlite3.connect(path)) as db:
            assert db.execute("SELECT name FROM sqlite_master").fetchall() == [("theirs",)]


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("unshare"), reason="a small disk needs a private mount")
def test_a_full_disk_keeps_what_was_finished(spec, undisturbed, tmp_path):
    expected = undisturbed
    disk = tmp_path / "disk"
    disk.mkdir()
    kept = tmp_path / "kept.db"
    sweep_line = " ".join(sweep_command(spec, disk / "full.db", "-n", TRIALS, "-j", "2"))
    script = (
        f"mount -t tmpfs -o size=250k tmpfs {disk} && {sweep_line};"
        f" code=$?; {' '.join(COMMAND)} status {disk}/full.db;"
        f" cp {disk}/full.db {kept}; cp {disk}/full.db-wal {kept}-wal 2>/dev/null; exit $code"
    )
    done = subprocess.run(
        ["unshare", "-rm", "sh", "-c", script], capture_output=True, text=True, check=False
    )
    assert done.returncode == 1, done.stderr
    assert "the disk is full" in done.stderr and "free some space" in done.stderr
    assert "violations" in done.stdout, "the status can be read on a full disk"
    assert 0 < len(contents(kept)) < len(expected)
    finish(spec, kept)
    assert contents(kept) == expected


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs forks")
def test_a_point_that_always_kills_its_worker_fails_alone(tmp_path, monkeypatch):
    run_trials, parent = Worker.run, os.getpid()

    def run_or_die(worker, *arguments):
        if len(worker.config.up) == 4 and os.getpid() != parent:
            os._exit(1)
        return run_trials(worker, *arguments)

    monkeypatch.setattr(Worker, "run", run_or_die)
    with sweep(nodes=[3, 4, 5], trials=10, jobs=2, executor="processes") as points:
        assert (points.status()["done"], points.status()["failed"]) == (2, 1)
