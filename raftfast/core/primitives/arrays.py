"""The arrays of the simulator's classes. The build compiles these functions, too."""

from __future__ import annotations

from array import array
from collections.abc import Iterable


def integers(content: int | Iterable[int]) -> array[int]:
    """An array of so many zeros, or of these integers."""
    return array("q", bytes(8 * content) if isinstance(content, int) else content)


def floats(content: int | Iterable[float]) -> array[float]:
    """An array of so many zeros, or of these numbers."""
    return array("d", bytes(8 * content) if isinstance(content, int) else content)
