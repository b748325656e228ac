"""The table with a row for each benchmark, which `check`, `compare` and `history` share."""

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from raftfast._util.wording import signed, time_text
from raftfast.benchmarks.names import short_names
from raftfast.benchmarks.runs import FAILED
from raftfast.checks.result import NEW, REMOVED
from raftfast.output.reports.compare.series import FEWER_FAILURES, MORE_FAILURES
from raftfast.output.reports.document import Breach, Table

_REGRESSION_VERDICTS = (FAILED, MORE_FAILURES, "breached", "slower")
_ORDER = (*_REGRESSION_VERDICTS, REMOVED, "undecided", "unchecked", NEW, FEWER_FAILURES, "faster")


class BenchmarkRow(NamedTuple):
    """One row of the table. `detail` fills an extra column, such as the row's statistic."""

    name: str
    old_ms: float | None
    new_ms: float | None
    verdict: str
    detail: str = ""
    count_unit: str = ""

    @property
    def change(self) -> float | None:
        if not self.old_ms or self.new_ms is None or math.inf in (self.old_ms, self.new_ms):
            return None
        return self.new_ms / self.old_ms - 1


class _Column(NamedTuple):
    heading: str
    cells: Sequence[str]
    is_text: bool = False


def benchmark_table(
    rows: Iterable[BenchmarkRow], sides: Sequence[str] = ("old", "new"), detail: str = ""
) -> Table:
    """Return the table, with regressions first."""
    rows = worst_first(rows)
    names = _Column("benchmark", short_names([row.name for row in rows]), is_text=True)
    optional = [
        _Column(sides[0], [time_text(row.old_ms, row.count_unit) for row in rows]),
        _Column(sides[1], [time_text(row.new_ms, row.count_unit) for row in rows]),
        _Column("change", [_change_cell(row.change) for row in rows]),
        _Column("verdict", [_verdict_cell(row.verdict) for row in rows], is_text=True),
        _Column(detail, [row.detail for row in rows], is_text=True),
    ]
    columns = [names]
    columns += [column for column in optional if any(column.cells)]

    header = tuple(column.heading for column in columns)
    cells = [column.cells for column in columns]
    left = [index for index, column in enumerate(columns) if column.is_text]
    return Table(header, list(zip(*cells, strict=True)), left)


def _change_cell(change: float | None) -> str:
    if change is None:
        return ""
    return f"{signed(100 * change, 1)} %"


def _verdict_cell(verdict: str) -> str:
    if verdict in _REGRESSION_VERDICTS:
        return Breach(verdict)
    return verdict


def verdict_rank(verdict: str) -> int:
    """Return a verdict's position in the order from worst to best."""
    return _ORDER.index(verdict) if verdict in _ORDER else len(_ORDER)


def worst_first(rows: Iterable[BenchmarkRow]) -> list[BenchmarkRow]:
    return sorted(rows, key=_sort_key)


def _sort_key(row: BenchmarkRow) -> tuple[int, float]:
    change = row.change if row.verdict in _ORDER else None
    return verdict_rank(row.verdict), -(change or 0.0)
