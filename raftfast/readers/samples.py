"""Reads election times or latencies from one column of a file.

A file may hide failed elections, which would make its times look too good. The signs are a line of
text among the rows, a tally such as "Failed: 3", and empty lines within a single column. A sign
causes a warning, or an error if the rest of the file confirms it, as missing run numbers do.
Irregular empty lines count as empty cells, and a time of 0 is an error unless it is an outage.
`outcomes`, `summary_rows`, `summary_tables` and `clock_readings` look for the other ambiguities.
"""

from __future__ import annotations

import math
import re
import warnings
from collections.abc import Mapping, Sequence
from itertools import pairwise
from pathlib import PurePath
from statistics import median
from typing import NamedTuple

from msgspec.structs import replace

from raftfast._util.command_lines import quoted
from raftfast._util.error_messages import Origin, show
from raftfast._util.units import TIMES_MS
from raftfast._util.wording import counted, duration, joined
from raftfast.errors import InputError, Notice
from . import fio
from .columns.ambiguities import BASELINE, alternative_names, checked_choice, seconds_if_confirmed
from .columns.clock_readings import check_no_clock
from .columns.headings import ChosenColumn, Wanted, column_names, non_time_reason
from .columns.other_columns import cells_with_units
from .columns.outcomes import Outcomes, as_option
from .columns.summary_rows import sample_rows
from .columns.summary_tables import check_individual_times
from .columns.table_choice import add_outer_cells, choose_table
from .method import Method, methods_in
from .reading import Reading, announce
from .recognition import tables_in
from .tables.cells import (
    EMPTY,
    FAILURE,
    NEVER,
    ONE_WAY,
    ROUND_TRIP,
    TITLE,
    TimeReader,
    Unit,
    may_be_time,
    named_unit,
    rough_times_ms,
)
from .tables.text_tables import Row, TextTable
from .text_files import TextFile, load, locate, read_beginning

_MS_MIN = 20.0
"""If every failover in a file is shorter than this many ms, the numbers are probably seconds."""
_MS_MAX = 120_000.0
"""If most failovers are longer than this, the numbers are probably in a smaller unit."""
_OUTAGE_HEADING = re.compile(r"unavail|outage|downtime", re.IGNORECASE)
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
"""If empty lines occur in fewer places than this, they probably just separate sessions."""


class Samples(NamedTuple):
    """The times in one column of a table.

    Attributes:
        times_ms: The times in ms, in the order of the table.
        rows: The rows that contain the samples.
        names: The heading of each column, or its number if it has no heading.
        column: The index of the column that contains the times.
        file: The file that contains the table.
        reading: The report of what was read.
        method: What is known about the column and its unit.
        sections: The titles of the tables from which the rows come, by their line.
    """

    times_ms: Sequence[float]
    rows: Sequence[Row]
    names: Sequence[str]
    column: int
    file: TextFile
    reading: Reading
    method: Method
    sections: Mapping[int, str]

    def check_titles(self, pooled: Sequence[int]) -> None:
        """Warn if the rows with these indices come from tables with different titles."""
        first, last = self.rows[pooled[0]].line, self.rows[pooled[-1]].line
        above = {title for line, title in self.sections.items() if line < first}
        if any(first < line < last and title not in above for line, title in self.sections.items()):
            problem = f"warning: {self.file.name}: tables with different titles are pooled"
            warnings.warn(f"{problem}; give each configuration its own file", Notice, 2)


def read_samples(
    path: object, at: Origin, folder: PurePath, wanted: Wanted
) -> tuple[tuple[float, ...], float | None]:
    """Read a file's times in ms, as `samples_in` does, and report what was read.

    For fio output, the result is a synthetic sample that matches the percentiles of the disk syncs.
    The second value is the probability of the last time, if that differs from the others.
    """
    file = locate(path, at, folder)
    if fio.is_fio(read_beginning(file.name)):
        with at.blamed():
            text = "\n".join(load(file).lines)
            percentiles = fio.sync_percentiles(text, file.name)
        return fio.as_samples(percentiles), fio.maximum_fraction(text, percentiles)
    samples = samples_in(tables_in(path, at, folder, spaces=False), wanted)
    samples.check_titles(range(len(samples.rows)))
    announce(samples.reading)
    return tuple(samples.times_ms), None


def samples_in(tables: Sequence[TextTable], wanted: Wanted) -> Samples:
    """Return the times in the tables of a file.

    Round-trip times are halved, and rows without a latency are left out. The time of an election is
    inf if no leader was elected (a cell such as "timeout"), and nan if its cell is empty.
    """
    all_names = alternative_names(tables)
    table, column = choose_table(tables, wanted)
    rows = sample_rows(table, column, wanted)
    if not rows:
        raise table.file.fail("has only statistics, but no individual times")
    width = max(table.width, len(column.heading.cells) if column.heading else 0)
    names = column_names(column.heading, width)
    option = None if wanted.column else wanted.option("column")
    check_individual_times(table, names, rows, column.at, option)
    may_lack_rows = not (wanted.is_latency or wanted.trusts_rows)
    if may_lack_rows and width == 1 and not table.file.is_json:
        rows = insert_empty_rows(table, column.heading, rows)
    others = [name for i, name in enumerate(names) if i != column.at]
    method = checked_choice(table, column, [*others, *all_names], wanted)

    unit = _unit(table, column, wanted)
    cells = _cells(table, names, rows, column.at, wanted, unit)
    timed = [(row, cell) for row, cell in cells if wanted.is_latency or not _is_missing(cell)]
    if not timed and wanted.is_latency:
        raise table.file.fail("the time is missing", rows[0].line)
    all_cells = (row.cell(column.at) for row in (*table.rows, *table.unselected))
    texts = (cell for _, cell in timed)
    times = TimeReader(table.file, texts, unit=unit, is_latency=wanted.is_latency, others=all_cells)
    values_ms = [times.required_ms(cell, row.line) for row, cell in timed]
    if wanted.is_latency:
        times.check_latencies(values_ms)
        values_ms = _one_way_ms(table, column, values_ms)
    else:
        timed_rows = [row for row, _ in timed]
        _check_unit(table, times, values_ms)
        if 0 in values_ms and not wanted.trusts_rows:
            _check_zero(table, column, values_ms, timed_rows[values_ms.index(0)])
        if wanted.column is None:
            check_no_clock(table, names, timed_rows, column.at, values_ms)
            _check_heading(table, names, column)
        values_ms = _insert_failures(table, [cell for _, cell in cells], values_ms)
    if may_lack_rows:
        check_remarks(table, rows, len(cells) - len(timed))
    _check_criteria(table, wanted)
    table.warn()

    name = names[column.at] if others or column.name else None
    notes = (*times.notes, *table.notes)
    left_out = {**table.left_out, "other column": others}
    reading = Reading(table.file.name, {"time": len(timed)}, name, times.unit, notes, left_out)
    is_given = times.unit_source in (wanted.option("unit"), BASELINE)
    method = replace(method, column=name or "", unit=times.unit, is_unit_given=is_given)
    # Add these columns last, so that a count in a record is never read as a time or an outcome.
    names += add_outer_cells(table, rows)
    return Samples(values_ms, rows, names, column.at, table.file, reading, method, table.sections)


def _check_criteria(table: TextTable, wanted: Wanted) -> None:
    earlier_criteria = {criterion for method in wanted.earlier for criterion in method.failed_if}
    if earlier := earlier_criteria - set(wanted.failed_if):
        table.report_ambiguity(
            f"is read without --failed-if {quoted(min(earlier))}, unlike the baseline"
        )


def _cells(
    table: TextTable,
    names: Sequence[str],
    rows: Sequence[Row],
    column: int,
    wanted: Wanted,
    unit: Unit | None,
) -> list[tuple[Row, str]]:
    """Return each sample's row and cell, with the unit and the outcome from other columns."""
    texts = cells_with_units(table, names, rows, column)
    times_ms = rough_times_ms(texts, unit) if len(names) > 1 else {}
    outcomes = Outcomes(table, names, rows, column, times_ms, wanted.is_latency)
    failed = outcomes.failed(wanted.failed_if)
    cells = []
    for index, (row, cell) in enumerate(zip(rows, texts, strict=True)):
        if index in failed and wanted.is_latency:
            table.left_out["failed measurement"].append("")
        elif index in failed:
            cells.append((row, "failed"))
        elif cell == "-1" and not wanted.is_latency:
            criterion = quoted(f"{names[column]}=-1")
            problem = f"-1 is not a time; if it means no leader, add --failed-if {criterion}"
            raise table.file.fail(problem, row.line)
        elif len(row.cells) <= column:
            problem = f"must have {counted(len(names), 'column')}, not {len(row.cells)}"
            raise table.file.fail(problem, row.line)
        elif wanted.is_latency and cell.lower() in EMPTY and (len(row.cells) > 1 or cell == "-"):
            table.left_out["empty cell"].append("")
        else:
            cells.append((row, cell))
    return cells


def _is_missing(cell: str) -> bool:
    return not cell[:1].isdigit() and (cell.lower() in EMPTY or NEVER.fullmatch(cell) is not None)


def _unit(table: TextTable, column: ChosenColumn, wanted: Wanted) -> Unit | None:
    """Return the unit of bare numbers. The heading overrides an option, which overrides titles."""
    if may_be_time(column.name):
        return seconds_if_confirmed(table, column, wanted)
    option = wanted.option("unit")
    remedy = f"name the unit with {option}"
    if wanted.unit_ms is None:
        unit = named_unit(table.file, column.name, table.captions, remedy)
        baseline_units = [
            method.unit
            for method in wanted.earlier
            if method.is_unit_given and method.unit in TIMES_MS
        ]
        return unit or (Unit(TIMES_MS[baseline_units[0]], BASELINE) if baseline_units else None)
    try:
        unit = named_unit(table.file, column.name, (), remedy)
    except InputError:
        unit = None
    if unit is not None and unit.ms != wanted.unit_ms:
        table.notes.append(f"{option} does not apply, as the heading names the unit")
    return unit or Unit(wanted.unit_ms, option)


def _one_way_ms(table: TextTable, column: ChosenColumn, latencies_ms: list[float]) -> list[float]:
    """Halve the latencies if the heading, or else a title, says that they are round trips."""
    if ONE_WAY.search(column.name) and not ROUND_TRIP.search(column.name):
        return latencies_ms
    if not any(map(ROUND_TRIP.search, (column.name, *table.titles))):
        return latencies_ms
    table.notes.append("round trips are halved")
    return [0.5 * latency_ms for latency_ms in latencies_ms]


def _check_heading(table: TextTable, names: Sequence[str], column: ChosenColumn) -> None:
    """Raise InputError if the heading of a guessed column does not name an election time."""
    if not column.is_named and (reason := non_time_reason(table, column.name)):
        remedy = f"confirm it with --column {as_option(names, column.at)}"
        raise table.file.fail(f"{reason}; rename it to failover_ms, or {remedy}")


def _check_unit(table: TextTable, times: TimeReader, values_ms: list[float]) -> None:
    """Raise InputError if the numbers are probably not election times in ms."""
    if not values_ms:
        return
    if not times.has_units and 0 < max(values_ms) < _MS_MIN:
        problem = "the times look like seconds; name their unit in a heading, as in failover_s or"
        raise table.file.fail(f"{problem} failover_ms, or with --unit")
    if times.unit_source in ("", TITLE) and median(values_ms) > _MS_MAX:
        problem = f"the median would be {duration(median(values_ms) / 1000)}, which is implausible"
        raise table.file.fail(
            f"{problem}; name the unit in a heading, as in failover_us, or with --unit"
        )


def _check_zero(table: TextTable, column: ChosenColumn, values_ms: list[float], row: Row) -> None:
    """Raise InputError if a time of 0, which first occurs in `row`, is probably not a real time."""
    remedy = "to count 0 as a time, add --failed-if none"
    is_first = len(values_ms) > 2 and min(values_ms[1:]) > 0
    if is_first and column.heading is None and table.file.is_text_table:
        problem = "0 could be a time, or the heading that pandas writes"
        raise table.file.fail(
            f"{problem}; begin the file with the heading failover_ms, or {remedy}", 1
        )
    # A cluster can have no outage at all, but it cannot elect a leader instantly.
    if not _OUTAGE_HEADING.search(column.name) and not methods_in(table.comments):
        criterion = quoted(f"{column.name or column.at + 1}=0")
        problem = f"an election cannot take 0 ms; if 0 means no leader, add --failed-if {criterion}"
        raise table.file.fail(f"{problem}; {remedy}", row.line)


def _insert_failures(
    table: TextTable, cells: Sequence[str], values_ms: Sequence[float]
) -> list[float]:
    """Return the times, with inf for each election without a leader and nan for each empty cell."""
    missing = ["empty" if cell.lower() in EMPTY else cell for cell in cells if _is_missing(cell)]
    if missing:
        examples = joined(list(dict.fromkeys(missing))[:3])
        table.notes.append(f"{counted(len(missing), 'more election')} without a time ({examples})")
    timed = iter(values_ms)

    def missing_ms(cell: str) -> float:
        return math.nan if cell.lower() in EMPTY else math.inf

    return [missing_ms(cell) if _is_missing(cell) else next(timed) for cell in cells]


def insert_empty_rows(table: TextTable, heading: Row | None, rows: list[Row]) -> list[Row]:
    """Add a row for each empty line within a single column, unless these lines are just layout."""
    gaps = {}
    for i, (above, below) in enumerate(pairwise([heading or rows[0], *rows])):
        between = table.file.lines[above.line : below.line - 1]
        if below.line > above.line + 1 and not any(line.strip(" \t,;|") for line in between):
            gaps[i] = range(above.line + 1, below.line)
    places = [i for i in gaps if i]
    if not gaps or len(places) == len(rows) - 1:
        return rows
    edges = [0, *places, len(rows)]
    *sizes, last = (end - start for start, end in pairwise(edges))
    # Batches are of equal size. However, blocks of 4 or 9 times are more likely batches that each
    # lack one time.
    are_batches = False
    if len(set(sizes)) == 1:
        are_batches = sizes[0] % 5 == 0 or (sizes[0] == last and last % 5 != 4)
    empty = [Row(line, [""]) for gap in gaps.values() for line in gap]
    what = f"{counted(len(empty), 'empty line')} among the times"
    if are_batches or len(gaps) < _EMPTY_MIN:
        table.report_ambiguity(f"left out {what}; {_REMEDY}")
        return rows
    table.report_ambiguity(
        f"{what} count as elections without a time; to skip them, add --failed-if none"
    )
    return sorted(rows + empty, key=lambda row: row.line)


def check_remarks(table: TextTable, rows: Sequence[Row], failures: int) -> None:
    """Report text that suggests more failed elections than the `failures` among the rows."""
    kinds = ("title", "comment", "note", "row")
    around = (text for kind in kinds for text in table.left_out[kind])
    texts = [text[:200] for text in (*table.fields, *around)]
    for text in texts:
        tally = _TALLY.search(text.replace("_", " "))
        if not tally:
            continue
        lacking = int(tally[1] or tally[2]) - failures
        if 0 < lacking <= 2 * len(rows):
            total = str(len(rows) + lacking)
            has_total = any(total in re.findall(r"[\d.]*\d", other) for other in texts)
            problem = f"{show(text, 40)} may count failed elections, but the times show {failures}"
            # A JSON field named just "failed" must count the runs in the same document.
            is_failed_field = text in table.fields and text.lower().startswith("failed:")
            table.report_ambiguity(
                f"{problem}; {_REMEDY}", is_failed_field or has_total or _lacks_runs(rows)
            )
            return
    messages = [text for text in texts if _NO_LEADER.search(text)]
    below = [*table.left_out["comment"][len(table.comments) :], *table.left_out["note"]]
    below += table.left_out["row"]
    others = [text for text in below if FAILURE.search(text) and not _TALLY.search(text)]
    lines = messages or table.strays or others
    if len(lines) > failures:
        problem = f"{show(lines[0], 40)} is not a time, and may stand for a failed election"
        table.report_ambiguity(f"{problem}; {_REMEDY}", bool(messages) or _lacks_runs(rows))


def _lacks_runs(rows: Sequence[Row]) -> bool:
    """Return whether the first column numbers the runs, and skips a number."""
    numbers = [int(row.cell(0)[:9]) for row in rows if row.cell(0).isdecimal()]
    steps = [after - before for before, after in pairwise(numbers)]
    return bool(steps) and min(steps) == 1 < max(steps) and 2 * steps.count(1) > len(steps)
