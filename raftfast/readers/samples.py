"""Reads election times or latencies from one column of a file.

A file may hide failed elections, which would make its times look too good. The signs are a line of
text among the rows, a tally such as "Failed: 3", and empty lines within a single column. A sign
can cause a warning, or an error if it is conclusive, as a tally is beside missing run numbers.
Irregular empty lines may count as empty cells, and an election time of 0 is usually an error.

`wanted` holds the kind of samples and the user's options. The option --failed-if says which rows
are failed elections, and its value "none" sets `wanted.trusts_rows`, which turns these checks off.
The *baseline* is an earlier measurement with which the file is compared. `wanted.earlier` records
how it was read. `column.at` is the index of the chosen column.
"""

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
from .columns.outcomes import RowOutcomes, as_option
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
    r"[ :=]+(?P<after>\d{1,6})(?! ?[-\d.%]| ?(?:m?s|to)\b)"
    r"|\b(?<!run )(?<!trial )(?P<before>\d{1,6})(?: of \d+|/\d+)?(?: more)?(?: \w+s)? "
    r"(?:failed|failures|timeouts|timed out)(?![ :=]+\d)",
    re.IGNORECASE,
)
"""Matches a count of failures after its label, as in "Failed: 3", or before it: "3 runs failed"."""
_NO_LEADER = re.compile(
    r"\b(?:error|fatal|fail(?:ed)?|timeout|(?:run|trial) \d+)[:\] ].{0,20}?(?<!means )(?<!= )"
    r"(?:no (?:new )?leader|(?:not|to) elect|election (?:failed|timed out))"
    r"|\b(?:run|trial) \d+:? (?:failed|timed out)|waiting for (?:a )?(?:new )?leader.*timed? ?out"
    r"|timed? ?out waiting for (?:a )?(?:new )?leader",
    re.IGNORECASE,
)
"""Matches a message about one failed election, such as "error: no leader" or "run 7 timed out"."""
_REMARK_CHARACTERS_MAX = 200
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
        method: How the column and its unit were chosen, so that a later file can be read alike.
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
        first_line = self.rows[pooled[0]].line
        last_line = self.rows[pooled[-1]].line
        above = {title for line, title in self.sections.items() if line < first_line}
        between = {title for line, title in self.sections.items() if first_line < line < last_line}
        if between - above:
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
        with at.blamed():  # Any InputError then names the key that refers to the file.
            text = "\n".join(load(file).lines)
            percentiles = fio.sync_percentiles(text, file.name)
        return fio.as_samples(percentiles), fio.maximum_fraction(text, percentiles)
    # With `spaces=False`, "1 240" may be one number instead of two cells.
    samples = samples_in(tables_in(path, at, folder, spaces=False), wanted)
    samples.check_titles(range(len(samples.rows)))
    announce(samples.reading)
    return tuple(samples.times_ms), None


def samples_in(tables: Sequence[TextTable], wanted: Wanted) -> Samples:
    """Return the times in the tables of a file.

    Round-trip times are halved, and rows without a latency are left out. The time of an election is
    inf if no leader was elected (a cell such as "timeout"), and nan if its cell is empty.
    """
    # Collect the names that the user might mean now, because choosing a table removes headings.
    alternatives = alternative_names(tables)
    table, column = choose_table(tables, wanted)
    rows = sample_rows(table, column, wanted)
    if not rows:
        raise table.file.fail("has only statistics, but no individual times")
    width = max(table.width, len(column.heading.cells) if column.heading else 0)
    names = column_names(column.heading, width)
    # A clear sign of bins or percentiles is an error, or a warning if the user chose the column.
    confirming_option = None if wanted.column else wanted.option("column")
    check_individual_times(table, names, rows, column.at, confirming_option)
    may_lack_rows = not (wanted.is_latency or wanted.trusts_rows)
    if may_lack_rows and width == 1 and not table.file.is_json:
        rows = _insert_empty_rows(table, column.heading, rows)
    other_names = [name for i, name in enumerate(names) if i != column.at]
    # Record the choice of column, and report if the user may have meant another one.
    method = checked_choice(table, column, [*other_names, *alternatives], wanted)

    unit = _choose_unit(table, column, wanted)
    cells = _collect_cells(table, names, rows, column.at, wanted, unit)
    timed = [(row, cell) for row, cell in cells if wanted.is_latency or not _is_missing(cell)]
    if not timed and wanted.is_latency:
        raise table.file.fail("the time is missing", rows[0].line)
    # `unselected` rows belong to other groups of --per, but may reveal the decimal separator.
    all_cells = (row.cell(column.at) for row in (*table.rows, *table.unselected))
    texts = (cell for _, cell in timed)
    reader = TimeReader(
        table.file, texts, unit=unit, is_latency=wanted.is_latency, others=all_cells
    )
    values_ms = [reader.required_ms(cell, row.line) for row, cell in timed]
    if wanted.is_latency:
        reader.check_latencies(values_ms)
        values_ms = _halve_round_trips(table, column, values_ms)
    else:
        timed_rows = [row for row, _ in timed]
        _check_unit(table, reader, values_ms)
        if 0 in values_ms and not wanted.trusts_rows:
            _check_zero(table, column, values_ms, timed_rows[values_ms.index(0)])
        if wanted.column is None:  # A guessed column may hold timestamps, or no times at all.
            check_no_clock(table, names, timed_rows, column.at, values_ms)
            _check_heading(table, names, column)
        values_ms = _insert_failures(table, [cell for _, cell in cells], values_ms)
    if may_lack_rows:
        _check_remarks(table, rows, failures=len(cells) - len(timed))
    _check_criteria(table, wanted)
    table.warn()  # `report_ambiguity` has only collected its warnings so far.

    name = names[column.at] if other_names or column.name else None
    reading = Reading(
        file=table.file.name,
        used={"time": len(timed)},
        column=name,
        unit=reader.unit,
        notes=(*reader.notes, *table.notes),
        left_out={**table.left_out, "other column": other_names},
    )
    is_unit_given = reader.unit_source in (wanted.option("unit"), BASELINE)
    method = replace(method, column=name or "", unit=reader.unit, is_unit_given=is_unit_given)
    # The fields of the enclosing JSON records become columns only now, so that their counts are not
    # read as times or outcomes of these rows.
    names += add_outer_cells(table, rows)
    return Samples(
        times_ms=values_ms,
        rows=rows,
        names=names,
        column=column.at,
        file=table.file,
        reading=reading,
        method=method,
        sections=table.sections,
    )


def _check_criteria(table: TextTable, wanted: Wanted) -> None:
    earlier_criteria = {criterion for method in wanted.earlier for criterion in method.failed_if}
    if omitted := earlier_criteria - set(wanted.failed_if):
        table.report_ambiguity(
            f"is read without --failed-if {quoted(min(omitted))}, unlike the baseline"
        )


def _collect_cells(
    table: TextTable,
    names: Sequence[str],
    rows: Sequence[Row],
    column: int,
    wanted: Wanted,
    unit: Unit | None,
) -> list[tuple[Row, str]]:
    """Return each sample's row and cell, with the unit and the outcome from other columns."""
    texts = cells_with_units(table, names, rows, column)
    # These times, keyed by row index, help to find the columns that mark failures. They are read
    # without validation, because a failed row need not hold a valid time.
    times_ms = rough_times_ms(texts, unit) if len(names) > 1 else {}
    outcomes = RowOutcomes(
        table=table,
        names=names,
        rows=rows,
        column=column,
        times_ms=times_ms,
        is_latency=wanted.is_latency,
    )
    failed = outcomes.find_failures(wanted.failed_if)
    cells = []
    for index, (row, cell) in enumerate(zip(rows, texts, strict=True)):
        if index in failed and wanted.is_latency:
            table.left_out["failed measurement"].append("")  # It is counted, but has no label.
        elif index in failed:
            cells.append((row, "failed"))  # `NEVER` matches this, so the time becomes inf.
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


def _choose_unit(table: TextTable, column: ChosenColumn, wanted: Wanted) -> Unit | None:
    """Return the unit of bare numbers, from the heading, the option, a title or the baseline."""
    if may_be_time(column.name):
        # A heading such as no_writes_s may also mean a rate. The option, the baseline or a cell
        # with a unit must confirm that it is a time.
        return seconds_if_confirmed(table, column, wanted)
    option = wanted.option("unit")
    remedy = f"name the unit with {option}"
    if wanted.unit_ms is None:
        return named_unit(table.file, column.name, table.captions, remedy) or _baseline_unit(wanted)
    try:
        unit = named_unit(table.file, column.name, titles=(), remedy=remedy)
    except InputError:
        unit = None  # The heading is ambiguous, so the option decides.
    if unit is not None and unit.ms != wanted.unit_ms:
        table.notes.append(f"{option} does not apply, as the heading names the unit")
    return unit or Unit(wanted.unit_ms, option)


def _baseline_unit(wanted: Wanted) -> Unit | None:
    for method in wanted.earlier:
        if method.is_unit_given and method.unit in TIMES_MS:
            return Unit(TIMES_MS[method.unit], BASELINE)
    return None


def _halve_round_trips(
    table: TextTable, column: ChosenColumn, latencies_ms: list[float]
) -> list[float]:
    """Halve the latencies if the heading, or else a title, says that they are round trips."""
    if ONE_WAY.search(column.name) and not ROUND_TRIP.search(column.name):
        return latencies_ms
    if not any(map(ROUND_TRIP.search, (column.name, *table.titles))):
        return latencies_ms
    table.notes.append("round trips are halved")
    return [0.5 * latency_ms for latency_ms in latencies_ms]


def _check_heading(table: TextTable, names: Sequence[str], column: ChosenColumn) -> None:
    """Raise InputError if the heading of a guessed column does not name an election time."""
    # Here, `is_named` means that the baseline or a documented heading selected the column.
    if not column.is_named and (reason := non_time_reason(table, column.name)):
        remedy = f"confirm it with --column {as_option(names, column.at)}"
        raise table.file.fail(f"{reason}; rename it to failover_ms, or {remedy}")


def _check_unit(table: TextTable, reader: TimeReader, values_ms: list[float]) -> None:
    """Raise InputError if the numbers are probably not election times in ms."""
    if not values_ms:
        return
    if not reader.has_units and 0 < max(values_ms) < _MS_MIN:
        remedy = "name their unit in a heading, as in failover_s or failover_ms, or with --unit"
        raise table.file.fail(f"the times look like seconds; {remedy}")
    is_unit_doubtful = reader.unit_source in ("", TITLE)  # With "", ms are merely assumed.
    if is_unit_doubtful and median(values_ms) > _MS_MAX:
        problem = f"the median would be {duration(median(values_ms) / 1000)}, which is implausible"
        remedy = "name the unit in a heading, as in failover_us, or with --unit"
        raise table.file.fail(f"{problem}; {remedy}")


def _check_zero(table: TextTable, column: ChosenColumn, values_ms: list[float], row: Row) -> None:
    """Raise InputError if a time of 0, which first occurs in `row`, is probably not a real time."""
    remedy = "to count 0 as a time, add --failed-if none"
    is_only_first = len(values_ms) > 2 and min(values_ms[1:]) > 0
    if is_only_first and column.heading is None and table.file.is_text_table:
        problem = "0 could be a time, or the heading that pandas writes"
        raise table.file.fail(
            f"{problem}; begin the file with the heading failover_ms, or {remedy}", 1
        )
    # A cluster can have no outage at all, but it cannot elect a leader instantly.
    is_outage = _OUTAGE_HEADING.search(column.name)
    # A file from `raftfast measure` is trusted. Its comments state how it was measured.
    if not is_outage and not methods_in(table.comments):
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


def _insert_empty_rows(table: TextTable, heading: Row | None, rows: list[Row]) -> list[Row]:
    """Add a row for each empty line within a single column, unless these lines are just layout."""
    gaps: dict[int, range] = {}  # The numbers of the empty lines, by the index of the row below.
    for i, (above, below) in enumerate(pairwise([heading or rows[0], *rows])):
        between = table.file.lines[above.line : below.line - 1]
        if below.line > above.line + 1 and not any(line.strip(" \t,;|") for line in between):
            gaps[i] = range(above.line + 1, below.line)
    block_starts = [0, *(i for i in gaps if i > 0)]
    is_double_spaced = len(block_starts) == len(rows)
    if not gaps or is_double_spaced:
        return rows

    block_sizes = [end - start for start, end in pairwise([*block_starts, len(rows)])]
    empty_rows = [Row(line, [""]) for gap in gaps.values() for line in gap]
    empty_lines = counted(len(empty_rows), "empty line")
    if _are_batches(block_sizes) or len(gaps) < _EMPTY_MIN:
        table.report_ambiguity(f"left out {empty_lines} among the times; {_REMEDY}")
        return rows
    problem = f"{empty_lines} among the times count as elections without a time"
    table.report_ambiguity(f"{problem}; to skip them, add --failed-if none")
    return sorted(rows + empty_rows, key=lambda row: row.line)


def _are_batches(block_sizes: Sequence[int]) -> bool:
    *sizes, last_size = block_sizes
    if len(set(sizes)) != 1:
        return False
    size = sizes[0]
    # Blocks of 4 or 9 times are more likely batches of 5 or 10 that each lack one time.
    return size % 5 == 0 or (size == last_size and size % 5 != 4)


def _check_remarks(table: TextTable, rows: Sequence[Row], failures: int) -> None:
    """Report text that suggests more failed elections than the `failures` among the rows."""
    left_out = table.left_out
    around = [*left_out["title"], *left_out["comment"], *left_out["note"], *left_out["row"]]
    # `fields` holds summaries and the other fields of a JSON document, such as "failed: 3".
    texts = [text[:_REMARK_CHARACTERS_MAX] for text in (*table.fields, *around)]
    for text in texts:
        lacking = _failures_in_tally(text) - failures
        if 0 < lacking <= 2 * len(rows):  # A far larger tally is assumed to count something else.
            problem = f"{show(text, 40)} may count failed elections, but the times show {failures}"
            total_runs = str(len(rows) + lacking)
            states_total = any(total_runs in re.findall(r"[\d.]*\d", other) for other in texts)
            # A JSON field named just "failed" must count the runs in the same document.
            is_failed_field = text in table.fields and text.lower().startswith("failed:")
            is_confirmed = is_failed_field or states_total or _lacks_runs(rows)
            table.report_ambiguity(f"{problem}; {_REMEDY}", is_error=is_confirmed)
            return

    # No tally reveals hidden failures, so count the clearest kind of line that may stand for one.
    messages = [text for text in texts if _NO_LEADER.search(text)]
    # `table.comments` holds only the comments above the table.
    later_comments = left_out["comment"][len(table.comments) :]
    below = [*later_comments, *left_out["note"], *left_out["row"]]
    mentions = [text for text in below if FAILURE.search(text) and not _TALLY.search(text)]
    # `strays` are rows of text among the samples, and failed runs from other Markdown tables.
    lines = messages or table.strays or mentions
    if len(lines) > failures:
        problem = f"{show(lines[0], 40)} is not a time, and may stand for a failed election"
        is_confirmed = bool(messages) or _lacks_runs(rows)
        table.report_ambiguity(f"{problem}; {_REMEDY}", is_error=is_confirmed)


def _failures_in_tally(text: str) -> int:
    tally = _TALLY.search(text.replace("_", " "))
    return int(tally["after"] or tally["before"]) if tally else 0


def _lacks_runs(rows: Sequence[Row]) -> bool:
    """Return whether the first column numbers the runs, and skips a number."""
    numbers = [int(row.cell(0)[:9]) for row in rows if row.cell(0).isdecimal()]
    steps = [after - before for before, after in pairwise(numbers)]
    mostly_counts_up = 2 * steps.count(1) > len(steps) and min(steps) == 1
    return mostly_counts_up and max(steps) > 1
