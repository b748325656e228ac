"""Derives a scenario's keys from the values of a system's settings, and checks their limits."""

import math
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from raftfast._util.error_messages import Origin
from raftfast._util.units import MS_MAX
from raftfast.errors import InputError
from raftfast.scenarios.keys.notation import CANNOT_FOLLOW
from raftfast.scenarios.keys.range_parts import RANGES, range_part
from raftfast.scenarios.schema import Protocol, Timeouts, check_value
from raftfast.scenarios.values.user_values import SETTINGS, Given, Layer
from raftfast.scenarios.values.value_types import rounded
from .settings import (
    CANDIDATE,
    ELECTION,
    EXPECTED,
    PLAIN_KEYS,
    PREFIX,
    VALUE_MAX,
    Setting,
    as_tuple,
    election_setting,
    is_setting,
    undeclared_message,
)
from .system_limits import has_movable_max, heartbeats_to_exceed

_BOUNDS = {"at least": operator.ge, "above": operator.gt, "at most": operator.le}
_TICK = "timeouts.tick_ms"


def apply(merged: Given) -> Given:
    """Return the merged values plus the keys that the system's settings determine.

    If any setting is given, all settings of the system are applied. A setting that is not given has
    the value that the preset implies. A key that is set in a higher layer than its setting keeps
    its value.

    Raises InputError if the system would reject a value, or if one layer has both a setting and a
    key that this setting determines.
    """
    used = list(filter(is_setting, merged.values.keys() - PLAIN_KEYS))
    if not used:
        return merged
    for key in sorted(used):
        _check_given(merged, key)
    values = dict(merged.values)
    rank = dict(merged.rank)
    numbers = all_values(merged)
    set_by: dict[str, str] = {}
    for name, setting in merged.declared.items():
        if follows_election_key(merged, name):
            continue
        keys = [key for key in setting.sets if not _is_overridden(merged, key)]
        if keys:
            _check_limits(merged, name, setting, numbers)
        number = _in_units(merged, name, numbers)
        is_given = PREFIX + name in merged.values
        for key in keys:
            setting_rank = _rank(merged, key)
            if is_given and merged.rank.get(key) == setting_rank:
                raise merged.error(f"cannot be combined with {name}, which sets it", key)
            values[key] = _value(merged, name, key, number, values.get(key))
            rank[key] = setting_rank
            if is_given:
                set_by[key] = PREFIX + name
        for key, factor in setting.defaults.items():
            if merged.rank.get(key, 0) <= merged.rank[SETTINGS]:
                values[key] = rounded(number * factor)
        for key, factor in setting.caps.items():
            cap = number * factor
            if (
                _may_cap(merged, name, key)
                and key in values
                and cap < check_value(key, values[key])
            ):
                values[key] = rounded(cap)
    return replace(merged, values=values, rank=rank, set_by=set_by)


def _in_units(merged: Given, name: str, numbers: Mapping[str, float]) -> float:
    """Return the number by which a setting's factors are multiplied."""
    setting = merged.declared[name]
    tick_ms = _own_tick_ms(merged)

    def length(other: str) -> float:
        is_tick = _TICK in merged.declared[other].sets
        return tick_ms if tick_ms and is_tick else numbers[other]

    number = numbers[name]
    if setting.unit:
        number *= length(setting.unit)
    elif tick_ms and _counts_preset_ticks(setting, merged.layer(SETTINGS)):
        number *= tick_ms / setting.unit_ms
    if setting.whole:
        number = math.floor(rounded(number / length(setting.whole))) * length(setting.whole)
    return number


def _own_tick_ms(merged: Given) -> float:
    """Return the length of a tick if a key overrides the preset and its settings, or else 0."""
    if not _is_overridden(merged, _TICK):
        return 0.0
    tick_ms: float = check_value(_TICK, merged.values[_TICK], merged.layer(_TICK).source)
    return tick_ms


def _counts_preset_ticks(setting: Setting, declaring: Layer) -> bool:
    """Some libraries count in ticks, and leave the length of a tick to the application."""
    return setting.unit_ms == declaring.values.get(_TICK)


def counts_other_ticks(merged: Given, name: str) -> bool:
    """Return whether a setting depends on a tick whose length a key has changed."""
    setting = merged.declared[name]
    declaring = merged.layer(SETTINGS)
    other = setting.unit or setting.whole
    if other and _TICK in merged.declared[other].sets:
        assumed_ms = all_values(merged)[other]
    elif _counts_preset_ticks(setting, declaring):
        assumed_ms = setting.unit_ms
    else:
        return False
    return _own_tick_ms(merged) not in (0, assumed_ms)


def _check_given(merged: Given, key: str) -> None:
    """Raise InputError unless a setting is declared and its value is a valid whole number."""
    name = key.removeprefix(PREFIX)
    if name not in merged.declared:
        raise merged.error(undeclared_message(name, merged.declared), key)
    value = merged.values[key]
    if isinstance(value, str) and re.split(r"[*/+ ]", value)[0] in merged.declared:
        raise Origin(key, merged.layer(key).source).wrong(value, CANNOT_FOLLOW)
    minimum = 0 if merged.declared[name].zero else 1
    if type(value) is not int or not minimum <= value <= VALUE_MAX:
        raise Origin(key, merged.layer(key).source).mismatch(value, EXPECTED)


def _is_overridden(merged: Given, key: str) -> bool:
    """Return whether a key is set in a higher layer than the settings that determine it."""
    return merged.rank.get(key, 0) > _rank(merged, key)


def _is_reset(merged: Given, key: str) -> bool:
    """Return whether a named strategy has unset a key. Its setting still gives the other keys."""
    return key in merged.replaced and merged.values[key] is None


def _may_cap(merged: Given, name: str, key: str) -> bool:
    """Return whether a key is set no higher than the declarations, or below the setting `name`."""
    key_rank = merged.rank.get(key, 0)
    return key_rank <= merged.rank[SETTINGS] or key_rank < merged.rank.get(PREFIX + name, 0)


def _value(merged: Given, name: str, key: str, number: float, before: object) -> object:
    """Return the value that a key takes when its setting is `number`. `before` is the old value."""
    setting = merged.declared[name]
    factors = as_tuple(setting.sets[key])
    added = _added_ms(setting, key)
    if len(added) != len(factors):
        plus = Origin(f"{PREFIX}{name}.plus", merged.layer(SETTINGS).source)
        raise plus.wrong(setting.plus, f"must have as many numbers for {key} as sets has")
    times_ms = [max(number * factor, setting.floors.get(key, 0.0)) for factor in factors]
    bounds = [rounded(time_ms + ms) for time_ms, ms in zip(times_ms, added, strict=True)]
    if setting.part and key in RANGES:
        *shifts, part = bounds
        low = rounded(check_value(key, before)[0] + sum(shifts))
        high = rounded(low + part) if setting.part == "width" else part
        bounds = [low, high]
    if bounds[-1] > MS_MAX:
        problem = f"raises {key} to {bounds[-1]:g} ms; raftfast simulates times of up to 1e9 ms"
        raise merged.error(problem, PREFIX + name, PREFIX + setting.unit)
    return bounds if len(bounds) > 1 else bounds[0]


def coupled_setting_caveats(merged: Given) -> Iterator[str]:
    """Yield a note for each changed setting that also changes a second setting of the system.

    The notes contain no values, so that all points of a sweep share one note.
    """
    explicit = explicit_settings(merged)
    if not explicit:
        return
    defaults = _defaults(merged)
    changed = {name for name, number in explicit.items() if number != defaults[name]}
    simulated = in_force(merged)
    numbers = all_values(merged)
    for name, setting in merged.declared.items():
        other = setting.scales_with
        is_scaled = PREFIX + name not in merged.values and simulated.get(name) == numbers[name]
        if other in changed and is_scaled:
            yield (
                f"This simulation keeps {name} at {defaults[name] / defaults[other]:g} times "
                f"{other}, so both settings change. Set both in the real system, or add "
                f"-p {name}=VALUE to simulate another value."
            )
        if name in changed and setting.coupled_line and not _has_other_end(merged, name):
            yield (
                f"In this simulation, {name} also changes a second setting. For a value T, set "
                f"both in the real system, as in {setting.coupled_line.rstrip(',;')}."
            )


def _has_other_end(merged: Given, name: str) -> bool:
    """Return whether a key such as election.high has moved the end of a setting's first range."""
    key = next(iter(merged.declared[name].sets))
    number = _in_units(merged, name, all_values(merged))
    return bool(merged.values[key] != _value(merged, name, key, number, None))


def _has_other_start(merged: Given, name: str) -> bool:
    """Return whether a key such as election.low has moved the start of a setting's first range."""
    setting = merged.declared[name]
    key = next(iter(setting.sets))
    if setting.part or key not in RANGES:
        return False
    value = _value(merged, name, key, _in_units(merged, name, all_values(merged)), None)
    return bool(check_value(key, merged.values[key])[0] != check_value(key, value)[0])


def in_force(merged: Given) -> dict[str, float]:
    """Return the value of each of the system's settings, whether given or implied by the preset.

    A setting is omitted if a higher layer overrides one of its keys. The result is empty unless the
    preset declares settings.
    """
    numbers = all_values(merged)
    are_applied = any(map(is_setting, merged.values))
    simulated = {}
    for name, setting in merged.declared.items():
        if any(_is_overridden(merged, key) for key in setting.sets if not _is_reset(merged, key)):
            continue
        if follows_election_key(merged, name) or (are_applied and _has_other_start(merged, name)):
            continue
        if not are_applied and counts_other_ticks(merged, name):
            continue  # The preset's times remain, and are now another number of ticks.
        simulated[name] = numbers[name]
        if setting.part and are_applied:
            # A key such as election.high can stand beside the setting for the low end.
            key, factor = next(iter(setting.sets.items()))
            part_ms = range_part(check_value(key, merged.values[key]), setting.part)
            unit_ms = _in_units(merged, name, numbers) / numbers[name] * as_tuple(factor)[-1]
            simulated[name] = rounded(((part_ms or 0) - _added_ms(setting, key)[-1]) / unit_ms)
    return simulated


def explicit_settings(values: Given) -> dict[str, float]:
    """Return the effective settings that come from a file or an option, not from the preset."""
    numbers = in_force(values)
    return {name: number for name, number in numbers.items() if PREFIX + name in values.values}


def _rank(merged: Given, key: str) -> int:
    """Return the highest rank among the settings that determine a key, or parts of it.

    A setting that is not given has the rank of the layer that declares it.
    """
    names = (name for name, setting in merged.declared.items() if key in setting.sets)
    declared_at = merged.rank[SETTINGS]
    return max((merged.rank.get(PREFIX + name, declared_at) for name in names), default=declared_at)


def all_values(merged: Given) -> dict[str, float]:
    """Return the value of every setting, either as given or as implied by the declaring layer."""
    defaults = _defaults(merged)
    numbers: dict[str, Any] = {}
    for name, setting in merged.declared.items():
        default = defaults[name]
        if other := setting.scales_with:
            default = rounded(default * numbers[other] / defaults[other])
        numbers[name] = merged.values.get(PREFIX + name, default) or setting.zero
    return numbers


def _defaults(merged: Given) -> dict[str, float]:
    """Return the value of every setting that the keys of the declaring layer imply."""
    return _derived(merged.declared, partial(_range_in_layer, merged.layer(SETTINGS)))


def implied_values(
    declared: Mapping[str, Setting], declaring: Layer, timeouts: Timeouts, protocol: Protocol
) -> dict[str, float]:
    """Return the value that each setting would need for the times in these tables."""

    def range_ms(key: str, name: str) -> tuple[float, float]:
        table, _, field = key.partition(".")
        value = getattr(timeouts if table == "timeouts" else protocol, field)
        if key == CANDIDATE:
            value = value or timeouts.election_ms
        if not value or isinstance(value, str):  # A key that is turned off keeps its default.
            return _range_in_layer(declaring, key, name)
        bounds = as_tuple(value)
        return bounds[0], bounds[-1]

    numbers = _derived(declared, range_ms)
    for name, setting in declared.items():
        if timeouts.tick_ms and _counts_preset_ticks(setting, declaring):
            numbers[name] = rounded(numbers[name] * setting.unit_ms / timeouts.tick_ms)
    return numbers


def _derived(
    declared: Mapping[str, Setting], range_ms: Callable[[str, str], tuple[float, float]]
) -> dict[str, float]:
    """Derive each setting from the range that `range_ms(key, name)` returns for its first key."""
    numbers: dict[str, float] = {}
    for name, setting in declared.items():
        key, factor = next(iter(setting.sets.items()))
        low, high = range_ms(key, name)
        time_ms = {"": low, "high": high, "width": high - low}[setting.part]
        number = (time_ms - _added_ms(setting, key)[0]) / as_tuple(factor)[0]
        numbers[name] = rounded(number / numbers.get(setting.unit, 1))
    return numbers


def _range_in_layer(layer: Layer, key: str, name: str) -> tuple[float, float]:
    """Return both ends of a key's range in a layer. A single number counts as both ends."""
    # Candidates use the followers' timeouts unless they have their own range.
    if key == CANDIDATE and key not in layer.values:
        key = ELECTION
    if key in layer.values:
        bounds = as_tuple(check_value(key, layer.values[key], layer.source))
        if bounds[0]:
            return bounds[0], bounds[-1]
    problem = f"takes its default from {key}, so the same file must set that key above 0"
    raise InputError(problem, key=PREFIX + name, source=layer.source)


def broken_limits(
    name: str, setting: Setting, numbers: Mapping[str, float]
) -> Iterator[tuple[str, str]]:
    """Yield each limit that a value breaks, such as "at least 5", and the setting behind it."""
    for bound, factor, other in setting.limits:
        limit_value = rounded(factor * numbers.get(other, 1))
        if _BOUNDS[bound](numbers[name], limit_value):
            continue
        if bound == "at most" and has_movable_max(name):
            continue
        if bound == "above" and heartbeats_to_exceed(name):
            continue
        limit = str(limit_value)
        if other:
            times = "" if factor == 1 else f"{factor:g} times "
            limit = f"{times}{other} ({limit_value})"
        yield f"{bound} {limit}", other


def _check_limits(merged: Given, name: str, setting: Setting, numbers: Mapping[str, float]) -> None:
    """Raise InputError for a value that the system would reject.

    If a key has replaced one of the two values, problems.py judges the simulated times instead.
    """
    for requirement, other in broken_limits(name, setting, numbers):
        if other and (_is_replaced(merged, name) or _is_replaced(merged, other)):
            continue
        problem = f"must be {requirement}"
        cause = PREFIX + (other or setting.scales_with)
        error = merged.error(problem, PREFIX + name, cause)
        if error.key == cause:  # The user set the other setting last, so name both.
            error = merged.error(f"{name} ({numbers[name]}) {problem}", cause)
        raise error


def _is_replaced(merged: Given, name: str) -> bool:
    """Return whether a key, or a part of a range, has replaced the time that a setting gives."""
    setting = merged.declared[name]
    key = next(iter(setting.sets))
    parts = ("high", "width", "ratio") if setting.part else ("low",)
    parts_rank = max(merged.rank.get(f"{key}.{part}", 0) for part in parts)
    own_rank = merged.rank.get(PREFIX + name, merged.rank[SETTINGS])
    has_part = parts_rank > own_rank and parts_rank >= _rank(merged, key)
    return has_part or _is_overridden(merged, key)


def follows_election_key(merged: Given, name: str) -> bool:
    """Return whether a setting that is not given leaves candidates with a range from a key."""
    is_unset = CANDIDATE not in merged.layer(SETTINGS).values
    if PREFIX + name in merged.values or not is_unset:
        return False
    election = election_setting(merged.declared)
    sets_candidates = merged.declared[name].sets.keys() == {CANDIDATE}
    return sets_candidates and election is not None and _is_replaced(merged, election)


def _added_ms(setting: Setting, key: str) -> tuple[float, ...]:
    """Return the times in ms that the system adds to each number in a key's value."""
    if key in setting.plus:
        return as_tuple(setting.plus[key])
    return (0,) * len(as_tuple(setting.sets[key]))
