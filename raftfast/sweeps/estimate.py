"""Quickly estimates how long a sweep will take."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from .. import engine
from ..errors import RaftfastError
from ..runs.engine_config import engine_config
from ..runs.worker import Worker
from ..scenarios.simulated import Simulated
from ..statistics.columns import BLOCK
from .plan import POINT_S
from .specs.spec import Spec

_POINTS = 5
_PILOTS = 16
_PILOT_TRIALS = 500
_POINT_LIMIT_S = 0.25


class TimeEstimate(NamedTuple):
    """An estimate of the time that a sweep takes.

    Attributes:
        seconds: The time that a single worker needs.
        is_known: False if some point made no measurable progress. The time is then a lower bound.
        points: The points that were measured.
    """

    seconds: float
    is_known: bool
    points: list[int]


def estimate(spec: Spec, points: Sequence[int]) -> TimeEstimate:
    """Estimate the time to run `points`, which must not be empty, by timing a few of them."""
    chosen = sorted({points[i * (len(points) - 1) // (_POINTS - 1)] for i in range(_POINTS)})
    measured = [_measure(spec.simulated(point), min(spec.trials, BLOCK)) for point in chosen]
    trial_s = sum(seconds / (trials or 1) for trials, seconds in measured) / len(chosen)
    seconds = len(points) * (trial_s * spec.trials + POINT_S)
    return TimeEstimate(seconds, all(trials for trials, _ in measured), chosen)


class TimeLeft:
    """Estimates the rest of a running sweep from a few trials of some points that are still to
    come.

    The speed so far says nothing about later points, which may be a thousand times as slow.
    """

    def __init__(self, spec: Spec, points: Sequence[int]) -> None:
        self._spec = spec
        self._points = points
        self._trial_s: dict[int, float] = {}
        """The time of one trial, by position in `points`."""

    def measure(self, done: int) -> None:
        """Time some of the points after the first `done`. This takes at most a few seconds."""
        left = len(self._points) - done
        if left > _PILOTS:
            # Golden-ratio steps reach all values of the grid's fast axes, unlike equal steps.
            places = {done + int(left * (i * 0.618034 % 1)) for i in range(_PILOTS)}
        else:
            places = set(range(done, done + left))
        for place in sorted(places, reverse=True):
            with suppress(RaftfastError):  # The sweep itself reports a point that fails.
                scenario = self._spec.simulated(self._points[place])
                trials, seconds = _measure(scenario, min(self._spec.trials, _PILOT_TRIALS))
                self._trial_s = {**self._trial_s, place: seconds / (trials or 1)}

    def seconds(self, trials_left: float, workers: int) -> float:
        """Return the time for the last `trials_left` trials, or 0 if no point has been timed."""
        trials = self._spec.trials
        points_left = trials_left / trials
        at = len(self._points) - points_left
        known = self._trial_s
        shares = {place: min(1.0, place + 1 - at) for place in known if place + 1 > at}
        if not shares:
            return 0.0
        mean_s = sum(share * known[place] for place, share in shares.items()) / sum(shares.values())
        # A block of trials runs on one worker.
        slowest_s = max(
            min(share * trials, BLOCK) * known[place] for place, share in shares.items()
        )
        return max(trials_left * mean_s / workers, slowest_s)


def _measure(scenario: Simulated, count: int) -> tuple[float, float]:
    """Run trials for at most _POINT_LIMIT_S; return how many were done, and the time they took."""
    worker = Worker(engine_config(scenario), engine.name())
    partly: list[tuple[float, float]] = []

    def stop() -> None:
        partly.append((worker.trials_done(), time.perf_counter() - began))
        worker.stop()

    timer = threading.Timer(_POINT_LIMIT_S, stop)
    began = time.perf_counter()
    timer.start()
    try:
        values, _ = worker.run(scenario.seed, 0, count)
    finally:
        timer.cancel()
    if values.shape[1] != count:
        return partly[0]
    return count, time.perf_counter() - began
