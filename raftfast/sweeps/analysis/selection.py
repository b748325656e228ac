"""Selects points of a sweep, and arranges a result column in the shape of the sweep's grid."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import compress

import numpy as np

from raftfast._util.arguments import caller_origin
from raftfast._util.error_messages import hint
from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.errors import InputError
from raftfast.runs.inapplicable_metrics import inapplicability
from raftfast.scenarios.keys.short_keys import resolve_key
from raftfast.statistics.metric import Metric
from raftfast.sweeps.columns import SweepColumns
from raftfast.sweeps.specs.axes import BASE_KEYS
from raftfast.sweeps.specs.spec import grid_of

MISSING = -1
"""The placeholder point number for a point with no result."""
FILTERED = -2
"""The placeholder point number for a point that was filtered out."""

_APPLICABILITY_KEYS = (*BASE_KEYS, "scenario.kind", "stop.", "clients.lease", "cluster.")
"""The prefixes of the keys that decide whether a metric applies to a point."""


def inapplicable_mask(result: SweepColumns, column: str) -> Bools:
    """Return, for each finished point, whether its kind of trial cannot measure a column.

    If no point can measure it, the result is all False, unless the column is an election time. The
    user has then been warned, and gets the constant that was asked for.
    """
    points = result["point"].astype(np.int64)
    metric = Metric.of(column)
    lacks_election = np.isin(points, list(result.without_election(column)))
    keys = [key for key in result.keys_swept if key.startswith(_APPLICABILITY_KEYS)]
    depends_on_values = metric.winner is not None or metric.over_ms is not None
    depends_on_kind = any(inapplicability(column, kind) for kind in result.spec.kinds)
    if lacks_election.any() or not keys or not (depends_on_values or depends_on_kind):
        return lacks_election
    kinds = list(map(repr, zip(*result.table.columns(keys), strict=True)))
    examples = dict(zip(kinds, points.tolist(), strict=True))
    is_inapplicable = {
        kind: inapplicability(column, result.spec.simulated(point)) is not None
        for kind, point in examples.items()
    }
    if all(is_inapplicable.values()):
        return lacks_election
    return np.array([is_inapplicable[kind] for kind in kinds])


def numeric_column(result: SweepColumns, name: str, option: str = "by") -> Floats:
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
    point: Ints
    ranked: Sequence[int]

    @classmethod
    def read(
        cls, result: SweepColumns, name: str, *, largest: bool = False, where: Sequence[str] = ()
    ) -> GridColumn:
        """Read a column. The arguments are the same as for `SweepColumns.ranked`.

        Points at which the column means nothing count as filtered out. If the column has no
        intervals, `low` and `high` equal `value`. Raises InputError if the column is not numeric.
        """
        grid = grid_of(result.spec)
        total = grid.total + len(result.spec.parts.points)
        places = np.append(grid.combinations, np.arange(grid.total, total))
        points_in_order = result.ranked(name, largest=largest, where=where)
        with result.unchanging():
            points = result["point"].astype(np.int64)
            columns = [
                numeric_column(result, column) for column in (name, *result.interval_of(name))
            ]
            meaningless = points[inapplicable_mask(result, result.column(name))]
        if meaningless.size:
            is_kept = ~np.isin(points_in_order, meaningless)
            points_in_order = list(compress(points_in_order, is_kept))
        is_ranked = np.zeros(result.spec.size, dtype=bool)
        is_ranked[points_in_order] = True
        meets = is_ranked[points]
        numbers = np.full(total, MISSING)
        numbers[places[points]] = np.where(meets, points, FILTERED)
        spread = np.full((3, total), np.nan)
        spread[:, places[points[meets]]] = np.array(columns)[:, meets]
        return cls(spread[0], spread[1], spread[2], numbers, points_in_order)


def default_sort_column(result: SweepColumns) -> str:
    statistic = "mean" if result.main_time == "unavailable_ms" else "p99"
    return f"{result.main_time}.{statistic}"


def swept_key(result: SweepColumns, key: str, option: str, others: Sequence[str] = ()) -> str:
    """Return the full name of a swept key or of one of the `others`, or raise InputError."""
    keys = result.keys_swept
    key = resolve_key(key, keys) or resolve_key(key, others) or key
    if key not in keys and key not in others:
        remedy = hint(key, keys, f"the sweep varies {', '.join(keys)}")
        raise caller_origin(option).wrong(key, f"not a swept key; {remedy}")
    return key
