"""Reads measured election times, grouped by benchmark or by the settings in a table."""

from __future__ import annotations

import math
import re
import warnings
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from .._util.arguments import reworded
from .._util.error_messages import Origin, listed
from .._util.units import MS_MAX, time_symbol
from .._util.wording import counted, joined, plural
from ..errors import Notice
from .benchmarks import ROUND_TIME, Benchmark, Output
from .cells import EMPTY, NEVER, truth_of
from .headings import ELECTIONS, Wanted
from .method import (
    INCIDENTS,
    LATER_TIMES,
    LEADER_CHANGED,
    STALL_MS,
    UNSTATED,
    VARIANT,
    Method,
    is_reference,
    methods_in,
)
from .outcomes import NONE, as_option, column_named
from .reading import Reading, announce
from .recognition import contents_of
from .run_summary import RunSummary
from .samples import Samples, samples_in
from .tables import Row, TextTable

POOLED = "none"
"""The value of --per that puts all rows into one group."""

_OF_RESULTS = re.compile(
    r"#|n|no|i|id|index|run|trial|test|iter\w*|attempt|rounds?|step|seed|(?:\w+_)?(?:terms?|leader"
    r"|node|server|host)|date|day|time\w*p|when|note|status|result|ok|success|unit",
    re.IGNORECASE,
)
"""Matches headings of columns that describe a single run rather than a setting of the run."""
_OF_SETTINGS = re.compile(
    r"timeout|heartbeat|interval|nodes|servers|size|config|setting|scenario|bench|variant|version"
    r"|strategy|mode|name|case|param|loss",
    re.IGNORECASE,
)


class ElectionTimes(NamedTuple):
    """The measured times of a group of elections.

    Attributes:
        times_ms: The time of each election in ms. It is inf if no leader was elected, and nan if
            the cell was empty.
        are_means: Whether each time is the mean of several elections.
        method: How the times were measured and written down.
        stalls_ms: The length of each stall, if the rows are stalls of the leader. `times_ms` then
            holds each row's `outcome_of_stall`.
        columns: Those of LATER_TIMES and INCIDENTS that a file of `raftfast measure` has.
    """

    times_ms: Sequence[float]
    are_means: bool = False
    method: Method = Method()
    stalls_ms: Sequence[float] = ()
    columns: Mapping[str, Sequence[float]] = {}

    @property
    def has_times(self) -> bool:
        """Whether at least one election has a finite time."""
        return any(map(math.isfinite, self.times_ms))


def read_elections(
    path: object, at: Origin, wanted: Wanted, per: str | None = None
) -> dict[str, ElectionTimes]:
    """Read and report the election times in a file, by benchmark or group, or under the key "".

    `per` has the comma-separated headings to group by, or POOLED. Rows that seem to come from
    different settings are refused. With `per`, a wanted column such as "nodes=3" selects a group.
    """
    contents = contents_of(path, at, Path(), spaces=False)
    if isinstance(contents, Output):
        if per not in (None, POOLED):
            raise contents.file.fail(f"is output of {contents.tool}, which --per cannot group")
        if {*wanted.failed_if} - {NONE}:
            problem = f"is output of {contents.tool}, which has no column for a rule"
            raise contents.file.fail(f"{problem}; use --failed-if none")
        return _of_benchmarks(contents, wanted)
    method, group = _method(contents[0]), wanted.column or ""
    is_group = per not in (None, POOLED) and "=" in group
    if is_group and not _has_headings(contents, group.lower()):
        wanted = wanted._replace(column=None, group=group)
    has_stalls = wanted.column is None and _has_headings(contents, STALL_MS, LEADER_CHANGED)
    # The other columns of `raftfast measure` are known to be neither outcomes nor settings.
    has_later = _has_headings(contents, "election_ms", "failover_ms", "followed_ms", "settled_s")
    is_own = bool(method.fault or has_stalls or has_later)
    rules = (NONE, *wanted.failed_if) if is_own else wanted.failed_if
    column = STALL_MS if has_stalls else wanted.column or ("election_ms" if has_later else None)
    samples = samples_in(contents, wanted._replace(column=column, failed_if=rules, per=per))
    if per is None and is_own:
        per = VARIANT if VARIANT in map(str.lower, samples.names) else POOLED
    columns = _per_columns(samples, per)
    groups = _groups(samples, columns)
    if columns and not is_own:
        _check_groups(samples, columns)
    if group and wanted.column is None:
        if group not in groups:
            raise samples.file.fail(f"has no group {group}, only {listed(groups, '; ')}")
        groups = {group: groups[group]}
    notes = [f"{counted(len(groups), 'group')} by {per}"] if per not in (None, POOLED) else []
    notes += _pooled(samples) if per is None else []
    left_out, used_names = {**samples.reading.left_out}, [samples.names[i] for i in columns]
    left_out["other column"] = [x for x in left_out["other column"] if x not in used_names]
    reading = samples.reading._replace(notes=(*samples.reading.notes, *notes), left_out=left_out)
    if method.fault:
        groups = {re.sub(f"(?i)^{VARIANT}=", "", name): rows for name, rows in groups.items()}
        # The rows are in the order of their arrival, so a faster variant may come first.
        comments = "\n".join([*contents[0].left_out["comment"], *contents[0].titles]) + "\n"
        groups = dict(sorted(groups.items(), key=lambda x: not is_reference(x[0], comments)))
        facts = f"measured by raftfast, with {method.servers} servers and the fault {method.fault}"
        reading = reading._replace(notes=(facts, *reading.notes), left_out={})
    if has_stalls:
        used = {"stall": len(samples.rows)}
        announce(reading._replace(used=used, column=LEADER_CHANGED, unit=None, left_out={}))
        return {
            f"{method.stalls_name} {name}".strip(): _stalls(samples, x, method)
            for name, x in groups.items()
        }
    announce(reading)
    method = replace(
        method,
        column=reading.column or "",
        unit=reading.unit or "",
        is_unit_given=samples.is_unit_given,
        failed_if=wanted.failed_if,
        stall_ms=None,
    )
    return {
        name: ElectionTimes(
            [samples.times_ms[i] for i in rows],
            method=method,
            columns=_columns(samples, rows) if is_own else {},
        )
        for name, rows in groups.items()
    }


def outcome_of_stall(leader_changed: bool, election_ms: float | None) -> float:
    """Return 0 if the leader survived a stall, 1 if it was replaced, or inf if nobody led."""
    return math.inf if election_ms == math.inf else float(leader_changed)


def _method(table: TextTable) -> Method:
    first, *others = methods_in([*table.left_out["comment"], *table.titles]) or [Method()]
    for other in others:
        if conflict := first.conflict(other):
            raise table.file.fail(
                "joins measurements that differ in {}: {} and {}".format(*conflict)
            )
    return first


def _has_headings(tables: Sequence[TextTable], *headings: str) -> bool:
    rows = (row for table in tables for row in table.rows[:20])
    return any({*headings} <= {*map(str.lower, row.cells)} for row in rows)


def _columns(samples: Samples, indices: Sequence[int]) -> dict[str, list[float]]:
    def value(row: Row, column: int) -> float:
        cell = row.cell(column).lower()
        if cell in EMPTY or NEVER.fullmatch(cell):
            return math.nan if cell in EMPTY else math.inf
        if not re.fullmatch(r"\d{1,9}(?:[.,]\d+)?", cell):
            raise samples.file.fail(f"{samples.names[column]} must be a number", row.line)
        return float(cell.replace(",", "."))

    return {
        name.lower(): [value(samples.rows[i], column) for i in indices]
        for column, name in enumerate(samples.names)
        if name.lower() in (*LATER_TIMES, *INCIDENTS)
    }


def _stalls(samples: Samples, indices: Sequence[int], method: Method) -> ElectionTimes:
    outcomes, lengths_ms = [], [samples.times_ms[i] for i in indices]
    for i, length_ms in zip(indices, lengths_ms, strict=True):
        cells = dict(zip(map(str.lower, samples.names), samples.rows[i].cells, strict=False))
        changed = truth_of(cells.get(LEADER_CHANGED, ""))
        if changed is None or not math.isfinite(length_ms):
            problem = f"must have a time in {STALL_MS}, and 0 or 1 in {LEADER_CHANGED}"
            raise samples.file.fail(problem, samples.rows[i].line)
        has_failed = NEVER.fullmatch(cells.get("election_ms", ""))
        outcomes.append(outcome_of_stall(changed, math.inf if has_failed else None))
    if method.stall_ms is None:  # Without comments, only the stalls themselves show the range.
        method = replace(method, stall_ms=UNSTATED)
    return ElectionTimes(
        outcomes, method=method, stalls_ms=lengths_ms, columns=_columns(samples, indices)
    )


def default_name(names: Sequence[str]) -> str | None:
    """Return the name if there is only one, or if only one mentions elections; otherwise None."""
    words = [heading.removesuffix("_ms") for heading in ELECTIONS]
    fitting = [name for name in names if len(names) == 1 or any(x in name.lower() for x in words)]
    return fitting[0] if len(fitting) == 1 else None


def _per_columns(samples: Samples, per: str | None) -> list[int]:
    if per is None or per == POOLED:
        return []
    columns = []
    for heading in map(str.strip, per.split(",")):
        if (column := column_named(heading, samples.names)) is None:
            problem = f"has no column {heading} for --per, only {listed(samples.names)}"
            raise samples.file.fail(problem)
        columns.append(column)
    return columns


def _groups(samples: Samples, columns: Sequence[int]) -> Mapping[str, Sequence[int]]:
    if not columns:
        return {"": range(len(samples.rows))}
    groups = defaultdict(list)
    for index, row in enumerate(samples.rows):
        groups[", ".join(f"{samples.names[i]}={row.cell(i)}" for i in columns)].append(index)
    return groups


def _pooled(samples: Samples) -> list[str]:
    """Return a note listing any settings columns whose different values are pooled.

    Raises InputError if the times depend on one of these columns.
    """
    effects = dict(_settings(samples, range(len(samples.rows))))
    if any(effects.values()):
        columns = _explaining(samples, [])
        what = f"{plural('column', len(columns))} {joined([samples.names[i] for i in columns])}"
        problem = f"seems to mix {len(_groups(samples, columns))} settings"
        per = as_option(samples.names, *columns)
        remedy = f"use --per {per} to separate them, or --per {POOLED} to pool them"
        raise samples.file.fail(f"{problem}, as the times vary with {what}; {remedy}")
    names = [samples.names[i] for i in effects]
    return [f"all values of {joined(names)} are pooled (separate them with --per)"] if names else []


def _check_groups(samples: Samples, given: list[int]) -> None:
    if (columns := _explaining(samples, given)) != given:
        problem = "a group still seems to mix several settings"
        remedy = reworded(f"use --per {as_option(samples.names, *columns)} to separate them")
        warnings.warn(f"warning: {samples.file.name}: {problem}; {remedy}", Notice, 2)


def _explaining(samples: Samples, columns: list[int]) -> list[int]:
    """Add settings to `columns`, the strongest first, until no group's times vary with another."""
    effects: dict[int, float] = defaultdict(float)
    for rows in _groups(samples, columns).values():
        for i, effect in _settings(samples, rows):
            effects[i] += effect
    if not any(effects.values()):
        return columns
    return _explaining(samples, [*columns, max(effects, key=effects.__getitem__)])


def _settings(samples: Samples, rows: Sequence[int]) -> Iterator[tuple[int, float]]:
    """Yield each column that seems to be a setting and varies in these rows, with its `_effect`."""
    times_ms = [samples.times_ms[row] for row in rows]
    for i, name in enumerate(samples.names):
        if i == samples.column or _OF_RESULTS.fullmatch(name):
            continue
        cells = [samples.rows[row].cell(i) for row in rows]
        count = len({*cells})
        if _is_outcome(cells, times_ms) or not 1 < count <= len(cells) / 3:
            continue
        # A test harness runs its settings either in consecutive blocks or in rotation.
        is_regular = sum(1 for _ in groupby(cells)) == count or cells[count:] == cells[:-count]
        if is_regular or _OF_SETTINGS.search(name):
            yield i, _effect(cells, times_ms)


def _is_outcome(cells: Sequence[str], times_ms: Sequence[float]) -> bool:
    """Return whether a column has one value for all elections with a leader."""
    return len({x for x, ms in zip(cells, times_ms, strict=True) if math.isfinite(ms)}) < 2


def _effect(cells: Sequence[str], times_ms: Sequence[float]) -> float:
    """Return how far the Kruskal-Wallis statistic exceeds its limit (p of about 0.001), or 0."""
    comparable_ms = (math.inf if math.isnan(time_ms) else time_ms for time_ms in times_ms)
    pairs = sorted(zip(comparable_ms, cells, strict=True))
    ranks = defaultdict(list)
    below = 0
    for _, equal in groupby(pairs, key=lambda pair: pair[0]):
        tied = [cell for _, cell in equal]
        for cell in tied:
            ranks[cell].append(below + (len(tied) - len(pairs)) / 2)
        below += len(tied)
    between = sum(sum(group) ** 2 / len(group) for group in ranks.values())
    degrees = len(ranks) - 1
    return max(0, 12 * between / (below * (below + 1)) - degrees - 7 * math.sqrt(2 * degrees))


def _of_benchmarks(output: Output, wanted: Wanted) -> dict[str, ElectionTimes]:
    chosen, metric = _choose(output, wanted.column)
    series, units = {}, set()
    columns: dict[str, None] = {}
    others: dict[str, None] = {}
    for benchmark in chosen:
        earlier = (x for x in benchmark.values if any(x == y.column for y in wanted.earlier))
        name = metric or next(earlier, next(iter(benchmark.values), ""))
        unit_ms = benchmark.units_ms.get(name, wanted.unit_ms)
        values = benchmark.values.get(name, [])
        if not values:
            series[benchmark.name] = _of_failures(benchmark, output.tool)
            continue
        if unit_ms is None:
            raise output.file.fail(f"the metric {name} names no unit of time; set one with --unit")
        times_ms = [value * unit_ms for value in values] + [math.inf] * benchmark.failures
        stated_ms = {key: x * unit_ms for key, x in benchmark.summaries.get(name, {}).items()}
        if not all(0 <= x <= MS_MAX or x == math.inf for x in (*times_ms, *stated_ms.values())):
            raise output.file.fail(f"the times of {benchmark.name} must be from 0 to 1e9 ms")
        if 0 in times_ms and not wanted.trusts_rows:
            problem = f"{benchmark.name} has a run of 0 {name}, but an election takes time"
            remedy = "make the benchmark fail if no leader is elected, or add --failed-if none"
            raise output.file.fail(f"{problem}; {remedy}")
        if stated_ms:
            run = RunSummary(len(times_ms), {**stated_ms})
        else:
            run = RunSummary.of(times_ms, are_means=benchmark.are_means)
        method = Method(
            column=name,
            unit=time_symbol(unit_ms),
            tool=output.tool,
            work=benchmark.work if name == ROUND_TIME else "",
            is_summary=bool(stated_ms),
            runs=(run,),
        )
        series[benchmark.name] = ElectionTimes(times_ms, benchmark.are_means, method)
        columns[name] = None
        units.add(unit_ms)
        others |= dict.fromkeys(other for other in benchmark.values if other != name)

    times_ms = [time_ms for sery in series.values() for time_ms in sery.times_ms]
    failures = times_ms.count(math.inf)
    what = chosen[0].name if len(chosen) == 1 else counted(len(chosen), "benchmark")
    notes = [f"{what or 'a benchmark'}, measured by {output.tool}"]
    notes += [f"{counted(failures, 'more run')} failed"] if failures else []
    if any(times.method.work for times in series.values()):
        problem = "whole rounds are compared, so a change in their work distorts the result"
        warnings.warn(f"warning: {output.file.name}: {problem}", Notice, 2)
    if any(benchmark.summaries for benchmark in chosen):
        notes.append("the file lists no rounds, so only their mean and standard deviation are used")
    elif any(benchmark.are_means for benchmark in chosen):
        notes.append("times are means of several iterations")
    unused = [name for name in output.benchmarks if name not in series]
    left_out = {**output.left_out, "benchmark": unused, "other metric": [*others]}
    column = ", ".join(columns) or None
    unit = joined([*map(time_symbol, sorted(units))]) if units else None
    used = {"time": len(times_ms) - failures}
    announce(Reading(output.file.name, used, column, unit, tuple(notes), left_out))
    return series


def _of_failures(benchmark: Benchmark, tool: str) -> ElectionTimes:
    failed = [math.inf] * benchmark.failures
    method = Method(tool=tool, runs=(RunSummary.of(failed),)) if failed else Method()
    return ElectionTimes(failed, method=method)


def selected(column: str, names: Sequence[str], metrics: Iterable[str] = ()) -> list[str]:
    """Return the names of the benchmarks that --column selects."""
    sought, _ = _name_and_metric(column, metrics)
    return [x for x in names if x.lower() == sought] or [x for x in names if sought in x.lower()]


def _name_and_metric(column: str, metrics: Iterable[str]) -> tuple[str, str | None]:
    sought = column.strip().lower()
    metric = next((x for x in metrics if f".{sought}".endswith(f".{x.lower()}")), None)
    return sought[: -len(metric)].removesuffix(".") if metric else sought, metric


def _choose(output: Output, column: str | None) -> tuple[list[Benchmark], str | None]:
    """Return the benchmarks and the metric that --column selects.

    The option can name a benchmark, a metric, or both in the form NAME.METRIC.
    """
    benchmarks = [*output.benchmarks.values()]
    if column is None:
        return benchmarks, None
    metrics = dict.fromkeys(metric for benchmark in benchmarks for metric in benchmark.values)
    sought, metric = _name_and_metric(column, metrics)
    if metric is not None:
        benchmarks = [x for x in benchmarks if metric in x.values or not x.values]
    names = selected(sought, [benchmark.name for benchmark in benchmarks])
    chosen = [benchmark for benchmark in benchmarks if benchmark.name in names]
    if not chosen:
        known = listed([*metrics, *output.benchmarks])
        raise output.file.fail(f"has no benchmark or metric {column}, only {known}")
    return chosen, metric
