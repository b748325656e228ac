"""What the plot of benchmark runs needs to know. Reports can import it without matplotlib."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple


class DrawnRuns(NamedTuple):
    """A benchmark in a plot: the runs of its old side, if any, and then those of its new side."""

    name: str
    verdict: str
    is_bad: bool
    sides_ms: Sequence[Sequence[float]]
    bounds_ms: Sequence[float]
