"""Formats rates and times in words, such as "3 a day"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._util.toml import inline
from ..._util.units import DAY_MS, MONTH_DAYS
from ..._util.wording import plural, time

DAYS = {"hour": 1 / 24, "day": 1.0, "week": 7.0, "month": MONTH_DAYS, "year": 365.25}
"""The number of days in each unit of a rate."""
RARE = 0.005
"""A rate is written as "hardly any" if it is below this many events per month (or per year, for
yearly rates)."""
_SHARE_SHOWN = 0.01
"""Time without a leader is written as a percentage once it reaches this share of the total."""


def often(per_month: float, noun: str = "") -> str:
    """Format a rate with the unit that gives a convenient number, such as "3 a day"."""
    for unit in ("hour", "day"):
        if per_month * DAYS[unit] >= 2 * MONTH_DAYS:
            return _rate(per_month, noun, unit, "hardly any")
    return _rate(per_month, noun, "month", "hardly any")


def yearly(per_month: float, noun: str = "") -> str:
    """Format the rate of a rare event, such as "1.2 a year"."""
    return _rate(per_month, noun, "year", "hardly ever")


def _rate(per_month: float, noun: str, unit: str, rare: str) -> str:
    count = per_month * DAYS[unit] / MONTH_DAYS
    if count < RARE:
        return f"hardly any {plural(noun)}" if noun else rare
    if abs(count - 1) < 0.005:
        count = 1
    if count < 0.995:
        places = 2
    elif count < 9.95 and count != 1:
        places = 1
    else:
        places = 0
    what = f" {plural(noun, count)}" if noun else ""
    article = "an" if unit == "hour" else "a"
    return f"{count:,.{places}f}{what} {article} {unit}"


def without_leader(ms_per_month: float) -> str:
    share = ms_per_month / (DAYS["month"] * DAY_MS)
    return f"{time(ms_per_month)}/month" if share < _SHARE_SHOWN else f"{100 * share:.0f} % of time"


def stalls_text(per_day: float, lengths: Any) -> str:
    """Describe stalls, as in "30 stalls a month of 200 ms to 2 s"."""
    many = often(per_day * DAYS["month"], "stall")
    match lengths:
        case {"lognormal": [float() | int() as median_ms, sigma], **others} if not others:
            return f"{many} (lognormal, median {time(median_ms)}, sigma {sigma:g})"
        case Mapping():
            return f"{many} ({inline(dict(lengths))} ms)"
        case (low_ms, high_ms) if low_ms != high_ms:
            return f"{many} of {time(low_ms)} to {time(high_ms)}"
    length_ms = lengths[0] if isinstance(lengths, tuple | list) else lengths
    return f"{many} of {time(length_ms)}"


def crashes_text(per_month: float) -> str:
    """Describe crashes, as in "the leader crashes once a month"."""
    if per_month == 0:
        return "the leader hardly ever crashes"
    times = often(per_month, "time")
    if times == "1 time a month":
        times = "once a month"
    return f"the leader crashes {times}"
