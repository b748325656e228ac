"""Splits the CSV of a benchmark tool into records, even after a spreadsheet has saved it."""

from __future__ import annotations

import csv
import re
from collections.abc import Sequence

_DECIMAL_COMMA = re.compile(r"-?\d+,\d+(?:[eE][+-]?\d+)?")
_NAMES = ("name", "label", "group", "function", "value", "error_message")


def separator_of(heading: str) -> str:
    return max(",;\t", key=heading.count)


def records_of(lines: Sequence[str]) -> list[dict[str, str]]:
    """Return the rows below the first line, with the numbers and flags that the tool writes."""
    rows = csv.DictReader(lines, delimiter=separator_of(lines[0]), restval="")
    records = (
        {heading: _as_written(heading, cell) for heading, cell in row.items() if heading}
        for row in rows
    )
    return [record for record in records if any(record.values())]


def _as_written(heading: str, cell: str) -> str:
    if heading in _NAMES:
        return cell
    if _DECIMAL_COMMA.fullmatch(cell):
        cell = cell.replace(",", ".")
    return cell.strip().lower()
