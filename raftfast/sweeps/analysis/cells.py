"""Reads the results of a sweep into a table of settings and conditions."""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum
from typing import Any

import numpy as np

from ..._util.array_types import Bools, Floats, Ints
from ...statistics.metric import Metric
from ..columns import SweepColumns
from ..conditions import Condition
from ..storage.meta_table import FIGURES
from .regret import Estimates, Limit
from .selection import means_nothing
from .settings import ABSENT

NEEDLESS = "needless_per_month"


class State(IntEnum):
    """Whether a setting has a value in a condition, or else why it has none."""

    KNOWN = 0
    CENSORED = 1
    UNMEASURED = 2
    UNFINISHED = 3
    FAILED = 4
    EXCLUDED = 5


def is_from_stalls(column: str) -> bool:
    return Metric.of(column).column in FIGURES


def is_time(column: str) -> bool:
    return Metric.of(column).is_time or (is_from_stalls(column) and "_ms" in column)


def wanted_points(result: SweepColumns, filters: Sequence[Condition]) -> Bools:
    """Return whether each point of the sweep meets the filters, even if it is not finished."""
    is_wanted = np.ones(result.spec.size, dtype=bool)
    if not filters:
        return is_wanted
    finished = result["point"].astype(np.int64)
    is_wanted[finished] = False
    unfinished = np.flatnonzero(is_wanted).tolist()
    is_wanted[finished] = result.table.meet(filters)[0]
    values = {"point": unfinished, **result.spec.swept_values(unfinished, lambda value: value)}
    for rule in filters:
        # Other columns, such as the parts of a range, are known only for finished points.
        holds = rule.holds(values.get(rule.column, [None] * len(unfinished)))
        is_wanted[unfinished] &= np.array(holds, dtype=bool)
    return is_wanted


class Cells:
    """Reads the columns of the results in the shape of a table of points."""

    def __init__(self, result: SweepColumns, points: Ints) -> None:
        self._result = result
        self._points = points
        finished = result["point"].astype(np.int64)
        # The last place stands for the points without a row, including ABSENT.
        places = np.full(result.spec.size + 1, finished.size)
        places[finished] = np.arange(finished.size)
        self._places = places[points]

    def of(self, column: Floats | Bools | Ints, missing: float) -> Any:
        return np.append(column, missing)[self._places]

    def estimates(self, name: str) -> Estimates:
        low, high = self._result.interval_of(name) or (name, name)
        return Estimates(*(self.of(self._result[end], np.nan) for end in (name, low, high)))

    def limit(self, rule: Condition) -> Limit:
        is_met = self.of(self._result.table.meet([rule])[0], False)
        return Limit(rule, self.estimates(rule.column), is_met)

    def states(self, name: str) -> Ints:
        result = self._result
        is_unknown = np.isnan(result[name])
        finished = np.full(is_unknown.size, State.KNOWN)
        if is_from_stalls(name):
            finished[is_unknown] = State.UNFINISHED
            finished[np.isin(result["point"], list(result._store.meta.stall_problems()))] = (
                State.FAILED
            )
            finished[~is_unknown] = State.KNOWN
        else:
            finished[is_unknown] = State.UNMEASURED
            finished[is_unknown & (result["censored"] > 0)] = State.CENSORED
        finished[result.is_leaderless()] = State.CENSORED
        finished[means_nothing(result, name)] = State.UNMEASURED
        states: Ints = self.of(finished, State.UNFINISHED)
        states[np.isin(self._points, list(result._store.failures()))] = State.FAILED
        states[self._points == ABSENT] = State.EXCLUDED
        return states


def of_mildest_fault(result: SweepColumns, points: Ints, conditions: Sequence[str]) -> Cells:
    """Let the fault with the fewest needless elections stand for a cluster without any fault.

    Releases before 0.9.0 kept the keys of a fault, so that a flaky link stayed broken for years.
    """
    rates = Cells(result, points).of(result[NEEDLESS], np.nan)
    others = [key for key in conditions if key != "under"]
    groups: dict[str, list[int]] = {}
    for column, point in enumerate(points.max(axis=0).tolist()):
        values = result.spec.effective_values(point)
        groups.setdefault(repr([values[key] for key in others]), []).append(column)
    sources = points.copy()
    for columns in groups.values():
        own = rates[:, columns]
        mildest = np.lexsort([np.nansum(own, axis=0), np.isnan(own).sum(axis=0)])[0]
        sources[:, columns] = points[:, [columns[mildest]]]
    return Cells(result, sources)
