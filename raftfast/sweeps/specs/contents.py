"""Reads the data files that a sweep refers to, and stores and hashes their contents."""

import hashlib
from collections.abc import Iterable
from contextlib import suppress
from pathlib import PurePath
from typing import Any

import msgspec
from msgspec import Struct

from raftfast._util.error_messages import mismatch
from raftfast._util.units import MS_MAX
from raftfast.errors import InputError
from raftfast.readers.latencies.matrix import Latencies
from raftfast.scenarios.keys.event_fields import key_shape
from raftfast.scenarios.loading.layers import from_keys
from raftfast.scenarios.loading.resolve import ParsedFiles, names_file, parse_value
from raftfast.scenarios.values.distributions import Distribution, is_valid
from raftfast.scenarios.values.user_values import Layer
from .axes import BASE_KEYS, canonical


def read(
    values: Iterable[tuple[str, object]],
    source: str | None,
    folder: PurePath,
    parsed_files: ParsedFiles,
) -> None:
    """Read the files named in the given (key, value) pairs into `parsed_files`.

    Unreadable files are skipped. The error is raised later, by the scenario that needs the file.
    """
    for key, value in values:
        if key_shape(key) and names_file(key, value):
            with suppress(InputError):
                parse_value(key, value, Layer(source, folder, {}), parsed_files)


def store(parsed_files: ParsedFiles) -> list[dict[str, Any]]:
    """Return the contents of the files in a form that can be written as JSON.

    Each entry's "written" string lists the keys of its table in their original order. That order
    must be preserved, because the restored contents are looked up by this string.
    """
    return [
        {"written": written, "folder": folder, **_stored(read)}
        for (written, folder), read in parsed_files.items()
    ]


def _stored(read: Distribution | Latencies) -> dict[str, Any]:
    if isinstance(read, Distribution):
        return {"law": msgspec.to_builtins(read)}
    fields = msgspec.to_builtins(read._asdict())
    # Leave out empty names, because stored names must match the size of the matrix.
    return fields if read.names else {"matrix": fields["matrix"]}


class _Entry(Struct, rename={"distribution": "law"}):
    """The stored contents of one file, which are either a distribution or a matrix."""

    written: str
    folder: str
    distribution: Distribution | None = None
    matrix: tuple[tuple[float, ...], ...] | None = None
    names: tuple[str, ...] = ()
    within_ms: tuple[float, ...] = ()

    @property
    def is_valid(self) -> bool:
        """Whether a valid file could have these contents. Invalid ones could crash the engine."""
        if self.distribution is not None:
            return is_valid(self.distribution)
        rows = self.matrix or ()
        if not rows or any(len(row) != len(rows) for row in rows):
            return False
        if len(self.names) != len(self.within_ms) or len(self.names) not in (0, len(rows)):
            return False
        times_ms = (ms for row in (*rows, self.within_ms) for ms in row)
        return all(0 <= ms <= MS_MAX for ms in times_ms)

    def contents(self) -> Distribution | Latencies:
        return self.distribution or Latencies(self.matrix or (), self.names, self.within_ms)


def restore(stored: object) -> ParsedFiles:
    """Restore the contents from the result of `store`. Raises InputError if they are invalid."""
    try:
        entries = msgspec.convert(stored, list[_Entry])
    except msgspec.ValidationError:
        raise InputError(mismatch(stored, "a list of file contents"), key="contents") from None
    if not all(entry.is_valid for entry in entries):
        raise InputError("has contents that no valid file can have", key="contents")
    return {(entry.written, entry.folder): entry.contents() for entry in entries}


def comparable_value(
    key: str, value: Any, source: str | None, folder: PurePath, parsed_files: ParsedFiles
) -> Any:
    """Return a normalised value, so that equivalent sweeps compare equal.

    A file name is replaced by the hash of the file's contents. Raises InputError if a file is not
    in `parsed_files` and cannot be read.
    """
    if key in BASE_KEYS or type(value) in (int, float, bool):
        return value
    layer = from_keys({key: value}, source=source, folder=folder)
    ((whole, written),) = layer.values.items()
    shape = key_shape(whole)
    if shape is None or not names_file(whole, written):
        is_range = shape and shape.is_range
        is_fixed = isinstance(value, list) and len(value) == 2 and value[0] == value[1]
        return value[0] if is_range and is_fixed else value
    read = parse_value(whole, written, layer, dict(parsed_files))
    contents = read.matrix if isinstance(read, Latencies) else read
    return {"sha256": digest(msgspec.to_builtins(contents))}


def digest(value: object) -> str:
    """Return the SHA-256 hash of a value's `canonical` string."""
    return hashlib.sha256(canonical(value).encode()).hexdigest()
