"""Decodes the numeric columns of a table from the bytes of a database that we have just written.

Python's sqlite3 creates an object for each cell, which would take half of the time of a merge.
In SQLite's file format, a table is a b-tree whose leaves hold one record for each row. A record has
a header with the *serial type* of each column, followed by the values.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

_PAGE_SIZE_AT = 16
_RESERVED_BYTES_AT = 20
_LEAF = 0x0D
_LEAF_HEADER_BYTES = 8
_INTERIOR_HEADER_BYTES = 12
_LEAF_OVERHEAD_BYTES = 35
"""A record overflows into other pages if it leaves fewer bytes of its page than this."""

_NULL = 0
_FLOAT = 7
_ZERO = 8
_ONE = 9
_BYTES_BY_TYPE = np.array([0, 1, 2, 3, 4, 6, 8, 8, 0, 0], dtype=np.int64)
"""The size of a value for each serial type that is a number or NULL."""


def last_columns(image: bytes, root_page: int, count: int) -> NDArray[np.float64] | None:
    """Return the last `count` columns of each row in rowid order, with nan for NULL.

    Returns None if one of these cells is not a number, or if a row does not fit into a page. The
    table must have more than `count` columns and at least one row.
    """
    (page_bytes,) = struct.unpack_from(">H", image, _PAGE_SIZE_AT)
    record_bytes_max = page_bytes - image[_RESERVED_BYTES_AT] - _LEAF_OVERHEAD_BYTES
    headers = []
    record_ends = []
    for cell in _cells(image, root_page, page_bytes):
        record_bytes, rowid_at = _varint(image, cell)
        if record_bytes > record_bytes_max:
            return None
        _, start = _varint(image, rowid_at)
        header_bytes, _ = _varint(image, start)
        header_end = start + header_bytes
        # A set high bit would make the first of these types the end of a longer varint.
        if image[header_end - count - 1] & 0x80:
            return None
        headers.append(image[header_end - count : header_end])
        record_ends.append(start + record_bytes)
    types = np.frombuffer(b"".join(headers), dtype=np.uint8).reshape(-1, count)
    if types.max() > _ONE:
        return None
    return _values(image, types, np.array(record_ends))


def _cells(image: bytes, page: int, page_bytes: int) -> Iterator[int]:
    """Yield the position of each row below a page of a table's b-tree, in rowid order."""
    start = (page - 1) * page_bytes
    (count,) = struct.unpack_from(">H", image, start + 3)
    if image[start] == _LEAF:
        for offset in struct.unpack_from(f">{count}H", image, start + _LEAF_HEADER_BYTES):
            yield start + offset
        return
    offsets = struct.unpack_from(f">{count}H", image, start + _INTERIOR_HEADER_BYTES)
    # The header ends with the number of the rightmost child.
    for offset in (*offsets, _INTERIOR_HEADER_BYTES - 4):
        (child,) = struct.unpack_from(">I", image, start + offset)
        yield from _cells(image, child, page_bytes)


def _varint(image: bytes, position: int) -> tuple[int, int]:
    """Return a variable-length integer below 2**56, and the position after it."""
    value = 0
    while True:
        byte = image[position]
        position += 1
        value = (value << 7) | (byte & 0x7F)
        if byte < 0x80:
            return value, position


def _values(
    image: bytes, types: NDArray[np.uint8], record_ends: NDArray[np.int64]
) -> NDArray[np.float64]:
    sizes = _BYTES_BY_TYPE.take(types)
    ends = sizes.cumsum(axis=1)
    ends += (record_ends - ends[:, -1])[:, np.newaxis]
    # Read the eight bytes that end with each value. A shorter value is then in the low bits.
    windows = np.ndarray(len(image) - 7, dtype=">i8", buffer=image, strides=(1,))
    bits = windows[ends - 8].astype(np.int64)
    unused_bits = 64 - 8 * sizes
    integers = (bits << unused_bits) >> unused_bits
    values: NDArray[np.float64] = np.where(types == _FLOAT, bits.view(np.float64), integers)
    values[types == _ZERO] = 0
    values[types == _ONE] = 1
    values[types == _NULL] = np.nan
    return values
