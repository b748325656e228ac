"""Reads tables and columns of numbers as spreadsheets, web pages and people write them, and the
numbers in them as times."""

from __future__ import annotations

import csv
import json
import os
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePath

from ..errors import InputError
from ..files import read_text
from ..units import MS_MAX, TIMES_MS, readings
from .messages import Origin, show

_MIB_MAX = 64
# Reading two million lines takes seconds and some 500 MB.
_LINES_MAX = 2 * 10**6
_CELLS_MAX = 4 * 10**6
_LINE_MAX = 2**16
_SEPARATORS = "|;\t,"
_COMMENT = re.compile(r"^\s*#(?!(?:DIV/0|N/A|REF|VALUE|NAME|NUM|NULL)\b).*$|\s#(?:\s.*|[^,;\t|]*)$")
_MARKDOWN_RULE = re.compile(r"[\s|:+-]*-[\s|:+-]*")
_EMPHASIS = re.compile(r"(\*\*|__|`)(.*)\1")
_CELL_LINES_MAX = 20
_WIDE = {0xFF00 + code: 0x20 + code for code in range(1, 0x5F)}
"""Digits and letters as wide as Chinese ones."""
_BOX = dict.fromkeys(range(0x2500, 0x256D), "-") | dict.fromkeys(map(ord, "│┃║"), "|")
"""What terminals draw around cells."""
_LIST = re.compile(r"\[([^\[\]{}]*)\]")


Lines = list[tuple[int, list[str]]]
"""The index of each line, and its cells."""


@dataclass(frozen=True)
class TextFile:
    """The lines of a text file; `origin` is where its name was given."""

    name: str
    origin: Origin
    lines: tuple[str, ...] = ()

    def fail(self, problem: str, line: int | None = None) -> InputError:
        """Return an error that names the file, and the line if it is given, from 1."""
        at = "" if line is None else f" line {line}"
        return self.origin.error(f"{self.name}{at}: {problem}")


def load(path: object, at: Origin, folder: PurePath) -> TextFile:
    """Return the lines of a text file. Raises InputError with the name of the file."""
    if not isinstance(path, str | Path) or not str(path).strip():
        raise at.mismatch(path, "the name of a file, a string")
    file = TextFile(str(folder / os.path.expanduser(path)), at)
    try:
        if not isinstance(folder, Path):  # A results file may be untrusted.
            raise InputError("the results file is damaged and lacks its contents")
        text = read_text(
            file.name, "a text file", most_mib=_MIB_MAX, pipes=False, any_encoding=True
        )
    except InputError as error:
        raise file.fail(error.problem) from None
    if not text.strip():
        raise file.fail("is empty")
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    if text.count("\n") > _LINES_MAX:
        raise file.fail(f"has over {_LINES_MAX:,} lines")
    lines = text.split("\n")
    for number, line in enumerate(lines, 1):
        if len(line) > _LINE_MAX:
            raise file.fail(f"has over {_LINE_MAX:,} characters", number)
    return TextFile(file.name, at, tuple(lines))


@dataclass
class Row:
    """The cells of a line, without quotes, emphasis and surrounding spaces."""

    line: int
    cells: list[str]

    @property
    def filled(self) -> int:
        """How many cells are not empty."""
        return sum(map(bool, self.cells))


@dataclass
class Table:
    """A table without empty rows and columns; `title` is the text above it."""

    file: TextFile
    rows: list[Row]
    title: str = ""

    @property
    def width(self) -> int:
        """The number of columns that most rows have."""
        return Counter(len(row.cells) for row in self.rows).most_common(1)[0][0]


def read_table(file: TextFile, *, spaces: bool) -> Table:
    """Return the table in a file, in which cells are separated by semicolons, tabs, commas,
    vertical bars, or with `spaces` by white space.

    It can be a list of numbers, or of lists, as programming languages print them. Comments (#),
    titles above it and notes below it are left out. Raises InputError if nothing is left, or if it
    has over four million cells.
    """
    if re.match(r"\s*<[!a-zA-Z]", file.lines[0]):
        raise file.fail("is a web page; copy the table from a browser, or save it as CSV")
    lines = [(i, _COMMENT.sub("", line)) for i, line in enumerate(_unboxed(file.lines), 1)]
    lines = [(i, line) for i, line in lines if line.strip() and not _is_rule(line)]
    if not lines:
        raise file.fail("has comments but no numbers")
    marks = _SEPARATORS + " " * spaces
    if any(sum(line.count(mark) for _, line in lines) > _CELLS_MAX for mark in marks):
        raise file.fail(f"has over {_CELLS_MAX:,} cells")
    rows = [row for row in _split(lines, spaces) if row.filled]
    if not rows:
        raise file.fail("is empty")
    table = Table(file, rows)
    if table.width > 1:
        _take_titles(table)
        _leave_out_notes(rows)
        _leave_out_empty_columns(rows)
    return table


def _unboxed(lines: Sequence[str]) -> Sequence[str]:
    """Return lines without what is drawn around cells, and a line for each part of a list."""
    text = "\n".join(lines)
    if any(map(text.__contains__, "│┃║")):
        return text.translate(_BOX).split("\n")
    if text.lstrip("[ \n").startswith("{"):
        return _of_records(text) or lines
    if text.lstrip().startswith("[") and not re.search(r"[^\s,\[\]]", _LIST.sub("", text)):
        rows = [" ".join(row.split()).strip(" ,") for row in _LIST.findall(text)]
        return rows if len(rows) > 1 else re.split("[, ]+", rows[0])
    return lines


def _of_records(text: str) -> list[str]:
    """Return a heading and a line for each object, in a list, by name, or one on each line."""
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        found = []
        with suppress(ValueError, RecursionError):
            lines = (line.strip(" \t,") for line in text.split("\n"))
            found = [json.loads(line) for line in lines if line and line[0] not in "#`"]
    if isinstance(found, dict) and all(isinstance(part, list) for part in found.values()):
        with suppress(ValueError):  # They have different lengths.
            found = [
                dict(zip(found, row, strict=True)) for row in zip(*found.values(), strict=True)
            ]
    if isinstance(found, dict):
        found = [{"": name, **part} for name, part in found.items() if isinstance(part, dict)]
    records = [part for part in found if isinstance(part, dict)]
    names = [*dict.fromkeys(name for part in records for name in part)]
    rows = [names, *([part.get(name, "") for name in names] for part in records)]
    return ["\t".join(" ".join(str(cell).split()) for cell in row) for row in rows if names]


def _take_titles(table: Table) -> None:
    """Move what stands above a heading to the title, also units and lines below it."""
    rows = table.rows
    while len(rows) > 2 and all(map(_is_text, rows[:2])) and rows[0].filled < rows[1].filled:
        table.title += f" {' '.join(rows.pop(0).cells)}"
    while len(rows) > 1 and rows[0].filled < 2 and _is_text(rows[0]):
        if not rows[0].cells[0] and not _is_text(rows[1]):
            break  # The heading of a column beside an index without one.
        table.title += f" {''.join(rows.pop(0).cells)}"
    if len(rows) > 2 and rows[1].cells[0] in ("", "-") and all(map(_is_unit, rows[1].cells)):
        table.title += f" {rows.pop(1).cells[-1]}"


def _leave_out_notes(rows: list[Row]) -> None:
    names = set(rows[0].cells)
    while len(rows) > 2 and rows[-1].filled < 2 and _is_text(rows[-1]):
        cells = [*filter(None, rows[-1].cells)]
        if names.intersection(cells) or any(map(NEVER.fullmatch, cells)):
            break  # The last row of half a matrix, or an election without a leader.
        rows.pop()


def _leave_out_empty_columns(rows: list[Row]) -> None:
    width = max(len(row.cells) for row in rows)
    used = [any(len(row.cells) > i and row.cells[i] for row in rows) for i in range(width)]
    if not all(used):
        for row in rows:
            row.cells = [cell for cell, is_used in zip(row.cells, used, strict=False) if is_used]


def _is_rule(line: str) -> bool:
    """Return whether a line is the one below a heading, or around a table, in Markdown."""
    return line.startswith("```") or ("--" in line and _MARKDOWN_RULE.fullmatch(line) is not None)


def _is_unit(cell: str) -> bool:
    return unit_of(cell) is not None or not any(map(str.isalnum, cell))


def _is_text(row: Row) -> bool:
    return not any(map(is_number, row.cells))


def _split(lines: list[tuple[int, str]], spaces: bool) -> list[Row]:
    """Split lines into cells by the separator that gives most of them the same number."""
    texts = [line for _, line in lines]
    best, chosen, cells = 0.0, "", [(i, [text]) for i, text in enumerate(texts)]
    for separator in _SEPARATORS:
        if any(separator in text for text in texts):
            split = _cells(texts, separator)
            if (share := _share_of_table(split)) > best:
                best, chosen, cells = share, separator, split
    if spaces and (not chosen or (chosen == "," and _has_decimal_commas(texts))):
        words = [(i, text.split()) for i, text in enumerate(texts)]
        cells = words if _share_of_table(words) >= best else cells
    return [Row(lines[i][0], [*map(_plain, row)]) for i, row in cells]


def _cells(texts: list[str], separator: str) -> Lines:
    """Return the cells of each line; quoted ones can have several lines."""
    reader = csv.reader(texts, delimiter=separator, skipinitialspace=True)
    cells = []
    start = 0
    for row in reader:
        if reader.line_num - start > _CELL_LINES_MAX:  # A quote that is not closed.
            cells = [(i, text.split(separator)) for i, text in enumerate(texts)]
            break
        cells.append((start, row))
        start = reader.line_num
    if separator == "|" and not any(row[0].strip() or row[-1].strip() for _, row in cells):
        return [(i, row[1:-1]) for i, row in cells]  # Markdown has bars at both ends.
    return cells


def _share_of_table(lines: Lines) -> float:
    """Return the share of lines that have the usual number of cells; 0 if this is no table."""
    cells = [row for _, row in lines]
    width, count = Counter(map(len, cells)).most_common(1)[0]
    is_column = len(cells[0]) == 1 and all(map(_is_decimal, cells[1:]))
    return 0.0 if width < 2 or 2 * count < len(cells) or is_column else count / len(cells)


def _is_decimal(cells: Sequence[str]) -> bool:
    """Return whether a line is a number with a decimal comma, or without one."""
    return len(cells) < 3 and all(cell.strip().isdigit() for cell in cells)


def _has_decimal_commas(texts: list[str]) -> bool:
    """Return whether all commas are between digits, as in "0 67,5 155,25"."""
    return not any(re.search(r"(?<!\d),|,(?!\d)", text) for text in texts)


def _plain(cell: str) -> str:
    if not cell.isascii():
        cell = cell.translate(_WIDE)
    cell = " ".join(cell.split())
    if cell[:1] in ('"', "'") and cell[-1:] == cell[:1]:
        cell = cell[1:-1].strip()
    found = _EMPHASIS.fullmatch(cell)
    return found[2].strip() if found else cell


_CELL = re.compile(
    r"[~≈]?\s*(?P<number>[+-]?(?:\d[\d.,']*|[.,]\d+)(?:[eE][+-]?\d+)?)\s*(?P<unit>[^\W\d_]*)\s*[*†‡]*"
)
_GROUPS = re.compile(r"(?<=\d) (?=\d{3}(?!\d))")
_GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}(?:([.,'])\d{3})(?:\1\d{3})+")
TOTAL = re.compile(
    r"(?:grand )?(?:total|sum|average|avg|mean|median|min|max|minimum|maximum|count|std\w*"
    r"|summe|mittelwert|durchschnitt|gesamt|moyenne|somme|promedio|media|suma|p\d+)\b.*",
    re.IGNORECASE,
)
"""What begins a row or a column that summarises the others."""
NEVER = re.compile(
    r"\+?inf(?:inity)?|∞|never|dnf|no (?:leader|election|quorum).*|not elected|timed? ?out.*"
    r"|failed|failure|error|[>≥].*",
    re.IGNORECASE,
)
"""What stands in place of the time of an election that elected nobody."""
_LATENCY_MAX_MS = 5000
"""No network is always slower."""
_ADDRESS = re.compile(r"\d+(?:\.\d+){3}")
_HEADING_UNIT = re.compile(r"[(\[]([^\W\d_]+)[)\]]|\bin ([^\W\d_]+)|(?:^|[\s_])([^\W\d_]+)$")
_HEADINGS = {unit: ms for unit, ms in TIMES_MS.items() if ms <= 1e3 and unit != "m"}
"""Units in headings; longer ones are rather the time of day, or a minimum."""


def unit_of(heading: str) -> float | None:
    """Return the milliseconds in the unit that a heading names, such as "RTT (µs)" or "time_s".

    It is in brackets, after "in", or at the end; "US" is a region.
    """
    words = map("".join, _HEADING_UNIT.findall(heading.strip()))
    return next((_HEADINGS[word] for word in words if word in _HEADINGS), None)


def is_number(cell: str) -> bool:
    """Return whether a cell is a number, also with a unit of time; 10.0.0.1 and 1a are names."""
    number, unit = _number_and_unit(cell)
    if not number or _ADDRESS.fullmatch(cell):
        return False
    return not unit or unit.lower() in TIMES_MS


def _number_and_unit(cell: str) -> tuple[str, str]:
    """Return both as they are written; they are empty if the cell has no number."""
    found = _CELL.fullmatch(_GROUPS.sub("", cell))
    return (found["number"], found["unit"]) if found else ("", "")


class Times:
    """Reads the cells of a table as milliseconds; all of them are written in the same way.

    unit_ms: the unit of cells without one, if a heading names it. is_latency: whether "1.180" can
        only be a little over 1.
    """

    def __init__(
        self, file: TextFile, cells: Iterable[str], *, unit_ms: float | None, is_latency: bool
    ) -> None:
        self._file = file
        self._unit_ms = unit_ms or 1.0
        self.has_units = unit_ms is not None
        """Whether a heading or a cell names the unit."""
        self._decimal = self._separator(cells, is_latency)

    def _separator(self, cells: Iterable[str], is_latency: bool) -> str:
        """Return the decimal separator. Raises InputError if it could be that of thousands."""
        doubtful: dict[str, str] = {}
        longest = 0.0
        for cell in cells:
            number, unit = _number_and_unit(cell)
            marks = {mark for mark in ".," if mark in number}
            if not marks:
                continue
            if len(marks) == 2:  # 1,234.5 or 1.234,5: the last one.
                return max(marks, key=number.rindex)
            (mark,) = marks
            if _GROUPED.fullmatch(number):  # 1.234.567
                return "." if mark == "," else ","
            if readings(number) is None:
                return mark
            doubtful.setdefault(mark, number)
            unit_ms = TIMES_MS.get(unit.lower(), self._unit_ms)
            longest = max(longest, float(number.replace(",", ".")) * unit_ms)
        if "," in doubtful or (doubtful and not is_latency and 1000 * longest < TIMES_MS["min"]):
            number = doubtful.get(",") or doubtful["."]
            low, high = readings(number) or ("", "")
            problem = f"{number} could be {low} or {high}, like all numbers of its kind here; "
            raise self._file.fail(
                f"{problem}write {low} or {high} without a separator of thousands"
            )
        return "."

    def ms(self, cell: str) -> float | None:
        """Return the time in a cell; None for anything but a number from 0 to 1e9 ms."""
        number, unit = _number_and_unit(cell)
        for mark in {".", ",", "'"} - {self._decimal}:
            number = number.replace(mark, "")
        self.has_units |= bool(unit)
        factor = TIMES_MS.get(unit.lower()) if unit else self._unit_ms
        if not number or factor is None:
            return None
        try:
            value_ms = float(number.replace(self._decimal, ".")) * factor + 0.0
        except ValueError:
            return None
        return value_ms if 0.0 <= value_ms <= MS_MAX else None

    def check_unit(self, latencies_ms: Sequence[float]) -> None:
        """Raise InputError for latencies without a unit that cannot be in milliseconds."""
        if not self.has_units and latencies_ms and min(latencies_ms) > _LATENCY_MAX_MS:
            problem = "the latencies look like microseconds; name their unit in a heading"
            raise self._file.fail(f"{problem}, such as RTT (us) or RTT (ms)")

    def needed(self, cell: str, line: int, where: str = "") -> float:
        """Return the time in a cell. Raises InputError, with the line, if there is none."""
        value_ms = self.ms(cell)
        if value_ms is None:
            problem = f"value {show(cell, 40)}: must be a number from 0 to 1e9 (ms)"
            raise self._file.fail(where + problem, line)
        return value_ms
