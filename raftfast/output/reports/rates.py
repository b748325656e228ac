"""Rates and times in words, such as "3 a day"."""

from __future__ import annotations

from ..._util.units import DAY_MS, MONTH_DAYS
from .words import duration

DAYS = {"hour": 1 / 24, "day": 1.0, "week": 7.0, "month": MONTH_DAYS, "year": 365.25}
"""The number of days in each unit of a rate."""
RARE = 0.005
"""A rate below this number a month, or a year, is written as "hardly any"."""
_SHARE_SHOWN = 0.01
"""From this share on, the time without a leader is written in per cent."""


def often(per_month: float, noun: str = "") -> str:
    """A rate with the unit that gives a handy number, such as "3 a day"."""
    if per_month < RARE:
        return f"hardly any {noun}s" if noun else "hardly any"
    for unit, article in (("hour", "an"), ("day", "a"), ("month", "a")):
        number = per_month * DAYS[unit] / DAYS["month"]
        if number >= 2 or unit == "month":
            plural = "es" if noun.endswith("sh") else "s"
            what = f" {noun}{'' if _short(number) == '1' else plural}" if noun else ""
            return f"{_short(number)}{what} {article} {unit}"
    raise AssertionError


def _short(number: float) -> str:
    """A number with two digits, or all those before the point."""
    if abs(number - 1) < 0.005:
        return "1"
    return f"{number:,.{2 if number < 0.995 else 1 if number < 9.95 else 0}f}"


def yearly(per_month: float, noun: str = "") -> str:
    """A rate of rare events, such as "1.2 a year"."""
    per_year = per_month / DAYS["month"] * DAYS["year"]
    if per_year < RARE:
        return f"hardly any {noun}s" if noun else "hardly ever"
    number = _short(per_year)
    return f"{number}{f' {noun}' if noun else ''}{'s' * (noun != '' and number != '1')} a year"


def without_leader(ms_per_month: float) -> str:
    """How long there is no leader: 32 s/month, or 2 % of time."""
    share = ms_per_month / (DAYS["month"] * DAY_MS)
    return f"{time(ms_per_month)}/month" if share < _SHARE_SHOWN else f"{100 * share:.0f} % of time"


def time(ms: float) -> str:
    """A time in the unit that suits it, such as "1.2 s"."""
    return duration(ms / 1000)
