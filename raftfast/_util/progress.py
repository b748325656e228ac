"""Reports details to the progress callbacks that can show more than two counts."""

from abc import ABC, abstractmethod

from .type_aliases import Progress


class DetailedProgress(ABC):
    """A progress callback that also shows unfinished work, and the kind of work that is counted."""

    context: str = ""  # text to show before the counts

    @abstractmethod
    def __call__(self, done: int, total: int, running: float = 0.0) -> None:
        """Show the counts. `running` is the sum of the finished fractions of the running units."""

    @abstractmethod
    def begin(self, unit: str) -> None:
        """Finish the current count, unless it already counts `unit`, and count `unit` instead."""


def report_running(progress: Progress, done: int, total: int, running: float) -> None:
    """Call any progress callback, and pass `running` if the callback can show it."""
    if isinstance(progress, DetailedProgress):
        progress(done, total, running)
    else:
        progress(done, total)
