"""A table that quickly shows whether a value lies near one of some ranges."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from raftfast import engine as engines
from raftfast._util.type_aliases import Bools, Ints

_INDEX_BITS = 16


class WantedCells(NamedTuple):
    """A value v is wanted if `is_wanted[v >> shift]`. The last cell stands for all larger ones."""

    is_wanted: Bools
    shift: int

    @classmethod
    def around(cls, ranges: Ints, largest: int) -> WantedCells:
        """Return cells that cover each row (low, high), and tell apart values up to `largest`."""
        shift = max(0, largest.bit_length() - _INDEX_BITS)
        is_wanted = np.zeros((largest >> shift) + 2, dtype=np.bool_)
        cells = cls(is_wanted, shift)
        for low, high in cells._places(ranges):
            is_wanted[low : high + 1] = True
        return cells

    def cover(self, ranges: Ints) -> bool:
        return all(self.is_wanted[low : high + 1].all() for low, high in self._places(ranges))

    def _places(self, ranges: Ints) -> list[list[int]]:
        places: list[list[int]] = np.clip(ranges >> self.shift, 0, self.is_wanted.size - 1).tolist()
        return places

    def wanted(self, values: NDArray[np.integer]) -> Ints:
        if engines.name() == engines.PYTHON or values.itemsize < 4:
            wide = values.astype(np.int64)
            return wide.compress(self.is_wanted.take(wide >> self.shift, mode="clip"))
        sieve = engines.load().Sieve(self.is_wanted.view(np.uint8).data, self.shift)
        kept = np.empty(values.size, dtype=np.int64)
        if values.itemsize == 8:
            count = sieve.keep(values.data, values.size, kept.data)
        else:
            mask = 2**32 - 1 if values.dtype == np.uint32 else -1
            count = sieve.keep_short(values.view(np.int32).data, values.size, mask, kept.data)
        return kept[:count].copy()
