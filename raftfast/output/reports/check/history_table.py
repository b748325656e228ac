"""The table of a history, with a row for each version and a column for each metric."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from raftfast._util.wording import number_text
from raftfast.checks.history.result import HistoryStep, Trend, Version
from raftfast.checks.result import as_changes, unit_suffix
from raftfast.output.reports.document import CodeText, Strong, Table, TwoLines
from raftfast.statistics.differences import UNKNOWN
from raftfast.statistics.metric import Metric
from .number_cells import ChangeCells, Unit, relative_change, value_cell

_OVERALL = "overall"
_INTERVAL = "(95 %)"  # A longer label would leave no room for the subjects beside three metrics.


class _Column(NamedTuple):
    """The cells of one scenario in one column."""

    by_version: Sequence[str]
    overall: str = ""
    interval: str = ""

    @property
    def cells(self) -> list[str]:
        return [*self.by_version, self.overall, self.interval]


def version_table(
    trends: Sequence[Trend],
    versions: Sequence[Version],
    shown: Sequence[int],
    guards: Mapping[str, Sequence[Trend]],
) -> Table:
    """Return the rows of the `shown` versions for each scenario.

    `guards` has the trends of each scenario's guards, which the table only counts.
    """
    metrics = list(dict.fromkeys(trend.metric for trend in trends))
    has_guards = any(guards.values())
    has_subjects = any(versions[index].subject for index in shown)
    headings: list[str] = [CodeText(metric) for metric in metrics]
    if has_guards:
        headings.append(TwoLines("worse guards"))
    if has_subjects:
        headings.append("subject")

    rows: list[Sequence[str]] = []
    for name in dict.fromkeys(trend.name for trend in trends):
        by_metric = {trend.metric: trend for trend in trends if trend.name == name}
        labels = [*(versions[index].name for index in shown), _OVERALL, _INTERVAL]
        columns = [_metric_column(by_metric.get(metric), versions, shown) for metric in metrics]
        if has_guards:
            columns.append(_guard_column(guards.get(name, ()), shown))
        if has_subjects:
            columns.append(_Column([versions[index].subject for index in shown]))
        rows.append([Strong(name), *([""] * len(headings))])
        cells_by_row = zip(*(column.cells for column in columns), strict=True)
        for label, cells in zip(labels, cells_by_row, strict=True):
            if any(cells):
                rows.append([label, *cells])
    # To save a line, the name of the first scenario moves into the header.
    (first_name, *_), *body = rows
    left = (0, -1) if has_subjects else (0,)
    return Table([first_name, *headings], body, left, is_prose=has_subjects)


def _metric_column(
    trend: Trend | None, versions: Sequence[Version], shown: Sequence[int]
) -> _Column:
    if trend is None:  # Only other scenarios have this metric.
        return _Column([""] * len(shown))
    total = total_change(trend, versions)
    return _Column(_value_cells(trend, shown), total.change, total.interval)


def _value_cells(trend: Trend, shown: Sequence[int]) -> list[str]:
    """Return the value in each of these versions, followed by its step if it has one."""
    unit = Unit(unit_suffix(trend.metric))
    values = {}
    for point in trend.course:
        values[point.version] = value_cell(trend.metric, *trend.figures(point), unit)
    steps = {step.version: _step_cell(step, trend) for step in trend.steps if step.version in shown}
    step_width = max(map(len, steps.values()), default=0)
    cells = []
    for index in shown:
        cell = values.get(index, "-")
        if step_width:  # The padding keeps the values of a column aligned.
            cell += f" {steps.get(index, ''):>{step_width}}"
        cells.append(cell)
    return cells


def _step_cell(step: HistoryStep, trend: Trend) -> str:
    # The value stands beside the step, and a rise from 0 has no percentage.
    text = step_text(step, trend, at_least=">") if step.before else "from 0"
    return f"{text}, new fault" if step.version in trend.fault_changes else text


def step_text(step: HistoryStep, trend: Trend, at_least: str = "at least") -> str:
    if not step.before:
        return f"to {number_text(step.after)}"
    compared_versions = (step.version - 1, step.version)
    is_bound = any(point.version in compared_versions for point in trend.bounds)
    change = f"{100 * (step.after / step.before - 1):+.1f} %"
    return f"{at_least} {change}" if is_bound else change


def total_change(trend: Trend, versions: Sequence[Version]) -> ChangeCells:
    """Return the change from the first value to the last."""
    first, last = trend.course[0], trend.course[-1]
    if len(trend.course) == 1:
        return ChangeCells()
    if not trend.is_comparable:
        return ChangeCells("the faults differ")
    # A lower bound proves a change only if it is the last value, and exceeds the first.
    if first in trend.bounds or (last in trend.bounds and last.value <= first.value):
        return ChangeCells("?")
    interval = UNKNOWN
    if trend.total:
        interval = as_changes(first.value, trend.total.ratio_ci95) or trend.total.ci95
    cells = relative_change(trend.metric, first.value, last.value, interval)
    if last in trend.bounds:
        cells = ChangeCells(f"at least {cells.change}")
    latest = versions[last.version]
    if latest is not versions[-1]:
        return cells._replace(change=f"{cells.change} until {latest.name}")
    return cells


def _guard_column(guards: Sequence[Trend], shown: Sequence[int]) -> _Column:
    """Count the guards that became worse in each version, and those that are worse overall."""
    by_version = [
        _guard_count(trend for trend in guards if _has_worse_step(trend, index)) for index in shown
    ]
    overall = _guard_count(trend for trend in guards if trend.has_changed and is_worse(trend))
    return _Column(by_version, overall)


def _guard_count(trends: Iterable[Trend]) -> str:
    names = {trend.name for trend in trends}  # A guard has a trend for each of its metrics.
    return str(len(names)) if names else ""


def _has_worse_step(trend: Trend, version: int) -> bool:
    is_fall_worse = Metric.of(trend.metric).is_better_if_larger
    steps = (step for step in trend.steps if step.version == version)
    return any((step.after < step.before) == is_fall_worse for step in steps)


def has_risen(trend: Trend) -> bool:
    """Return whether a clear change is a rise. Use the interval, as the values may be bounds."""
    if trend.total is None:
        return False
    low, _ = trend.total.ci95
    return low is not None and low > 0


def is_worse(trend: Trend) -> bool:
    """Return whether a clear change is a regression."""
    return has_risen(trend) != Metric.of(trend.metric).is_better_if_larger
