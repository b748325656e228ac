"""Converts log exports, in which a message spans lines or columns, to plain lines."""

import csv
import json
import re
from collections.abc import Iterator
from itertools import chain, islice

from raftfast.errors import InputError
from raftfast.tuning.clusters.archives import LINE_MAX
from .lines import COLOUR_CODES

_JSON = re.compile(rb'\s*(?:\{|\[\s*[\[{"])')
_END = re.compile(rb"^[\]}][ \t\r]*,?[ \t\r]*$", re.MULTILINE)

_NO_BREAK_SPACE = "\u00a0".encode()
"""The no-break space, which web pages and mail programs insert between words."""
_HEADING_BYTES = 2048
_HEADING = re.compile(rb"^[^{}=:\n]*exceeded[-_]duration[^{}=:\n]*$", re.MULTILINE)
"""Matches the header row of a table that has one column for each field of etcd's log messages."""
_ROWS = 10_000
_JOURNAL = re.compile(rb"\s*(?:__CURSOR=|\S+ \d{4}-\d\d-\d\d [\d:.]+ \S+ \[s=)")
# Matches a field of the systemd journal, or the line with which `journalctl -o verbose` begins a
# message. A value with control characters is preceded by an eight-byte length.
_FIELD = re.compile(
    rb"^[ \t]*(?:(?P<next>__CURSOR)=[^\n]*"
    rb"|(?P<name>__REALTIME_TIMESTAMP|_HOSTNAME|SYSLOG_IDENTIFIER|MESSAGE)"
    rb"(?:=|\n(?s:.{8}))(?P<value>[^\n]*)"
    rb"|\S+ (?P<time>\d{4}-\d\d-\d\d [\d:.]+) \S+ \[s=[^\n]*)$",
    re.MULTILINE,
)


def one_line_per_message(blocks: Iterator[bytes], source: str) -> Iterator[bytes]:
    """Put each message on one line.

    This converts multi-line JSON values, the rows of a table of log fields, and the journal's
    "export" and "verbose" formats.
    """
    first = next(blocks, b"")
    blocks = chain([first], blocks)
    if b"\x1b[" in first or _NO_BREAK_SPACE in first:
        blocks = map(_strip_formatting, blocks)
        first = _strip_formatting(first)
    if heading := _HEADING.search(first, 0, _HEADING_BYTES):
        next(blocks)
        return _table_lines(chain([first[heading.start() :]], blocks), heading[0], source)
    if _JOURNAL.match(first):
        return _journal_lines(blocks)
    if _JSON.match(first) and not _is_json(first.lstrip().split(b"\n", 1)[0]):
        return _json_lines(blocks, source)
    return blocks


def _strip_formatting(block: bytes) -> bytes:
    return COLOUR_CODES.sub(b"", block).replace(_NO_BREAK_SPACE, b" ")


def _table_lines(blocks: Iterator[bytes], heading: bytes, source: str) -> Iterator[bytes]:
    """Convert each row of a table to a JSON object whose keys are the column headings."""
    separator = max(",;\t", key=lambda mark: heading.count(mark.encode()))
    lines = (line for block in blocks for line in block.decode(errors="replace").splitlines(True))
    rows = csv.DictReader(lines, delimiter=separator)
    try:
        while part := list(islice(rows, _ROWS)):
            filled = ({name: cell for name, cell in row.items() if cell} for row in part)
            yield "\n".join([*map(json.dumps, filled), ""]).encode()
    except csv.Error:
        raise InputError("has a quote that is not closed", source=source) from None


def _is_json(line: bytes) -> bool:
    """Return whether a line is a complete JSON value, or a truncated one with several fields."""
    try:
        json.loads(line)
    except ValueError, RecursionError:
        return line.count(b'":') > 1
    return True


def _json_lines(blocks: Iterator[bytes], source: str) -> Iterator[bytes]:
    """Join the lines of each JSON value. A value ends at a closing bracket that is not indented."""
    rest: list[bytes] = []
    for block in blocks:
        start = 0
        lines = []
        for end in _END.finditer(block):
            rest.append(block[start : end.end()])
            lines.append(b"".join(rest).replace(b"\n", b" "))
            rest = []
            start = end.end()
        rest.append(block[start:])
        yield b"\n".join([*lines, b""])
        if sum(map(len, rest)) > LINE_MAX:
            problem = f"has a JSON value of over {LINE_MAX >> 20} MiB; export a shorter period"
            raise InputError(problem, source=source)
    yield b"".join(rest).replace(b"\n", b" ")


def _journal_lines(blocks: Iterator[bytes]) -> Iterator[bytes]:
    """Convert each journal message to the format of `journalctl -o json`."""
    fields: dict[str, str] = {}
    for block in blocks:
        lines = []
        for match in _FIELD.finditer(block):
            if match["name"]:
                fields[match["name"].decode()] = match["value"].decode(errors="replace")
            else:
                lines.append(_journal_line(fields))
                fields = {"time": match["time"].decode()} if match["time"] else {}
        yield b"".join(lines)
    yield _journal_line(fields)


def _journal_line(fields: dict[str, str]) -> bytes:
    return json.dumps(fields).encode() + b"\n" if "MESSAGE" in fields else b""
