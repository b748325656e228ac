"""Finds the corrections that affect a sweep's results."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from contextlib import suppress
from functools import cache

from raftfast.errors import InputError, Notice
from raftfast.scenarios.description import find_preset
from raftfast.scenarios.diagnostics.corrections import LATEST, behaviour_corrections, preset_flaws
from raftfast.scenarios.earlier.versions import is_before
from raftfast.scenarios.preset import load, names, packaged_toml
from raftfast.scenarios.values.user_values import Layer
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
    corrections: list[str] = []
    for point in sorted(examples):
        corrections += behaviour_corrections(spec.scenario(point), version)
    return list(dict.fromkeys(corrections))


@cache
def _misleading_presets() -> Mapping[str, Mapping[str, str]]:
    return dict(packaged_toml("earlier/presets.toml")["misleading"])


def warn_of_old_presets(spec: Spec, path: str) -> None:
    """Warn if a stored sweep has an earlier version of a preset whose results mislead."""
    misleading = _misleading_presets()
    for layer in spec.parts.base.all_layers():
        name = find_preset([layer]) or ""
        flaws = _flaws_at_points(spec, name, layer)
        if name in misleading and misleading[name]["key"] in layer.values:
            flaws = [misleading[name]["flaw"]]
        for flaw in flaws:
            problem = f"this sweep has an old {name} preset, {flaw}"
            remedy = "to correct that, repeat the sweep with a new file"
            warnings.warn(f"{path}: {problem}; {remedy}", Notice, stacklevel=2)


def _flaws_at_points(spec: Spec, name: str, layer: Layer) -> list[str]:
    """Return the flaws of a stored preset that affect some of the sweep's points."""
    if name not in names():
        return []
    today = load(name).get("protocol", {})
    if all(layer.values.get(f"protocol.{key}") == value for key, value in today.items()):
        return []
    flaws: list[str] = []
    for point in spec._covering_points(range(spec.size)):
        with suppress(InputError):  # An invalid point has no results.
            scenario = spec.scenario(point)
            if scenario._real_system.preset == name:
                flaws += preset_flaws(scenario, today)
    return list(dict.fromkeys(flaws))
