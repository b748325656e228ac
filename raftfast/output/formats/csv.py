"""The csv format, with a header row."""

from __future__ import annotations

from typing import TYPE_CHECKING

from raftfast._util.csv_text import csv_text

if TYPE_CHECKING:
    from raftfast.output.reports.document import Report


def text(report: Report) -> str:
    header, rows = report.csv()
    return csv_text([header, *rows])
