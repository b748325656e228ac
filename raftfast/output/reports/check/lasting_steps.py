"""Decides whether the steps of a trend leave a lasting change."""

import math

from raftfast.checks.history.result import Trend

UNCLEAR_ENDS = "The first and the last version alone do not clearly differ."
_UNDONE_FRACTION = 0.15
"""Steps have undone each other only if less than this fraction of the first value remains."""


def lasting_direction(trend: Trend) -> int:
    """Return 1 if the steps leave a value higher, -1 if lower, and 0 if they undo each other."""
    if not trend.steps or trend.is_drift:
        return 0
    before, after = trend.steps[0].before, trend.steps[-1].after
    if all(step.before for step in trend.steps):
        # Leave out what happened between the steps, such as a change of processor.
        after = before * math.prod(step.after / step.before for step in trend.steps)
    smallest = min(abs(step.after - step.before) for step in trend.steps)
    if abs(after - before) <= min(smallest / 2, _UNDONE_FRACTION * before):
        return 0
    return 1 if after > before else -1
