"""Lets a sweep that continues a results file keep the stalls and crashes of that file."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import closing
from typing import Any

from raftfast._util.type_aliases import FilePath
from .storage.opening import open_existing


def stall_arguments(stored: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the arguments of `sweep` that repeat the stalls and crashes of a results file."""
    if stored is None:
        return {}
    stalls = (stored["per_day"], stored["for_ms"]) if stored["for_ms"] else "own"
    return {"stalls": stalls, "crashes_per_month": stored["crashes"]}


def kept_stalls(
    source: FilePath, destination: FilePath, stalls: Any, crashes_per_month: float | None
) -> tuple[Any, float | None]:
    """Return the given stalls and crashes, and the stored ones for those that are not given."""
    # The destination comes first, because it may have been started with other stalls.
    stored = stall_arguments(_stored_stalls(destination) or _stored_stalls(source))
    if not stored:
        return stalls, crashes_per_month
    if stalls is None:
        return stored["stalls"], stored["crashes_per_month"]
    if crashes_per_month is None:
        return stalls, stored["crashes_per_month"]
    return stalls, crashes_per_month


def _stored_stalls(path: FilePath) -> dict[str, Any] | None:
    store = open_existing(path)
    if store is None:
        return None
    with closing(store):
        return store.meta.stalls()
