"""Finds units and parts of durations in other columns, and tables that hold no durations."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import pairwise, permutations
from statistics import fmean, median, pstdev

from raftfast._util.error_messages import show
from raftfast._util.units import TIMES_MS
from raftfast._util.wording import joined
from raftfast.readers.tables.cells import (
    EMPTY,
    HEADING,
    STATISTIC,
    STATISTIC_OR_NAME,
    Unit,
    is_number,
    is_unit,
    numbers_in,
    rough_times_ms,
    split_words,
    unit_words,
)
from raftfast.readers.tables.text_tables import COUNTER, Row, TextTable, counts_up
from .outcomes import as_option

_COUNTS = {"count", "counts", "frequency", "freq", "weight", "occurrences", "anzahl"}
_RANKS = {
    "percentile",
    "quantile",
    "cdf",
    "ecdf",
    "ccdf",
    "pdf",
    "density",
    "cumulative",
    "pct",
    "percent",
    "probability",
    "fraction",
    "share",
    "proportion",
}
_MAYBE_COUNTS = {"n", "p", "q", "samples", "elections", "runs", "trials", "hits", "total", "num"}
_EXTREME = re.compile(r"min|max", re.IGNORECASE)
_STATISTIC_WORD = re.compile(
    r"(?:(?<![A-Za-z])|(?<=[a-z])(?=[A-Z]))"  # A word begins, also in camelCase.
    r"(?i:m(?:in|ax)(?:imum)?|mean|avg|average|med(?:ian)?|std?.?dev(?:iation)?|st?d"
    r"|p\d\d+|\d\d(?:th)?.?(?:%|percentile))(?![a-z])"
)
_AVERAGE = re.compile(r"mean|av|med|p?50", re.IGNORECASE)
_UPPER_END = re.compile(r"max|p?9|p100", re.IGNORECASE)
_AVERAGES_RATIO_MAX = 3  # Even split votes hardly move a mean further from its median.
_STARTS = re.compile(
    r"kill|crash|start|stop|begin|began|fault|fail|inject|before|t0", re.IGNORECASE
)
_TIMESTAMP_HEADING = re.compile(
    r"(?:t_|new.?)?(?:leader.?)?(?:elected|end|at)(?![a-z])", re.IGNORECASE
)
_PERCENTILE = re.compile(r"[pP]\d+[05]")
_CLOCK_MS = 60_000  # By convention, steadily rising times beyond a minute are not elections.
_CLOCK_UNITS_MS = (1.0, 1e3, 1e-3, 1e-6)  # A clock may count in ms, s, us or ns.
_TREND_ROWS_MIN = 6  # By convention, a trend in fewer rows may be due to chance.


def join_duration_parts(table: TextTable, heading: Row) -> None:
    """Join two columns that are parts of one duration, such as elapsed.secs and elapsed.nanos."""
    parts = {}
    for i, name in enumerate(heading.cells[:200]):
        words = split_words(name)
        units = [word for word in words if _is_unit_word(word)]
        if len(units) == 1:
            stem = " ".join(word for word in words if word not in (units[0], "subsec", "tv"))
            parts[i] = stem, TIMES_MS[units[0]], units[0]
    for (i, (stem, large_ms, unit)), (j, (other, small_ms, _)) in permutations(parts.items(), 2):
        # Beside any unit but seconds, "min" more likely means a minimum.
        is_minimum = unit == "min" and small_ms != TIMES_MS["s"]
        if stem != other or is_minimum or not small_ms < large_ms <= TIMES_MS["min"]:
            continue
        rows = [row for row in table.rows if is_number(row.cell(i)) or is_number(row.cell(j))]
        # Protocol buffers leave out a part that is 0.
        wholes = _values([row.cell(i) or "0" for row in rows])
        remainders = _values([row.cell(j) or "0" for row in rows])
        if not _are_parts(wholes, large_ms, remainders, small_ms):
            continue
        table.notes.append(f"{heading.cells[i]} and {heading.cells[j]} are added")
        for row, whole, remainder in zip(rows, wholes, remainders, strict=True):
            row.cells += [""] * (len(heading.cells) - len(row.cells))
            parts_ms = (whole * large_ms, remainder * small_ms)
            row.cells[i] = f"{sum(parts_ms):.6f}"
        heading.cells[i] = f"{stem or 'duration'} (ms)"
        for row in (heading, *table.rows):
            del row.cells[j : j + 1]
        join_duration_parts(table, heading)
        return


def _are_parts(
    wholes: Sequence[float], large_ms: float, remainders: Sequence[float], small_ms: float
) -> bool:
    """Return whether two columns hold a whole number of large units, and the remainder."""
    if not wholes or not remainders:
        return False
    if any(whole % 1 for whole in wholes) or max(remainders) * small_ms >= large_ms:
        return False
    # One column may merely repeat the other, rounded.
    rounded = [round(remainder * small_ms / large_ms) for remainder in remainders]
    is_copy = small_ms >= 1 and list(wholes) == rounded
    return not is_copy


def _is_unit_word(word: str) -> bool:
    """Return whether a word of a heading is a unit. The only one-letter unit is "s"."""
    return word == "s" or (word in TIMES_MS and len(word) > 1)


def cells_with_units(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> list[str]:
    """Return the cells of a column, each with its unit if another column states the units."""
    if (units := _unit_column(table, names, rows, column)) is None:
        return [row.cell(column) for row in rows]
    pairs = ((row.cell(column), row.cell(units)) for row in rows)
    return [
        f"{cell} {unit}" if cell[-1:].isdigit() and is_unit(unit) else cell for cell, unit in pairs
    ]


def _unit_column(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> int | None:
    """Return the column with the unit of each time. Raises InputError if it has another unit."""
    for i, name in enumerate(names):
        words = split_words(name)
        describes_column = set(words[:-1]) <= {"time", "duration", *split_words(names[column])}
        if i != column and describes_column and words[-1:] in (["unit"], ["units"]):
            for row in rows:
                if row.cell(i).lower() not in EMPTY and not is_unit(row.cell(i)):
                    problem = f"{name} {show(row.cell(i), 20)}: must be a unit of time, such as ms"
                    raise table.file.fail(problem, row.line)
            return i
    has_units = all(is_unit(row.cell(column + 1)) for row in rows if is_number(row.cell(column)))
    return column + 1 if has_units else None


def check_individual_times(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int, option: str | None
) -> None:
    """Report rows that look like bins or percentiles. Without an `option` to offer, only warn."""
    if len(names) == 1 and column == 0:
        return
    rows = [row for row in rows if is_number(row.cell(column))]
    times = _values([row.cell(column) for row in rows])
    is_ordered = times in (sorted(times), sorted(times, reverse=True))
    for i, name in enumerate(names):
        cells = [row.cell(i) for row in rows]
        words = set(split_words(name))
        if i == column or len(set(cells)) < 2 or counts_up(cells):
            continue
        values = _values([cell.rstrip("% ") for cell in cells])
        are_bins = bool(values) and len(set(times)) == len(times)
        is_count = bool(words & _COUNTS) and words <= _COUNTS | _MAYBE_COUNTS | _RANKS
        has_steps = len(names) == 2 and _has_even_steps(times, name, cells, values)
        is_histogram = are_bins and (is_count or has_steps)
        is_distribution = is_ordered and (is_histogram or _are_ranks(words, values))
        is_table = is_distribution or _name_statistics(cells)
        may_be_table = (is_count and are_bins) or "percentile" in words
        if is_table or (option and may_be_table):
            problem = f"column {name} suggests a table of counts or percentiles"
            remedy = "give a file with one row for each measurement"
            if option:
                remedy += f", or confirm column {names[column]} with {option}"
            table.report_ambiguity(f"{problem}; {remedy}", is_table and option is not None)


def check_no_statistics(table: TextTable, names: Sequence[str], column: int) -> None:
    """Raise InputError if several columns hold statistics of the time in `column`."""
    statistics = []
    for i, name in enumerate(names):
        # A spreadsheet may have a mean beside only its first time.
        is_filled = 2 * sum(is_number(row.cell(i)) for row in table.rows) > len(table.rows)
        if _STATISTIC_WORD.search(name) and _subject(name) <= _subject(names[column]) and is_filled:
            statistics.append(name)
    if names[column] not in statistics:
        # Unless they name the time, the statistics may describe requests during each election.
        unnamed = [name for name in statistics if not _subject(name)]
        if not all(_can_summarise(table, names, name, names[column]) for name in unnamed):
            statistics = [name for name in statistics if name not in unnamed]
        # Beside a single time, "min" and "max" may be the range of the timeouts.
        if all(map(_EXTREME.search, statistics)):
            return
    if len(statistics) > 1:
        problem = f"has the statistics {joined(statistics)}, so its rows are not single elections"
        remedy = "give a file with one row for each election, or choose a statistic with --column"
        raise table.file.fail(f"{problem}; {remedy}")


def _can_summarise(table: TextTable, names: Sequence[str], statistic: str, time: str) -> bool:
    """Return whether a statistic could describe the elections whose average is headed `time`."""

    def typical_ms(name: str, other: str) -> float:
        words = split_words(_STATISTIC_WORD.sub(" ", f"{name} {other}"))
        unit = next(filter(_is_unit_word, words), "ms")
        column = names.index(name)
        cells = [row.cell(column) for row in table.rows]
        times_ms = rough_times_ms(cells, Unit(TIMES_MS[unit], HEADING))
        return median(times_ms.values() or [0.0])

    statistic_ms = typical_ms(statistic, time)
    time_ms = typical_ms(time, statistic)
    kind = _STATISTIC_WORD.findall(statistic)[0]
    if _AVERAGE.match(kind):
        return time_ms / _AVERAGES_RATIO_MAX <= statistic_ms <= time_ms * _AVERAGES_RATIO_MAX
    if _UPPER_END.match(kind):
        return statistic_ms >= time_ms
    return True


def _subject(heading: str) -> set[str]:
    return set(split_words(_STATISTIC_WORD.sub(" ", heading))) - {"time", "in", *TIMES_MS}


def _has_even_steps(
    times: Sequence[float], name: str, cells: Sequence[str], values: Sequence[float]
) -> bool:
    """Return whether the times rise like bins, beside a column `name` that could hold counts."""
    if len(times) <= 4 or not _is_evenly_spaced(times) or _is_evenly_spaced(values):
        return False
    if times[1] - times[0] < 5 or len(set(cells)) <= 3:
        return False
    return not (COUNTER.fullmatch(name) or unit_words(name))


def _are_ranks(heading_words: set[str], values: Sequence[float]) -> bool:
    """Return whether a column seems to hold the ranks of a table of percentiles."""
    if len(values) > 20 and _is_evenly_spaced(values):
        return False  # Sorted samples beside their ranks are still individual times.
    return len(values) > 2 and bool(heading_words & _RANKS or heading_words <= _MAYBE_COUNTS)


def _name_statistics(cells: Sequence[str]) -> bool:
    """Return whether each cell names a different statistic, such as "mean" or "p95"."""
    patterns = (STATISTIC, STATISTIC_OR_NAME, _PERCENTILE)
    are_names = all(any(pattern.fullmatch(cell) for pattern in patterns) for cell in cells)
    return are_names and len(set(cells)) == len(cells)


def _is_evenly_spaced(values: Sequence[float]) -> bool:
    gaps = [b - a for a, b in pairwise(values)]
    return len(gaps) > 1 and 0 < max(gaps) < 1.05 * min(gaps)


def check_no_clock(
    table: TextTable,
    names: Sequence[str],
    rows: Sequence[Row],
    column: int,
    times_ms: Sequence[float],
) -> None:
    """Report times that look like the readings of a clock. `times_ms` has a time for each row."""
    if len(rows) < 3:
        return
    gaps = [b - a for a, b in pairwise(times_ms)]
    rises = min(gaps) > 0
    has_trend = rises and len(rows) >= _TREND_ROWS_MIN
    is_timestamp = bool(_TIMESTAMP_HEADING.match(names[column]))
    remedy = (
        f"write durations instead, or confirm the column with --column {as_option(names, column)}"
    )
    for i, name in enumerate(names):
        cells = [row.cell(i) for row in rows]
        is_start = bool(_STARTS.search(name)) and "detect" not in name.lower()
        may_be_clock = is_start or has_trend
        if i == column or counts_up(cells) or not may_be_clock:
            continue
        values = _values(cells)
        if not values or pstdev(values) == 0:
            continue
        for unit_ms in _CLOCK_UNITS_MS:
            if _share_clock(times_ms, [unit_ms * value for value in values], is_start):
                problem = f"{names[column]} rises with {name}, like two readings of a clock"
                table.report_ambiguity(f"{problem}; {remedy}", is_confirmed=rises or is_timestamp)
    if has_trend and times_ms[-1] > _CLOCK_MS and pstdev(gaps) < 0.5 * fmean(gaps):
        raise table.file.fail(f"the times rise steadily, like the readings of a clock; {remedy}")


def _share_clock(times_ms: Sequence[float], others_ms: Sequence[float], is_start: bool) -> bool:
    """Return whether two columns look like readings of the same clock."""
    offsets_ms = [time - other for time, other in zip(times_ms, others_ms, strict=True)]
    gaps_ms = [b - a for a, b in pairwise(times_ms)]
    # A row's two clock readings are closer to each other than to the next row's readings.
    if all(0 < abs(offset) <= gap for offset, gap in zip(offsets_ms, gaps_ms, strict=False)):
        return True
    if not is_start or len(times_ms) < _TREND_ROWS_MIN:
        return False
    # Even if the rows are not in order, each end follows its start by a similar time.
    return min(offsets_ms) > 0 and pstdev(offsets_ms) < 0.3 * pstdev(times_ms)


def _values(cells: Sequence[str]) -> list[float]:
    if not all(map(is_number, cells)):
        return []
    numbers = [number[0] for number in numbers_in(cells) if number and abs(number[0]) < 1e100]
    return numbers if len(numbers) == len(cells) else []
