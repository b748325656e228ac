"""Settings: what a system lets one set, by its own names, such as etcd's election-timeout.

A preset declares each in a table [settings.NAME], with the keys of a scenario that it sets and the
limits of the system. In the values of layers, the key "settings" has the declarations, and
"settings.NAME" the value of a setting.
"""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, cached_property
from typing import Any, Literal

import msgspec
from msgspec import Struct, structs

from .._util.error_messages import Origin, unknown_key
from .._util.units import MS_MAX
from .._util.wording import joined
from ..errors import InputError, UnknownKeyError
from . import notation, preset
from .given import SETTINGS, Given, Layer
from .range_parts import PART_KEYS, RANGES
from .schema import KEYS, STRATEGY, TABLES, checked
from .value_types import rounded

_DOT = f"{SETTINGS}."
_DECLARATION = re.compile(r'^\[settings\.([\w-]+|"[^"]+")\].*((?:\n(?!\[).*)*)', re.MULTILINE)
_VARIABLE = re.compile(r'^environment = "(\w+)=', re.MULTILINE)
_PLACE = re.compile(r"\{([\d.]*)\}")
_KEYS = frozenset((*KEYS, *PART_KEYS, SETTINGS))
_TABLES = frozenset((*filter(None, TABLES), SETTINGS))
_TIMES = frozenset(
    key for key in KEYS if key.startswith(("timeouts.", "protocol.")) and key.endswith("_ms")
) | {"protocol.sticky"}
_VALUE_MAX = 10**9
_NOT_SIMULATED = "unknown key, or a setting that raftfast does not simulate"
_EXPECTED = "a whole number from 1 to 1e9"
_BOUNDS = {"at least": operator.ge, "above": operator.gt, "at most": operator.le}
_ELECTION, _CANDIDATE = "timeouts.election_ms", "timeouts.candidate_ms"
_HEARTBEAT = "timeouts.heartbeat_ms"

Limit = int | dict[str, float]
"""A number, or multiples of other settings: { heartbeat-interval = 5 }."""


class Setting(Struct, frozen=True, dict=True, forbid_unknown_fields=True, omit_defaults=True):
    """A declaration, [settings.NAME]. It can refer to the settings declared above it.

    sets: the keys that the setting gives, each its value times a factor, or [low, high] times two.
    plus: what the system adds to some of these keys, in ms: a number, or [low, high].
    part: "high" or "width" if the setting gives only that part of a range, whose lower end is given
        by a setting above it.
    caps: keys that are at most the setting's value times a factor.
    unit: the setting that has the unit of this one, such as the length of a tick.
    whole: the value is rounded down to a multiple of this setting.
    zero: the value that 0 stands for; without it, 0 is refused.
    min, above, max: what the system accepts; `above` excludes the limit itself.
    advised_min_ms: `raftfast tune` recommends no shorter election timeout, as the system refuses it
        unless a setting that is not declared changes, too.
    documented_max: a limit that the system's documentation states but its code does not check.
        `raftfast tune` respects it, and a larger value is simulated with a note.
    flag, environment, line: how a command line, the environment, and a configuration file or a
        program give the value, which replaces {}; {2} is twice the value.
    apply: how a change takes effect, if not by a restart of one member after the other.
    """

    sets: dict[str, float | tuple[float, float]]
    plus: dict[str, float | tuple[float, float]] = {}
    unit: str = ""
    whole: str = ""
    zero: int = 0
    min: Limit = 1
    above: Limit = 0
    max: Limit = _VALUE_MAX
    advised_min_ms: float = 0.0
    flag: str = ""
    environment: str = ""
    line: str = ""
    apply: str = ""
    # New fields come last, because pickles have the values by position.
    part: Literal["", "high", "width"] = ""
    caps: dict[str, float] = {}
    documented_max: int = _VALUE_MAX

    @property
    def unit_ms(self) -> float:
        """By how much a step of 1 raises the first of its keys, if it has no `unit`."""
        return _parts(next(iter(self.sets.values())))[0]

    @cached_property
    def limits(self) -> list[tuple[str, float, str]]:
        """Each limit: a key of `_BOUNDS`, a factor, and the setting it multiplies; "" for 1."""
        limits = {"at least": self.min, "above": self.above, "at most": self.max}
        return [
            (bound, factor, other)
            for bound, limit in limits.items()
            for other, factor in (limit if isinstance(limit, dict) else {"": limit}).items()
        ]


def election_setting(declared: Mapping[str, Setting]) -> str | None:
    """Return the name of the setting that decides the election timeout, if there is one."""
    return next((name for name, setting in declared.items() if _ELECTION in setting.sets), None)


def heartbeat_setting(declared: Mapping[str, Setting]) -> str | None:
    """Return the name of a setting for the heartbeat interval alone, if there is one."""
    names = (name for name, setting in declared.items() if _HEARTBEAT in setting.sets)
    return next((name for name in names if _ELECTION not in declared[name].sets), None)


def is_setting(key: str) -> bool:
    """Return whether a dotted key names a setting."""
    return key.startswith(_DOT)


@cache
def known() -> Mapping[str, tuple[str, ...]]:
    """Return the names of all settings, each with the presets that declare it."""
    presets: dict[str, tuple[str, ...]] = {}
    for system, name, _ in _declarations():
        presets[name] = (*presets.get(name, ()), system)
    return presets


@cache
def _own_names() -> Mapping[str, str]:
    """Return the names of settings by their others, in small letters: those in capital letters, and
    those of their environment variables."""
    return {
        other.lower(): name
        for _, name, lines in _declarations()
        for other in (name, *_VARIABLE.findall(lines))
    }


def _declarations() -> Iterator[tuple[str, str, str]]:
    """Yield the preset, the name and the lines of every declaration."""
    for system in preset.names():
        # Much faster than parsing the file.
        for name, lines in _DECLARATION.findall(preset.text(system)):
            yield system, name.strip('"'), lines


def whole_key(key: str) -> str:
    """Return settings.NAME for a name of a setting, timeouts.strategy for "strategy", and any
    other key unchanged."""
    if key == "strategy":
        return STRATEGY
    if key in _KEYS or key.partition(".")[0] in _TABLES:
        return key
    name = key if key in known() else _own_names().get(key.lower(), key)
    return _DOT + name if name in known() else key


def read(tables: object, source: str | None) -> dict[str, Setting]:
    """Return the declarations in tables by name. Raises InputError for an invalid one."""
    declared: dict[str, Setting] = {}
    for name, table in tables.items() if isinstance(tables, Mapping) else ():
        at = Origin(SETTINGS, source).part(name)
        try:
            setting = msgspec.convert(table, Setting)
        except msgspec.ValidationError as error:
            problem = f"must be {_EXPECTED}, or a declaration as in presets: {error}"
            raise at.error(problem) from None
        if not setting.sets or not all(map(_is_valid, setting.sets, setting.sets.values())):
            expected = "times of [timeouts] or [protocol], each with a factor above 0, or two"
            raise at.part("sets").wrong(setting.sets, f"must be {expected}")
        if not all(map(_is_valid, setting.caps, setting.caps.values())):
            raise at.part("caps").wrong(setting.caps, "must be times, each with a factor above 0")
        ranges = {key for other in declared.values() for key in other.sets} & {*RANGES}
        if setting.part and not ranges.issuperset(setting.sets):
            raise at.part("part").error("needs a setting above it that sets the same range")
        others = {setting.unit, setting.whole, *(other for _, _, other in setting.limits)}
        if missing := others - declared.keys() - {""}:
            raise at.error(f"refers to {min(missing)}, which must be declared above it")
        declared[name] = setting
    return declared


def _is_valid(key: str, factor: float | tuple[float, float]) -> bool:
    """Return whether a setting can set a key to its value times a factor."""
    return key in _TIMES and all(0 < part <= _VALUE_MAX for part in _parts(factor))


def apply(merged: Given) -> Given:
    """Return the values with the keys behind the settings.

    As soon as one setting is given, all of the system determine their keys; those not given have
    the value that the preset implies. A key from a higher layer than the setting's stays. Raises
    InputError for what the system refuses, and for a layer with a setting and a key behind it.
    """
    used = [*filter(is_setting, merged.values.keys() - _KEYS)]
    if not used:
        return merged
    declared = merged.declared
    for key in sorted(used):
        value = merged.values[key]
        if key.removeprefix(_DOT) not in declared:
            raise merged.error(_not_declared(key.removeprefix(_DOT), declared), key)
        least = 0 if declared[key.removeprefix(_DOT)].zero else 1
        if type(value) is not int or not least <= value <= _VALUE_MAX:
            raise Origin(key, merged.layer(key).source).mismatch(value, _EXPECTED)
    values, rank = dict(merged.values), dict(merged.rank)
    numbers = _numbers(merged)
    set_by: dict[str, str] = {}
    for name, setting in declared.items():
        at = _rank(merged, name)
        keys = [key for key in setting.sets if merged.rank.get(key, 0) <= at]
        if keys:
            _check(merged, name, setting, numbers)
        number = numbers[name] * numbers.get(setting.unit, 1)
        if setting.whole:
            number -= number % numbers[setting.whole]
        for key in keys:
            if _DOT + name in merged.values and merged.rank.get(key) == at:
                raise merged.error(f"cannot be combined with {name}, which sets it", key)
            values[key] = _value(merged, name, key, number, values.get(key))
            rank[key] = at
            if _DOT + name in merged.values:
                set_by[key] = _DOT + name
        for key, factor in setting.caps.items():
            is_open = merged.rank.get(key, 0) < max(at, merged.rank[SETTINGS] + 1)
            if is_open and key in values and number * factor < checked(key, values[key]):
                values[key] = rounded(number * factor)
    return replace(merged, values=values, rank=rank, set_by=set_by)


def _value(merged: Given, name: str, key: str, number: float, before: object) -> object:
    """Return the value of a key if its setting is `number`. `before` is its value so far."""
    setting = merged.declared[name]
    factors, added = _parts(setting.sets[key]), _added(setting, key)
    if len(added) != len(factors):
        plus = Origin(f"{_DOT}{name}.plus", merged.layer(SETTINGS).source)
        raise plus.wrong(setting.plus, f"must have as many numbers for {key} as sets has")
    ends = [rounded(number * part + ms) for part, ms in zip(factors, added, strict=True)]
    if setting.part:
        low = rounded(checked(key, before)[0])
        ends = [low, rounded(low + ends[0]) if setting.part == "width" else ends[0]]
    if ends[-1] > MS_MAX:
        problem = f"raises {key} to {ends[-1]:g} ms; raftfast simulates times of up to 1e9 ms"
        raise merged.error(problem, _DOT + name, _DOT + setting.unit)
    return ends if len(ends) > 1 else ends[0]


def beyond_documentation(merged: Given) -> Iterator[str]:
    """Yield a sentence for each setting whose value its system's documentation does not permit."""
    for name, value in in_force(merged).items():
        if value > (limit := merged.declared[name].documented_max):
            yield (
                f"The documentation permits a {name} of at most {limit}. The system does not check "
                f"that limit, so {value:g} is simulated as given."
            )


def in_force(merged: Given) -> dict[str, float]:
    """Return the values of a system's settings, given or implied by the preset, without those whose
    keys a higher layer gives. Empty without a preset that declares any."""
    return {
        name: number
        for name, number in _numbers(merged).items()
        if all(merged.rank.get(key, 0) <= _rank(merged, name) for key in merged.declared[name].sets)
    }


def keys_behind(layers: Iterable[Layer]) -> dict[str, str]:
    """Return the keys that the settings declared in some layers set, with its settings.NAME."""
    return {
        key: _DOT + name
        for layer in layers
        for name, setting in layer.values.get(SETTINGS, {}).items()  # type: ignore[attr-defined]
        for key in (*setting.sets, *setting.caps)
    }


def without_advice(declared: Any) -> dict[str, Setting]:
    """Return the declarations of a layer without what only `raftfast tune` uses."""
    defaults = {"advised_min_ms": 0.0, "documented_max": _VALUE_MAX, "apply": ""}
    return {name: structs.replace(setting, **defaults) for name, setting in declared.items()}


def declared(name: str) -> dict[str, Setting]:
    """Return the settings that a preset declares. Empty for an unknown preset."""
    tables = preset.load(name) if name in preset.names() else {}
    return read(tables.get(SETTINGS, {}), f"preset {name}")


@contextmanager
def of_preset(name: object) -> Iterator[None]:
    """Let an UnknownKeyError from within list the settings of this preset, if it has any.

    Such a key is probably a real setting of the system, which raftfast does not simulate.
    """
    try:
        yield
    except UnknownKeyError as error:
        if not isinstance(name, str) or name not in preset.names():
            raise
        names = [*declared(name)]
        if _is_mistyped(error.key or "", names):
            raise
        if names:
            own = f"of the settings of {name}, it simulates {joined(names)}"
        elif preset.describe(name).group in ("systems", "libraries"):
            own = f"{name} has no settings here, only the keys that `raftfast presets {name}` shows"
        else:
            raise
        raise InputError(f"{_NOT_SIMULATED}; {own}", key=error.key, source=error.source) from None


def is_time(name: str) -> bool:
    """Return whether a setting is in ms, in the presets that have it."""
    return any(
        not setting.unit and any(1 in _parts(factor) for factor in setting.sets.values())
        for setting in (declared(setting)[name] for setting in known().get(name, ()))
    )


def in_numbers(name: str, value: object) -> object:
    """Return the value of a setting as a number, if it is a text with a unit, or 1e3."""
    if type(value) is int:
        return value
    return notation.in_numbers("", value, is_time=isinstance(value, str) and is_time(name))


def given(values: Given) -> dict[str, float]:
    """Return the settings in force that a file or an option gives, and not just the preset."""
    numbers = in_force(values)
    return {name: number for name, number in numbers.items() if _DOT + name in values.values}


def values_of(declared: Mapping[str, Setting], setting: str, others: Mapping[str, float]) -> range:
    """Return the values of a setting that its system permits, if the others are these."""
    own = declared[setting]
    limits = {bound: factor * others.get(other, 1) for bound, factor, other in own.limits}
    low = max(math.ceil(limits["at least"]), math.floor(limits["above"]) + 1)
    step = int(others.get(own.whole, 1))
    high = min(math.floor(limits["at most"]), own.documented_max)
    return range(-(-low // step) * step, high + 1, step)


def text(known: Mapping[str, Setting], values: Mapping[str, int]) -> dict[str, str]:
    """Return values of some of the settings as their system reads them, ready to paste.

    The keys are those of "flags", "environment" and "configuration" that the system has.
    """

    def fill(form: str, value: int) -> str:
        return _PLACE.sub(lambda match: str(rounded(float(match[1] or 1) * value)), form)

    def join(field: str, between: str) -> str:
        forms = {name: getattr(known[name], field) for name in known if name in values}
        return between.join(fill(form, values[name]) for name, form in forms.items() if form)

    texts = {
        "flags": join("flag", " "),
        "environment": join("environment", "\n"),
        "configuration": join("line", "\n"),
    }
    return {where: lines for where, lines in texts.items() if lines}


def _not_declared(name: str, declared: Mapping[str, Setting]) -> str:
    """Return the problem of a setting that the preset of a scenario does not declare."""
    if name in known():
        presets = joined(known()[name], "or")
        own = f"; this preset has {joined([*declared])}" if declared else ""
        return f"is a setting of other systems; start from the preset {presets}{own}"
    if declared and not _is_mistyped(name, declared):
        return f"{_NOT_SIMULATED}; this preset has {joined([*declared])}"
    return unknown_key(name, declared or known(), "some preset")


def _is_mistyped(name: str, names: Iterable[str]) -> bool:
    """Return whether a name is closer to one of `names` than two real settings are to each other,
    such as election_timeout_min and election_timeout_max."""
    from difflib import get_close_matches

    return bool(get_close_matches(name, [*names], cutoff=0.92))


def _rank(merged: Given, name: str) -> int:
    """Return the rank of the layer that gives a setting, or else of the one that declares it.

    Settings that are parts of one range share the highest of their ranks.
    """
    keys = merged.declared[name].sets.keys()
    parts = (other for other, setting in merged.declared.items() if keys & setting.sets.keys())
    return max(merged.rank.get(_DOT + other, merged.rank[SETTINGS]) for other in parts)


def _numbers(merged: Given) -> dict[str, float]:
    """Return the value of every setting: as given, or as implied by the layer that declares it."""
    layer, declared = merged.layer(SETTINGS), merged.declared
    implied: dict[str, float] = {}
    for name, setting in declared.items():
        key, factor = next(iter(setting.sets.items()))
        low, high = _ends(layer, key, name)
        time_ms = {"": low, "high": high, "width": high - low}[setting.part]
        number = (time_ms - _added(setting, key)[0]) / _parts(factor)[0]
        implied[name] = rounded(number / implied.get(setting.unit, 1))
    return {
        name: merged.values.get(_DOT + name, implied[name]) or setting.zero  # type: ignore[misc]
        for name, setting in declared.items()
    }


def _ends(layer: Layer, key: str, name: str) -> tuple[float, float]:
    """Return the range of a key in a layer; a single value is both ends."""
    # Without timeouts of their own, candidates have those of followers.
    key = _ELECTION if key == _CANDIDATE and key not in layer.values else key
    if key in layer.values:
        ends = _parts(checked(key, layer.values[key], layer.source))
        if ends[0]:
            return ends[0], ends[-1]
    problem = f"needs {key} above 0 in the same file, for its default"
    raise InputError(problem, key=_DOT + name, source=layer.source)


def _check(merged: Given, name: str, setting: Setting, numbers: Mapping[str, float]) -> None:
    """Raise InputError for a value that the system refuses."""
    for bound, factor, other in setting.limits:
        end = rounded(factor * numbers.get(other, 1))
        if not _BOUNDS[bound](numbers[name], end):
            times = "" if factor == 1 else f"{factor:g} times "
            problem = f"must be {bound} {f'{times}{other} ({end})' if other else end}"
            error = merged.error(problem, _DOT + name, _DOT + other)
            if error.key == _DOT + other:  # It was given, or changed last.
                error = merged.error(f"{name} ({numbers[name]}) {problem}", _DOT + other)
            raise error


def _parts(factor: float | tuple[float, float]) -> tuple[float, ...]:
    return factor if isinstance(factor, tuple) else (factor,)


def _added(setting: Setting, key: str) -> tuple[float, ...]:
    """Return what is added to the parts of a key."""
    if key in setting.plus:
        return _parts(setting.plus[key])
    return (0,) * len(_parts(setting.sets[key]))
