"""Parses filters on the columns of a sweep's results, and defines the sort order of values."""

import math
import operator
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from raftfast._util.arguments import caller_origin
from raftfast._util.error_messages import show
from raftfast._util.units import (
    COUNTS,
    FRACTION_UNITS,
    ROUNDING_ERROR,
    TIMES_MS,
    int_if_whole,
    parse,
    split,
)
from raftfast.errors import InputError
from raftfast.scenarios.keys.event_fields import key_shape
from raftfast.scenarios.keys.range_parts import RANGES
from raftfast.scenarios.schema import KEYS
from raftfast.scenarios.systems import settings
from raftfast.statistics.metric import Metric
from .specs.axes import comparable, parse_list, with_relative_paths

_ORDERS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_FORM = re.compile(r"\s*([^\s<>=!]+)\s*([<>=]=?|!=)\s*([^<>=!\s].*?)\s*", re.DOTALL)
_QUOTED = r""""(?:\\.|[^"\\])*"|'[^']*'"""
_CONJUNCTION = re.compile(rf"{_QUOTED}|(?<!\S)(and|or)(?!\S)|(&&|\|\|)", re.IGNORECASE)
_NESTED = re.compile(rf"{_QUOTED}|\{{.*\}}", re.DOTALL)
_EXAMPLES = "election_ms.p99<1.5s, rate.split_first_term<=1% or cluster.nodes=3,5"

IsTried = Callable[[str, Any], bool]
"""A function that says whether a sweep gives a key this value at some point."""


@dataclass(frozen=True, slots=True)
class Condition:
    """A filter on one column of a sweep's results.

    Attributes:
        text: The filter as the user wrote it.
        column: The full name of the column.
        sign: The comparison operator: "<", "<=", ">", ">=", "=", "==" or "!=".
        operand: The number to compare with, or a set of values if `sign` is "=", "==" or "!=".
        verdicts: For a filter on a stall metric, whether each point passes. Other points fail.
    """

    text: str
    column: str
    sign: str
    operand: Any
    verdicts: Mapping[int, bool] | None = None

    @property
    def is_order(self) -> bool:
        return self.sign in _ORDERS

    def is_within(self, low: float, high: float) -> bool:
        """Return whether an interval contains a number of the filter, and so cannot decide it."""
        numbers = [self.operand] if self.is_order else self.operand
        return any(low <= number <= high for number in numbers)

    def holds(self, values: Sequence[Any]) -> list[bool]:
        """Return whether each value passes the filter. None never does."""
        if not self.is_order:
            wanted = self.sign != "!="
            return [
                value is not None and (comparable(value) in self.operand) == wanted
                for value in values
            ]
        compare = _ORDERS[self.sign]
        # A value that differs from the operand by a rounding error counts as equal to it.
        margin = ROUNDING_ERROR * abs(self.operand)
        bound = self.operand + margin if self.sign in ("<=", ">") else self.operand - margin
        try:
            return [value is not None and compare(value, bound) for value in values]
        except TypeError:
            wrong = next(value for value in values if not isinstance(value, int | float | None))
            problem = f"{self.column} must have numbers, not {show(wrong)}"
            if self.column in RANGES:
                problem += f"; compare a part of it, such as {self.column}.low"
                problem += ", or a result, such as election_ms.mean"
            raise _error(self.text, problem) from None


def parse_conditions(
    where: str | Sequence[str],
    column: Callable[[str], str],
    keys: Collection[str],
    is_tried: IsTried,
) -> list[Condition]:
    """Parse filters, which may have units and be joined by "and".

    `column` returns the full name of a column. The values of `keys` are written as for -L.
    """
    texts = [where] if isinstance(where, str) else where
    return [_parse(part, column, keys, is_tried) for text in texts for part in _split(text)]


def _error(text: str, problem: str) -> InputError:
    return caller_origin("where").wrong(text, problem)


def _split(text: str) -> Iterator[str]:
    start = 0
    for match in _CONJUNCTION.finditer(text):
        word = (match[1] or match[2] or "").lower()
        if word in ("or", "||"):
            raise _error(text, "filters can only be joined by 'and'; list values as KEY=A,B")
        if word:
            yield text[start : match.start()].strip()
            start = match.end()
    yield text[start:].strip()


def _parse(
    text: str, column: Callable[[str], str], keys: Collection[str], is_tried: IsTried
) -> Condition:
    match = _FORM.fullmatch(text)
    if match is None or _has_sign(match[3]):
        raise _error(text, f"must be a comparison such as {_EXAMPLES}; combine several with 'and'")
    with caller_origin("where").blamed():
        name = column(match[1])
    sign, written = match.group(2, 3)
    if sign in _ORDERS:
        return Condition(text, name, sign, _number(name, written, text))
    values: Sequence[Any] = [part.strip() for part in written.split(",")]
    if name in keys:
        shape = key_shape(name)
        is_range = shape and (shape.is_range or shape.is_distribution)
        with caller_origin("where").blamed():
            (values,) = parse_list(f"{name}={written}", is_axis=not is_range).columns
        values = [_as_swept(value, name, is_tried) for value in values]
        if sign != "!=" and not all(is_tried(name, value) for value in values):
            problem = f"the sweep does not try this value; `raftfast export -c {name}` lists them"
            raise _error(text, problem)
    elif name == "rough":
        values = [_truth(value, text) for value in values]
    elif name != "digest":
        values = [_number(name, value, text) for value in values]
    return Condition(text, name, sign, {comparable(value) for value in values})


def _as_swept(value: Any, key: str, is_tried: IsTried) -> Any:
    """`parse_list` makes file names absolute, but a sweep may keep them relative to its folder."""
    return value if is_tried(key, value) else with_relative_paths(value, Path.cwd())


def _truth(written: str, text: str) -> bool:
    if written not in ("true", "false"):
        raise _error(text, "rough must be compared with true or false")
    return written == "true"


def _has_sign(operand: str) -> bool:
    """Return whether an operand holds another comparison, outside quotes and tables."""
    bare = _NESTED.sub("", operand)
    return any(sign in bare for sign in "<>=")


def _number(column: str, written: str, text: str) -> float:
    is_rate = Metric.of(column).is_share
    if _is_time(column) and not is_rate:
        units = TIMES_MS
        expected = "a time, such as 800, 800ms or 1.5s"
    elif is_rate or (column in KEYS and KEYS[column].expected.endswith("between 0 and 1")):
        units = FRACTION_UNITS
        expected = "a fraction, such as 0.01 or 1%"
    else:
        units = COUNTS
        expected = "a number without a unit; only rates and fractions accept a % sign"
    with caller_origin("where").blamed():
        number = parse(written, units)
    if "," in written:
        quantity = split(written)
        if quantity and not quantity[1]:
            number = None  # Without a unit, the comma is ambiguous: it could separate two values.
    if number is None or not math.isfinite(number):
        raise _error(text, f"{column} must be compared with {expected}")
    if is_rate and not 0 <= number <= 1:
        raise _error(text, "a rate is from 0 to 1; for a percentage, add a % sign")
    return float(int_if_whole(number))


def _is_time(column: str) -> bool:
    if Metric.of(column).statistic == "count":
        return False
    if "_ms" in column:  # The column may also be a scenario key, or a unitless part of one.
        return not column.endswith((".ratio", ".sigma", ".shape"))
    return settings.is_time(settings.whole_key(column).partition(".")[2])


def order(value: Any) -> tuple[tuple[bool, float, str], ...]:
    """Return a sort key that orders numbers by value and puts them before strings.

    Lists and tables are compared entry by entry in the same way.
    """
    if isinstance(value, Mapping):
        value = list(value.items())
    if isinstance(value, list | tuple):
        return tuple(part for entry in value for part in order(entry))
    if isinstance(value, int | float):
        return ((False, value, ""),)
    return ((True, 0.0, str(value)),)
