"""Finds what a reader looks for on a frontier: the winner, the current setting and the limits."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from raftfast.sweeps.columns import SweepColumns, running_clusters
from raftfast.sweeps.filters import Condition
from raftfast.sweeps.sweep_clusters import CLUSTERS
from .best_points import frontier_rows
from .group_rankings import recommend_in_group
from .needless_limit import DEFAULT_CONSTRAINT, NEEDLESS
from .ranking import BestPoints, Group, PointRow
from .readings import NoSettingsError, PointGrid, Question
from .recommendation import SweepRecommendation
from .recommender import recommend


class Landmarks(NamedTuple):
    """The marks of a frontier.

    Attributes:
        winners: The points that stand for the recommended configuration of each group.
        current: The same for the setting that the user has today.
        dominated: For each group, the rows of these points if they are not on its frontier.
        limits: The constraints on the two columns of the frontier.
    """

    winners: Collection[int]
    current: Collection[int]
    dominated: Sequence[Sequence[PointRow]]
    limits: Sequence[Condition]

    def breaks_limit(self, row: PointRow) -> bool:
        return not all(limit.holds([row[limit.column]])[0] for limit in self.limits)


def find_landmarks(
    result: SweepColumns, ranking: BestPoints, by: str | None, largest: bool | None
) -> Landmarks:
    """`by` and `largest` are the user's options, so that the winner is that of a plain `top`."""
    winners: set[int] = set()
    current: set[int] = set()
    dominated = []
    for group in ranking.groups:
        found = _recommendation(result, ranking, group, by, largest)
        winner = _points_of(found.grid, found.winner, group) if found else set()
        now = _points_of(found.grid, found.current, group) if found else set()
        winners |= winner
        current |= now
        missing = sorted((winner | now) - {row["point"] for row in group.rows})
        dominated.append(frontier_rows(result, ranking, group, missing))
    return Landmarks(winners, current, dominated, _limits(result, ranking))


def _recommendation(
    result: SweepColumns, ranking: BestPoints, group: Group, by: str | None, largest: bool | None
) -> SweepRecommendation | None:
    clusters = running_clusters(result)
    with suppress(NoSettingsError), clusters.progress(0, CLUSTERS) as progress:
        if not ranking.per:
            return recommend(result, by, where=ranking.where, largest=largest, progress=progress)
        question = Question(result, by, ranking.where, over=None, largest=largest)
        points = result["point"].astype(np.int64)[group.places]
        with clusters.measurements.session(progress):
            return recommend_in_group(result, question, points, count=1).recommendation
    return None


def _points_of(grid: PointGrid, row: int | None, group: Group) -> set[int]:
    """Return the point that stands for a configuration, or none if each condition has its own."""
    if row is None:
        return set()
    points = set(grid.points[row].tolist()).intersection(group.points)
    return points if len(points) == 1 else set()


def _limits(result: SweepColumns, ranking: BestPoints) -> list[Condition]:
    columns = ranking.by, ranking.frontier
    where = list(ranking.where)
    if NEEDLESS in columns and NEEDLESS not in ranking.filtered:
        where.append(DEFAULT_CONSTRAINT)
    return [one for one in result.conditions(where) if one.column in columns and one.is_order]
