"""Parses quantities as people write them, with units and thousands separators.

The same parser reads options, scenario files, thresholds, table cells and the durations in logs.
"""

import math
import re
import warnings
from collections.abc import Mapping
from typing import Any
lazy from decimal import Decimal

from raftfast.errors import InputError, Notice

MS_MAX = 1e9
"""The longest time that raftfast accepts, in milliseconds (about eleven and a half days)."""

ROUNDING_ERROR = 4e-16
"""The relative error that a few operations on floats can cause."""

DAY_S = 86_400
DAY_MS = 1e3 * DAY_S
YEAR_DAYS = 365.25
MONTH_DAYS = YEAR_DAYS / 12

_TIME_NAMES = {
    1e-6: "ns nsec nsecs nanos nanosecond nanoseconds nanosekunden",
    1e-3: "µs μs us usec usecs µsec micros microsecond microseconds mikrosekunden microsecondes "
    "microsegundos мкс 微秒",
    1.0: "ms msec msecs millis millisecond milliseconds millisekunden millisecondes milisegundos "
    "мс 毫秒",
    1e3: "s sec secs second seconds sek sekunden secondes segundos secondi с сек 秒",  # noqa: RUF001
    6e4: "min m mins minute minutes minuten",
    3.6e6: "h hour hours",
    DAY_MS: "d day days",
    7 * DAY_MS: "w week weeks",
    MONTH_DAYS * DAY_MS: "month months",
    YEAR_DAYS * DAY_MS: "y year years",
}
TIMES_MS: Mapping[str, float] = {
    name: ms for ms, names in _TIME_NAMES.items() for name in names.split()
}
FRACTION_UNITS: Mapping[str, float] = {"%": 0.01, "‰": 0.001}
COUNTS: Mapping[str, float] = {"k": 1e3, "m": 1e6, "million": 1e6, "thousand": 1e3}

_SPACES = "\u00a0\u202f\u2009' \u2019"
_QUANTITY = re.compile(
    rf"([+-]?(?:\d[\d_.,]*+(?>(?:[{_SPACES}]\d{{3}}(?!\d)[\d.,]*+)*)|[.,]\d++)(?:[eE][+-]?\d+)?)"
    r"\s*([^\W\d_]*|%|‰)"
)
_PLAIN = re.compile(r"[+-]?(?:\d+(?:_\d+)*(?:[.,]\d*)?|[.,]\d+)(?:[eE][+-]?\d+)?")
_GROUPED = re.compile(
    rf"([+-]?[1-9]\d{{0,2}}(?P<mark>[.,{_SPACES}])\d{{3}}(?>(?:(?P=mark)\d{{3}})*))"
    r"(?P<fraction>(?!(?P=mark))[.,]\d*)?"
)
_PART = re.compile(r"\s*(\d{1,15}+(?:\.\d++)?)\s*([^\W\d_]+)")
_RATE = re.compile(r"(.+?)\s*(?:/|\bper\b|\ban?\b)\s*([^\W\d_]+)", re.IGNORECASE)


def split(text: str) -> tuple[str, str] | None:
    """Split a quantity into its number and its unit. Return None if the text is not a quantity."""
    match = _QUANTITY.fullmatch(text.strip())
    return None if match is None or parse_decimal(match[1]) is None else (match[1], match[2])


def readings(number: str) -> tuple[str, str] | None:
    """Return both meanings of an ambiguous number, such as ("1", "1000") for "1.000".

    Return None if the number is not ambiguous.
    """
    ends_in_group = number[-4:-3] in (".", ",")
    if not (ends_in_group and _PLAIN.fullmatch(number) and _GROUPED.fullmatch(number)):
        return None
    decimal = number.replace(",", ".").rstrip("0").rstrip(".")
    return decimal, number.replace(".", "").replace(",", "")


def ambiguous(text: str) -> str | None:
    """Return the error text for an ambiguous number such as "1.000", or else None."""
    meanings = readings(text.strip())
    return (
        None if meanings is None else f"could be {meanings[0]} or {meanings[1]}; write one of these"
    )


def decimal_mark(number: str) -> str | None:
    """Return the decimal mark, "." or ",", that a number implies, or None if that is unclear."""
    if readings(number):
        return None
    if match := _GROUPED.fullmatch(number):
        return (match["fraction"] or "")[:1] or {".": ",", ",": "."}.get(match["mark"])
    return next((mark for mark in ".," if mark in number), None)


def parse_decimal(number: str, decimal: str = ".") -> float | None:
    """Return the value of a number, or None if the string is not a number.

    A thousands separator must be followed by exactly three digits. For an ambiguous number such as
    "1.000", `decimal` specifies the decimal mark.
    """
    if _PLAIN.fullmatch(number) and (decimal in number or not readings(number)):
        return float(number.replace(",", "."))
    if match := _GROUPED.fullmatch(number):
        return float(match[1].replace(match["mark"], "") + "." + (match["fraction"] or "")[1:])
    return None


def compound_ms(text: str) -> float | None:
    """Convert a duration such as "1m1.5s" or "1 h 30 min" to milliseconds.

    Return None if the text is not such a duration, or if its units are not in descending order.
    """
    total_ms = 0.0
    longer_ms = float("inf")
    position = 0
    while match := _PART.match(text, position):
        unit_ms = TIMES_MS.get(match[2].lower(), longer_ms)
        if unit_ms >= longer_ms:
            return None
        total_ms += float(match[1]) * unit_ms
        longer_ms = unit_ms
        position = match.end()
    return total_ms if position and not text[position:].strip() else None


def parse(text: str, units: Mapping[str, float], bare: float | None = 1.0) -> float | None:
    """Return a quantity such as "1.5 s" times its unit's factor, or None if it has no allowed unit.

    `bare` is the factor for a number without a unit. "3M" is read as minutes, with a warning. An
    ambiguous number such as "1,500 ms" raises an InputError without a key.
    """
    if (parts := split(text)) is None:
        return compound_ms(text) if units is TIMES_MS else None
    number, unit = parts
    factor = units.get(unit, units.get(unit.lower())) if unit else bare
    if factor is None:
        return None
    if "," in number and (meanings := readings(number)):
        low, high = (f"{reading} {unit}".strip() for reading in meanings)
        raise InputError(f'"{text.strip()}" could be {low} or {high}; write one of these')
    if unit == "M" and units is TIMES_MS:
        notice = f'{number}M is read as {number} minutes; for months, write "{number} months"'
        warnings.warn(notice, Notice, stacklevel=2)
    value = parse_decimal(number) or 0.0
    if factor == 1:
        return value
    # Multiply the decimal digits, so that 0.7% is rounded only once, and equals 0.007.
    return float(Decimal(repr(value)) * Decimal(repr(factor)))


def with_common_unit(low: str, high: str) -> tuple[str, str]:
    """Give the lower end of a range such as 1..5s the unit of the upper end, if it has none."""
    (number, unit), (_, common) = (split(end) or ("", "") for end in (low, high))
    return (low + common if number and not unit else low), high


def split_rate(text: str) -> tuple[str, float] | None:
    """Split a rate such as "2/min" or "1 a day" into its count and its period in ms.

    Return None if the text is not a rate.
    """
    match = _RATE.fullmatch(text.strip())
    period_ms = TIMES_MS.get(match[2].lower()) if match else None
    return (match[1], period_ms) if match and period_ms else None


def is_same_number(first: float, second: float) -> bool:
    """Return whether two numbers differ by at most a rounding error, as 0.7 / 100 and 0.007 do."""
    return math.isclose(first, second, rel_tol=ROUNDING_ERROR)


def int_if_whole(value: Any) -> Any:
    """Convert a float to an int if it is a whole number, and return other values unchanged.

    Rounding errors are tolerated, so 16.1 * 1000 becomes 16100.
    """
    if isinstance(value, float) and abs(value) < 2**63:
        return round(value) if abs(value - round(value)) <= ROUNDING_ERROR * abs(value) else value
    return value


def time_symbol(unit_ms: float) -> str:
    """Return the usual symbol for a time unit, such as "min", given its length in ms."""
    return _TIME_NAMES[unit_ms].partition(" ")[0]


def unit_length_ms(unit: str | None) -> float | None:
    """Return the length of a time unit in ms. Raises InputError if the unit is unknown."""
    if unit is not None and unit not in TIMES_MS:
        raise InputError(f"{unit}: must be a unit of time, such as ns, us, ms or s", key="unit")
    return TIMES_MS.get(unit or "")
