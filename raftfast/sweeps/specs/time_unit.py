"""Chooses the unit of time with which all points of a sweep get the same built-in scenario."""

from contextlib import suppress
from dataclasses import replace

from raftfast.errors import InputError
from raftfast.scenarios.description import stated_unit
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.schema import TIME_UNIT
from .grid import Grid
from .parser import SpecParts
from .point_scenarios import PointScenarios


def with_common_unit(parts: SpecParts) -> SpecParts:
    """Return the parts with the longest timeout among the points as the unit.

    The unit stays unset if it would change no point, so that such a sweep has the same fingerprint
    as in earlier releases.
    """
    unit_ms = None
    if builtin.uses_time_unit(parts.base.sources.under) or "under" in parts.keys:
        with suppress(InputError):  # Validation reports an invalid point, or leaves it out.
            unit_ms = _longest_ms(parts)
    return _with_unit(parts, unit_ms)


def _longest_ms(parts: SpecParts) -> float | None:
    # With any fixed unit, points that differ in their timeouts share their other tables.
    grid = Grid(parts.axes, parts.excludes, parts.base.source)
    scenarios = PointScenarios(_with_unit(parts, 1.0), grid)

    def takes_unit(point: int) -> bool:
        described = parts.base.description(scenarios.point(point).values)
        is_stated = stated_unit((*described.base, *described.keys))
        return builtin.uses_time_unit(described.fault) and not is_stated

    if not any(map(takes_unit, scenarios.distinct_points(TIME_UNIT))):
        return None
    tables = (scenarios.table("timeouts", point) for point in scenarios.distinct_points("timeouts"))
    longest_ms: set[float] = {timeouts.scaled_ms[1] for timeouts in tables}
    return max(longest_ms) if len(longest_ms) > 1 else None


def _with_unit(parts: SpecParts, unit_ms: float | None) -> SpecParts:
    return replace(parts, base=replace(parts.base, time_unit_ms=unit_ms))
