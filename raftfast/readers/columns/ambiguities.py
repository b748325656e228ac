"""Reports ambiguities in the chosen column: it may be a rate, or differ from the baseline's."""

from collections.abc import Sequence

from raftfast._util.command_lines import quoted
from raftfast._util.units import TIMES_MS
from raftfast._util.wording import joined
from raftfast.readers.method import Method
from raftfast.readers.tables.cells import HEADING, Unit, has_unit, may_be_time
from raftfast.readers.tables.text_tables import TextTable
from .headings import ChosenColumn, Wanted, is_named_by_user

BASELINE = "the baseline"
"""The source of a unit that the user gave when the baseline was read."""

_HEADING_ROWS = 5


def alternative_names(tables: Sequence[TextTable]) -> list[str]:
    """Return the names of several tables, and any of their headings that may name a time.

    The headings must still be among the rows.
    """
    if len(tables) < 2:
        return []
    names = []
    for table in tables:
        if table.name:
            names.append(table.name)
        for row in table.rows[:_HEADING_ROWS]:
            if row.is_text:
                names += (cell for cell in row.cells if may_be_time(cell))
    return names


def checked_choice(
    table: TextTable, column: ChosenColumn, other_names: Sequence[str], wanted: Wanted
) -> Method:
    """Return how a column was chosen, and report if the user may mean another column.

    Raises InputError if the baseline's column is missing, and the baseline also had this column.
    """
    alternatives = [name for name in other_names if name not in (column.name, table.name)]
    is_table_named = wanted.column is not None and wanted.column.lower() == table.name.lower()
    method = Method(
        column=column.name,
        other_columns=tuple(dict.fromkeys(name for name in alternatives if not name.isdecimal())),
        is_column_named=is_table_named or is_named_by_user(column, wanted),
    )
    _check_choice(table, method, wanted)
    return method


def _check_choice(table: TextTable, method: Method, wanted: Wanted) -> None:
    option = wanted.option("column")
    earlier = [baseline for baseline in wanted.earlier if baseline.column and not baseline.tool]
    is_chosen = wanted.column is not None and method.is_column_named
    if earlier and not is_chosen and all(baseline.column != method.column for baseline in earlier):
        problem = f"has no column {earlier[0].column}, from which the baseline was read"
        if any(method.column in baseline.other_columns for baseline in earlier):
            remedy = f"restore the column, or name its successor with {option}"
            raise table.file.fail(f"{problem}, and {method.column} is another time; {remedy}")
        if method.is_guessed:
            remedy = f"confirm it with {option} {quoted(method.column)}"
            table.report_ambiguity(f"{problem}, so {method.column} is read instead; {remedy}")
    if method.passed_over:
        problem = f"read {method.column}, and took {joined(method.passed_over)} for a rate"
        remedy = f"choose the column with {option}, and add --unit s if its heading is ambiguous"
        table.report_ambiguity(f"{problem}; {remedy}")


def seconds_if_confirmed(table: TextTable, column: ChosenColumn, wanted: Wanted) -> Unit:
    """Return the unit of a heading such as no_writes_s, or raise InputError if it may be a rate.

    If a rate were read as a time, a loss of throughput would look like an improvement.
    """
    option = wanted.option("unit")
    second_ms = TIMES_MS["s"]
    if wanted.unit_ms is not None:
        if wanted.unit_ms != second_ms:
            table.notes.append("the times are in seconds, as the heading names that unit")
        return Unit(second_ms, option)
    if any(method.is_unit_given and method.column == column.name for method in wanted.earlier):
        return Unit(second_ms, BASELINE)
    if any(has_unit(row.cell(column.at)) for row in table.rows):
        return Unit(second_ms, HEADING)
    remedy = "if it is a time, add --unit s"
    if wanted.is_latency:
        remedy = 'if it is a time, add unit = "s"'
    problem = f"{column.name} is a rate or a time, and only times can be read"
    raise table.file.fail(f"{problem}; {remedy}")
