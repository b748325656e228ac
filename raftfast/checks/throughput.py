"""Measures how fast the engine is, independently of how fast the machine is just now.

Trials per second depend more on the machine than on the engine. So the engine and a yardstick, zlib
compressing the same bytes, are measured in turns, as a throttled processor slows both. Times are
CPU times, which leave out other processes, unless the system measures these too coarsely.
"""

from __future__ import annotations

import hashlib
import statistics
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Annotated

from msgspec import Meta

from .. import engine as engines
from .._util.interrupts import interruptible
from ..runs.engine_config import engine_config
from ..runs.worker import Worker
from ..scenarios.scenario import Scenario
from ..statistics.intervals import quantile_ranks

ROUNDS = 11
"""The turns of one measurement; 6 if a single trial takes over TURN_MAX_S."""

TURN_S = 0.01
TURN_MAX_S = 0.1
"""The intended and the longest duration of a turn, in seconds of CPU time."""

_ROUNDS_SLOW = 6
_TRIALS_MAX = 1 << 20


Positive = Annotated[float, Meta(gt=0)]


@dataclass(frozen=True, slots=True)
class Throughput:
    """Trials that one worker runs in the time of one yardstick: the median and its 95 % interval.

    trials: how many trials a turn ran, the first ones of the scenario.
    """

    value: Positive
    low: Positive
    high: Positive
    trials: int


class Meter:
    """Measures the throughput of a scenario on this process's engine.

    trials: those of a turn, by default as many as take TURN_S. Measurements that are compared
    should have the same number; it is ignored if a turn would take over TURN_MAX_S.
    """

    def __init__(self, scenario: Scenario, trials: int | None = None) -> None:
        self._worker = Worker(engine_config(scenario), engines.name())
        self._seed = scenario.seed
        trials_tried, taken_s = 1, self._run(1)
        # Powers of two, so that similar machines use the same number.
        while taken_s < TURN_S / 2 and trials_tried < _TRIALS_MAX:
            trials_tried *= 2
            taken_s = self._run(trials_tried)
        fits = trials is not None and trials * taken_s / trials_tried <= TURN_MAX_S
        self._trials = trials if trials is not None and fits else trials_tried
        self._rounds = ROUNDS if self._trials > 1 or taken_s < TURN_MAX_S else _ROUNDS_SLOW
        self._reference = _reference_work()
        self._repeats = max(1, round(TURN_S / max(_timed(self._reference), 1e-6)))
        self._shares: list[float] = []

    def measure(self, *, afresh: bool = False) -> Throughput:
        """Measure, and return the result over all measurements; `afresh`: over this one only."""
        if afresh:
            self._shares.clear()
        for _ in range(self._rounds):
            reference_s = sum(_timed(self._reference) for _ in range(self._repeats)) / self._repeats
            self._shares.append(self._trials * reference_s / self._run(self._trials))
        shares = sorted(self._shares)
        low, high = quantile_ranks(len(shares), 0.5)
        assert low is not None and high is not None
        median = statistics.median(shares)
        return Throughput(median, shares[low - 1], shares[high - 1], self._trials)

    def _run(self, count: int) -> float:
        worker = self._worker
        return interruptible(lambda: _timed(lambda: worker.run(self._seed, 0, count)), worker.stop)


def _timed(work: Callable[[], object]) -> float:
    """The CPU seconds that the work takes, above 0."""
    clock = time.perf_counter_ns if _is_coarse() else time.thread_time_ns
    began = clock()
    work()
    return max(1, clock() - began) / 1e9


@cache
def _is_coarse() -> bool:
    """Whether CPU time advances in steps that are too long for a turn, as on Windows (15.6 ms)."""
    began = time.thread_time_ns()
    while (now := time.thread_time_ns()) == began:
        pass
    return now - began > 1e9 * TURN_S / 20


def _reference_work() -> Callable[[], object]:
    """One yardstick: compresses 64 KiB of hexadecimal digits."""
    text = b"".join(hashlib.sha256(b"%d" % i).hexdigest().encode() for i in range(1024))
    return lambda: zlib.compress(text, 6)
