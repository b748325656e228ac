"""Decides which rows of a table are failed elections. See docs/reference/measured-times.md.

The values that indicate a failure in a column are its *marks*. Without --failed-if, the following
*documented* marks apply:

- Under a word for success, such as ok or elected: false, no, 0, or a word for failure.
- Under a word for failure, such as failed or timeout: true, yes or 1; or any message, if other rows
  have none.
- Under failures or fails: 1, if the other rows have 0.
- Under error, errors, err or exception: any message.
- Under status, status_code, outcome, result, verdict or state: false, no, a word for failure, or an
  HTTP error.
- Under exit_code, exit_status, exit, return_code or rc: any code but 0.
- Under errno or error_code: any code but 0 and 200.
- Under leader, new_leader, leader_id or winner: false, no, none, null, nil, nobody or -1.
- Under any other single word: a word for failure, if all other rows have a word for success.

The words for failure include failed, error, timeout and aborted (`FAILURE`), and the words that can
replace a time, such as never or inf (`NEVER`). Capitals and separators in a heading do not matter,
and neither do affixes such as is_ or _reason. False, no and 0 are marks only in a column of flags.

A column that fits none of these rules can still be a *suspect*. It is reported, and may reject the
file if the times of its marked rows look like those of aborted runs.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from raftfast._util.command_lines import quoted
from raftfast._util.error_messages import Origin, listed, show
from raftfast._util.wording import counted
from raftfast.readers.tables.cells import (
    EMPTY,
    FAILURE,
    NEVER,
    is_number,
    numbers_in,
    parse_bool,
    split_words,
)
from raftfast.readers.tables.text_tables import Row, TextTable

NONE = "none"
"""The value of --failed-if that makes every row with a time a successful election."""
_ORDINARY_REMEDY = "if these rows are ordinary elections, add --failed-if none"
_CRITERION = re.compile(r"(?P<heading>[^=<>!]+?)\s*(?P<operator>!=|==?)\s*(?P<value>.*)")
_SUCCESS = re.compile(
    r"ok|success(?:ful)?|succeeded|pass(?:ed)?|elected|converged|recovered|completed?|finished|done"
    r"|valid|good|healthy|stable|won|found|(?:new[ _])?leader[ _]?(?:elected|found)|[✓✔✅].?",
    re.IGNORECASE,
)
_AFFIXES = re.compile(
    r"^(?:(?:is|was|has|had|did|got|election|failover|run|trial|test|result|final"
    r"|(?:new )?leader(?= election| ok| status| error| timeout| stable)) )+"
    r"| (?:message|msg|text|reason|flag|occurred|election|run|trial)$"
)
_STATUS = re.compile(r"status|outcome|result|verdict|state|status code")
_EXIT_CODE = re.compile(r"(?:exit|return) ?(?:code|status)|exit|rc|errno|err(?:or)? code")
_ERROR = re.compile(r"errors?|err|exception")
_QUANTITY = re.compile(r"[±+-]?\d\S*(?: m?s)?")
_LEADER = re.compile(r"(?:new |elected |found )?leader(?: id)?|winner|elected")
_REMARK = re.compile(r"(?:note|comment|remark|detail|message)s?|msg|info|reason")
_NO_LEADER = {"none", "null", "nil", "<nil>", "-1", "nobody", "no leader"}
# An "x" stands for a missing number, but in a column of outcomes it is a value.
_NO_VALUE = {*EMPTY, "<nil>", "no error", "[]", "{}"} - {"x"}
_KILLED = {"137", "143", "-9", "-15"}
"""The exit codes after SIGKILL and SIGTERM, with which a harness may end every old leader."""
# The factors by which times must differ from all other times to confirm a suspected failure. They
# are conventions, and wide because a confirmed suspicion rejects the file.
_SHORTER_FACTOR = 5
_LONGER_FACTOR = 2
_LIMIT_SPREAD = 1.02
"""Runs that end at a harness's time limit differ by less than this factor."""
_IMMEDIATE_MS = 50
"""Runs that fail at once, as on a refused connection, are shorter than this."""
_ROUND_LIMIT_MS = 5000
_STATUS_VALUES_MAX = 9


def checked_criteria(criteria: str | Sequence[str] | None) -> tuple[str, ...]:
    """Return the values of --failed-if. Raises InputError if one is invalid."""
    if isinstance(criteria, str):
        criteria = [criteria]
    texts = [str(criterion).strip() for criterion in criteria or ()]
    for text in texts:
        if text.lower() != NONE and not _CRITERION.fullmatch(text):
            raise Origin("--failed-if").wrong(text, "must be COLUMN=VALUE, COLUMN!=VALUE or none")
    return tuple(NONE if text.lower() == NONE else text for text in texts)


@dataclass
class RowOutcomes:
    """The rows of a table. `times_ms` holds the numbers in `column`, by the index of their row.

    With `is_latency`, the times are input for a scenario, to which --failed-if does not apply.
    """

    table: TextTable
    names: Sequence[str]
    rows: Sequence[Row]
    column: int
    times_ms: Mapping[int, float]
    is_latency: bool = False

    def find_failures(self, criteria: Sequence[str] = ()) -> set[int]:
        """Return the indices of the failed rows, by the user's or the default criteria.

        The table gets a note on each column that decided, and warnings about suspects.
        """
        failed: set[int] = set()
        has_criteria = NONE in criteria
        for criterion in filter(None, map(_CRITERION.fullmatch, criteria)):
            rows = self._apply_criterion(criterion)
            if rows is not None:
                failed |= rows
                has_criteria = True
        if has_criteria:
            self._note_overruled_marks(failed)
            return failed

        for name, cells, marks in self._documented_columns():
            failed |= self._mark_rows(f"column {name}", cells, marks)
        for name, cells in self._other_columns():
            failed |= self._examine_suspect(name, cells, failed)
        return failed

    def _note_overruled_marks(self, failed: set[int]) -> None:
        for name, cells, marks in self._documented_columns():
            if overruled := {cells[i] for i in self.times_ms.keys() - failed} & marks:
                self.table.notes.append(f"--failed-if overrules {name}={listed([min(overruled)])}")

    def _documented_columns(self) -> Iterator[tuple[str, list[str], set[str]]]:
        for name, cells in self._other_columns():
            marks = _documented_marks(name, set(cells))
            if marks and not self._is_setting(name, cells, marks):
                yield name, cells, marks

    def _other_columns(self) -> Iterator[tuple[str, list[str]]]:
        for i, name in enumerate(self.names):
            if i != self.column:
                yield name, [row.cell(i) for row in self.rows]

    def _mark_rows(self, source: str, cells: Sequence[str], marks: set[str]) -> set[int]:
        rows = {i for i, cell in enumerate(cells) if cell in marks}
        self.table.notes.append(f"{source} marks {len(rows):,} as failed")
        return rows

    def _apply_criterion(self, criterion: re.Match[str]) -> set[int] | None:
        """Return the rows that a value of --failed-if marks, or None if its column is missing."""
        heading, operator, value = criterion.group("heading", "operator", "value")
        if (column := column_named(heading, self.names)) is None:
            # A missing column only causes a warning in a plain list of times, and in JSON, whose
            # records may have the field only if they failed.
            is_needed = len(self.names) > 1 and not self.table.file.is_json
            problem = f"has no column {heading} for --failed-if {criterion[0]}"
            remedy = f"give --failed-if none, or name one of {listed(self.names)}"
            self.table.report_ambiguity(f"{problem}; {remedy}", is_error=is_needed)
            return None
        cells = [row.cell(column) for row in self.rows]
        distinct = set(cells)
        equal = {cell for cell in distinct if _canonical_value(cell) == _canonical_value(value)}
        marks = distinct - equal if operator == "!=" else equal
        return self._mark_rows(f"--failed-if {criterion[0]}", cells, marks)

    def _is_setting(self, name: str, cells: Sequence[str], marks: set[str]) -> bool:
        """Return whether a column such as timeout=1 marks every row, despite ordinary times."""
        times_ms = self.times_ms.values()
        if not times_ms or any(cells[i] not in marks for i in self.times_ms):
            return False
        # A heading such as "timeout", or the exit code of a killed leader, may describe the setup.
        is_ambiguous = bool(FAILURE.fullmatch(_topic(name))) or marks <= _KILLED
        vary = max(times_ms) > _LIMIT_SPREAD * min(times_ms)
        return is_ambiguous and vary and median(times_ms) > _IMMEDIATE_MS

    def _examine_suspect(self, name: str, cells: Sequence[str], failed: set[int]) -> set[int]:
        """Report a column that may mark further failures. Return the rows whose times prove it."""
        timed = [(cells[i], ms) for i, ms in self.times_ms.items() if i not in failed]
        values = {cell for cell, _ in timed}
        # A documented mark remains only if the column was taken for a setting, such as timeout=1.
        # Warn of that guess. The rules depend on the other values, so check the whole column too.
        if marks := _documented_marks(name, values) & _documented_marks(name, set(cells)):
            self._report_suspect(name, min(marks), "all rows")
            return set()
        if likely := _likely_marks(name, values):
            marked_ms, unmarked_ms = _split_times(timed, likely)
            # The wording already suggests failures, so the times need not differ by any margin.
            if unmarked_ms and _stand_out(marked_ms, unmarked_ms, shorter=1, longer=1):
                problem = f"column {name} seems to mark failures, and their times confirm it"
                if not self.is_latency:
                    problem += f"; {_ORDINARY_REMEDY}"
                self.table.report_ambiguity(problem, is_error=False)
                return self._mark_rows(f"column {name}", cells, likely)
        self._report_best_suspect(name, timed, likely, has_failures=bool(failed))
        return set()

    def _report_best_suspect(
        self, name: str, timed: Sequence[tuple[str, float]], likely: set[str], *, has_failures: bool
    ) -> None:
        """Report the rarest value whose times stand out, or else one that the wording suggests.

        `timed` has the cell and the time of each row that is not known to have failed.
        """
        values = {cell for cell, _ in timed}
        topic = _topic(name)
        is_about_leader = _LEADER.fullmatch(topic.removesuffix(" changed"))
        is_outcome = bool(likely or _STATUS.fullmatch(topic) or is_about_leader)
        remarks = set(filter(FAILURE.search, values)) if _REMARK.fullmatch(topic) else set()
        word_marks = likely or remarks
        candidates = [word_marks] if word_marks else _possible_marks(name, values)
        confirmed = []
        suggested = []
        for marks in candidates:
            marked_ms, unmarked_ms = _split_times(timed, marks)
            # Require enough unmarked rows, so that a few slow elections cannot make all the other
            # rows look like failures.
            needed = len(marked_ms) / 4 if is_outcome else len(marked_ms)
            has_enough = len(unmarked_ms) > needed
            if has_enough and _stand_out(marked_ms, unmarked_ms, _SHORTER_FACTOR, _LONGER_FACTOR):
                confirmed.append((len(marked_ms), min(marks)))
            elif unmarked_ms and (is_outcome or remarks):
                suggested.append((len(marked_ms), min(marks)))
        if confirmed:
            count, value = min(confirmed)
            where = f"{counted(count, 'row')}, whose times are far from all others"
            self._report_suspect(name, value, where, is_error=True)
        elif suggested and not has_failures:
            count, value = min(suggested)
            self._report_suspect(name, value, counted(count, "row"))

    def _report_suspect(self, name: str, value: str, where: str, is_error: bool = False) -> None:
        problem = f"{show(value, 30) if value else 'an empty cell'} in column {name}"
        criterion = quoted(f"{name}={value}")
        remedy = f"if so, add --failed-if {criterion}; {_ORDINARY_REMEDY}"
        if self.is_latency:
            remedy = "if so, delete these rows"
            is_error = False
        self.table.report_ambiguity(f"{problem} may mark a failure in {where}; {remedy}", is_error)


def column_named(heading: str, names: Sequence[str]) -> int | None:
    """Return the index of the column with a heading, or with a number that counts from 1."""
    lower_names = [name.lower() for name in names]
    if heading.lower() in lower_names:
        return lower_names.index(heading.lower())
    numbers = [str(i + 1) for i in range(len(names))]
    return numbers.index(heading) if heading in numbers else None


def as_option(names: Sequence[str], *columns: int) -> str:
    """Return the columns as one word for a shell. An unusable heading becomes a number."""
    words = []
    for i in columns:
        is_usable = column_named(names[i], names) == i and not re.search(r",|\s\s", names[i])
        words.append(names[i] if is_usable else str(i + 1))
    return quoted(",".join(words))


def _topic(heading: str) -> str:
    """Return a heading's words without affixes: "failed" for "isFailed" or "failed_reason"."""
    return _AFFIXES.sub("", " ".join(split_words(heading)))


class _Values:
    """The distinct values of a column, classified by what they say."""

    def __init__(self, values: set[str]) -> None:
        self.filled = {cell for cell in values if cell.lower() not in _NO_VALUE}
        self.blank = values - self.filled
        self.is_flag = all(parse_bool(cell) is not None for cell in self.filled)
        self.false = {cell for cell in self.filled if parse_bool(cell) is False}  # "no" or "0"
        self.successes = {cell for cell in self.filled if _SUCCESS.fullmatch(cell)}  # "ok"


def _documented_marks(heading: str, values: set[str]) -> set[str]:
    topic = _topic(heading)
    column = _Values(values)
    if _EXIT_CODE.fullmatch(topic):
        codes = column.filled - column.false - column.successes
        if topic.startswith("err"):
            codes.discard("200")  # An error code may be an HTTP status.
        return codes
    if column.is_flag and _SUCCESS.fullmatch(topic):
        return column.false
    if column.is_flag and _flags_failures(topic, column):
        return column.filled - column.false
    if _holds_error_messages(topic, column):
        messages = column.filled - column.false - column.successes
        return {message for message in messages if not _QUANTITY.fullmatch(message)}
    return _status_marks(topic, column)


def _status_marks(topic: str, column: _Values) -> set[str]:
    """Return the marks of failure in a column of leaders or statuses."""
    # Here, 0 may be the id of a server or the code of a success.
    denials = set(filter(str.isalpha, column.false)) if column.is_flag else set()
    if _LEADER.fullmatch(topic) and column.filled:
        values = column.filled | column.blank
        return denials | {cell for cell in values if cell.lower() in _NO_LEADER}
    if _STATUS.fullmatch(topic) or _SUCCESS.fullmatch(topic):
        return denials | _failed_statuses(column.filled)
    if " " in topic:
        return set()  # A longer heading, such as first_write, names the outcome of something else.
    # Any other column is a status if it holds nothing but words for success and for failure.
    others = column.filled - column.successes
    if column.successes and all(map(_is_failure, others)):
        return others
    return set()


def _flags_failures(topic: str, column: _Values) -> bool:
    """Return whether "true" or 1 in a column of flags means that the election failed."""
    if FAILURE.fullmatch(topic):
        return True
    # A count of 1 in every row is the number of faults that were injected.
    return topic in ("failures", "fails") and bool(column.false or column.blank)


def _holds_error_messages(topic: str, column: _Values) -> bool:
    if _ERROR.fullmatch(topic):
        return True
    if not FAILURE.fullmatch(topic):
        return False
    # A column "failure" that is never empty may instead name the fault that was injected.
    return bool(column.blank) or all(map(_is_failure, column.filled))


def _failed_statuses(values: set[str]) -> set[str]:
    is_http = all(re.fullmatch(r"20\d|[45]\d\d", cell) for cell in filter(is_number, values))
    failed = {cell for cell in values if _is_failure(cell)}
    if is_http:
        failed |= {cell for cell in values if cell.isdecimal() and cell[0] != "2"}
    return failed


def _is_failure(cell: str) -> bool:
    """Return whether a cell is a word for failure, possibly with a reason: failed_to_elect."""
    word = re.split(r"[:(]|(?<=failed)[ _](?!over)", cell.lower())[0].strip()
    return bool(
        FAILURE.fullmatch(word.removesuffix("s"))
        or FAILURE.fullmatch(word)
        or NEVER.fullmatch(cell)
    )


def _likely_marks(heading: str, values: set[str]) -> set[str]:
    """Return the marks of a column that resembles a documented one, such as leader_error."""
    for word in split_words(heading):
        if _SUCCESS.fullmatch(word):
            return _documented_marks("success", values)
        if FAILURE.fullmatch(word.removesuffix("s")):
            return _documented_marks("failure", values)
    has_successes = any(map(_SUCCESS.fullmatch, values))
    return _failed_statuses(values) if has_successes else set()


def _possible_marks(heading: str, values: set[str]) -> list[set[str]]:
    """Return each value of a flag or of a status, or else the values that mean "no leader"."""
    is_flag = all(parse_bool(cell) is not None or not cell for cell in values)
    if set(split_words(heading)) & {"split", "round", "rounds", "retries"}:
        return []  # These columns explain why some elections take a multiple of the timeout.
    if is_flag or (_STATUS.fullmatch(_topic(heading)) and len(values) <= _STATUS_VALUES_MAX):
        return [{cell} for cell in values if not _SUCCESS.fullmatch(cell)]
    return [{cell} for cell in values if cell.lower() in _NO_VALUE or cell.lower() in _NO_LEADER]


def _split_times(
    timed: Sequence[tuple[str, float]], marks: set[str]
) -> tuple[list[float], list[float]]:
    marked_ms = [ms for cell, ms in timed if cell in marks]
    unmarked_ms = [ms for cell, ms in timed if cell not in marks]
    return marked_ms, unmarked_ms


def _stand_out(
    marked_ms: Sequence[float], unmarked_ms: Sequence[float], shorter: float, longer: float
) -> bool:
    """Return whether each marked time looks like an aborted run: very short, or at a time limit.

    `shorter` and `longer` are the factors by which it must differ from all unmarked times.
    """
    short_ms = min(unmarked_ms) / shorter
    long_ms = [ms for ms in marked_ms if ms >= short_ms]
    if not long_ms:
        return True
    limit_ms = min(long_ms)
    if len(long_ms) <= 2:
        # One or two times show a limit only if they are just above a round number.
        limit_ms = limit_ms // _ROUND_LIMIT_MS * _ROUND_LIMIT_MS
    are_at_limit = max(long_ms) < _LIMIT_SPREAD * limit_ms
    return are_at_limit and min(long_ms) > longer * max(unmarked_ms)


def _canonical_value(cell: str) -> object:
    """Return a value that is equal for different spellings, such as 1, 1.0 and True."""
    is_bare_number = is_number(cell) and cell[-1].isdigit()
    if is_bare_number and (parsed := numbers_in([cell])[0]):
        value, _decimal_places = parsed
        return value
    if cell.lower() == "null":  # The null of JSON is read as an empty cell.
        return ""
    flag = parse_bool(cell)
    return cell.lower() if flag is None else flag
