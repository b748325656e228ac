"""Draws the runs of benchmarks."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.type_aliases import Floats
from raftfast._util.wording import shorten_all
from raftfast.output.plots.checks import THRESHOLD_COLOUR, row_count, set_limits, verdict_colour
from raftfast.output.plots.style import FAINT, new_figure, new_panels, style

_ROOM = 1.3
"""The axis of a plot of runs extends this far beyond the values that decide the verdicts."""


class DrawnRuns(NamedTuple):
    """A benchmark in a plot: its old runs, if any, followed by its new runs."""

    name: str
    verdict: str
    is_bad: bool
    sides_ms: Sequence[Sequence[float]]
    bounds_ms: Sequence[float]


@style()
def draw_runs(benchmarks: Sequence[DrawnRuns], title: str) -> Figure:
    """Draw each run and the threshold of each benchmark, relative to its first side's best run."""
    timed = [benchmark for benchmark in benchmarks if 0 < _reference_ms(benchmark) < np.inf]
    timed.sort(key=lambda benchmark: (not benchmark.is_bad, -abs(_best_change(benchmark))))
    shown = timed[: row_count(sum(benchmark.is_bad for benchmark in timed))]
    facts = f"{len(shown)} of {len(benchmarks)} benchmarks, the largest changes first"
    facts += "; circles are old runs, crosses are new runs, and arrows are runs beyond the axis"
    facts += "; a change counts only if the best new run lies beyond the bar"
    figure = new_figure(title, facts, 1.9 + 0.3 * len(shown), made="Compared")
    axes = new_panels(figure)
    # A busy machine can make a run many times slower, so only the deciding values set the scale.
    deciding = [_best_change(benchmark) for benchmark in shown]
    for benchmark in shown:
        deciding.extend(_changes(benchmark, benchmark.bounds_ms))
    set_limits(axes, [_ROOM * change for change in deciding if np.isfinite(change)], len(shown))
    for y, benchmark in enumerate(shown):
        *old_sides_ms, new_ms = benchmark.sides_ms
        _draw_side(
            axes, y, _changes(benchmark, new_ms), "x", verdict_colour(is_bad=benchmark.is_bad)
        )
        if old_sides_ms:
            _draw_side(axes, y, _changes(benchmark, old_sides_ms[-1]), "o", FAINT)
        bars = _changes(benchmark, benchmark.bounds_ms)
        axes.plot(bars, [y] * bars.size, "|", color=THRESHOLD_COLOUR, markersize=13)
    names = shorten_all([benchmark.name for benchmark in shown], 40)
    labels = [
        f"{name} ({benchmark.verdict})" if benchmark.verdict else name
        for name, benchmark in zip(names, shown, strict=True)
    ]
    axes.set_yticks(range(len(shown)), labels, size=9)
    axes.set_xlabel("difference from the best run of the first side (%)")
    return figure


def _reference_ms(benchmark: DrawnRuns) -> float:
    """Return the best old run, or the best new run if there are no old runs."""
    return min(benchmark.sides_ms[0])


def _changes(benchmark: DrawnRuns, times_ms: Sequence[float]) -> Floats:
    return 100 * (np.array(times_ms, dtype=np.float64) / _reference_ms(benchmark) - 1)


def _best_change(benchmark: DrawnRuns) -> float:
    *_, new_ms = benchmark.sides_ms
    return float(_changes(benchmark, new_ms).min())


def _draw_side(axes: Axes, y: int, changes: Floats, marker: str, colour: str) -> None:
    _, edge = axes.get_xlim()
    within = changes[changes <= edge]
    axes.plot(within, [y] * within.size, marker, color=colour, fillstyle="none")
    if np.isfinite(changes[changes > edge]).any():
        axes.plot(edge, y, ">", color=colour, markersize=5, clip_on=False)
