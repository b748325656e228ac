"""Tests the best of several scenarios or sweep points directly against each of the others."""

from __future__ import annotations

import math
from collections.abc import Sequence

from ..statistics.differences import ALPHA
from ..statistics.metric import Metric
from .metric_rows import Differences, judge
from .metrics import AGAINST, plain
from .result import Compared, PairwiseResult, by_metric
from .sides import Trials, TwoSides

GROUPS_MAX = 12
"""The largest number of groups of sweep points that are shown singly, each with its winner."""


def costs_of(pairs: Sequence[PairwiseResult], metric: str) -> list[float]:
    """Return a number for the reference and each other side: the smaller the better, or inf."""
    # Rank means with restricted means, because they are equal if no trial is censored.
    rows = [next((x for x in y.rows if plain(x.metric) == plain(metric)), None) for y in pairs]
    reference = next(row.reference for row in rows if row and row.metric == metric)
    values = [reference, *(row.value if row else None for row in rows)]
    electing = [pairs[0].have_leaders[0], *(pair.have_leaders[1] for pair in pairs)]
    sign = -1 if Metric.of(metric).is_better_if_larger else 1
    return [
        sign * value if elects and value is not None else math.inf
        for value, elects in zip(values, electing, strict=True)
    ]


def ties_of(
    compared: Compared, pairs: Sequence[PairwiseResult], sides: Sequence[Trials]
) -> dict[str, list[bool]]:
    """Return, for each shown metric and each side, whether the side may be as good as the best.

    The tests are corrected for the sides, the looks and the metrics. The reference plays no part,
    so the order of the sides does not matter.
    """
    metrics = [x for x in by_metric(map(compared.shown_rows, pairs)) if x not in AGAINST]
    count = len({*map(plain, metrics)})
    return {x: _ties(compared, sides, x, costs_of(pairs, x), count) for x in metrics}


def _ties(
    compared: Compared, sides: Sequence[Trials], metric: str, costs: list[float], metrics: int
) -> list[bool]:
    best = costs.index(min(costs))
    tests = {}
    for i, side in enumerate(sides):
        paired = side.seed is not None and side.seed == sides[best].seed
        both = TwoSides(sides[best], side, paired=paired, alpha=ALPHA / compared.looks)
        if i != best and (difference := both.find(metric)):
            tests[i] = Differences(both.trials, paired, ((metric, difference),))
    looks = compared.looks * (1 if compared.correction == "none" else metrics)
    rows = judge([*tests.values()], band=compared.band, correction=compared.correction, looks=looks)
    beaten = {i for i, (x,) in zip(tests, rows, strict=True) if x.verdict in ("lower", "higher")}
    return [i not in beaten for i in range(len(sides))]
