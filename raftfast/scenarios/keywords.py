"""Reads the keys that a caller gives as -p options or as keyword arguments."""

from __future__ import annotations

import re
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from .._util.toml import inline
from ..errors import Notice
from . import settings
from .event_fields import shape_of
from .given import SETTINGS
from .layers import plain
from .schema import KEYS, PARAMETERS, TABLES
from .short_keys import full_key, key_among

KEYWORDS = "replace"
"""The source that error messages name for values from keyword arguments."""


def keyword_keys(keys: Mapping[str, Any], formulas: Sequence[object]) -> dict[str, Any]:
    """Expand the parameters of the formulas, and apply `keyword_value`."""
    values = {as_parameter(key, formulas): keyword_value(key, x) for key, x in keys.items()}
    last = {settings.whole_key(key): key for key in values}
    for key in values:
        if (later := last[settings.whole_key(key)]) != key:
            warnings.warn(f"{key} has no effect: {later} sets the same key", Notice, stacklevel=5)
    return values


def keyword_value(key: str, value: object) -> object:
    """Read a tuple of two times as a uniform distribution, if the key takes one."""
    is_pair = isinstance(value, tuple) and len(value) == 2
    shape = shape_of(full_key(key)) if is_pair else None
    return {"uniform": value} if shape and shape.is_distribution else value


def as_parameter(key: str, formulas: Iterable[object]) -> str:
    """Expand a word of one of the formulas to timeouts.parameters.NAME, unless it is a key."""
    is_used = any(key in re.findall(r"\w+", x) for x in formulas if isinstance(x, str))
    is_free = is_used and key_among(key, (*KEYS, *TABLES, SETTINGS, *settings.known())) is None
    return f"{PARAMETERS}.{key}" if is_free else key


def with_parameters(texts: Sequence[str], formulas: Sequence[object]) -> list[str]:
    """Apply `as_parameter` to the key of each KEY=VALUE."""
    parts = (text.partition("=") for text in texts)
    return [as_parameter(key, formulas) + sign + value for key, sign, value in parts]


def as_overrides(keys: Mapping[str, Any], strategy: object) -> list[str]:
    """Return keyword arguments in the form of -p options."""
    values = keyword_keys(keys, [strategy])
    return [f"{key}={inline(plain(value))}" for key, value in values.items()]
