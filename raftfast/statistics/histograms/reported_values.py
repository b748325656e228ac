"""Keeps only those values of a long run that its report needs for exact statistics."""

import math
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from raftfast._util.type_aliases import Ints
from raftfast.core.constants import EXACT_END
from raftfast.statistics.columns import COLUMNS, Columns, smallest
from raftfast.statistics.intervals import PERCENTILES
from .cells import WantedCells

BARS = 8
"""The number of bars in the report's histogram."""
EXACT_FROM_QUANTILE = 0.999
"""The values beyond this quantile are always exact, or each far quantile would need a pass."""

_FIRST_FRACTION = 1 / 50
_VALUES_MIN = 10_000
_SIGMAS = 6
_BIN_MARGIN = 0.0021  # A little more than two bins.
_CENSORED = COLUMNS.index("censored")
_WITH_BARS = ("election_ms", "committed_ms")

Values = NDArray[np.integer]


class _Chunk(NamedTuple):
    """The values that were kept of one chunk, by column, for ended and for censored trials."""

    ended: dict[int, Values]
    censored: dict[int, Values]


class ReportedValues:
    """Keeps the first trials, predicts the quantiles from them, and then keeps the values nearby.

    If any other value is needed, `run_again` simulates the given number of trials once more. A
    wrong prediction therefore costs time, but changes no result. `add` is thread-safe.
    """

    def __init__(self, trials: int, run_again: Callable[[int], Columns]) -> None:
        self.trials = 0
        self._first_trials = trials * _FIRST_FRACTION
        self._run_again = run_again
        self._all: Columns | None = None
        self._lock = threading.Lock()
        self._chunks: dict[int, _Chunk] = {}
        self._cells: dict[int, WantedCells] | None = None
        self._copies = set(range(len(COLUMNS)))  # the columns that have always equalled column 0

    def add(self, first: int, block: Ints, bounds: Sequence[Any], _: object = None) -> None:
        """Add a chunk of trials, with the `bounds` of the builder that has counted it."""
        with self._lock:
            if self._cells is None and self.trials >= self._first_trials:
                self._predict()
            cells = self._cells or {}
        _, censored_max, is_copy = bounds[_CENSORED]
        is_censored = block[_CENSORED] != 0 if censored_max > 0 or is_copy else None
        chunk = _Chunk({}, {})
        for column, (low, high, is_copy) in enumerate(bounds):
            # Smaller values have a bin of their own, so their histogram is exact.
            if is_copy or high < EXACT_END:
                continue
            values = block[column]
            dtype = smallest(low, high)
            if is_censored is not None:
                chunk.censored[column] = values[is_censored].astype(dtype)
                values = values[~is_censored]
            if column in cells:
                values = cells[column].wanted(values)
            chunk.ended[column] = values.astype(dtype)
        copies = {column for column, (*_, is_copy) in enumerate(bounds) if is_copy}
        for part in chunk:
            part.update({column: part[0] for column in copies if 0 in part})
        with self._lock:
            self._chunks[first] = chunk
            self._copies &= copies
            self.trials += block.shape[1]

    def _predict(self) -> None:
        """Choose the cells of each column. A column without cells is kept whole."""
        self._cells = {}
        chunks = list(self._chunks.values())
        # Censored trials would move the quantiles away from those of the others.
        if any(values.size for chunk in chunks for values in chunk.censored.values()):
            return
        for column in sorted({column for chunk in chunks for column in chunk.ended}):
            has_all = all(column in chunk.ended for chunk in chunks)
            if column in self._copies and 0 in self._cells:
                self._cells[column] = self._cells[0]
            elif has_all and column not in self._copies:
                values = np.concatenate([chunk.ended[column] for chunk in chunks])
                values.sort()
                if cells := _cells_for(values, has_bars=COLUMNS[column] in _WITH_BARS):
                    self._cells[column] = cells

    def first_equal(self, name: str) -> str:
        return COLUMNS[0] if COLUMNS.index(name) in self._copies else name

    def holding(self, name: str, ranges: Ints) -> ReportedValues | Columns:
        """Return a container that has all values of a column in each row (low, high)."""
        cells = (self._cells or {}).get(COLUMNS.index(name))
        if cells is None or cells.cover(ranges):
            return self
        if self._all is None:
            self._all = self._run_again(self.trials)
        return self._all

    def values_of(self, name: str, start: int, end: int, censored: int | None) -> Iterator[Values]:
        """Yield the kept values of the chunks that begin in a range, as `Columns` does."""
        column = COLUMNS.index(name)
        yield np.empty(0, dtype=np.int64)
        for first, chunk in self._chunks.items():
            parts = chunk if censored is None else [chunk[censored]]
            if start <= first < end:
                yield from (part[column] for part in parts if column in part)


def _cells_for(ordered: Values, *, has_bars: bool) -> WantedCells | None:
    """Return the cells in which a larger sample has its ends, its quantiles and its bars' edges."""
    ordered = ordered[ordered.searchsorted(ordered.dtype.type(0)) :]  # Missing values are -1.
    size = ordered.size
    if size < _VALUES_MIN:
        return None

    def around(level: float) -> NDArray[np.float64]:
        spread = _SIGMAS * math.sqrt(size * level * (1 - level))
        ranks = np.clip([size * level - spread, size * level + spread], 0, size - 1)
        return np.array(ordered[ranks.astype(int)], dtype=np.float64)

    ranges = [around(level) for level in PERCENTILES.values()]
    ranges += [np.array([0, ordered[0]]), np.array([around(EXACT_FROM_QUANTILE)[0], 2**61])]
    if has_bars:  # These lines follow `summary.histogram_edges`.
        # The minimum can still fall by about as much as the smallest values differ.
        lowest = np.array([max(0, 2.0 * ordered[0] - ordered[30]), ordered[0]])
        end = np.minimum(around(EXACT_FROM_QUANTILE), 11 * around(0.9) - 10 * around(0.5)[::-1])
        if ordered[-1] - lowest[1] <= 1.5 * (end[1] - lowest[0]):
            return None  # The edges may depend on the maximum, which cannot be predicted.
        ranges += list(np.linspace(lowest, end, BARS)[1:])
    widened = np.array(ranges) * [1 - _BIN_MARGIN, 1 + _BIN_MARGIN]
    return WantedCells.around(widened.astype(np.int64), int(1.1 * around(EXACT_FROM_QUANTILE)[1]))
