"""Conditions on the columns of a sweep, and the order of their values."""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from ..scenarios.messages import Origin, show

_COMPARE = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_FORM = re.compile(r"\s*([^\s<>=]+)\s*([<>]=?)\s*([^\s<>=%]+)\s*(%?)\s*")
_WHERE = Origin("where")


@dataclass(frozen=True, slots=True)
class Condition:
    """A comparison of a column with a number, such as election_ms.p99 < 800."""

    text: str
    column: str
    compare: Callable[[float, float], bool]
    number: float

    @classmethod
    def parse(cls, text: str, column: Callable[[str], str]) -> Condition:
        """Read a condition; `column` returns the whole name of a column, or raises InputError.

        A rate is from 0 to 1, or in per cent: "rate.multi_term<5%". Raises InputError for anything
        else.
        """
        found = _FORM.fullmatch(text)
        try:
            number = float(found[3]) if found else math.nan
        except ValueError:
            number = math.nan
        if found is None or not math.isfinite(number):
            example = "needless_campaigns.mean<0.1, or with <=, > or >="
            raise _WHERE.wrong(text, f"must be a comparison such as {example}")
        name = column(found[1])
        if name.startswith("rate."):
            number /= 100 if found[4] else 1
            if not 0 <= number <= 1:
                raise _WHERE.wrong(text, "a rate is from 0 to 1, or in per cent with a %")
        elif found[4]:
            raise _WHERE.wrong(text, "only rates are in per cent")
        return cls(text, name, _COMPARE[found[2]], number)

    def holds(self, row: Mapping[str, Any]) -> bool:
        """Return whether a row meets the condition; one without a value does not.

        Raises InputError for a value that is not a number.
        """
        value = row[self.column]
        if isinstance(value, int | float):
            return self.compare(value, self.number)
        if value is None:
            return False
        raise _WHERE.wrong(self.text, f"{self.column} must have numbers, not {show(value)}")


def order(value: Any) -> tuple[tuple[bool, float, str], ...]:
    """Return a key that sorts numbers by value, also those in lists and tables, and before text."""
    if isinstance(value, Mapping):
        value = [*value.items()]
    if isinstance(value, list | tuple):
        return tuple(part for entry in value for part in order(entry))
    if isinstance(value, int | float):
        return ((False, value, ""),)
    return ((True, 0.0, str(value)),)
