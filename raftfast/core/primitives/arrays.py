"""Functions that allocate the simulator's arrays. The build also compiles these functions."""

from __future__ import annotations

from array import array
from collections.abc import Iterable


def integers(content: int | Iterable[int]) -> array[int]:
    """Return an array of 64-bit integers. An integer argument gives that many zeros."""
    return array("q", bytes(8 * content) if isinstance(content, int) else content)


def floats(content: int | Iterable[float]) -> array[float]:
    """Return an array of doubles. An integer argument gives that many zeros."""
    return array("d", bytes(8 * content) if isinstance(content, int) else content)
