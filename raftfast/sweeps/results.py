"""Reads the results of a sweep: rows, columns, distributions and samples."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from copy import deepcopy
from functools import cached_property, partial
from itertools import compress
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._util.displayed import Displayed
from .._util.error_messages import Origin, hint
from ..errors import InputError, RaftfastError
from ..runs import sample_files
from ..runs.result import check_memory
from ..scenarios.scenario import Scenario
from ..statistics.columns import COLUMNS, Columns
from ..statistics.histograms.packing import unpack_samples
from ..statistics.histograms.rows import COUNTS, METRICS, statistics
from .conditions import Condition, order, parse_conditions
from .part import Part
from .point_rows import summary_of
from .specs.spec import Spec, has_enough, needed_columns
from .storage.point_table import DERIVED, PointTable
from .storage.store import RowBlock, Store

_SHORT_S = 1e-9  # only in a manipulated file is a session shorter


class SweepResult(Displayed, Mapping[str, NDArray[Any]]):
    """The finished points of a sweep, in the spec's order; a mapping of columns.

    `result["election_ms.p99"]` is a float64 array with one value for each finished point, nan if it
    has none. Swept keys are float64 too if all their values are numbers, otherwise objects. The
    columns are those of `raftfast export`. Ranges and their parts, such as
    timeouts.election_ms.low, can be named even if they are not swept. Close the result with
    `close`, or use it in a `with` statement.

    Example:
        >>> with sweep({"trials": 1000, "sweep": {"cluster.nodes": [3, 5]}}) as points:
        ...     points.top("election_ms.p99")[0]["cluster.nodes"]
        5
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self.table = PointTable(store)

    def __repr__(self) -> str:
        """One line with the file and its progress; `status` has more."""
        try:
            status = self.status()
        except RaftfastError as error:  # For example because it is closed.
            return f"<SweepResult {error}>"
        points = f"{status['done']} of {status['points']} points"
        return f"<SweepResult {self._store.path}, {points}, {status['trials']} trials>"

    @classmethod
    def open(cls, path: str | os.PathLike[str]) -> SweepResult:
        """Open a results file, also while a sweep writes to it.

        Raises InputError if it is missing, damaged, or not a results file.
        """
        return cls(Store.open(path))

    def __enter__(self) -> SweepResult:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file."""
        self._store.close()

    @property
    def spec(self) -> Spec:
        """The resolved spec."""
        return self.table.spec

    @cached_property
    def _meta(self) -> dict[str, str]:
        return self._store.meta()

    @property
    def keys_swept(self) -> list[str]:
        """The keys that the points vary, in order."""
        return list(self.spec.keys)

    def scenario(self, point: int) -> Scenario:
        """Return the scenario of a point. Raises InputError for an unknown point."""
        self._check(point)
        return self.spec.scenario(point)

    def _check(self, point: int) -> None:
        if not 0 <= point < self.spec.size:
            problem = f"{point}: must be from 0 to {self.spec.size - 1}"
            raise InputError(problem, key="point", source=self._store.path)

    @cached_property
    def columns(self) -> list[str]:
        """The names of the columns, as in the header of `raftfast export`."""
        return [*self.table.header]

    def __iter__(self) -> Iterator[str]:
        return iter(self.columns)

    def __len__(self) -> int:
        return len(self.columns)

    def __getitem__(self, name: str) -> NDArray[Any]:
        if name not in self.columns and name not in DERIVED:
            raise KeyError(name)
        if (numbers := self.table.numbers(name, also=self.interval_of(name))) is not None:
            return numbers.copy()
        (cells,) = self.table.columns([name])
        array = np.empty(len(cells), dtype=object)
        array[:] = [*map(_own, cells)]
        return array

    def rows(
        self, columns: Sequence[str] = (), where: str | Sequence[str] = ()
    ) -> Iterator[dict[str, Any]]:
        """Yield the row of each finished point as a dict of all columns, or of those named.

        A missing value is None. `where` is as for `ranked`.
        """
        if not columns:
            return (row for block in self.blocks(where) for row in self._dicts(block, self.columns))
        for name in columns:
            if name not in self.columns and name not in DERIVED:
                raise KeyError(name)
        meets, (_, *values) = self.table.meet(self.conditions(where), columns)
        rows = compress(zip(*values, strict=True), meets)
        return (dict(zip(columns, map(_own, row), strict=True)) for row in rows)

    def blocks(self, where: str | Sequence[str] = ()) -> Iterator[RowBlock]:
        """Yield the whole rows of the finished points that meet `where`, some hundred at a time.

        Raises InputError if a row, even one that is left out, does not match its checksum.
        """
        conditions = self.conditions(where)
        if not conditions:
            return self.table.blocks()
        self.table.meet(conditions)  # This raises its errors before the first row is written.
        filtered = (self._meeting(block, conditions) for block in self.table.blocks())
        return (block for block in filtered if block.heads)

    def _meeting(self, block: RowBlock, conditions: Sequence[Condition]) -> RowBlock:
        names = [condition.column for condition in conditions]
        columns = zip(*self.table.rows(block, names), strict=True)
        meets = np.all([*map(Condition.holds, conditions, columns)], axis=0)
        heads, cells = ([*compress(rows, meets)] for rows in block[:2])
        return RowBlock(heads, cells, block.statistics[meets])

    def rows_of(self, points: Sequence[int], derived: Sequence[str] = ()) -> list[dict[str, Any]]:
        """Return the rows of some points, in the order of `points`, without unfinished ones.

        derived: ranges and parts of ranges to add, if they are not swept.
        """
        names = list(dict.fromkeys([*self.columns, *derived]))
        rows = (row for block in self.table.blocks(points) for row in self._dicts(block, names))
        by_point = {row["point"]: row for row in rows}
        return [by_point[point] for point in points if point in by_point]

    def _dicts(self, block: RowBlock, names: Sequence[str]) -> Iterator[dict[str, Any]]:
        for values in self.table.rows(block, names):
            row = dict(zip(names, values, strict=True))
            row.update((key, _own(row[key])) for key in self.spec.keys)
            yield row

    def _frame(self, pandas: Any) -> Any:
        """Return all rows as a data frame, without creating an object for each statistic."""
        size = self.table.head_size
        names = self.columns[size:]
        heads: list[Sequence[Any]] = []
        with self.unchanging():
            numbers = np.empty((len(names), len(self["point"])))
            for block in self.blocks():
                numbers[:, len(heads) : len(heads) + len(block.heads)] = block.statistics.T
                heads += block.heads
        if not heads:
            return pandas.DataFrame()
        columns = dict(pandas.DataFrame(heads, columns=self.columns[:size]).items())
        for name, values in zip(names, numbers, strict=True):
            is_missing = np.isnan(values)
            if is_missing.all():
                columns[name] = np.full(len(heads), None)
            else:
                is_whole = name.endswith(".count") and not is_missing.any()
                columns[name] = values.astype(np.int64) if is_whole else values
        return pandas.DataFrame(columns, copy=False)

    def top(
        self,
        metric: str,
        count: int = 10,
        *,
        largest: bool = False,
        where: str | Sequence[str] = (),
    ) -> list[dict[str, Any]]:
        """Return the rows of the first points of `ranked`, which describes the arguments."""
        return self.rows_of(self.ranked(metric, largest=largest, where=where)[:count])

    def ranked(
        self, metric: str, *, largest: bool = False, where: str | Sequence[str] = ()
    ) -> list[int]:
        """Return the finished points, that with the smallest (or largest) value of a column first.

        Points without a value, such as an unreached quantile or the time of an election that never
        took place, come last. where: conditions that all points must meet, such as
        "election_ms.p99<1.5s and rate.multi_term<=5%" or "cluster.nodes=3,5". Raises InputError for
        an unknown column, and for a condition that is malformed or does not fit its column.
        """
        by = self.column(metric)
        with self.unchanging():
            meets, (_, values) = self.table.meet(self.conditions(where), [by], self.interval_of(by))
            points, numbers = self["point"].astype(np.int64), self.table.numbers(by)
            if numbers is None:
                keys = [*map(order, values)]
                in_order = sorted(range(len(values)), key=keys.__getitem__, reverse=largest)
                places = np.array(sorted(in_order, key=lambda i: values[i] is None), dtype=np.intp)
            else:
                numbers = np.where(self._lacks_election(by), np.nan, numbers)
                places = np.argsort(-numbers if largest else numbers, kind="stable")
        ranked: list[int] = points[places[meets[places]]].tolist()
        return ranked

    def interval_of(self, column: str) -> list[str]:
        """Return the columns with both ends of a statistic's interval, if it has an interval."""
        ends = [f"{column}.low", f"{column}.high"]
        return ends if ends[0] in self.columns[self.table.head_size :] else []

    def unchanging(self) -> AbstractContextManager[None]:
        """Return a context in which a sweep that is running seems to add no points to the file."""
        return self._store.reading()

    def without_election(self, column: str) -> set[int]:
        """Return the points for which a column is 0 only because they start with a leader."""
        with self.unchanging():
            return {*self["point"][self._lacks_election(column)].astype(np.int64).tolist()}

    def _lacks_election(self, column: str) -> NDArray[np.bool_]:
        if column.startswith("election_ms.") and not column.endswith(".count"):
            return np.asarray(self["election_ms.max"] == 0)
        return np.zeros(self["point"].size, dtype=bool)

    def conditions(self, where: str | Sequence[str]) -> list[Condition]:
        """Read conditions as `ranked` takes them. Raises InputError for an invalid one."""
        return parse_conditions(where, self.column, {*self.spec.keys, *DERIVED}) if where else []

    def column(self, name: str) -> str:
        """Return the name of a column; for a metric such as "messages", that of its mean.

        Raises InputError for an unknown name, with a suggestion if there is a similar one.
        """
        if name in self.columns or name in DERIVED:
            return name
        if name in METRICS:
            return f"{name}.mean"
        meant = hint(name, [*self.spec.keys, *COUNTS, *statistics(), *DERIVED])
        raise Origin("metric").wrong(name, f"unknown column; {meant} such as election_ms.p99")

    def whole(self, point: int) -> Part:
        """Return all trials of a finished point. Raises InputError if it is not finished."""
        self._check(point)
        stored = self._store.whole(point)
        if stored is None:
            raise InputError(f"point {point} is not finished", source=self._store.path)
        return stored

    def summary(self, point: int) -> dict[str, Any]:
        """Return the metrics and rates of a finished point, as in `Result.summary`."""
        record = self.whole(point).histograms()
        metrics, rates = summary_of(record, self.spec.scenario(point))
        return {"metrics": metrics, "rates": rates}

    def samples(self, point: int) -> Columns:
        """Return every trial's columns of a finished point.

        Raises InputError if the sweep did not keep all of them, or if they need more memory than
        this machine has.
        """
        kept = self._store.samples(point)
        if not kept:
            problem = f"point {point} has no samples; run the sweep with --samples to keep them"
            raise InputError(problem, source=self._store.path)
        blocks = []
        stored = 0
        for first, count, packed in kept:
            if first == stored:
                blocks.append((first, count, packed))
                stored += count
        trials = self.whole(point).trials
        if stored != trials:
            problem = f"point {point} has samples of {stored:,} of its {trials:,} trials: not every"
            raise InputError(f"{problem} run was with --samples", source=self._store.path)
        # A few bytes of a damaged file can stand for thousands of trials.
        check_memory(trials, len(COLUMNS))
        columns = Columns()
        for first, count, packed in blocks:
            try:
                columns.add(first, unpack_samples(packed, count))
            except ValueError as error:
                problem = f"is damaged: samples of point {point}: {error}"
                raise InputError(problem, source=self._store.path) from None
        return columns

    def write_samples(self, point: int, path: str | os.PathLike[str]) -> None:
        """Write a point's samples to a .csv, .npz or .parquet file (see `sample_files`)."""
        sample_files.write(self.samples(point), path)

    @property
    def has_samples(self) -> bool:
        """Whether the sweep kept the columns of any trial."""
        return self._store.has_samples()

    @property
    def failures(self) -> dict[int, str]:
        """The errors of the failed points, by point."""
        return self._store.failures()

    def status(self) -> dict[str, Any]:
        """Return the progress: points, done, failed, left, trials, violations, times and rates.

        A point is done when it has the trials that the spec asks for; with [adaptive], when it
        needs no more.
        """
        failures = self._store.failures()
        names = ["point", "violations", *needed_columns(self.spec)]
        points, broken, *needed = self.table.columns(names)
        is_done = map(partial(has_enough, self.spec), *needed)
        done, violations = len({*compress(points, is_done)} - {*failures}), sum(broken)
        trials = sum(needed[0]) + sum(self._store.trials_begun().values())
        sessions = self._store.sessions()
        elapsed = sum(session["elapsed_s"] for session in sessions)
        last = sessions[-1] if sessions else None
        rate = last["trials"] / last["elapsed_s"] if last and last["elapsed_s"] > _SHORT_S else 0.0
        return {
            "name": self.spec.name,
            "fingerprint": self._meta["fingerprint"],
            "points": self.spec.size,
            "done": done,
            "failed": len(failures),
            "left": self.spec.size - done - len(failures),
            "trials": trials,
            "violations": violations,
            "elapsed_s": elapsed,
            "trials_per_s": rate,
            "sessions": sessions,
        }


def _own(value: Any) -> Any:
    """Return a value that the caller may change, as rows of the table share their lists."""
    return deepcopy(value) if isinstance(value, list | dict) else value
