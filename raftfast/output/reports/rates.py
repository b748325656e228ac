"""Formats rates and times in words, such as "3 a day"."""

from collections.abc import Iterable, Mapping
from typing import Any

from raftfast._util.units import DAY_MS, MONTH_DAYS
from raftfast._util.wording import plural, time
from raftfast.runs.long_run.limit import RARE_RATE
from raftfast.scenarios.keys.notation import as_typed

DAYS = {"hour": 1 / 24, "day": 1.0, "week": 7.0, "month": MONTH_DAYS, "year": 365.25}
"""The number of days in each unit of a rate."""
_PERCENTAGE_FROM = 0.01
"""Time without a leader is written as a percentage once it reaches this fraction of the total."""


def rate_text(per_month: float, noun: str = "", beside: Iterable[float] = ()) -> str:
    """Format a rate with the unit that gives a convenient number, such as "3 a day".

    The rates `beside` it in the same sentence or column get the same unit.
    """
    return _rate(per_month, noun, _common_unit([per_month, *beside]), "hardly any")


def following_rate_text(per_month: float, previous_per_month: float) -> str:
    """Format the second rate of a sentence, without its unit if the first rate has shown it."""
    unit = _common_unit([per_month, previous_per_month])
    return _rate(per_month, "", unit, "hardly any", shows_unit=previous_per_month < RARE_RATE)


def rates_instead(per_month: float, other_per_month: float, noun: str) -> str:
    """Return a phrase such as "72 needless elections a day instead of 46"."""
    first = rate_text(per_month, noun, beside=[other_per_month])
    return f"{first} instead of {following_rate_text(other_per_month, per_month)}"


def _common_unit(rates_per_month: Iterable[float]) -> str:
    """Return the unit of the lowest rate that is shown as a number."""
    shown = [per_month for per_month in rates_per_month if per_month >= RARE_RATE]
    return _convenient_unit(min(shown, default=0.0))


def _convenient_unit(per_month: float) -> str:
    for unit in ("hour", "day"):
        if per_month * DAYS[unit] >= 2 * MONTH_DAYS:
            return unit
    return "month"


def yearly_rate_text(per_month: float, noun: str = "") -> str:
    """Format the rate of a rare event, such as "1.2 a year"."""
    return _rate(per_month, noun, "year", "hardly ever")


def _rate(per_month: float, noun: str, unit: str, rare: str, *, shows_unit: bool = True) -> str:
    count = per_month * DAYS[unit] / MONTH_DAYS
    if count < RARE_RATE:
        return f"hardly any {plural(noun)}" if noun else rare
    if _rounds_to_one(count):
        count = 1
    if count < 0.995:
        places = 2
    elif count < 9.95 and count != 1:
        places = 1
    else:
        places = 0
    text = f"{count:,.{places}f}"
    if noun:
        text += f" {plural(noun, count)}"
    if shows_unit:
        article = "an" if unit == "hour" else "a"
        text += f" {article} {unit}"
    return text


def _rounds_to_one(count: float) -> bool:
    return abs(count - 1) < 0.005


def downtime_text(ms_per_month: float) -> str:
    share = ms_per_month / (DAYS["month"] * DAY_MS)
    return (
        f"{time(ms_per_month)}/month"
        if share < _PERCENTAGE_FROM
        else f"{100 * share:.0f} % of time"
    )


def stalls_text(per_day: float, lengths: Any) -> str:
    """Describe stalls, as in "30 stalls a month lasting 200 ms to 2 s"."""
    if per_day == 0:
        return "no stalls"
    rate = rate_text(per_day * DAYS["month"], "stall")
    match lengths:
        case {"lognormal": [float() | int() as median_ms, sigma], **others} if not others:
            return f"{rate} (lognormal, median {time(median_ms)}, sigma {sigma:g})"
        case Mapping():
            return f"{rate} ({as_typed('for_ms', lengths)} ms)"
        case (low_ms, high_ms) if low_ms != high_ms:
            return f"{rate} lasting {time(low_ms)} to {time(high_ms)}"
    length_ms = lengths[0] if isinstance(lengths, tuple | list) else lengths
    return f"{rate} lasting {time(length_ms)}"


def crashes_text(per_month: float | None) -> str:
    """Describe crashes, as in "the leader crashes once a month". None stands for several rates."""
    if per_month is None:
        return "the leader crashes as often as each scenario says"
    if per_month == 0:
        return "the leader hardly ever crashes"
    if _rounds_to_one(per_month):
        return "the leader crashes once a month"
    return f"the leader crashes {rate_text(per_month, 'time')}"
