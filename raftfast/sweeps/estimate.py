"""Quickly estimates how long a sweep will take."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from typing import NamedTuple

from .. import engine
from ..runs.engine_config import engine_config
from ..runs.worker import Worker
from ..scenarios.simulated import Simulated
from ..statistics.columns import BLOCK
from .plan import POINT_S
from .specs.spec import Spec

_POINTS = 5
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
    return (count, time.perf_counter() - began) if values.shape[1] == count else partly[0]
