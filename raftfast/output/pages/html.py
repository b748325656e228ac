"""Converts the parts of a report to HTML, for HTML reports and notebooks."""

import html
import re
from collections.abc import Callable, Sequence

from raftfast._util.printable import in_line
from raftfast.output.reports.document import (
    Breach,
    CodeText,
    Folded,
    Heading,
    Lines,
    OnPage,
    Report,
    Strong,
    Table,
)

_DOT_IN_NAME = re.compile(r"\.(?=[A-Za-z])")
_SMALL_NUMBER = re.compile(r"\b[\d.]+e-\d+")  # A browser would wrap it after the hyphen.


def fragment(report: Report) -> str:
    headline, about, items = report.document().as_page()
    first = f"{inline(headline)} {escape(about)}".strip()
    return "\n".join([f"<p>{first}</p>", *map(block, items), ""])


def escape(text: str) -> str:
    return html.escape(in_line(text))


def inline(text: str) -> str:
    first, space, rest = text.strip().partition(" (")
    if isinstance(text, CodeText):
        return f"<code>{escape(first)}</code>{space}{escape(rest)}"
    whole = escape(f"{first}{space}{rest}")
    if isinstance(text, Breach):
        return f'<strong class="breach">{whole}</strong>'
    return f"<strong>{whole}</strong>" if isinstance(text, Strong) else whole


def block(item: OnPage) -> str:
    """Return the HTML for a paragraph, a table or another part of a document."""
    if isinstance(item, Table):
        head, *rows = (_row(item, row) for row in (item.header, *item.rows))
        return f"<table>\n<thead>\n{head}</thead>\n<tbody>\n{''.join(rows)}</tbody>\n</table>"
    if isinstance(item, Lines):
        lines = "\n".join([*map(escape, item.lines), ""])
        return f"<pre><code>{lines}</code></pre>"
    if isinstance(item, Folded):
        return folded_block(item, block)
    if isinstance(item, Heading):
        return f"<h{item.level}>{inline(item.text)}</h{item.level}>"
    return f"<p>{inline(item)}</p>"


def folded_block(folded: Folded, to_html: Callable[[OnPage], str]) -> str:
    summary = f"<details><summary>{escape(folded.title)}</summary>"
    return "\n".join([summary, *map(to_html, folded.items), "</details>"])


def _row(table: Table, row: Sequence[str]) -> str:
    """Return a table row. A cell may wrap before its interval, and a heading may wrap at the dots
    of a name such as election_ms.p99."""
    text_columns = {column % len(row) for column in table.left}
    cells = []
    for column, cell in enumerate(row):
        attributes = "" if column in text_columns else ' style="text-align:right"'
        tag = "th" if row is table.header and cell.strip() else "td"
        text = inline(cell).replace(" (", " <wbr>(")
        if row is table.header:
            if column in table.spare:
                attributes += f' data-spare="{list(table.spare).index(column)}"'
            text = _DOT_IN_NAME.sub(".<wbr>", text)
            text = _SMALL_NUMBER.sub(r'<span style="white-space:nowrap">\g<0></span>', text)
        cells.append(f"<{tag}{attributes}>{text}</{tag}>\n")
    return f"<tr>\n{''.join(cells)}</tr>\n"
