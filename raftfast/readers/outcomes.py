"""Decides which rows of a table are failed elections, by docs/reference/measured-times.md."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from .._util.command_lines import quoted
from .._util.error_messages import Origin, listed, show
from .._util.wording import counted
from .cells import EMPTY, FAILURE, NEVER, is_number, numbers_in, truth_of, words_of
from .tables import Row, TextTable

NONE = "none"
"""The value of --failed-if that makes every row with a time a successful election."""
_OTHERWISE = "if these rows are ordinary elections, add --failed-if none"
_RULE = re.compile(r"([^=<>!]+?)\s*(!=|==?)\s*(.*)")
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
_NOBODY = {"none", "null", "nil", "<nil>", "-1", "nobody", "no leader"}
_NOTHING = {*EMPTY, "<nil>", "no error", "[]", "{}"} - {"x"}
_KILLED = {"137", "143", "-9", "-15"}
"""The exit codes after SIGKILL and SIGTERM, with which a harness may end every old leader."""
# The factors by which times must differ from all other times to confirm a doubt.
_SHORTER = 5
_LONGER = 2
_LIMIT_SPREAD = 1.02
"""Runs that end at a harness's time limit differ by less than this factor."""
_AT_ONCE_MS = 50
"""Runs that fail at once, as on a refused connection, are shorter than this."""


def checked_rules(rules: str | Sequence[str] | None) -> tuple[str, ...]:
    """Return the values of --failed-if. Raises InputError if one is invalid."""
    if isinstance(rules, str):
        rules = [rules]
    texts = [str(rule).strip() for rule in rules or ()]
    for text in texts:
        if text.lower() != NONE and not _RULE.fullmatch(text):
            raise Origin("--failed-if").wrong(text, "must be COLUMN=VALUE, COLUMN!=VALUE or none")
    return tuple(NONE if text.lower() == NONE else text for text in texts)


@dataclass
class Outcomes:
    """The rows of a table. `times_ms` holds the numbers in `column`, by the index of their row."""

    table: TextTable
    names: Sequence[str]
    rows: Sequence[Row]
    column: int
    times_ms: Mapping[int, float]
    is_latency: bool = False

    def failed(self, rules: Sequence[str] = ()) -> set[int]:
        """Return the indices of the failed rows, by `rules` or else by the documented rules."""
        matches = filter(None, map(_RULE.fullmatch, rules))
        named = [rows for rows in map(self._by_rule, matches) if rows is not None]
        failed: set[int] = set().union(*named)
        is_named = bool(named) or NONE in rules
        for name, cells in self._columns():
            marks = _documented_marks(name, set(cells))
            if not marks or self._is_setting(name, cells, marks):
                continue
            if not is_named:
                failed |= self._marked(f"column {name}", cells, marks)
            elif others := {cells[i] for i in self.times_ms.keys() - failed} & marks:
                self.table.notes.append(f"--failed-if overrules {name}={listed([min(others)])}")
        for name, cells in () if is_named else self._columns():
            failed |= self._suspected(name, cells, failed)
        return failed

    def _columns(self) -> Iterator[tuple[str, list[str]]]:
        for i, name in enumerate(self.names):
            if i != self.column:
                yield name, [row.cell(i) for row in self.rows]

    def _marked(self, source: str, cells: Sequence[str], marks: set[str]) -> set[int]:
        rows = {i for i, cell in enumerate(cells) if cell in marks}
        self.table.notes.append(f"{source} marks {len(rows):,} as failed")
        return rows

    def _by_rule(self, rule: re.Match[str]) -> set[int] | None:
        heading, operator, value = rule.groups()
        if (column := column_named(heading, self.names)) is None:
            # JSON records may have a field only if they failed, and a plain list has no fields.
            is_needed = len(self.names) > 1 and self.table.file.counts != "item"
            problem = f"has no column {heading} for the rule {rule[0]}"
            remedy = f"give --failed-if none, or a rule for one of {listed(self.names)}"
            self.table.doubt(f"{problem}; {remedy}", is_confirmed=is_needed)
            return None
        cells = [row.cell(column) for row in self.rows]
        distinct = set(cells)
        equal = {cell for cell in distinct if _value(cell) == _value(value)}
        marks = distinct - equal if operator == "!=" else equal
        return self._marked(f"the rule {rule[0]}", cells, marks)

    def _is_setting(self, name: str, cells: Sequence[str], marks: set[str]) -> bool:
        """Return whether a column such as timeout=1 marks every row, despite ordinary times."""
        times_ms = self.times_ms.values()
        if not times_ms or any(cells[i] not in marks for i in self.times_ms):
            return False
        is_ambiguous = bool(FAILURE.fullmatch(_topic(name))) or marks <= _KILLED
        vary = max(times_ms) > _LIMIT_SPREAD * min(times_ms)
        return is_ambiguous and vary and median(times_ms) > _AT_ONCE_MS

    def _suspected(self, name: str, cells: Sequence[str], failed: set[int]) -> set[int]:
        """Report a column that may mark failures. Return the rows whose times prove it."""
        timed = [(cells[i], ms) for i, ms in self.times_ms.items() if i not in failed]
        values = {cell for cell, _ in timed}
        topic = _topic(name)
        if marks := _documented_marks(name, values) & _documented_marks(name, set(cells)):
            self._doubt(name, min(marks), "all rows")
            return set()
        likely = _likely_marks(name, values)
        is_worded = bool(
            likely or _STATUS.fullmatch(topic) or _LEADER.fullmatch(topic.removesuffix(" changed"))
        )
        remarks = {cell for cell in values if _REMARK.fullmatch(topic) and FAILURE.search(cell)}
        worded_marks = likely or remarks
        candidates = [worded_marks] if worded_marks else _possible_marks(name, values)
        doubts = []
        for marks in candidates:
            own = [ms for cell, ms in timed if cell in marks]
            rest = [ms for cell, ms in timed if cell not in marks]
            if likely and rest and _stand_out(own, rest, 1, 1):
                problem = f"column {name} seems to mark failures, and their times confirm it"
                self.table.doubt(problem if self.is_latency else f"{problem}; {_OTHERWISE}")
                return self._marked(f"column {name}", cells, marks)
            # A few slow elections do not make all the others failures.
            is_confirmed = len(rest) > (len(own) / 4 if is_worded else len(own))
            is_confirmed = is_confirmed and _stand_out(own, rest, _SHORTER, _LONGER)
            is_suggested = rest and (is_worded or remarks) and not failed
            if is_confirmed or is_suggested:
                doubts.append((not is_confirmed, len(own), min(marks)))
        if doubts:
            is_open, count, value = min(doubts)
            evidence = "" if is_open else ", whose times are far from all others"
            self._doubt(name, value, counted(count, "row") + evidence, not is_open)
        return set()

    def _doubt(self, name: str, value: str, where: str, is_confirmed: bool = False) -> None:
        problem = f"{show(value, 30) if value else 'an empty cell'} in column {name}"
        rule = quoted(f"{name}={value}")
        remedy = f"if so, add --failed-if {rule}; {_OTHERWISE}"
        if self.is_latency:
            remedy = "if so, delete these rows"
            is_confirmed = False
        self.table.doubt(f"{problem} may mark a failure in {where}; {remedy}", is_confirmed)


def column_named(heading: str, names: Sequence[str]) -> int | None:
    """Return the index of the column with a heading, or with a number that counts from 1."""
    known = [name.lower() for name in names]
    known += [str(i + 1) for i in range(len(names))]
    return known.index(heading.lower()) % len(names) if heading.lower() in known else None


def as_option(names: Sequence[str], *columns: int) -> str:
    """Return the columns as one word for a shell. A number replaces a heading that would fail."""
    words = []
    for i in columns:
        is_usable = column_named(names[i], names) == i and not re.search(r",|\s\s", names[i])
        words.append(names[i] if is_usable else str(i + 1))
    return quoted(",".join(words))


def _topic(heading: str) -> str:
    return _AFFIXES.sub("", " ".join(words_of(heading)))


def _documented_marks(heading: str, values: set[str]) -> set[str]:
    """Return the values that mark a failure under a documented heading."""
    topic = _topic(heading)
    filled = {cell for cell in values if cell.lower() not in _NOTHING}
    false = {cell for cell in filled if truth_of(cell) is False}
    is_flag = all(truth_of(cell) is not None for cell in filled)
    if _EXIT_CODE.fullmatch(topic):
        http_ok = {"200"} if topic.startswith("err") else set()
        return {cell for cell in filled - false - http_ok if not _SUCCESS.fullmatch(cell)}
    # A count of 1 in every row is the number of faults that were injected.
    is_count = topic in ("failures", "fails") and filled - false != values
    if is_flag and (is_count or FAILURE.fullmatch(topic) or _SUCCESS.fullmatch(topic)):
        return false if _SUCCESS.fullmatch(topic) else filled - false
    # A column "failure" that is never empty names the fault that was injected.
    names_failures = FAILURE.fullmatch(topic) and (
        filled != values or all(map(_is_failure, filled))
    )
    if _ERROR.fullmatch(topic) or names_failures:
        messages = (cell for cell in filled - false if not _QUANTITY.fullmatch(cell))
        return {message for message in messages if not _SUCCESS.fullmatch(message)}
    # Under the remaining headings, 0 may be the id of a server or the code of a success.
    denials = {cell for cell in false if cell.isalpha()} if is_flag else set()
    if _LEADER.fullmatch(topic) and filled:
        return denials | {cell for cell in values if cell.lower() in _NOBODY}
    if _STATUS.fullmatch(topic) or _SUCCESS.fullmatch(topic):
        return denials | _failed_statuses(filled)
    # A longer heading, such as first_write, names the outcome of something else.
    others = {cell for cell in filled if not _SUCCESS.fullmatch(cell)}
    is_status = " " not in topic and others != filled and all(map(_is_failure, others))
    return others if is_status else set()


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
    for word in words_of(heading):
        if _SUCCESS.fullmatch(word):
            return _documented_marks("success", values)
        if FAILURE.fullmatch(word.removesuffix("s")):
            return _documented_marks("failure", values)
    has_successes = any(map(_SUCCESS.fullmatch, values))
    return _failed_statuses(values) if has_successes else set()


def _possible_marks(heading: str, values: set[str]) -> list[set[str]]:
    """Return each value of a flag or of a status, and otherwise the values that mean nobody."""
    is_flag = all(truth_of(cell) is not None or not cell for cell in values)
    if set(words_of(heading)) & {"split", "round", "rounds", "retries"}:
        return []  # These columns explain why some elections take a multiple of the timeout.
    if is_flag or (_STATUS.fullmatch(_topic(heading)) and len(values) < 10):
        return [{cell} for cell in values if not _SUCCESS.fullmatch(cell)]
    return [{cell} for cell in values if cell.lower() in _NOTHING or cell.lower() in _NOBODY]


def _stand_out(own: Sequence[float], rest: Sequence[float], shorter: float, longer: float) -> bool:
    """Return whether times are what a harness writes if it gives up: very short, or its limit."""
    short_ms = min(rest) / shorter
    if not (late := [ms for ms in own if ms >= short_ms]):
        return True
    # One or two times show a limit only if they are near a multiple of 5 s.
    limit_ms = min(late) if len(late) > 2 else min(late) // 5000 * 5000
    return min(late) > longer * max(rest) and max(late) < _LIMIT_SPREAD * limit_ms


def _value(cell: str) -> object:
    """Return a value that is equal for different spellings, such as 1, 1.0 and True."""
    if is_number(cell) and cell[-1].isdigit() and (number := numbers_in([cell])[0]):
        return number[0]
    if cell.lower() == "null":  # The null of JSON is read as an empty cell.
        return ""
    return cell.lower() if truth_of(cell) is None else truth_of(cell)
