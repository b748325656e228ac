"""Finds the corrections that affect a sweep's results."""

from __future__ import annotations

import warnings

from ...errors import Notice
from ...scenarios.corrections import LATEST, behaviour_corrections
from ...scenarios.description import find_preset
from ...scenarios.preset import is_before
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


def warn_of_old_braft(spec: Spec, path: str) -> None:
    """Warn if a stored sweep has the braft preset of 0.11.0 or earlier, which polled all timers."""
    presets = (layer for layer in spec.parts.base.all_layers() if find_preset([layer]) == "braft")
    if any("timeouts.poll_ms" in layer.values for layer in presets):
        problem = "this sweep has an old braft preset, whose late heartbeats cause false elections"
        remedy = "to correct that, repeat the sweep with a new file"
        warnings.warn(f"{path}: {problem}; {remedy}", Notice, stacklevel=2)
