"""Reading text files of limited size, and writing files completely or not at all."""

from __future__ import annotations

import os
import select
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from io import FileIO
from pathlib import Path
from typing import BinaryIO

from ..errors import InputError
from .aliases import FilePath

_NONBLOCK = getattr(os, "O_NONBLOCK", 0)
_PIPE_TIMEOUT_S = 15
_READ_BYTES = 2**20


def read_text(
    path: FilePath, what: str, *, most_mib: int, pipes: bool = True, any_encoding: bool = False
) -> str:
    """The text of a file in UTF-8, or in UTF-16 with a byte order mark, as PowerShell writes it.

    what: what the file must be, for errors. most_mib: its largest size. pipes: whether it may be a
    pipe or a device. any_encoding: read other files as Windows-1252, of which only names in other
    alphabets suffer. Raises InputError, with the path as source, for a file that cannot be read or
    is not text, and for a pipe to which nothing is written for 15 s.
    """
    refused = partial(InputError, source=os.fspath(path))
    try:
        # Without O_NONBLOCK, opening a named pipe blocks until someone writes to it.
        with open(path, "rb", 0, opener=lambda name, mode: os.open(name, mode | _NONBLOCK)) as file:
            if not pipes and not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
                raise refused(f"is not a regular file; must be {what}")
            content = _read(file, most_mib * 2**20)
    except IsADirectoryError:
        raise refused(f"is a directory; must be {what}") from None
    except TimeoutError:
        raise refused(f"nothing was written to it for {_PIPE_TIMEOUT_S} s") from None
    except (OSError, ValueError) as error:
        raise refused(unreadable(error)) from None
    if len(content) > most_mib * 2**20:
        raise refused(f"is over {most_mib} MiB; must be {what}")
    wide = content.startswith((b"\xff\xfe", b"\xfe\xff"))
    try:
        text = content.decode("utf-16" if wide else "utf-8-sig")
    except UnicodeDecodeError:
        text = content.decode("cp1252", "replace") if any_encoding and not wide else "\0"
    if "\0" in text:
        raise refused(f"is not a text file in UTF-8; must be {what}")
    return text


def unreadable(error: OSError | ValueError) -> str:
    """Return the problem of a file that cannot be read. ValueError: a NUL in its name."""
    if isinstance(error, FileNotFoundError):
        return "no such file"
    return f"cannot be read: {getattr(error, 'strerror', None) or error}"


def _read(file: FileIO, most: int) -> bytes:
    """Return the content of a file; if it is longer than `most` bytes, at least one byte more."""
    content = bytearray()
    while len(content) <= most:
        # Windows can only wait for sockets, and has no named pipes among its files.
        if _NONBLOCK and not select.select([file], [], [], _PIPE_TIMEOUT_S)[0]:
            raise TimeoutError
        part = file.read(_READ_BYTES)
        if part == b"":
            break
        content += part or b""  # None: another reader of the pipe was faster.
    return bytes(content)


def is_special(path: FilePath) -> bool:
    """Whether `path` is a device, pipe, directory or the like, which must not be replaced.

    Raises OSError if the path cannot be examined.
    """
    try:
        return not stat.S_ISREG(os.stat(path).st_mode)
    except FileNotFoundError:
        return False


def check_name(path: str, suffixes: Sequence[str], key: str) -> None:
    """Raise InputError with `key`, before the work begins, for a file that cannot be written after
    it, as its name has none of these suffixes, or as its directory does not exist."""
    if Path(path).suffix.lower() not in suffixes:
        raise InputError(f"{path}: must end in {', '.join(suffixes)}", key=key)
    if not Path(path).absolute().parent.is_dir():
        raise InputError(f"{path}: its directory does not exist", key=key)


@contextmanager
def whole_file(path: FilePath, key: str | None = None) -> Iterator[BinaryIO]:
    """A file to write to, which replaces `path` when the block ends without an exception.

    If `path` is a symbolic link, its target is replaced; devices and pipes are written to directly.
    Raises InputError with `key` if the file cannot be written; an existing file is then unchanged.
    """
    try:
        if is_special(path):
            with open(path, "wb") as file:
                yield file
            return
        target = Path(os.path.realpath(path))
        part = target.with_name(f".{target.name}.{os.getpid()}.part")
        try:
            with part.open("wb") as file:
                yield file
            part.replace(target)
        finally:
            with suppress(OSError):
                part.unlink()
    except OSError as error:
        problem = f"cannot be written: {error.strerror or error}"
        raise InputError(problem, source=os.fspath(path), key=key) from None
