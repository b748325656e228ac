"""The loop with which `statistics/histograms/exact.py` finds the values near the quantiles."""

from array import array

from ..primitives.functions import byte, inline, int32, nogil


class Sieve:
    """Keeps each value v for which `cells[v >> shift]` is 1.

    A negative value counts as 0, and the last cell stands for all values beyond it.
    """

    def __init__(self, cells: array[byte], shift: int) -> None:
        self.cells = cells
        self.shift = shift
        self.last = len(cells) - 1

    def keep(self, values: array[int], size: int, kept: array[int]) -> int:
        """Filter `size` values into `kept`, and return how many were kept."""
        count = 0
        with nogil:
            for i in range(size):
                count += self.put(values[i], kept, count)
        return count

    def keep_short(self, values: array[int32], size: int, mask: int, kept: array[int]) -> int:
        """Like `keep`, for 32-bit values. `mask` is -1, or 2**32 - 1 if they are unsigned."""
        count = 0
        with nogil:
            for i in range(size):
                count += self.put(values[i] & mask, kept, count)
        return count

    @inline
    def put(self, value: int, kept: array[int], at: int) -> int:
        """Write a value, and return 1 to keep it. Always writing avoids an unpredictable branch."""
        kept[at] = value
        return self.cells[min(max(value, 0) >> self.shift, self.last)]
