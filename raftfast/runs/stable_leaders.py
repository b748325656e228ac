"""Finds the trials whose "stable" leader lacked a quorum for part of its leadership."""

from functools import partial

import numpy as np

from raftfast._util.interrupts import run_interruptibly
from raftfast.statistics.columns import COLUMNS
from .result import Result
from .worker import Worker

_REPLAYS_MAX = 200  # The report must not take much longer than the run.


def count_without_quorum(result: Result) -> int:
    """Return a lower bound on the number of such trials in a run that stops on a stable leader."""
    count = 0
    to_replay = np.arange(min(result.trials, _REPLAYS_MAX))
    if result.has_samples:
        # The cluster is unavailable until the election, unless an earlier leader worked for a
        # while. Only a replay shows whether that time hides a later outage.
        excess_ms = result.samples["unavailable_ms"] - result.samples["election_ms"]
        count = int((excess_ms > 0).sum())
        to_replay = np.flatnonzero(excess_ms < 0)[:_REPLAYS_MAX]
    worker = Worker(result._config, result.backend)
    for trial in to_replay.tolist():
        values, _ = run_interruptibly(partial(worker.run, result.seed, trial, 1), worker.stop)
        elected_ns = int(values[COLUMNS.index("election_ms"), 0])
        if 0 <= elected_ns < worker.ensemble.availability.available_since_ns:
            count += 1
    return count
