"""The report of what was read from a file and what was left out."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple

from .._util.wording import counted

_EXAMPLES = 4
_EXAMPLE_WIDTH = 30


class Reading(NamedTuple):
    """The amounts that were used and left out of one file.

    used: how many things of each kind, such as {"time": 300}. column, unit: those of the values.
    notes: how they were interpreted. left_out: a label for each row, column or other part that was
    not used, by the name of such parts. A label may be empty.
    """

    file: str
    used: Mapping[str, int]
    column: str | None = None
    unit: str | None = None
    notes: tuple[str, ...] = ()
    left_out: Mapping[str, list[str]] = {}

    def __str__(self) -> str:
        text = ", ".join(counted(count, noun) for noun, count in self.used.items()) or "nothing"
        text += f" from column {self.column}" if self.column else ""
        text += f", in {self.unit}" if self.unit else ""
        parts = [f"{self.file}: {text}", *self.notes]
        for noun, labels in self.left_out.items():
            examples = f" ({', '.join(shown)})" if (shown := _examples(labels)) else ""
            parts += [f"{counted(len(labels), noun)} left out{examples}"] if labels else []
        return "; ".join(parts)

    def json(self) -> dict[str, Any]:
        """Return the same facts for a JSON document."""
        left_out = [
            {"what": noun, "count": len(labels), "examples": _examples(labels)}
            for noun, labels in self.left_out.items()
            if labels
        ]
        return {**self._asdict(), "used": dict(self.used), "left_out": left_out}


def _examples(labels: Iterable[str]) -> list[str]:
    different = [*dict.fromkeys(filter(None, labels))]
    shown = [x if len(x) <= _EXAMPLE_WIDTH else f"{x[:_EXAMPLE_WIDTH]}..." for x in different]
    return shown[:_EXAMPLES] + ["..."] * (len(shown) > _EXAMPLES)


_collected: ContextVar[dict[str, Reading] | None] = ContextVar("readings", default=None)


@contextmanager
def collecting() -> Iterator[None]:
    """Keep what is announced within this block, for `readings`."""
    token = _collected.set({})
    try:
        yield
    finally:
        _collected.reset(token)


def announce(reading: Reading) -> None:
    """Report a reading to whoever is `collecting`."""
    if (collected := _collected.get()) is not None:
        # Scenarios name their files by absolute paths, which are mostly longer than necessary.
        reading = reading._replace(file=reading.file.removeprefix(os.getcwd() + os.sep))
        collected.setdefault(str(reading), reading)


def readings() -> list[Reading]:
    """Return the distinct reports of files that were read since `collecting` began, in order."""
    return [*(_collected.get() or {}).values()]
