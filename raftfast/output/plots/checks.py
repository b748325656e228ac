"""Plots for checks: the history of metrics, and their changes from a baseline."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from ..._util.array_types import Floats
from ..._util.wording import fitting_unit, shorten, shorten_all
from ...checks.result import as_changes
from ...checks.thresholds import BREACHED
from ...comparisons.benchmark_runs import are_runs
from ...statistics.metric import Metric
from .drawn_runs import DrawnRuns
from .style import COLOURS, FAINT, draw_interval, metric_name, new_figure, new_panels, style

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from ...checks.history import History, Trend
    from ...checks.result import CheckResult
    from ...comparisons.metric_rows import Comparison

_PANELS_MAX, _TICKS_MAX, _ROWS_MAX = 6, 8, 24
_ROOM = 1.3
"""The axis of a plot of runs extends this far beyond the values that decide the verdicts."""


@style()
def draw_history(history: History, title: str, facts: str) -> Figure:
    """Draw one panel per metric, with each value's interval and a line at each step change."""
    first = sorted(history.trends, key=lambda trend: not trend.steps)[:_PANELS_MAX]
    trends = [trend for trend in history.trends if trend in first]
    has_lines = any(trend.steps and not trend.is_drift for trend in trends)
    is_by_runs = are_runs(
        side for version in history.versions for side in version.measured.values()
    )
    if is_by_runs and all(trend.verdict for trend in trends):
        facts += "; points are the best runs"
    else:
        facts += "; bands are 95 % intervals"
    facts += ", and dashed lines are steps" if has_lines else ""
    if any(trend.bounds for trend in trends):
        facts += "; triangles are lower bounds"
    if len(trends) < len(history.trends):
        facts += f"; {len(trends)} of {len(history.trends)} metrics, preferring those with steps"
    figure = new_figure(title, facts, 1.6 + 1.45 * len(trends), made="Compared")
    panels = new_panels(figure, len(trends), sharex=True, squeeze=False)[:, 0]
    for axes, trend in zip(panels, trends, strict=True):
        label, scale = _label_and_scale(trend)
        x = [point.version for point in trend.course]
        values, lows, highs = scale * np.array([(p.value, *p.ends) for p in trend.course], float).T
        axes.fill_between(x, lows, highs, color=COLOURS[0], alpha=0.18, linewidth=0)
        axes.plot(x, values, color=COLOURS[0], marker="o" if len(x) < 60 else "", markersize=3)
        for point in trend.bounds:
            axes.plot(point.version, scale * point.value, "^", color=COLOURS[1], markersize=7)
        for step in () if trend.is_drift else trend.steps:
            axes.axvline(step.version - 0.5, color=COLOURS[1], linestyle="--", linewidth=1)
        axes.set_title(f"{shorten(trend.title, 50)}: {label}")
        axes.ticklabel_format(axis="y", useOffset=False)
        axes.grid(visible=False, axis="x")
    ticks = np.unique(np.linspace(0, len(history.versions) - 1, _TICKS_MAX).round().astype(int))
    panels[-1].set_xticks(ticks, [shorten(history.versions[i].name, 12) for i in ticks], size=9)
    return figure


def _label_and_scale(trend: Trend) -> tuple[str, float]:
    is_share = Metric.of(trend.metric).is_share
    if trend.benchmark is None:
        return metric_name(trend.metric), 100 if is_share else 1
    if is_share:
        return f"{trend.label} (%)", 100
    unit, unit_ms = fitting_unit(min(point.value for point in trend.course))
    return f"{trend.label} ({unit})", 1 / unit_ms


@style()
def draw_check(results: Sequence[CheckResult], title: str, facts: str) -> Figure:
    """Draw the percentage change in each result, with its interval and its threshold's bounds.

    Without a baseline, the intervals are drawn around the values themselves.
    """
    is_compared = any(result.reference for result in results)
    rows = [x for x in results if x.value is not None and (x.reference if is_compared else x.value)]
    rows = sorted(rows, key=lambda x: (x.status != BREACHED, not x.has_own_threshold))[:_ROWS_MAX]
    facts += "; lines are 95 % intervals, and bars are thresholds"
    figure = new_figure(title, facts, 1.9 + 0.3 * len(rows), made="Checked")
    axes = new_panels(figure)
    drawn = []
    for result in rows:
        value, threshold = result.value or 0.0, result.threshold
        # Without a reference, the interval and the bounds apply to the value itself.
        offset = value if result.reference is None else 0.0
        scale = 100 / abs(result.reference or value)
        middle = 0.0 if result.reference is None else value - result.reference
        is_drawn = threshold is not None and threshold.is_relative == (result.reference is not None)
        bounds = threshold.bounds(result.reference) if threshold and is_drawn else ()
        interval = as_changes(result.reference, result.ratio_ends) or result.ends
        low, high = (None if end is None else scale * (end - offset) for end in interval)
        drawn.append(
            (scale * middle, (low, high), [scale * (x - offset) for x in bounds if x is not None])
        )
    known = [x for middle, ends, bars in drawn for x in (middle, *ends, *bars) if x]
    _set_limits(axes, known, len(rows))
    for y, (result, (middle, ends, bars)) in enumerate(zip(rows, drawn, strict=True)):
        draw_interval(axes, y, middle, ends, color=COLOURS[result.status == BREACHED])
        axes.plot(bars, [y] * len(bars), "|", color=COLOURS[-1], markersize=11)
    labels = [f"{shorten(x.title, 24)}: {x.label} ({x.status})" for x in rows]
    axes.set_yticks(range(len(rows)), labels, size=9)
    axes.set_xlabel(f"difference from the {'baseline' if is_compared else 'value'} (%)")
    return figure


@style()
def draw_benchmarks(rows: Sequence[tuple[str, Comparison]], title: str) -> Figure:
    known = [(name, row) for name, row in rows if row.ratio is not None]
    shown = sorted(known, key=lambda pair: pair[1].p_corrected)[:_ROWS_MAX]
    facts = f"{len(shown)} of {len(rows)} benchmarks, the clearest first; lines are 95 % intervals"
    figure = new_figure(title, facts, 1.9 + 0.3 * len(shown), made="Compared")
    axes = new_panels(figure)
    changes = [[x and 100 * (x - 1) for x in (row.ratio, *row.ratio_ci95)] for _, row in shown]
    _set_limits(axes, [x for part in changes for x in part if x], len(shown))
    for y, ((_, row), (middle, low, high)) in enumerate(zip(shown, changes, strict=True)):
        draw_interval(axes, y, middle, (low, high), color=COLOURS[row.verdict == "higher"])
    axes.set_yticks(range(len(shown)), shorten_all([name for name, _ in shown], 44), size=9)
    axes.set_xlabel("change of the time (%)")
    return figure


@style()
def draw_runs(benchmarks: Sequence[DrawnRuns], title: str) -> Figure:
    """Draw each run and the threshold of each benchmark, relative to its first side's best run."""
    timed = [benchmark for benchmark in benchmarks if 0 < min(benchmark.sides_ms[0]) < np.inf]
    shown = sorted(timed, key=lambda x: (not x.is_bad, -abs(_best_change(x))))[:_ROWS_MAX]
    facts = f"{len(shown)} of {len(benchmarks)} benchmarks, the largest changes first"
    facts += "; circles are old runs, crosses are new runs, and arrows are runs beyond the axis"
    facts += "; a verdict needs the best new run beyond the bar"
    figure = new_figure(title, facts, 1.9 + 0.3 * len(shown), made="Compared")
    axes = new_panels(figure)
    # A busy machine can delay a run many times over, so only the deciding values set the scale.
    deciding = [_best_change(benchmark) for benchmark in shown]
    deciding += [change for x in shown for change in _changes(x, x.bounds_ms)]
    _set_limits(axes, [_ROOM * x for x in deciding if np.isfinite(x)], len(shown))
    for y, benchmark in enumerate(shown):
        colours = COLOURS[benchmark.is_bad], FAINT
        for side_ms, marker, colour in zip(benchmark.sides_ms[::-1], "xo", colours, strict=False):
            _draw_side(axes, y, _changes(benchmark, side_ms), marker, colour)
        bars = _changes(benchmark, benchmark.bounds_ms)
        axes.plot(bars, [y] * bars.size, "|", color=COLOURS[-1], markersize=13)
    names = shorten_all([benchmark.name for benchmark in shown], 40)
    labels = [
        f"{name} ({x.verdict})" if x.verdict else name for name, x in zip(names, shown, strict=True)
    ]
    axes.set_yticks(range(len(shown)), labels, size=9)
    axes.set_xlabel("difference from the best run of the first side (%)")
    return figure


def _changes(benchmark: DrawnRuns, times_ms: Sequence[float]) -> Floats:
    return 100 * (np.array(times_ms, dtype=np.float64) / min(benchmark.sides_ms[0]) - 1)


def _best_change(benchmark: DrawnRuns) -> float:
    return float(_changes(benchmark, benchmark.sides_ms[-1]).min())


def _draw_side(axes: Axes, y: int, changes: Floats, marker: str, colour: str) -> None:
    edge = axes.get_xlim()[1]
    within = changes[changes <= edge]
    axes.plot(within, [y] * within.size, marker, color=colour, fillstyle="none")
    if np.isfinite(changes[changes > edge]).any():
        axes.plot(edge, y, ">", color=colour, markersize=5, clip_on=False)


def _set_limits(axes: Axes, values: Sequence[float], rows: int) -> None:
    low, high = min([0.0, *values]), max([0.0, *values])
    margin = 0.06 * (high - low) or 1.0
    axes.set(xlim=(low - margin, high + margin), ylim=(max(rows, 1) - 0.4, -0.6))
    axes.axvline(0, color=FAINT, linewidth=0.8)
