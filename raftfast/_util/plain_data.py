"""Converts the values that Python users pass to the types that a TOML file can hold."""

import math
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import timedelta
from itertools import islice
from typing import Any

lazy import numpy as np

from raftfast.errors import InputError

_DEPTH_MAX = 8
_ITEMS_MAX = 10**7  # An iterator may never end.
PLAIN = (str, int, float, bool, type(None))


def plain_data(value: Any, unit_ms: float | None = None, depth: int = 0) -> Any:
    """Replace numpy's scalars, durations and other iterables, also within lists and dicts.

    A duration becomes a number in the given unit. Without a unit, it becomes a string such as
    "150.0ms", which only a key for a time accepts.
    """
    if type(value) in PLAIN or depth > _DEPTH_MAX or _is_opaque(value):
        return value
    if dtype_kind(value) == "O" and not value.shape:
        value = value.item()
    if is_duration(value):
        return duration_ms(value) / unit_ms if unit_ms else f"{duration_ms(value)}ms"
    if isinstance(value, Mapping):
        return {key: plain_data(item, unit_ms, depth + 1) for key, item in value.items()}
    # `tolist` would turn dates and durations in nanoseconds into integers.
    if hasattr(value, "tolist") and dtype_kind(value) not in ("m", "M", "O"):
        return value.tolist()
    if type(value) in (list, tuple):
        return type(value)(plain_data(item, unit_ms, depth + 1) for item in value)
    return plain_data(as_list(value), unit_ms, depth) if stands_for_list(value) else value


def _is_opaque(value: object) -> bool:
    """Return whether a value is a strategy or one of our own objects, which may be iterable too."""
    if callable(value) or hasattr(value, "timeout_ms"):
        return True
    return any(cls.__module__.startswith("raftfast.") for cls in type(value).__mro__)


def stands_for_list(value: object) -> bool:
    """Return whether a value is an iterable other than a list, a tuple, a dict or a string."""
    if isinstance(value, str | bytes | Mapping | list | tuple) or _is_opaque(value):
        return False
    if isinstance(value, range) and value[_ITEMS_MAX:]:
        return False  # Its key has a limit of its own, which the error should name.
    return isinstance(value, Iterable)


def as_list(values: Iterable[Any]) -> list[Any]:
    items = list(islice(values, _ITEMS_MAX + 1))
    if len(items) > _ITEMS_MAX:
        raise InputError(f"must have at most {_ITEMS_MAX:,} items")
    if isinstance(values, set | frozenset):
        with suppress(TypeError):
            items.sort()  # The order of a set of strings differs from one process to the next.
    return items


def dtype_kind(value: object) -> str:
    """Return numpy's letter for the type of an array's items, or "" for any other value."""
    return getattr(getattr(value, "dtype", None), "kind", "")


def is_duration(value: Any) -> bool:
    return isinstance(value, timedelta) or (dtype_kind(value) == "m" and value.ndim == 0)


def duration_ms(duration: Any) -> Any:
    """Convert a duration, or an array of numpy's durations. NaT becomes nan."""
    if isinstance(duration, timedelta):
        return duration / timedelta(milliseconds=1)
    unit, _ = np.datetime_data(duration.dtype)
    if unit in ("generic", "M", "Y"):  # These units have no fixed length.
        return math.nan
    times_ms = duration / np.timedelta64(1, "ms")
    return times_ms if duration.ndim else float(times_ms)
