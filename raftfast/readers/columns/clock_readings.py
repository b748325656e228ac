"""Recognises a column that holds the readings of a clock instead of durations."""

import re
from collections.abc import Sequence
from itertools import pairwise
from statistics import fmean, pstdev

from raftfast.readers.tables.cells import column_values
from raftfast.readers.tables.text_tables import Row, TextTable, counts_up
from .outcomes import as_option

_STARTS = re.compile(
    r"kill|crash|start|stop|begin|began|fault|fail|inject|before|t0", re.IGNORECASE
)
_TIMESTAMP_HEADING = re.compile(
    r"(?:t_|new.?)?(?:leader.?)?(?:elected|end|at)(?![a-z])", re.IGNORECASE
)
_CLOCK_MS = 60_000  # By convention, steadily rising times beyond a minute are not elections.
_CLOCK_UNITS_MS = (1.0, 1e3, 1e-3, 1e-6)  # A clock may count in ms, s, us or ns.
_TREND_ROWS_MIN = 6  # By convention, a trend in fewer rows may be due to chance.
_GAP_SPREAD_MAX = 0.5  # The gaps between sorted random times would vary by their mean or more.
_OFFSET_SPREAD_MAX = 0.3  # Subtracting an unrelated column would not reduce the spread at all.


def check_no_clock(
    table: TextTable,
    names: Sequence[str],
    rows: Sequence[Row],
    column: int,
    times_ms: Sequence[float],
) -> None:
    """Report times that look like the readings of a clock. `times_ms` has a time for each row."""
    if len(rows) < 3:
        return
    gaps = [b - a for a, b in pairwise(times_ms)]
    rises = min(gaps) > 0
    has_trend = rises and len(rows) >= _TREND_ROWS_MIN
    is_timestamp = bool(_TIMESTAMP_HEADING.match(names[column]))
    remedy = (
        f"write durations instead, or confirm the column with --column {as_option(names, column)}"
    )
    # Look for a second reading of the same clock, such as the time of each crash.
    for i, name in enumerate(names):
        cells = [row.cell(i) for row in rows]
        # A heading such as failure_detection_ms names a part of the election, not its start.
        is_start = bool(_STARTS.search(name)) and "detect" not in name.lower()
        may_be_clock = is_start or has_trend
        if i == column or counts_up(cells) or not may_be_clock:
            continue
        values = column_values(cells)
        if not values or pstdev(values) == 0:
            continue
        for unit_ms in _CLOCK_UNITS_MS:
            if _share_clock(times_ms, [unit_ms * value for value in values], is_start):
                problem = f"{names[column]} rises with {name}, like two readings of a clock"
                table.report_ambiguity(f"{problem}; {remedy}", is_error=rises or is_timestamp)
    # A clock also shows without a second column, if the elections came at regular intervals.
    if has_trend and times_ms[-1] > _CLOCK_MS and pstdev(gaps) < _GAP_SPREAD_MAX * fmean(gaps):
        raise table.file.fail(f"the times rise steadily, like the readings of a clock; {remedy}")


def _share_clock(times_ms: Sequence[float], others_ms: Sequence[float], is_start: bool) -> bool:
    """Return whether two columns look like readings of the same clock."""
    offsets_ms = [time - other for time, other in zip(times_ms, others_ms, strict=True)]
    gaps_ms = [b - a for a, b in pairwise(times_ms)]
    # A row's two clock readings are closer to each other than to the next row's readings.
    if all(0 < abs(offset) <= gap for offset, gap in zip(offsets_ms, gaps_ms, strict=False)):
        return True
    if not is_start or len(times_ms) < _TREND_ROWS_MIN:
        return False
    # Even if the rows are not in order, each end follows its start by a similar time.
    return min(offsets_ms) > 0 and pstdev(offsets_ms) < _OFFSET_SPREAD_MAX * pstdev(times_ms)
