"""Finds the configurations of a large sweep that differ only in keys of little effect.

Such a key changes the best configuration's result by at most 10 %, over all its values and in every
condition.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

import numpy as np

from raftfast._util.array_types import Ints
from raftfast.sweeps.analysis.decision.configurations import combination_numbers
from raftfast.sweeps.analysis.recommendation import SweepRecommendation

_LARGE = 16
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
        self._groups = np.arange(len(recommendation.points))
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
        if len(recommendation.points) <= _LARGE:
            return []
        values = recommendation.estimates.value
        best = recommendation.decision.order[0]
        is_close = (abs(values - values[best]) <= _LITTLE_EFFECT * abs(values[best])).all(axis=1)
        minor_keys: list[str] = []
        for axis in recommendation.spec.parts.axes:
            if axis.keys[0] not in recommendation.choices:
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
        others = [key for key in recommendation.choices if key not in keys]
        numbers = combination_numbers(recommendation.spec, others)
        groups: Ints = numbers[recommendation.points.max(axis=1)]
        return groups
