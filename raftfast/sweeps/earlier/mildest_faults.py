"""Lets a recommendation use stall metrics that were simulated together with a fault."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from raftfast._util.array_types import Ints
from raftfast.sweeps.analysis.decision.cells import NEEDLESS, Cells
from raftfast.sweeps.columns import SweepColumns


def mildest_fault_cells(result: SweepColumns, points: Ints, conditions: Sequence[str]) -> Cells:
    """Use the fault with the fewest needless elections as a proxy for a fault-free cluster.

    Releases before 0.9.0 kept the fault's keys, so a flaky link stayed broken for years.
    """
    rates = Cells(result, points).of(result[NEEDLESS], np.nan)
    others = [key for key in conditions if key != "under"]
    groups: dict[str, list[int]] = {}
    for column, point in enumerate(points.max(axis=0).tolist()):
        values = result.spec.effective_values(point)
        groups.setdefault(repr([values[key] for key in others]), []).append(column)
    sources = points.copy()
    for columns in groups.values():
        group_rates = rates[:, columns]
        mildest = np.lexsort([np.nansum(group_rates, axis=0), np.isnan(group_rates).sum(axis=0)])[0]
        sources[:, columns] = points[:, [columns[mildest]]]
    return Cells(result, sources)
