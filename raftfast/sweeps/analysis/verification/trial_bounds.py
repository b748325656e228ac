"""Derives from a point's trials the shortest failover time that its running cluster may have.

Without memory, a running cluster fails over no faster than the trials. With memory, it can be four
times as fast, so only the time until the first campaign counts. Trials that time anything but a
leader crash give no bound. A measurement far below its bound lowers the bounds of the
configuration's whole family (dominance.py).
"""

from collections.abc import Callable

import numpy as np

from raftfast._util.type_aliases import Bools, Floats, Ints
from raftfast.runs.long_run.evidence import Effort
from raftfast.runs.long_run.own_faults import times_failover
from raftfast.scenarios.diagnostics.running_cluster import has_memory
from raftfast.scenarios.scenario import Scenario
from raftfast.sweeps.analysis.decision.cells import Cells
from raftfast.sweeps.specs.spec import Spec
from .samples import Cell, RowSelection

_STATISTICS = {"failover_ms": "mean", "failover_p99_ms": "p99"}
_TAIL_WEIGHTS = {"p90": 0.5, "p95": 0.4, "p99": 0.1}
"""Each percentile stands for the trials up to the next one, so the sum is below the tail's mean."""
_TAIL_SPREAD = 2.5
"""The relative error of that sum rarely exceeds this number divided by the root of the trials."""
_ERRORS = {Effort.ROUGH: 2.5, Effort.PRECISE: 1.5}
"""After further trials, a bound lies this many standard errors below their estimate."""


class TrialBounds:
    """The bounds on one of the FAILOVERS. The arrays have the shape of `points`.

    Attributes:
        expected_ms: The trials' own estimate, by which unmeasured configurations are sorted.
        is_tight: Whether the running cluster is expected to be close to the bound.
    """

    def __init__(self, spec: Spec, cells: Cells, points: Ints, metric: str, families: Ints) -> None:
        self._families = families
        self._factors = np.ones(families.max() + 1)
        # Choices vary only with the row, and conditions only with the column.
        first_rows = np.unique(families, return_index=True)[1]
        by_family = [spec.scenario(int(points[row].max())) for row in first_rows]
        by_column = [spec.scenario(point) for point in points.max(axis=0).tolist()]

        def cells_where(applies: Callable[[Scenario], bool]) -> Bools:
            in_family = [applies(scenario) for scenario in by_family]
            in_column = [applies(scenario) for scenario in by_column]
            return np.asarray(np.logical_or.outer(np.take(in_family, families), in_column))

        is_unrelated = cells_where(_is_unrelated)
        self._has_memory = cells_where(has_memory)
        self.is_tight = ~is_unrelated & ~self._has_memory
        # Further trials of many groups would take longer than the running cluster.
        self._has_groups = cells_where(lambda scenario: scenario.led_groups > 1)
        self._sharpened: dict[Cell, Effort] = {}
        self.expected_ms, self._lowest_ms = _read(cells, "election_ms", metric)
        if self._has_memory.any():
            _, detections_ms = _read(cells, "detect_ms", metric)
            self._lowest_ms[self._has_memory] = detections_ms[self._has_memory]
        self._lowest_ms[is_unrelated] = 0

    def lowest_ms(self, rows: RowSelection) -> Floats:
        return np.asarray(self._factors[self._families[rows], None] * self._lowest_ms[rows])

    def pilots(self, may_win: Bools) -> list[Cell]:
        """Return a point of each family with memory, whose measurement tests the family's bounds.

        It has the longest timeouts, from which a strategy that learns would depart the most.
        """
        bounds_ms = np.where(self._has_memory & may_win[:, None], self._lowest_ms, 0)
        longest_first = np.argsort(-bounds_ms.max(axis=1), kind="stable")
        firsts = np.unique(self._families[longest_first], return_index=True)[1]
        rows = [row for row in longest_first[firsts].tolist() if bounds_ms[row].any()]
        return [(row, int(bounds_ms[row].argmax())) for row in rows]

    def next_effort(self, cell: Cell) -> Effort | None:
        """Return the effort of the further trials that would raise a bound, if any would."""
        if not self.is_tight[cell] or self._has_groups[cell]:
            return None
        if self._sharpened.get(cell) == Effort.PRECISE:
            return None
        return Effort.PRECISE if cell in self._sharpened else Effort.ROUGH

    def sharpen(self, cell: Cell, effort: Effort, time_ms: float, error_ms: float) -> None:
        self._sharpened[cell] = effort
        self.expected_ms[cell] = time_ms
        self._lowest_ms[cell] = max(time_ms - _ERRORS[effort] * error_ms, 0)

    def lower_if_refuted(self, cell: Cell, at_most_ms: float) -> bool:
        """Heed the longest time that a measurement allows. Return whether any bound has changed."""
        row, _ = cell
        family = self._families[row]
        is_refuted = bool(at_most_ms < self._factors[family] * self._lowest_ms[cell])
        if is_refuted:
            self._factors[family] = at_most_ms / self._lowest_ms[cell]
        return is_refuted


def _is_unrelated(scenario: Scenario) -> bool:
    """Return whether the trials begin in another state than the crashes of a running cluster."""
    is_fixed = scenario.cluster.leader is not None or scenario.scenario.crash_phase != "uniform"
    return is_fixed or not times_failover(scenario)


def _read(cells: Cells, time: str, metric: str) -> tuple[Floats, Floats]:
    """Return the trials' counterpart of a failover metric, and its lower bound. Unknown is 0."""
    if metric in _STATISTICS:
        value, low, _ = np.nan_to_num(cells.estimates(f"{time}.{_STATISTICS[metric]}"))
        return value, low
    *percentiles, trials = cells.columns([*(f"{time}.{name}" for name in _TAIL_WEIGHTS), "trials"])
    tail_ms = np.nan_to_num(np.tensordot(list(_TAIL_WEIGHTS.values()), percentiles, axes=1))
    error = np.nan_to_num(_TAIL_SPREAD / np.sqrt(trials), nan=1)
    return tail_ms, tail_ms * np.maximum(1 - error, 0)
