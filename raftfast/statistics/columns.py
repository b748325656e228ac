"""The measurements of each trial: the columns, their compact storage and their digest."""

from __future__ import annotations

import functools
import hashlib
import math
import threading
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from .._util.limits import NS_PER_MS
from ..core import constants
from ..core.constants import FOLD_SIZE

if TYPE_CHECKING:
    import numpy as np
    from numpy.typing import NDArray

_PREFIX = "COLUMN_"
COLUMNS = tuple(
    name.removeprefix(_PREFIX).lower() for name in vars(constants) if name.startswith(_PREFIX)
)
"""Every column, in the order of the engine, which writes int64 and -1 for no value.
docs/background/model.md, "Measurements", describes them."""

TIMES = tuple(name for name in COLUMNS if name.endswith("_ms"))
"""Columns in milliseconds; the engine writes them in nanoseconds."""

FINAL = ("detect_ms",)
"""Columns whose value is final even in a censored trial, not a lower bound."""

FINAL_IF_LASTING = tuple(name for name in COLUMNS if name != "election_ms")
"""The columns whose values are final in trials of a fixed duration, where only the first leader may
be missing."""

_LAST_DIGESTED = "needless_campaigns"
"""Columns that were added after this one have no part in digests, which would otherwise all change
with each new measurement."""
UNDIGESTED = COLUMNS[COLUMNS.index(_LAST_DIGESTED) + 1 :]

BLOCK = 5000
"""The number of trials in a block of the digest. It is no power of two, as the columns of a block
would then compete for the same cache lines."""

CHUNK_MAX = 4 * BLOCK
"""The most trials that are stored or counted at once. Fewer would let threads wait for each other
in Python, and more would not fit into the processor's caches."""


def stop_rule_of(metric: str) -> str | None:
    """The value of stop.on without which a metric, such as "followed_ms.p99", has no value."""
    if metric == "rate.availability":
        return "duration"
    return "followed" if metric.startswith("followed_ms.") else None


def event_size(name: str, outage_ms: float | None) -> float:
    """Return the amount that one rare event adds to a column: 1 for a count, and `outage_ms` for a
    time without a working leader.

    nan for other columns, and if `outage_ms` is None, as it is unless trials have a fixed duration.
    """
    if outage_ms is None or name == "leader":
        return math.nan
    if name in TIMES:
        return outage_ms if name in ("unavailable_ms", "longest_outage_ms") else math.nan
    return 1.0


if TYPE_CHECKING:
    _Arrays = Mapping[str, NDArray[np.float64]]
else:

    class _Arrays(Mapping, dict):
        """A mapping that is also a dict, as pandas makes a data frame of no other one."""

        __setitem__ = __or__ = __ior__ = update = None  # It stays read-only.


class _Memory:
    """Hands out small arrays as parts of a few large ones, to any thread.

    numpy asks the system for huge pages for large arrays, which are much faster to get and to free.
    """

    _SLAB_MAX = 1 << 25

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._slab: NDArray[np.uint8] | None = None
        self._used = 0

    def copy(self, values: NDArray[np.int64], dtype: str) -> NDArray[np.integer]:
        """Return a copy of `values` with another type, which must be able to hold them."""
        import numpy as np

        size = values.size * np.dtype(dtype).itemsize
        with self._lock:
            if self._slab is None or self._used + size > self._slab.size:
                grown = 0 if self._slab is None else min(8 * self._slab.size, self._SLAB_MAX)
                self._slab, self._used = np.empty(max(size, grown), dtype=np.uint8), 0
            copy: NDArray[np.integer] = self._slab[self._used : self._used + size].view(dtype)
            self._used += size + -size % 64
        copy[:] = values
        return copy


class Columns(_Arrays):
    """The measurements of many trials by column: float64, nan where there is no value.

    They are stored in chunks of the smallest integer type that holds them, a constant as one
    number, and equal columns once, as touching new memory can take as long as the simulation.
    Every access to a column makes a new array.
    """

    def __init__(self) -> None:
        self._chunks: dict[int, tuple[int, list[int | NDArray[np.integer]]]] = {}
        self._firsts: list[int] = []  # The keys of `_chunks` in order; see `_pieces`.
        self._memory = _Memory()

    def __repr__(self) -> str:
        return f"<Columns of {self.trials} trials: {', '.join(COLUMNS)}>"

    def __reduce__(self) -> tuple[Any, ...]:
        # A dict would be pickled with all its arrays.
        return Columns, (), {"_chunks": self._chunks}

    def add(self, first: int, block: NDArray[np.int64]) -> None:
        """Add trials from number `first` on; `block[c, i]` is the engine's value of column c."""
        lows, highs = block.min(axis=1).tolist(), block.max(axis=1).tolist()
        packed: list[int | NDArray[np.integer]] = []
        seen: dict[tuple[int, int], int] = {}  # The last column with each range of values.
        for column, (low, high) in enumerate(zip(lows, highs, strict=True)):
            # Only times are worth the comparison, and the same range is no accident for them.
            twin = seen.get((low, high)) if COLUMNS[column] in TIMES else None
            if low == high:
                packed.append(low)
            elif twin is not None and (block[twin] == block[column]).all():
                packed.append(packed[twin])
            else:
                packed.append(self._memory.copy(block[column], smallest(low, high)))
            seen[low, high] = column
        self._chunks[first] = (block.shape[1], packed)

    def copy(self) -> Columns:
        """The same trials, to which others can be added; the chunks are shared."""
        copied = Columns()
        copied._chunks.update(self._chunks)
        return copied

    def without_gaps(self) -> Columns:
        """The trials before the first one that is missing."""
        whole = Columns()
        first = 0
        while first in self._chunks:
            whole._chunks[first] = self._chunks[first]
            first += self._chunks[first][0]
        return whole

    def __getitem__(self, name: str) -> NDArray[np.float64]:
        import numpy as np

        if name not in COLUMNS:
            raise KeyError(name)
        out = np.empty(self.trials)
        at = 0
        for count, values in self._walk(COLUMNS.index(name)):
            out[at : at + count] = values
            at += count
        out[out < 0] = np.nan
        if name in TIMES:
            out /= NS_PER_MS
        return out

    def __iter__(self) -> Iterator[str]:
        return iter(COLUMNS)

    def __len__(self) -> int:
        return len(COLUMNS)

    @property
    def trials(self) -> int:
        """The number of trials."""
        return sum(count for count, _ in self._chunks.values())

    def digest(self) -> str:
        """`digest_of` the trials, which does not depend on the chunks they were added in."""
        blocks = (block_digest(weighted_sums(block)) for block in self.blocks())
        return digest_of(self.trials, blocks)

    def blocks(self) -> Iterator[NDArray[np.int64]]:
        """All trials in order, as the engine wrote them: arrays of columns x BLOCK, the last may
        be shorter."""
        trials = self.trials
        for start in range(0, trials, BLOCK):
            yield self.cut(start, min(start + BLOCK, trials))

    def cut(
        self, start: int, end: int, buffer: NDArray[np.int64] | None = None
    ) -> NDArray[np.int64]:
        """Return the trials start .. end - 1 of every column, as the engine wrote them.

        The result is in the memory of `buffer`, if there is one.
        """
        import numpy as np

        size = len(COLUMNS) * (end - start)
        memory = np.empty(size, dtype=np.int64) if buffer is None else buffer[:size]
        out = memory.reshape(len(COLUMNS), end - start)
        for there, here, packed in self._pieces(start, end):
            for row, values in zip(out[:, there], packed, strict=True):
                row[:] = values if isinstance(values, int) else values[here]
        return out

    def integers(self, name: str, start: int, end: int) -> NDArray[np.int64]:
        """Return one row of `cut`."""
        import numpy as np

        out, column = np.empty(end - start, dtype=np.int64), COLUMNS.index(name)
        for there, here, packed in self._pieces(start, end):
            values = packed[column]
            out[there] = values if isinstance(values, int) else values[here]
        return out

    def _pieces(
        self, start: int, end: int
    ) -> Iterator[tuple[slice, slice, list[int | NDArray[np.integer]]]]:
        """Yield each chunk that has some of the trials start .. end - 1, after the places of these
        trials among all of them and in the chunk."""
        if len(self._firsts) != len(self._chunks):
            self._firsts = sorted(self._chunks)
        firsts = self._firsts
        for first in firsts[bisect_right(firsts, start) - 1 : bisect_left(firsts, end)]:
            count, packed = self._chunks[first]
            low, high = max(first, start), min(first + count, end)
            yield slice(low - start, high - start), slice(low - first, high - first), packed

    def first_equal(self, name: str) -> str:
        """Return the first column that is stored together with this one, or else this one."""
        column = COLUMNS.index(name)
        for other in range(column):
            pairs = ((packed[other], packed[column]) for _, packed in self._chunks.values())
            if all(x is y or (type(x) is type(y) is int and x == y) for x, y in pairs):
                return COLUMNS[other]
        return name

    def total(self, name: str) -> int:
        """The sum of a column of counts."""
        return sum(
            values * count if isinstance(values, int) else int(values.sum(dtype="int64"))
            for count, values in self._walk(COLUMNS.index(name))
        )

    def _walk(self, index: int) -> Iterator[tuple[int, int | NDArray[np.integer]]]:
        for first in sorted(self._chunks):
            count, packed = self._chunks[first]
            yield count, packed[index]


def weighted_sums(values: NDArray[np.int64]) -> NDArray[np.uint64]:
    """One number for each trial of a block of columns x trials: the sum of the engine's values,
    each times the weight of its column (see `weights`), modulo 2**64."""
    import numpy as np

    sums: NDArray[np.uint64] = np.einsum("c,ci->i", weights(), values.view(np.uint64))
    return sums


def block_digest(sums: NDArray[np.uint64]) -> bytes:
    """The SHA-256 of a block of trials, given their `weighted_sums`; or of several, joined.

    Every four trials become one number of eight bytes, little-endian: the polynomial in the weight
    of "trial", modulo 2**64, whose coefficients are the sums, the first one constant, padded with
    0. If two blocks differ in one column of one trial, so do their digests; otherwise they are
    equal with a chance of 2**-64.
    """
    import numpy as np

    if missing := -len(sums) % FOLD_SIZE:
        sums = np.concatenate([sums, np.zeros(missing, dtype=np.uint64)])
    numbers = (sums.reshape(-1, FOLD_SIZE) @ _powers()).astype("<u8", copy=False).data
    size = BLOCK // FOLD_SIZE
    starts = range(0, len(numbers), size)
    return b"".join([hashlib.sha256(numbers[at : at + size]).digest() for at in starts])


@functools.cache
def weights() -> NDArray[np.uint64]:
    """The weight of each column (see `_weight`); 0 for those that digests leave out."""
    import numpy as np

    digested = COLUMNS.index(_LAST_DIGESTED) + 1
    weights = [_weight(name) for name in COLUMNS[:digested]]
    return np.array(weights + [0] * (len(COLUMNS) - digested), dtype=np.uint64)


@functools.cache
def _powers() -> NDArray[np.uint64]:
    import numpy as np

    powers = [pow(TRIAL_WEIGHT, n, 1 << 64) for n in range(FOLD_SIZE)]
    return np.array(powers, dtype=np.uint64)


def _weight(name: str) -> int:
    """The first eight bytes of the SHA-256 of a name, little-endian, with the lowest bit set."""
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:8], "little") | 1


TRIAL_WEIGHT = _weight("trial")
"""The variable of the polynomials in `block_digest`."""


def digest_of(trials: int, blocks: Iterable[bytes]) -> str:
    """The digest of a run, in hexadecimal: the SHA-256 of the number of trials, in decimal, and
    the digests of its blocks. Block b holds the trials from BLOCK * b on."""
    sha = hashlib.sha256(str(trials).encode())
    for block in blocks:
        sha.update(block)
    return sha.hexdigest()


def smallest(low: int, high: int) -> str:
    """The dtype of the smallest integers that hold both numbers."""
    for kind, limit in (("i1", 1 << 7), ("i2", 1 << 15), ("i4", 1 << 31)):
        if -limit <= low and high < limit:
            return kind
    return "i8"
