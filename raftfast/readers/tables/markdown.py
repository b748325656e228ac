"""Finds the tables of a Markdown file, each with the text around it."""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from raftfast.readers.text_files import TextFile
from .text_tables import TextTable, clean_cell, is_markdown_line, split_table

_TITLE = re.compile(r"#{1,6} +(?!\|)(.*)")
_TABLES_MAX = 100  # Each table takes a pass over the file.


@dataclass
class _Section:
    """A table and its text, from its title to the next title or table. Lines count from 0.

    Attributes:
        headings: The cells of the header row, or nothing if the section has only text.
        rows: The lines of the table.
        text: The other lines.
    """

    title: str = ""
    headings: tuple[str, ...] = ()
    rows: list[int] = field(default_factory=list)
    text: list[int] = field(default_factory=list)


def has_markdown_table(file: TextFile) -> bool:
    return any(_is_header_row(file.lines, at) for at in range(len(file.lines) - 1))


def markdown_tables(file: TextFile, *, spaces: bool) -> list[TextTable]:
    """Return the tables of a file for which `has_markdown_table` holds, named by their titles.

    Tables with the same headings are pooled. Sections without a table belong to all tables.
    """
    file.check_lines()
    file.check_cells(sum(line.count("|") for line in file.lines))
    by_headings: dict[tuple[str, ...], list[_Section]] = {}
    for section in _sections(file.lines):
        by_headings.setdefault(section.headings, []).append(section)
    shared = by_headings.pop((), [])
    if len(by_headings) > _TABLES_MAX:
        raise file.fail(f"has over {_TABLES_MAX} different tables; keep the table with the times")
    tables = [_table(file, [*shared, *own], spaces) for own in by_headings.values()]
    if len(tables) == 1:
        return tables
    titles = [own[0].title for own in by_headings.values()]
    for number, (table, title) in enumerate(zip(tables, titles, strict=True), 1):
        table.name = title if title and titles.count(title) == 1 else f"table {number}"
    return tables


def _is_header_row(lines: tuple[str, ...], at: int) -> bool:
    """Return whether a line begins a table. A rule within a table only separates its rows."""
    if "|" not in lines[at] or (at > 0 and "|" in lines[at - 1]):
        return False
    below = "".join(lines[at + 1 : at + 2])
    return "|" in below and is_markdown_line(below) and not is_markdown_line(lines[at])


def _sections(lines: tuple[str, ...]) -> list[_Section]:
    sections = [_Section()]
    headings: tuple[str, ...] = ()
    for at, line in enumerate(lines):
        is_header_row = _is_header_row(lines, at)
        title = _TITLE.match(line)
        if title:
            sections.append(_Section(clean_cell(title[1])))
        elif is_header_row and sections[-1].rows:
            sections.append(_Section(sections[-1].title))
        section = sections[-1]
        if is_header_row:
            cells = line.strip(" \t|").lower().split("|")
            headings = tuple(map(clean_cell, cells))
        is_row = is_header_row or line.lstrip().startswith("|")
        follows_row = section.rows[-1:] == [at - 1] and line.strip()
        if headings and (is_row or follows_row):
            section.headings = headings  # Rows without a header row continue the last table.
            section.rows.append(at)
        elif line.strip() and not is_markdown_line(line):
            section.text.append(at)
    return sections


def _table(file: TextFile, sections: list[_Section], spaces: bool) -> TextTable:
    """Parse the rows of these sections, and keep their text as titles and notes."""
    rows = {at for section in sections for at in section.rows}
    text = {at for section in sections for at in section.text}
    comments = {at for at in text if file.lines[at].startswith("#")}
    # Empty lines take the place of all others, so that errors name the right line.
    kept = rows | comments
    lines = tuple(line if at in kept else "" for at, line in enumerate(file.lines))
    table = split_table(replace(file, lines=lines), spaces=spaces)
    first_row = min(rows)
    for at in sorted(text - comments):
        sentence = clean_cell(file.lines[at])
        table.sections[at + 1] = sentence
        if at < first_row:
            table.titles.append(sentence)
        table.left_out["title" if at < first_row else "note"].append(sentence)
    return table
