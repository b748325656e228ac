"""Handles --strategy and the key `strategy` in -p and -L. No other option loads code."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from .._util.toml import inline
from ..errors import InputError
from ..scenarios.layers import OVERRIDE, parse_value, split_override
from ..scenarios.named_strategies import CODE_FILE
from ..scenarios.schema import STRATEGY
from ..scenarios.settings import whole_key

if TYPE_CHECKING:
    from ..scenarios.strategy_code import Code
    from ..sweeps.specs.axes import Axis

OPTION = "--strategy"


@dataclass
class Loader:
    """Loads the classes that options name as FILE.py:Class, and replaces each name with a
    reference.

    Attributes:
        strategy: The value of --strategy, if it was given.
        before_loading: A function to call before any code runs.
        codes: The loaded classes, by reference.
    """

    strategy: str | None
    before_loading: Callable[[], None]
    codes: dict[str, Code] = field(default_factory=dict)

    def reference(self, value: object) -> object:
        """If a value of the key `strategy` names a class, load the class and return its reference.
        Return any other value unchanged."""
        if not isinstance(value, str) or not CODE_FILE.fullmatch(value):
            return value
        from ..scenarios.strategy_code import loaded

        self.before_loading()
        text, codes = loaded(value)
        self.codes |= codes
        return text

    def overrides(self, texts: Sequence[str]) -> list[str]:
        """Return the -p options, with --strategy converted into one more -p option."""
        overrides = [*texts]
        for i, (key, value) in enumerate(map(split_override, texts)):
            if whole_key(key) == STRATEGY:
                if self.strategy is not None:
                    raise InputError(f"cannot be combined with -p {key}", key=OPTION)
                overrides[i] = self._override(parse_value(value, key, OVERRIDE))
        return overrides if self.strategy is None else [*overrides, self._override(self.strategy)]

    def axes(self, axes: Sequence[Axis]) -> list[Axis]:
        """Return the axes defined by -P and -L, after loading the classes that they name."""
        return [
            replace(axis, columns=([*map(self.reference, axis.columns[0])],))
            if whole_key(axis.keys[0]) == STRATEGY
            else axis
            for axis in axes
        ]

    def _override(self, value: object) -> str:
        return f"strategy={inline(self.reference(value))}"

    @contextmanager
    def blaming_option(self) -> Iterator[None]:
        """Attribute errors in the value of --strategy to that option instead of to -p."""
        try:
            yield
        except InputError as error:
            if self.strategy is None or error.key != STRATEGY:
                raise
            raise InputError(error.problem, key=OPTION) from None
