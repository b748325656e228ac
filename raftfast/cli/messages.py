"""Writes warnings and advice to stderr."""

from __future__ import annotations

from collections.abc import Iterable

import click

from .._util.printable import in_line, without_commands
from ..readers.reading import in_brief, readings
from .invocation import asked

_READINGS_TOLD = "raftfast.readings_told"


def tell(first: str, *others: str) -> None:
    """Write a message to stderr, with control characters escaped."""
    lines = map(in_line, (f"raftfast: {first}", *others))
    click.echo(without_commands("\n".join(lines)), err=True)


def advise(text: str) -> None:
    """Write advice to stderr, unless the command was given -q."""
    if not asked("quiet"):
        tell(text)


def advise_readings() -> None:
    """Report on stderr what was read from each file, unless this was already reported.

    The report is delayed until the work starts, so that a rejected file produces only an error
    message.
    """
    if context := click.get_current_context(silent=True):
        read = readings()
        new = read[context.meta.get(_READINGS_TOLD, 0) :]
        # A cluster has many files, in which no column or unit must be guessed.
        advise_once(in_brief(new) if context.command.name == "tune" else map(str, new))
        context.meta[_READINGS_TOLD] = len(read)


def advise_once(texts: Iterable[str | None]) -> None:
    """Write the texts as advice, skipping repeated and empty texts."""
    for text in dict.fromkeys(filter(None, texts)):
        advise(text)
