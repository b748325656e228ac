"""Formats the values, changes and intervals in the tables of `check` and `history`."""

import math
from typing import NamedTuple

from raftfast._util.wording import at_least, number, signed
from raftfast.checks.result import unit_suffix
from raftfast.comparisons.metrics import is_rate
from raftfast.statistics.differences import UNKNOWN, Ends
from raftfast.statistics.metric import Metric

_VALUE_DIGITS = 3
_CHANGE_DIGITS = 2
_EXTRA_PLACES_MAX = 2


class CellUnit(NamedTuple):
    """The unit of a cell, such as Unit(" s", 1000) for a metric that is measured in ms."""

    suffix: str
    size: float = 1.0


class ChangeCells(NamedTuple):
    """A change, such as "+34 %", and its interval, such as "33 to 35 %"."""

    change: str = ""
    interval: str = ""


def value_cell(metric: str, value: float | None, least: float | None, unit: CellUnit) -> str:
    """Format a value, or its lower bound `least` if censored trials leave the value unknown."""
    if least is not None:
        bound = value_text(metric, least / unit.size)
        return at_least(bound, is_time=Metric.of(metric).is_time) + unit.suffix
    if value is None:
        return ""
    return value_text(metric, value / unit.size) + unit.suffix


def value_text(metric: str, value: float, digits: int = _VALUE_DIGITS) -> str:
    if is_rate(metric) and 0 < value < 1:
        # An availability differs from 1 only after its leading nines.
        digits += math.floor(-math.log10(1 - value))
    return number(value, digits)


def relative_change(metric: str, old: float, new: float, interval: Ends) -> ChangeCells:
    """Format a change as a percentage if possible. `interval` is in the metric's unit."""
    if is_rate(metric):  # A percentage of a rare rate would treat the baseline as exact.
        return absolute_change(new - old, interval, CellUnit(" points", 0.01))
    if not old:
        return absolute_change(new, interval, CellUnit(unit_suffix(metric)))
    low, high = interval
    if low is not None and old > 0:
        low = max(low, -old)  # No metric can fall below 0.
    return absolute_change(new - old, (low, high), CellUnit(" %", abs(old) / 100))


def absolute_change(change: float, interval: Ends, unit: CellUnit) -> ChangeCells:
    """If one end of the interval is None, it is shown as "?"."""
    if change == 0 and interval == (0, 0):
        return ChangeCells("none")
    change /= unit.size
    low, high = (None if end is None else end / unit.size for end in interval)
    places = _places(change, low, high)
    change_text = signed(change, places) + unit.suffix
    if interval == UNKNOWN:
        return ChangeCells(change_text)
    low_text, high_text = (signed(end, places).removeprefix("+") for end in (low, high))
    return ChangeCells(change_text, f"{low_text} to {high_text}{unit.suffix}")


def _places(change: float, low: float | None, high: float | None) -> int:
    """Return the decimals for two digits, or more if the interval's ends would look equal."""
    sizes = [abs(part) for part in (change, low, high) if part and math.isfinite(part)]
    whole_digits = math.floor(math.log10(max(sizes, default=1.0))) + 1
    places = max(0, _CHANGE_DIGITS - whole_digits)
    if low is None or high is None or low == high:
        return places
    for more_places in range(places, places + _EXTRA_PLACES_MAX + 1):
        if round(low, more_places) != round(high, more_places):
            return more_places
    return places
