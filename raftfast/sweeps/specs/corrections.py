"""Finds the corrections that affect a sweep's results."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from functools import cache

from raftfast.errors import Notice
from raftfast.scenarios.description import find_preset
from raftfast.scenarios.diagnostics.corrections import LATEST, behaviour_corrections
from raftfast.scenarios.preset import is_before, packaged_toml
from .spec import Spec

_TABLES = ("cluster", "protocol", "scenario", "stop")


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


@cache
def _misleading_presets() -> Mapping[str, Mapping[str, str]]:
    return dict(packaged_toml("earlier_presets.toml")["misleading"])


def warn_of_old_presets(spec: Spec, path: str) -> None:
    """Warn if a stored sweep has an earlier version of a preset whose results mislead."""
    misleading = _misleading_presets()
    for layer in spec.parts.base.all_layers():
        name = find_preset([layer]) or ""
        if name in misleading and misleading[name]["key"] in layer.values:
            problem = f"this sweep has an old {name} preset, {misleading[name]['flaw']}"
            remedy = "to correct that, repeat the sweep with a new file"
            warnings.warn(f"{path}: {problem}; {remedy}", Notice, stacklevel=2)
