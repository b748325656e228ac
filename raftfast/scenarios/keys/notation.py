"""Converts values such as "150ms", "5%", "2/min", "10k", "1..5s" and 1e3 to numbers, and back.

A number without a unit is in the key's own unit, which is milliseconds for times.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from functools import cache

from raftfast._util.error_messages import Origin, show
from raftfast._util.toml import inline
from raftfast._util.units import (
    COUNTS,
    FRACTION_UNITS,
    TIMES_MS,
    int_if_whole,
    parse,
    split_rate,
    with_common_unit,
)
from raftfast._util.wording import round_as_typed
from raftfast.errors import InputError
from raftfast.scenarios.schema import KEYS, RECORD_KEYS, RECORDS
from raftfast.scenarios.strategies.named_strategies import is_parameter
from raftfast.scenarios.values.distributions import FILE_KEYS, Distribution, as_written
from raftfast.scenarios.values.value_types import Key, Range, convert, field_key, integer
from .event_fields import key_shape
from .range_parts import PART_KEYS
from .short_keys import full_key

CANNOT_FOLLOW = "cannot follow another key; to vary two keys together, use [[zip]] in a sweep file"
_SWITCHES: Mapping[object, object] = {"on": True, "off": False, True: "on", False: "off"}
"""The equivalent spellings of a switch. A key that accepts one spelling also accepts the other."""
_DISTRIBUTION_PARTS = {"uniform": field_key(Range, True), "mixture": field_key(Distribution, True)}


def in_numbers(key: str, value: object, *, is_time: bool = False) -> object:
    """Return the value of a scenario key or a setting, converting strings with units to numbers.

    A string stays unchanged if it is not a quantity, or if it is already a valid value for the key.
    For a setting, `key` is empty and `is_time` specifies whether the setting is in milliseconds.
    Raises InputError if a number is ambiguous.
    """
    try:
        return _in_numbers(key, value, is_time)
    except InputError as error:
        raise InputError(error.problem, key=key or None) from None


def _in_numbers(key: str, value: object, is_time: bool) -> object:
    shape = key_shape(key)
    is_switch = shape and isinstance(value, bool | str) and value in _SWITCHES
    if is_switch and not _accepts(key, value) and _accepts(key, _SWITCHES[value]):
        value = _SWITCHES[value]
    if type(value) in (int, bool):
        return value
    if key in PART_KEYS or is_parameter(key):
        if key.endswith("_ms.ratio"):
            return value
        return _converted("_ms" if key in PART_KEYS else key, value)
    if shape is None:  # A setting is a whole number.
        return int_if_whole(_converted("_ms" if is_time else "", value))
    return _key_in_numbers(key, shape, value)


def _key_in_numbers(key: str, shape: Key, value: object) -> object:
    if isinstance(value, float):
        return integer(value) if takes_whole_numbers(key) else value
    if shape.is_distribution and isinstance(value, Mapping):
        value = as_written(value)
    if not _has_string(value):
        return value
    if not shape.is_distribution and _accepts(key, value):
        return value
    if isinstance(value, str) and value.endswith("_ms") and full_key(value) in KEYS:
        raise Origin(key).wrong(value, CANNOT_FOLLOW)
    number = _range(shape, value) or _converted(key, value)
    return int_if_whole(number) if takes_whole_numbers(key) else number


def _range(shape: Key, value: object) -> object:
    """Convert "LOW..HIGH" to a range of times or a uniform distribution. Otherwise return None."""
    if not (isinstance(value, str) and value.count("..") == 1):
        return None
    low, high = (parse(end, TIMES_MS) for end in with_common_unit(*value.split("..")))
    if low is None or high is None or not (shape.is_distribution or shape.is_range):
        return None
    bounds = [integer(low), integer(high)]
    return {"uniform": bounds} if shape.is_distribution else bounds


def as_typed(key: str, value: object) -> str:
    """Return the value of a key as a user would type it in an option, such as 60..90."""
    if isinstance(value, str):
        return value
    is_uniform = isinstance(value, Mapping) and list(value) == ["uniform"]
    shape = key_shape(full_key(key))
    if is_uniform or (shape and shape.is_range):
        match value["uniform"] if isinstance(value, Mapping) else value:
            case [int() | float() as low, int() | float() as high]:
                return f"{_compact(low)}..{_compact(high)}"
    return _compact(value)


def show_value(key: str, value: object) -> str:
    """Like `show`, which accepts any value, but write a short list or table `as_typed`."""
    text = show(value)
    is_short_composite = text.startswith(("[", "{")) and not text.endswith("...")
    return as_typed(key, json.loads(text)) if is_short_composite else text


def _compact(value: object) -> str:
    """Return a value as TOML without spaces, so that a line break cannot split it."""
    if isinstance(value, Mapping):
        return "{" + ",".join(f"{name}={_compact(part)}" for name, part in value.items()) + "}"
    if isinstance(value, list | tuple):
        return f"[{','.join(map(_compact, value))}]"
    return inline(int_if_whole(round_as_typed(value)))


def is_one_value(name: str, value: object) -> bool:
    """Return False for a list of several values of a key, but True for a range or a list of ids."""
    if not isinstance(value, list):
        return True
    key = full_key(name)
    shape = key_shape(key)
    if shape is None or shape.is_distribution:
        return False
    return key in RECORDS or _accepts(key, in_numbers(key, value))


@cache
def takes_whole_numbers(key: str) -> bool:
    """Return whether a key accepts only whole numbers, as all settings do."""
    if key_shape(key) is None:
        return key.startswith("settings.")
    return _accepts(key, 2) and not _accepts(key, 2.5)


def _accepts(key: str, value: object) -> bool:
    with suppress(InputError):
        if shape := key_shape(key):
            convert(shape, value, Origin(key))
            return True
    return False


def _has_string(value: object) -> bool:
    if isinstance(value, Mapping):
        return any(map(_has_string, value.values()))
    if isinstance(value, list):
        return any(map(_has_string, value))
    return isinstance(value, str)


def _converted(name: str, value: object, shape: Key | None = None) -> object:
    if isinstance(value, list):
        return [_converted(name, part, shape) for part in value]
    if isinstance(value, Mapping):  # The parts of a distribution, or of a server, link or event.
        shapes = RECORD_KEYS.get(name, _DISTRIBUTION_PARTS)
        table = dict(value)
        for key, part in value.items():
            if key not in FILE_KEYS:
                name_with_unit = name if name.endswith("_ms") else key
                table[key] = _converted(name_with_unit, part, shapes.get(key))
        return table
    if not isinstance(value, str):
        return value
    if shape and (converted := _range(shape, value)):
        return converted
    if name.endswith("_per_s") and (rate := split_rate(value)):
        count_text, period_ms = rate
        count = parse(count_text, COUNTS)
        return value if count is None else integer(count * 1000 / period_ms)
    units = TIMES_MS if name.endswith("_ms") else {**COUNTS, **FRACTION_UNITS}
    number = parse(value, units, bare=None)
    return value if number is None else integer(number)
