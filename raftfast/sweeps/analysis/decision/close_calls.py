"""Finds the constraints that a configuration may meet or miss only by chance."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools
from .limits import Limit


class CloseCall(NamedTuple):
    """A configuration whose interval crosses the bound of a constraint.

    Attributes:
        limit: The index of the constraint.
        narrowing: The factor by which the interval must shrink to clear the bound, or inf.
    """

    configuration: int
    limit: int
    condition: int
    narrowing: float


def narrow_pass(configuration: int, limits: Sequence[Limit]) -> CloseCall | None:
    """Return the constraint that a qualifying configuration is least certain to meet, if any."""
    return _hardest_call(
        configuration, limits, [~limit.is_surely_met[configuration] for limit in limits]
    )


def narrow_miss(configuration: int, limits: Sequence[Limit]) -> CloseCall | None:
    """Return the missed constraint that needs the most trials to settle, if any."""
    return _hardest_call(configuration, limits, [~limit.is_met[configuration] for limit in limits])


def _hardest_call(
    configuration: int, limits: Sequence[Limit], crossed: Sequence[Bools]
) -> CloseCall | None:
    """Return the close call that is hardest to settle. `crossed` has a mask per constraint."""
    calls = []
    for place, (limit, is_crossed) in enumerate(zip(limits, crossed, strict=True)):
        if not is_crossed.any():
            continue
        value, low, high = (numbers[configuration] for numbers in limit.estimates)
        bound = limit.bound
        reach = np.where(value <= bound, high - value, value - low)
        with np.errstate(divide="ignore", invalid="ignore"):
            narrowing = np.nan_to_num(reach / np.abs(bound - value), nan=np.inf, posinf=np.inf)
        condition = int(np.where(is_crossed, narrowing, -1).argmax())
        calls.append(CloseCall(configuration, place, condition, float(narrowing[condition])))
    return max(calls, key=lambda call: call.narrowing, default=None)
