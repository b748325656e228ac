"""Looks for failed elections that left an empty line or a remark instead of a row."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import pairwise

from .._util.error_messages import show
from .._util.wording import counted
from .cells import FAILURE
from .tables import Row, TextTable

_TALLY = re.compile(
    r"\b(?:failed(?: \w+s)?|failures|timeouts|timed out|errors|no leader)(?: count)?"
    r"[ :=]+(\d{1,6})(?! ?[-\d.%]| ?(?:m?s|to)\b)"
    r"|\b(?<!run )(?<!trial )(\d{1,6})(?: of \d+|/\d+)?(?: more)?(?: \w+s)? "
    r"(?:failed|failures|timeouts|timed out)(?![ :=]+\d)",
    re.IGNORECASE,
)
_NO_LEADER = re.compile(
    r"\b(?:error|fatal|fail(?:ed)?|timeout|(?:run|trial) \d+)[:\] ].{0,20}?(?<!means )(?<!= )"
    r"(?:no (?:new )?leader|(?:not|to) elect|election (?:failed|timed out))"
    r"|\b(?:run|trial) \d+:? (?:failed|timed out)|waiting for (?:a )?(?:new )?leader.*timed? ?out"
    r"|timed? ?out waiting for (?:a )?(?:new )?leader",
    re.IGNORECASE,
)
_REMEDY = 'write "timeout" as the time of each failed election, or add --failed-if none'
_EMPTY_MIN = 3
"""Empty lines in fewer places than this more likely separate sessions than replace times."""


def with_empty_lines(table: TextTable, heading: Row | None, rows: list[Row]) -> list[Row]:
    """Add a row for each empty line within a single column, unless these lines are its layout."""
    gaps = {}
    for i, (above, below) in enumerate(pairwise([heading or rows[0], *rows])):
        between = table.file.lines[above.line : below.line - 1]
        if below.line > above.line + 1 and not any(line.strip(" \t,;|") for line in between):
            gaps[i] = range(above.line + 1, below.line)
    places = [i for i in gaps if i]
    if not gaps or len(places) == len(rows) - 1:
        return rows
    *sizes, last = (end - start for start, end in pairwise([0, *places, len(rows)]))
    # Batches have one size. Blocks of 4 or 9 times are rather batches that each lack a time.
    are_batches = len({*sizes}) == 1 and (sizes[0] % 5 == 0 or (sizes[0] == last and last % 5 != 4))
    empty = [Row(line, [""]) for gap in gaps.values() for line in gap]
    what = f"{counted(len(empty), 'empty line')} among the times"
    if are_batches or len(gaps) < _EMPTY_MIN:
        table.doubt(f"left out {what}; {_REMEDY}")
        return rows
    table.doubt(f"{what} count as elections without a time; to skip them, add --failed-if none")
    return sorted([*rows, *empty], key=lambda row: row.line)


def check_remarks(table: TextTable, rows: Sequence[Row], failures: int) -> None:
    """Report text that suggests more failed elections than the `failures` among the rows."""
    kinds = ("title", "comment", "note", "row")
    around = (text for kind in kinds for text in table.left_out[kind])
    texts = [text[:200] for text in (*table.fields, *around)]
    for text in texts:
        tally = _TALLY.search(text.replace("_", " "))
        if tally and 0 < (lacking := int(tally[1] or tally[2]) - failures) <= 2 * len(rows):
            has_total = any(str(len(rows) + lacking) in re.findall(r"[\d.]*\d", x) for x in texts)
            problem = f"{show(text, 40)} may count failed elections, but the times show {failures}"
            # A JSON field that is only named "failed" can count nothing but the runs beside it.
            is_plain = text in table.fields and text.lower().startswith("failed:")
            table.doubt(f"{problem}; {_REMEDY}", is_plain or has_total or _lacks_runs(rows))
            return
    messages = [text for text in texts if _NO_LEADER.search(text)]
    below = [*table.left_out["comment"][len(table.comments) :], *table.left_out["note"]]
    others = [
        x for x in (*below, *table.left_out["row"]) if FAILURE.search(x) and not _TALLY.search(x)
    ]
    if len(lines := messages or table.strays or others) > failures:
        problem = f"{show(lines[0], 40)} is no time, and may stand for a failed election"
        table.doubt(f"{problem}; {_REMEDY}", bool(messages) or _lacks_runs(rows))


def _lacks_runs(rows: Sequence[Row]) -> bool:
    """Return whether the first column numbers the runs, and skips a number."""
    numbers = [int(row.cell(0)[:9]) for row in rows if row.cell(0).isdecimal()]
    steps = [after - before for before, after in pairwise(numbers)]
    return bool(steps) and min(steps) == 1 < max(steps) and 2 * steps.count(1) > len(steps)
