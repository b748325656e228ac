"""Applies the same built-in scenario, with the same times, to all sides of a comparison."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from raftfast.scenarios.description import stated_unit
from raftfast.scenarios.faults import builtin
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.schema import TIME_UNIT

DURATION = "stop.duration_ms"


class TimedFault(NamedTuple):
    """A built-in scenario whose times depend on the unit.

    Attributes:
        is_stated: Whether the user chose the unit.
        overridden: The keys of the built-in scenario that explicit keys have changed.
        place: The place whose servers site-loss takes down, or "".
        hands_over: Whether rolling-upgrade lets the leader hand over.
    """

    name: str
    unit_ms: float
    is_stated: bool
    overridden: tuple[str, ...]
    place: str = ""
    hands_over: bool = True


def fault_of(scenario: Scenario) -> TimedFault | None:
    given = scenario._resolved.given
    for layer in reversed(given.layers):
        if layer.fault and layer.unit_ms:
            fault_keys = (key for key in layer.values if key not in (TIME_UNIT, DURATION))
            changed = tuple(key for key in fault_keys if given.values.get(key) != layer.values[key])
            is_stated = bool(stated_unit(given.layers))
            return TimedFault(
                name=layer.fault,
                unit_ms=layer.unit_ms,
                is_stated=is_stated,
                overridden=changed,
                place=scenario._lost_place,
                hands_over=scenario.node.hands_over,
            )
    return None


def has_lasting_fault(scenario: Scenario) -> bool:
    """Return whether a built-in scenario other than leader-crash has been applied."""
    return any(builtin.uses_time_unit(layer.fault) for layer in scenario.description.base)


def without_fault(scenario: Scenario) -> Scenario:
    """Return the scenario without its built-in scenario and without scenario.time_unit_ms."""
    layers = scenario.description.base
    if not any(layer.fault or TIME_UNIT in layer.values for layer in layers):
        return scenario
    kept = tuple(layer.without(TIME_UNIT) for layer in layers if not layer.fault)
    return Scenario.described(replace(scenario.description, base=kept), scenario)


def with_time_unit(scenario: Scenario, unit_ms: float) -> Scenario:
    """Return the scenario with another time unit, unless the user chose the unit."""
    fault = fault_of(scenario)
    if fault is None or fault.is_stated or fault.unit_ms == unit_ms:
        return scenario
    return Scenario.described(replace(scenario.description, time_unit_ms=unit_ms), scenario)


def with_same_fault(scenarios: Sequence[Scenario]) -> list[Scenario]:
    """Give all built-in scenarios the longest time unit and duration that any of them has."""
    faults = [fault_of(scenario) for scenario in scenarios]
    unit_ms = max((fault.unit_ms for fault in faults if fault), default=0.0)
    same_unit = [with_time_unit(scenario, unit_ms) for scenario in scenarios]
    # The duration also depends on the fault and on the number of servers.
    duration_ms = max((scenario.stop.lasting_ms or 0.0 for scenario in same_unit), default=0.0)
    return [_with_duration(scenario, duration_ms) for scenario in same_unit]


def _with_duration(scenario: Scenario, duration_ms: float) -> Scenario:
    """Return the scenario with another duration, if a built-in scenario sets the duration."""
    is_from_fault = scenario._resolved.given.layer(DURATION).fault
    if not is_from_fault or scenario.stop.lasting_ms in (None, duration_ms):
        return scenario
    return scenario.replace(**{DURATION: duration_ms})
