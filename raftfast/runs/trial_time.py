"""Times a few trials of a scenario, to predict how long many trials will take."""

import sys
import threading
import time
from typing import NamedTuple

from raftfast.core import constants
from raftfast.scenarios.simulated import Simulated
from raftfast.statistics.columns import BLOCK
from .engine_config import engine_config
from .worker import Worker

_FIRST_ELECTIONS = 32
_GROWTH = 16
_GRACE_S = 0.04  # How much longer than planned a timing may take to finish its trials.
# CPU time leaves out other threads and processes, but advances in steps of 16 ms on Windows.
_clock = time.perf_counter if sys.platform == "win32" else time.thread_time


class Timing(NamedTuple):
    """The number of `trials` completed in `seconds`. A long trial counts as its finished part."""

    trials: float
    seconds: float

    @property
    def trial_s(self) -> float:
        """The time of one trial. It is a lower bound if `trials` is 0."""
        return self.seconds / (self.trials or 1)


def time_trials(scenario: Simulated, trials: int, limit_s: float, first: int = 0) -> Timing:
    """Run up to `trials` trials from number `first` on, for about `limit_s` seconds at most.

    The result leaves out the worker's set-up, unless that is negligible.
    """
    worker = Worker(engine_config(scenario))
    running: list[float] = []

    def stop() -> None:
        running.append(worker.trials_done())
        worker.stop()

    has_fixed_duration = worker.config.stop_on == constants.STOP_ON_DURATION
    size = min(trials, 1 if has_fixed_duration else _FIRST_ELECTIONS)
    done = 0
    seconds = 0.0
    largest = 0
    timer = threading.Timer(limit_s + _GRACE_S, stop)
    began = _clock()
    timer.start()
    try:
        while size > 0:
            values, _ = worker.run(scenario.seed, first + done, size)
            seconds = max(_clock() - began, 1e-9)
            if values.shape[1] < size:
                return Timing(done + max(running[0], values.shape[1]), seconds)
            done += size
            largest = max(largest, size)
            affordable = int((limit_s - seconds) * done / seconds)
            size = min(trials - done, affordable, _GROWTH * done, BLOCK)
    finally:
        timer.cancel()
        timer.join()  # It would keep workers from being forked.
    if seconds < limit_s / 2 and not worker.stopped:
        # Allocating memory and building shortcuts may have taken longer than the trials.
        began = _clock()
        worker.run(scenario.seed, first, largest)
        seconds = max(_clock() - began, 1e-9) * done / largest
    return Timing(done, seconds)
