"""Parses text tables in the formats that spreadsheets, terminals, programs and people produce.

`NEVER` matches a cell for an election without a leader, such as "timeout". Such a cell is data,
although it is not a number.
"""

import csv
import re
import warnings
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import takewhile

from raftfast._util.arguments import add_argument_hint
from raftfast.errors import Notice
from raftfast.readers.text_files import TextFile
from .cells import NEVER, is_number, is_unit

_SEPARATORS = "|;\t,"
_SEPARATOR_LINE = re.compile(r'"?sep=(.)"?[,;\t]*', re.IGNORECASE)  # Excel's "sep=;" line.
_COMMENT = re.compile(r"^\s*#(?!(?:DIV/0|N/A|REF|VALUE|NAME|NUM|NULL)\b).*$|\s#(?:\s.*|[^,;\t|]*)$")
"""Matches a line that begins with #, unless it begins with a spreadsheet's error such as #N/A. It
also matches a # after white space, if more white space follows or no separator does."""
_QUOTED = re.compile(r'(?<![^\s,;|])"(?>(?:[^"]|"")*)"')
_STATES_UNIT = re.compile(
    r"^\W*(?:all |in |units?\b)|\b(?:times?|values|numbers|figures|latenc\w+|rtts?|trips?)"
    r"(?: are| is)?(?: \w+e[dn]| shown)? (?:in |[(\[])",
    re.IGNORECASE,
)
"""Matches a remark that may state the unit of the values, such as "times are in ms"."""
_NUMBER_HEADING = re.compile(r"#\s*[,;\t|]\s*\w")
"""Matches a header row whose first column is called "#", which must not be read as a comment."""
_MARKDOWN_RULE = re.compile(r"[\s|:+-]+")
_EMPHASIS = re.compile(r"(\*\*|__|`)(.*)\1")
_SETTING = re.compile(r"[^\W\d][^\d:=,;|\t]{0,60}[:=] *\d[^ ,;|\t]*(?: \w+)?[\s,;]*")
"""Matches a line such as "timeout: 1000". Above the times, it is not a failed election."""
_SETTINGS_MAX = 20
_CELL_LINES_MAX = 20
_WIDE = {0xFF00 + code: 0x20 + code for code in range(1, 0x5F)} | {0x200B: None}
"""A translation table that converts full-width characters to ASCII and removes zero-width
spaces."""
_BOX = dict.fromkeys(range(0x2500, 0x256D), "-") | dict.fromkeys(map(ord, "│┃║"), "|")
"""A translation table for the box-drawing characters that terminals put around cells."""
_LIST = re.compile(r"\[([^\[\]{}]*)\]")
COUNTER = re.compile(
    r"#|no\.?|nr\.?|n|i|id|idx|index|run|trial|test|iter(?:ation)?|attempt|round|step|seed|terms?"
    r"|nodes?|servers?|leader|port|pid|epoch|timestamp|count|size"
    r"|.*[ _](?:id|term|count|node|seed|index|size)",
    re.IGNORECASE,
)
"""Matches the headings of numeric columns that contain counters or ids rather than times."""

_Lines = list[tuple[int, list[str]]]
"""A list of (line index, cells) pairs."""


@dataclass(slots=True)
class Row:
    """The cells of a line, without quotes, emphasis or surrounding spaces."""

    line: int
    cells: list[str]

    @property
    def filled(self) -> int:
        return sum(map(bool, self.cells))

    @property
    def text(self) -> str:
        """The non-empty cells, joined by spaces."""
        return " ".join(filter(None, self.cells))

    @property
    def is_text(self) -> bool:
        """Whether the row contains no numbers."""
        return not any(map(is_number, self.cells))

    def cell(self, column: int) -> str:
        """Return the cell in a column, or an empty string if the row is too short."""
        return self.cells[column] if column < len(self.cells) else ""


@dataclass
class TextTable:
    """The rows of a table and the text that surrounds them.

    Attributes:
        name: The table's sheet, its path in a JSON document, or its title or number in Markdown.
        titles: The lines of text above the table.
        sections: The titles of the tables that this table joins, and any Markdown text, by line.
        comments: The comments above the table.
        notes: Remarks that tell the user how the file was read.
        left_out: The labels of the unused parts by their kind, such as "row", also for the user.
        fields: The other fields of a JSON document, each as "key: value", and other summaries.
        strays: Rows of text among the samples, and failed runs from other Markdown tables.
        ambiguities: The warnings to issue if the table is used.
        is_hidden: Whether the table is a hidden sheet.
        is_setup: Whether the table only lists the settings or the servers of a Markdown report.
        document: The whole JSON document, if this is its first table.
        unselected: The rows outside the chosen group. They still show how numbers are written.
        outer: The fields of the records around each row, if the table joins several JSON lists.
        parts: If the table joins Markdown tables, a function for each title that reads its rows.
    """

    file: TextFile
    rows: list[Row]
    name: str = ""
    titles: list[str] = field(default_factory=list)
    comments: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    left_out: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    fields: list[str] = field(default_factory=list)
    strays: list[str] = field(default_factory=list)
    ambiguities: list[str] = field(default_factory=list)
    is_hidden: bool = False
    is_setup: bool = False
    document: object = None
    outer: list[dict[str, str]] = field(default_factory=list)
    unselected: list[Row] = field(default_factory=list)
    sections: dict[int, str] = field(default_factory=dict)
    parts: dict[str, Callable[[], TextTable]] = field(default_factory=dict)

    @property
    def width(self) -> int:
        [(width, _)] = Counter(len(row.cells) for row in self.rows).most_common(1)
        return width

    @property
    def captions(self) -> list[str]:
        """The text above the table, and any line below it that states the unit of the values."""
        below = (
            text for kind in ("note", "row", "comment") for text in self.left_out.get(kind, ())
        )
        return [*self.titles, *self.comments, *filter(_STATES_UNIT.search, below)]

    def report_ambiguity(self, problem: str, is_error: bool = False) -> None:
        """Raise InputError if `is_error`, and otherwise keep the problem for `warn`."""
        if is_error:
            raise self.file.fail(problem)
        self.ambiguities.append(problem)

    def warn(self) -> None:
        for problem in self.ambiguities:
            warnings.warn(f"warning: {self.file.name}: {add_argument_hint(problem)}", Notice, 2)

    def take_titles(self, count: int) -> None:
        texts = [row.text for row in self.rows[:count]]
        self.sections |= {row.line: row.text for row in self.rows[:count]}
        self.titles += texts
        self.left_out["title"] += texts
        del self.rows[:count]

    def trim(self) -> TextTable:
        """Remove empty rows and columns, plus the titles and footnotes of a multi-column table."""
        rows = self.rows = [row for row in self.rows if row.filled]
        if not rows:
            raise self.file.fail("is empty")
        self._leave_out_empty_columns()
        if self.width > 1:
            self.take_titles(_count_titles(rows))
            self._join_units()
            self._leave_out_notes()
            self._leave_out_empty_columns()
        return self

    def _join_units(self) -> None:
        """Merge a row of units into the header row above it."""
        rows = self.rows
        heading = rows[0]
        if len(rows) > 2 and heading.is_text and _lacks_units(rows[1].cells):
            self.left_out["row"].append(rows.pop(1).text)
        if len(rows) > 2 and heading.is_text and _holds_units(rows[1].cells):
            for i, cell in enumerate(rows.pop(1).cells[: len(heading.cells)]):
                if is_unit(cell):
                    heading.cells[i] += f" ({cell.strip('()[]')})"

    def _leave_out_notes(self) -> None:
        rows = self.rows
        headings = set(rows[0].cells)
        while len(rows) > 2 and rows[-1].filled < 2 and rows[-1].is_text:
            text = rows[-1].text
            if text in headings or NEVER.fullmatch(text) or text.startswith("#"):
                break  # This ends a triangular matrix, or is a failed election or a cell like #N/A.
            labels_above = [row.cells[0] for row in rows[-4:-1]]
            if rows[-1].cells[0] and any(
                _differ_only_in_numbers(text, label) for label in labels_above
            ):
                break  # This is a data row whose value is missing.
            self.left_out["note"].insert(0, rows.pop().text)

    def _leave_out_empty_columns(self) -> None:
        used = sorted({i for row in self.rows for i, cell in enumerate(row.cells) if cell})
        if len(used) < max(len(row.cells) for row in self.rows):
            for row in self.rows:
                used_in_row = used[: bisect_left(used, len(row.cells))]
                row.cells = [row.cells[i] for i in used_in_row]


def _differ_only_in_numbers(label: str, other: str) -> bool:
    return re.sub(r"\d+", "0", label) == re.sub(r"\d+", "0", other)


def _lacks_units(cells: Sequence[str]) -> bool:
    """Return whether a row has dashes in place of units. A failed run would show its number."""
    return len(cells) > 1 and all(not cell.strip("-\u2013\u2014[]()") for cell in cells)


def _holds_units(cells: Sequence[str]) -> bool:
    if not any(map(is_unit, cells[1:])) or is_unit(cells[0]):
        return False
    return all(is_unit(cell) or not any(map(str.isalnum, cell)) for cell in cells)


def _count_titles(rows: Sequence[Row]) -> int:
    at = 0
    while at + 2 < len(rows) and rows[at].is_text and rows[at + 1].is_text:
        filled = rows[at].filled
        if filled > 1 and filled >= rows[at + 1].filled:
            break
        at += 1
    # A single cell of text is a title even directly above the numbers.
    while at + 1 < len(rows) and rows[at].filled < 2 and rows[at].is_text:
        if not rows[at].cells[0] and not rows[at + 1].is_text:
            break  # This is a header row whose index column has no heading.
        at += 1
    return at


def counts_up(cells: Sequence[str]) -> bool:
    if len(cells) < 2 or not (cells[0].isdecimal() and len(cells[0]) < 10):
        return False
    return all(cell == str(i) for i, cell in enumerate(cells, int(cells[0])))


def split_table(file: TextFile, *, spaces: bool) -> TextTable:
    """Parse the table in a text file, and report comments, titles and footnotes as left out.

    Cells may be separated by semicolons, tabs, commas, bars or white space, or form a bracketed
    list. With `spaces`, "1 240" is never one number.
    """
    if re.match(r"\s*<[!a-zA-Z?]", file.lines[0]):
        raise file.fail("is a web page; copy the table from a browser, or save it as CSV")
    table = TextTable(file, [])
    line_numbers: list[int] = []
    texts: list[str] = []
    separators = _SEPARATORS
    is_markdown = any(map(is_markdown_line, file.lines))
    for number, line in enumerate(_normalised_lines(file), 1):
        if not texts and (match := _SEPARATOR_LINE.fullmatch(line.strip())):
            if match[1] not in '"\r\n':
                separators = match[1]
            continue
        text = line
        if "#" in line and (start := _start_of_comment(line)) is not None:
            text = line[:start]
            comment = line[start:].strip("# \t,;")
            table.left_out["comment"].append(comment)
            if not texts:
                table.comments.append(comment)
            if start == 0 and is_markdown:
                table.sections[number] = comment
        if text.strip() and not is_markdown_line(text):
            line_numbers.append(number)
            texts.append(text)
    if not texts:
        raise file.fail("has comments but no numbers")

    settings = list(takewhile(_SETTING.fullmatch, texts[:_SETTINGS_MAX]))
    # If such lines go on, or nothing follows them, they are the table itself.
    if len(settings) < len(texts) and not _SETTING.fullmatch(texts[len(settings)]):
        table.titles += (text.strip(" ,;\t") for text in settings)
        table.left_out["title"] += table.titles
        del line_numbers[: len(settings)]
        del texts[: len(settings)]

    all_text = "".join(texts)
    possible_separators = _SEPARATORS + (" " if spaces else "")
    file.check_cells(max(map(all_text.count, possible_separators)))
    lines = _split(file, texts, separators, spaces)
    table.rows = [Row(line_numbers[i], list(map(clean_cell, cells))) for i, cells in lines]
    _keep_missing_values(table.rows)
    return table.trim()


def _start_of_comment(line: str) -> int | None:
    """Return where the comment in a line starts. A # within quotes is data (RFC 4180)."""
    match = _COMMENT.search(_QUOTED.sub(lambda quoted: quoted[0].replace("#", "_"), line))
    return match.start() if match and not _NUMBER_HEADING.match(line) else None


def _keep_missing_values(rows: Sequence[Row]) -> None:
    """Fill the empty cells of a single column with "-", so that `trim` does not drop them.

    pandas writes such a cell as a pair of double quotes.
    """
    if any(len(row.cells) != 1 for row in rows):
        return
    numeric = [i for i, row in enumerate(rows) if not row.is_text]
    if not numeric:
        return
    first_number, last_number = numeric[0], numeric[-1]
    # The values begin below the heading. If notes follow them, they end with the last number.
    start = max((i + 1 for i in range(first_number) if rows[i].filled), default=0)
    has_notes = any(row.filled and not NEVER.match(row.text) for row in rows[last_number + 1 :])
    end = last_number if has_notes else len(rows)
    for row in rows[start:end]:
        row.cells[0] = row.cells[0] or "-"


def _normalised_lines(file: TextFile) -> Sequence[str]:
    """Return the lines with box-drawing characters replaced, or one line per item of a list."""
    text = "\n".join(file.lines)
    has_only_lists = text.lstrip().startswith("[") and not re.search(
        r"[^\s,\[\]]", _LIST.sub("", text)
    )
    if has_only_lists:
        # Several lists are the rows of a matrix, whereas a single list is a column.
        rows = [" ".join(row.split()).strip(" ,") for row in _LIST.findall(text)] or [""]
        lines = rows if len(rows) > 1 else re.split("[, ]+", rows[0])
        # The limit on the length of a line applies to these new lines instead of the file's.
        TextFile(file.name, file.origin, tuple(lines)).check_lines()
        return lines
    file.check_lines()
    has_boxes = any(bar in text for bar in "│┃║")
    return text.translate(_BOX).split("\n") if has_boxes else file.lines


def is_markdown_line(line: str) -> bool:
    """Return whether a line is a Markdown code fence or the rule below a header row."""
    return line.startswith("```") or ("--" in line and _MARKDOWN_RULE.fullmatch(line) is not None)


def _split(file: TextFile, texts: list[str], separators: str, spaces: bool) -> _Lines:
    """Split lines into cells, using the separator that gives the most lines of equal width."""
    best_fraction = 0.0
    best_separator = ""
    best_lines: _Lines = []
    unquoted = "\n".join(texts)
    if '"' in unquoted:  # This only saves time.
        unquoted = _QUOTED.sub("", unquoted)
    for separator in separators:
        if separator in unquoted:
            lines = _split_at(texts, separator)
            if (fraction := _regular_fraction(lines, separator)) > best_fraction:
                best_fraction = fraction
                best_separator = separator
                best_lines = lines

    may_have_words = re.search(r'[ \t"]', "".join(texts))
    if may_have_words and (
        not best_separator or (best_separator == "," and _has_decimal_commas(texts))
    ):
        file.check_cells(sum(len(text.split()) - 1 for text in texts))
        lines = [(i, _words(text)) for i, text in enumerate(texts)]
        fraction = _regular_fraction(lines, " ")
        if fraction and fraction >= best_fraction and (spaces or _are_columns(texts, lines)):
            return lines
    if best_separator:
        return best_lines
    # Strip trailing separators, which a spreadsheet adds even to a single column.
    return [(i, [text.rstrip(",;\t")]) for i, text in enumerate(texts)]


def _words(text: str) -> list[str]:
    """Split a line at spaces and tabs, keeping each unit attached to the preceding word."""
    words: list[str] = []
    for word in re.findall(r'"[^"]*"|[^ \t]+', text):
        # "min" stays a separate word, because it may mean a minimum.
        if words and is_unit(word) and word != "min" and (is_number(words[-1]) or word[0] in "(["):
            words[-1] += f" {word}"
        else:
            words.append(word)
    return words


def _are_columns(texts: Sequence[str], lines: _Lines) -> bool:
    """Return whether spaces separate columns, rather than thousands as in "1 240"."""
    numeric = [words for _, words in lines if any(map(is_number, words))]
    spaced = [words for words in numeric if len(words) > 1]
    if 2 * len(spaced) <= len(numeric) or len(texts) < 2:
        return False
    if not all(is_number(clean_cell(" ".join(words))) for words in spaced):
        return True

    # Each row could be one number, so look for other signs.
    if len(spaced) > 2 and counts_up([words[0] for words in spaced]):
        return True
    if len(spaced) < len(numeric):
        return False  # A number below 1000 has no space.
    text_lines = lines[: len(lines) - len(numeric)]
    if not text_lines:
        return True
    _, heading = text_lines[-1]
    is_name_and_unit = is_unit(heading[-1]) and not COUNTER.fullmatch(heading[0])  # "failover ms"
    return len(heading) == len(spaced[0]) and not is_name_and_unit


def _split_at(texts: list[str], separator: str) -> _Lines:
    """Split lines into cells at a separator. A quoted cell can span several lines."""
    reader = csv.reader(texts, delimiter=separator, skipinitialspace=True)
    cells = []
    start = 0
    try:
        for row in reader:
            end = reader.line_num
            is_open = end - start > 1 and "".join(texts[start:end]).count('"') % 2
            if is_open or end - start > _CELL_LINES_MAX:
                raise csv.Error  # A quote is not closed.
            cells.append((start, row))
            start = end
    except csv.Error:
        cells = [(i, text.split(separator)) for i, text in enumerate(texts)]
    barred = [row for _, row in cells if len(row) > 1]
    outer_cells = (row[0].strip() or row[-1].strip() for row in barred)
    if separator == "|" and not any(outer_cells):
        return [(i, row[1:-1] or row) for i, row in cells]  # Markdown has bars at both ends.
    return cells


def _regular_fraction(lines: _Lines, separator: str) -> float:
    """Return the fraction of lines with the most common width, or 0 if there is no table."""
    cells = [row for _, row in lines]
    titles = 0
    for row in cells:
        if len(row) != 1 or is_number(row[0]):
            break
        titles += 1
    body = cells[titles:] or cells
    [(width, count)] = Counter(map(len, body)).most_common(1)
    if separator == "|" and width == 1:  # A single column in Markdown.
        return count / len(cells)
    if separator == "," and len(cells[0]) == 1 and _is_one_column(body):
        return 0.0
    return 0.0 if width < 2 or 2 * count < len(body) else count / len(cells)


def _is_one_column(rows: Sequence[list[str]]) -> bool:
    """Return whether all commas in the rows are part of numbers, as in 120,5."""
    is_counted = len(rows) > 2 and counts_up([row[0] for row in rows])
    if is_counted:
        return False
    return all(len(row) == 1 or is_number(",".join(row)) for row in rows)


def _has_decimal_commas(texts: list[str]) -> bool:
    """Return whether all commas are between digits, as in "0 67,5 155,25"."""
    return not any(re.search(r"(?<!\d),|,(?!\d)", text) for text in texts)


def clean_cell(cell: str) -> str:
    """Return a cell without quotes, emphasis or unusual spaces."""
    if cell.isascii() and cell.replace(".", "").isalnum():
        return cell
    if not cell.isascii():
        cell = cell.translate(_WIDE)
    cell = " ".join(cell.split())
    if cell[:1] in ('"', "'") and cell[-1:] == cell[:1]:
        cell = cell[1:-1].strip()
    match = _EMPHASIS.fullmatch(cell)
    return match[2].strip() if match else cell
