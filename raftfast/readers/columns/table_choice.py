"""Chooses the table that holds the samples, among the tables and the lists of a file.

--column may name the table. Otherwise, each table with a suitable column is a candidate, and one
must remain. Files often also have a short table of settings or summaries, whose numbers look like
times. Much of this module keeps such a table from being read in place of the measurements.

`wanted` holds the user's options, such as --column and --per. A column `is_named` if the user chose
it, if the baseline was read from it, or if it has a documented heading, such as failover_ms. If
several JSON records each hold a list of times, the lists can be *joined* into one table.
`table.outer` then has the fields of the record around each row, by which --per groups the rows.

`is_setting` and `names_setting` judge only names, by words such as "timeout" or "config".
"""

import re
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from raftfast._util.arguments import add_argument_hint
from raftfast._util.command_lines import quoted
from raftfast._util.error_messages import listed
from raftfast.errors import InputError, Notice
from raftfast.readers.recognition import read_each_table
from raftfast.readers.tables.cells import (
    ELECTION_WORD,
    STATISTIC,
    STATISTIC_OR_NAME,
    TIME_WORDS,
    is_definite_rate,
    is_number,
    may_be_time,
    split_words,
)
from raftfast.readers.tables.json_tables import LIST, joined_lists
from raftfast.readers.tables.text_tables import Row, TextTable
from .headings import (
    ELECTIONS,
    ChosenColumn,
    Wanted,
    find_column,
    has_times,
    is_setting,
    may_hold_elections,
    names_setting,
)

_SUMMARY = re.compile(
    r"(?:^|[._])(?:mean|avg|average|median|std\w*|p\d+)(?![a-z])|^m(?:in|ax)(?:_.?s)?$",
    re.IGNORECASE,
)
_TRIALS = re.compile(r"trials|runs|results|measurements|elections|failovers", re.IGNORECASE)
_RUN = re.compile(r"(?:run|trial|iteration|attempt|seed)(?: #)?", re.IGNORECASE)
_RUN_NUMBER = re.compile(r"(?:#|run |trial )?([0-9]{1,15})\.?", re.IGNORECASE)
_RUN_COUNT = re.compile(r"runs|trials|samples|count", re.IGNORECASE)
_SUMMARY_ROWS = 5  # Beside a longer table of runs, a table of this length may be a summary.
_FEW_ROWS = 3  # The same limit, if the longer table may hold other times instead.
_PARAMETERS = re.compile(r"param|options|args|cfg", re.IGNORECASE)
_NUMBER = re.compile(r"\d{1,15}(?:\.\d+)?")


class Choice(NamedTuple):
    table: TextTable
    column: ChosenColumn

    @property
    def holds_lists(self) -> bool:
        return self.table.rows[0].cell(self.column.at) == LIST


def choose_table(tables: Sequence[TextTable], wanted: Wanted) -> Choice:
    """Choose a table. If JSON records have lists of times instead of one time, join the lists."""
    try:
        choice = _choose_among(tables, wanted)
    except InputError:
        if lists := _choose_lists(tables, wanted):
            return lists
        raise
    column = choice.column
    is_doubtful = _SUMMARY.search(column.name) or not may_hold_elections(column.name)
    may_group_lists = wanted.per and is_doubtful and not column.is_named
    if choice.holds_lists or may_group_lists:
        return _choose_lists(tables, wanted) or choice
    return choice


def _choose_lists(tables: Sequence[TextTable], wanted: Wanted) -> Choice | None:
    """Return the joined lists of times, if there are any. Raises InputError without --per."""
    if wanted.is_latency:
        return None
    file = tables[0].file
    candidates = []
    for table in joined_lists(file, tables[0].document):
        within = _wanted_within(table.name, wanted)
        with suppress(InputError):
            column = _choose_among([table], within or wanted).column
            if within:
                column = column._replace(is_named=True)
            # In a file with one table, each record may be one election, and a list such as rpc_ms
            # only its details. A name must then suggest elections by its words, not just by its
            # unit.
            is_likely = may_hold_elections(column.name, unit_suffices=len(tables) > 1)
            is_time = column.is_named or (is_likely and not wanted.column)
            choice = Choice(table, column)
            if is_time and not choice.holds_lists and _separating_keys(table):
                candidates.append(choice)
    if not candidates:
        return None
    if wanted.per is None:
        problem = "has a list of times in each record"
        remedy = f"use --per {_separating_keys(candidates[0].table)} to separate the lists"
        if len(tables) > 1:
            offered = [table.name for table in tables if not is_definite_rate(table.name)]
            remedy += f", or choose one with --column: {listed(offered)}"
        raise file.fail(f"{problem}; {remedy}")
    return _single_choice(candidates, wanted)


def add_outer_cells(table: TextTable, rows: Sequence[Row]) -> list[str]:
    """Append the fields of the enclosing records to each row, and return their keys."""
    keys = _outer_keys(table)
    table.file.check_cells(len(keys) * len(rows))
    for key in keys:
        for row in rows:  # In a joined table, `line` counts the items of the lists from 1.
            row.cells.append(table.outer[row.line - 1].get(key, ""))
    return keys


def _outer_keys(table: TextTable) -> list[str]:
    keys = dict.fromkeys(key for outer in table.outer for key in outer)
    return [key for key in keys if not _SUMMARY.search(key)]


def _separating_keys(table: TextTable) -> str:
    """Return a value of --per that separates the joined lists, or "" if their records are alike."""
    keys: list[str] = []
    groups = 1
    for key in _outer_keys(table):
        tried = [*keys, key]
        count = len({tuple(map(outer.get, tried)) for outer in table.outer})
        if count > groups:
            keys = tried
            groups = count
    return quoted(",".join(keys)) if keys else ""


def _wanted_within(table_name: str, wanted: Wanted) -> Wanted | None:
    """Return the options for a table that --column names as TABLE or TABLE.COLUMN, or else None."""
    if wanted.column and f"{wanted.column}.".lower().startswith(f"{table_name}.".lower()):
        return wanted._replace(column=wanted.column[len(table_name) + 1 :] or None)
    return None


def _single_choice(choices: Sequence[Choice], wanted: Wanted) -> Choice:
    if len(choices) > 1:
        choices = [each for each in choices if not _has_only_statistics(each.table)] or choices
    choices = [each for each in choices if each.column.is_named] or choices
    # `may_be_time` holds only for an ambiguous name such as no_writes_s, which is either a time in
    # seconds or a rate.
    choices = [each for each in choices if not may_be_time(each.column.name)] or choices
    if len(choices) > 1:
        names = [choice.table.name for choice in choices]
        raise _several_tables_error(choices[0].table, names, wanted)
    return choices[0]


def _several_tables_error(table: TextTable, names: Sequence[str], wanted: Wanted) -> InputError:
    option = wanted.option("column")
    return table.file.fail(f"has several tables; choose one with {option}: {listed(names)}")


def _has_only_statistics(table: TextTable) -> bool:
    """Return whether each row has a label such as "Mean" or "Max", and so summarises a table."""
    labels = (row.cell(0) for row in table.rows)
    return all(STATISTIC.fullmatch(label) or STATISTIC_OR_NAME.fullmatch(label) for label in labels)


def _choose_among(tables: Sequence[TextTable], wanted: Wanted) -> Choice:
    all_names = [table.name for table in tables]
    # Markdown tables with the same headings are the `parts` of one table. --column may name a part.
    for pooled in tables:
        for title, read_part in pooled.parts.items():
            if within := _wanted_within(title, wanted):
                return _choose_among([replace(read_part(), name=title)], within)
    is_selected = False
    if len(tables) > 1:
        for table in tables:
            if within := _wanted_within(table.name, wanted):
                tables = [table]
                wanted = within
                is_selected = True
                break

    # Look at the header rows now, because choosing a column removes them.
    timed = list(filter(has_times, tables)) if len(tables) > 1 else []
    headings = {table.name: table.rows[0].cells for table in tables if table.rows}
    candidates = _find_candidates(tables, timed, wanted, is_selected=is_selected)
    table, column = _single_choice(candidates, wanted)
    if not wanted.column:
        _check_no_summary(table, timed, headings, wanted)
        _warn_if_ambiguous(table, column, timed, wanted)
    if not table.file.is_json:
        table.left_out["table"] += [name for name in all_names if name != table.name]
    if table.name and table.name != column.name:
        table.notes.insert(0, f"used the table named {table.name}")
    return Choice(table, column)


def _find_candidates(
    tables: Sequence[TextTable], timed: Sequence[TextTable], wanted: Wanted, *, is_selected: bool
) -> list[Choice]:
    """Return each table that may hold the samples, with its column.

    If there are several tables, `timed` lists those that seem to hold times. If the longest of
    those without a clear column is more likely than every candidate, its error is raised.
    """
    failed_tables: list[tuple[TextTable, InputError]] = []

    def find_checked_column(table: TextTable) -> ChosenColumn:
        try:
            column = find_column(table, wanted)
        except InputError as error:
            if any(table is other for other in timed):
                failed_tables.append((table, error))
            raise
        is_chosen = is_selected or (wanted.column and column.is_named)
        if not is_chosen and _is_range(table, column, timed):
            if _may_be_timeouts(table) and not wanted.column:
                _warn_of_omission(table, wanted)
            remedy = f"confirm it with {wanted.option('column')} {quoted(column.name)}"
            raise table.file.fail(
                f"{column.name} seems to be a setting; add the times, or {remedy}"
            )
        return column

    if not wanted.column or wanted.column.isdecimal():
        tables = [table for table in tables if not table.is_setup] or tables
    candidates = [Choice(*found) for found in read_each_table(tables, find_checked_column)]
    if failed_tables:
        alternative, error = max(failed_tables, key=lambda pair: len(pair[0].rows))
        if all(_is_less_likely(table, column, alternative) for table, column in candidates):
            raise error
    return candidates


def _is_range(table: TextTable, column: ChosenColumn, timed: Sequence[TextTable]) -> bool:
    """Return whether a short JSON list is a setting, such as election_timeout_ms = [150, 300]."""
    if not table.file.is_json or not table.name or len(table.rows) > 2:
        return False
    if column.name not in ELECTIONS:  # These are the documented headings.
        return is_setting(table, column)
    has_longer_list = any(len(other.rows) > 3 for other in timed)
    if not (_may_be_timeouts(table) and has_longer_list):
        return False
    values = _column_numbers(table, column)
    return values == sorted(values) and _seems_configured(table, column)


def _may_be_timeouts(table: TextTable) -> bool:
    # Of the documented headings, only election_ms is also the name of a setting.
    return table.name.endswith("election_ms") and len(table.rows) <= 2


def _is_less_likely(table: TextTable, column: ChosenColumn, alternative: TextTable) -> bool:
    if column.is_named:
        return False
    if is_setting(table, column):
        return True
    if len(table.rows) > len(alternative.rows) or _is_convincing(table, column):
        return False
    if _TRIALS.search(alternative.name) or not may_hold_elections(column.name):
        return True
    return _seems_configured(table, column)


def _is_convincing(table: TextTable, column: ChosenColumn) -> bool:
    """Return whether the name and the length of a column show that it holds measured times."""
    if column.is_named:
        return not _may_be_timeouts(table)
    size = len(table.rows)
    # A short list such as delays_ms may hold the values of a setting, so a name that has only a
    # unit of time is convincing only for a longer list.
    return size > 2 and may_hold_elections(column.name, unit_suffices=size > 4)


def _seems_configured(table: TextTable, column: ChosenColumn) -> bool:
    """Return whether the key or the values of a short list suggest that a person chose them."""
    values = _column_numbers(table, column)
    if is_setting(table, column) or _PARAMETERS.search(table.name) or all(map(_is_round, values)):
        return True
    # People also choose ranges such as [150, 151], and series such as [64, 128, 256].
    first, *others = values
    has_round_minimum = len(others) == 1 and first % 50 == 0 and others[0].is_integer()
    are_multiples = bool(first and others) and all(value % first == 0 for value in others)
    return has_round_minimum or are_multiples


def _is_round(value: float) -> bool:
    """Return whether a value is a multiple of 5, or is small and has two significant digits."""
    return value % 5 == 0 or (value < 50 and float(f"{value:.2g}") == value)


def _column_numbers(table: TextTable, column: ChosenColumn) -> list[float]:
    matches = (_NUMBER.search(row.cell(column.at)) for row in table.rows)
    return [float(match[0]) for match in matches if match]


def _warn_of_omission(table: TextTable, wanted: Wanted) -> None:
    problem = f"left out {table.name}, which looks like a range of timeouts"
    remedy = add_argument_hint(
        f"to read it as times, add {wanted.option('column')} {quoted(table.name)}"
    )
    warnings.warn(f"warning: {table.file.name}: {problem}; {remedy}", Notice, 2)


def _check_no_summary(
    table: TextTable, timed: Sequence[TextTable], headings: Mapping[str, list[str]], wanted: Wanted
) -> None:
    """Raise InputError if a table of settings or summaries was preferred to a longer one."""
    if table.file.is_json or wanted.is_latency:
        return
    longer = [other for other in timed if len(other.rows) > len(table.rows)]
    measured = [other for other in longer if _has_measurements(other)]
    runs = [other.name for other in measured if _may_summarise(table, other, headings)]
    if runs:
        raise _several_tables_error(table, [*runs, table.name], wanted)


def _has_measurements(table: TextTable) -> bool:
    has_numbers = any(is_number(cell) for row in table.rows for cell in row.cells)
    return has_numbers and not (table.is_setup or _has_only_statistics(table))


def _may_summarise(table: TextTable, longer: TextTable, headings: Mapping[str, list[str]]) -> bool:
    """Return whether a table may hold the settings or a summary of the runs in a longer table."""
    own_headings = headings[table.name]
    value_headings = own_headings[1:]  # The first column labels the rows.
    if any(map(_RUN_COUNT.fullmatch, value_headings)):
        return True
    if _lists_runs(table, own_headings):
        return False
    if len(table.rows) == 1:
        return True

    longer_headings = headings[longer.name]
    words = split_words(" ".join(name for name in longer_headings if not names_setting(name)))
    has_run_numbers = longer_headings[0] == "#" or _RUN.fullmatch(longer_headings[0])
    names_elections = any(map(ELECTION_WORD.fullmatch, words))
    if has_run_numbers or names_elections:
        return len(table.rows) <= _SUMMARY_ROWS
    # Other durations may be runs, too, or the phases of one failover.
    may_list_runs = longer.width == 1 or not TIME_WORDS.isdisjoint(words)
    has_settings = any(map(names_setting, value_headings))
    return len(table.rows) <= _FEW_ROWS and (may_list_runs or has_settings)


def _lists_runs(table: TextTable, headings: Sequence[str]) -> bool:
    """Return whether a column identifies the runs. A single row with a seed may be the setup."""
    if len(table.rows) > 1 and any(map(_RUN.fullmatch, headings)):
        return True
    if _RUN.fullmatch(headings[0]) and _NUMBER.search(table.rows[0].cell(0)):
        return True
    return _is_numbered(table) and headings[0].lower() not in ("#", "node", "nodes")


def _is_numbered(table: TextTable) -> bool:
    """Return whether the first column counts the rows, as it does in a table of runs."""
    labels = (_RUN_NUMBER.fullmatch(row.cell(0)) for row in table.rows)
    numbers = [int(label[1]) for label in labels if label]
    first = numbers[0] if len(numbers) > 1 else 1  # A single other number may be a setting.
    return numbers == list(range(first, first + len(table.rows)))


def _warn_if_ambiguous(
    table: TextTable, column: ChosenColumn, timed: Sequence[TextTable], wanted: Wanted
) -> None:
    largest = max(timed, key=lambda other: len(other.rows), default=table)
    if len(largest.rows) > len(table.rows) and not _is_convincing(table, column):
        problem = f"read the times in {table.name}, although the table {largest.name} is larger"
        remedy = add_argument_hint(f"confirm or change this choice with {wanted.option('column')}")
        warnings.warn(f"warning: {table.file.name}: {problem}; {remedy}", Notice, 2)
