"""Settings, which are a real system's own options, such as etcd's election-timeout.

A preset declares each setting in a [settings.NAME] table. The table lists the scenario keys that
the setting determines and the limits that the system enforces. In a layer, the key "settings" holds
the declarations, and "settings.NAME" holds the value of one setting.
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
from .short_keys import full_key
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
"""A limit on a setting: a number, or multiples of other settings as in { heartbeat-interval = 5 }.
"""


class Setting(Struct, frozen=True, dict=True, forbid_unknown_fields=True, omit_defaults=True):
    """The declaration of a real system's setting, from a [settings.NAME] table in a preset.

    A declaration can refer to the settings that are declared above it.

    Attributes:
        sets: The scenario keys that the setting determines, each with a factor. The key becomes the
            setting's value times the factor. A range has two factors, one for each end.
        plus: The times in ms that the system adds to some of these keys, each as a number or as
            [low, high].
        unit: The name of the setting that defines this setting's unit, such as the length of a
            tick.
        whole: The name of another setting. The value is rounded down to a multiple of that setting.
        zero: The value that 0 stands for. If this is not set, 0 is rejected.
        min: The lowest value that the system accepts.
        above: A limit that the value must exceed.
        max: The highest value that the system accepts.
        advised_min_ms: The shortest election timeout that `raftfast tune` recommends. The real
            system accepts a shorter timeout only if you also change a setting that the preset does
            not model.
        advised_min_by: The name of that other setting. If it is given, `advised_min_ms` is its
            default, which the timeout must exceed by a tick.
        flag: The template for giving the value on the command line. In a template, {} stands for
            the value, and {2} for twice the value.
        environment: The template for giving the value in an environment variable.
        line: The template for giving the value in a configuration file or a program.
        apply: Instructions for applying a change, or "" if a rolling restart applies it.
        part: "high" or "width" if the setting determines only that part of a range. A setting above
            it must then determine the low end.
        caps: The keys that the setting limits, each with a factor. The key is at most the setting's
            value times the factor.
        documented_max: A maximum that the system's documentation states but its code does not
            enforce. `raftfast tune` respects it, and a larger value is simulated with a note.
        scales_with: The name of another setting. Unless this setting is given, the two keep the
            ratio that they have in the preset.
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
    # New fields come last, because pickles store the values by position.
    part: Literal["", "high", "width"] = ""
    caps: dict[str, float] = {}
    documented_max: int = _VALUE_MAX
    advised_min_by: str = ""
    scales_with: str = ""

    @property
    def unit_ms(self) -> float:
        """The time in ms that one unit of the setting adds to its first key, if `unit` is empty."""
        return _parts(next(iter(self.sets.values())))[0]

    @cached_property
    def limits(self) -> list[tuple[str, float, str]]:
        """The limits on the value, as tuples (comparison, factor, setting).

        The comparison is "at least", "above" or "at most". The limit is the factor times the value
        of the named setting, or just the factor if the name is "".
        """
        limits = {"at least": self.min, "above": self.above, "at most": self.max}
        return [
            (bound, factor, other)
            for bound, limit in limits.items()
            for other, factor in (limit if isinstance(limit, dict) else {"": limit}).items()
        ]


def election_setting(declared: Mapping[str, Setting]) -> str | None:
    """Return the name of the setting that determines the election timeout, if there is one."""
    return next((name for name, setting in declared.items() if _ELECTION in setting.sets), None)


def heartbeat_setting(declared: Mapping[str, Setting]) -> str | None:
    """Return the name of a setting that sets the heartbeat interval but not the election timeout.

    The result is None if there is no such setting.
    """
    names = (name for name, setting in declared.items() if _HEARTBEAT in setting.sets)
    return next((name for name in names if _ELECTION not in declared[name].sets), None)


def is_setting(key: str) -> bool:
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
    """Return a mapping from the lower-case aliases of settings to their declared names.

    The aliases of a setting are its own name and the names of its environment variables.
    """
    return {
        other.lower(): name
        for _, name, lines in _declarations()
        for other in (name, *_VARIABLE.findall(lines))
    }


def _declarations() -> Iterator[tuple[str, str, str]]:
    """Yield the preset, the setting's name and the TOML text of every declaration."""
    for system in preset.names():
        # Much faster than parsing the file.
        for name, lines in _DECLARATION.findall(preset.text(system)):
            yield system, name.strip('"'), lines


def whole_key(key: str) -> str:
    """Expand a shorthand to a full dotted key, and return any other key unchanged.

    The name of a setting becomes settings.NAME, and "strategy" becomes timeouts.strategy.
    """
    if key == "strategy":
        return STRATEGY
    key = full_key(key)
    if key in _KEYS or key.partition(".")[0] in _TABLES:
        return key
    name = key if key in known() else _own_names().get(key.lower(), key.replace("_", "-"))
    return _DOT + name if name in known() else key


def declared_name(name: str, declared: Iterable[str]) -> str:
    """Return a preset's own spelling of a setting, which another system may spell differently."""
    if name in declared:
        return name
    spellings = {own.lower().replace("-", "_"): own for own in declared}
    return spellings.get(name.lower().replace("-", "_"), name)


def as_declared(values: Mapping[str, object], declared: Iterable[str]) -> Mapping[str, object]:
    """Return the values of a layer, with each setting under its `declared_name`."""
    if not declared or SETTINGS in values or not any(map(is_setting, values)):
        return values
    renamed = dict(values)
    for key in filter(is_setting, values):
        name = declared_name(key.removeprefix(_DOT), declared)
        renamed[_DOT + name] = in_numbers(name, renamed.pop(key))
    return renamed


def read(tables: object, source: str | None) -> dict[str, Setting]:
    """Parse the [settings.NAME] tables. Raises InputError if a declaration is invalid."""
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
        others = {setting.unit, setting.whole, setting.scales_with}
        others.update(other for _, _, other in setting.limits)
        if missing := others - declared.keys() - {""}:
            raise at.error(f"refers to {min(missing)}, which must be declared above it")
        declared[name] = setting
    return declared


def _is_valid(key: str, factor: float | tuple[float, float]) -> bool:
    """Return whether a setting can set a key to its value times a factor."""
    return key in _TIMES and all(0 < part <= _VALUE_MAX for part in _parts(factor))


def apply(merged: Given) -> Given:
    """Return the merged values plus the keys that the system's settings determine.

    If any setting is given, all settings of the system are applied. A setting that is not given has
    the value that the preset implies. A key that is set in a higher layer than its setting keeps
    its value.

    Raises InputError if the system would reject a value, or if one layer has both a setting and a
    key that this setting determines.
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
        keys = [key for key in setting.sets if merged.rank.get(key, 0) <= _rank(merged, key)]
        if keys:
            _check(merged, name, setting, numbers)
        number = numbers[name] * numbers.get(setting.unit, 1)
        if setting.whole:
            number -= number % numbers[setting.whole]
        for key in keys:
            at = _rank(merged, key)
            if _DOT + name in merged.values and merged.rank.get(key) == at:
                raise merged.error(f"cannot be combined with {name}, which sets it", key)
            values[key] = _value(merged, name, key, number, values.get(key))
            rank[key] = at
            if _DOT + name in merged.values:
                set_by[key] = _DOT + name
        for key, factor in setting.caps.items():
            at = merged.rank.get(_DOT + name, 0)
            is_open = merged.rank.get(key, 0) < max(at, merged.rank[SETTINGS] + 1)
            if is_open and key in values and number * factor < checked(key, values[key]):
                values[key] = rounded(number * factor)
    return replace(merged, values=values, rank=rank, set_by=set_by)


def _value(merged: Given, name: str, key: str, number: float, before: object) -> object:
    """Return the value that a key takes when its setting is `number`. `before` is the old value."""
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
    """Yield a note for each setting that exceeds the maximum in its system's documentation."""
    for name, value in in_force(merged).items():
        if value > (limit := merged.declared[name].documented_max):
            yield (
                f"The documentation permits a {name} of at most {limit}. The system does not check "
                f"that limit, so {value:g} is simulated as given."
            )


def in_force(merged: Given) -> dict[str, float]:
    """Return the value of each of the system's settings, whether given or implied by the preset.

    A setting is omitted if a higher layer overrides one of its keys. The result is empty unless the
    preset declares settings.
    """
    return {
        name: number
        for name, number in _numbers(merged).items()
        if all(merged.rank.get(key, 0) <= _rank(merged, key) for key in merged.declared[name].sets)
    }


def keys_behind(layers: Iterable[Layer]) -> dict[str, str]:
    """Map keys to the dotted key of the setting that determines them, as declared in the layers."""
    return {
        key: _DOT + name
        for layer in layers
        for name, setting in layer.values.get(SETTINGS, {}).items()  # type: ignore[attr-defined]
        for key in (*setting.sets, *setting.caps)
    }


def without_advice(declared: Any) -> dict[str, Setting]:
    """Return the declarations after resetting the fields that only `raftfast tune` uses."""
    defaults = {
        "advised_min_ms": 0.0,
        "advised_min_by": "",
        "documented_max": _VALUE_MAX,
        "apply": "",
    }
    return {name: structs.replace(setting, **defaults) for name, setting in declared.items()}


def declared(name: str) -> dict[str, Setting]:
    """Return the settings that a preset declares, or an empty dict if the preset is unknown."""
    tables = preset.load(name) if name in preset.names() else {}
    return read(tables.get(SETTINGS, {}), f"preset {name}")


@contextmanager
def of_preset(name: object) -> Iterator[None]:
    """Reword an UnknownKeyError from the block so that it lists the settings of preset `name`.

    The unknown key is probably a real setting of the system that raftfast does not simulate.
    """
    try:
        yield
    except UnknownKeyError as error:
        name = preset.full_name(str(name))
        if name not in preset.names():
            raise
        names = [*declared(name)]
        if _is_mistyped(error.key or "", names):
            problem = unknown_key(error.key or "", names, name)
            raise UnknownKeyError(problem, key=error.key, source=error.source) from None
        if names:
            own = f"of the settings of {name}, it simulates {joined(names)}"
            if re.search("timeout.*(max|upper)", error.key or "", re.IGNORECASE):
                own += "; the key for the longest timeout is election.high"
        elif preset.describe(name).group in ("systems", "libraries"):
            own = f"{name} has no settings here, only the keys that `raftfast presets {name}` shows"
        else:
            raise
        problem = f"{_NOT_SIMULATED}; {own}"
        raise UnknownKeyError(problem, key=error.key, source=error.source) from None


def is_time(name: str) -> bool:
    """Return whether a setting is measured in milliseconds in any preset that declares it."""
    return any(
        not setting.unit and any(1 in _parts(factor) for factor in setting.sets.values())
        for setting in (declared(setting)[name] for setting in known().get(name, ()))
    )


def in_numbers(name: str, value: object) -> object:
    """Convert a setting's value to a whole number if it has a unit or a form such as 1e3."""
    if type(value) is int:
        return value
    return notation.in_numbers("", value, is_time=isinstance(value, str) and is_time(name))


def given(values: Given) -> dict[str, float]:
    """Return the settings in force that come from a file or an option, not from the preset."""
    numbers = in_force(values)
    return {name: number for name, number in numbers.items() if _DOT + name in values.values}


def values_of(declared: Mapping[str, Setting], setting: str, others: Mapping[str, float]) -> range:
    """Return the values that the system permits for a setting, given the other settings' values."""
    own = declared[setting]
    limits = {bound: factor * others.get(other, 1) for bound, factor, other in own.limits}
    low = max(math.ceil(limits["at least"]), math.floor(limits["above"]) + 1)
    step = int(others.get(own.whole, 1))
    high = min(math.floor(limits["at most"]), own.documented_max)
    return range(-(-low // step) * step, high + 1, step)


def text(known: Mapping[str, Setting], values: Mapping[str, int]) -> dict[str, str]:
    """Return the values of settings in the system's own syntax, ready to paste.

    The result has the keys "flags", "environment" and "configuration", but only for the forms that
    the system supports.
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
    """Return the error message for a setting that the preset does not declare."""
    if name in known():
        presets = joined(known()[name], "or")
        own = f"; this preset has {joined([*declared])}" if declared else ""
        own += "; the key for any preset is election=LOW..HIGH" if "election" in name else ""
        return f"is a setting of other systems; start from the preset {presets}{own}"
    if declared and not _is_mistyped(name, declared):
        return f"{_NOT_SIMULATED}; this preset has {joined([*declared])}"
    return unknown_key(name, declared or known(), "some preset")


def _is_mistyped(name: str, names: Iterable[str]) -> bool:
    """Return whether `name` is so close to one of `names` that it is probably a typing error.

    The threshold is strict, because distinct settings can be as similar as election_timeout_min and
    election_timeout_max.
    """
    from difflib import get_close_matches

    return bool(get_close_matches(name, [*names], cutoff=0.92))


def _rank(merged: Given, key: str) -> int:
    """Return the highest rank among the settings that determine a key, or parts of it.

    A setting that is not given has the rank of the layer that declares it.
    """
    parts = (name for name, setting in merged.declared.items() if key in setting.sets)
    return max(merged.rank.get(_DOT + other, merged.rank[SETTINGS]) for other in parts)


def _numbers(merged: Given) -> dict[str, float]:
    """Return the value of every setting, either as given or as implied by the declaring layer."""
    layer, declared = merged.layer(SETTINGS), merged.declared
    implied: dict[str, float] = {}
    numbers: dict[str, Any] = {}
    for name, setting in declared.items():
        key, factor = next(iter(setting.sets.items()))
        low, high = _ends(layer, key, name)
        time_ms = {"": low, "high": high, "width": high - low}[setting.part]
        number = (time_ms - _added(setting, key)[0]) / _parts(factor)[0]
        default = implied[name] = rounded(number / implied.get(setting.unit, 1))
        if other := setting.scales_with:
            default = rounded(default * numbers[other] / implied[other])
        numbers[name] = merged.values.get(_DOT + name, default) or setting.zero
    return numbers


def _ends(layer: Layer, key: str, name: str) -> tuple[float, float]:
    """Return both ends of a key's range in a layer. A single number counts as both ends."""
    # Candidates use the followers' timeouts unless they have their own range.
    key = _ELECTION if key == _CANDIDATE and key not in layer.values else key
    if key in layer.values:
        ends = _parts(checked(key, layer.values[key], layer.source))
        if ends[0]:
            return ends[0], ends[-1]
    problem = f"takes its default from {key}, so the same file must set that key above 0"
    raise InputError(problem, key=_DOT + name, source=layer.source)


def _check(merged: Given, name: str, setting: Setting, numbers: Mapping[str, float]) -> None:
    """Raise InputError for a value that the system would reject."""
    for bound, factor, other in setting.limits:
        end = rounded(factor * numbers.get(other, 1))
        if not _BOUNDS[bound](numbers[name], end):
            times = "" if factor == 1 else f"{factor:g} times "
            problem = f"must be {bound} {f'{times}{other} ({end})' if other else end}"
            cause = _DOT + (other or setting.scales_with)
            error = merged.error(problem, _DOT + name, cause)
            if error.key == cause:  # The user set the other setting last, so name both.
                error = merged.error(f"{name} ({numbers[name]}) {problem}", cause)
            raise error


def _parts(factor: float | tuple[float, float]) -> tuple[float, ...]:
    return factor if isinstance(factor, tuple) else (factor,)


def _added(setting: Setting, key: str) -> tuple[float, ...]:
    """Return the times in ms that the system adds to each number in a key's value."""
    if key in setting.plus:
        return _parts(setting.plus[key])
    return (0,) * len(_parts(setting.sets[key]))
