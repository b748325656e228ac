"""Shows progress on stderr, as a bar on a terminal and otherwise as a line every few seconds."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

import click

from .._util.wording import amount, duration
from .options import advise_readings, asked

if TYPE_CHECKING:
    from rich.progress import Progress

LINE_EVERY_S = 5.0
BAR_AFTER_S = 0.5


@dataclass
class Reporter:
    """A progress callback. It is called with the amount of work done and the total, which may grow.

    Attributes:
        unit: The name of what is counted, such as "trials".
        is_bar: Whether to show a bar instead of lines.
        short: Whether even a short run shows progress, as an immediate bar or a final line.
        context: Text to show before the counts.
    """

    total: int
    unit: str = "trials"
    is_bar: bool = False
    short: bool = False
    clock: Callable[[], float] = time.monotonic
    context: str = ""

    def __post_init__(self) -> None:
        self.started_at = self.line_at = self.clock()
        self.first: tuple[float, float] | None = None
        self.bar: Progress | None = None

    def __call__(self, done: int, total: int) -> None:
        if not self.first:
            advise_readings()
        self.total = total
        now = self.clock()
        exact = getattr(done, "exact", done)  # see `runs.batch.TrialsDone`
        self.first = self.first or (exact, now)
        if self.is_bar:
            if self.short or now - self.started_at >= BAR_AFTER_S:
                self.bar = self.bar or _rich_bar()
                text = self.describe(done)
                self.bar.update(
                    self.bar.task_ids[0], completed=exact, total=total, description=text
                )
        elif now - self.line_at >= LINE_EVERY_S and done < total:
            self.line_at = now
            self.short = True
            click.echo(f"raftfast: {self.describe(done)}", err=True)

    def describe(self, done: int) -> str:
        """Return a line with the work done, the rate since the first call, and the time left."""
        exact = getattr(done, "exact", done)
        text = f"{done:,} of {self.total:,} {self.unit} ({100 * exact / max(self.total, 1):.0f} %)"
        # In a resumed sweep, some points are already done at the start.
        before, since = self.first or (0, self.started_at)
        if exact > before:
            rate = (exact - before) / max(self.clock() - since, 1e-9)
            text += f", {amount(rate)}/s, {duration((self.total - exact) / rate)} left"
        return f"{self.context}, {text}" if self.context else text

    def close(self, finished: bool) -> None:
        """Remove the bar, or write the last line if the run finished."""
        if self.bar is not None:
            self.bar.stop()
        elif finished and self.short and not self.is_bar:
            elapsed_s = self.clock() - self.started_at
            rate = f", {amount(self.total / elapsed_s)}/s" if elapsed_s > 0 else ""
            text = f"raftfast: {self.total:,} {self.unit} in {duration(elapsed_s)}{rate}"
            click.echo(text, err=True)


def _rich_bar() -> Progress:
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn

    bar = Progress(
        BarColumn(bar_width=16),
        TextColumn("{task.description}", markup=False),
        console=Console(stderr=True, highlight=False),
        transient=True,
    )
    bar.add_task("", total=None)
    bar.start()
    return bar


@contextmanager
def reporting(
    total: int, unit: str = "trials", mode: str | None = None
) -> Iterator[Reporter | None]:
    """Yield the progress callback for a run, or None if no progress should be shown.

    `mode` is one of `options.MODES`, and defaults to the value of --progress. The mode "auto" shows
    nothing for short runs. If the terminal cannot move its cursor, lines replace the bar.
    """
    mode = mode or asked("mode") or "auto"
    if asked("quiet") or "none" in (mode, asked("mode")):
        yield None
        return
    terminal = sys.stderr is not None and sys.stderr.isatty() and os.environ.get("TERM") != "dumb"
    reporter = Reporter(total, unit, is_bar=terminal and mode != "plain", short=mode != "auto")
    finished = False
    try:
        yield reporter
        finished = True
    finally:
        reporter.close(finished)
