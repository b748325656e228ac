"""Converts and checks the arguments of a public function, according to their annotations."""

import ast
import inspect
import math
import os
import reprlib
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property
from numbers import Real
from typing import Any

from raftfast.errors import InputError
from .error_messages import Origin
from .plain_data import PLAIN, as_list, is_duration, plain_data, stands_for_list
from .units import DAY_MS
from .wording import joined

_PATHS = {"FilePath", "os.PathLike", "Path"}
_LISTS = {"Sequence", "Iterable"}
_FUNCTIONS = {"Callable", "Progress", "OnProgress"}
_TYPES: dict[str, tuple[Any, str]] = {
    "None": (type(None), "None"),
    "int": (Real, "a number"),
    "float": (Real, "a number"),
    "str": (str, "a string"),
    "Literal": (str, "a string"),
    "tuple": (list | tuple, "a pair"),
    **dict.fromkeys(_PATHS, (str | os.PathLike, "a path")),
    **dict.fromkeys(_LISTS, (Iterable, "a list")),
    **dict.fromkeys(_FUNCTIONS, (Callable, "a function")),
    **dict.fromkeys(("Mapping", "dict"), (Mapping, "a dict")),
    **dict.fromkeys(("object", "Any", "bool", "Strategy"), (object, "any value")),
}
"""For each name in an annotation, the class that a value must have, and its description.

Any other name is the name of a class.
"""
_ALIASES = {
    "Lengths": "float | tuple[float, float] | dict",
    "Stalls": "tuple[float, Lengths]",
    "MeasuredTimes": "Iterable[object]",
}
_UNITS_MS = {"ms": 1.0, "stalls": 1.0, "days": DAY_MS}
"""The unit of the durations in an argument, by the last word of its name."""


class WrongArgumentError(InputError, TypeError, ValueError):
    """The error for an argument of the wrong type. Callers may catch it as Python's own errors."""


class Parameter:
    def __init__(self, declared: inspect.Parameter) -> None:
        self.name = declared.name
        self._declared = declared

    @cached_property
    def _annotation(self) -> ast.expr:
        is_missing = self._declared.annotation is self._declared.empty
        return ast.parse("Any" if is_missing else self._declared.annotation, mode="eval").body

    @cached_property
    def _types(self) -> set[str]:
        return {name for name, _ in _alternatives(self._annotation)}

    def converted(self, value: Any, name: str) -> Any:
        """Return a value as plain lists and numbers. `name` is the keyword that the user wrote."""
        if value is self._declared.default or name in ("self", "cls"):
            return value
        if type(value) not in PLAIN:
            with Origin(name).blamed():
                value = self._plain(value)
        if value is False and self._types & _FUNCTIONS:
            return None
        if value is None and self._declared.default == ():
            return ()
        if isinstance(value, str | os.PathLike) and self._takes_only_lists:
            return [value] if value else value
        return self._number(value) if isinstance(value, int | float) else value

    @cached_property
    def _takes_only_lists(self) -> bool:
        if self.name == "names":  # `compare` must tell "AB", which names two sides, from ["AB"].
            return False
        return bool(self._types & _LISTS) and self._types <= {*_LISTS, "str", "None"}

    @cached_property
    def _takes_only_paths(self) -> bool:
        return bool(self._types & _PATHS) and self._types <= {*_PATHS, "str", "None"}

    def _plain(self, value: Any) -> Any:
        if self._takes_only_paths:
            return value  # An open file is iterable, but must not be read.
        if self.name == "stalls":
            value = self._with_rate_as_number(value)
        if "Failovers" not in self._types:
            return plain_data(value, _UNITS_MS.get(self.name.rpartition("_")[2]))
        # The value may be measured times, which are too many to convert one by one.
        if stands_for_list(value) and not _is_array_of_times(value):
            return as_list(value)
        return value

    def _with_rate_as_number(self, stalls: Any) -> Any:
        """Refuse a duration as the rate of stalls, because only their lengths are times."""
        if stands_for_list(stalls):
            stalls = as_list(stalls)
        if isinstance(stalls, list | tuple) and stalls and is_duration(stalls[0]):
            raise self._error(stalls[0], "a pair that begins with the number of stalls a day")
        return stalls

    def _number(self, number: float) -> float:
        if number and self._takes_only_paths:  # Python would take it for a file descriptor.
            raise self._error(number, "a path")
        if isinstance(number, int):
            return number
        if "int" in self._types:
            if not number.is_integer():
                raise self._error(number, "a whole number")
            return int(number)
        if "float" in self._types and math.isnan(number):
            raise self._error(number, "a number")
        if self.name.endswith("_ms") and math.isinf(number):
            raise self._error(number, "a finite time")
        return number

    def check(self, value: object) -> None:
        if not _fits(value, self._annotation):
            raise self._error(value, _description(self._annotation)) from None

    def _error(self, value: object, expected: str) -> WrongArgumentError:
        return WrongArgumentError(f"must be {expected}, not {reprlib.repr(value)}", key=self.name)


def _is_array_of_times(value: Any) -> bool:
    if not hasattr(value, "shape"):
        return False
    if len(value.shape) != 1:
        return True  # Iterating over a data frame would give its headings.
    return not isinstance(next(iter(value), None), str | os.PathLike)


def _alternatives(annotation: ast.expr) -> list[tuple[str, list[ast.expr]]]:
    """Return the name of each type in a union, with the annotations in its brackets."""
    match annotation:
        case ast.Name(alias) if alias in _ALIASES:
            return _alternatives(ast.parse(_ALIASES[alias], mode="eval").body)
        case ast.BinOp(left=left, right=right):
            return _alternatives(left) + _alternatives(right)
        case ast.Subscript(value=generic, slice=ast.Tuple(parts)):
            return [(ast.unparse(generic), parts)]
        case ast.Subscript(value=generic, slice=part):
            return [(ast.unparse(generic), [part])]
    return [(ast.unparse(annotation), [])]


def _fits(value: object, annotation: ast.expr) -> bool:
    return any(_has_type(value, name, parts) for name, parts in _alternatives(annotation))


def _has_type(value: Any, name: str, parts: list[ast.expr]) -> bool:
    if name not in _TYPES:
        return any(cls.__name__ == name for cls in type(value).__mro__)
    if not isinstance(value, _TYPES[name][0]):
        return False
    if name in _LISTS and isinstance(value, list | tuple | Mapping):
        one_of_each_type = {type(item): item for item in value}.values()
        return all(_fits(item, parts[0]) for item in one_of_each_type)
    if name == "tuple":
        return len(value) == len(parts) and all(map(_fits, value, parts))
    if name == "Mapping":
        return all(_fits(key, parts[0]) and _fits(item, parts[1]) for key, item in value.items())
    return True


def _description(annotation: ast.expr) -> str:
    descriptions = []
    for name, parts in _alternatives(annotation):
        if name == "None":
            continue
        description = _TYPES[name][1] if name in _TYPES else f"an instance of {name}"
        if name in _LISTS and not _fits(object(), parts[0]):
            description += f" (each item {_description(parts[0])})"
        if name == "tuple":
            description += f" ({'; then '.join(map(_description, parts))})"
        if name == "Literal":
            description = joined([ast.unparse(part) for part in parts], "or")
        if name == "Mapping":
            description += f" (each name with {_description(parts[1])})"
        descriptions.append(description)
    return joined(list(dict.fromkeys(descriptions)), "or")
