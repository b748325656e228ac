"""Gives verdicts on two running clusters, in the same form as on their trials."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from raftfast.statistics.differences import UNKNOWN, Difference, quotient
from raftfast.statistics.estimate import Estimate, is_clearly_below
from raftfast.statistics.intervals import Z
from .metric_rows import Comparison
from .verdicts import direction

if TYPE_CHECKING:
    from raftfast.runs.long_run.expectation import Expectation

_WORDED_LIKE = {
    "failover_ms": "election_ms.mean",
    "failover_tail_ms": "election_ms.mean",
    "failover_p99_ms": "election_ms.mean",
    "needless_per_month": "leader_changes.mean",
}
"""The figures of a running cluster, each with a metric of the trials that has the same words."""


def running_rows(reference: Expectation, side: Expectation, band: float) -> list[Comparison]:
    return [_row(figure, reference, side, band) for figure in _WORDED_LIKE]


def _row(figure: str, reference: Expectation, side: Expectation, band: float) -> Comparison:
    old, new = getattr(reference, figure), getattr(side, figure)
    old_low, old_high = reference.interval(figure)
    new_low, new_high = side.interval(figure)
    change = new - old
    # The margins add up as in `is_clearly_below`, which also decides the report's headline.
    below = math.hypot(new - new_low, old_high - old)
    above = math.hypot(new_high - new, old - old_low)
    margin = below if change > 0 else above
    p = math.erfc(Z * abs(change) / margin / math.sqrt(2)) if margin else float(not change)
    interval = change - below, change + above
    ratio = quotient(new, old)

    verdict = words = _verdict(reference._estimate(figure), side._estimate(figure), band)
    if verdict in ("lower", "higher"):
        difference = Difference(
            reference=old, value=new, difference=change, ci95=interval, p=p, ratio=ratio
        )
        words = direction(_WORDED_LIKE[figure], difference, verdict)
    return Comparison(
        metric=figure,
        reference=old,
        value=new,
        difference=change,
        ci95=interval,
        ratio=ratio,
        ratio_ci95=UNKNOWN,
        p=p,
        p_corrected=p,
        verdict=verdict,
        more_trials=None,
        words=words,
    )


def _verdict(reference: Estimate, side: Estimate, band: float) -> str:
    if is_clearly_below(side, reference, band):
        return "lower"
    if is_clearly_below(reference, side, band):
        return "higher"
    return "same" if side == reference else "undecided"
