"""The contents of the files that a spec names: read once, stored with it, and hashed."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from contextlib import suppress
from pathlib import PurePath
from typing import Any

import msgspec
from msgspec import Struct

from ..._util.error_messages import mismatch
from ..._util.units import MS_MAX
from ...errors import InputError
from ...readers.latencies import Latencies
from ...scenarios.distributions import Distribution, is_valid
from ...scenarios.given import Layer
from ...scenarios.layers import from_keys
from ...scenarios.rules import ParsedFiles, names_file, parse_value
from ...scenarios.schema import KEYS
from .axes import BASE_KEYS, canonical


def read(
    values: Iterable[tuple[str, object]], source: str | None, folder: PurePath, known: ParsedFiles
) -> None:
    """Add the contents of the files named in some (key, value) pairs to `known`.

    Unreadable files are left out; the scenario that needs one raises the error.
    """
    for key, value in values:
        if key in KEYS and names_file(key, value):
            with suppress(InputError):
                parse_value(key, value, Layer(source, folder, {}), known)


def store(known: ParsedFiles) -> list[dict[str, Any]]:
    """Return contents ready for JSON.

    "written" has the keys of tables in their original order, which must be kept: `restore` finds
    the contents by this text.
    """
    return [
        {"written": written, "folder": folder, **_stored(read)}
        for (written, folder), read in known.items()
    ]


def _stored(read: Distribution | Latencies) -> dict[str, Any]:
    if isinstance(read, Distribution):
        return {"law": msgspec.to_builtins(read)}
    fields = msgspec.to_builtins(read._asdict())
    # Earlier versions have stored no names, and read none.
    return fields if read.names else {"matrix": fields["matrix"]}


class _Entry(Struct, rename={"distribution": "law"}):
    """The contents of one file as `store` returns them: a distribution or a matrix."""

    written: str
    folder: str
    distribution: Distribution | None = None
    matrix: tuple[tuple[float, ...], ...] | None = None
    names: tuple[str, ...] = ()
    within_ms: tuple[float, ...] = ()

    @property
    def is_valid(self) -> bool:
        """Whether a valid file can have these contents; any others could crash the engine."""
        if self.distribution is not None:
            return is_valid(self.distribution)
        rows = self.matrix or ()
        square = rows and all(len(row) == len(rows) for row in rows)
        places = len(self.names) == len(self.within_ms) and len(self.names) in (0, len(rows))
        times_ms = (ms for row in (*rows, self.within_ms) for ms in row)
        return bool(square) and places and all(0 <= ms <= MS_MAX for ms in times_ms)


def restore(stored: object) -> ParsedFiles:
    """Return the contents from what `store` returned. Raises InputError for anything else."""
    try:
        entries = msgspec.convert(stored, list[_Entry])
    except msgspec.ValidationError:
        raise InputError(mismatch(stored, "a list of file contents"), key="contents") from None
    if not all(entry.is_valid for entry in entries):
        raise InputError("has contents that no valid file can have", key="contents")
    return {
        (x.written, x.folder): x.distribution or Latencies(x.matrix or (), x.names, x.within_ms)
        for x in entries
    }


def comparable_value(
    key: str, value: Any, source: str | None, folder: PurePath, known: ParsedFiles
) -> Any:
    """Return a value that is equal for specs that mean the same; for a file, its hash.

    Raises InputError for a file that is not in `known` and cannot be read.
    """
    if key in BASE_KEYS or type(value) in (int, float, bool):
        return value
    layer = from_keys({key: value}, source=source, folder=folder)
    ((whole, written),) = layer.values.items()
    if whole not in KEYS or not names_file(whole, written):
        is_fixed = isinstance(value, list) and len(value) == 2 and value[0] == value[1]
        return value[0] if is_fixed and whole in KEYS and KEYS[whole].is_range else value
    read = parse_value(whole, written, layer, dict(known))
    contents = read.matrix if isinstance(read, Latencies) else read
    return {"sha256": digest(msgspec.to_builtins(contents))}


def digest(value: object) -> str:
    """Return the SHA-256 of the canonical text of a value."""
    return hashlib.sha256(canonical(value).encode()).hexdigest()
