"""Reads the sheets of Excel and OpenDocument workbooks."""

from __future__ import annotations

import datetime
import os
import re
import zipfile
from dataclasses import replace
from typing import Any

from .._util import extras
from ..errors import InputError
from .json_tables import cell_of
from .tables import Row, TextTable
from .text_files import MIB_MAX, TextFile, first_bytes

_ZIP, _OLD_EXCEL = b"PK\3\4", b"\xd0\xcf\x11\xe0"
_UNPACKED_MIB_MAX = 4 * MIB_MAX
_DIMENSION = re.compile(rb'<dimension ref="[A-Z]+\d+:([A-Z]{1,3})(\d{1,9})"')


def is_workbook(file: TextFile) -> bool:
    """Return whether a file begins with the signature of a workbook format."""
    return first_bytes(file.name).startswith((_ZIP, _OLD_EXCEL))


def sheets(file: TextFile) -> list[TextTable]:
    """Return a table for each non-empty sheet.

    Raises InputError if python-calamine is not installed, or if the file is damaged or too large.
    """
    _check_size(file)
    try:
        library = extras.load("python_calamine")
    except InputError as error:
        raise file.fail(f"is a workbook; save it as CSV, because reading it {error}") from None
    try:
        with open(file.name, "rb") as stream:
            book = library.CalamineWorkbook.from_filelike(stream)
        by_name = {name: book.get_sheet_by_name(name) for name in book.sheet_names}
    except library.CalamineError as error:
        raise file.fail(f"cannot be read as a workbook ({error}); save it as CSV") from None
    file.check_cells(sum(sheet.height * sheet.width for sheet in by_name.values()))
    tables = []
    for name, sheet in by_name.items():
        lines = enumerate(sheet.to_python(), sheet.start[0] + 1) if sheet.start else ()
        rows = [Row(number, [*map(_text, cells)]) for number, cells in lines]
        if any(row.filled for row in rows):
            tables.append(TextTable(replace(file, counts=f"sheet {name}, row"), rows, name).trim())
    if not tables:
        raise file.fail("is empty")
    return tables


def _check_size(file: TextFile) -> None:
    if os.path.getsize(file.name) > MIB_MAX * 2**20:
        raise file.fail(f"is over {MIB_MAX} MiB")
    if not zipfile.is_zipfile(file.name):
        return
    try:
        with zipfile.ZipFile(file.name) as archive:
            parts = archive.infolist()
            if sum(part.file_size for part in parts) > _UNPACKED_MIB_MAX * 2**20:
                raise file.fail(f"is larger than {_UNPACKED_MIB_MAX} MiB when unpacked")
            if not {"[Content_Types].xml", "mimetype"} & {*archive.namelist()}:
                raise file.fail("is a zip archive; unpack it first")
            # The library allocates every cell up to the last one. Because that includes empty
            # cells, the limit is twice the usual one.
            for part in (part for part in parts if "worksheets/" in part.filename):
                with archive.open(part) as stream:
                    file.check_cells(_cells_in(stream.read(2**12)) / 2)
    except (zipfile.BadZipFile, RuntimeError, EOFError):
        raise file.fail("is a damaged workbook; save it again") from None


def _cells_in(start: bytes) -> int:
    if not (match := _DIMENSION.search(start)):
        return 0
    columns = sum((letter - 64) * 26**i for i, letter in enumerate(reversed(match[1])))
    return columns * int(match[2])


def _text(value: Any) -> str:
    if isinstance(value, datetime.time):
        value = datetime.datetime.combine(datetime.date.min, value) - datetime.datetime.min
        if value > datetime.timedelta(hours=1):
            return f"at {value}"  # A time of day must not be read as a duration.
    if isinstance(value, datetime.timedelta):
        return f"{cell_of(value.total_seconds())} s"
    return cell_of(value)
