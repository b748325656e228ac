"""The table format: plain text that fits the terminal."""

from __future__ import annotations

import math
import os
import sys
import textwrap
from collections.abc import Sequence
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
    if isinstance(item, Heading):
        return _paragraph(item.text, Strong, width)
    return _paragraph(item, type(item), width)


def _paragraph(words: str, kind: type[str], width: int) -> list[str]:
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
    rows: list[Sequence[str]] = list(zip(*(columns[k] for k in kept), strict=True))
    first_number = next(k for k in count() if k not in table.left)
    left_aligned = set(range(first_number))
    if table.is_prose:
        taken = sum(max(map(len, columns[k])) + table.gap for k in kept[:-1])
        rows = _wrap_last_column(rows, max(PROSE_MIN, width - taken - 1))
        left_aligned.add(kept[-1])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    alignments = ["<" if k in left_aligned else ">" for k in kept]
    lines = []
    for i, row in enumerate(rows):
        cells = zip(row, alignments, widths, strict=True)
        line = (" " * table.gap).join(f"{cell:{align}{size}}" for cell, align, size in cells)
        # An indented row belongs to the one above.
        is_aside = i < header_lines or row[0].startswith("  ")
        lines.append(_styled(line.rstrip(), Aside if is_aside else str))
    return lines + _dropped_note(table, dropped, width)


def _wrap_last_column(rows: Sequence[Sequence[str]], width: int) -> list[Sequence[str]]:
    wrapped: list[Sequence[str]] = []
    for *cells, prose in rows:
        first, *others = textwrap.wrap(prose, width) or [""]
        wrapped.append([*cells, f" {first}"])
        blanks = [""] * len(cells)
        wrapped += ([*blanks, f" {line}"] for line in others)
    return wrapped


def _dropped_note(table: Table, dropped: Sequence[int], width: int) -> list[str]:
    """Return the lines that explain how to see the dropped columns."""
    if not table.header:
        return []
    headings = [table.header[k].strip() for k in sorted(dropped)]
    names = [heading for heading in headings if heading]
    if not names:
        return []
    if len(names) <= _NAMED_MAX:
        some = joined([f'"{name}"' if " " in name else name for name in names])
    else:
        some = f"{len(names)} more columns"
    return _paragraph(f"To see {some}, {table.remedy}.", Aside, width)


def _bars(chart: Chart) -> list[str]:
    """Return one line per bin, showing its range and then each histogram's bar and percentage."""
    samples = chart.samples
    block = "█" if _can_write("█") else "#"
    totals = [sum(counts) for counts in samples]
    most = max(max(counts) / total for counts, total in zip(samples, totals, strict=True))
    places = decimals([chart.edges[:2]])
    ranges = []
    for low, high in pairwise(chart.edges):
        if math.isfinite(high):
            ranges.append(f"{low:.{places}f} to {high:.{places}f}")
        else:
            ranges.append(f"over {low:.{places}f}")
    label = max(map(len, ranges))
    space = (WIDTH - label - 4) // len(samples) - 10
    lines = []
    if chart.names:
        headings = (f"  {name:<{space + 8}}" for name in shorten_all(chart.names, space + 6))
        lines.append(f"  {'':{label}}{''.join(headings)}")
    for i, bin_range in enumerate(ranges):
        line = f"  {bin_range:>{label}}"
        for counts, total in zip(samples, totals, strict=True):
            length = math.ceil(round(counts[i] / total / most * space, 9))
            line += f"  {block * length:<{space}} {_share(counts[i], total)}"
        lines.append(line)
    return [in_line(line.rstrip()) for line in lines]


def _share(count: int, total: int) -> str:
    """Format a percentage so that it shows as 0 only if the count is 0."""
    share = 100 * count / total
    return "<0.01 %" if 0 < share < 0.01 else f"{share:5.2f} %"


def _can_write(text: str) -> bool:
    try:
        return bool(text.encode(getattr(sys.stdout, "encoding", None) or "ascii"))
    except (UnicodeEncodeError, LookupError):
        return False
