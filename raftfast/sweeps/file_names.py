"""Keeps SQLite databases out of files whose names promise another format, such as CSV."""

import os
from collections.abc import Callable, Sequence

from raftfast._util.command_lines import command_line
from raftfast._util.printable import as_argument
from raftfast._util.saving import unused_name
from raftfast._util.type_aliases import FilePath
from raftfast.errors import InputError
from .export import FORMATS
from .storage.database import is_database


def has_export_suffix(path: FilePath) -> bool:
    return os.path.splitext(path)[1].lower().removeprefix(".") in FORMATS


def reject_export_name(
    path: FilePath, command: Callable[[str], Sequence[str]] | None = None
) -> None:
    """Raise InputError if a new results file would have the suffix of an export format.

    `command` returns the user's command with another results file.
    """
    if not has_export_suffix(path) or is_database(path):
        return
    name = as_argument(os.fspath(path))
    database = unused_name(f"{os.path.splitext(name)[0]}.db")
    storing = f"run `{command_line(command(database))}`" if command else f"use {database}"
    exporting = command_line(["raftfast", "export", database, "-o", name])
    problem = f"would be an SQLite database; {storing}, and then run `{exporting}`"
    raise InputError(problem, source=os.fspath(path))
