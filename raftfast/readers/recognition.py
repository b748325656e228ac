"""Detects the format of a file from its structure, and returns the contents of the file."""

import re
from collections.abc import Callable, Iterable, Sequence
from pathlib import PurePath
from typing import Any

from raftfast._util.error_messages import Origin
from raftfast.errors import InputError
from .benchmarks import formats as benchmarks
from .benchmarks.go import read_go_events
from .benchmarks.tool_output import Output
from .tables.json_tables import decode, json_tables
from .tables.markdown import has_markdown_table, markdown_tables
from .tables.text_tables import TextTable, split_table
from .tables.workbooks import is_workbook, sheets
from .text_files import TextFile, load, locate

_HEADER_MAX = 500
_RAFTFAST_REPORTS = (
    {"raftfast", "scenario", "digest", "metrics", "rates"},
    {"raftfast", "system", "unplanned", "metrics", "rates"},
    {"raftfast", "paired", "correction", "sides", "comparisons"},
    {"raftfast", "winners", "unfinished", "strategies"},
    {"scenario", "slowest_of", "events", "final_leader"},
    {"preset", "reached", "recommended", "present", "others"},
    {"fingerprint", "points", "violations", "trials_per_s", "sessions"},
    {"reference", "others", "are_means"},
    {"measured_file", "simulated_without_leader", "quantiles"},
    {"metric", "statistic", "value", "ci95_low", "ci95_high"},
    {"metric", "threshold", "reference_digest"},
)
"""The keys or headings of raftfast's own reports, whose numbers could be mistaken for times."""


def tables_in(path: object, at: Origin, folder: PurePath, *, spaces: bool) -> list[TextTable]:
    """Return the tables in a file, like `read_contents`. Raises InputError for benchmark output."""
    contents = read_contents(path, at, folder, spaces=spaces)
    if isinstance(contents, Output):
        raise contents.file.fail(f"is output of {contents.tool}; must be a table of latencies")
    return contents


def read_contents(
    path: object, at: Origin, folder: PurePath, *, spaces: bool
) -> list[TextTable] | Output:
    """Return the benchmark results in a file, or the tables in a workbook, JSON file or text file.

    The list of tables is never empty. The `spaces` argument is described in `split_table`. If the
    file cannot be read, an InputError that names the file is raised.
    """
    file = locate(path, at, folder)
    if is_workbook(file):
        return sheets(file)
    file = load(file)
    if events := read_go_events(file):
        return events
    if decoded := _decode_unless_markdown(file):
        document, cut_off = decoded
        _reject_report(file, document if isinstance(document, dict) else ())
        contents = benchmarks.read_json_output(file, document) or json_tables(file, document)
        for part in contents if isinstance(contents, list) else [contents]:
            part.left_out["incomplete line"] += cut_off
        return contents
    _reject_report(file, re.findall(r"\w+", "".join(file.lines[:1])[:_HEADER_MAX]))
    if output := benchmarks.read_text_output(file):
        return output
    if has_markdown_table(file):
        return markdown_tables(file, spaces=spaces)
    return [split_table(file, spaces=spaces)]


def _decode_unless_markdown(file: TextFile) -> tuple[Any, list[str]] | None:
    try:
        return decode(file)
    except InputError:
        if has_markdown_table(file):
            return None  # A report may begin with its configuration, or with a template's tag.
        raise


def _reject_report(file: TextFile, names: Iterable[str]) -> None:
    if any(map(set(names).issuperset, _RAFTFAST_REPORTS)):
        remedy = "give the scenario itself, or the times that run or measure write with -o FILE.csv"
        raise file.fail(f"is a summary that raftfast wrote, not a list of times; {remedy}")


def read_each_table[Result](
    tables: Sequence[TextTable], read: Callable[[TextTable], Result]
) -> list[tuple[TextTable, Result]]:
    """Apply `read` to each table, and return a (table, result) pair for each success.

    Hidden sheets are read only if no other table is given. If `read` fails for all tables, the
    InputError from the largest table is raised.
    """
    results = []
    errors = []
    for table in [table for table in tables if not table.is_hidden] or tables:
        size = len(table.rows)
        try:
            results.append((table, read(table)))
        except InputError as error:
            errors.append((size, error))
    if not results:
        raise max(errors, key=lambda pair: pair[0])[1]
    return results
