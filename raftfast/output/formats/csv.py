"""The csv format, with a header row."""

from raftfast._util.csv_text import csv_text
lazy from raftfast.output.reports.document import Report


def text(report: Report) -> str:
    header, rows = report.csv()
    return csv_text([header, *rows])
