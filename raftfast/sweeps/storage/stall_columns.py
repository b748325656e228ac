"""The columns of a sweep's *stall metrics*: the failovers and needless elections of its points.

A query measures the points that it needs, and the file keeps their values. These do not depend on
earlier queries: the *contenders*, which decide the sweep's own recommendation, have the precise
values that the sweep has stored, and all other points have *rough* values from a small sample.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from raftfast import engine
from raftfast.scenarios.strategies.named_strategies import is_code, timeouts_strategy_name
from raftfast.sweeps.specs.spec import Spec
lazy from raftfast.runs.long_run.hazards import network_may_depose
from .meta_table import STALL_COLUMNS, StallRecord
from .store import Store

_ROUGH_TRIALS_MAX = 10_000  # More trials than the default ask for precision.
_EXPORTED_POINTS_MAX = 400
"""This many rough measurements take the compiled engine a few seconds."""
_SLOW_DIVISOR = 8
"""A measurement is at least this much slower if it is precise or interpreted, or if it has slow
writes, or loss or delays that may depose a leader."""
_MISSING = [math.nan] * len(STALL_COLUMNS)


def allows_rough(spec: Spec) -> bool:
    return spec.trials <= _ROUGH_TRIALS_MAX


def has_code(spec: Spec) -> bool:
    return any(is_code(spec.table("timeouts", point).strategy) for point in spec.strategy_points())


def missing_code(spec: Spec) -> list[str]:
    """Return the names of the strategies whose code is not loaded."""
    points = [point for point in spec.strategy_points() if lacks_code(spec, point)]
    names = (timeouts_strategy_name(spec.table("timeouts", point)) or "" for point in points)
    return list(dict.fromkeys(names))


def lacks_code(spec: Spec, point: int) -> bool:
    timeouts = spec.table("timeouts", point)
    # A results file refers to a user's strategy as NAME@HASH, but does not store its code.
    return is_code(timeouts.strategy) and timeouts.code is None


class _Stored(NamedTuple):
    """What a revision of the file holds, and what this reader has added."""

    revision: object
    records: dict[int, StallRecord]
    problems: dict[int, str]


class StallColumns:
    """The stall metrics of a results file. Reading them measures nothing.

    Attributes:
        faults: The stalls and crashes, or None if the trials judge the sweep.
    """

    def __init__(self, store: Store, codes: Mapping[str, Any]) -> None:
        self._store = store
        self._codes = codes
        self._added = _Stored(None, {}, {})  # The file may not accept these.
        self._stored = _Stored(None, {}, {})
        store.meta.note_faults()
        self.faults = store.meta.faults()

    @cached_property
    def spec(self) -> Spec:
        return self._store.spec()

    @cached_property
    def is_stored_only(self) -> bool:
        """Whether the sweep itself had to measure all points."""
        return bool(self.faults) and (self._store.meta.is_outdated() or has_code(self.spec))

    @cached_property
    def is_final(self) -> bool:
        """Whether nothing can be added to the stored values, for lack of their model or code."""
        if not self.is_stored_only:
            return False
        return self._store.meta.is_outdated() or bool(
            missing_code(self.spec.with_code(self._codes))
        )

    @cached_property
    def are_exported(self) -> bool:
        """Whether an export has these columns even if the user does not name them."""
        if self.faults is None:
            return False
        if self.faults.is_requested or self.is_stored_only:
            return True
        # Count all points, because the result must not depend on what earlier queries have stored.
        has_writes = any(kind.scenario.writes_per_s for kind in self.spec.kinds)
        is_interpreted = engine.name() == engine.PYTHON
        slowdowns = has_writes, not allows_rough(self.spec), is_interpreted, self._has_gaps()
        return bool(self.spec.size <= _EXPORTED_POINTS_MAX / _SLOW_DIVISOR ** sum(slowdowns))

    def _has_gaps(self) -> bool:
        if self.spec.size > _EXPORTED_POINTS_MAX:
            return False  # The sweep is too large anyway.
        (points,) = self._store.columns(["point"])  # Only finished points are certainly valid.
        return any(network_may_depose(self.spec.simulated(point)) for point in points)

    @cached_property
    def contenders(self) -> dict[int, list[float]]:
        return self._store.meta.precise_metrics()

    def awaits_contenders(self) -> bool:
        """Return whether the sweep has yet to measure its contenders, after its latest trials."""
        meta = self._store.meta
        if self.faults is None or meta.is_outdated() or meta.has_contenders():
            return False
        # Shards with code have measured all their points precisely.
        return not self.is_final or self.has_rough_points

    @cached_property
    def has_rough_points(self) -> bool:
        return any(self.are_rough(range(self.spec.size)))

    def are_rough(self, points: Iterable[int]) -> Iterator[bool]:
        """Yield whether each point has rough values, or will have them once it is measured."""
        records = self.stored().records
        will_be_rough = allows_rough(self.spec) and not self.is_final
        for point in points:
            record = self._record(records, point)
            is_rough = record.is_rough if record else will_be_rough
            yield is_rough and point not in self.contenders

    def settled_points(self) -> list[int]:
        """Return the points that have stall metrics, or a reason why they have none."""
        stored = self.stored()
        return [*stored.records, *stored.problems]

    def first_problem(self, measured: Iterable[int] = ()) -> str:
        """Return why a point has no stall metrics, or "".

        Unless the sweep has measured all points, only those that this query has `measured` count,
        so that the result does not depend on earlier queries.
        """
        _, records, problems = self.stored()
        if self.is_stored_only:
            measured = sorted(problems.keys() - records.keys())
        return next((problems[point] for point in measured if point in problems), "")

    def count_missing(self) -> int:
        """Return the number of finished points that lack stall metrics, and cannot get them now."""
        if not self.is_final:
            return 0
        (points,) = self._store.columns(["point"])
        return len(set(points) - self.stored().records.keys() - self.contenders.keys())

    def column(self, name: str, points: Sequence[int]) -> list[float | None]:
        position = STALL_COLUMNS.index(name)
        numbers = (values[position] for values in self.values(points))
        return [None if math.isnan(number) else number for number in numbers]

    def missing(self, points: Iterable[int]) -> list[int]:
        """Return those of these finished points that are not measured yet, but can be."""
        if self.is_final:
            return []
        _, records, problems = self.stored()
        return [
            point
            for point in points
            if not (point in self.contenders or point in problems or self._record(records, point))
        ]

    def add(self, outcomes: Mapping[int, StallRecord | str]) -> None:
        """Keep the stall metrics of some points, or the reasons why they have none."""
        for known in (self._added, self.stored()):
            for point, outcome in outcomes.items():
                if isinstance(outcome, str):
                    known.problems[point] = outcome
                else:
                    known.records[point] = outcome
        if outcomes:
            self._store.meta.offer_stall_outcomes(outcomes)

    def values(self, points: Sequence[int]) -> list[list[float]]:
        """Return the STALL_COLUMNS of these finished points, with nan for the `missing` ones."""
        records = self.stored().records
        unknown = StallRecord(_MISSING, is_rough=False)
        return [
            self.contenders.get(point) or records.get(point, unknown).values for point in points
        ]

    def stored(self) -> _Stored:
        revision = self._store.file.revision()
        if revision != self._stored.revision:
            meta = self._store.meta
            records = meta.stall_records() | self._added.records
            self._stored = _Stored(revision, records, meta.stall_problems() | self._added.problems)
        return self._stored

    def _record(self, records: Mapping[int, StallRecord], point: int) -> StallRecord | None:
        """Return a point's record, unless it is rough although the sweep now has more trials."""
        record = records.get(point)
        if record and record.is_rough and not (allows_rough(self.spec) or self.is_final):
            return None
        return record
