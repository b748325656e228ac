"""Reads the results of a sweep: rows, columns, distributions and samples."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..errors import InputError, RaftfastError
from ..histograms.packing import unpack_samples
from ..histograms.rows import COUNTS, METRICS, statistics
from ..notebook import Displayed
from ..runs import sample_files
from ..runs.result import check_memory
from ..scenarios.messages import Origin, hint
from ..scenarios.scenario import Scenario
from ..specs.adaptive import has_enough, needed_columns
from ..specs.spec import Spec
from ..specs.stored import parse
from ..statistics.columns import COLUMNS, Columns
from .conditions import Condition, order
from .part import Part
from .points import summary_of
from .store import Store

_SHORT_S = 1e-9  # only in a manipulated file is a session shorter


class SweepResult(Displayed, Mapping[str, NDArray[Any]]):
    """The finished points of a sweep, in the spec's order; a mapping of columns.

    `result["election_ms.p99"]` is a float64 array with one value for each finished point, nan if it
    has none. Swept keys are float64 too if all their values are numbers, otherwise objects. The
    columns are those of `raftfast export`. Close it with `close`, or use it in a `with` statement.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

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

    @cached_property
    def spec(self) -> Spec:
        """The resolved spec."""
        return self._store.spec()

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
        return self._store.header()

    def __iter__(self) -> Iterator[str]:
        return iter(self.columns)

    def __len__(self) -> int:
        return len(self.columns)

    def __getitem__(self, name: str) -> NDArray[Any]:
        if name not in self.columns:
            raise KeyError(name)
        cells = [self._value(name, cell) for (cell,) in self._store.rows([name])]
        if all(cell is None or isinstance(cell, int | float) for cell in cells):
            return np.array(cells, dtype=np.float64)
        array = np.empty(len(cells), dtype=object)
        array[:] = cells
        return array

    def _value(self, name: str, cell: Any) -> Any:
        """Return the value that was stored as a cell: lists and tables are stored as JSON."""
        if name in self.spec.keys and isinstance(cell, str) and cell[:1] in ("[", "{", "t", "f"):
            with suppress(InputError):
                return parse(cell)
        return cell

    def rows(self, columns: Sequence[str] = ()) -> Iterator[dict[str, Any]]:
        """Yield the row of each finished point as a dict of all columns, or of those named.

        A missing value is None.
        """
        names = columns or self.columns
        return (self._named(names, row) for row in self._store.rows(columns))

    def rows_of(self, points: Sequence[int]) -> list[dict[str, Any]]:
        """Return the rows of some points, in the order of `points`, without unfinished ones."""
        found = {row[0]: self._named(self.columns, row) for row in self._store.rows(points=points)}
        return [found[point] for point in points if point in found]

    def _named(self, names: Sequence[str], row: Sequence[Any]) -> dict[str, Any]:
        return {name: self._value(name, cell) for name, cell in zip(names, row, strict=True)}

    def top(
        self, metric: str, count: int = 10, *, largest: bool = False, where: Sequence[str] = ()
    ) -> list[dict[str, Any]]:
        """Return the rows of the first points of `ranked`, which describes the arguments."""
        return self.rows_of(self.ranked(metric, largest=largest, where=where)[:count])

    def ranked(self, metric: str, *, largest: bool = False, where: Sequence[str] = ()) -> list[int]:
        """Return the finished points, that with the smallest (or largest) value of a column first.

        Points without a value, such as an unreached quantile, come last. where: conditions that all
        points must meet, such as "needless_campaigns.mean<0.1" or "rate.multi_term<=5%". Raises
        InputError for an unknown column, and for a condition that is malformed or compares
        something other than numbers.
        """
        by = self.column(metric)
        conditions = [Condition.parse(text, self.column) for text in where]
        names = list(dict.fromkeys(["point", by, *(one.column for one in conditions)]))
        rows = [row for row in self.rows(names) if all(one.holds(row) for one in conditions)]
        rows.sort(key=lambda row: order(row[by]), reverse=largest)
        rows.sort(key=lambda row: row[by] is None)
        return [row["point"] for row in rows]

    def column(self, name: str) -> str:
        """Return the name of a column; for a metric such as "messages", that of its mean.

        Raises InputError for an unknown name, with a suggestion if there is a similar one.
        """
        if name in self.columns:
            return name
        if name in METRICS:
            return f"{name}.mean"
        meant = hint(name, [*self.spec.keys, *COUNTS, *statistics()])
        raise Origin("metric").wrong(name, f"unknown column; {meant} such as election_ms.p99")

    def whole(self, point: int) -> Part:
        """Return all trials of a finished point. Raises InputError if it is not finished."""
        self._check(point)
        found = self._store.whole(point)
        if found is None:
            raise InputError(f"point {point} is not finished", source=self._store.path)
        return found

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
        done = trials = violations = 0
        columns = ["point", "violations", *needed_columns(self.spec)]
        for point, broken, count, *known in self._store.rows(columns):
            done += has_enough(self.spec, count, *known) and point not in failures
            trials += count
            violations += broken
        trials += sum(self._store.trials_begun().values())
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
