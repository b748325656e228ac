"""Describes what the points of a sweep simulate, and where that differs from the real system."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ..._util.wording import plural
from ...scenarios.round_trips import explanation
from ...sweeps.round_trips import beyond_limit, named_points
from .document import Strong
from .rates import crashes_text, stalls_text
from .words import describe, fault_lines, without_stop_rule

if TYPE_CHECKING:
    from ...scenarios.scenario import Scenario
    from ...sweeps.columns import SweepColumns
    from ...sweeps.specs.spec import Spec

_DESCRIBED = 50
"""The number of points that are compared to find out what all points have in common."""
_ROUND_TRIPS_CHECKED = 1000


def facts(result: SweepColumns) -> str:
    """Return the name of the sweep, if it has one, and a description of what was simulated."""
    spec = result.spec
    more = " or more" if spec.adaptive else ""
    trials = f"{spec.trials:,}{more} {plural('trial', spec.trials)} per point"
    if "seed" not in spec.keys:
        trials += f", seed {spec.seed}"
    what = "; ".join(filter(None, [", ".join(_common(spec)), trials]))
    return ": ".join(filter(None, [spec.name, what]))


def facts_of_figures(result: SweepColumns) -> str:
    """Like `facts`, for the figures that come from long runs with stalls instead of trials."""
    spec = result.spec
    conditions = [without_stop_rule(fact) for fact in _common(spec)]
    conditions += stalls_of(result._store.meta.stalls())
    return ": ".join(filter(None, [spec.name, ", ".join(conditions)]))


def stalls_of(stalls: Mapping[str, Any] | None) -> list[str]:
    """Describe the stored stalls and crashes of a sweep, if it has any."""
    if stalls is None:
        return []
    text = "stalls as the scenario says"
    if stalls["per_day"] is not None:
        lengths = stalls["for_ms"]
        text = stalls_text(stalls["per_day"], lengths.get("uniform", lengths))
    return [f"{text}, and {crashes_text(stalls['crashes'])}"]


def faults(spec: Spec) -> list[str]:
    """Describe the built-in faults of a sweep."""
    if not fault_lines(spec.kinds):
        return []
    return fault_lines([*spec.kinds, *_some_scenarios(spec)])


def _some_scenarios(spec: Spec) -> list[Scenario]:
    # A key that varies in a grid differs between the first and the last point.
    points = {*range(0, spec.size, math.ceil(spec.size / _DESCRIBED)), spec.size - 1}
    return [spec.scenario(point) for point in sorted(points)]


def _common(spec: Spec) -> list[str]:
    """Describe what all points simulate, such as the system and the fault."""
    first, *others = ([scenario.name, *describe(scenario)] for scenario in _some_scenarios(spec))
    common = [fact for fact in first if all(fact in other for other in others)]
    return [fact for fact in common if fact not in ("", spec.name)]


def round_trip_notes(spec: Spec, points: Sequence[int], subject: str = "") -> list[str]:
    """Warn of the points whose round trip is too long. `subject` is what the points belong to."""
    step = math.ceil(len(points) / _ROUND_TRIPS_CHECKED) or 1
    found = beyond_limit(spec, dict.fromkeys([*points[::step], *points[-1:]]))
    if not found:
        return []
    first = next(iter(found))
    which = named_points(list(found))
    if subject:
        which += f" of {subject}"
    reason = explanation(found[first], spec.scenario(first))
    return [Strong(f"The round trip is too long for the preset at {which}. {reason}")]
