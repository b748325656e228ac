"""The results file of a sweep.

The file is an SQLite database with the sweep's definition and each point's row and histograms.
"""

from __future__ import annotations

import json
import os
import sqlite3
import time
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from itertools import chain, islice
from typing import Annotated, Any, NamedTuple, TypedDict

import msgspec
import numpy as np
from numpy.typing import NDArray

from ..._util.limits import INT64_MAX
from ..._util.wording import counted
from ...errors import InputError
from ...statistics.histograms import rows
from ..part import Begun, Part
from ..specs.spec import Spec
from ..specs.stored import TEXT_MAX, has_recipe, parse
from . import column_sums, database, sql_schema
from .batch import RowBatch
from .insertion import insert_points
from .migration import OLDEST, migrate
from .sql_schema import part_checksum, row_checksum, text_checksum

# Pages are checked only in files of up to this many bytes. Larger files would take seconds.
_CHECKED_MAX = 1 << 28
# Readers check pages only up to this file size. Above it, the check takes longer than a query.
_CHECKED_TO_READ_MAX = 1 << 25
_READ_MAX = 1 << 22  # A file with at most this many bytes is read completely when it is opened.
_STEPS = 10_000_000  # The number of SQLite VM steps between two calls of the progress handler.
_STEPS_A_BYTE = 4  # Reading a whole file takes at most two VM steps per byte.
_NUMBER_MAX = 1e30  # This is far larger than any statistic, but its square is still finite.
_SESSIONS_MAX = 100_000
_MANY_POINTS = 1000
_BLOCK = 256  # The number of rows that are read at once.
_WRITTEN_BLOCK = 1024  # The number of rows that are written at once.
_OBJECTS_MAX = 100  # The maximum number of schema objects to read. A results file has about ten.
_META = ("spec", "fingerprint", "version")
_STALLS, _FIGURES, _NO_FIGURES = "stalls", "figures of point ", "no figures of point "
_SAMPLES = "keeps samples"
_SUMS, _BEGUN = "sums of the columns", "begun trials of point "

FIGURES = ("failover_ms", "failover_tail_ms", "failover_p99_ms", "needless_per_month")
"""The figures that a sweep with stalls stores for each point, each with its interval."""

# The expected types of cells. They must be checked, because SQLite allows any value in any column.
_Count = Annotated[int, msgspec.Meta(ge=0)]
_Duration = Annotated[float, msgspec.Meta(ge=0, lt=_NUMBER_MAX)]
_Statistic = Annotated[float, msgspec.Meta(gt=-_NUMBER_MAX, lt=_NUMBER_MAX)] | None
_Value = _Statistic | Annotated[str, msgspec.Meta(max_length=TEXT_MAX)]

_Figures = Annotated[
    list[_Duration], msgspec.Meta(min_length=3 * len(FIGURES), max_length=3 * len(FIGURES))
]

_PART = (_Count, _Count, _Count, bytes, bytes, _Duration, _Count, _Count)
_SESSION = (_Count, _Duration, _Duration, _Count, _Count, _Count, str, str, str)
_COUNTS = dict(zip(rows.COUNTS, (_Count, _Count, _Count, str), strict=True))


class _Stalls(TypedDict):
    """The stalls and crashes of a sweep. None stands for each point's own stalls."""

    per_day: float | None
    for_ms: dict[str, Any] | None
    crashes: float


def _are(kind: Any, cells: Sequence[object]) -> bool:
    try:
        # Without `builtin_types`, a base64 string would be accepted as bytes.
        msgspec.convert(cells, list[kind], builtin_types=(bytes,))
    except msgspec.ValidationError:
        return False
    return True


class Finished(NamedTuple):
    """A finished point that is ready to be stored.

    Attributes:
        head: The cells of its row before the statistics, in the order of the file's header.
        statistics: Its statistics, with nan for a missing value.
        whole: The results of all its trials.
    """

    head: Sequence[Any]
    statistics: NDArray[np.float64]
    whole: Part


class RowBlock(NamedTuple):
    """The rows of several finished points of a sweep.

    Attributes:
        heads: For each row, the cells before the statistics. These are the number of the point, its
            swept values, and the columns trials, censored, violations and digest.
        cells: For each row, the statistics, with None for a missing value.
        statistics: The same statistics as a two-dimensional array, with nan for a missing value.
    """

    heads: Sequence[Sequence[Any]]
    cells: Sequence[Sequence[float | None]]
    statistics: NDArray[np.float64]


class Store:
    """An open results file, whose tables are defined in `sql_schema`.

    A file in an earlier format is migrated when it is opened for writing. When it is opened for
    reading, a temporary copy is migrated instead, and the file stays unchanged.

    The `result` table holds the row of each finished point, as `raftfast export` writes it, and
    `distribution` holds the histograms behind that row. The `part` table holds the trials of
    unfinished points, and `failure` holds the errors of failed points. The `sample` table holds the
    measurements of every trial, if the sweep keeps them. The `session` table records when, where
    and how fast the sweep ran, and `meta` holds the sweep's definition. If the sweep has stalls,
    `meta` also holds them and each point's FIGURES. Earlier releases ignore these rows, and those
    with the `column_sums` and with the trials of interrupted blocks.

    Methods raise InputError if the file is damaged or is not a results file. They raise RunError
    for other problems, such as a full disk. Committed data is kept in either case.
    """

    def __init__(self, connection: sqlite3.Connection, path: str) -> None:
        self.path = path
        self._db = connection
        self._session: tuple[int, float] | None = None
        self._logs = False
        self._place = os.path.realpath(path)
        self._file = database.identity(self._place)
        self._log: tuple[int, int] | None = None
        self._steps = 0
        self._verified: object = None

    @classmethod
    def open(cls, path: str | os.PathLike[str]) -> Store:
        """Open an existing file for reading.

        Raises InputError if the file is missing, damaged, not a results file, or in an unsupported
        format.
        """
        source = os.fspath(path)
        # Check the file without opening it, because closing any descriptor of a file releases all
        # locks that this process holds on it.
        try:
            os.stat(source)
        except OSError as error:
            raise InputError(f"cannot be read: {error.strerror}", source=source) from None
        if not os.access(source, os.R_OK):
            raise InputError("cannot be read: Permission denied", source=source)
        database.refuse_special(source)
        return cls(database.open_to_read(source), source)._checked()

    @classmethod
    def create(
        cls,
        path: str | os.PathLike[str],
        meta: Mapping[str, str],
        header: Sequence[str],
        points: int = 0,
    ) -> Store:
        """Open a file for writing, and create it if necessary.

        For a new file, `header` lists the columns of a row, starting with `point`, and `points` is
        the expected number of rows. Raises InputError in the same cases as `open`.
        """
        source = os.fspath(path)
        store = cls(database.connect(source, "mode=rwc"), source)
        with store.closed_on_error(), store._translate_errors():
            # A process killed while creating the tables leaves an empty file, or one that
            # SQLite rolls back to empty at the first query.
            (pages,) = store._db.execute("PRAGMA page_count").fetchone()
            if not pages and (source == database.MEMORY or not os.path.getsize(source)):
                # A page of the default size holds only two rows, and a fifth of it is wasted.
                if points >= _MANY_POINTS:
                    store._db.execute("PRAGMA page_size = 16384")
                store._create_tables(meta, header)
        return store if source == database.MEMORY else store._checked(log=True)

    def _create_tables(self, meta: Mapping[str, str], header: Sequence[str]) -> None:
        with self.writing():
            for statement in sql_schema.statements(header):
                self._db.execute(statement)
            for key, value in meta.items():
                self._set_meta(key, value)
            if has_recipe(meta.get("spec", "")):
                version = sql_schema.FORMAT + sql_schema.WITH_RECIPE
                self._db.execute(f"PRAGMA user_version = {version}")

    def _checked(self, log: bool = False) -> Store:
        """Return this store if its file is a valid results file, or close it and raise InputError.

        If `log` is true, a write-ahead log is started. Readers and the writer then do not block
        each other, and committed data survives if the process is killed.
        """
        with self.closed_on_error(), self._translate_errors():
            self._db.set_progress_handler(self._is_endless, _STEPS)
            version = self._check_format()
            self._check_tables(sql_schema.metrics_of(version))
            if version != sql_schema.FORMAT:
                self._migrate(version, in_place=log)
            self._check_rows(_CHECKED_MAX if log else _CHECKED_TO_READ_MAX)
            if log:
                self._begin_log()
        return self

    def _begin_log(self) -> None:
        # Do without the log on a network file system, which cannot provide the shared memory that
        # the log needs.
        if database.is_on_network(self._place):
            self._db.execute("PRAGMA journal_mode = DELETE")
            return
        self._logs = True
        self._db.execute("PRAGMA journal_mode = WAL")
        self._db.execute("PRAGMA synchronous = NORMAL")
        self._db.execute("PRAGMA schema_version")  # The first read creates the log.
        self._log = database.identity(f"{self._place}-wal")

    def _migrate(self, version: int, *, in_place: bool) -> None:
        """Migrate the file to the current format, or switch this store to a migrated copy."""
        if in_place:
            # With a log, the file itself stays as it was until the migration is complete.
            self._begin_log()
        else:
            copy = database.temporary_copy(self._db)
            self._db.close()
            self._db = copy
            copy.set_progress_handler(self._is_endless, _STEPS)
        with self.writing():
            try:
                migrate(self._db, version)
                del self._header  # The table may have more columns now.
            except ValueError as error:
                raise self._damaged(str(error)) from None

    def _is_endless(self) -> bool:
        """Return whether a query has taken more steps than the size of the file can explain.

        SQLite calls this method regularly, and aborts the query if the result is true. This guards
        against a damaged file in which many pages refer to the same page, when the file is too
        large to check in full.
        """
        self._steps += _STEPS
        return self._steps > _STEPS_A_BYTE * max(_CHECKED_MAX, os.path.getsize(self._place))

    def _check_format(self) -> int:
        """Return the format number. Raises InputError unless this is a supported results file."""
        (application,) = self._db.execute("PRAGMA application_id").fetchone()
        (version,) = self._db.execute("PRAGMA user_version").fetchone()
        (pages,) = self._db.execute("PRAGMA page_count").fetchone()
        if not pages:
            raise InputError("is empty: no sweep has written to it yet", source=self.path)
        if application != sql_schema.APPLICATION:
            raise InputError("is an SQLite file, but not a raftfast results file", source=self.path)
        if OLDEST < version - sql_schema.WITH_RECIPE <= sql_schema.FORMAT:
            version -= sql_schema.WITH_RECIPE
        if not OLDEST <= version <= sql_schema.FORMAT:
            age, remedy = "an older", "run the sweep again into a new file"
            if version > sql_schema.FORMAT:
                age, remedy = "a newer", "upgrade raftfast to read it"
            problem = f"was written by {age} raftfast (format {version}); {remedy}"
            raise InputError(problem, source=self.path)
        return int(version)

    def _check_rows(self, checked_max_bytes: int) -> None:
        size = os.path.getsize(self.path)
        if size <= checked_max_bytes:
            (verdict,) = self._db.execute("PRAGMA quick_check(1)").fetchone()
            if verdict != "ok":
                raise self._damaged(verdict)
        if size <= _READ_MAX:  # Reading the rows also verifies them.
            deque(self.blocks(), maxlen=0)
            deque(self._wholes(), maxlen=0)

    def _check_tables(self, metrics: Sequence[str]) -> None:
        """Raise InputError unless the file defines exactly the tables in `sql_schema`.

        Other objects are dangerous: a query on a view may never finish, and triggers run on writes.
        """
        objects = self._db.execute(sql_schema.OBJECTS).fetchmany(_OBJECTS_MAX)
        (result,) = [sql for _, name, _, sql in objects if name == "result"] or [None]
        if isinstance(result, str) and result.startswith("CREATE TABLE"):
            header = self._header
            swept = header[1 : -len(rows.header((), metrics)) + 1]
            if header == rows.header(swept, metrics) and {*objects} == sql_schema.objects(header):
                return
        raise self._damaged("its tables are not those of a results file")

    def _damaged(self, problem: str) -> InputError:
        return InputError(f"is damaged: {problem}", source=self.path)

    def _select(
        self, query: str, kinds: Sequence[Any], *values: object
    ) -> Iterator[tuple[Any, ...]]:
        """Yield the rows of a query.

        Raises InputError if a cell does not have the type given in `kinds`. Any further cells are
        not checked.
        """
        return chain.from_iterable(self._select_blocks(query, kinds, *values))

    def _select_blocks(
        self, query: str, kinds: Sequence[Any], *values: object
    ) -> Iterator[list[tuple[Any, ...]]]:
        with self._translate_errors():
            cursor = self._db.execute(query, values)
            while block := cursor.fetchmany(_BLOCK):
                # Check column by column, which is much faster than row by row.
                for i, kind in enumerate(kinds):
                    if not _are(kind, [row[i] for row in block]):
                        wrong = next(row for row in block if not _are(kind, [row[i]]))
                        problem = f"a row has a value of the wrong type: {wrong[:3]!r:.100}"
                        raise self._damaged(problem)
                yield block

    # Reading.

    def meta(self) -> dict[str, str]:
        """Return the sweep's definition, fingerprint and original raftfast version."""
        query = "SELECT key, value, checksum FROM meta WHERE key IN (?, ?, ?)"
        rows = list(self._select(query, (str, str, _Count), *_META))
        for key, value, checksum in rows:
            name = "definition" if key == "spec" else key
            self._compare(f"the {name} of the sweep", checksum, text_checksum(key, value))
        if len(rows) < len(_META):
            raise self._damaged(f"it lacks one of {', '.join(_META)}")
        return {key: value for key, value, _ in rows}

    def stalls(self) -> dict[str, Any] | None:
        """Return the stalls and crashes for which points have FIGURES, or None."""
        return self._json_rows(_STALLS, _Stalls).get("")

    def figures(self) -> dict[int, list[float]]:
        """Return each measured point's FIGURES, each followed by the ends of its interval."""
        return self._by_point(_FIGURES, _Figures)

    def stall_problems(self) -> dict[int, str]:
        """Return the reason for each point that cannot be simulated with the stalls."""
        return self._by_point(_NO_FIGURES, str)

    def _by_point(self, prefix: str, kind: Any) -> dict[int, Any]:
        stored = self._json_rows(prefix, kind)
        return {int(point): value for point, value in stored.items() if point.isdecimal()}

    def _json_rows(self, prefix: str, kind: Any) -> dict[str, Any]:
        """Return the values in `meta` whose keys have a prefix, by the rest of the key."""
        query = "SELECT key, value, checksum FROM meta WHERE key GLOB ?"
        values = {}
        for key, text, checksum in self._select(query, (str, str, _Count), f"{prefix}*"):
            self._compare(f"the row for the {prefix.strip()}", checksum, text_checksum(key, text))
            try:
                values[key[len(prefix) :][:20]] = msgspec.json.decode(text, type=kind)
            except (msgspec.DecodeError, RecursionError) as error:
                raise self._damaged(f"{prefix.strip()}: {error}") from None
        return values

    def spec(self) -> Spec:
        """Return the stored definition of the sweep.

        Raises InputError if the definition is damaged, or does not match the points in the file.
        """
        text = self.meta()["spec"]
        try:
            spec = Spec.from_resolved(parse(text))
        except InputError as error:
            raise self._damaged(str(error)) from None
        if {*rows.header(spec.keys)} != {*self._header}:
            raise self._damaged("its columns do not match its sweep")
        for table in ("result", "part", "failure"):
            ((last,),) = self._select(f"SELECT max(point) FROM {table}", ())
            if last is not None and not (_are(_Count, [last]) and last < spec.size):
                size = counted(spec.size, "point")
                raise self._damaged(f"it has a point {last!r:.30}, but its sweep has {size}")
        return spec

    def header(self) -> list[str]:
        return list(self._header)

    @cached_property
    def _header(self) -> list[str]:
        with self._translate_errors():
            return sql_schema.header_of(self._db)

    @cached_property
    def _head(self) -> int:
        """The number of cells in a row before its statistics."""
        return self._header.index(rows.COUNTS[-1]) + 1

    @cached_property
    def _kinds(self) -> dict[str, Any]:
        """The type of each column's cells."""
        swept = dict.fromkeys(self._header[1 : self._head], _Value)
        others = dict.fromkeys(self._header[self._head :], _Statistic)
        return {"point": _Count, **swept, **_COUNTS, **others}

    def _compare(self, name: str, stored: int, checksum: int) -> None:
        """Raise InputError if the checksums differ. `name` identifies the data in the message."""
        if stored != checksum:
            raise self._damaged(f"{name} does not match its checksum")

    def blocks(self, points: Iterable[int] | None = None) -> Iterator[RowBlock]:
        """Yield the rows of all finished points, or of the given points, in the order of the sweep.

        Raises InputError for a row that does not match its checksum.
        """
        chosen = "" if points is None else f"WHERE point IN ({', '.join(map(str, points))})"
        kinds = [self._kinds[name] for name in self._header[: self._head]]
        for block in self._select_blocks(f"SELECT * FROM result {chosen} ORDER BY point", kinds):
            heads = [row[: self._head] for row in block]
            cells = [row[self._head : -1] for row in block]
            if not _are(tuple[_Statistic, ...], cells):
                wrong = next(row for row in block if not _are(_Statistic, row[self._head : -1]))
                raise self._damaged(f"point {wrong[0]} has an impossible statistic")
            statistics = sql_schema.as_stored(cells)
            for row, head, numbers in zip(block, heads, statistics, strict=True):
                self._compare(f"point {row[0]}", row[-1], row_checksum(head, numbers))
            yield RowBlock(heads, cells, statistics)

    def columns(self, names: Sequence[str]) -> list[Sequence[Any]]:
        """Return the cells of the given columns, in sweep order, from a single snapshot.

        Raises InputError if a cell is damaged.
        """
        asked, names = names, [*dict.fromkeys(["point", *names])]
        query = f"SELECT {', '.join(map(sql_schema.quoted, names))} FROM result ORDER BY point"
        with self.reading():
            # Slicing one flat list takes a third less time than transposing a list of rows.
            flat = [*chain.from_iterable(self._db.execute(query))]
            sums, revision = self._sums(), self.revision()
        columns: list[Sequence[Any]] = [flat[i :: len(names)] for i in range(len(names))]
        for name, cells in zip(names, columns, strict=True):
            if not _are(self._kinds[name], cells):
                raise self._damaged(f"its column {name} has a value of the wrong type")
        weights = column_sums.weights_of(columns[0])
        if revision != self._verified and any(
            column_sums.of_column(weights, cells) != sums[self._header.index(name)]
            for name, cells in zip(names, columns, strict=True)
        ):
            deque(self.blocks(), maxlen=0)
            self._verified = revision
        return [columns[names.index(name)] for name in asked]

    def _sums(self) -> column_sums.Sums:
        """Return the stored `column_sums`, or zeros if they are missing or unusable."""
        sums = np.zeros(len(self._header), dtype=np.uint64)
        for (text,) in self._db.execute("SELECT value FROM meta WHERE key = ?", (_SUMS,)):
            with suppress(ValueError, TypeError):
                sums += np.frombuffer(bytes.fromhex(text), "<u8")
        return sums

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Make all queries within the context see the same snapshot of the file."""
        with self._translate_errors():
            self._db.execute("SAVEPOINT reading")
            try:
                yield
            finally:
                with suppress(sqlite3.Error):
                    self._db.execute("RELEASE reading")

    def revision(self) -> tuple[int, int]:
        """Return numbers that change whenever any program commits a change to the file."""
        with self._translate_errors():
            return self._db.execute("PRAGMA data_version").fetchone()[0], self._db.total_changes

    def trials_begun(self) -> dict[int, int]:
        query = "SELECT point, sum(trials) FROM part GROUP BY point"
        return dict(self._select(query, (_Count, _Count)))

    def parts(self, point: int) -> list[Part]:
        query = "SELECT * FROM part WHERE point = ? ORDER BY first"
        return [self._part(row) for row in self._select(query, _PART, point)]

    def whole(self, point: int) -> Part | None:
        """Return the results of all of a point's trials, or None if the point is not finished."""
        return next(self._wholes("WHERE d.point = ?", point), None)

    def wholes(self, points: Sequence[int]) -> Iterator[Part]:
        """Yield the `whole` of each of these finished points."""
        for start in range(0, len(points), _BLOCK):
            some = points[start : start + _BLOCK]
            parts = [*self._wholes(f"WHERE d.point IN ({', '.join('?' * len(some))})", *some)]
            if len(parts) < len(some):
                raise self._damaged("a finished point has no distribution")
            yield from parts

    def _wholes(self, chosen: str = "", *points: int) -> Iterator[Part]:
        query = (
            "SELECT d.point, 0, r.trials, d.record, d.blocks, d.elapsed_s, d.events, d.checksum"
            f" FROM distribution d JOIN result r ON r.point = d.point {chosen}"
        )
        for row in self._select(query, _PART, *points):
            if not row[2]:
                raise self._damaged(f"point {row[0]} is finished without a trial")
            yield self._part(row)

    def _part(self, row: Sequence[Any]) -> Part:
        part, checksum = Part(*row[:-1]), row[-1]
        self._compare(f"the distribution of point {part.point}", checksum, part_checksum(part))
        return part

    def failures(self) -> dict[int, str]:
        query = "SELECT point, error FROM failure ORDER BY point"
        return dict(self._select(query, (_Count, str)))

    def samples(self, point: int) -> list[tuple[int, int, bytes]]:
        """Return a point's samples in order, as (first, count, compressed columns) tuples."""
        query = "SELECT first, count, columns FROM sample WHERE point = ? ORDER BY first"
        return list(self._select(query, (_Count, _Count, bytes), point))

    def has_samples(self) -> bool:
        stored = self._select("SELECT point FROM sample LIMIT 1", (_Count,))
        return any(stored) or bool(self._json_rows(_SAMPLES, bool))

    def sessions(self) -> list[dict[str, Any]]:
        query = f"SELECT {', '.join(sql_schema.SESSION)} FROM session ORDER BY id"
        rows = list(islice(self._select(query, _SESSION), _SESSIONS_MAX + 1))
        if len(rows) > _SESSIONS_MAX:
            raise self._damaged(f"more than {_SESSIONS_MAX:,} sessions")
        return [dict(zip(sql_schema.SESSION, row, strict=True)) for row in rows]

    # Writing. Methods that do not start a transaction must be called within `writing`.

    @contextmanager
    def writing(self, timeout_s: float = database.BUSY_S) -> Iterator[None]:
        """Commit everything that is written within the context, or nothing if an error occurs.

        Raises BusyError if another program writes to the file for longer than the timeout.
        """
        with self._translate_errors():
            self._db.execute(f"PRAGMA busy_timeout = {round(1000 * timeout_s)}")
            if self._db.in_transaction:  # An interrupt prevented the previous rollback.
                self._db.execute("ROLLBACK")
            try:
                self._db.execute("BEGIN IMMEDIATE")
                yield
                self._db.execute("COMMIT")
            except BaseException:
                with suppress(sqlite3.Error):
                    self._db.execute("ROLLBACK")
                raise

    def add(self, batch: RowBatch, timeout_s: float) -> None:
        """Commit points that have no stored trials. It is safe to repeat an interrupted call."""
        db = self._db
        with self._translate_errors():
            db.rollback()
            if all(name != "batch" for _, name, _ in db.execute("PRAGMA database_list").fetchall()):
                db.execute("ATTACH ':memory:' AS batch")
            db.deserialize(batch.image, name="batch")
            with self.writing(timeout_s):
                if self.whole(batch.points[0]) is None:
                    # OR REPLACE, or a list of columns, would make SQLite decode each row.
                    db.execute("INSERT INTO main.result SELECT * FROM batch.result")
                    db.execute("INSERT INTO main.distribution SELECT * FROM batch.distribution")
                    self._set_sums(self._sums() + batch.sums)
            db.execute("DETACH batch")

    def _set_sums(self, sums: column_sums.Sums) -> None:
        self._set_meta(_SUMS, sums.astype("<u8").tobytes().hex())

    def finish(self, points: Sequence[Finished]) -> None:
        """Store finished points, and delete their parts and errors."""
        for start in range(0, len(points), _WRITTEN_BLOCK):
            self._finish_block(points[start : start + _WRITTEN_BLOCK])

    def _finish_block(self, points: Sequence[Finished]) -> None:
        heads, statistics, wholes = zip(*points, strict=True)
        sums = self._sums()
        numbers = [head[0] for head in heads]
        query = "SELECT 1 FROM result WHERE point BETWEEN ? AND ? LIMIT 1"
        may_replace = self._db.execute(query, (min(numbers), max(numbers))).fetchone()
        for replaced in self.blocks(numbers) if may_replace else ():
            sums -= column_sums.of_rows(replaced.heads, replaced.statistics)
        self._set_sums(sums + insert_points(self._db, heads, statistics, wholes))
        if begun := self.begun_trials():
            keys = ((f"{_BEGUN}{head[0]}",) for head in heads if head[0] in begun)
            self._db.executemany("DELETE FROM meta WHERE key = ?", keys)
        for table in ("part", "failure"):
            if self._db.execute(f"SELECT 1 FROM {table} LIMIT 1").fetchone():
                self._db.executemany(f"DELETE FROM {table} WHERE point = ?", zip(numbers))

    def keep_parts(self, parts: Iterable[Part]) -> None:
        """Store parts of unfinished points. Each replaces any stored parts that it contains."""
        for part in parts:
            within = (part.point, part.first, part.first + part.trials - 1)
            self._db.execute("DELETE FROM part WHERE point = ? AND first BETWEEN ? AND ?", within)
            row = (*part, part_checksum(part))
            self._db.execute("INSERT OR REPLACE INTO part VALUES (?, ?, ?, ?, ?, ?, ?, ?)", row)

    def begun_trials(self) -> dict[int, Begun]:
        """Return the trials that an interruption left in the middle of a block, by point."""
        return self._by_point(_BEGUN, Begun)

    def keep_begun(self, trials: Mapping[int, Begun]) -> None:
        for point, begun in trials.items():
            self._set_meta(f"{_BEGUN}{point}", msgspec.json.encode(begun).decode())

    def drop_trials(self, point: int) -> None:
        """Delete a point's parts, samples and figures. Its row stays until it is finished again."""
        self._db.execute("DELETE FROM meta WHERE key = ?", (f"{_FIGURES}{point}",))
        for table in ("part", "sample"):
            self._db.execute(f"DELETE FROM {table} WHERE point = ?", (point,))

    def keep_samples(self, samples: Iterable[tuple[int, int, int, bytes]]) -> None:
        """Store samples, given as tuples of (point, first, count, compressed columns)."""
        self._db.executemany("INSERT OR REPLACE INTO sample VALUES (?, ?, ?, ?)", samples)

    def fail(self, failures: Iterable[tuple[int, str]]) -> None:
        self._db.executemany("INSERT OR REPLACE INTO failure VALUES (?, ?)", failures)

    def clear_failures(self, points: Iterable[int]) -> None:
        """Delete the errors of points that need no more trials."""
        self._db.executemany("DELETE FROM failure WHERE point = ?", [(p,) for p in points])

    def set_spec(self, spec: str) -> None:
        """Store the sweep's definition, whose number of trials may have changed."""
        if self.meta()["spec"] != spec:
            with self.writing():
                self._set_meta("spec", spec)

    def set_stalls(self, stalls: Mapping[str, Any]) -> None:
        """Store the stalls and crashes. Raises InputError if the file has figures for others."""
        if self.stalls() not in (None, stalls) and self.figures():
            problem = "has figures for other stalls or crashes; give another file with -o"
            raise InputError(problem, source=self.path)
        with self.writing():
            if self.stalls() != stalls:
                self._db.execute("DELETE FROM meta WHERE key GLOB ?", (f"{_NO_FIGURES}*",))
            self._set_meta(_STALLS, json.dumps(stalls))

    def keep_figures(self, figures: Mapping[int, Sequence[float] | str]) -> None:
        """Store the FIGURES of some points, or the reason why a point has none."""
        with self.writing():
            for point, values in figures.items():
                prefix = _NO_FIGURES if isinstance(values, str) else _FIGURES
                self._set_meta(f"{prefix}{point}", json.dumps(values))

    def _set_meta(self, key: str, value: str) -> None:
        row = (key, value, text_checksum(key, value))
        self._db.execute("INSERT OR REPLACE INTO meta VALUES (?, ?, ?)", row)

    def record_session(
        self, elapsed_s: float, points: int, trials: int, facts: Sequence[Any]
    ) -> None:
        """Store the progress of this session. `facts` is (workers, version, backend, machine)."""
        if self._session is None:
            (last,) = self._db.execute("SELECT coalesce(max(id), 0) FROM session").fetchone()
            self._session = (last + 1, time.time() - elapsed_s)
        values = (*self._session, elapsed_s, points, trials, *facts)
        marks = ", ".join("?" * len(values))
        self._db.execute(f"INSERT OR REPLACE INTO session VALUES ({marks})", values)

    def checkpoint(self) -> None:
        """Copy the write-ahead log into the file, so that the file alone contains the results.

        Active readers may prevent part of the log from being copied.
        """
        with self._translate_errors():
            self._db.execute("PRAGMA wal_checkpoint(PASSIVE)")

    def lost(self) -> str | None:
        """Return "deleted" or "replaced" if that has happened to the open file, and otherwise None.

        SQLite does not notice either event, and keeps writing to a file that no one else can open.
        """
        now = database.identity(self._place)
        if now == self._file:
            return None
        return "replaced" if now else "deleted"

    def rescue(self) -> str | None:
        """Save a deleted or replaced file as `path`.saved. Return that path, or None on failure."""
        copy = f"{self._place}.saved"
        # Remove the progress handler, which would look up the size of the lost file.
        self._db.set_progress_handler(None, 0)
        try:
            self._db.execute("VACUUM INTO ?", (copy,))
        except sqlite3.Error:
            return None
        return copy

    def close(self) -> None:
        """Merge the write-ahead log into the file, and close the file.

        The log is removed because a file with a log can be read only in a writable folder.
        """
        if self._logs:
            with suppress(sqlite3.Error):
                self._db.execute("PRAGMA busy_timeout = 0")
                # An open reader blocks a change of journal mode, but not a checkpoint.
                self._db.execute("PRAGMA wal_checkpoint(PASSIVE)")
                # Changing the mode deletes the log by name, so first check that the log is ours. If
                # the file was replaced, the log may belong to the new file.
                if database.identity(f"{self._place}-wal") in (self._log, None):
                    self._db.execute("PRAGMA journal_mode = DELETE")
        with suppress(sqlite3.Error):
            self._db.close()

    @contextmanager
    def closed_on_error(self) -> Iterator[None]:
        """Close the file if an exception or an interrupt occurs within the context."""
        try:
            yield
        except BaseException:
            self.close()
            raise

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        """Convert SQLite errors to raftfast errors with a one-line message that names the file."""
        self._steps = 0
        try:
            yield
        except sqlite3.DatabaseError as error:
            raise database.to_raftfast_error(error, self.path) from None
        except UnicodeDecodeError as error:
            raise self._damaged(str(error)) from None


def options_meta(stalls: Mapping[str, Any] | None, samples: bool) -> dict[str, str]:
    """Return the rows of `meta` with which a new file remembers the options of its sweep."""
    return {key: json.dumps(x) for key, x in ((_STALLS, stalls), (_SAMPLES, samples)) if x}


def as_cell(value: Any) -> Any:
    """Encode a swept value for storage. Lists, tables and booleans become JSON."""
    if isinstance(value, int) and abs(value) > INT64_MAX:
        return str(value)
    if isinstance(value, str | int | float) and not isinstance(value, bool):
        return value
    return None if value is None else json.dumps(value)
