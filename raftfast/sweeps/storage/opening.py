"""Opens the results file of a spec to write, for one sweep at a time, and merges files."""

from __future__ import annotations

import json
import os
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from operator import itemgetter

from ...errors import InputError, Notice, RunError
from ...statistics.histograms import rows
from ...version import VERSION
from ..results import SweepResult
from ..specs.spec import Spec
from .database import MEMORY, refuse_special
from .store import Finished, Store

_TIMEOUT_S = 3.0  # for another sweep that is ending: its workers end soon after it
_POLL_S = 0.1


@contextmanager
def open_locked(
    spec: Spec, path: str | os.PathLike[str] | None, place: str = "now"
) -> Iterator[tuple[Store, Spec, Callable[[], None] | None]]:
    """Open the results file of a spec and lock it; yields what `open_for` returns, and the function
    that a forked worker must call. The file stays open, unless an error leaves the context.

    Raises RunError if another sweep is writing to the file, and InputError as `open_for`.
    """
    if path is None:
        yield *open_for(spec, None), None
        return
    refuse_special(path)
    # The lock comes first: otherwise two sweeps that start together could both create the file.
    lock = Lock(path)
    try:
        store, spec = open_for(spec, path, place)
        with store.closed_on_error():
            yield store, spec, lock.release
    finally:
        lock.release()


def open_for(
    spec: Spec, path: str | os.PathLike[str] | None, place: str = "now"
) -> tuple[Store, Spec]:
    """Open the results file of a spec, or create it; in memory if `path` is None.

    Also returns the spec to go on with: if only presets have changed since the sweep began, it has
    the old ones, and a `Notice` says so. Raises InputError if the file has another spec. The error
    lists the differences, and says that the values of `spec` are those at `place`.
    """
    spec_json = json.dumps(spec.to_dict(), allow_nan=False)
    meta = {"spec": spec_json, "fingerprint": spec.fingerprint(), "version": VERSION}
    store = Store.create(path or MEMORY, meta, rows.header(spec.keys), spec.size)
    with store.closed_on_error():
        if store.meta()["fingerprint"] != meta["fingerprint"]:
            spec = _as_begun(store, spec, place)
            spec_json = json.dumps(spec.to_dict(), allow_nan=False)
        # The same sweep may now ask for another number of trials.
        store.set_spec(spec_json)
    return store, spec


def _as_begun(store: Store, spec: Spec, place: str) -> Spec:
    """Return a spec with the presets that it had when the sweep began. Raises InputError if
    anything else differs."""
    begun = store.spec()
    begun_spec = spec.with_presets_of(begun)
    changes = begun.differences(begun_spec, (f"in {store.path}", place))
    if changes:
        problem = f"belongs to another sweep ({'; '.join(changes)})"
        raise InputError(f"{problem}; give another file with -o", source=store.path)
    if changed := begun.differences(spec):
        keys = ", ".join(dict.fromkeys(line.partition(": ")[0] for line in changed))
        problem = f"a preset has changed since the sweep began ({keys})"
        remedy = "it goes on with the old one. For today's, give another file with -o"
        warnings.warn(f"{store.path}: {problem}; {remedy}", Notice, stacklevel=2)
    return begun_spec


class Lock:
    """Prevents other sweeps from creating a results file, or writing to it, until `release` or the
    end of the process.

    It locks a file beside the results: to close any descriptor of the results file would end
    SQLite's locks on it, and on macOS and NFS our lock would also exclude SQLite.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        """Raises RunError if another sweep holds the lock, InputError if the folder is missing or
        cannot be written to."""
        self._shown = os.fspath(path)
        self._path = f"{os.path.realpath(path)}.lock"
        self._owner = os.getpid()
        self._file: int | None = None
        try:
            import fcntl  # noqa: F401
        except ImportError:  # Windows has no flock; SQLite's own locks keep the file whole there.
            return
        folder = os.path.dirname(self._shown) or "."
        if not os.path.isdir(folder):
            raise InputError(f"folder {folder!r} does not exist", source=self._shown)
        until = time.monotonic() + _TIMEOUT_S
        while (file := self._take()) is None:
            if time.monotonic() > until:
                raise RunError(f"{self._shown}: another sweep is writing to it")
            time.sleep(_POLL_S)
        self._file = file

    def _take(self) -> int | None:
        """Return the descriptor of the locked file; None if another sweep holds the lock."""
        import fcntl

        try:
            # NFS only locks files that are open for writing.
            file = os.open(self._path, os.O_RDWR | os.O_CREAT, 0o666)
        except OSError as error:
            raise InputError(f"cannot be written: {error.strerror}", source=self._shown) from None
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            # The last owner may have deleted the file after we opened it.
            if os.path.samestat(os.fstat(file), os.stat(self._path)):
                return file
        except (BlockingIOError, FileNotFoundError):
            pass
        except OSError as error:
            os.close(file)
            raise InputError(f"cannot be locked: {error.strerror}", source=self._shown) from None
        os.close(file)
        return None

    def release(self) -> None:
        """Release the lock. In a forked worker: keep it for the parent process alone."""
        if self._file is None:
            return
        if self._owner == os.getpid():
            with suppress(OSError):
                # If the folder was replaced, the file may be the lock of another sweep.
                if os.path.samestat(os.fstat(self._file), os.stat(self._path)):
                    os.unlink(self._path)
        os.close(self._file)
        self._file = None


def merge(out: str | os.PathLike[str], parts: Sequence[str | os.PathLike[str]]) -> SweepResult:
    """Copy the points of several results files of one spec into `out`, and return its results.

    `out` is created if it is missing. If several files have a point, the one with the most trials
    is kept. Unfinished points are not copied; the error of a failed point is, if no file has the
    point.

    Raises InputError if the files have different specs or cannot be read, RunError if two files
    have different results for the same trials.
    """
    if not parts:
        raise InputError("expects the files to merge", key="merge")
    with ExitStack() as opened:
        sources = [opened.enter_context(closing(Store.open(part))) for part in parts]
        spec = sources[0].spec()
        for source in sources:
            places = (f"in {sources[0].path}", f"in {source.path}")
            if differences := spec.differences(source.spec(), places):
                problem = f"belongs to another sweep than {sources[0].path} "
                raise InputError(f"{problem}({'; '.join(differences)})", source=source.path)
        with open_locked(spec, out, f"in {sources[0].path}") as (store, _, _):
            for source in sources:
                _copy(source, store)
    return SweepResult(store)


def _copy(source: Store, store: Store) -> None:
    """Copy the points that the store lacks, or has fewer trials of."""
    theirs = source.header()
    trials, digest = theirs.index("trials"), theirs.index("digest")
    # The keys of a [[point]] may be in another order.
    head = itemgetter(*map(theirs.index, store.header()[: digest + 1]))
    columns = store.columns(["point", "trials", "digest"])
    existing = {row[0]: row[1:] for row in zip(*columns, strict=True)}
    for block in source.blocks():
        wanted: list[Finished] = []
        for row, statistics in zip(block.heads, block.statistics, strict=True):
            count, had = existing.get(row[0], (0, ""))
            if row[trials] == count and row[digest] != had:
                problem = f"{source.path}: the results of point {row[0]} differ from those in "
                problem += f"{store.path}; were both written by the same version of raftfast?"
                raise RunError(problem)
            if row[trials] > count and (whole := source.whole(row[0])) is not None:
                wanted.append(Finished(head(row), statistics, whole))
        with store.writing():
            store.finish(wanted)
            for point in wanted:
                number = point.whole.point
                store.keep_samples((number, *kept) for kept in source.samples(number))
    done = {*store.columns(["point"])[0]}
    with store.writing():
        store.fail((p, error) for p, error in source.failures().items() if p not in done)
