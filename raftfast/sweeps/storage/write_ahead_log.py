"""The write-ahead log of a results file, which lets other programs read while a sweep writes."""

import os
import sqlite3
import warnings
from contextlib import suppress

from raftfast.errors import Notice, RunError
from . import database

_READERS_MS = 3000  # How long the end of a sweep waits for queries that keep results in the log.


class WriteAheadLog:
    """The log of the file that the user calls `name`, and whose real path is `place`."""

    def __init__(self, name: str, place: str) -> None:
        self.path = f"{place}-wal"
        self._name = name
        self._has_begun = False
        self._identity: tuple[int, int] | None = None

    def begin(self, db: sqlite3.Connection) -> None:
        self._has_begun = True
        db.execute("PRAGMA journal_mode = WAL")
        db.execute("PRAGMA synchronous = NORMAL")
        db.execute("PRAGMA schema_version")  # The first read creates the log.
        self._identity = database.identity(self.path)

    def end(self, db: sqlite3.Connection) -> None:
        """Merge the log into the file, and warn if another program's query prevents that.

        The log is removed because a file with a log can be read only in a writable folder. Raises
        RunError if the file cannot be written.
        """
        if not self._has_begun:
            return
        self._has_begun = False
        logged, merged = self._checkpoint(db)
        # Another program's idle connection blocks a change of the mode, so do not wait for it.
        with suppress(sqlite3.Error):
            db.execute("PRAGMA busy_timeout = 0")
            # Changing the mode deletes the log by name, so first check that the log is ours. If
            # the file was replaced, the log may belong to the new file.
            if database.identity(self.path) in (self._identity, None):
                db.execute("PRAGMA journal_mode = DELETE")
                return
        if merged < logged:
            problem = f"a query is still running, so the latest results stay in {self._name}-wal"
            warnings.warn(f"{self._name}: {problem}; copy or move both files together", Notice, 1)

    def _checkpoint(self, db: sqlite3.Connection) -> tuple[int, int]:
        """Return the number of pages in the log, and how many of them are now in the file."""
        try:
            db.rollback()  # An interrupt may have left a transaction open.
            db.execute(f"PRAGMA busy_timeout = {_READERS_MS}")
            _, logged, merged = db.execute("PRAGMA main.wal_checkpoint(TRUNCATE)").fetchone()
        except sqlite3.Error as error:
            if self._is_empty():
                return 0, 0
            cause = str(error)
            remedy = "keep both files and run the same command again"
            if database.error_kind(error) == sqlite3.SQLITE_FULL:
                cause = "the disk is full"
                remedy = "keep both files, free some space and run the same command again"
            problem = f"{cause}, and the file is incomplete without {self._name}-wal"
            raise RunError(f"{self._name}: {problem}; {remedy}") from None
        return logged, merged

    def _is_empty(self) -> bool:
        return not (os.path.exists(self.path) and os.path.getsize(self.path))
