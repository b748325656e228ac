"""Writes warnings and advice to stderr."""

import sys
from collections.abc import Iterable

import click

from raftfast._secrets import without_secrets
from raftfast._util.printable import in_line, without_commands
from raftfast.readers.reading import brief_lines, merge_readings, readings
from .invocation import kept_value

_ADVICE = "raftfast.advice"
_READINGS_REPORTED = "raftfast.readings_reported"


def print_message(first: str, *others: str) -> None:
    """Write a message to stderr, with control characters escaped and without passwords."""
    lines = [in_line(without_secrets(line)) for line in (f"raftfast: {first}", *others)]
    click.echo(without_commands("\n".join(lines)), err=True)


def print_advice(text: str) -> None:
    """Write advice to stderr, unless the command was given -q."""
    if not kept_value("quiet"):
        print_message(text)
        given_advice().append(without_secrets(text))


def given_advice() -> list[str]:
    """Return the advice that the current command has written so far."""
    context = click.get_current_context(silent=True)
    advice: list[str] = [] if context is None else context.meta.setdefault(_ADVICE, [])
    return advice


def shares_terminal() -> bool:
    """Return whether advice appears on the same screen as the report."""
    is_terminal = sys.stdout.isatty() and sys.stderr.isatty()
    return is_terminal and not kept_value("quiet")


def advise_readings() -> None:
    """Report on stderr what was read from each file, unless this was already reported.

    The report is delayed until the work starts, so that a rejected file produces only an error
    message.
    """
    context = click.get_current_context(silent=True)
    if context is None:
        return
    all_readings = readings()
    already_reported = context.meta.get(_READINGS_REPORTED, 0)
    new = all_readings[already_reported:]
    if context.command.name == "tune":
        # Be brief, because a cluster has many files, and no column or unit has to be guessed.
        advise_once(brief_lines(new))
    elif context.command.name == "history" and len(new) > 1:
        advise_once([str(merge_readings(new))])
    else:
        advise_once(str(reading) for reading in new)
    context.meta[_READINGS_REPORTED] = len(all_readings)


def advise_once(texts: Iterable[str | None]) -> None:
    """Write the texts as advice, skipping repeated and empty texts."""
    for text in dict.fromkeys(filter(None, texts)):
        print_advice(text)
