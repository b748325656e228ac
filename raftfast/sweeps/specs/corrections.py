"""Finds the corrected rules that concern a sweep."""

from __future__ import annotations

from ...scenarios.corrections import LATEST, corrected_rules
from ...scenarios.preset import is_before
from .spec import Spec

_TABLES = ("cluster", "scenario", "stop")


def corrections_since(spec: Spec, version: str) -> list[str]:
    """Return the names of the rules that were corrected after `version`, and can change a point."""
    if not is_before(version, LATEST):
        return []
    # Building a scenario is slow, so only the points that differ in these tables are examined.
    examples = set(spec.strategy_points())
    for table in _TABLES:
        examples.update(spec.distinct_points(table))
    rules = (corrected_rules(spec.scenario(point), version) for point in sorted(examples))
    return list(dict.fromkeys(rule for of_point in rules for rule in of_point))
