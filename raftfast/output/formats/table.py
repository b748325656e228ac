"""The table format: plain text that fits the terminal."""

from __future__ import annotations

import math
import os
import sys
import textwrap
from itertools import count, pairwise
from shutil import get_terminal_size

import click

from ..._util.printable import in_line
from ..._util.wording import decimals, joined, shorten_all
from ..reports.document import Aside, Chart, Heading, Item, Lines, Report, Strong, Table, Topic
from ..reports.table_width import PROSE_MIN, columns_of, fit
from ..reports.words import WIDTH

_WIDTH_MIN = 40
_NAMED_MAX = 4
_PROSE_MAX = 120


def text(report: Report) -> str:
    """Return a report as text that fits the terminal.

    If stdout is not a terminal, the width is the value of COLUMNS, or 80 characters.
    """
    width = max(_WIDTH_MIN, get_terminal_size((WIDTH, 0)).columns)
    document = report.document(width)
    sections = [
        "".join(f"{line}\n" for item in section for line in _lines(item, width))
        for section in (document.about, *document.sections)
    ]
    return "\n".join(filter(None, sections))


def _lines(item: Item, width: int) -> list[str]:
    if isinstance(item, Topic):
        return []
    if isinstance(item, Table):
        return _table(item, width)
    if isinstance(item, Chart):
        return [_styled(item.title, Aside), *_bars(item)]
    if isinstance(item, Lines):
        return [_styled(f"{'':{item.indent}}{line}", type(line)) for line in item.lines]
    words, kind = (item.text, Strong) if isinstance(item, Heading) else (item, type(item))
    words = words.replace(" %", "\N{NO-BREAK SPACE}%")
    lines = textwrap.wrap(words, min(width, _PROSE_MAX), break_on_hyphens=False)
    return [_styled(line.replace("\N{NO-BREAK SPACE}%", " %"), kind) for line in lines]


def _styled(line: str, kind: type[str]) -> str:
    """Return a line in bold or dim type if the terminal supports it and NO_COLOR is not set."""
    style = {Strong: "bold", Aside: "dim"}.get(kind)
    wanted = not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
    if style and wanted and sys.stdout is not None and sys.stdout.isatty():
        return click.style(in_line(line), **{style: True})
    return in_line(line)


def _table(table: Table, width: int) -> list[str]:
    """Return the lines of a table, with shorter names and fewer columns if it is too wide."""
    columns, header_lines = columns_of(table)
    if not columns:
        return []
    dropped = fit(table, columns, width)
    kept = [k for k in range(len(columns)) if k not in dropped]
    rows = [[*row] for row in zip(*(columns[k] for k in kept), strict=True)]
    if table.is_prose:
        left = width - sum(max(map(len, columns[k])) + table.gap for k in kept[:-1]) - 1
        rows = [
            [*(cell if i == 0 else "" for cell in row[:-1]), f" {line}"]
            for row in rows
            for i, line in enumerate(textwrap.wrap(row[-1], max(PROSE_MIN, left)) or [""])
        ]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    words = {*range(next(k for k in count() if k not in table.left))}
    words |= {kept[-1]} if table.is_prose else set()
    lines = []
    for i, row in enumerate(rows):
        cells = zip(kept, row, widths, strict=True)
        line = (" " * table.gap).join(f"{x:{'<' if k in words else '>'}{n}}" for k, x, n in cells)
        # An indented row belongs to the one above.
        lines.append(
            _styled(line.rstrip(), Aside if i < header_lines or row[0][:2] == "  " else str)
        )
    if names := [x for k in sorted(dropped) if table.header and (x := table.header[k].strip())]:
        some = (
            joined([f'"{x}"' if " " in x else x for x in names])
            if len(names) <= _NAMED_MAX
            else f"{len(names)} more columns"
        )
        lines += _lines(Aside(f"To see {some}, {table.remedy}."), width)
    return lines


def _bars(chart: Chart) -> list[str]:
    """Return one line per bin, showing its range and then each histogram's bar and percentage."""
    samples, names = chart.samples, chart.names
    block = "█" if _can_write("█") else "#"
    totals = [sum(counts) for counts in samples]
    most = max(max(counts) / total for counts, total in zip(samples, totals, strict=True))
    places = decimals([chart.edges[:2]])
    ranges = [
        f"{low:.{places}f} to {high:.{places}f}"
        if math.isfinite(high)
        else f"over {low:.{places}f}"
        for low, high in pairwise(chart.edges)
    ]
    label = max(map(len, ranges))
    space = (WIDTH - label - 4) // len(samples) - 10
    headings = (f"  {name:<{space + 8}}" for name in shorten_all(names, space + 6))
    lines = [f"  {'':{label}}{''.join(headings)}"]
    for i, bin_range in enumerate(ranges):
        parts = [
            f"  {block * math.ceil(round(counts[i] / total / most * space, 9)):<{space}} "
            f"{_share(counts[i], total)}"
            for counts, total in zip(samples, totals, strict=True)
        ]
        lines.append(f"  {bin_range:>{label}}{''.join(parts)}")
    return [in_line(line.rstrip()) for line in lines[not names :]]


def _share(count: int, total: int) -> str:
    """Format a percentage so that it shows as 0 only if the count is 0."""
    share = 100 * count / total
    return "<0.01 %" if 0 < share < 0.01 else f"{share:5.2f} %"


def _can_write(text: str) -> bool:
    try:
        return bool(text.encode(getattr(sys.stdout, "encoding", None) or "ascii"))
    except (UnicodeEncodeError, LookupError):
        return False
