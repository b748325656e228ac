"""Splits the CSV of a benchmark tool into records, even after a spreadsheet has saved it."""

import csv
import re
from collections.abc import Sequence

_DECIMAL_COMMA = re.compile(r"-?\d+,\d+(?:[eE][+-]?\d+)?")
_TEXT_COLUMNS = ("name", "label", "group", "function", "value", "error_message")


def detect_separator(heading: str) -> str:
    return max(",;\t", key=heading.count)


def parse_records(lines: Sequence[str]) -> list[dict[str, str]]:
    """Return the rows below the first line, with numbers and flags in the tool's spelling."""
    rows = csv.DictReader(lines, delimiter=detect_separator(lines[0]), restval="")
    records = (
        {heading: _restore_spelling(heading, cell) for heading, cell in row.items() if heading}
        for row in rows
    )
    return [record for record in records if any(record.values())]


def _restore_spelling(heading: str, cell: str) -> str:
    if heading in _TEXT_COLUMNS:
        return cell
    if _DECIMAL_COMMA.fullmatch(cell):
        cell = cell.replace(",", ".")
    return cell.strip().lower()
