"""Lets the pickles of earlier releases load after a class has gained fields."""

from __future__ import annotations

from dataclasses import fields
from typing import Any, TypeVar

_Class = TypeVar("_Class", bound=type)


def with_defaults(cls: _Class) -> _Class:
    """Make a frozen dataclass with slots use the defaults of the fields that a pickle lacks.

    If fields were missing and the class has a method `_upgrade_pickle`, that method runs next.
    """

    def restore(self: Any, state: list[Any]) -> None:
        for i, field in enumerate(fields(self)):
            object.__setattr__(self, field.name, state[i] if i < len(state) else field.default)
        if len(state) < len(fields(self)) and hasattr(self, "_upgrade_pickle"):
            self._upgrade_pickle()

    cls.__setstate__ = restore  # type: ignore[attr-defined]
    return cls
