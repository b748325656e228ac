"""Selects points of a sweep by conditions, also by the value of a key; reads a column of them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from ..errors import InputError
from ..scenarios.messages import Origin
from ..specs.axes import comparable, parse_list
from ..specs.grid import Grid
from ..statistics.summary import Floats
from ..sweeps.results import SweepResult

_EQUAL = re.compile(r"\s*([^\s<>=]+)\s*==?\s*(.*)", re.S)

Accepted = list[tuple[str, set[object]]]
"""Keys, each with its accepted values in the form of `comparable`."""


def conditions(result: SweepResult, where: Sequence[str]) -> tuple[list[str], Accepted]:
    """Split conditions into those that `SweepResult.ranked` takes, and KEY=VALUE for swept keys.

    VALUE is written as for the option -L; with several, any of them will do. Raises InputError for
    an invalid value, and for "=" with an unknown column.
    """
    compared: list[str] = []
    accepted: Accepted = []
    for text in where:
        found = _EQUAL.fullmatch(text)
        if found is None:
            compared.append(text)
        elif found[1] in result.keys_swept:
            with Origin("where").blamed():
                (values,) = parse_list(f"{found[1]}={found[2]}").columns
            accepted.append((found[1], {*map(comparable, values)}))
        else:
            result.column(found[1])
            compared.append(text)
    return compared, accepted


def ranked(
    result: SweepResult, metric: str, *, largest: bool = False, where: Sequence[str] = ()
) -> list[int]:
    """The points of `SweepResult.ranked`, which describes the arguments, for all `conditions`."""
    compared, accepted = conditions(result, where)
    points = result.ranked(metric, largest=largest, where=compared)
    if not accepted:
        return points
    rows = result.rows(["point", *(key for key, _ in accepted)])
    meet = {
        row["point"]
        for row in rows
        if all(comparable(row[key]) in values for key, values in accepted)
    }
    return [point for point in points if point in meet]


@dataclass(frozen=True, slots=True)
class GridColumn:
    """The values of a column and the ends of their intervals; nan for what is not known.

    They are in the order of the combinations of the axes, the last one varying fastest, then of
    every [[point]]. point: the number of each point; -1 where there is no result. ranked: the
    points with a result, the best one first.
    """

    value: Floats
    low: Floats
    high: Floats
    point: NDArray[np.int64]
    ranked: Sequence[int]

    @classmethod
    def read(
        cls, result: SweepResult, name: str, *, largest: bool = False, where: Sequence[str] = ()
    ) -> GridColumn:
        """Read a column. The arguments are those of `selection.ranked`.

        A column without intervals has itself as both ends. Raises InputError if it has no numbers.
        """
        grid = Grid(result.spec.parts.axes, result.spec.parts.excludes, None)
        total = grid.total + len(result.spec.parts.points)
        places = np.append(grid.combinations, np.arange(grid.total, total))
        points = result["point"].astype(np.int64)
        points_in_order = ranked(result, name, largest=largest, where=where)
        meets = np.isin(points, points_in_order)
        found = places[points[meets]]

        def spread(column: str) -> Floats:
            cells = result[column if column in result.columns else name]
            if cells.dtype != np.float64:
                raise InputError(f"value {name}: must be a column with numbers", key="by")
            values = np.full(total, np.nan)
            values[found] = cells[meets]
            return values

        numbers = np.full(total, -1)
        numbers[found] = points[meets]
        value, low, high = map(spread, (name, f"{name}.low", f"{name}.high"))
        return cls(value, low, high, numbers, points_in_order)
