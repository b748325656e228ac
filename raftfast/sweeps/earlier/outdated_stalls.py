"""Finds the stored stall metrics that a correction has outdated."""

from __future__ import annotations

from collections.abc import Iterator

from raftfast.scenarios.earlier.versions import is_before
from raftfast.sweeps.storage.point_table import PointTable
from raftfast.sweeps.storage.store import Store
from .corrections import STALL_MARKS, STALLS_WITH_FAULT, StallMetrics, corrections_of
from .stall_conditions import StalledSweep


def points_with_fault(store: Store, table: PointTable) -> set[int]:
    """Return the points whose stalls were simulated with the keys of a built-in scenario."""
    return set(_concerned(store, table, [STALLS_WITH_FAULT]))


def points_without_fault(store: Store) -> set[int]:
    """Return the points whose stalls were certainly simulated without a built-in scenario."""
    return store.meta.marked_points(STALLS_WITH_FAULT.mark)


def has_outdated_points(store: Store, table: PointTable) -> bool:
    """Return whether resuming the sweep would correct some stall metrics."""
    return next(_outdated_points(store, table), None) is not None


def points_to_correct(store: Store, table: PointTable, *, has_new_points: bool) -> set[int]:
    points = set(_outdated_points(store, table))
    # Values with a fault stay unless they would mix with values without it.
    if has_new_points or points_without_fault(store):
        points |= points_with_fault(store, table)
    return points


def stays_precise(store: Store) -> bool:
    """Return whether the sweep began before there were rough stall metrics."""
    return is_before(store.meta.definition()["version"], "0.17.0")


def _outdated_points(store: Store, table: PointTable) -> Iterator[int]:
    corrections = [row for row in corrections_of(StallMetrics) if row is not STALLS_WITH_FAULT]
    return _concerned(store, table, corrections)


def _concerned(store: Store, table: PointTable, corrections: list[StallMetrics]) -> Iterator[int]:
    unmarked = store.meta.stall_metrics().keys() - store.meta.marked_points(STALL_MARKS[-1])
    if not unmarked or not store.meta.stalls():  # The latest mark implies all others.
        return
    sweep = StalledSweep(table.spec, store.meta)
    for correction in corrections:
        points = unmarked - store.meta.marked_points(correction.mark)
        yield from (point for point in points if correction.concerns(sweep, point))
