"""Keeps two sweeps from writing to the same results file."""

import os
import sys
import time
from contextlib import suppress
lazy import fcntl
lazy import msvcrt

from raftfast.errors import InputError, RunError

# How long to wait for the lock. When a sweep ends, its workers may hold the lock a little longer.
_TIMEOUT_S = 3.0
_POLL_S = 0.1


class Lock:
    """Prevents other sweeps from creating or writing a results file.

    The lock lasts until `release` is called or the process ends. It is held on a separate file next
    to the results, for two reasons. Closing any descriptor of the results file would release
    SQLite's locks on it. Also, on macOS and NFS our lock would block SQLite itself.
    """

    def __init__(self, path: str | os.PathLike[str], *, waits: bool = True) -> None:
        """Acquire the lock.

        Raises RunError if another sweep holds the lock, and InputError if the folder is missing or
        read-only.
        """
        self._shown = os.fspath(path)
        self._path = f"{os.path.realpath(path)}.lock"
        self._owner = os.getpid()
        self._file: int | None = None
        until = time.monotonic() + _TIMEOUT_S
        while (file := self._take()) is None:
            if not waits or time.monotonic() > until:
                raise RunError(f"{self._shown}: another sweep is writing to it")
            time.sleep(_POLL_S)
        self._file = file

    def _take(self) -> int | None:
        """Lock the file and return its descriptor, or None if another sweep holds the lock."""
        try:
            # NFS only locks files that are open for writing.
            file = os.open(self._path, os.O_RDWR | os.O_CREAT, 0o666)
        except OSError as error:
            raise InputError(f"cannot be written: {error.strerror}", source=self._shown) from None
        try:
            _lock(file)
            # The previous owner may have deleted the file after we opened it.
            if os.path.samestat(os.fstat(file), os.stat(self._path)):
                return file
        except BlockingIOError, FileNotFoundError:
            pass
        except OSError as error:
            os.close(file)
            raise InputError(f"cannot be locked: {error.strerror}", source=self._shown) from None
        os.close(file)
        return None

    def release(self) -> None:
        """Release the lock. A forked worker only closes its copy, so the parent keeps the lock."""
        if self._file is None:
            return
        file = self._file
        self._file = None
        if sys.platform == "win32":
            # Windows cannot delete an open file, so this fails if another sweep has opened it
            # since.
            os.close(file)
            with suppress(OSError):
                os.unlink(self._path)
            return
        if self._owner == os.getpid():
            with suppress(OSError):
                # If the folder was replaced, the file may be the lock of another sweep.
                if os.path.samestat(os.fstat(file), os.stat(self._path)):
                    os.unlink(self._path)
        os.close(file)


def _lock(file: int) -> None:
    """Lock an open file until it is closed. Raises BlockingIOError if it is locked already."""
    if sys.platform == "win32":
        try:
            msvcrt.locking(file, msvcrt.LK_NBLCK, 1)
        except PermissionError:
            raise BlockingIOError from None
    else:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
