"""The rules of real systems in system_limits.toml, which explains their fields."""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import cache

import msgspec

from . import preset as presets

Bound = float | dict[str, float]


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
    replaces_max: str = ""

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
        if permitted and not math.isnan(value) and value not in permitted:
            return permitted[0]
        return None


def _number(bound: Bound, values: Mapping[str, float]) -> float:
    if not isinstance(bound, dict):
        return bound
    ((name, factor),) = bound.items()
    return round(factor * values.get(name, math.nan), 6)


@cache
def _all_limits() -> list[SystemLimit]:
    return msgspec.convert(presets.packaged_toml("system_limits.toml")["limit"], list[SystemLimit])


@cache
def system_limits(preset: str | None) -> tuple[SystemLimit, ...]:
    """Return a preset's rules, including the rules of the preset that it is based on."""
    if preset not in presets.names():
        return ()
    direct = [limit for limit in _all_limits() if preset in limit.presets]
    return (*direct, *system_limits(presets.base_preset(preset)))


def has_movable_max(setting: str) -> bool:
    """Return whether another setting of the real system can raise a setting's declared maximum."""
    return any(limit.replaces_max == setting for limit in _all_limits())
