"""Tests the best of several scenarios directly against each of the others."""

from __future__ import annotations

from ..statistics.differences import ALPHA
from .metric_rows import Differences, judge
from .result import Compared
from .sides import Trials, TwoSides


def ties_with(compared: Compared, metric: str, best: int, metrics: int) -> list[bool]:
    """Return, for each side, whether it may be as good as the side with the index `best`.

    All sides must have a `result`. The tests are corrected for the sides, the looks and the number
    of `metrics`. The reference plays no part, so the order of the sides does not matter.
    """
    sides = [Trials.of(side.result) for side in compared.sides if side.result is not None]
    tests = {}
    for i, side in enumerate(sides):
        paired = side.seed == sides[best].seed
        both = TwoSides(sides[best], side, paired=paired, alpha=ALPHA / compared.looks)
        if i != best and (difference := both.find(metric)):
            tests[i] = Differences(both.trials, paired, ((metric, difference),))
    looks = compared.looks * (1 if compared.correction == "none" else metrics)
    rows = judge([*tests.values()], band=compared.band, correction=compared.correction, looks=looks)
    beaten = {i for i, (x,) in zip(tests, rows, strict=True) if x.verdict in ("lower", "higher")}
    return [i not in beaten for i in range(len(sides))]
