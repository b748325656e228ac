"""The input for the plot of benchmark runs. Reports can import it without matplotlib."""

from collections.abc import Sequence
from typing import NamedTuple


class DrawnRuns(NamedTuple):
    """A benchmark in a plot: its old runs, if any, followed by its new runs."""

    name: str
    verdict: str
    is_bad: bool
    sides_ms: Sequence[Sequence[float]]
    bounds_ms: Sequence[float]
