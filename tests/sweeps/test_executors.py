"""Worker processes of a sweep: however they are started, and when they are stopped."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import FIRST_COMPLETED, wait

import pytest

from raftfast.sweeps import executors
from raftfast.sweeps.points import Piece
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.spec import Spec

from ..support.command import environment
from ..support.sweeps import SPEC, contents
from ..support.time_limits import PATIENCE_S

SCRIPT = """
import multiprocessing, sys
import raftfast

{guard}:
    multiprocessing.set_start_method({method!r}, force=True)
    raftfast.sweep({spec!r}, {path!r}, jobs=2).close()
"""


def script(folder, **parts):
    """A script that sweeps with workers that are not forked, run to its end."""
    path = folder / "script.py"
    path.write_text(SCRIPT.format(spec=SPEC, **parts))
    return subprocess.run(
        [sys.executable, str(path)],
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
        env=environment(),
    )


@pytest.mark.slow
@pytest.mark.parametrize("method", ["spawn", pytest.param("forkserver", marks=pytest.mark.slow)])
def test_workers_need_not_be_forked(tmp_path, method):
    path = tmp_path / "other.db"
    done = script(tmp_path, guard='if __name__ == "__main__"', method=method, path=str(path))
    assert done.returncode == 0, done.stderr
    sweep(SPEC, tmp_path / "forked.db", jobs=2).close()
    assert contents(path) == contents(tmp_path / "forked.db")


def test_workers_that_are_stopped_hand_back_what_they_finished(monkeypatch):
    # However slow the machine, they do not end before they have answered.
    monkeypatch.setattr("raftfast._util.interrupts._GRACE_S", 60.0)
    workers = executors.make("processes", Spec.from_dict(SPEC), 2)
    try:
        futures = [workers.submit([Piece(point, 0, 100_000)]) for point in range(12)]
        wait(futures, return_when=FIRST_COMPLETED)
        while workers._board._taken.value < 2:  # A worker that is still starting would be killed.
            time.sleep(0.01)
        workers.stop()
        assert not wait(futures, timeout=PATIENCE_S).not_done
        finished = [part.point for future in futures for part in future.result().parts]
        assert finished
    finally:
        workers.close()


def test_a_suspended_worker_is_not_waited_for():
    workers = executors.make("processes", Spec.from_dict(SPEC), 1)
    worker = workers._pool._submit(os.getpid).result()
    os.kill(worker, signal.SIGSTOP)
    # Should it be waited for, the test ends all the same.
    resumed = threading.Timer(PATIENCE_S, os.kill, (worker, signal.SIGCONT))
    resumed.start()
    workers.close()
    assert resumed.is_alive()
    resumed.cancel()
