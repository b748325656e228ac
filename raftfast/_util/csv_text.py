"""Write rows as CSV that a spreadsheet does not run."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable

from .printable import printable

_FORMULA = re.compile(r"[' ]*[=+@-].")
_NUMBER = re.compile(r"[+-]{0,2} ?[\d.]+(?:[eE][+-]?\d+)? ?%?")


def csv_text(rows: Iterable[Iterable[object]]) -> str:
    """The rows as CSV, with control characters escaped, except line ends.

    A text that a spreadsheet would take for a formula, as it begins with =, +, - or @, gets an
    apostrophe before it, and so does one that already has apostrophes there: a program that removes
    one from these has the text again. Numbers, and thresholds such as +-1%, stay as they are.
    """
    file = io.StringIO()
    csv.writer(file, lineterminator="\n").writerows(map(_cell, row) for row in rows)
    return printable(file.getvalue())


def _cell(value: object) -> object:
    if isinstance(value, str) and _FORMULA.match(value) and not _NUMBER.fullmatch(value):
        return f"'{value}"
    return value
