"""Separates the samples in a column from summary rows, such as totals and averages.

A summary is recognised by its label, or by a value that equals a statistic of the rows above it. A
label such as "max" could also name a server, so it does not always suffice. `STATISTIC_OR_NAME`
matches such labels, and `STATISTIC` the unambiguous ones, such as "mean". `NEVER` matches a cell
for an election without a leader, such as "timeout".

A table records what is dropped. Its `left_out` is shown to the user, and its `fields` and `strays`
are later searched for signs of failed elections. `column.at` is the index of the samples' column.
"""

import math
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from functools import cached_property
from statistics import median, pstdev, stdev
from typing import NamedTuple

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
_ROUNDING = 0.51  # Rounding changes a number by up to half a unit of its last decimal place.
_RELATIVE_TOLERANCE = 1e-5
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

    classifier = _Classifier(rows, column.at)
    summary_rows, ambiguous_rows = classifier.classify()
    if not wanted.trusts_rows:
        for i in ambiguous_rows:
            problem = f"{show(rows[i].text, 40)} could be a measurement or a summary"
            remedy = _remedy(wanted, "number it")
            if classifier.is_among_samples(i):
                raise table.file.fail(f"{problem}; {remedy}", rows[i].line)
            table.report_ambiguity(f"{problem}, and is left out; {remedy}")
            summary_rows.add(i)
    left_out = table.left_out["row"]
    for i in sorted(summary_rows):
        row = rows[i]
        left_out.append(_label(row, column.at) or row.text)
        if row.filled > 1:  # A row with several non-empty cells may be a tally, such as "failed 3".
            table.fields.append(row.text)
        is_text_among_samples = classifier.is_among_samples(i) and not is_number(
            row.cell(column.at)
        )
        # `sections` holds the titles of further tables, by their line.
        if is_text_among_samples and row.line not in table.sections:
            table.strays.append(row.text)
    return [row for i, row in enumerate(rows) if i not in summary_rows]


def _drop_repeated_headings(table: TextTable, column: ChosenColumn) -> list[Row]:
    """Return the rows without the headings of further tables, whose titles are recorded."""
    if column.heading is None:
        return table.rows
    matching = {i for i, row in enumerate(table.rows) if row.cell(column.at) == column.name}
    if table.titles:  # If the first table has a title above its heading, the others may, too.
        above = [table.rows[i - 1] for i in sorted(matching) if i > 0]
        table.sections |= {row.line: row.text for row in above if _is_title(row)}
    # If the heading is empty, the matching rows merely lack a time.
    repeated = matching if column.name else set()
    # These rows are only counted, so their labels are empty.
    table.left_out["repeated heading"] += [""] * len(repeated)
    return [row for i, row in enumerate(table.rows) if i not in repeated]


def _is_title(row: Row) -> bool:
    return row.filled == 1 and row.is_text and not NEVER.fullmatch(row.text)


def _remedy(wanted: Wanted, edit: str) -> str:
    # Either option sets `trusts_rows`.
    option = 'rows = "all"' if wanted.is_latency else "--failed-if none"
    return f"to count the row, {edit} or add {option}, and otherwise delete it"


def _check_widths(table: TextTable, rows: Sequence[Row], width: int) -> None:
    """Raise InputError if a row has extra cells that may have displaced its numbers."""

    def number_pattern(row: Row) -> tuple[bool, ...]:
        return tuple(map(is_number, row.cells[:width]))

    wide_rows = [row for row in rows if row.cell(width)]
    if not wide_rows:
        return
    usual_patterns = {number_pattern(row) for row in rows if not row.cell(width)}
    for row in wide_rows:
        # Accept extra cells caused by a comma in a trailing remark, as they displace no numbers.
        is_unusual = usual_patterns and number_pattern(row) not in usual_patterns
        if is_number(row.cell(width)) or is_unusual:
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
    last = end - 1
    if wanted.trusts_rows or last <= _SAMPLES_MIN:
        return rows
    if statistic := _Classifier(rows, column=0).matching_statistic(last, above=range(last)):
        problem = f"{rows[-1].text} could be a sample or the {statistic} of those above it"
        raise table.file.fail(f"{problem}; {_remedy(wanted, 'move it up')}", rows[-1].line)
    return rows


def _is_remark(text: str) -> bool:
    label = text.replace(":", " ").replace("=", " ").partition(" ")[0]
    is_labelled = bool(STATISTIC.fullmatch(label) or STATISTIC_OR_NAME.fullmatch(label))
    is_field = ": " in text and label.isalpha()
    return not NEVER.fullmatch(text) and (is_labelled or is_field)


def _excludes_row(label: str) -> bool:
    first_word = label.partition(" ")[0]
    is_statistic = STATISTIC_OR_NAME.fullmatch(label) or STATISTIC.fullmatch(first_word)
    return bool(is_statistic or _WARM_UP.match(label))


def _label(row: Row, column: int) -> str:
    """Return the first non-empty cell of a row outside the column of samples."""
    return next((cell for i, cell in enumerate(row.cells) if cell and i != column), "")


class _Classification(NamedTuple):
    summaries: set[int]
    ambiguous: list[int]


class _Classifier:
    """The labels and the numbers of a table's rows. The methods refer to rows by their indices."""

    def __init__(self, rows: Sequence[Row], column: int) -> None:
        self._cells = [row.cell(column) for row in rows]
        self._labels = [_label(row, column) for row in rows]
        self._label_counts = Counter(self._labels)
        first_other_column = 1 if column == 0 else 0
        self._serials = [row.cell(first_other_column) for row in rows]
        self._texts = [row.text for row in rows]

    @cached_property
    def _numbers(self) -> list[tuple[float, int] | None]:
        """The value and the number of decimal places of each row that has a number."""
        return numbers_in(self._cells)

    @cached_property
    def _last_numbered(self) -> int | None:
        """The last row with a serial number or a date, or None if too few rows have one."""
        cells = self._serials
        serials = [cell for cell in cells if cell.isdecimal()]
        is_numbered = 3 * len(serials) > len(cells) and (
            counts_up(serials) or counts_up(serials[-3:])
        )
        if not is_numbered:
            serials = [cell for cell in cells if _DATE.match(cell)]
            if 2 * len(serials) <= len(cells):
                return None
        return next(i for i in reversed(range(len(cells))) if cells[i] == serials[-1])

    def is_among_samples(self, row: int) -> bool:
        return self._last_numbered is not None and row < self._last_numbered

    def classify(self) -> _Classification:
        labelled = self._labelled_summaries()
        if self._last_numbered is None:
            found = _Classification(labelled | self._last_block(labelled), ambiguous=[])
        else:
            found = self._classify_unnumbered(labelled, self._last_numbered)
        summaries = {i for i in found.summaries if not NEVER.fullmatch(self._cells[i])}
        return _Classification(summaries, found.ambiguous)

    def _labelled_summaries(self) -> set[int]:
        """Return the rows that are labelled with the name of a statistic."""
        statistics = {label for label in self._label_counts if STATISTIC.fullmatch(label)}
        labelled: set[int] = set()
        block_start = 0
        for i, label in enumerate(self._labels):
            if label in statistics:
                # The label "average" may be data, as for a load.
                is_sure = self._label_counts[label] == 1 and label != "average"
                follows_summary = i - 1 in labelled and self._labels[i - 1] != label
                if is_sure or follows_summary or self._matches_label(i, range(block_start, i)):
                    labelled.add(i)
                block_start = i + 1
        # Rows with the same label must either all be summaries or all be samples.
        sample_labels = {label for i, label in enumerate(self._labels) if i not in labelled}
        return {i for i in labelled if self._labels[i] not in sample_labels}

    def _classify_unnumbered(self, labelled: set[int], last_numbered: int) -> _Classification:
        unnumbered = {
            i for i, cell in enumerate(self._serials) if i > last_numbered or cell[:1].isalpha()
        }
        computed = self._computed_rows(unnumbered)
        summaries = set(labelled)
        ambiguous = []
        for i in sorted(unnumbered - labelled):
            follows_summary = i - 1 in summaries
            if not is_number(self._cells[i]):
                if self._is_remark(i, follows_summary):
                    summaries.add(i)
                continue
            continues_block = (
                follows_summary and i > last_numbered and is_number(self._cells[i - 1])
            )
            # A sample may equal a statistic by chance, so the label or the position must agree.
            is_set_apart = self._has_label(i) or i == last_numbered + 1 or follows_summary
            if (
                _excludes_row(self._labels[i])
                or continues_block
                or (i in computed and is_set_apart)
            ):
                summaries.add(i)
            elif self._has_label(i) and not any(map(str.isdigit, self._labels[i])):
                ambiguous.append(i)  # A label with a digit, such as "run7", names a sample.
        return _Classification(summaries, ambiguous)

    def _is_remark(self, row: int, follows_summary: bool) -> bool:
        """Return whether an unnumbered row without a time is a remark."""
        if unit_words(self._texts[row]):
            return False  # This may be a second heading, which changes the unit.
        if follows_summary:
            return True
        is_spreadsheet_error = self._cells[row].startswith("#")  # Such as #DIV/0!
        return self._has_label(row) and not is_spreadsheet_error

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
        if self._serials[row][:1].isalpha():
            return True
        label = self._labels[row]
        return label[:1].isalpha() and self._label_counts[label] == 1

    def _last_block(self, labelled: set[int]) -> set[int]:
        """Return the block of summary rows at the end of a table without serial numbers.

        The block begins at the first definite summary below which no row resembles a sample.
        """
        labels = self._labels
        size = len(labels)
        top = size
        while top > max(1, size - _SUMMARY_MAX):
            label = labels[top - 1]
            is_sample = label and self._label_counts[label] > 1 and top - 1 not in labelled
            if is_sample:
                break
            top -= 1

        for start in range(top, size):
            samples = [i for i in range(start) if i not in labelled]
            if start in labelled or self._summarises(start, samples):
                # A label such as "n4" resembles the label of a sample such as "n3".
                stems = {labels[i].rstrip(_DIGITS) for i in samples} - {""}
                unknown = (text for text in labels[start:] if not STATISTIC_OR_NAME.fullmatch(text))
                if not any(text.rstrip(_DIGITS) in stems for text in unknown):
                    return set(range(start, size))
        return set()

    def _summarises(self, row: int, above: Sequence[int]) -> bool:
        if STATISTIC_OR_NAME.fullmatch(self._labels[row]) and self._matches_label(row, above):
            return True
        return bool(self.matching_statistic(row, above))

    def _values(self, rows: Iterable[int]) -> list[float]:
        numbers = self._numbers
        return [value for value, _ in filter(None, (numbers[i] for i in rows))]

    def _decimals(self, row: int) -> int:
        _, decimals = self._numbers[row] or (math.nan, 0)
        return decimals

    def _equals_any(self, row: int, statistics: Iterable[float]) -> bool:
        number = self._numbers[row]
        if number is None:
            return False
        value, decimals = number
        rounding = _ROUNDING * 10.0**-decimals
        return any(
            abs(value - exact) <= rounding + _RELATIVE_TOLERANCE * exact for exact in statistics
        )

    def matching_statistic(self, row: int, above: Sequence[int]) -> str:
        """Return "sum" or "mean" if a row's value is the sum or mean of the rows in `above`.

        The result is an empty string if there is no match, or if the match could be a coincidence.
        """
        values = self._values(above)
        if len(set(values)) < _SAMPLES_MIN:
            return ""
        total = math.fsum(values)
        if total > 2 * max(values) and self._equals_any(row, [total]):
            return "sum"
        # A sample may equal the mean, but rarely has more decimal places than the others.
        is_mean = self._equals_any(row, [total / len(values)])
        return "mean" if is_mean and self._decimals(row) > max(map(self._decimals, above)) else ""

    def _matches_label(self, row: int, above: Sequence[int]) -> bool:
        """Return whether a row's value matches the statistic that its label names.

        The statistic is computed from the rows listed in `above`.
        """
        values = self._values(above)
        label = self._labels[row].lower().rstrip(".:")
        if len(values) < 2:
            return False
        # A label such as "p50" is a percentile, unless it continues a series of names after "p49".
        if label[1:2].isdigit():
            before = self._labels[above[-1]][1:]
            is_next = before.isdecimal() and len(before) < 4 and f"{int(before) + 1}" == label[1:]
            return not is_next
        total = math.fsum(values)
        if label.startswith("min"):
            statistics = [min(values)]
        elif label.startswith("max"):
            statistics = [max(values)]
        elif label == "n":
            statistics = [len(values)]
        else:
            statistics = [total, total / len(values), median(values), len(values)]
        return self._equals_any(row, statistics)
