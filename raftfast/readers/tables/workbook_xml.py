"""Reads the XML parts of an .xlsx or .ods file, and finds the size of its sheets."""

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple
from xml.etree.ElementTree import Element, fromstring
from zipfile import ZipFile

OPEN_DOCUMENT_CONTENT = "content.xml"

# Matches the address of an Excel cell that has a child element. Parsing the XML instead would take
# longer than the library needs to read the whole sheet.
_FILLED_CELL = re.compile(rb"""<(?:\w+:)?c\s[^<>]*?\br=["']([A-Z]+)(\d+)[^<>]*(?<!/)>\s*<\w""")
_CELL_WITHOUT_ADDRESS = re.compile(rb"<(?:\w+:)?c(?:>|\s(?![^<>]*\br=))")
_COLUMN = re.compile(r"[A-Z]{1,3}")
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
        if name.lower().endswith(".xml"):
            yield _excel_size(archive.read(name))


def _excel_size(part: bytes) -> SheetSize:
    if _CELL_WITHOUT_ADDRESS.search(part):
        places = [(row, column) for row, column, cell in excel_cells(fromstring(part)) if len(cell)]
        rows = {row for row, _ in places}
        columns = {column for _, column in places}
    else:
        addresses = _FILLED_CELL.findall(part)
        rows = {int(row) for _, row in addresses}
        columns = {column_index(name.decode()) for name in {name for name, _ in addresses}}
    return SheetSize(_span(rows) * _span(columns))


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


def excel_cells(sheet: Element) -> Iterator[tuple[int, int, Element]]:
    """Yield each cell with its row and column. A row or cell without an address is the next one."""
    row = -1
    for cells in sheet.iterfind(".//{*}row"):
        row = int(cells.attrib["r"]) - 1 if "r" in cells.attrib else row + 1
        column = -1
        for cell in cells:
            letters = _COLUMN.match(cell.get("r", "").upper())
            column = column_index(letters[0]) if letters else column + 1
            yield row, column, cell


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
