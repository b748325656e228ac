"""Writes the files that the user has asked for, without harming what is already there."""

import errno
import os
import shutil
import stat
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import chain, count
from pathlib import Path
from typing import BinaryIO
lazy from tempfile import TemporaryDirectory

from raftfast.errors import InputError
from .files import is_special
from .outputs import check_writable, inherited_descriptor
from .type_aliases import FilePath

_IRREPLACEABLE = (errno.EBUSY, errno.EXDEV, errno.EACCES, errno.EPERM, errno.EROFS, errno.EINVAL)
"""The errors for a file that is mounted, belongs to another user, or is in a read-only folder."""


def check_name(path: str, suffixes: Sequence[str], key: str) -> None:
    """Raise InputError for `key` if an output file has a wrong suffix or fails `check_writable`.

    Call this function before a long computation, so that the user does not lose its result.
    """
    if Path(path).suffix.lower() not in suffixes:
        raise InputError(f"{path}: must end in {', '.join(suffixes)}", key=key)
    check_writable(path, key)


def unused_name(path: str) -> str:
    """Return `path` or, if that exists, the first free name among NAME.2.EXT, NAME.3.EXT, etc."""
    stem, suffix = os.path.splitext(path)
    numbered = (f"{stem}.{number}{suffix}" for number in count(2))
    return next(name for name in chain([path], numbered) if not os.path.lexists(name))


def is_stream(path: FilePath) -> bool:
    """Return whether writing to `path` adds to a stream, such as a pipe or a redirected stdout."""
    return inherited_descriptor(path) is not None or is_special(path)


def open_to_append(path: FilePath, buffering: int = -1) -> BinaryIO:
    """Open a file or a stream for writing, and keep what it already contains."""
    descriptor = inherited_descriptor(path)
    if descriptor is None:
        return open(path, "ab", buffering)
    if sys.stdout is not None:
        sys.stdout.flush()
    # Opening the path again would give a second position in the file, and overwrite other output.
    return open(descriptor, "wb", buffering, closefd=False)


def save_text(path: FilePath, text: str, key: str | None = None) -> None:
    """Write a text in UTF-8, as `whole_file` does."""
    try:
        content = text.encode()
    except UnicodeEncodeError:
        problem = "cannot name a file whose path is not UTF-8; rename that file or its folder"
        raise InputError(problem, source=os.fspath(path), key=key) from None
    with whole_file(path, key) as file:
        file.write(content)


@contextmanager
def whole_file(path: FilePath, key: str | None = None) -> Iterator[BinaryIO]:
    """Open a temporary file that replaces `path` if the `with` block ends without an exception.

    A stream is written to directly. Raises InputError for `key` if the file cannot be written, in
    which case any existing file is left unchanged.
    """
    check_writable(path, key)
    try:
        if is_stream(path):
            with open_to_append(path) as file:
                yield file
        else:
            with replacement(path) as part, part.open("wb") as file:
                yield file
    except OSError as error:
        problem = f"cannot be written: {error.strerror or error}"
        raise InputError(problem, source=os.fspath(path), key=key) from None


@contextmanager
def replacement(path: FilePath) -> Iterator[Path]:
    """Yield an empty file, which replaces `path` after the block.

    An existing file keeps its permissions and its owner. If `path` is a symbolic link, its target
    is replaced.
    """
    target = Path(os.path.realpath(path))
    old = target.stat() if target.exists() else None
    with ExitStack() as stack:
        folder = target.parent
        if old is not None and not os.access(folder, os.W_OK):
            folder = Path(stack.enter_context(TemporaryDirectory()))
        part = folder / f".{target.name}.{os.getpid()}.part"
        stack.callback(_remove, part)
        # Nobody else may open the new contents of a private file in the meantime.
        part.touch(0o666 if old is None else 0o600)
        yield part
        if old is None:
            part.replace(target)
        else:
            _replace_existing(part, target, old)


def _replace_existing(part: Path, target: Path, old: os.stat_result) -> None:
    new = part.stat()
    with suppress(PermissionError):  # Some file systems, such as FAT, have no permissions.
        part.chmod(stat.S_IMODE(old.st_mode))
    try:
        if (new.st_uid, new.st_gid) != (old.st_uid, old.st_gid):
            os.chown(part, old.st_uid, old.st_gid)
        part.replace(target)
    except OSError as error:
        if error.errno not in _IRREPLACEABLE:
            raise
        # Unlike renaming, this is not atomic. But the new contents are complete by now.
        shutil.copyfile(part, target)
        with suppress(PermissionError):
            shutil.copymode(part, target)


def _remove(path: Path) -> None:
    with suppress(OSError):
        path.unlink()
