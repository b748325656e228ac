"""Histograms and samples as results files of format 2 and baselines of format 1 have them.

A histogram is a byte for its version, four for the CRC-32 of the rest, and then, deflated: the
number of series, the trials that ended and those that were censored; for each series its number of
bins and its first bin; for all other bins the distance from the one before, and the count, both
less one; and for each series with large values the sums of these. The count of a first bin is what
the others leave of the trials. Numbers are little-endian, their lowest bytes first, then the next.
"""

from __future__ import annotations

import struct
import zlib

import numpy as np

from ..._util.array_types import Ints
from ...core import constants
from .bins import LargeValues, series_starts
from .histograms import Histograms
from .packing import TRIALS_MAX, inflate, pack_samples

_VERSION = 2
_COLUMNS = 17
_SERIES = 2 * _COLUMNS
_COPIES = ((1, 25), (0, 24))
"""Series of `unavailable_ms`, the second of each pair, are left out if they equal `election_ms`."""

_HEAD = struct.Struct("<HQQ")
_LONG = 255  # A byte with this value stands for a number that follows in full.
_GAP_BYTES, _COUNT_BYTES = 2, 8
_LARGE_BYTES = (7, 7, 12, 18)  # minimum, maximum, sum, sum of squares
_SIZE_MAX = 12 * _SERIES * constants.HISTOGRAM_BINS


def to_format_3(record: bytes) -> bytes:
    """Return a histogram as `packing.pack` does. Raises ValueError if the bytes are damaged."""
    if len(record) < 6 or record[0] != _VERSION:
        raise ValueError("not a histogram of this format")
    if zlib.crc32(record[5:]) != int.from_bytes(record[1:5], "little"):
        raise ValueError("it does not match its checksum")
    try:
        return Histograms(*_Reader(inflate(record[5:], _SIZE_MAX, wbits=-15)).read()).to_bytes()
    except (struct.error, IndexError, OverflowError) as error:
        raise ValueError(str(error)) from None


def samples_to_format_3(packed: bytes, count: int) -> bytes:
    """Return the columns of `count` trials as `packing.pack_samples` does. Raises ValueError if the
    bytes are damaged."""
    if not 0 < count <= TRIALS_MAX:
        raise ValueError(f"a block of {count} trials")
    raw = inflate(packed, _COLUMNS * (2 + 8 * count))
    values, start = [], 0
    for _ in range(_COLUMNS):
        kind = raw[start : start + 2].decode("ascii", "replace")
        if kind not in ("i1", "i2", "i4", "i8"):
            raise ValueError("a column of an unknown type")
        values.append(np.frombuffer(raw, f"<{kind}", count, start + 2).astype(np.int64))
        start += 2 + count * int(kind[1])
    return pack_samples(np.array(values))


class _Reader:
    """Reads the inflated part of a histogram from its beginning to its end."""

    def __init__(self, payload: bytes) -> None:
        self.payload = payload
        self.start = 0

    def read(self) -> tuple[Ints, Ints, dict[int, LargeValues]]:
        """Return the fields of `Histograms`."""
        series_count, *trials = _HEAD.unpack_from(self.payload)
        self.start = _HEAD.size
        if series_count != _SERIES:
            raise ValueError(f"{series_count} series instead of {_SERIES}")
        sizes, firsts = (self._numbers(_SERIES, 2).reshape(2, -1).T.ravel() for _ in range(2))
        (used,) = sizes.nonzero()
        sizes, starts = sizes[used], series_starts(_SERIES)[used]
        ends = sizes.cumsum()
        begins = ends - sizes
        is_later = np.ones(int(sizes.sum()), dtype=np.bool_)
        is_later[begins] = False
        later = int(is_later.sum())
        gaps, counts = np.zeros((2, is_later.size), dtype=np.int64)
        gaps[is_later] = self._row(later, _GAP_BYTES) + 1
        counts[is_later] = self._row(later, _COUNT_BYTES) + 1
        if used.size:
            counts[begins] = np.array(trials)[used % 2] - np.add.reduceat(counts, begins)
        keys = gaps.cumsum()
        keys += (firsts[used] + starts - keys[begins]).repeat(sizes)
        is_large = keys[ends - 1] - starts > constants.EXACT_END
        large = {series: self._large_values() for series in used[is_large].tolist()}
        if self.start != len(self.payload):
            raise ValueError("it is too long")
        return _with_copies(keys, counts, large)

    def _row(self, count: int, width: int) -> Ints:
        """Read `count` numbers of one byte each, followed by the numbers that do not fit into a
        byte."""
        numbers = self._numbers(count, 1)
        (long,) = (numbers == _LONG).nonzero()
        numbers[long] = self._numbers(long.size, width)
        return numbers

    def _numbers(self, count: int, width: int) -> Ints:
        """Read `count` numbers of `width` bytes each."""
        end = self.start + count * width
        if end > len(self.payload):
            raise ValueError("it is cut short")
        planes = np.frombuffer(self.payload, np.uint8, count * width, self.start)
        self.start = end
        whole = np.ascontiguousarray(planes.reshape(width, count).T).view(f"<u{width}")
        return whole.reshape(count).astype(np.int64)

    def _large_values(self) -> LargeValues:
        numbers = []
        for width in _LARGE_BYTES:
            numbers.append(int.from_bytes(self.payload[self.start : self.start + width], "little"))
            self.start += width
        return LargeValues(*numbers)


def _with_copies(
    keys: Ints, counts: Ints, large: dict[int, LargeValues]
) -> tuple[Ints, Ints, dict[int, LargeValues]]:
    """Insert the series that were left out as they equal another one."""
    bounds = keys.searchsorted(series_starts(_SERIES))
    for original, copy in _COPIES:
        start, end = bounds[original : original + 2]
        if bounds[copy] == bounds[copy + 1] and start < end:
            moved = keys[start:end] + (copy - original) * constants.HISTOGRAM_BINS
            keys = np.insert(keys, bounds[copy], moved)
            counts = np.insert(counts, bounds[copy], counts[start:end])
            if original in large:
                large[copy] = large[original]
    return keys, counts, dict(sorted(large.items()))
