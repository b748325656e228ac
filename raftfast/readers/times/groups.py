"""Groups the rows of a table by their settings, and detects mixed configurations."""

import math
import re
import warnings
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby

from raftfast._util.arguments import add_argument_hint
from raftfast._util.error_messages import listed
from raftfast._util.wording import joined, plural
from raftfast.errors import Notice
from raftfast.readers.columns.outcomes import as_option, column_named
from raftfast.readers.samples import Samples
from .kruskal_wallis import excess_over_chance

POOLED = "none"
"""The value of --per that puts all rows into one group."""

_RUN_HEADING = re.compile(
    r"#|n|no|i|id|index|run|trial|test|iter\w*|attempt|rounds?|step|seed|(?:\w+_)?(?:terms?|leader"
    r"|node|server|host)|date|day|time\w*p|when|note|status|result|ok|success|unit",
    re.IGNORECASE,
)
"""Matches headings of columns that describe a single run rather than a setting of the run."""
_SETTING_HEADING = re.compile(
    r"timeout|heartbeat|interval|nodes|servers|size|config|setting|scenario|bench|variant|version"
    r"|strategy|mode|name|case|param|loss",
    re.IGNORECASE,
)


def per_columns(samples: Samples, per: str | None) -> list[int]:
    if per is None or per == POOLED:
        return []
    columns = []
    for heading in map(str.strip, per.split(",")):
        if (column := column_named(heading, samples.names)) is None:
            problem = f"has no column {heading} for --per, only {listed(samples.names)}"
            raise samples.file.fail(problem)
        columns.append(column)
    return columns


def group_rows(samples: Samples, columns: Sequence[int]) -> Mapping[str, Sequence[int]]:
    if not columns:
        return {"": range(len(samples.rows))}
    groups = defaultdict(list)
    for index, row in enumerate(samples.rows):
        groups[", ".join(f"{samples.names[i]}={row.cell(i)}" for i in columns)].append(index)
    return groups


def pooling_notes(samples: Samples) -> list[str]:
    """Return a note listing any settings columns whose different values are pooled.

    Raises InputError if the times depend on one of these columns.
    """
    effects = dict(_setting_effects(samples, range(len(samples.rows))))
    if any(effects.values()):
        columns = _explanatory_columns(samples, [])
        column_phrase = (
            f"{plural('column', len(columns))} {joined([samples.names[i] for i in columns])}"
        )
        problem = f"seems to mix {len(group_rows(samples, columns))} configurations"
        per = as_option(samples.names, *columns)
        remedy = f"use --per {per} to separate them, or --per {POOLED} to pool them"
        raise samples.file.fail(f"{problem}, as the times vary with {column_phrase}; {remedy}")
    names = [samples.names[i] for i in effects]
    return [f"all values of {joined(names)} are pooled (separate them with --per)"] if names else []


def check_groups(samples: Samples, group_columns: list[int]) -> None:
    if (columns := _explanatory_columns(samples, group_columns)) != group_columns:
        problem = "a group still seems to mix several configurations"
        remedy = add_argument_hint(
            f"use --per {as_option(samples.names, *columns)} to separate them"
        )
        warnings.warn(f"warning: {samples.file.name}: {problem}; {remedy}", Notice, 2)


def _explanatory_columns(samples: Samples, columns: list[int]) -> list[int]:
    """Add setting columns, strongest first, until no further setting affects any group's times."""
    effects: dict[int, float] = defaultdict(float)
    for rows in group_rows(samples, columns).values():
        for i, effect in _setting_effects(samples, rows):
            effects[i] += effect
    if not any(effects.values()):
        return columns
    return _explanatory_columns(samples, [*columns, max(effects, key=effects.__getitem__)])


def _setting_effects(samples: Samples, rows: Sequence[int]) -> Iterator[tuple[int, float]]:
    """Yield each column that seems to be a setting and varies in these rows, with its effect."""
    times_ms = [samples.times_ms[row] for row in rows]
    for i, name in enumerate(samples.names):
        if i == samples.column or _RUN_HEADING.fullmatch(name):
            continue
        cells = [samples.rows[row].cell(i) for row in rows]
        count = len(set(cells))
        if _is_outcome(cells, times_ms) or not 1 < count <= len(cells) / 3:
            continue
        # A test harness runs its configurations either in consecutive blocks or in rotation.
        is_regular = sum(1 for _ in groupby(cells)) == count or cells[count:] == cells[:-count]
        if is_regular or _SETTING_HEADING.search(name):
            yield i, excess_over_chance(cells, times_ms)


def _is_outcome(cells: Sequence[str], times_ms: Sequence[float]) -> bool:
    """Return whether a column has one value for all elections with a leader."""
    return len({cell for cell, ms in zip(cells, times_ms, strict=True) if math.isfinite(ms)}) < 2
