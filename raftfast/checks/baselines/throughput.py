"""Measures the speed of the simulator, independently of the current speed of the machine.

The number of trials per second depends more on the machine than on the simulator. The simulator is
therefore timed against a *yardstick*: the compression of a fixed input with zlib. The two workloads
take turns, so that a throttled processor slows both equally. To exclude other processes, both are
measured in CPU time, unless the system's CPU clock is too coarse.
"""

import hashlib
import math
import statistics
import time
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache, lru_cache
from itertools import islice
from typing import Annotated

from msgspec import Meta

from raftfast._util.interrupts import run_interruptibly
from raftfast.checks.result import ADVICE, CheckResult, UncheckedReason
from raftfast.checks.thresholds import THROUGHPUT, UNCHECKED, Threshold, ThresholdEvidence
from raftfast.runs.engine_config import engine_config
from raftfast.runs.worker import Worker
from raftfast.scenarios.scenario import Scenario
from raftfast.statistics.intervals import quantile_ranks

ROUNDS = 11
"""The number of timed turns per measurement, unless a single trial takes longer than TURN_MAX_S."""

TURN_S = 0.01
"""The target duration of one timed turn, in seconds of CPU time."""

TURN_MAX_S = 0.1
"""The longest allowed duration of one timed turn, in seconds of CPU time."""

_SHARED_S = 10
"""Scenarios without a threshold on their throughput share the yardstick's turns for this long."""

_ROUNDS_SLOW = 6
_TRIALS_MAX = 1 << 20


Positive = Annotated[float, Meta(gt=0)]


@dataclass(frozen=True, slots=True)
class Throughput:
    """The number of trials that one worker simulates in the time that the zlib yardstick takes.

    Attributes:
        value: The median over all timed turns.
        low: The lower end of the median's 95 % interval.
        high: The upper end of that interval.
        trials: The number of trials in each turn. Every turn starts at the scenario's first trial.
    """

    value: Positive
    low: Positive
    high: Positive
    trials: int


UNTIMED = Throughput(math.nan, math.nan, math.nan, 0)
"""The throughput of a scenario that has not been timed. It is never stored or shown."""


class Meter:
    """Measures the throughput of a scenario on the current backend.

    `trials` is the number of trials in each timed turn, and should be the same in all measurements
    that will be compared. If `trials` is None, or if a turn would take longer than TURN_MAX_S, the
    meter chooses the number so that a turn takes about TURN_S.
    """

    def __init__(self, scenario: Scenario, trials: int | None = None) -> None:
        self._config = engine_config(scenario)
        self._worker: Worker | None = None
        self._seed = scenario.seed
        self._trials, taken_s = self._calibrate()
        if trials is not None:
            if trials * taken_s / self._trials > TURN_MAX_S:
                # One disturbed turn ends a calibration early, and tiny turns are mostly overhead.
                self._trials, taken_s = self._calibrate()
            if trials * taken_s / self._trials <= TURN_MAX_S:
                self._trials = trials
        is_fast = self._trials > 1 or taken_s < TURN_MAX_S
        self._rounds = ROUNDS if is_fast else _ROUNDS_SLOW
        self._ratios: list[float] = []

    def _calibrate(self) -> tuple[int, float]:
        """Return the number of trials that take about TURN_S, and the seconds that they took."""
        trials = 1
        taken_s = self._run(trials)
        # Try only powers of two, so that similar machines choose the same number of trials.
        while taken_s < TURN_S / 2 and trials < _TRIALS_MAX:
            trials *= 2
            taken_s = self._run(trials)
        return trials, taken_s

    def measure(self, *, afresh: bool = False, is_guarded: bool = True) -> Throughput:
        """Measure again, and return the throughput over all measurements so far.

        If `afresh` is True, the earlier measurements are discarded first. Unless a threshold
        guards the throughput, recent turns of the yardstick are used again.
        """
        if afresh:
            self._ratios.clear()
        turns_s: Iterable[float] = _yardstick_turns()
        if not is_guarded:
            turns_s = _shared_turns(time.monotonic() // _SHARED_S)
        for reference_s in islice(turns_s, self._rounds):
            self._ratios.append(self._trials * reference_s / self._run(self._trials))
        self._worker = None  # Its buffers take megabytes, and each scenario keeps its meter.
        ratios = sorted(self._ratios)
        low, high = quantile_ranks(len(ratios), 0.5)
        assert low is not None and high is not None
        median = statistics.median(ratios)
        return Throughput(median, ratios[low - 1], ratios[high - 1], self._trials)

    def _run(self, count: int) -> float:
        if self._worker is None:
            self._worker = Worker(self._config)
        worker = self._worker
        return run_interruptibly(
            lambda: _timed(lambda: worker.run(self._seed, 0, count)), worker.stop
        )


def _yardstick_turns() -> Iterator[float]:
    """Time a turn of the yardstick for each request, and yield the seconds of one compression."""
    reference = _reference_work()
    repeats = max(1, round(TURN_S / max(_timed(reference), 1e-6)))
    while True:
        yield sum(_timed(reference) for _ in range(repeats)) / repeats


@lru_cache(maxsize=1)
def _shared_turns(period: float) -> list[float]:
    """Return the yardstick's turns for a `period`, which only identifies them in the cache."""
    return list(islice(_yardstick_turns(), ROUNDS))


def _timed(work: Callable[[], object]) -> float:
    """Return the CPU time that `work` takes, in seconds. The result is always above 0."""
    clock = time.perf_counter_ns if _is_coarse() else time.thread_time_ns
    began = clock()
    work()
    return max(1, clock() - began) / 1e9


@cache
def _is_coarse() -> bool:
    """Return whether the CPU clock is too coarse to time a turn, as on Windows (15.6 ms steps)."""
    began = time.thread_time_ns()
    while (now := time.thread_time_ns()) == began:
        pass
    return now - began > 1e9 * TURN_S / 20


def _reference_work() -> Callable[[], object]:
    """Return the yardstick, a function that compresses 64 KiB of hexadecimal digits."""
    text = b"".join(hashlib.sha256(b"%d" % i).hexdigest().encode() for i in range(1024))
    return lambda: zlib.compress(text, 6)


def throughput_result(
    scenario: str, threshold: Threshold | None, now: Throughput, before: Throughput | None
) -> CheckResult:
    """Evaluate a throughput threshold. If there is none, return an informational result.

    `before` is the throughput in the baseline, or None if there is no baseline.
    """
    is_relative = threshold.is_relative if threshold else before is not None
    if not is_relative:
        reference = None
        estimated = now.value
        interval = now.low, now.high
    elif before is None:
        unchecked = CheckResult(scenario, THROUGHPUT, threshold, UNCHECKED)
        return replace(unchecked, words="there is no baseline", reason=UncheckedReason.NO_BASELINE)
    else:
        reference = before.value
        estimated = now.value - before.value
        interval = _throughput_change(before, now)
    result = CheckResult(
        scenario=scenario,
        metric=THROUGHPUT,
        threshold=threshold,
        status=ADVICE,
        reference=reference,
        value=now.value,
        ends=interval,
    )
    if threshold is None:
        return result
    evidence = ThresholdEvidence(estimated, interval, *threshold.bounds(reference))
    return replace(result, status="", evidence=evidence, words="another run may settle it")


def _throughput_change(before: Throughput, now: Throughput) -> tuple[float, float]:
    """Return the 95 % interval of the difference between two throughputs.

    Machine speed has a multiplicative effect on throughput, so the calculation uses logarithms. The
    two intervals are combined with the MOVER method (Zou and Donner, Statist. Med. 27 (2008)
    1693-1702).
    """
    middle = math.log(now.value / before.value)
    low = math.hypot(math.log(now.value / now.low), math.log(before.high / before.value))
    high = math.hypot(math.log(now.high / now.value), math.log(before.value / before.low))
    return before.value * math.expm1(middle - low), before.value * math.expm1(middle + high)
