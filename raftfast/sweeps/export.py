"""Writes the rows of a sweep as CSV, JSON, JSON lines, Parquet or Markdown."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, BinaryIO

from .. import extras
from ..csv_text import csv_text
from ..printable import in_line

if TYPE_CHECKING:
    from .results import SweepResult

MARKDOWN_COLUMNS = ("trials", "election_ms.mean", "election_ms.p50", "election_ms.p99")
"""The default columns of a Markdown table, after the point and its swept keys."""

_ROWS = 1000
_TABLES = 10


def export(result: SweepResult, form: str, file: BinaryIO, columns: Sequence[str] = ()) -> None:
    """Write the finished points to a file in one of FORMATS: all columns, or those named.

    In CSV and Markdown, lists are written as JSON and missing values are empty. JSON is one list of
    objects, JSON lines have one object each; missing values are null. Raises InputError if Parquet
    is asked for and pyarrow is missing.
    """
    _WRITERS[form](result, file, list(columns))


def _batches(result: SweepResult, columns: Sequence[str]) -> Iterator[list[list[Any]]]:
    """Yield the rows, _ROWS at a time."""
    rows = ([*row.values()] for row in result.rows(columns))
    while batch := list(islice(rows, _ROWS)):
        yield batch


def _write_csv(result: SweepResult, file: BinaryIO, columns: list[str]) -> None:
    names = columns or result.columns
    file.write(csv_text([names]).encode())
    for batch in _batches(result, names):
        file.write(csv_text(map(as_text, row) for row in batch).encode())


def as_text(value: Any) -> Any:
    """Return a value for one cell: numbers and strings unchanged, others as JSON."""
    return json.dumps(value) if isinstance(value, list | dict | bool) else value


def _write_json(result: SweepResult, file: BinaryIO, columns: list[str]) -> None:
    between = b"[\n"
    for row in result.rows(columns):
        file.write(between + json.dumps(row, allow_nan=False).encode())
        between = b",\n"
    file.write(b"\n]\n" if between == b",\n" else b"[]\n")


def _write_jsonl(result: SweepResult, file: BinaryIO, columns: list[str]) -> None:
    for row in result.rows(columns):
        file.write((json.dumps(row, allow_nan=False) + "\n").encode())


def _write_parquet(result: SweepResult, file: BinaryIO, columns: list[str]) -> None:
    pa, pq = extras.load("pyarrow", "--format"), extras.load("pyarrow.parquet", "--format")
    names = columns or result.columns
    kinds = [_kind(result, name) for name in names]
    types = {int: pa.int64(), float: pa.float64(), str: pa.string(), object: pa.string()}
    schema = pa.schema([(name, types[kind]) for name, kind in zip(names, kinds, strict=True)])
    tables = (pa.table(_columns(batch, kinds), schema=schema) for batch in _batches(result, names))
    with pq.ParquetWriter(file, schema) as writer:
        # Arrow's tables take a fifth of the memory of Python's cells, so row groups can be large.
        while group := list(islice(tables, _TABLES)):
            writer.write_table(pa.concat_tables(group))


def _columns(rows: Sequence[Sequence[Any]], kinds: Sequence[type]) -> list[Sequence[Any]]:
    """Return the columns of some rows, those of objects as JSON."""
    return [
        [None if cell is None else json.dumps(cell) for cell in cells] if kind is object else cells
        for kind, cells in zip(kinds, zip(*rows, strict=True), strict=True)
    ]


def _kind(result: SweepResult, name: str) -> type:
    """Return the type of a column: int, float, str, or object for values written as JSON."""
    from ..histograms.rows import COUNTS

    if name in result.keys_swept:
        cells = (row[name] for row in result.rows([name]))
        kinds = {type(cell) for cell in cells if cell is not None}
        if kinds <= {int, float}:
            return int if kinds == {int} else float
        return str if kinds == {str} else object
    if name == "digest":
        return str
    return int if name in ("point", *COUNTS) or name.endswith(".count") else float


def _write_markdown(result: SweepResult, file: BinaryIO, columns: list[str]) -> None:
    names = columns or ["point", *result.keys_swept, *MARKDOWN_COLUMNS]
    lines = [names, ["--:"] * len(names)]
    lines += [[_shown(cell) for cell in row.values()] for row in result.rows(names)]
    file.write("".join(f"| {in_line(' | '.join(line))} |\n" for line in lines).encode())


def _shown(cell: Any) -> str:
    if cell is None:
        return ""
    text = f"{cell:.6g}" if isinstance(cell, float) else str(as_text(cell))
    return text.replace("|", "\\|")


_WRITERS: dict[str, Callable[[SweepResult, BinaryIO, list[str]], None]] = {
    "csv": _write_csv,
    "json": _write_json,
    "jsonl": _write_jsonl,
    "parquet": _write_parquet,
    "md": _write_markdown,
}

FORMATS = tuple(_WRITERS)
"""The formats, the default first; each is also the suffix of its files."""
