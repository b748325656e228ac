"""Functions that allocate the simulator's arrays. The build also compiles these functions."""

from array import array
from collections.abc import Iterable

# Repeating an array is faster than calling the constructor.
_INTEGER_ZERO = array("q", [0])
_FLOAT_ZERO = array("d", [0])


def integers(content: int | Iterable[int]) -> array[int]:
    """Return an array of 64-bit integers. An integer argument gives that many zeros."""
    return _INTEGER_ZERO * content if isinstance(content, int) else array("q", content)


def floats(content: int | Iterable[float]) -> array[float]:
    """Return an array of doubles. An integer argument gives that many zeros."""
    return _FLOAT_ZERO * content if isinstance(content, int) else array("d", content)
