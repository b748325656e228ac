"""Averages the differences between many points of a sweep from its stored columns.

Comparing two points' histograms takes milliseconds, which adds up to minutes in a large sweep. A
*group* is the points that differ only in the compared key. It is *regular* if none of its trials is
censored or unsafe, so that the columns have all that an average needs.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.statistics.differences import UNKNOWN, Difference, quotient
from raftfast.sweeps.analysis.decision.cells import Cells
from raftfast.sweeps.analysis.decision.configurations import ABSENT, arrange_grid
from raftfast.sweeps.analysis.decision.problems import sampled_points
lazy from raftfast.sweeps.results import SweepResult

_CLEAR = 1.0
"""An average of this many widths of its interval keeps its verdict when p-values are corrected."""
_CONTESTED_MAX = 8  # for each metric and each direction


class _Differences(NamedTuple):
    """Arrays with a row for each group and a column for each value. nan is unknown."""

    value: Floats
    reference: Floats
    low: Floats
    high: Floats

    @property
    def clarities(self) -> Floats:
        """Each difference as a multiple of its interval's width, or 0 if that is unknown."""
        with np.errstate(divide="ignore", invalid="ignore"):
            return np.nan_to_num((self.value - self.reference) / (self.high - self.low))

    @property
    def ratios(self) -> Floats:
        with np.errstate(divide="ignore", invalid="ignore"):
            return np.nan_to_num(self.value / self.reference)


class GroupGrid:
    """The finished `points` of a sweep, with a row for each group and a column for each value."""

    def __init__(self, result: SweepResult, by: str, points: Sequence[int]) -> None:
        self._result = result
        self.points, _ = arrange_grid(result.spec, [by], np.array(points))
        self._cells = Cells(result, self.points)

    def are_regular(self) -> Bools:
        censored, violations = self._cells.columns(["censored", "violations"])
        return np.asarray(~((censored > 0) | (violations > 0)).any(axis=1))

    def contested_columns(self, metrics: Iterable[str], reference: int, rows: Ints) -> set[int]:
        """Return the values whose groups may have a verdict that their average lacks.

        Of many such values, return an evenly spaced sample that includes the most likely one.
        """
        contested: set[int] = set()
        for metric in metrics:
            differences = self._differences(metric, reference, rows)
            is_known = ~np.isnan(differences.value)
            totals = _Differences(*(array.sum(axis=0, where=is_known) for array in differences))
            for sign in 1, -1:
                is_hidden = sign * totals.clarities < _CLEAR
                clearest_groups = (sign * differences.clarities).max(axis=0)
                hidden = sorted(np.flatnonzero(is_hidden).tolist(), key=clearest_groups.item)
                contested.update(sampled_points(hidden, _CONTESTED_MAX))
        return contested

    def extreme_rows(
        self, metrics: Iterable[str], reference: int, rows: Ints, columns: Sequence[int]
    ) -> set[int]:
        """Return the rows with the clearest and the largest differences in either direction."""
        extremes: set[int] = set()
        for metric in metrics:
            differences = self._differences(metric, reference, rows)
            for size in differences.clarities[:, columns], differences.ratios[:, columns]:
                extremes.update(
                    rows[[size.max(axis=1).argmax(), size.min(axis=1).argmin()]].tolist()
                )
        return extremes

    def are_identical(self, reference: int) -> Bools:
        """Return whether each point has the same trials as the reference of its group."""
        digests = self._cells.of(self._result["digest"], missing=-1)
        return np.asarray(digests == digests[:, [reference]])

    def averages(self, metric: str, reference: int, rows: Ints) -> list[Difference | None]:
        """Return each value's mean difference over these rows, or None if a value is unknown."""
        differences = self._differences(metric, reference, rows)
        are_present = self.points[rows] != ABSENT
        return [
            _average(_Differences(*(array[is_present, column] for array in differences)))
            for column, is_present in enumerate(are_present.T)
        ]

    def load(self, metrics: Iterable[str]) -> None:
        names = [name for metric in metrics for name in (metric, *self._result.interval_of(metric))]
        self._result.table.columns([*names, "digest"])  # This takes a single pass over the file.

    def _differences(self, metric: str, reference: int, rows: Ints) -> _Differences:
        value, low, high = (array[rows] for array in self._cells.estimates(metric))
        old, old_low, old_high = (array[:, [reference]] for array in (value, low, high))
        # The method of variance estimates recovery combines two intervals, even asymmetric ones.
        below = np.hypot(value - low, old_high - old)
        above = np.hypot(high - value, old - old_low)
        change = value - old
        return _Differences(
            value, np.broadcast_to(old, value.shape), change - below, change + above
        )


def _average(differences: _Differences) -> Difference | None:
    if not differences.value.size:
        return None
    means = [float(array.mean()) for array in differences]
    value, reference, low, high = (None if np.isnan(mean) else mean for mean in means)
    if value is None or reference is None:
        return None
    return Difference(
        reference=reference,
        value=value,
        difference=value - reference,
        ci95=(low, high),
        p=1.0,  # The average of all groups derives its own p-value from the interval.
        ratio=quotient(value, reference),
        ratio_ci95=UNKNOWN,
    )
