"""Accounts for the columns beside the times that could change what the times mean."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import pairwise, permutations
from statistics import fmean, pstdev

from .._util.error_messages import show
from .._util.units import TIMES_MS
from .cells import (
    EMPTY,
    NEVER,
    STATISTIC,
    STATISTIC_OR_NAME,
    is_number,
    is_unit,
    numbers_in,
    truth_of,
    unit_words,
    words_of,
)
from .tables import COUNTER, Row, TextTable, counts_up

_GOOD = re.compile(
    r"ok|success\w*|succeeded|pass(?:ed)?|elected|done|complete\w*|converged|recovered|finished|valid"
    r"|good|healthy|stable|won|leader[ _]?(?:elected|found)|2\d\d|[✓✔✅].?",
    re.IGNORECASE,
)
_BAD = re.compile(
    r"fail\w*|err|errors?|time[d_ -]*out|censored|abort\w*|stuck|hung|dnf|ko|nok|invalid|leaderless"
    r"|cancel\w*|panic\w*|incomplete|unsuccessful|exception|(?:no|not)[ _-]?(?:leader|ok|quorum"
    r"|elected|converged)|gave[ _]up|[45]\d\d|[✗✘❌].?",
    re.IGNORECASE,
)
_STATUS = {"status", "outcome", "result", "verdict", "state"}
_FILLERS = {"is", "was", "has", "had", "did", "got", "new", "leader", "election", "failover", "run",
            "trial", "test", "message", "msg", "text", "reason", "flag", "occurred",
            "found"}  # fmt: skip
_CODES = re.compile(r"(?:exit|return|error|err) ?(?:code|status|no)|exit|rc|errno")
_NO_ERROR = {*EMPTY, "<nil>", "no error", "[]", "{}"} - {"x"}
_NOBODY = {"none", "null", "nil", "<nil>", "-1", "nobody", "no leader"}
_REMARKS = {
    "note",
    "notes",
    "comment",
    "comments",
    "remark",
    "remarks",
    "info",
    "detail",
    "details",
}
_COUNTS = {"count", "counts", "frequency", "freq", "weight", "occurrences", "anzahl"}
_RANKS = {"percentile", "quantile", "cdf", "ecdf", "ccdf", "pdf", "density", "cumulative", "pct",
          "percent", "probability", "fraction", "share", "proportion"}  # fmt: skip
_MAYBE_COUNTS = {"n", "p", "q", "samples", "elections", "runs", "trials", "hits", "total", "num"}
_STARTS = re.compile(
    r"kill|crash|start|stop|begin|began|fault|fail|inject|before|t0", re.IGNORECASE
)
_TALLY = re.compile(
    r"(?:^|[,;(] *|\b(?:n|num|total)[ _])(?:failed(?:[ _](?:election|run|trial|failover)s)?"
    r"|failures|timeouts|timed[ _]out|errors|no[ _]leader)(?:[ _]count)?"
    r"[ :=]+(\d{1,6})(?! ?[-\d.%]| ?m?s\b)"
    r"|\b(\d{1,6})(?: of \d+|/\d+)?(?: more)?(?: \w+s)? (?:failed|failures|timeouts|timed out)",
    re.IGNORECASE,
)
_CLOCK_MS = 60_000


def join_halves(table: TextTable, heading: Row) -> None:
    """Join two columns that are parts of one duration, such as elapsed.secs and elapsed.nanos."""
    parts = {}
    for i, name in enumerate(heading.cells[:200]):
        words = words_of(name)
        units = [x for x in words if x == "s" or (x in TIMES_MS and len(x) > 1)]
        if len(units) == 1:
            stem = " ".join(x for x in words if x not in (units[0], "subsec", "tv"))
            parts[i] = stem, TIMES_MS[units[0]], units[0]
    for (i, (stem, large_ms, unit)), (j, (other, small_ms, _)) in permutations(parts.items(), 2):
        if stem != other or not small_ms < large_ms <= 6e4 or unit == "min" and small_ms != 1e3:  # noqa: RUF021
            continue
        rows = [row for row in table.rows if is_number(row.cell(i)) or is_number(row.cell(j))]
        # Protocol buffers leave out a part that is 0.
        wholes, rests = (_values([row.cell(k) or "0" for row in rows]) for k in (i, j))
        if (
            not wholes
            or not rests
            or any(x % 1 for x in wholes)
            or max(rests) * small_ms >= large_ms
        ):
            continue
        pairs = [(x * large_ms, y * small_ms) for x, y in zip(wholes, rests, strict=True)]
        if small_ms >= 1 and all(x == round(y / large_ms) * large_ms for x, y in pairs):
            continue  # One column repeats the other, rounded.
        table.notes.append(f"{heading.cells[i]} and {heading.cells[j]} are added")
        for row, pair in zip(rows, pairs, strict=True):
            row.cells += [""] * (len(heading.cells) - len(row.cells))
            row.cells[i] = f"{sum(pair):.6f}"
        heading.cells[i] = f"{stem or 'duration'} (ms)"
        for row in (heading, *table.rows):
            del row.cells[j : j + 1]
        join_halves(table, heading)
        return


def unit_column(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> int | None:
    """Return the column with the unit of each time. Raises InputError if it has another unit."""
    for i, name in enumerate(names):
        words = words_of(name)
        own = {*words[:-1]} <= {"time", "duration", *words_of(names[column])}
        if i != column and own and words[-1:] in (["unit"], ["units"]):
            for row in rows:
                if row.cell(i).lower() not in EMPTY and not is_unit(row.cell(i)):
                    problem = f"{name} {show(row.cell(i), 20)}: must be a unit of time, such as ms"
                    raise table.file.fail(problem, row.line)
            return i
    has_units = all(is_unit(row.cell(column + 1)) for row in rows if is_number(row.cell(column)))
    return column + 1 if has_units else None


def failed_rows(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> set[int]:
    """Return the indices of the rows that another column marks as failed.

    Raises InputError if a column may mark failures, but its values are not understood.
    """
    failed: set[int] = set()
    times = [row.cell(column) for row in rows]
    for i, name in enumerate(names):
        cells = [row.cell(i) for row in rows]
        if i == column:
            continue
        distinct = {*cells}
        marks = _failure_marks(name, distinct)
        if marks is None and _may_mark_failures(name, cells, distinct, times):
            some = ", ".join(sorted(filter(None, distinct))[:3])[:60]
            problem = f"column {name} ({some}) may say that an election failed"
            remedy = "write ok or failed in a column named status, or delete the column"
            raise table.file.fail(f"{problem}; {remedy}")
        if own := {k for k, cell in enumerate(cells) if cell in (marks or ())}:
            failed |= own
            table.notes.append(f"column {name} marks {len(own):,} as failed")
    return failed


def _failure_marks(name: str, cells: set[str]) -> set[str] | None:
    """Return the values with which a column marks a failure, or None if it has no known outcome."""
    words = words_of(name)
    topic = " ".join(word for word in words if word not in _FILLERS)
    filled = {cell for cell in cells if cell.lower() not in _NO_ERROR}
    are_truths = all(truth_of(cell) is not None for cell in filled)
    is_bad = _BAD.fullmatch(topic) or _BAD.fullmatch(" ".join(words))
    if _CODES.fullmatch(topic) or (is_bad and are_truths):
        return {x for x in filled if truth_of(x) is not False and not _GOOD.fullmatch(x)}
    if is_bad and not any(map(is_number, filled)):  # The column has error messages.
        return {cell for cell in filled if not _GOOD.fullmatch(cell)}
    is_status = topic in _STATUS and not filled & {"0", "1"}
    has_leader = not topic and bool({"leader", "found"} & {*words}) and not filled & {"0", "1"}
    if are_truths and filled and (_GOOD.fullmatch(topic) or is_status or has_leader):
        return {cell for cell in filled if not truth_of(cell)}
    if topic in ("", "id", "winner", "elected") and {"leader", "winner", "elected"} & {*words}:
        return {cell for cell in cells if cell.lower() in _NOBODY} if filled else None
    is_status = topic.removesuffix(" code") in _STATUS
    if not is_status and any(map(is_number, filled)):
        return None
    bad = {
        x for x in filled if _BAD.fullmatch(re.split("[:(]", x)[0].strip()) or NEVER.fullmatch(x)
    }
    good = {cell for cell in filled if _GOOD.fullmatch(cell)}
    return bad if bad | good == filled and (is_status or (bad and good)) else None


def _may_mark_failures(
    name: str, cells: Sequence[str], distinct: set[str], times: Sequence[str]
) -> bool:
    words = {*words_of(name)} - _FILLERS
    texts = [cell for cell in distinct if cell and not is_number(cell)]
    has_bad_word = any(_BAD.fullmatch(x) for text in texts for x in (text, *words_of(text)))
    if words and words <= _STATUS | _REMARKS and has_bad_word:
        return True
    if (
        words
        and words <= _STATUS
        and 1 < len(distinct) <= 5
        and (not texts or any(map(_GOOD.fullmatch, texts)) or "state" not in words)
    ):
        return len(cells) > len(distinct) and (
            bool(texts) or "0" in distinct or "result" not in words
        )
    if len(distinct) != 2 or words & {"split", "round", "rounds", "term", "terms"}:
        return False
    # A harness often writes its time limit for a failure, and says so in a column of any name.
    groups = [
        _values([x for x, cell in zip(times, cells, strict=True) if cell == value])
        for value in distinct
    ]
    is_flag = all(truth_of(x) is not None or not x for x in distinct)
    return is_flag and any(
        len(late) > 2 and len({*rest}) > 5 and min(late) > max(2 * max(rest), 0.99 * max(late))
        for late, rest in permutations(groups)
    )


def check_tallies(table: TextTable, failures: int, size: int) -> None:
    """Raise InputError if a note or a field counts failed elections that the rows do not show."""
    kinds = ("title", "comment", "note", "row")
    for text in (*table.fields, *(x for kind in kinds for x in table.left_out.get(kind, ()))):
        if (match := _TALLY.search(text[:200])) and failures < int(
            match[1] or match[2]
        ) <= 2 * size:
            problem = f"{show(text, 40)} counts failed elections, but the times show {failures}"
            raise table.file.fail(f'{problem}; write "timeout" for each failed election')


def check_individual(
    table: TextTable, names: Sequence[str], rows: Sequence[Row], column: int
) -> None:
    """Raise InputError if the rows are the bins of a histogram, or percentiles."""
    rows = [row for row in rows if is_number(row.cell(column))]
    times = _values([row.cell(column) for row in rows])
    is_ordered = times in (sorted(times), sorted(times, reverse=True))
    for i, name in enumerate(names):
        cells, words = [row.cell(i) for row in rows], {*words_of(name)}
        if i == column or len({*cells}) < 2 or counts_up(cells):
            continue
        values = _values([cell.rstrip("% ") for cell in cells])
        are_bins = bool(values) and len({*times}) == len(times)
        are_labels = all(STATISTIC.fullmatch(x) or _is_percentile(x) for x in cells)
        is_count = bool(words & _COUNTS) and words <= _COUNTS | _MAYBE_COUNTS | _FILLERS | _RANKS
        is_rank = (words & _RANKS or words <= _MAYBE_COUNTS) and len(times) > 2
        # Sorted samples beside their ranks are still individual times.
        if values and _is_even(values) and len(values) > 20 and words & _RANKS:
            is_rank = len(values) in (21, 99, 100, 101) and "percentile" in words
        has_steps = len(names) == 2 and len(times) > 4 and _is_even(times) and not _is_even(values)
        has_steps = has_steps and times[1] - times[0] >= 5 and len({*cells}) > 3
        has_steps = has_steps and not (COUNTER.fullmatch(name) or unit_words(name))
        is_table = (is_rank and bool(values)) or (has_steps and are_bins)
        if (
            (is_count and are_bins)
            or (is_ordered and is_table)
            or (are_labels and len({*cells}) == len(cells))
        ):
            problem = f"column {name} makes this a table of counts or percentiles"
            raise table.file.fail(f"{problem}; give a file with one row for each measurement")


def _is_percentile(label: str) -> bool:
    return bool(STATISTIC_OR_NAME.fullmatch(label) or re.fullmatch(r"[pP]\d+[05]", label))


def _is_even(values: Sequence[float]) -> bool:
    gaps = [b - a for a, b in pairwise(values)]
    return len(gaps) > 1 and 0 < max(gaps) < 1.05 * min(gaps)


def check_no_clock(
    table: TextTable,
    names: Sequence[str],
    rows: Sequence[Row],
    column: int,
    times_ms: Sequence[float],
) -> None:
    """Raise InputError if the times are readings of a clock. `times_ms` belong to `rows`."""
    if len(rows) < 3:
        return
    gaps = [b - a for a, b in pairwise(times_ms)]
    rises = min(gaps) > 0
    remedy = "add a column failover_ms with the durations, or confirm the column with --column"
    for i, name in enumerate(names):
        cells = [row.cell(i) for row in rows]
        if i == column or counts_up(cells) or not (rises or _STARTS.search(name)):
            continue
        values = _values(cells)
        for unit_ms in (1.0, 1e3, 1e-3, 1e-6) if values and pstdev(values) else ():
            apart = [x - unit_ms * y for x, y in zip(times_ms, values, strict=True)]
            # Two readings of a clock are closer to each other than to those of the next row.
            alternates = rises and all(
                0 < abs(x) <= gap for x, gap in zip(apart, gaps, strict=False)
            )
            follows = (
                _STARTS.search(name) and min(apart) > 0 and pstdev(apart) < 0.3 * pstdev(times_ms)
            )
            if (alternates and (len(rows) > 5 or _STARTS.search(name))) or (
                follows and len(rows) > 5
            ):
                problem = f"{names[column]} rises with {name}, like two readings of a clock"
                raise table.file.fail(f"{problem}; {remedy}")
    if rises and times_ms[-1] > _CLOCK_MS and pstdev(gaps) < 0.5 * fmean(gaps) and len(gaps) > 4:
        raise table.file.fail(f"the times rise steadily, like the readings of a clock; {remedy}")


def _values(cells: Sequence[str]) -> list[float]:
    if not all(map(is_number, cells)):
        return []
    numbers = [number[0] for number in numbers_in(cells) if number and abs(number[0]) < 1e100]
    return numbers if len(numbers) == len(cells) else []
