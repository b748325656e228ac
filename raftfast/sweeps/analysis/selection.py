"""Selects points of a sweep, and arranges a result column in the shape of the sweep's grid."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from ..._util.array_types import Floats
from ...errors import InputError
from ..columns import SweepColumns
from ..specs.grid import Grid

MISSING = -1
"""The placeholder point number for a point with no result."""
FILTERED = -2
"""The placeholder point number for a point that was filtered out."""


def ranked(
    result: SweepColumns, metric: str, *, largest: bool = False, where: Sequence[str] = ()
) -> list[int]:
    """Return the points from `SweepColumns.ranked`, omitting points that had no election.

    The arguments are the same as for `SweepColumns.ranked`.
    """
    points = result.ranked(metric, largest=largest, where=where)
    left_out = result.without_election(result.column(metric))
    return [point for point in points if point not in left_out] if left_out else points


def numbers_of(result: SweepColumns, name: str, option: str = "by") -> Floats:
    """Return a column for all finished points. Raises InputError if the column is not numeric."""
    values = result[name]
    if values.dtype != np.float64:
        raise InputError(f"value {name}: must be a column with numbers", key=option)
    return values


@dataclass(frozen=True, slots=True)
class GridColumn:
    """A result column and its intervals, with one entry for each position in a sweep's grid.

    The entries follow the combinations of the axes, with the last axis varying fastest. The
    [[point]] tables come last. Unknown numbers are nan.

    Attributes:
        value: The values of the column.
        low: The lower ends of the intervals.
        high: The upper ends of the intervals.
        point: The point number at each position, or MISSING or FILTERED.
        ranked: The points that are neither missing nor filtered out, best first.
    """

    value: Floats
    low: Floats
    high: Floats
    point: NDArray[np.int64]
    ranked: Sequence[int]

    @classmethod
    def read(
        cls, result: SweepColumns, name: str, *, largest: bool = False, where: Sequence[str] = ()
    ) -> GridColumn:
        """Read a column. The arguments are the same as for `selection.ranked`.

        If the column has no intervals, `low` and `high` equal `value`. Raises InputError if the
        column is not numeric.
        """
        grid = Grid(result.spec.parts.axes, result.spec.parts.excludes, None)
        total = grid.total + len(result.spec.parts.points)
        places = np.append(grid.combinations, np.arange(grid.total, total))
        with result.unchanging():
            points_in_order = ranked(result, name, largest=largest, where=where)
            points = result["point"].astype(np.int64)
            columns = [numbers_of(result, column) for column in (name, *result.interval_of(name))]
        is_ranked = np.zeros(result.spec.size, dtype=bool)
        is_ranked[points_in_order] = True
        meets = is_ranked[points]
        numbers = np.full(total, MISSING)
        numbers[places[points]] = np.where(meets, points, FILTERED)
        spread = np.full((3, total), np.nan)
        spread[:, places[points[meets]]] = np.array(columns)[:, meets]
        return cls(spread[0], spread[1], spread[2], numbers, points_in_order)
