"""Finds the corrections that affect a sweep's results."""

from __future__ import annotations

from ...scenarios.corrections import LATEST, behaviour_corrections
from ...scenarios.preset import is_before
from .spec import Spec

_TABLES = ("cluster", "scenario", "stop")


def corrections_since(spec: Spec, version: str) -> list[str]:
    """Return the names of the corrections since `version` that can change a point."""
    if not is_before(version, LATEST):
        return []
    # Building a scenario is slow, so only the points that differ in these tables are examined.
    examples = set(spec.strategy_points())
    for table in _TABLES:
        examples.update(spec.distinct_points(table))
    names: list[str] = []
    for point in sorted(examples):
        names += behaviour_corrections(spec.scenario(point), version)
    return list(dict.fromkeys(names))
