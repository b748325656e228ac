"""Parsers for option values that have units, and for the names of output files."""

import os
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any
lazy from decimal import Decimal, InvalidOperation

import click

from raftfast._util.outputs import declared_output
from raftfast._util.units import (
    COUNTS,
    DAY_MS,
    TIMES_MS,
    ambiguous,
    int_if_whole as as_whole,
    parse,
    split,
    split_rate,
    with_common_unit,
)
from raftfast.errors import InputError
lazy from raftfast._util.error_messages import Origin
lazy from raftfast.scenarios.loading.layers import from_overrides
lazy from raftfast.scenarios.values.distributions import parse as parse_distribution

_DURATION_S_MAX = 1e9
_RANGE = re.compile(r"(.+?)(?:\.\.|\s*-\s*)(.+)")
_TIME_DISTRIBUTION_KEY = "node.process_ms"
"""A key whose value is a distribution of times, so that -p's notation for units can be used."""


class _OutputFile(click.Path):
    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if param is not None and ctx is not None and not ctx.resilient_parsing:
            # Use the root context, because it is closed even if a later option is invalid.
            ctx.find_root().with_resource(declared_output(param.opts[-1], value))
        return super().convert(value, param, ctx)


OUTPUT = _OutputFile(dir_okay=False, readable=False)
"""The type of an option that names a file to write. The command rejects that file as an input."""


class Format(click.Choice[str]):
    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        form = super().convert("md" if value == "markdown" else value, param, ctx)
        return "table" if form == "text" else form  # Only `raftfast trace` offers "text".


def quantity(text: str, units: Mapping[str, float], bare: float | None = 1.0) -> float | None:
    """Call `units.parse` on the value of an option, and report an error as a usage error."""
    try:
        return parse(text, units, bare)
    except InputError as error:
        raise click.BadParameter(error.problem) from None


def integer_parser(low: int, high: int) -> Callable[[str], int]:
    """Return a parser for an integer from `low` to `high`. It also accepts 1e6 and 10k."""

    def convert(text: str) -> int:
        text = str(text)  # Defaults are numbers.
        if problem := ambiguous(text):
            raise click.BadParameter(f"{text!r} {problem}")
        try:
            with_unit = as_whole(quantity(text, COUNTS, bare=None))
            number = Decimal(text) if with_unit is None else Decimal(with_unit)
            # The range is checked first: int() of 1e999999999 would exhaust the memory.
            if low <= number <= high and number == number.to_integral_value():
                return int(number)
        except InvalidOperation:
            pass
        expected = f"a whole number from {low} to {high}, such as 100, 1_000 or 1e6"
        raise click.BadParameter(f"{text!r} must be {expected}")

    return convert


def seconds(text: str) -> float:
    """Parse a duration such as 500ms, 30s, 2m or 1h into seconds. A bare number means seconds."""
    value_ms = quantity(text, TIMES_MS, bare=1000.0) or 0.0
    value = value_ms / 1000
    if not 0 < value <= _DURATION_S_MAX:
        expected = "above 0 and at most 1e9 seconds, such as 500ms, 30s, 2m or 30"
        raise click.BadParameter(f"{text!r} must be {expected}")
    return value


def rate(text: str) -> float:
    """Parse a positive rate such as 1/month, and return the number of events a day."""
    if per_day := rate_or_zero(text):
        return per_day
    raise click.BadParameter(f"{text!r} must be a rate, such as 1/month, 2/week or 0.5/day")


def rate_or_zero(text: str) -> float:
    """Parse a rate as `rate` does, but also accept 0/day."""
    count, period_ms = split_rate(text) or ("", 0.0)
    if problem := ambiguous(count):
        raise click.BadParameter(f"{text!r} {problem}")
    number = quantity(count, {})
    if number is None or number < 0:
        raise click.BadParameter(f"{text!r} must be a rate, such as 1/month, 2/week or 0.5/day")
    if re.search(r"\bm$", text.strip(), re.IGNORECASE):
        problem = f"could be {count}/min or {count}/month; write one of these"
        raise click.BadParameter(f"{text!r} {problem}")
    if period_ms < TIMES_MS["hour"]:  # This gives 2/min the same float as 120/hour.
        number *= TIMES_MS["hour"] / period_ms
        period_ms = TIMES_MS["hour"]
    return number / (period_ms / DAY_MS)


def lengths_ms(text: str) -> tuple[float, float]:
    """Parse a range of times such as 200..2000 or 0.2s..2s, and return both ends in ms."""
    match = _RANGE.fullmatch(text.strip())
    typed_bounds = match.groups() if match else (text, text)
    bounds = with_common_unit(*typed_bounds)
    for bound in bounds:
        number_and_unit = split(bound)
        if number_and_unit is None:
            continue
        number, _ = number_and_unit
        if problem := ambiguous(number):
            raise click.BadParameter(f"{text!r}: {number} {problem}")
    low, high = (quantity(bound, TIMES_MS) for bound in bounds)
    if low is None or not high or low < 0 or high < 0:
        raise click.BadParameter(f"{text!r} must be milliseconds, such as 500, 200..2000 or 1s..5s")
    if low > high:
        raise click.BadParameter(
            f"{text!r} must begin with the shorter time: {bounds[1]}..{bounds[0]}"
        )
    return low, high


def percentage(text: str) -> float:
    """Parse the value of --band, which is a percentage of the reference."""
    try:
        percent = float(text.strip().removesuffix("%"))
    except ValueError:
        percent = -1.0
    if not 0 <= percent <= 1000:
        raise click.BadParameter(
            f"{text!r} must be a percentage of the reference, such as 1 or 0.5"
        )
    return percent


def stall_lengths(text: str) -> tuple[float, float] | dict[str, Any]:
    """Parse a range of times, a distribution such as {lognormal=[150,0.8]}, or a file's name."""
    is_distribution = text.lstrip().startswith("{")
    if not is_distribution:
        try:
            return lengths_ms(text)
        except click.BadParameter:
            has_suffix = Path(text).suffix[1:].isalpha() and ".." not in Path(text).name
            if not (has_suffix or os.path.isfile(text)):
                raise
    try:
        table: Any = {"samples": text}
        if is_distribution:
            (layer,) = from_overrides([f"{_TIME_DISTRIBUTION_KEY}={text}"])
            table = layer.values[_TIME_DISTRIBUTION_KEY]
        parse_distribution(table, Origin("stall_ms"), Path())
    except InputError as error:
        raise click.BadParameter(f"{text!r}: {error.problem}") from None
    return dict(table)


def stall_rate(text: str) -> float | str:
    """Parse the value of --stalls into a number of stalls a day, or the word "own"."""
    return "own" if text == "own" else rate_or_zero(text)


def time_unit(text: str) -> str:
    if text.lower() not in TIMES_MS:
        raise click.BadParameter(f"{text!r} must be a unit of time, such as ns, us, ms or s")
    return text.lower()
