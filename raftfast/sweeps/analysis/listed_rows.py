"""Chooses the configurations that a report lists, so that the search can measure them.

A large sweep has many configurations that differ only in *minor keys*, and only one of them is
listed. Such a key changes the best configuration's result by at most 10 %, over all its values and
in every condition.
"""

from collections.abc import Collection, Iterable, Iterator
from itertools import islice

import numpy as np

from raftfast._util.type_aliases import Bools, Ints
from .decision.configurations import combination_numbers
from .recommendation import SweepRecommendation

ROWS_ON_TERMINAL = 6
ROWS_MAX = 16
"""The number of configurations that an HTML report or a plot can list."""
_LARGE = ROWS_MAX
"""A sweep with more configurations does not fit in any table or plot."""
_LITTLE_EFFECT = 0.1
"""The fraction of the best configuration's result by which a minor key may change that result."""


class SimilarRows:
    """The groups of a recommendation's rows that differ only in minor keys.

    Attributes:
        minor_keys: The choices that, over all their values and in every condition, hardly change
            the result of the best configuration. A small sweep has none.
    """

    def __init__(self, recommendation: SweepRecommendation) -> None:
        self._recommendation = recommendation
        self.minor_keys = self._find_minor_keys()
        self._groups = np.arange(len(recommendation.grid.points))
        if self.minor_keys:
            self._groups = self._groups_without(self.minor_keys)

    def distinct(self, rows: Iterable[int]) -> Iterator[int]:
        """Yield the first of these rows in each group."""
        seen = set()
        for row in rows:
            if self._groups[row] not in seen:
                seen.add(self._groups[row])
                yield int(row)

    def _find_minor_keys(self) -> list[str]:
        recommendation = self._recommendation
        if len(recommendation.grid.points) <= _LARGE:
            return []
        values = recommendation.values.expected
        best = recommendation.decision.order[0]
        is_close = (abs(values - values[best]) <= _LITTLE_EFFECT * abs(values[best])).all(axis=1)
        minor_keys: list[str] = []
        for axis in recommendation.spec.parts.axes:
            if axis.keys[0] not in recommendation.question.choices:
                continue
            groups = self._groups_without(axis.keys)
            is_variant = groups == groups[best]
            if is_variant.sum() > 1 and is_close[is_variant].all():
                minor_keys += axis.keys
        if minor_keys and np.ptp(self._groups_without(minor_keys)) == 0:
            return []  # No other key would take the rows.
        return minor_keys

    def _groups_without(self, keys: Collection[str]) -> Ints:
        """Return a number for each row, which is equal for rows that differ only in these keys."""
        recommendation = self._recommendation
        others = [key for key in recommendation.question.choices if key not in keys]
        examples = recommendation.grid.points.max(axis=1)
        return combination_numbers(recommendation.spec, others, examples)


def listed_rows(
    recommendation: SweepRecommendation,
    similar: SimilarRows,
    max_rows: int,
    named: int | None = None,
    among: Bools | None = None,
) -> list[int]:
    """Return the best configurations `among` the given ones, by default the measured ones.

    Faster configurations that do not qualify come first, because they show the trade-off. Up to a
    third of the rows is reserved for them, starting with the row that the text has `named`.
    """
    decision = recommendation.decision
    if among is None:
        among = recommendation.stability.is_measured
    order = decision.order[among[decision.order]]
    leading = list(islice(similar.distinct(order), max_rows))
    if recommendation.winner is None:
        return with_current(recommendation.current, leading, max_rows)

    worst_regrets = np.fmax.reduce(decision.regrets, axis=1)
    is_faster = ~decision.qualifies & (worst_regrets < worst_regrets[recommendation.winner])
    faster = order[is_faster[order]].tolist()
    if named is not None:
        faster.insert(0, named)
    reserved = islice(similar.distinct(faster), max_rows // 3)
    rows = list(dict.fromkeys([*reserved, *leading]))[:max_rows]
    rows = with_current(recommendation.current, rows, max_rows)

    top = [row for row in rows if is_faster[row] or row == named]
    top.sort(key=lambda row: np.nanmean(decision.regrets[row]))
    return [*top, *(row for row in rows if row not in top)]


def with_current(current: int | None, rows: list[int], max_rows: int) -> list[int]:
    """Add the row of the current setting, if need be in place of the last one."""
    return rows if current is None or current in rows else [*rows[: max_rows - 1], current]
