"""Numbers, times, lists and plurals, as sentences and tables show them."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import Any


def plural(noun: str, count: float | None = None) -> str:
    """Return a noun, such as "crash" or "run of bytes", in the form that suits a count."""
    head, of, rest = noun.partition(" of ")
    return noun if count == 1 else f"{head}{'es' if head.endswith('sh') else 's'}{of}{rest}"


def number(value: float, digits: int = 3) -> str:
    """Return a number with `digits` significant digits, or with all digits before the point."""
    return f"{value:.0f}" if abs(value) >= 10**digits - 0.5 else f"{value:.{digits}g}"


def counted(count: float, noun: str) -> str:
    """Return a count with its noun, such as "1 trial" or "10,000 trials"."""
    return f"{count:,} {plural(noun, count)}"


def joined(words: Sequence[str], conjunction: str = "and") -> str:
    """One or more words as part of a sentence: "a, b and c"."""
    *others, last = words
    return f"{', '.join(others)} {conjunction} {last}" if others else last


Interval = Sequence[float | None] | None
"""Both ends of an interval as in `Result.summary`; None for an unknown end or interval."""


_DECIMALS_MAX = 6


def decimals(intervals: Iterable[Interval], digits: int = 1, least: int = 1) -> int:
    """Return the decimals, from `least` to 6, that show `digits` of half the narrowest interval."""
    halves = [
        (high - low) / 2
        for low, high in filter(None, intervals)
        if low is not None and high is not None and high > low
    ]
    if not halves:
        return 1
    return min(max(least, digits - 1 - math.floor(math.log10(min(halves)))), _DECIMALS_MAX)


def numbers(values: Sequence[float | None], places: int, width: int) -> list[str]:
    """The values with `places` decimals, or fewer to fit in `width`; "-" for None."""
    for kept in range(places, -1, -1):
        texts = ["-" if value is None else f"{value:.{kept}f}" for value in values]
        if max(map(len, texts)) <= width:
            return texts
    return ["-" if value is None else f"{value:.3g}" for value in values]


def between(interval: Interval, places: int, unit: str = "") -> str:
    """ "3.2 to 4.1" and the unit; an unknown end is "?", and a missing interval is empty."""
    if interval is None:
        return ""
    low, high = ("?" if end is None else f"{end:.{places}f}" for end in interval)
    return f"{low} to {high}{unit}"


def percent(rate: dict[str, Any]) -> tuple[str, str]:
    """A rate and its interval in per cent, with the decimals that the interval justifies."""
    if rate["value"] is None:
        return "-", ""
    ends = [100 * end for end in rate["ci95"]]
    places = max(2, decimals([ends]))
    return f"{100 * rate['value']:.{places}f} %", between(ends, places, " %")


def amount(value: float) -> str:
    """A number with three significant digits: 834,000."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


def duration(seconds: float) -> str:
    """A duration for people: 12 ms, 1.2 s, 60 s, 2 min 5 s, 3 h 12 min, 4 days 7 h."""
    if round(seconds, 3) < 1:
        return f"{1000 * seconds:.3g} ms"
    whole = round(seconds)
    if whole < 120:
        return f"{seconds:.2g} s" if seconds < 9.95 else f"{whole} s"
    large, small, units = whole // 60, whole % 60, ("min", "s")
    if large >= 60:
        large, small, units = large // 60, large % 60, ("h", "min")
    if large >= 72 and units[0] == "h":
        large, small, units = large // 24, large % 24, ("days", "h")
    return f"{large:,} {units[0]}" + (f" {small} {units[1]}" if small else "")


def time(ms: float) -> str:
    """A time in the unit that suits it, such as "1.2 s"."""
    return duration(ms / 1000)


def time_range(low_ms: float, high_ms: float) -> str:
    """Return two times with one unit if possible, such as "2.5 to 3.1 s"."""
    low, high = time(low_ms), time(high_ms)
    unit = f" {high.rpartition(' ')[2]}"
    return high if low == high else f"{low.removesuffix(unit)} to {high}"


def number_text(value: float | None) -> str:
    """A number with five significant digits; "?" for None."""
    if value is None:
        return "?"
    return f"{value:,.0f}" if abs(value) >= 1e4 else f"{value:.5g}"


def signed(value: float | None, places: int) -> str:
    """A number with its sign; 0 has none."""
    if value is None:
        return "?"
    rounded = round(value, places)
    return f"{rounded:+.{places}f}" if rounded else f"{0:.{places}f}"
