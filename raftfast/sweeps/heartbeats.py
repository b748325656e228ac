"""Finds out whether a sweep varies the heartbeat interval in finer steps than its ticks allow."""

from __future__ import annotations

from ..scenarios.caveats import tick_caveats
from .specs.spec import Spec


def rounding_notes(spec: Spec) -> list[str]:
    """Return the note of the first point whose heartbeat interval is rounded, if any."""
    if "timeouts.heartbeat_ms" not in spec.keys:
        return []
    for point in spec.distinct_points("timeouts"):
        timeouts = spec.table("timeouts", point)
        if any(tick_caveats(timeouts, {})):  # A whole scenario is slower to build.
            return list(tick_caveats(timeouts, spec.scenario(point).declared_settings))
    return []
