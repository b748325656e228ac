"""Reads the XML parts of an .xlsx or .ods file, and finds the size of its sheets."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple
from xml.etree.ElementTree import Element, fromstring
from zipfile import ZipFile

OPEN_DOCUMENT_CONTENT = "content.xml"

# Matches the address of an Excel cell that has a child element. Parsing the XML instead would take
# longer than the library needs to read the whole sheet.
_FILLED_CELL = re.compile(rb"""<(?:\w+:)?c\s[^<>]*?\br=["']([A-Z]+)(\d+)[^<>]*(?<!/)>\s*<\w""")
_LETTERS = 26


class SheetSize(NamedTuple):
    cells: int  # in the rectangle around the values
    characters: int = 0  # in an .ods file, which can repeat a text without storing it again


def sheet_sizes(archive: ZipFile) -> Iterator[SheetSize]:
    """Yield what python-calamine would allocate for each sheet.

    The library does so before it reports a size, so one stray cell can take gigabytes.
    """
    if OPEN_DOCUMENT_CONTENT in archive.namelist():
        tables = read_part(archive, OPEN_DOCUMENT_CONTENT).iterfind(".//{*}table")
        yield from map(_open_document_size, tables)
        return
    for name in archive.namelist():
        cells = _FILLED_CELL.findall(archive.read(name))
        columns = {column_index(letters.decode()) for letters in {cell[0] for cell in cells}}
        rows = {int(row) for _, row in cells}
        yield SheetSize(_span(rows) * _span(columns))


def _open_document_size(table: Element) -> SheetSize:
    filled_rows: set[int] = set()
    filled_columns: set[int] = set()
    characters = 0
    for row, rows in repeated(table.iterfind(".//{*}table-row"), "rows"):
        for cell, columns in repeated(row, "columns"):
            if attribute(cell, "value-type") or attribute(cell, "value"):
                filled_rows.update((rows[0], rows[-1]))
                filled_columns.update((columns[0], columns[-1]))
                characters += len(rows) * len(columns) * _text_length(cell)
    return SheetSize(_span(filled_rows) * _span(filled_columns), characters)


def _text_length(cell: Element) -> int:
    spaces = sum(int(attribute(run, "c") or 1) for run in cell.iterfind(".//{*}s"))
    return spaces + sum(map(len, cell.itertext()))


def _span(indices: set[int]) -> int:
    return max(indices) - min(indices) + 1 if indices else 0


def column_index(letters: str) -> int:
    """Convert the name of an Excel column, such as "AB", to its index, which counts from 0."""
    number = 0
    for letter in letters:
        number = number * _LETTERS + ord(letter) - ord("A") + 1
    return number - 1


def repeated(elements: Iterable[Element], axis: str) -> Iterator[tuple[Element, range]]:
    """Yield each element of an .ods file with the "rows" or "columns" for which it stands."""
    start = 0
    for element in elements:
        end = start + int(attribute(element, f"number-{axis}-repeated") or 1)
        yield element, range(start, end)
        start = end


def read_part(archive: ZipFile, name: str) -> Element:
    """Return the XML of a part, or an empty element if the part is missing."""
    stored = {part.lower(): part for part in archive.namelist()}.get(name.lower())
    return Element("missing") if stored is None else fromstring(archive.read(stored))


def attribute(element: Element, name: str) -> str:
    """Return an attribute in any namespace, or "" if it is missing."""
    return next((value for key, value in element.items() if key.endswith(f"}}{name}")), "")
