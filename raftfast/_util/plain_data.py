"""Converts the values that Python users pass to the types that a TOML file can hold."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_DEPTH_MAX = 8
_RANGE_MAX = 10**7
_PLAIN = (str, int, float, bool)


def plain_data(value: Any, depth: int = 0) -> Any:
    """Replace numpy's numbers and arrays, pandas series and ranges, also within lists and dicts."""
    if type(value) in _PLAIN or depth > _DEPTH_MAX or isinstance(value, type):
        return value
    if isinstance(value, range) and not value[_RANGE_MAX:]:
        return list(value)
    if hasattr(value, "tolist"):
        return value.tolist()
    if isinstance(value, Mapping):
        return {key: plain_data(item, depth + 1) for key, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(plain_data(item, depth + 1) for item in value)
    return value
