"""The numbers, labels and tooltips of the rows that `raftfast top` has chosen."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from raftfast._util.type_aliases import Floats
from raftfast._util.wording import number, shorten
from raftfast.scenarios.keys.labels import key_label
from raftfast.sweeps.analysis.ranking import BestPoints, PointRow
from .style import metric_factor, metric_name
from .sweep_columns import assignment, value_label

LABEL_MAX = 36
LOG_RATIO = 20
"""An axis becomes logarithmic if its values differ by more than this factor."""


def row_numbers(rows: Sequence[PointRow], name: str) -> Floats:
    return np.array([row.get(name) for row in rows], dtype=np.float64) * metric_factor(name)


def keys_label(keys: Sequence[str]) -> str:
    return shorten(" / ".join(map(key_label, keys)), 2 * LABEL_MAX)


def values_label(values: Mapping[str, Any], keys: Sequence[str]) -> str:
    return shorten(" / ".join(value_label(key, values[key]) for key in keys), LABEL_MAX)


def row_tooltip(row: PointRow, ranking: BestPoints, columns: Sequence[str]) -> str:
    """Return the text that an HTML report shows when the reader hovers over a point."""
    keys = [assignment(key, row[key]) for key in (*ranking.per, *ranking.settings)]
    values = [
        f"{metric_name(name)}: {number(metric_factor(name) * row[name], 4)}" for name in columns
    ]
    return "\n".join([*keys, *values])
