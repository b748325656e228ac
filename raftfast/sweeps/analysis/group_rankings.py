"""Ranks configurations instead of single points, for `top --per` and `top --frontier`.

A single point may be good only because its condition is mild. So each configuration is represented
by its *worst point*, which is the point of the condition in which its result is worst. A *place* is
the index of a finished point in the columns of the results.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from raftfast._util.type_aliases import Floats, Ints
from raftfast.sweeps.columns import SweepColumns
from raftfast.sweeps.storage.meta_table import STALL_COLUMNS
from raftfast.sweeps.storage.point_table import ROUGH
from .decision.configurations import ABSENT, arrange_grid
from .needless_limit import NEEDLESS
from .preparation import prepare_search
from .readings import NoSettingsError, Question
from .recommendation import SweepRecommendation
from .recommender import run_search
from .shown_rows import Shown


class Recommended(NamedTuple):
    """The worst points of a group's qualifying configurations, best first.

    `cells` has the stall metrics that were measured for the first of these points.
    """

    points: list[int]
    cells: dict[int, dict[str, Any]]
    recommendation: SweepRecommendation | None = None


def recommend_in_group(
    result: SweepColumns, question: Question, points: Ints, count: int
) -> Recommended:
    """Make a recommendation among the points of a group, and measure its `count` best rows."""
    with suppress(NoSettingsError):
        search = prepare_search(result, question, points)
        found = run_search(result, search, Shown(count, is_explained=False))
        rows = found.decision.order[: found.decision.qualifies.sum()].tolist()
        worst_points = [
            int(found.grid.points[row, found.values.worst_condition(row)]) for row in rows
        ]
        cells = {}
        for row, point in zip(rows[:count], worst_points, strict=False):
            values = found.stalls.values_at(row, found.values.worst_condition(row))
            if not np.isnan(values).any():
                rates = found.stalls.figures[NEEDLESS]
                highest = rates.at((row, int(np.nanargmax(rates.value[row]))))
                cells[point] = dict(zip(STALL_COLUMNS, values, strict=True))
                cells[point].update(
                    zip([NEEDLESS, *result.interval_of(NEEDLESS)], highest, strict=True)
                )
                cells[point][ROUGH] = bool(found.stalls.is_rough[row].any())
        return Recommended(worst_points, cells, found)
    return Recommended([], {})


def worst_points(
    result: SweepColumns, conditions: Collection[str], places: Ints, costs: Sequence[Floats]
) -> list[Ints]:
    """Return the worst point of each configuration in a group, for each column of `costs`.

    Smaller costs are better. A configuration is omitted if it lacks a cost in some condition,
    unless all configurations do.
    """
    finished = result["point"].astype(np.int64)
    points, _ = arrange_grid(result.spec, conditions, finished[places])
    grids = [
        np.where(points == ABSENT, np.nan, cost[finished.searchsorted(points)]) for cost in costs
    ]
    is_known = np.asarray(~np.isnan(np.array(grids)).any(axis=0))
    is_usable = np.asarray(is_known.any(axis=0))
    if not is_usable.any():
        return [np.zeros(0, dtype=np.int64) for _ in costs]
    kept = np.ix_(np.asarray(is_known[:, is_usable].all(axis=1)), is_usable)
    rows = np.arange(len(points[kept]))
    return [points[kept][rows, grid[kept].argmax(axis=1)] for grid in grids]
