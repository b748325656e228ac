"""Finds the tables of a Markdown file, each with the text around it.

The file is cut into sections, one for each title and for each further table below a title. Sections
with the same headings are pooled, and `split_table` parses their rows. The text around them, and
the other tables, are kept because they may name the unit or report failed elections.
A *setup* table lists the *settings* or the servers of an experiment, instead of its times.

A *rule* is a line such as |---|. `is_markdown_line` holds for a rule and for a ``` fence. `NEVER`
matches a cell for an election without a leader, such as "timeout".
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import compress, pairwise

from raftfast.errors import InputError
from raftfast.readers.text_files import TextFile
from .cells import (
    ELECTION_WORD,
    FAILURE,
    NEVER,
    ROUND_TRIP,
    STATISTIC,
    STATISTIC_OR_NAME,
    TIME_WORDS,
    has_unit,
    is_number,
    split_words,
    unit_words,
)
from .text_tables import TextTable, clean_cell, is_markdown_line, split_table

_TITLE = re.compile(r"(?P<signs>#{1,6}) +(?!\|)(?P<text>.*)")
_FENCE = re.compile(r"\s*(?:[-*+] |\d+[.)] )?(?P<marks>`{3,}|~{3,})(?P<language>[^`]*)")
_HTML_COMMENT = re.compile(r"^ {0,3}<!--.*?(?:-->|\Z)", re.MULTILINE | re.DOTALL)
_DELIMITER_CELL = re.compile(r":?-+:?")
_FAILED_RUNS = re.compile(r"(?:failed|timed out)(?: (?:runs|trials|elections))?|failures")
# A total can confirm a count of failures.
_FAILURE_COUNT = re.compile(f"{_FAILED_RUNS.pattern}|timeouts|no leader|runs|trials|total")
_SEPARATOR = re.compile(r"[,;|\t]")
_TRIAL_HEADINGS = ("run", "trial")
_CELL_WORDS_MAX = 3  # A line with longer cells is a sentence.
_TRIALS_MIN = 3  # A shorter table is rather a summary.
_TABLES_MAX = 100  # Each table takes a pass over the file.
# These stand in for characters that are not syntax, until `clean_cell` turns them back.
_TEXT_BAR = "\N{FULLWIDTH VERTICAL LINE}"
_TEXT_NUMBER_SIGN = "\N{FULLWIDTH NUMBER SIGN}"


@dataclass
class _Section:
    """A table and the text between its title and the next title. Lines count from 0.

    Attributes:
        headings: The cells of the header row, or nothing if the section has only text.
        rows: The lines of the table.
        text: The other lines. All tables below one title share this list.
        outer: The `text` of this section and of the sections around it, by their title's level.
    """

    title: str = ""
    headings: tuple[str, ...] = ()
    rows: list[int] = field(default_factory=list)
    text: list[int] = field(default_factory=list)
    outer: dict[int, list[int]] = field(default_factory=dict)


def has_markdown_table(file: TextFile) -> bool:
    if not any("|" in line for line in file.lines):  # This only saves time.
        return False
    lines = _plain_lines(file.lines)
    return any(_is_header_row(lines, at) for at in range(len(lines) - 1))


def _plain_lines(written: tuple[str, ...]) -> tuple[str, ...]:
    """Rewrite the syntax of GitHub's tables that other text tables lack."""
    lines = _HTML_COMMENT.sub(_without_rows, "\n".join(written)).split("\n")
    for at, line in enumerate(lines):
        if "|" not in line or line.lstrip().startswith("#"):
            continue
        *cells, last = line.replace("\\|", _TEXT_BAR).split("|")
        # If a row begins with a bar, the text after its last bar may be a comment and not a cell.
        if not line.lstrip().startswith("|"):
            last = _without_comment_signs(last)
        lines[at] = "|".join([*map(_without_comment_signs, cells), last])
        is_second_row = at > 0 and "|" in lines[at - 1] and (at == 1 or "|" not in lines[at - 2])
        if is_second_row and _is_delimiter_row(line, lines[at - 1]):
            lines[at] = "|---|"  # GitHub also accepts |-|, which `is_markdown_line` does not.
    return tuple(lines)


def _without_comment_signs(cell: str) -> str:
    """Keep a "#" from starting a comment, unless it follows a value, as in "212 # cold"."""
    if "#" not in cell:
        return cell
    value = clean_cell(cell.partition("#")[0])
    if is_number(value) or NEVER.fullmatch(value):
        return cell
    return cell.replace("#", _TEXT_NUMBER_SIGN)


def _without_rows(comment: re.Match[str]) -> str:
    """Replace the rows in a comment with rules. Its other text may still name a unit."""
    if not comment[0].endswith("-->"):
        return comment[0]
    lines = comment[0].split("\n")
    return "\n".join("---" if _is_commented_row(line) else line for line in lines)


def _is_commented_row(line: str) -> bool:
    row = line.strip().removeprefix("<!--").removesuffix("-->")
    return "|" in row and _can_continue(row, width=2)


def _is_delimiter_row(line: str, header_row: str) -> bool:
    cells = _cells(line)
    has_headings = not any(map(is_number, _cells(header_row)))
    return has_headings and all(map(_DELIMITER_CELL.fullmatch, cells))


def markdown_tables(file: TextFile, *, spaces: bool) -> list[TextTable]:
    """Return the tables of a file for which `has_markdown_table` holds.

    Several tables are named by their titles, or else numbered.
    Numbers outside the tables may form a further table.
    The text of a section belongs to all tables if the section has no times of its own.
    With `spaces`, a line such as "1 240" is two cells instead of one number.
    """
    file.check_lines()
    file.check_cells(sum(line.count("|") for line in file.lines))
    file = replace(file, lines=_plain_lines(file.lines))
    sections = _sections(file.lines)
    table_sections = [section for section in sections if section.headings]
    pools: dict[tuple[str, ...], list[_Section]] = {}
    for section in table_sections:
        pools.setdefault(section.headings, []).append(section)
    if len(pools) > _TABLES_MAX:
        raise file.fail(f"has over {_TABLES_MAX} different tables; keep the table with the times")

    measurement_counts = [_count_measurements(file, section) for section in sections]
    measured_sections = compress(sections, measurement_counts)
    all_text = _lines_in(section.text for section in sections)
    shared_text = all_text - _lines_in(section.text for section in measured_sections)

    def read(pool: list[_Section]) -> TextTable:
        table = _parse_table(file, pool, shared_text, spaces)
        _add_failures(file, table, pool, table_sections)
        return table

    tables = [replace(read(pool), parts=_readers_by_title(pool, read)) for pool in pools.values()]
    titles = [pool[0].title for pool in pools.values()]
    # A few numbers beside a longer table are only remarks.
    plain_rows = sum(_is_plain_row(file.lines[at]) for at in all_text)
    if plain_rows > max(1, sum(measurement_counts)):
        with suppress(InputError):  # The text need not be a table.
            tables.append(split_table(_keep_lines(file, all_text), spaces=spaces))
            titles.append("")
    elif all(_lists_settings(file, section) for section in table_sections):
        # Read the whole file, so that settings do not stand in for times in an unknown form.
        return [split_table(file, spaces=spaces)]
    if len(tables) == 1:
        return tables
    for number, (table, title) in enumerate(zip(tables, titles, strict=True), 1):
        table.name = title if title and titles.count(title) == 1 else f"table {number}"
    _add_settings_as_titles(tables)
    return tables


def _readers_by_title(
    pool: list[_Section], read: Callable[[list[_Section]], TextTable]
) -> dict[str, Callable[[], TextTable]]:
    """Return a function for each title with which --column can select a part of a pooled table."""
    by_title: dict[str, list[_Section]] = {}
    for section in pool:
        words = set(split_words(section.title))
        # --column prefers a heading or the number of a column to a title.
        names_column = any(words <= set(split_words(heading)) for heading in section.headings)
        if not (names_column or section.title.isdecimal()):
            by_title.setdefault(section.title, []).append(section)
    return {title: partial(read, part) for title, part in by_title.items() if len(part) < len(pool)}


def _add_failures(
    file: TextFile, table: TextTable, pool: list[_Section], sections: list[_Section]
) -> None:
    """Give the table of `pool` the lists and the counts of failed runs in the other tables."""
    own_titles = {section.title for section in pool}
    timed_runs = {row.cell(0) for row in table.rows[1:]}
    distinct_tables = {(section.title, section.headings) for section in sections}
    tables_per_title = Counter(title for title, _ in distinct_tables)
    for section in sections:
        # A summary that shares its title with a table describes only that table.
        is_about_another = section.title not in own_titles and tables_per_title[section.title] > 1
        if section.headings != pool[0].headings and not is_about_another:
            # Skip the header row and the rule. A table that continues below a title has neither.
            has_header_row = _is_header_row(file.lines, section.rows[0])
            body = section.rows[2:] if has_header_row else section.rows
            rows = [_cells(file.lines[at]) for at in body]
            # `fields` takes counts such as "failed 2", and `strays` takes rows of failed runs.
            # Both are later searched for failed elections that the times do not show.
            table.fields += _failure_counts(section.headings, rows)
            table.strays += _failed_runs(section, rows, timed_runs)


def _failure_counts(headings: tuple[str, ...], rows: list[list[str]]) -> list[str]:
    """Return each count that has a label such as "failed" to its left or above it."""
    labelled = [pair for row in rows for pair in pairwise(row)]
    if len(rows) < _TRIALS_MIN or not any(map(_is_trial, rows)):
        labelled += [pair for row in rows for pair in zip(headings, row, strict=False)]
    return [
        f"{label} {count}" for label, count in labelled if _FAILURE_COUNT.fullmatch(label.lower())
    ]


def _failed_runs(section: _Section, rows: list[list[str]], timed_runs: set[str]) -> list[str]:
    if _FAILED_RUNS.fullmatch(section.title.lower()):
        is_labelled = True
    elif section.headings[0] in (*_TRIAL_HEADINGS, "#", "run #"):
        is_labelled = section.headings[1:2] in (("error",), ("reason",))
        # A table about all runs can still list the failed ones, which are those without a time.
        if timed_runs <= {row[0] for row in rows}:
            rows = [row for row in rows if row[0] not in timed_runs]
    else:
        return []
    have_failed = all(any(map(FAILURE.search, row[1:])) for row in rows)
    has_times = any(map(_is_trial, rows))
    if have_failed or (is_labelled and not has_times):
        return [" ".join(row) for row in rows]
    return []


def _add_settings_as_titles(tables: list[TextTable]) -> None:
    """Treat settings above a single column like any other text there, which may name its unit."""
    settings = [row for table in tables if table.is_setup for row in table.rows if row.is_text]
    for table in tables:
        if table.width == 1:
            table.titles += [row.text for row in settings if row.line < table.rows[0].line]


def _is_header_row(lines: tuple[str, ...], at: int) -> bool:
    """Return whether a line begins a table. A rule within a table only separates its rows."""
    if "|" not in lines[at] or (at > 0 and "|" in lines[at - 1]):
        return False
    below = "".join(lines[at + 1 : at + 2])
    return "|" in below and is_markdown_line(below) and not is_markdown_line(lines[at])


def _sections(lines: tuple[str, ...]) -> list[_Section]:
    preamble: list[int] = []
    sections = [_Section(text=preamble, outer={0: preamble})]
    headings: tuple[str, ...] = ()  # The headings of the last table, even below another title.
    width = 0  # The number of cells in the last row.
    code = _code_lines(lines)
    for at, line in enumerate(lines):
        is_header_row = _is_header_row(lines, at)
        title = None if at in code else _TITLE.match(line)
        if title:
            level = len(title["signs"])
            sections.append(_next_section(sections[-1], clean_cell(title["text"]), level))
        elif is_header_row and sections[-1].rows:
            sections.append(replace(sections[-1], rows=[]))
        section = sections[-1]
        if is_header_row:
            headings = tuple(_cells(line.lower()))
        is_row = is_header_row or (not title and _can_continue(line, width))
        follows_row = section.rows[-1:] == [at - 1] and line.strip()
        if headings and (is_row or follows_row):
            section.headings = headings  # Rows without a header row continue the last table.
            section.rows.append(at)
            width = len(_cells(line))
        elif line.strip() and not is_markdown_line(line):
            section.text.append(at)
    return sections


def _code_lines(lines: tuple[str, ...]) -> set[int]:
    """Return the lines of the code blocks, except those of a block that holds a table."""
    code: set[int] = set()
    opening_marks = ""
    start = 0
    for at, line in enumerate(lines):
        fence = _FENCE.fullmatch(line)
        if fence is None:
            continue
        if not opening_marks:
            opening_marks = fence["marks"]
            start = at
        elif fence["marks"].startswith(opening_marks) and not fence["language"].strip():
            opening_marks = ""
            if not any(_is_header_row(lines, inside) for inside in range(start, at)):
                code.update(range(start, at))
    return code


def _next_section(previous: _Section, title: str, level: int) -> _Section:
    section = _Section(title)
    section.outer = {above: text for above, text in previous.outer.items() if above < level}
    section.outer[level] = section.text
    return section


def _cells(line: str) -> list[str]:
    return [clean_cell(cell) for cell in line.strip(" \t|").split("|")]


def _can_continue(line: str, width: int) -> bool:
    """Return whether a line is a row of the last table, even below a blank line or a comment."""
    if line.lstrip().startswith("|"):
        return True
    if not line.strip() or ("|" not in line and width > 1):
        return False
    # Ask for a value, because a sentence or a shell command may also contain a bar.
    return any(is_number(cell) or NEVER.fullmatch(cell) for cell in _cells(line))


def _is_plain_row(line: str) -> bool:
    """Return whether a line outside the tables holds values, such as "212" or "1,etcd,212"."""
    values, _, _ = line.removeprefix("- ").removeprefix("* ").partition("#")
    cells = [cell.split() for cell in _SEPARATOR.split(values)]
    words = [word for cell in cells for word in cell]
    if words and all(is_number(word) for word in words):
        return True
    if any(len(cell) > _CELL_WORDS_MAX for cell in cells):
        return False
    return any(is_number(" ".join(cell)) for cell in cells)


def _count_measurements(file: TextFile, section: _Section) -> int:
    """Return the number of rows that have a number and do not describe the setup."""
    if not section.rows or _describes_setup(file, section):
        return 0
    rows = (_cells(file.lines[at]) for at in section.rows)
    return sum(any(is_number(cell) for cell in row) for row in rows)


def _names_times(heading: str, cell: str) -> bool:
    if ROUND_TRIP.search(heading):
        return False
    if has_unit(cell) or unit_words(heading) or STATISTIC.fullmatch(heading):
        return True
    return any(word in TIME_WORDS or ELECTION_WORD.fullmatch(word) for word in split_words(heading))


def _describes_setup(file: TextFile, section: _Section) -> bool:
    """Return whether a table lists settings, or names things such as servers and has no times."""
    if section.headings[0] in _TRIAL_HEADINGS:
        return False
    if _lists_settings(file, section):
        return True
    last_row = _cells(file.lines[section.rows[-1]])
    if any(map(_names_times, section.headings, last_row)):
        return False
    rows = [_cells(file.lines[at]) for at in section.rows]
    return not any(map(_is_trial, rows))


def _is_trial(row: list[str]) -> bool:
    """Return whether a row is a single number, or is numbered and has a further number."""
    return is_number(row[0]) and (len(row) == 1 or any(map(is_number, row[1:])))


def _lists_settings(file: TextFile, section: _Section) -> bool:
    """Return whether a table gives a "value" for names, and not for trials or statistics."""
    if section.headings[1:2] != ("value",) or section.headings[0] in _TRIAL_HEADINGS:
        return False
    for at in section.rows[1:]:
        label = _cells(file.lines[at])[0]
        is_statistic = STATISTIC.fullmatch(label) or STATISTIC_OR_NAME.fullmatch(label)
        if is_statistic or re.search(r"\d", label):
            return False
    return True


def _lines_in(texts: Iterable[list[int]]) -> set[int]:
    # Many sections may share one long text. Visit it only once, recognising it by its first line.
    distinct = {text[0]: text for text in texts if text}
    return {at for text in distinct.values() for at in text}


def _keep_lines(file: TextFile, kept: set[int]) -> TextFile:
    """Empty all other lines instead of removing them, so that errors name the right line."""
    lines = tuple(line if at in kept else "" for at, line in enumerate(file.lines))
    return replace(file, lines=lines)


def _parse_table(
    file: TextFile, sections: list[_Section], shared_text: set[int], spaces: bool
) -> TextTable:
    """Parse the rows of these sections, and keep their text as titles and notes."""
    rows = {at for section in sections for at in section.rows}
    text = shared_text | _lines_in(part for section in sections for part in section.outer.values())
    comments = {at for at in text if file.lines[at].startswith("#")}
    table = split_table(_keep_lines(file, rows | comments), spaces=spaces)
    table.is_setup = all(_describes_setup(file, section) for section in sections)
    first_row = min(rows)
    for at in sorted(text - comments):
        sentence = clean_cell(file.lines[at])
        table.sections[at + 1] = sentence  # A `TextTable` counts lines from 1.
        if at < first_row:
            table.titles.append(sentence)
            table.left_out["title"].append(sentence)
        else:
            table.left_out["note"].append(sentence)
    return table
