"""Reads the histograms and samples in format 2 results files and format 1 baselines.

A histogram starts with one byte for its version and four bytes for the CRC-32 of the rest. The rest
is compressed with deflate, and contains the following, in order.

1. The number of series, the number of trials that ended, and the number of censored trials.
2. For each series, its number of bins and its first bin.
3. For each later bin, the distance from the previous bin minus one, and the count minus one.
4. For each series with large values, the fields of `LargeValues`.

The count in the first bin of a series is not stored: it is the number of trials minus the counts in
the other bins. Numbers are little-endian. An array stores the lowest bytes of all its numbers
first, then the next bytes, and so on.
"""

import struct
import zlib

import numpy as np

from raftfast._util.type_aliases import Ints
from raftfast.core import constants
from raftfast.statistics.histograms.bins import LargeValues, series_starts
from raftfast.statistics.histograms.histograms import Histograms
from raftfast.statistics.histograms.packing import (
    TRIALS_MAX,
    HistogramFields,
    inflate,
    pack_samples,
)

_VERSION = 2
_COLUMNS = 17
_SERIES = 2 * _COLUMNS
_COPIES = ((1, 25), (0, 24))
"""Each pair identifies an `election_ms` series and an `unavailable_ms` series. If the two are
equal, the second series is not stored."""

_HEAD = struct.Struct("<HQQ")
_LONG = 255  # A byte with this value is a placeholder for a larger number that is stored later.
_GAP_BYTES = 2
_COUNT_BYTES = 8
_LARGE_BYTES = (7, 7, 12, 18)  # minimum, maximum, sum, sum of squares
_SIZE_MAX = 12 * _SERIES * constants.HISTOGRAM_BINS


def to_format_3(record: bytes) -> bytes:
    """Convert a histogram to the format of `packing.pack`. Raises ValueError if it is damaged."""
    if len(record) < 6 or record[0] != _VERSION:
        raise ValueError("not a histogram of this format")
    if zlib.crc32(record[5:]) != int.from_bytes(record[1:5], "little"):
        raise ValueError("it does not match its checksum")
    try:
        payload = inflate(record[5:], _SIZE_MAX, wbits=-15)
        fields = _Reader(payload).read()
        return Histograms(*fields).to_bytes()
    except (struct.error, IndexError, OverflowError) as error:
        raise ValueError(str(error)) from None


def samples_to_format_3(packed: bytes, count: int) -> bytes:
    """Convert the samples of `count` trials to the format of `packing.pack_samples`.

    Raises ValueError if the bytes are damaged.
    """
    if not 0 < count <= TRIALS_MAX:
        raise ValueError(f"a block of {count} trials")
    raw = inflate(packed, _COLUMNS * (2 + 8 * count))
    values = []
    start = 0
    for _ in range(_COLUMNS):
        kind = raw[start : start + 2].decode("ascii", "replace")
        if kind not in ("i1", "i2", "i4", "i8"):
            raise ValueError("a column of an unknown type")
        values.append(np.frombuffer(raw, f"<{kind}", count, start + 2).astype(np.int64))
        start += 2 + count * int(kind[1])
    return pack_samples(np.array(values))


class _Reader:
    """Reads the decompressed part of a histogram sequentially."""

    def __init__(self, payload: bytes) -> None:
        self.payload = payload
        self.start = 0

    def read(self) -> HistogramFields:
        """Return the fields of `Histograms`."""
        series_count, *trials = _HEAD.unpack_from(self.payload)
        self.start = _HEAD.size
        if series_count != _SERIES:
            raise ValueError(f"{series_count} series instead of {_SERIES}")
        sizes = self._numbers(_SERIES, 2).reshape(2, -1).T.ravel()
        firsts = self._numbers(_SERIES, 2).reshape(2, -1).T.ravel()
        (used,) = sizes.nonzero()
        sizes = sizes[used]
        starts = series_starts(_SERIES)[used]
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
        return _restore_copies(keys, counts, large)

    def _row(self, count: int, width: int) -> Ints:
        """Read `count` one-byte numbers, and replace each placeholder with the full value."""
        numbers = self._numbers(count, 1)
        (long,) = (numbers == _LONG).nonzero()
        numbers[long] = self._numbers(long.size, width)
        return numbers

    def _numbers(self, count: int, width: int) -> Ints:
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


def _restore_copies(keys: Ints, counts: Ints, large: dict[int, LargeValues]) -> HistogramFields:
    """Restore the series that were not stored because they equal another series."""
    bounds = keys.searchsorted(series_starts(_SERIES))
    for original, copy in _COPIES:
        start, end = bounds[original : original + 2]
        if bounds[copy] == bounds[copy + 1] and start < end:
            moved = keys[start:end] + (copy - original) * constants.HISTOGRAM_BINS
            keys = np.insert(keys, bounds[copy], moved)
            counts = np.insert(counts, bounds[copy], counts[start:end])
            if original in large:
                large[copy] = large[original]
    return HistogramFields(keys, counts, dict(sorted(large.items())))
