"""Reads the results of a sweep: rows, columns, distributions and samples."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from copy import deepcopy
from functools import cached_property, partial
from itertools import compress
from numbers import Real
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._util.displayed import Displayed
from .._util.error_messages import Origin, hint
from ..errors import InputError, RaftfastError
from ..runs import sample_files
from ..runs.result import check_memory
from ..scenarios.scenario import Scenario
from ..scenarios.short_keys import key_among
from ..statistics.columns import COLUMNS, Columns
from ..statistics.histograms.packing import unpack_samples
from ..statistics.histograms.rows import COUNTS, METRICS, statistics
from ..statistics.metric import Metric, full_metric
from .conditions import Condition, order, parse_conditions
from .part import Part
from .point_rows import summary_of
from .specs.spec import Spec, has_enough, needed_columns
from .storage.meta_table import FIGURES
from .storage.point_table import DERIVED, PointTable
from .storage.store import RowBlock, Store

_SHORT_S = 1e-9  # A shorter session occurs only in a file that has been tampered with.


class SweepResult(Displayed, Mapping[str, NDArray[Any]]):
    """The results of a sweep, as a mapping from column names to arrays.

    Each array has one value for each finished point, in the order of the sweep. A statistic such as
    `result["election_ms.p99"]` is a float64 array, with nan for a missing value. A swept key is a
    float64 array if all its values are numbers, and an object array otherwise.

    The columns are the same as in `raftfast export`. Timeout ranges and their parts, such as
    timeouts.election_ms.low, are available even if they are not swept. So are the metrics of
    `Result.estimate`, such as election_ms.over_3s, which come from the histograms. Close it with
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
        """Return one line with the file name and the progress. `status` gives more detail."""
        try:
            status = self.status()
        except RaftfastError as error:  # For example, the file is closed.
            return f"<SweepResult {error}>"
        points = f"{status['done']} of {status['points']} points"
        return f"<SweepResult {self._store.path}, {points}, {status['trials']} trials>"

    @classmethod
    def open(cls, path: str | os.PathLike[str]) -> SweepResult:
        """Open a results file for reading, even while a sweep is writing to it.

        Args:
            path: The path of the results file.

        Returns:
            The results. Close them when you are done, or use them in a `with` statement.

        Raises:
            InputError: The file is missing, damaged, or not a results file.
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
        """The definition of the sweep, as stored in the results file."""
        return self.table.spec

    @cached_property
    def _meta(self) -> dict[str, str]:
        return self._store.meta.definition()

    @property
    def keys_swept(self) -> list[str]:
        """The keys that vary between the points, in order."""
        return list(self.spec.keys)

    def scenario(self, point: int) -> Scenario:
        """Return the scenario of a point.

        Returns:
            The scenario, with the point's seed and the sweep's number of trials.

        Raises:
            InputError: The sweep has no such point.
        """
        return self.spec.scenario(self._checked(point))

    def _checked(self, point: Any) -> int:
        """Return the number of a point as an int. `result["point"]` holds floats."""
        if not (isinstance(point, Real) and 0 <= float(point) < self.spec.size and point % 1 == 0):
            problem = f"{point}: must be from 0 to {self.spec.size - 1}"
            raise InputError(problem, key="point", source=self._store.path)
        return int(float(point))

    def _has(self, name: str) -> bool:
        return name in self.columns or name in DERIVED or self.table.is_computed(name)

    def _expanded(self, name: str) -> str:
        """Return the full name of a key or a metric, or `name` if there is no such column."""
        if self._has(name) or name in METRICS:
            return name
        metric = full_metric(name, self._main_time)
        if self._has(metric) or metric in METRICS:
            return metric
        return key_among(name, [*self.spec.keys, *FIGURES]) or key_among(name, DERIVED) or name

    @cached_property
    def _main_time(self) -> str:
        return self.scenario(0).stop.main_time

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and self._has(name)

    @cached_property
    def columns(self) -> list[str]:
        """The names of the columns, as in the header of `raftfast export`."""
        return [*self.table.header, *self.table.added, *self.table.named]

    def __iter__(self) -> Iterator[str]:
        return iter(self.columns)

    def __len__(self) -> int:
        return len(self.columns)

    def __getitem__(self, name: str) -> NDArray[Any]:
        if not self._has(name := self._expanded(name)):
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
        """Return an iterator over the rows of the finished points.

        Args:
            columns: The names of the columns to include. By default, all columns are included.
            where: Conditions that a point must meet, as for `ranked`.

        Returns:
            One dict for each point, with None for a missing value.

        Raises:
            KeyError: A name in `columns` is unknown.
            InputError: A condition is invalid, or the file is damaged.
        """
        if not columns:
            return (row for block in self.blocks(where) for row in self._dicts(block, self.columns))
        columns = [*map(self._expanded, columns)]
        for name in columns:
            if not self._has(name):
                raise KeyError(name)
        meets, (_, *values) = self.table.meet(self.conditions(where), columns)
        rows = compress(zip(*values, strict=True), meets)
        return (dict(zip(columns, map(_own, row), strict=True)) for row in rows)

    def blocks(self, where: str | Sequence[str] = ()) -> Iterator[RowBlock]:
        """Iterate over the complete rows that meet the conditions, a few hundred at a time.

        Any row that does not match its checksum raises InputError.
        """
        conditions = self.conditions(where)
        if not conditions:
            return self.table.blocks()
        self.table.meet(conditions)  # Raise any error before the first row is written.
        filtered = (self._meeting(block, conditions) for block in self.table.blocks())
        return (block for block in filtered if block.heads)

    def _meeting(self, block: RowBlock, conditions: Sequence[Condition]) -> RowBlock:
        names = [condition.column for condition in conditions]
        columns = zip(*self.table.rows(block, names), strict=True)
        meets = np.all([*map(Condition.holds, conditions, columns)], axis=0)
        heads, cells = ([*compress(rows, meets)] for rows in block[:2])
        return RowBlock(heads, cells, block.statistics[meets])

    def rows_of(self, points: Sequence[int], derived: Sequence[str] = ()) -> list[dict[str, Any]]:
        """Return the rows of those points that are finished, with any `derived` columns added."""
        names = list(dict.fromkeys([*self.columns, *derived]))
        points = [int(point) for point in points]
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
        names = self.table.header[size:]
        heads: list[Sequence[Any]] = []
        with self.unchanging():
            numbers = np.empty((len(names), len(self["point"])))
            for block in self.blocks():
                numbers[:, len(heads) : len(heads) + len(block.heads)] = block.statistics.T
                heads += block.heads
        if not heads:
            return pandas.DataFrame()
        counts = [
            i
            for i, x in enumerate(names)
            if x.endswith(".count") and not np.isnan(numbers[i]).any()
        ]
        others = {name: self[name] for name in (*self.table.added, *self.table.named)}
        parts = [
            pandas.DataFrame(heads, columns=self.columns[:size]),
            pandas.DataFrame(np.delete(numbers, counts, 0).T, columns=np.delete(names, counts)),
            pandas.DataFrame(numbers[counts].T.astype(np.int64), columns=np.take(names, counts)),
            pandas.DataFrame(others, index=range(len(heads))),
        ]
        # The copy joins the columns of each type into one block.
        return pandas.concat(parts, axis=1)[self.columns].copy()

    def top(
        self,
        metric: str,
        count: int = 10,
        *,
        largest: bool = False,
        where: str | Sequence[str] = (),
    ) -> list[dict[str, Any]]:
        """Return the rows of the points with the smallest or largest values in a column.

        Args:
            metric: The column to sort by, such as "election_ms.p99".
            count: The maximum number of rows.
            largest: Whether to put the largest value first, instead of the smallest.
            where: Conditions that a point must meet, as for `ranked`.

        Returns:
            One dict for each point, in the order of `ranked`.

        Raises:
            InputError: The column is unknown, or a condition is invalid.
        """
        if count < 0:
            raise InputError(f"value {count}: must be 0 or more", key="count")
        return self.rows_of(self.ranked(metric, largest=largest, where=where)[:count])

    def ranked(
        self, metric: str, *, largest: bool = False, where: str | Sequence[str] = ()
    ) -> list[int]:
        """Return the numbers of the finished points, sorted by a column.

        Args:
            metric: The column to sort by, such as "election_ms.p99".
            largest: Whether to put the largest value first, instead of the smallest.
            where: Conditions that a point must meet, such as "cluster.nodes=3,5" or
                "election_ms.p99<1.5s and rate.multi_term<=5%".

        Returns:
            The numbers of the points. Points without a value come last, for example if the quantile
                is beyond the time limit or no election took place.

        Raises:
            InputError: The column is unknown, or a condition is malformed or does not suit its
                column.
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
        """Return the names of the columns with the ends of a statistic's interval, if it has
        one."""
        ends = [f"{column}.low", f"{column}.high"]
        is_stored = ends[0] in self.columns[self.table.head_size :]
        return (
            ends
            if is_stored or (self.table.is_computed(column) and not Metric.of(column).end)
            else []
        )

    def unchanging(self) -> AbstractContextManager[None]:
        """Return a context in which reads do not see the points that a running sweep adds."""
        return self._store.file.reading()

    def without_election(self, column: str) -> set[int]:
        """Return the points at which a column is 0 only because they began with a leader."""
        with self.unchanging():
            return {*self["point"][self._lacks_election(column)].astype(np.int64).tolist()}

    def _lacks_election(self, column: str) -> NDArray[np.bool_]:
        if Metric.of(column).column == "election_ms" and Metric.of(column).statistic != "count":
            return np.asarray(self["election_ms.max"] == 0)
        return np.zeros(self["point"].size, dtype=bool)

    def conditions(self, where: str | Sequence[str]) -> list[Condition]:
        """Parse conditions as for `ranked`. Raises InputError if one is invalid."""
        return parse_conditions(where, self.column, {*self.spec.keys, *DERIVED}) if where else []

    def column(self, name: str) -> str:
        """Return the full name of a column, such as "messages.mean" for "messages"."""
        if self._has(name := self._expanded(name)):
            return name
        if name in METRICS:
            return f"{name}.mean"
        if name in FIGURES:
            raise Origin("metric").wrong(name, "needs a sweep with --stalls and --stall-ms")
        meant = hint(name, [*self.spec.keys, *COUNTS, *statistics(), *DERIVED, *self.table.added])
        raise Origin("metric").wrong(name, f"unknown column; {meant} such as election_ms.p99")

    def whole(self, point: int) -> Part:
        """Return all trials of a point. Raises InputError unless the point is finished."""
        stored = self._store.whole(self._checked(point))
        if stored is None:
            raise InputError(f"point {point} is not finished", source=self._store.path)
        return stored

    def summary(self, point: int) -> dict[str, Any]:
        """Return the metrics and rates of a finished point.

        Returns:
            A dict with the keys "metrics" and "rates", as in `Result.summary`.

        Raises:
            InputError: The point does not exist or is not finished.
        """
        record = self.whole(point).histograms()
        metrics, rates = summary_of(record, self.scenario(point))
        return {"metrics": metrics, "rates": rates}

    def samples(self, point: int) -> Columns:
        """Return a finished point's measurements for every trial.

        Returns:
            A mapping from the name of each measurement to its values.

        Raises:
            InputError: The sweep did not keep the samples of all trials, or the samples need more
                memory than this machine has.
        """
        kept = self._store.samples(self._checked(point))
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
        # Check first that there is enough memory, because a few bytes in a damaged file can claim
        # to hold thousands of trials.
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
        """Write a finished point's per-trial measurements to a file.

        Args:
            point: The number of the point, from 0.
            path: The file to write. Its suffix selects the format: .csv, .npz or .parquet.

        Raises:
            InputError: The samples cannot be loaded (see `samples`), or the file cannot be written.
        """
        sample_files.write(self.samples(point), path)

    @property
    def has_samples(self) -> bool:
        """Whether the sweep kept the measurements of any individual trial."""
        return self._store.has_samples()

    @property
    def failures(self) -> dict[int, str]:
        """The error message of each failed point, keyed by point number."""
        return self._store.failures()

    def status(self) -> dict[str, Any]:
        """Return the progress of the sweep.

        A point is done when it has the requested number of trials. With [adaptive], it must also be
        precise enough or have reached `max_trials`. With stalls, it must have been simulated
        with them.

        Returns:
            A dict with the keys name, fingerprint, points, done, failed, left, trials, violations,
                elapsed_s, trials_per_s and sessions.
        """
        failures = self._store.failures()
        names = ["point", "violations", *needed_columns(self.spec)]
        points, broken, *needed = self.table.columns(names)
        is_done = map(partial(has_enough, self.spec), *needed)
        finished = {*compress(points, is_done)} - {*failures}
        if self.table.added:
            finished &= {*self._store.meta.figures(), *self._store.meta.stall_problems()}
        done, violations = len(finished), sum(broken)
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
    """Copy a value if it is a list or dict, so that changing it does not affect other rows."""
    return deepcopy(value) if isinstance(value, list | dict) else value
