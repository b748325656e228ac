"""Tests the best of several scenarios or sweep points directly against each of the others."""

import math
from collections.abc import Collection, Sequence

from raftfast.comparisons.metric_rows import Comparison, Differences, judge
from raftfast.comparisons.metrics import PAIRWISE_METRICS, unrestricted_name
from raftfast.comparisons.pairs import PairwiseResult, by_metric
from raftfast.comparisons.result import Compared
from raftfast.comparisons.sides import Trials, TwoSides
from raftfast.statistics.differences import ALPHA
from raftfast.statistics.metric import Metric

SHOWN_GROUPS_MAX = 12
"""The largest number of groups of sweep points that are shown individually with a winner."""


def side_costs(
    pairs: Sequence[PairwiseResult], metric: str, excluded: Collection[int] = ()
) -> list[float]:
    """Return a cost for the reference and each other side. Lower is better, and inf is unknown.

    `excluded` holds the places of the sides that must not win.
    """
    rows = [_find_row(pair, metric) for pair in pairs]
    reference = next(row.reference for row in rows if row and row.metric == metric)
    values = [reference]
    electing = [pairs[0].have_leaders[0]]
    for pair, row in zip(pairs, rows, strict=True):
        values.append(row.value if row else None)
        electing.append(pair.have_leaders[1])
    sign = -1 if Metric.of(metric).is_better_if_larger else 1
    costs = []
    for place, value in enumerate(values):
        if electing[place] and value is not None and place not in excluded:
            costs.append(sign * value)
        else:
            costs.append(math.inf)
    return costs


def _find_row(pair: PairwiseResult, metric: str) -> Comparison | None:
    # Rank means with restricted means, because they are equal if no trial is censored.
    for row in pair.rows:
        if unrestricted_name(row.metric) == unrestricted_name(metric):
            return row
    return None


def find_tied_sides(
    compared: Compared,
    pairs: Sequence[PairwiseResult],
    sides: Sequence[Trials],
    excluded: Collection[int] = (),
) -> dict[str, list[bool]]:
    """Return, for each shown metric and each side, whether the side may be as good as the best.

    The tests are corrected for the sides, the looks and the metrics. The reference plays no part,
    so the order of the sides does not matter.
    """
    shown = by_metric(compared.shown_rows(pair) for pair in pairs)
    metrics = [metric for metric in shown if metric not in PAIRWISE_METRICS]
    count = len({unrestricted_name(metric) for metric in metrics})
    return {
        metric: _ties(compared, sides, metric, side_costs(pairs, metric, excluded), count)
        for metric in metrics
    }


def _ties(
    compared: Compared, sides: Sequence[Trials], metric: str, costs: list[float], metric_count: int
) -> list[bool]:
    best = costs.index(min(costs))
    tests = {}
    for i, side in enumerate(sides):
        if i == best:
            continue
        paired = side.seed is not None and side.seed == sides[best].seed
        both = TwoSides(sides[best], side, paired=paired, alpha=ALPHA / compared.looks)
        if difference := both.find(metric):
            tests[i] = Differences(both.trials, paired, ((metric, difference),))
    looks = compared.looks
    if compared.correction != "none":
        looks *= metric_count
    unjudged = list(tests.values())
    rows = judge(unjudged, band=compared.band, correction=compared.correction, looks=looks)
    worse = {i for i, (row,) in zip(tests, rows, strict=True) if row.verdict in ("lower", "higher")}
    return [i not in worse for i in range(len(sides))]
