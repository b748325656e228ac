"""The rules of real systems in system_limits.toml, which explains their fields."""

import math
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any

import msgspec

from raftfast.scenarios import preset as presets

Bound = float | dict[str, float]
_TIMERS = {
    "election_ms": "election timeout",
    "candidate_ms": "candidates' timeout",
    "heartbeat_ms": "heartbeat interval",
}


class SystemLimit(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of system_limits.toml."""

    presets: list[str]
    severity: str
    value: str
    text: str
    source: str
    min: Bound = -math.inf
    above: Bound = -math.inf
    max: Bound = math.inf
    one_of: list[Bound] = []
    replaces: str = ""

    def broken_bound(self, values: Mapping[str, float]) -> float | None:
        """Return the bound that the value breaks, or None. An unknown value (nan) breaks none."""
        value = values.get(self.value, math.nan)
        if value < _number(self.min, values):
            return _number(self.min, values)
        if value <= _number(self.above, values):
            return _number(self.above, values)
        if value > _number(self.max, values):
            return _number(self.max, values)
        permitted = [_number(bound, values) for bound in self.one_of]
        # Both sides may have been scaled and rounded separately.
        is_different = [abs(value - number) > 1e-4 for number in permitted]
        if permitted and all(is_different):
            return permitted[0]
        return None


def _number(bound: Bound, values: Mapping[str, float]) -> float:
    if not isinstance(bound, dict):
        return bound
    ((name, factor),) = bound.items()
    return round(factor * values.get(name, math.nan), 6)


@cache
def _tables() -> dict[str, Any]:
    return presets.packaged_toml("systems/system_limits.toml")


@cache
def _all_limits() -> list[SystemLimit]:
    return [*msgspec.convert(_tables()["limit"], list[SystemLimit]), *_fixed_timers()]


def _fixed_timers() -> Iterator[SystemLimit]:
    for system, table in _tables()["fixed"].items():
        for value, bound in table["values"].items():
            consequence = "so you must also change its source code"
            if isinstance(bound, dict):
                consequence = "which follows {setting}, so vary that setting instead"
            timer = _TIMERS[value.partition(".")[0]]
            text = f"{system} has no setting for its {timer}, {consequence}"
            yield SystemLimit(
                presets=table["presets"],
                severity="needs",
                value=value,
                text=text,
                source=table["source"],
                one_of=[bound],
            )


@cache
def system_limits(preset: str | None) -> tuple[SystemLimit, ...]:
    """Return a preset's rules, including the rules of the preset that it is based on."""
    if preset not in presets.names():
        return ()
    direct = [limit for limit in _all_limits() if preset in limit.presets]
    return (*direct, *system_limits(presets.base_preset(preset)))


def has_heartbeats(preset: str | None) -> bool:
    return preset not in _tables()["without_heartbeats"]


def notes_only_outages(preset: str | None) -> bool:
    return preset in _tables()["notes_only_outages"]


def has_movable_max(setting: str) -> bool:
    """Return whether another setting of the real system can raise a setting's declared maximum."""
    return any(limit.replaces == setting and limit.max != math.inf for limit in _all_limits())


def heartbeats_to_exceed(setting: str) -> float:
    """Return the number of heartbeat intervals that replaces a setting's declared `above`, or 0."""
    for limit in _all_limits():
        if limit.replaces == setting and isinstance(limit.above, dict):
            return limit.above["heartbeat_ms"]
    return 0
