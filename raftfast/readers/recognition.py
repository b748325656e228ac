"""Recognises the format of a file by its structure, and returns what is in it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import PurePath
from typing import TypeVar

from .._util.error_messages import Origin
from ..errors import InputError
from . import benchmarks
from .json_tables import decode, json_tables
from .tables import TextTable, split_table
from .text_files import load, locate
from .workbooks import is_workbook, sheets

_Result = TypeVar("_Result")


def tables_in(path: object, at: Origin, folder: PurePath, *, spaces: bool) -> list[TextTable]:
    """As `contents_of`, for files that must have tables."""
    contents = contents_of(path, at, folder, spaces=spaces)
    if isinstance(contents, benchmarks.Output):
        raise contents.file.fail(f"is output of {contents.tool}; must be a table of latencies")
    return contents


def contents_of(
    path: object, at: Origin, folder: PurePath, *, spaces: bool
) -> list[TextTable] | benchmarks.Output:
    """Return the output of a benchmark tool, or at least one table of a workbook, JSON or text.

    spaces: as for `split_table`. Raises InputError with the name of the file.
    """
    file = locate(path, at, folder)
    if is_workbook(file):
        return sheets(file)
    file = load(file)
    if decoded := decode(file):
        document, cut_off = decoded
        contents = benchmarks.of_json(file, document) or json_tables(file, document)
        for part in contents if isinstance(contents, list) else [contents]:
            part.left_out["incomplete line"] += cut_off
        return contents
    return benchmarks.of_text(file) or [split_table(file, spaces=spaces)]


def readable(
    tables: Sequence[TextTable], read: Callable[[TextTable], _Result]
) -> list[tuple[TextTable, _Result]]:
    """Return the tables that can be read, each with its result.

    If there is none, raises the InputError of the largest table.
    """
    results, errors = [], []
    for table in tables:
        size = len(table.rows)
        try:
            results.append((table, read(table)))
        except InputError as error:
            errors.append((size, error))
    if not results:
        raise max(errors, key=lambda pair: pair[0])[1]
    return results
