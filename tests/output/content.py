"""Checks what a report says, apart from its format."""

from raftfast.output.reports.document import Chart, Document, Lines, Medium, Table

TERMINAL = Medium.terminal(80)


def _text(item):
    if isinstance(item, Table):
        return " / ".join(" | ".join(row) for row in (item.header, *item.rows)) + " /"
    if isinstance(item, Lines):
        return " / ".join(item.lines) + " /"
    return str(item.samples) if isinstance(item, Chart) else item


def assert_says(report, expected, lacks=(), medium=TERMINAL, is_verbose=False):
    """A report, or its sections, has these passages in order. "..." separates the passages, "|"
    the cells of a table, and "/" ends a row."""
    if not isinstance(report, list):
        document = report.document(medium)
        is_verbose = is_verbose or report.is_verbose
    else:
        document = Document(report)
    report = [document.about, *document.as_text(has_details=is_verbose)]
    rest = whole = " ".join(" ".join(_text(x) for section in report for x in section).split())
    for passage in " ".join(expected.split()).split(" ... "):
        assert passage in rest, whole
        rest = rest.partition(passage)[2]
    assert not [x for x in lacks if x in whole], whole
