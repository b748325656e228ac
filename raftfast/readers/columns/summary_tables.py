"""Recognises tables whose rows summarise many elections: histograms, percentiles and averages."""

import re
from collections.abc import Sequence
from itertools import pairwise
from statistics import median

from raftfast._util.units import TIMES_MS
from raftfast._util.wording import joined
from raftfast.readers.tables.cells import (
    HEADING,
    STATISTIC,
    STATISTIC_OR_NAME,
    Unit,
    column_values,
    is_number,
    is_unit_word,
    rough_times_ms,
    split_words,
    unit_words,
)
from raftfast.readers.tables.text_tables import COUNTER, Row, TextTable, counts_up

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
_COUNTS_OR_RANKS = {"n", "p", "q", "samples", "elections", "runs", "trials", "hits", "total", "num"}
_EXTREME = re.compile(r"min|max", re.IGNORECASE)
_STATISTIC_WORD = re.compile(
    r"(?:(?<![A-Za-z])|(?<=[a-z])(?=[A-Z]))"  # A word begins, also in camelCase.
    r"(?i:m(?:in|ax)(?:imum)?|mean|avg|average|med(?:ian)?|std?.?dev(?:iation)?|st?d"
    r"|p\d\d+|\d\d(?:th)?.?(?:%|percentile))(?![a-z])"
)
_AVERAGE = re.compile(r"mean|av|med|p?50", re.IGNORECASE)
_UPPER_END = re.compile(r"max|p?9|p100", re.IGNORECASE)
_AVERAGES_RATIO_MAX = 3  # Even split votes hardly move a mean further from its median.
_PERCENTILE = re.compile(r"[pP]\d+[05]")  # Other labels, such as p1 or p12, may name processes.
# By convention, a histogram without a telling heading has at least these dimensions.
_BINS_MIN = 5
_BIN_WIDTH_MIN = 5
_DISTINCT_COUNTS_MIN = 4
_RANKS_MIN, _EVEN_RANKS_MAX = 3, 20  # Percentiles in steps of 5 % fill 20 rows.
_EVEN_GAPS_RATIO_MAX = 1.05  # Rounding makes equal steps differ slightly.


def check_individual_times(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int, option: str | None
) -> None:
    """Report another column that makes the times in `column` look like bins or percentiles.

    Clear signs raise InputError, and weak signs cause a warning. Both offer `option` to confirm the
    column. If the user has already done so, `option` is None, and clear signs only cause a warning.
    """
    if len(names) == 1 and column == 0:
        return
    rows = [row for row in rows if is_number(row.cell(column))]
    times = column_values([row.cell(column) for row in rows])
    is_ordered = times in (sorted(times), sorted(times, reverse=True))
    for i, name in enumerate(names):
        cells = [row.cell(i) for row in rows]
        words = set(split_words(name))
        if i == column or len(set(cells)) < 2 or counts_up(cells):
            continue  # A constant or a row number says nothing about the times.
        values = column_values([cell.rstrip("% ") for cell in cells])
        # A histogram lists each time once, beside a count.
        may_be_bins = bool(values) and len(set(times)) == len(times)
        has_counts = may_be_bins and _names_count(words)
        has_steps = may_be_bins and len(names) == 2 and _has_even_steps(times, name, cells, values)
        # Histograms and percentiles are sorted by time. In other tables, a heading proves little.
        is_distribution = is_ordered and (has_counts or has_steps or _are_ranks(words, values))
        is_clear_sign = is_distribution or _are_statistic_names(cells)
        is_weak_sign = has_counts or "percentile" in words
        if is_clear_sign or (option and is_weak_sign):
            problem = f"column {name} suggests a table of counts or percentiles"
            remedy = "give a file with one row for each measurement"
            if option:
                remedy += f", or confirm column {names[column]} with {option}"
            is_error = is_clear_sign and option is not None
            table.report_ambiguity(f"{problem}; {remedy}", is_error)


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
        """Return a column's median. A heading without a unit takes the `other` heading's unit."""
        words = split_words(_STATISTIC_WORD.sub(" ", f"{name} {other}"))
        unit = next(filter(is_unit_word, words), "ms")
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
    """Return what a heading measures, such as {"failover"} for "mean failover time (ms)"."""
    return set(split_words(_STATISTIC_WORD.sub(" ", heading))) - {"time", "in", *TIMES_MS}


def _names_count(heading_words: set[str]) -> bool:
    """Return whether a heading counts measurements, unlike a heading such as "retry count"."""
    other_words = heading_words - _COUNTS - _COUNTS_OR_RANKS - _RANKS
    return bool(heading_words & _COUNTS) and not other_words


def _has_even_steps(
    times: Sequence[float], name: str, cells: Sequence[str], values: Sequence[float]
) -> bool:
    """Return whether the times rise like bins, beside a column `name` that could hold counts."""
    if len(times) < _BINS_MIN or not _is_evenly_spaced(times) or _is_evenly_spaced(values):
        return False
    if times[1] - times[0] < _BIN_WIDTH_MIN or len(set(cells)) < _DISTINCT_COUNTS_MIN:
        return False  # The bins would be too narrow, or their counts too much alike.
    return not (COUNTER.fullmatch(name) or unit_words(name))


def _are_ranks(heading_words: set[str], values: Sequence[float]) -> bool:
    """Return whether a column seems to hold the ranks of a table of percentiles."""
    if len(values) > _EVEN_RANKS_MAX and _is_evenly_spaced(values):
        return False  # Sorted samples beside their ranks are still individual times.
    names_rank = bool(heading_words & _RANKS) or heading_words <= _COUNTS_OR_RANKS
    return names_rank and len(values) >= _RANKS_MIN


def _are_statistic_names(cells: Sequence[str]) -> bool:
    """Return whether each cell names a different statistic, such as "mean" or "p95"."""
    patterns = (STATISTIC, STATISTIC_OR_NAME, _PERCENTILE)
    are_names = all(any(pattern.fullmatch(cell) for pattern in patterns) for cell in cells)
    return are_names and len(set(cells)) == len(cells)


def _is_evenly_spaced(values: Sequence[float]) -> bool:
    gaps = [b - a for a, b in pairwise(values)]
    return len(gaps) > 1 and 0 < max(gaps) < _EVEN_GAPS_RATIO_MAX * min(gaps)
