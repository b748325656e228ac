"""Numbers, durations, scenarios and commands as people read them."""

from __future__ import annotations

import math
import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

from ..._util.printable import joined
from ...scenarios.caveats import begins_too_late

if TYPE_CHECKING:
    from ...scenarios.scenario import Scenario

WIDTH = 80
"""Tables fit a terminal of this width."""

Interval = Sequence[float | None] | None
"""Both ends of an interval as in `Result.summary`; None for an unknown end or interval."""

_DECIMALS_MAX = 6

_SITUATIONS = {"cold-start": "cold start", "leader-crash": "leader crash", "steady": "running"}
_UNTIL = {
    "leader": "",
    "followed": " until all follow a leader",
    "stable": " until a leader is stable",
    "duration": "",
}


def decimals(intervals: Iterable[Interval], digits: int = 1, least: int = 1) -> int:
    """How many decimals, from `least` to 6, show so many digits of half the narrowest interval."""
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


def shell(words: Sequence[str]) -> list[str]:
    """A command to paste into a shell, on several lines if it is too long for one.

    An option and its value stay on one line.
    """
    parts: list[str] = []
    previous = ""
    for word in words:
        if previous.startswith("-"):
            parts[-1] += f" {shlex.quote(word)}"
            previous = ""
        else:
            parts.append(shlex.quote(word))
            previous = word
    lines = [parts[0]]
    for part in parts[1:]:
        if len(lines[-1]) + len(part) > WIDTH - 5:
            lines[-1] += " \\"
            lines.append("   ")
        lines[-1] += f" {part}"
    return lines


def describe(scenario: Scenario) -> list[str]:
    """What is simulated: "5 servers", "leader crash", "election timeout 1000 to 2000 ms"."""
    situation = _SITUATIONS[scenario.scenario.kind] + _UNTIL[scenario.stop.on]
    if scenario.stop.lasting_ms is not None:
        situation += f" for {duration(scenario.stop.lasting_ms / 1000)}"
    facts = [f"{scenario.cluster.nodes} server{'s' * (scenario.cluster.nodes != 1)}", situation]
    events, end_ms = scenario.scenario.event, scenario.stop.horizon_ms
    faults: list[str] = [event.do for event in events if not begins_too_late(event, end_ms)]
    if scenario.network.loss or any(link.loss for link in scenario.network.link):
        faults.append("lost messages")
    if faults:
        facts.append(f"faults: {', '.join(dict.fromkeys(faults))}")
    ends = dict.fromkeys(f"{end:g}" for end in scenario.timeouts.election_ms)
    facts.append(f"election timeout {' to '.join(ends)} ms")
    if scenario.strategy is not None:
        values = [f"{name} = {value:g}" for name, value in scenario.parameters.items()]
        facts.append(f"strategy {scenario.strategy}{f' with {joined(values)}' if values else ''}")
    return facts
