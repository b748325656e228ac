"""Reads numbers as people write them: with units, as 10k or 1e3, or with separators."""

from __future__ import annotations

import re
from collections.abc import Mapping

MS_MAX = 1e9
"""The longest time in milliseconds: eleven and a half days."""

DAY_S = 86_400
DAY_MS = 1e3 * DAY_S

TIMES_MS: Mapping[str, float] = {
    **dict.fromkeys(("ns", "nanoseconds"), 1e-6),
    **dict.fromkeys(("us", "µs", "μs", "usec", "microseconds"), 1e-3),
    **dict.fromkeys(("ms", "msec", "msecs", "millis", "milliseconds"), 1.0),
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), 1e3),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes"), 6e4),
    **dict.fromkeys(("h", "hour", "hours"), 3.6e6),
    **dict.fromkeys(("d", "day", "days"), DAY_MS),
    **dict.fromkeys(("w", "week", "weeks"), 7 * DAY_MS),
}
SHARES: Mapping[str, float] = {"%": 0.01, "‰": 0.001}
COUNTS: Mapping[str, float] = {"k": 1e3, "m": 1e6, "million": 1e6, "thousand": 1e3}

_NUMBER = re.compile(
    r"(?P<number>[+-]?(?:\d[\d_]*(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?)\s*(?P<unit>[^\W\d_]*|%|‰)"
)
_THOUSANDS = re.compile(r"[+-]?[1-9]\d{0,2}([.,])\d{3}(?:\1\d{3})*")
_GROUPS = re.compile(r"[+-]?[1-9]\d{0,2}([.,])\d{3}\1\d{3}(?!\d)")
_SPACES = re.compile(r"(?<=\d)[\u00a0\u202f\u2009' ](?=\d{3}(?!\d))")


def readings(text: str) -> tuple[str, str] | None:
    """Return what a number such as "1.000" can mean, without a separator: ("1", "1000").

    None for a number that can only mean one thing.
    """
    if not _THOUSANDS.fullmatch(text) or max(text.count("."), text.count(",")) > 1:
        return None
    decimal = text.replace(",", ".").rstrip("0").rstrip(".")
    return decimal, text.replace(".", "").replace(",", "")


def ambiguous(text: str) -> str | None:
    """Return the problem of a number that has two meanings, with both; None if it has one."""
    both = readings(text.strip())
    return None if both is None else f"could be {both[0]} or {both[1]}; write one of these"


def parse(text: str, units: Mapping[str, float], bare: float | None = 1.0) -> float | None:
    """Return a number times the factor of its unit, or None for anything else.

    bare: the factor of a number without a unit; None if it needs one.
    """
    text = _SPACES.sub("", text.strip())
    if _GROUPS.match(text):  # 1.000.000 or 1,000,000
        text = text.replace(".", "").replace(",", "")
    elif "." not in text:
        text = text.replace(",", ".", 1)
    found = _NUMBER.fullmatch(text)
    if found is None:
        return None
    unit = found["unit"]
    factor = units.get(unit, units.get(unit.lower())) if unit else bare
    if factor is None:
        return None
    number = float(found["number"])
    # Without the rounding error that 5 * .01 has.
    return number * factor if factor >= 1 else number / round(1 / factor)
