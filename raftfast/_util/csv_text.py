"""Writes CSV in a way that stops spreadsheets from treating cells as formulas."""

import csv
import io
import re
from collections.abc import Iterable

from .printable import printable

_FORMULA = re.compile(r"[' ]*[=+@-].")
_NUMBER = re.compile(r"[+-]{0,2} ?[\d.]+(?:[eE][+-]?\d+)? ?%?")


def csv_text(rows: Iterable[Iterable[object]]) -> str:
    """Return the rows as CSV, with all control characters escaped except newlines.

    A spreadsheet treats a string that begins with =, +, - or @ as a formula, so such a string is
    prefixed with an apostrophe. The prefix is also added if the string already has apostrophes
    before that character, so a program can always restore the original by removing one apostrophe.
    Numbers, and thresholds such as +-1%, are not changed.
    """
    file = io.StringIO()
    csv.writer(file, lineterminator="\n").writerows(map(_cell, row) for row in rows)
    return printable(file.getvalue())


def _cell(value: object) -> object:
    if isinstance(value, str) and _FORMULA.match(value) and not _NUMBER.fullmatch(value):
        return f"'{value}"
    return value
