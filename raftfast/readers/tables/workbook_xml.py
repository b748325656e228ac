"""Scans the XML of a workbook for details that python-calamine omits or reports too late.

The library allocates every cell up to the last value before it reports a sheet's size. It also
returns error cells as empty cells, and ignores units in number formats.
"""

from __future__ import annotations

import posixpath
import re
import zipfile
from collections import defaultdict
from collections.abc import Callable, Mapping
from xml.parsers import expat

from raftfast.readers.text_files import MIB_MAX, TextFile
from .cells import is_unit

Marks = dict[str, dict[tuple[int, int], str]]
"""Each cell's error, such as #N/A, or its displayed unit. The keys are the sheet name, and then the
row and the column, counted from 0."""

_REFERENCE = re.compile(r"([A-Z]{1,3})(\d{1,9})")
_Attributes = Mapping[str, str]


def scan(file: TextFile, archive: zipfile.ZipFile) -> Marks:
    """Return the marks of an .xlsx or .ods file. Raises InputError if it has too many cells."""
    scanner = _Scanner(file, archive)
    if "content.xml" in archive.namelist():
        scanner.scan_open_document()
    elif "xl/workbook.xml" in archive.namelist():
        scanner.scan_excel()
    return scanner.marks


class _Scanner:
    def __init__(self, file: TextFile, archive: zipfile.ZipFile) -> None:
        self.file = file
        self.archive = archive
        self.marks: Marks = defaultdict(dict)
        self.parts = {name.lower(): name for name in archive.namelist()}
        self.sheet = ""
        self.row = 0
        self.column = 0
        self.first = (0, 0)
        self.last = (-1, -1)
        self.earlier_cells = self.characters = 0

    def scan_excel(self) -> None:
        targets: dict[str, str] = {}
        sheets: dict[str, str] = {}
        formats: dict[str, str] = {}
        styles: list[str] = []
        lengths: list[int] = []

        def read_metadata(tag: str, attributes: _Attributes, text: str) -> None:
            if tag == "Relationship":
                targets[attributes["Id"]] = posixpath.normpath(
                    posixpath.join("/xl", attributes["Target"])
                )
            elif tag == "sheet":
                sheets[attributes["name"]] = targets.get(attributes["id"], "")
            elif tag == "numFmt":
                literals = re.findall(
                    r'"([^"]*)"|\\(.)', attributes["formatCode"].partition(";")[0]
                )
                formats[attributes["numFmtId"]] = "".join(map("".join, literals)).strip()
            elif tag == "cellStyleXfs":
                styles.clear()
            elif tag == "xf":
                styles.append(formats.get(attributes.get("numFmtId", ""), ""))
            elif tag == "si":
                lengths.append(len(text))

        def begin(tag: str, attributes: _Attributes) -> None:
            if tag == "row":
                self.row = int(attributes.get("r", self.row + 2)) - 1
                self.column = -1
            elif tag == "c" and (match := _REFERENCE.fullmatch(attributes.get("r", "").upper())):
                letters = enumerate(reversed(match[1]))
                self.column = sum((ord(letter) - 64) * 26**i for i, letter in letters) - 1
                self.row = int(match[2]) - 1
            elif tag == "c":
                self.column += 1

        def read_cell(tag: str, attributes: _Attributes, text: str) -> None:
            if tag == "c" and (text or attributes.get("t") in ("str", "inlineStr", "e")):
                style = int(attributes.get("s", 0))
                kind = attributes.get("t")
                unit = styles[style] if style < len(styles) and kind in (None, "n") else ""
                error = text[text.rfind("#") :].strip() if kind == "e" else ""
                size = lengths[int(text)] if kind == "s" else len(text)
                self._add(1, 1, size, error or (unit if is_unit(unit) else ""))

        for part in ("_rels/workbook.xml.rels", "workbook.xml", "styles.xml", "sharedStrings.xml"):
            self._parse(f"xl/{part}", read_metadata, "si")
        for name, target in sheets.items():
            self._begin_sheet(name, row=-1)
            self._parse(target.lstrip("/"), read_cell, "c", begin)

    def scan_open_document(self) -> None:
        units: dict[str, str] = {}
        defaults: list[tuple[int, str]] = []
        rows = 1

        def begin(tag: str, attributes: _Attributes) -> None:
            nonlocal rows
            if tag == "table":
                self._begin_sheet(attributes.get("name", ""), row=0)
                self.first = (0, 0)
                defaults.clear()
            elif tag == "table-row":
                self.column = 0
                rows = int(attributes.get("number-rows-repeated", 1))

        def end(tag: str, attributes: _Attributes, text: str) -> None:
            columns = int(attributes.get("number-columns-repeated", 1))
            if tag == "number-style" and is_unit(text.strip()):
                units[attributes["name"]] = text.strip()
            elif tag == "style" and attributes.get("data-style-name") in units:
                units[attributes["name"]] = units[attributes["data-style-name"]]
            elif tag == "table-column" and len(defaults) < 100:
                last = columns + (defaults[-1][0] if defaults else 0)
                defaults.append((last, attributes.get("default-cell-style-name", "")))
            elif tag == "table-row":
                self.row += rows
            elif tag in ("table-cell", "covered-table-cell"):
                if text or {"value-type", "formula", "value"} & attributes.keys():
                    usual = next((default for last, default in defaults if self.column < last), "")
                    unit = (
                        units.get(attributes.get("style-name", usual), "")
                        if "value" in attributes
                        else ""
                    )
                    is_error = attributes.get("value-type") == "error"
                    size = len(text) + len(attributes.get("string-value", ""))
                    self._add(rows, columns, size, f"#{text.lstrip('#')}" if is_error else unit)
                self.column += columns
            elif tag == "s":
                self._add_characters(int(attributes.get("c", 1)))

        for part in ("styles.xml", "content.xml"):
            self._parse(part, end, "table-cell number-style", begin)

    def _begin_sheet(self, name: str, row: int) -> None:
        self.earlier_cells += self._cells()
        self.sheet = name
        self.row = row
        self.first = (2**62, 2**62)
        self.last = (-1, -1)

    def _cells(self) -> int:
        height, width = (max(0, b - a + 1) for a, b in zip(self.first, self.last, strict=True))
        return height * width

    def _add(self, rows: int, columns: int, characters: int, mark: str) -> None:
        """Count a block of equal cells that begins at the current position."""
        top, left = self.first
        bottom, right = self.last
        self.first = min(top, self.row), min(left, self.column)
        self.last = max(bottom, self.row + rows - 1), max(right, self.column + columns - 1)
        if (self.first, self.last) != ((top, left), (bottom, right)):
            self.file.check_cells(self.earlier_cells + self._cells())
        self._add_characters(rows * columns * characters)
        for row in range(self.row, self.row + rows) if mark else ():
            self.marks[self.sheet] |= {(row, self.column + i): mark for i in range(columns)}

    def _add_characters(self, count: int) -> None:
        self.characters += count
        if self.characters > MIB_MAX * 2**20:
            raise self.file.fail(f"has over {MIB_MAX} MiB of text in its cells")

    def _parse(
        self,
        part: str,
        end: Callable[[str, _Attributes, str], None],
        with_text: str,
        begin: Callable[[str, _Attributes], None] = lambda tag, attributes: None,
    ) -> None:
        """Call `begin` and `end` for each element of a part, without prefixes in the names.

        `end` gets all text within an element that `with_text` names.
        """
        if part.lower() not in self.parts:
            return
        opened: list[tuple[str, _Attributes]] = []
        texts: list[str] = []
        collecting = with_text.split()

        def start(name: str, prefixed: _Attributes) -> None:
            attributes = {key.rpartition(":")[2]: value for key, value in prefixed.items()}
            opened.append((name.rpartition(":")[2], attributes))
            if opened[-1][0] in collecting:
                texts.clear()
            begin(*opened[-1])

        def close(_: str) -> None:
            tag, attributes = opened.pop()
            end(tag, attributes, "".join(texts).strip() if tag in collecting else "")

        def reject_entity(*_: object) -> None:
            raise ValueError("entities could expand without limit")

        parser = expat.ParserCreate()
        parser.buffer_text = True
        parser.StartElementHandler = start
        parser.EndElementHandler = close
        parser.CharacterDataHandler = texts.append
        parser.EntityDeclHandler = reject_entity
        with self.archive.open(self.parts[part.lower()]) as stream:
            parser.ParseFile(stream)
