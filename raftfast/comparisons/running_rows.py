"""Gives verdicts on two running clusters, in the same form as on their trials."""

import math

from raftfast.runs.long_run.limit import RARE_RATE
from raftfast.statistics.differences import ALPHA, UNKNOWN, Difference, critical_z, quotient
from raftfast.statistics.estimate import is_clearly_below
from raftfast.statistics.intervals import Z
from raftfast.statistics.metric import FAILOVERS
lazy from raftfast.runs.long_run.expectation import Expectation, estimate_of
from .metric_rows import Comparison
from .verdicts import direction

Figure = tuple[float, float, float]
"""A value, and the ends of its 95 % interval."""

MEAN, TAIL, P99 = FAILOVERS
NEEDLESS_RATE = "needless_per_month"
_WORDED_LIKE = {
    MEAN: "election_ms.mean",
    TAIL: "election_ms.mean",
    P99: "election_ms.mean",
    NEEDLESS_RATE: "leader_changes.mean",
}
"""The figures of a running cluster, each with a metric of the trials that has the same words."""


def is_lower(first: Expectation, other: Expectation, figure: str, band: float, sides: int) -> bool:
    """Return whether a test shows a difference beyond the `band`.

    Its level is corrected for all figures of all pairs of the `sides` (Bonferroni).
    """
    if figure == NEEDLESS_RATE and other.needless_per_month < RARE_RATE:
        return False
    tests = len(_WORDED_LIKE) * max(math.comb(sides, 2), 1)
    widening = critical_z(ALPHA / tests) / Z
    return is_clearly_below(estimate_of(first, figure), estimate_of(other, figure), band, widening)


def change_interval(before: Figure, now: Figure, weight: float = 1.0) -> tuple[float, float]:
    """Combine two intervals by the method of variance estimates recovery."""
    (old, old_low, old_high), (new, new_low, new_high) = before, now
    below = math.hypot(new - new_low, weight * (old_high - old))
    above = math.hypot(new_high - new, weight * (old - old_low))
    return new - old - below, new - old + above


def running_rows(
    reference: Expectation, side: Expectation, band: float, sides: int
) -> list[Comparison]:
    return [running_row(figure, reference, side, band, sides) for figure in _WORDED_LIKE]


def running_row(
    figure: str, reference: Expectation, side: Expectation, band: float, sides: int
) -> Comparison:
    old, new = getattr(reference, figure), getattr(side, figure)
    change = new - old
    interval = change_interval((old, *reference.interval(figure)), (new, *side.interval(figure)))
    margin = change - interval[0] if change > 0 else interval[1] - change
    p = math.erfc(Z * abs(change) / margin / math.sqrt(2)) if margin else float(not change)
    ratio = quotient(new, old)

    verdict = words = _verdict(reference, side, figure, band, sides)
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


def _verdict(
    reference: Expectation, side: Expectation, figure: str, band: float, sides: int
) -> str:
    if is_lower(side, reference, figure, band, sides):
        return "lower"
    if is_lower(reference, side, figure, band, sides):
        return "higher"
    return "same" if estimate_of(side, figure) == estimate_of(reference, figure) else "undecided"
