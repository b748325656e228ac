"""Finds the places at which a series of estimates steps to another level.

The method is binary segmentation: a series is split where the means on both sides differ most, if
that is significant among all places at which it could be split, and then each part is searched.
"""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from .._util.array_types import Floats

_RUNS_MIN = 6
"""The noise between runs can be estimated if there are at least this many runs."""
_OUTLYING = 5.0
"""A difference between neighbours that is this many times the median difference may be a step
rather than noise."""


def with_noise(values: Floats, variances: Floats) -> tuple[Floats, float]:
    """Return the variances of runs including the noise of each run, and their degrees of freedom.

    The noise, such as that of a busy machine, is estimated from the differences of neighbours,
    which a few steps hardly affect.
    """
    if values.size < _RUNS_MIN:
        return variances, math.inf
    differences = np.abs(np.diff(values))
    usual = differences[differences <= _OUTLYING * np.median(differences)]
    typical = float(np.mean(variances))
    noise = max(0.0, float(np.mean(usual**2)) / 2 - typical)
    # A run whose own estimate is small by chance must not count more than the others.
    return np.maximum(variances, typical) + noise, 2 * usual.size / 3 + 4


def find_steps(
    values: Floats,
    variances: Floats,
    alpha: float,
    degrees: float = math.inf,
    known: Sequence[int] = (),
) -> list[int]:
    """Return the indices of the first values after each step, including the `known` ones.

    In a series without steps, the chance of finding any is at most alpha. degrees: those of freedom
    of the variances.
    """
    from scipy import special

    size = values.size
    if size < 2:
        return []
    chance = alpha / 2 / (size - 1)
    limit = -(special.ndtri(chance) if degrees == math.inf else special.stdtrit(degrees, chance))
    weights = 1 / np.maximum(variances, (1e-9 * max(float(np.abs(values).max()), 1e-9)) ** 2)

    def best(start: int, end: int) -> tuple[int, float]:
        weight, value = weights[start:end], values[start:end] - values[start]
        left, right = np.cumsum(weight)[:-1], np.cumsum(weight[::-1])[::-1][1:]
        before = np.cumsum(weight * value)[:-1] / left
        after = np.cumsum((weight * value)[::-1])[::-1][1:] / right
        scores = np.abs(after - before) / np.sqrt(1 / left + 1 / right)
        return start + 1 + int(scores.argmax()), float(scores.max())

    steps = [*known]
    waiting = [*zip([0, *known], [*known, size], strict=True)]
    while waiting:
        start, end = waiting.pop()
        if end - start > 1 and (step := best(start, end))[1] > limit:
            steps.append(step[0])
            waiting += [(start, step[0]), (step[0], end)]
    # A first split of a series with several steps can lie beside the true place.
    ends = [0, *sorted(steps), size]
    i = 1
    while i < len(ends) - 1:
        place, score = (ends[i], math.inf) if ends[i] in known else best(ends[i - 1], ends[i + 1])
        ends[i : i + 1] = [place] if score > limit else []
        i += score > limit
    return ends[1:-1]
