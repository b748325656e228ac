"""Finds the limits that a configuration meets or misses perhaps only by chance."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from ..._util.array_types import Bools
from .limits import Limit


class CloseCall(NamedTuple):
    """A setting whose interval crosses a limit.

    Attributes:
        limit: The position of the limit among all limits.
        narrowing: The factor by which the interval must shrink to clear the limit, or inf.
    """

    setting: int
    limit: int
    condition: int
    narrowing: float


def narrow_pass(setting: int, limits: Sequence[Limit]) -> CloseCall | None:
    """Return the limit that a qualifying configuration is least sure to meet, if there is any."""
    return _hardest(setting, limits, [~limit.is_surely_met[setting] for limit in limits])


def narrow_miss(setting: int, limits: Sequence[Limit]) -> CloseCall | None:
    """Return the hardest to settle of the limits that a configuration misses."""
    return _hardest(setting, limits, [~limit.is_met[setting] for limit in limits])


def _hardest(setting: int, limits: Sequence[Limit], crossed: Sequence[Bools]) -> CloseCall | None:
    """Return the hardest of a setting's close calls. `crossed` marks them for each limit."""
    calls = []
    for place, (limit, is_crossed) in enumerate(zip(limits, crossed, strict=True)):
        if not is_crossed.any():
            continue
        value, low, high = (figures[setting] for figures in limit.estimates)
        bound = limit.bound
        reach = np.where(value <= bound, high - value, value - low)
        with np.errstate(divide="ignore", invalid="ignore"):
            narrowing = np.nan_to_num(reach / np.abs(bound - value), nan=np.inf, posinf=np.inf)
        condition = int(np.where(is_crossed, narrowing, -1).argmax())
        calls.append(CloseCall(setting, place, condition, float(narrowing[condition])))
    return max(calls, key=lambda call: call.narrowing, default=None)
