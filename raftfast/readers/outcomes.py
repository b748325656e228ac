"""Decides which rows of a table are failed elections."""

from __future__ import annotations

import re
from collections.abc import Sequence

from .._util.error_messages import Origin
from .cells import is_number, numbers_in, truth_of
from .tables import Row, TextTable

NONE = "none"
"""The value of --failed-if that makes every row with a time a successful election."""
_RULE = re.compile(r"([^=<>]+?)\s*(!=|==?)\s*(.*)")


def checked_rules(rules: str | Sequence[str] | None) -> tuple[str, ...]:
    """Return the values of --failed-if. Raises InputError if one is invalid."""
    texts = [str(rule).strip() for rule in ([rules] if isinstance(rules, str) else rules or ())]
    for text in texts:
        if text.lower() != NONE and not _RULE.fullmatch(text):
            raise Origin("--failed-if").wrong(text, "must be COLUMN=VALUE, COLUMN!=VALUE or none")
    return tuple(NONE if text.lower() == NONE else text for text in texts)


def failed_by_rules(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], rules: Sequence[str]
) -> set[int]:
    """Return the indices of the rows that meet one of the rules of --failed-if."""
    failed = set()
    for rule in filter(None, map(_RULE.fullmatch, rules)):
        heading, operator, value = rule.groups()
        if heading not in names:
            raise table.file.fail(f"has no column {heading} for --failed-if")
        cells = [row.cell(names.index(heading)) for row in rows]
        marks = {x for x in {*cells} if (_value(x) == _value(value)) != (operator == "!=")}
        failed |= {i for i, cell in enumerate(cells) if cell in marks}
    return failed


def _value(cell: str) -> object:
    """Return a value that is equal for different spellings, such as 1, 1.0 and True."""
    if is_number(cell) and cell[-1].isdigit() and (number := numbers_in([cell])[0]):
        return number[0]
    return cell.lower() if truth_of(cell) is None else truth_of(cell)
