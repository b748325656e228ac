"""Writes results to stdout. Each module here implements one format, with a function
`text(report)`."""

import io
import os
import sys
from collections.abc import Sequence
from importlib import import_module

import click

from raftfast._util import prints
from raftfast._util.printable import without_commands
lazy from raftfast.output.reports.document import Item, Listing, Report

_FILES = [name for name in os.listdir(__path__[0]) if name.endswith(".py")]
_MODULES = sorted(name.removesuffix(".py") for name in _FILES if not name.startswith("_"))
FORMATS = tuple(dict.fromkeys(["table", "json", "csv", "md", *_MODULES]))
"""The names of all formats. The first is the default."""


def text(report: Report, form: str) -> str:
    return str(import_module(f".{form}", __name__).text(report))


def write(report: Report, form: str) -> None:
    echo(text(report, form), form)


def echo(written: str, form: str) -> None:
    """Write the `text` of a report to stdout."""
    prints.restore()
    if form != "table":
        use_utf8()
    # Leave data formats unchanged, unless GitHub could read a line as a workflow command.
    is_shown = form in ("table", "md") or _is_for_github()
    click.echo(without_commands(written) if is_shown else written, nl=False)


def use_utf8() -> None:
    """Encode a redirected stdout as other programs expect it, and not as the system's locale."""
    if isinstance(sys.stdout, io.TextIOWrapper) and not sys.stdout.isatty():
        sys.stdout.reconfigure(encoding="utf-8", errors=sys.stdout.errors)


def _is_for_github() -> bool:
    """Return whether the current command was given --github."""
    context = click.get_current_context(silent=True)
    return context is not None and bool(context.params.get("github"))


def say(items: Sequence[Item]) -> None:
    write(Listing(lambda _: items), FORMATS[0])
