"""Worker processes of a sweep, when they are stopped."""

import os
import signal
import threading
import time
from concurrent.futures import FIRST_COMPLETED, wait

import pytest

from raftfast.sweeps import executors
from raftfast.sweeps.points import Piece
from raftfast.sweeps.specs.spec import Spec
from tests.support.sweeps import SPEC
from tests.support.time_limits import PATIENCE_S


@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.posix("SIGSTOP")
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
