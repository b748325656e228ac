"""Columns that have one value in nearly all trials, such as the number of terms."""

from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray


class ConstantColumns(NamedTuple):
    """The columns of a chunk in which all trials but the `exceptions` have the same value.

    Attributes:
        bits: A bit for each of these columns.
        values: The usual value of each of these columns, at the index of the column.
        exceptions: The positions of some trials in the chunk, in ascending order.
    """

    bits: int
    values: Any
    exceptions: NDArray[np.int64]


class SparseColumn:
    """A column of a chunk that is stored as its usual value and its exceptions.

    Slicing the column returns an array of the given dtype.
    """

    def __init__(
        self, values: NDArray[np.int64], usual: int, rows: NDArray[np.int64], dtype: str
    ) -> None:
        self.dtype = dtype
        self._size = values.size
        self._usual = usual
        self._rows = rows
        self._values = values.take(rows)

    def __getitem__(self, part: slice) -> NDArray[Any]:
        values = np.full(self._size, self._usual, self.dtype)
        values[self._rows] = self._values
        return values[part]
