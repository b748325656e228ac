"""Separates the samples in a column from summary rows, such as totals and averages.

A summary is recognised by its label, or by a value that equals a statistic of the rows above it. A
label such as "max" could also name a server, so its value must match as well.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from functools import cached_property
from statistics import median, pstdev, stdev

from raftfast._util.error_messages import show
from raftfast._util.wording import counted
from raftfast.readers.tables.cells import (
    NEVER,
    STATISTIC,
    STATISTIC_OR_NAME,
    is_number,
    numbers_in,
    unit_words,
)
from raftfast.readers.tables.text_tables import Row, TextTable, counts_up
from .headings import ChosenColumn, Wanted

_SUMMARY_MAX = 30  # By convention, a final block of summaries has at most this many rows.
_SAMPLES_MIN = 3  # With fewer distinct values, a sample too easily equals a statistic by chance.
_DIGITS = "0123456789"
_WARM_UP = re.compile(r"warm.?up", re.IGNORECASE)
_DATE = re.compile(r"\d{1,4}([-./])\d\d?\1\d{1,4}")


def sample_rows(table: TextTable, column: ChosenColumn, wanted: Wanted) -> list[Row]:
    """Return the rows that contain samples, and report the other rows as left out.

    A row with more cells than headings is rejected, and so is an unlabelled final sum or mean.
    """
    rows = _drop_repeated_headings(table, column)
    _check_widths(table, rows, len(column.heading.cells) if column.heading else table.width)
    if table.width == 1:
        return _drop_trailing_remarks(table, rows, wanted)
    classifier = _Rows(rows, column.at)
    summary_rows = classifier.summaries()
    if not wanted.trusts_rows:
        for i in classifier.ambiguous:
            problem = f"{show(rows[i].text, 40)} could be a measurement or a summary"
            remedy = _remedy(wanted, "number it")
            if i < classifier.last_numbered:
                raise table.file.fail(f"{problem}; {remedy}", rows[i].line)
            table.report_ambiguity(f"{problem}, and is left out; {remedy}")
            summary_rows.add(i)
    left_out = table.left_out["row"]
    for i in sorted(summary_rows):
        row = rows[i]
        left_out.append(_label(row, column.at) or row.text)
        if row.filled > 1:
            table.fields.append(row.text)
        is_text_among_samples = i < classifier.last_numbered and not is_number(row.cell(column.at))
        if is_text_among_samples and row.line not in table.sections:
            table.strays.append(row.text)  # It may stand for a failed election.
    return [row for i, row in enumerate(rows) if i not in summary_rows]


def _drop_repeated_headings(table: TextTable, column: ChosenColumn) -> list[Row]:
    """Return the rows without the headings of further tables, whose titles are recorded."""
    if column.heading is None:
        return table.rows
    repeated = {i for i, row in enumerate(table.rows) if row.cell(column.at) == column.name}
    table.left_out["repeated heading"] += [""] * len(repeated) if column.name else []
    if table.titles:
        above = [table.rows[i - 1] for i in sorted(repeated) if i > 0]
        table.sections |= {row.line: row.text for row in above if _is_title(row)}
    # If the heading is empty, the matching rows merely lack a time.
    return [row for i, row in enumerate(table.rows) if i not in repeated or not column.name]


def _is_title(row: Row) -> bool:
    return row.filled == 1 and row.is_text and not NEVER.fullmatch(row.text)


def _remedy(wanted: Wanted, edit: str) -> str:
    option = 'rows = "all"' if wanted.is_latency else "--failed-if none"
    return f"to count the row, {edit} or add {option}, and otherwise delete it"


def _check_widths(table: TextTable, rows: Sequence[Row], width: int) -> None:
    def pattern(row: Row) -> tuple[bool, ...]:
        return tuple(map(is_number, row.cells[:width]))

    wide = [row for row in rows if row.cell(width)]
    usual = {pattern(row) for row in rows if not row.cell(width)} if wide else set()
    for row in wide:
        # Accept extra cells caused by a comma in a trailing remark, as they displace no numbers.
        if is_number(row.cell(width)) or (usual and pattern(row) not in usual):
            problem = f"has {len(row.cells)} cells for {counted(width, 'heading')}"
            remedy = "name every column, and put numbers that have a comma in quotes"
            raise table.file.fail(f"{problem}; {remedy}", row.line)


def _drop_trailing_remarks(table: TextTable, rows: list[Row], wanted: Wanted) -> list[Row]:
    """Drop remarks below a single column, such as "Mean: 1281" or "Source: our own"."""
    end = len(rows)
    while end > 1 and len(rows) - end < _SUMMARY_MAX and _is_remark(rows[end - 1].text):
        end -= 1
    table.left_out["row"] += [row.text for row in rows[end:]]
    rows = rows[:end]
    is_checked = end > _SAMPLES_MIN + 1 and not wanted.trusts_rows
    if is_checked and (statistic := _Rows(rows, 0).statistic(end - 1, range(end - 1))):
        problem = f"{rows[-1].text} could be a sample or the {statistic} of those above it"
        raise table.file.fail(f"{problem}; {_remedy(wanted, 'move it up')}", rows[-1].line)
    return rows


def _is_remark(text: str) -> bool:
    label = text.replace(":", " ").replace("=", " ").partition(" ")[0]
    is_labelled = bool(STATISTIC.fullmatch(label) or STATISTIC_OR_NAME.fullmatch(label))
    is_field = ": " in text and label.isalpha()
    return not NEVER.fullmatch(text) and (is_labelled or is_field)


def _label(row: Row, column: int) -> str:
    """Return the first non-empty cell of a row outside the column of samples."""
    return next((cell for i, cell in enumerate(row.cells) if cell and i != column), "")


class _Rows:
    """The labels and the numbers of a table's rows. The methods refer to rows by their indices."""

    def __init__(self, rows: Sequence[Row], column: int) -> None:
        self._cells = [row.cell(column) for row in rows]
        self._labels = [_label(row, column) for row in rows]
        self._counts = Counter(self._labels)
        self._counters = [row.cell(0 if column else 1) for row in rows]
        self._texts = [row.text for row in rows]
        self.last_numbered = 0
        self.ambiguous: list[int] = []
        """The rows that `summaries` found to be neither samples nor a known kind of summary."""

    @cached_property
    def _numbers(self) -> list[tuple[float, int] | None]:
        return numbers_in(self._cells)

    def summaries(self) -> set[int]:
        """Return the summary rows. A row for an election without a leader is never a summary."""
        summary_rows = self._labelled()
        unnumbered = self._unnumbered()
        if unnumbered is None:
            summary_rows |= self._last_block(summary_rows)
        else:
            summary_rows |= self._unnumbered_summaries(unnumbered, summary_rows)
        return {i for i in summary_rows if not NEVER.fullmatch(self._cells[i])}

    def _labelled(self) -> set[int]:
        """Return the rows that are labelled with the name of a statistic."""
        statistics = {label for label in self._counts if STATISTIC.fullmatch(label)}
        labelled: set[int] = set()
        start = 0
        for i, label in enumerate(self._labels):
            if label in statistics:
                # A label that occurs in several rows may be data, such as an "average" load.
                is_sure = self._counts[label] == 1 and label != "average"
                follows = i - 1 in labelled and self._labels[i - 1] != label
                if is_sure or follows or self._matches_label(i, range(start, i)):
                    labelled.add(i)
                start = i + 1
        # Rows with the same label must either all be summaries or all be samples.
        others = {label for i, label in enumerate(self._labels) if i not in labelled}
        return {i for i in labelled if self._labels[i] not in others}

    def _unnumbered(self) -> set[int] | None:
        """Return the rows that lack the serial number or date that the other rows have.

        The result is None if the rows are neither numbered nor dated.
        """
        cells = self._counters
        numbers = [cell for cell in cells if cell.isdecimal()]
        if 3 * len(numbers) <= len(cells) or not (counts_up(numbers) or counts_up(numbers[-3:])):
            numbers = [cell for cell in cells if _DATE.match(cell)]
            if 2 * len(numbers) <= len(cells):
                return None
        last = self.last_numbered = len(cells) - 1 - cells[::-1].index(numbers[-1])
        return {i for i, cell in enumerate(cells) if i > last or cell[:1].isalpha()}

    def _unnumbered_summaries(self, unnumbered: set[int], labelled: set[int]) -> set[int]:
        """Sort the unnumbered rows into summaries, which are returned, `ambiguous` and samples."""
        summary_rows = set(labelled)
        computed = self._computed_rows(unnumbered)
        for i in sorted(unnumbered - labelled):
            follows_summary = i - 1 in summary_rows
            if not is_number(self._cells[i]):
                if self._is_remark(i, follows_summary):
                    summary_rows.add(i)
            elif self._is_summary(i, follows_summary, is_computed=i in computed):
                summary_rows.add(i)
            elif self._has_label(i) and not any(map(str.isdigit, self._labels[i])):
                self.ambiguous.append(i)  # A label with a digit, such as "run7", names a sample.
        return summary_rows

    def _is_remark(self, row: int, follows_summary: bool) -> bool:
        """Return whether an unnumbered row without a time is a remark."""
        if unit_words(self._texts[row]):
            return False  # This may be a second heading, which changes the unit.
        if follows_summary:
            return True
        is_spreadsheet_error = self._cells[row].startswith("#")  # Such as #DIV/0!
        return self._has_label(row) and not is_spreadsheet_error

    def _is_summary(self, row: int, follows_summary: bool, is_computed: bool) -> bool:
        """Return whether the label, the position or the value of an unnumbered row excludes it."""
        label = self._labels[row]
        first_word = label.partition(" ")[0]
        if STATISTIC_OR_NAME.fullmatch(label) or STATISTIC.fullmatch(first_word):
            return True
        if _WARM_UP.match(label):
            return True
        if follows_summary and row > self.last_numbered and is_number(self._cells[row - 1]):
            return True  # The row continues a block of statistics below the samples.
        # A sample may equal a statistic by chance, so the label or the position must agree.
        follows_samples = row - 1 == self.last_numbered
        return is_computed and (self._has_label(row) or follows_samples or follows_summary)

    def _computed_rows(self, unnumbered: set[int]) -> set[int]:
        """Return the unnumbered rows whose value seems to be computed from the numbered rows."""
        values = self._values(i for i in range(len(self._cells)) if i not in unnumbered)
        if len(set(values)) < _SAMPLES_MIN:
            return set()
        total = math.fsum(values)
        statistics = [total, total / len(values), stdev(values), pstdev(values)]
        computed = {i for i in unnumbered if self._equals_any(i, statistics)}
        # The remaining signs are weaker, so they count only in a row with a label.
        smallest = min(values)
        weak_statistics = [median(values), len(values)]
        for i in filter(self._has_label, unnumbered):
            # A value far below all samples is a measure of their spread.
            is_spread = 2 * max(self._values([i]), default=math.inf) < smallest
            if is_spread or self._equals_any(i, weak_statistics):
                computed.add(i)
        return computed

    def _has_label(self, row: int) -> bool:
        """Return whether a row has a word in place of its serial number, or a unique label."""
        if self._counters[row][:1].isalpha():
            return True
        label = self._labels[row]
        return label[:1].isalpha() and self._counts[label] == 1

    def _last_block(self, labelled: set[int]) -> set[int]:
        """Return the block of summary rows at the end of the table.

        The block begins at the first definite summary. It is rejected if any of its rows resembles
        a sample.
        """
        labels = self._labels
        size = len(labels)
        top = size
        while top > max(1, size - _SUMMARY_MAX) and (
            self._counts[labels[top - 1]] == 1 or top - 1 in labelled or not labels[top - 1]
        ):
            top -= 1
        for i in range(top, size):
            samples = [j for j in range(i) if j not in labelled]
            is_name = STATISTIC_OR_NAME.fullmatch(labels[i]) is not None
            if (
                i in labelled
                or (is_name and self._matches_label(i, samples))
                or self.statistic(i, samples)
            ):
                # A label such as "n4" resembles the label of a sample such as "n3".
                stems = {labels[j].rstrip(_DIGITS) for j in samples} - {""}
                unknown = (label for label in labels[i:] if not STATISTIC_OR_NAME.fullmatch(label))
                if not any(label.rstrip(_DIGITS) in stems for label in unknown):
                    return set(range(i, size))
        return set()

    def _values(self, rows: Iterable[int]) -> list[float]:
        return [number[0] for i in rows if (number := self._numbers[i])]

    def _is_rounded(self, row: int, exact: float) -> bool:
        value, decimals = self._numbers[row] or (math.nan, 0)
        return abs(value - exact) <= 0.51 * 10.0**-decimals + 1e-5 * exact

    def _equals_any(self, row: int, statistics: Iterable[float]) -> bool:
        return any(self._is_rounded(row, statistic) for statistic in statistics)

    def statistic(self, row: int, above: Sequence[int]) -> str:
        """Return "sum" or "mean" if a row's value is the sum or mean of the rows in `above`.

        The result is an empty string if there is no match, or if the match could be a coincidence.
        """
        values = self._values(above)
        if len(set(values)) < _SAMPLES_MIN:
            return ""
        total = math.fsum(values)
        if total > 2 * max(values) and self._is_rounded(row, total):
            return "sum"
        numbers = [self._numbers[i] for i in (row, *above)]
        decimals = [number[1] if number else 0 for number in numbers]
        is_finer = decimals[0] > max(decimals[1:])
        return "mean" if is_finer and self._is_rounded(row, total / len(values)) else ""

    def _matches_label(self, row: int, above: Sequence[int]) -> bool:
        """Return whether a row's value matches the statistic that its label names.

        The statistic is computed from the rows listed in `above`.
        """
        values = self._values(above)
        label = self._labels[row].lower().rstrip(".:")
        if len(values) < 2:
            return False
        # A label such as "p50" is a percentile, unless the previous row is "p49".
        if label[1:2].isdigit():
            before = self._labels[above[-1]][1:]
            is_next = before.isdecimal() and len(before) < 4 and f"{int(before) + 1}" == label[1:]
            return not is_next
        total = math.fsum(values)
        named = {"min": [min(values)], "max": [max(values)], "n": [float(len(values))]}
        exact = named.get(label[:3], [total, total / len(values), median(values), len(values)])
        return self._equals_any(row, exact)
