"""Plots of cumulative distributions with 95 % bands, for simulated and measured elections."""

from collections.abc import Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.wording import counted, number
from raftfast.runs.result import Result
from raftfast.statistics.censoring import limit_ms
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.quantiles import Sample
from raftfast.statistics.summary import wilson
from .style import (
    FAINT,
    FINDING,
    INK,
    draw_interval,
    has_given_axes,
    limit_x_ticks,
    new_figure,
    new_panels,
    plain_log_axis,
    series_styles,
    style,
)
from .tooltips import explain

_POSITIONS = 600
"""The number of points on a curve. They are about a hundredth of an inch apart."""

_RANKS = 1_000_000
"""The number of evenly spaced ranks that stand for a run without samples."""

_TEXT_SHARE = 0.5
"""The room for text to the right of p99 or the time limit, relative to the width on its left."""

_TIMES = {
    "election_ms": "until a leader was elected",
    "committed_ms": "until a new leader committed an entry",
    "unavailable_ms": "without a leader, per trial",
}

_LOG_RATIO = 10
"""The axis is logarithmic if it would end at this multiple of the shortest p90."""


def column_sample(result: Result, column: str) -> Sample:
    """Return the times in a column, including censored trials. Trials without a time are left out,
    unless no trial has one."""
    if not result.has_samples:
        ended = result.histograms().both(column)[0]
        ranks = np.linspace(1, max(1, ended.size + result.censored), _RANKS).astype(np.int64)
        times = np.full(_RANKS, np.nan)
        if ended.size:
            times[ranks <= ended.size] = ended.ordered().pick(ranks[ranks <= ended.size])
        return Sample.of(times, limit_ms(column, result.scenario.stop))
    times = result.samples[column]
    is_counted = ~np.isnan(times) | (result.samples["censored"] > 0)
    if is_counted.any():
        times = times[is_counted]
    return Sample.of(times, limit_ms(column, result.scenario.stop))


def set_axes(
    axes: Axes,
    samples: Sequence[Sample],
    results: Sequence[Result] = (),
    column: str = "election_ms",
) -> None:
    """Label the axes, and set a range of times that includes p99 but cuts off a long tail.

    `results` holds the result behind each sample, and is empty for measured times of `column`.
    """
    drawn = [sample.ascending[: sample.seen] for sample in samples if sample.seen]
    low = min((times[0] for times in drawn), default=0.0)
    high = max(_end_ms(sample) for sample in samples)
    if high - low < 0.02 * high:
        low, high = 0.0, 1.5 * high
    if low > 0 and high > _LOG_RATIO * min(np.quantile(times, 0.9) for times in drawn):
        plain_log_axis(axes)
    else:
        limit_x_ticks(axes, 7)
        low = max(0.0, low - 0.04 * (high - low))
    axes.set_xlim(low, high or 1.0)
    axes.set_ylim(0, 103)
    axes.set_yticks(range(0, 101, 20))
    if results:
        column = results[0].scenario.stop.main_time
    what = _TIMES[column]
    kinds = {result.scenario.scenario.kind for result in results}
    if column == "election_ms" and kinds == {"leader-crash"}:
        what = "from the crash to a new leader"
    noun = "trials" if results else "elections"
    axes.set_xlabel(f"time {what} (ms{scale_note(axes)})")
    axes.set_ylabel(f"fraction of {noun} (%)")


def scale_note(axes: Axes) -> str:
    """Name a logarithmic scale, except in the caller's axes, whose scale may still change."""
    return ", logarithmic" if axes.get_xscale() == "log" and not has_given_axes() else ""


def _end_ms(sample: Sample) -> float:
    """Return the longest time that the axis should show for a sample."""
    seen = sample.ascending[: sample.seen]
    if not seen.size:
        return (1 + _TEXT_SHARE) * sample.limit
    low, p99, last = np.quantile(seen, (0, 0.99, 1)).tolist()
    if sample.seen < sample.size:
        last = low + (1 + _TEXT_SHARE) * (sample.limit - low)
    return float(max(min(last, 2 * p99 - low), p99 + _TEXT_SHARE * (p99 - low)))


def draw_curve(
    axes: Axes, sample: Sample, shade: float = 0.25, unit: str = "ms", **style: Any
) -> None:
    """Draw the fraction of trials that had ended by each time. Call `set_axes` first.

    `shade` is the opacity of the confidence band.
    """
    low, high = axes.get_xlim()
    if sample.seen < sample.size:
        high = min(high, sample.limit)
    if axes.get_xscale() == "log":
        times = np.geomspace(low, high, _POSITIONS)
    else:
        times = np.linspace(low, high, _POSITIONS)
    if has_given_axes():
        # A further plot may widen the axis, so the curve continues to the longest time.
        longest = sample.ascending[: sample.seen].max(initial=high)
        times = np.append(times, np.linspace(high, longest, _POSITIONS)[1:])
    counts = np.searchsorted(sample.ascending, times, side="right")
    fraction, lower, upper = (100 * part for part in wilson(counts, sample.size))
    axes.fill_between(times, lower, upper, color=style["color"], alpha=shade, lw=0)
    axes.plot(times, fraction, **style)
    name = f"{style['label']}\n" if "label" in style else ""
    # Add a tooltip at each whole percentage, and a few more where the curve is flat.
    shown = np.union1d(np.searchsorted(fraction, range(1, 100)), range(0, _POSITIONS, 25))
    shown = shown[shown < _POSITIONS]
    texts = [f"{name}{number(fraction[i])} % within {number(times[i], 4)} {unit}" for i in shown]
    explain(axes, times[shown], fraction[shown], texts)


def mark_limits(axes: Axes, samples: Sequence[Sample]) -> None:
    """Mark the time limit at which trials were censored, if it lies within the axes."""
    censored = [sample for sample in samples if sample.seen < sample.size]
    for limit in {sample.limit for sample in censored if sample.limit < axes.get_xlim()[1]}:
        axes.axvline(limit, color=FAINT, linestyle=":")
        end = f"at {number(limit)} ms"
        if len(samples) > 1:
            write_beside(axes, limit, 100, "trials end", end)
        else:
            missing = number(100 * (1 - censored[0].seen / censored[0].size))
            write_beside(axes, limit, 100, f"trials end {end}", f"{missing} % were still electing")


def mark_quantile(axes: Axes, estimate: Estimate, fraction: float, label: str, colour: str) -> None:
    """Mark and label a quantile and its interval. Nothing is drawn if the quantile is 0, or if
    there are too few trials for an interval."""
    value = estimate.value
    interval = estimate.low, estimate.high
    if value and None not in interval:
        draw_interval(axes, 100 * fraction, value, interval, color=colour)
        if has_given_axes():
            write_beside(axes, value, 100 * fraction, label, f"{number(value)} ms")
            return
        between = " to ".join(number(end) for end in interval if end is not None)
        first = f"{label} {number(value)} ms"
        write_beside(axes, value, 100 * fraction, first, f"with 95 % confidence, {between}")


def write_beside(axes: Axes, x: float, y: float, first: str, second: str) -> None:
    """Write two lines of text below and to the right of a point, where they cannot cover the
    curve."""
    background = {"facecolor": "white", "edgecolor": "none", "alpha": 0.7, "pad": 1}
    how: dict[str, Any] = {"textcoords": "offset points", "va": "top", "bbox": background}
    if has_given_axes():  # A single note is shown or hidden as a whole.
        axes.annotate(f"{first}\n{second}", (x, y), (6, -5), fontsize=9, label=FINDING, **how)
        return
    axes.annotate(first, (x, y), (8, -5), weight="bold", **how)
    axes.annotate(second, (x, y), (8, -19), color=FAINT, fontsize=9, **how)


@style()
def draw_run(result: Result, title: str, facts: str) -> Figure:
    """Draw the distribution of the primary metric.

    `title` and `facts` are passed to `new_figure`.
    """
    figure = new_figure(title, f"{facts}; shaded: 95 % confidence", 6.8)
    servers = counted(result.scenario.cluster.nodes, "server")
    (look,) = series_styles([", ".join(filter(None, [result.scenario.name, servers]))])
    if has_given_axes():
        axes = new_panels(figure)
        below = None
    else:
        axes, below = new_panels(figure, 2, height_ratios=(4, 3))
    column = result.scenario.stop.main_time
    sample = column_sample(result, column)
    set_axes(axes, [sample], [result])
    draw_curve(axes, sample, **look)
    colour = look["color"] if has_given_axes() else INK
    within = "at most" if column == "unavailable_ms" else "within"
    mark_quantile(axes, result.estimate(f"{column}.p50"), 0.5, f"half {within}", colour)
    mark_quantile(axes, result.estimate(f"{column}.p99"), 0.99, f"99 % {within}", colour)
    mark_limits(axes, [sample])
    if result.scenario.scenario.kind == "steady":
        always = 100 * float((sample.ascending == 0).mean())
        write_beside(axes, 0, always, f"{number(always)} % always had a leader", "")
    if below is not None:
        below.set_label("<tail>")  # `Result.plot` returns only the main axes.
        _draw_tail(below, result, column, look["color"])
    return figure


def _draw_tail(axes: Axes, result: Result, column: str, colour: str) -> None:
    """Draw the fraction of slower trials on a logarithmic axis, up to the slowest trial."""
    ended, censored = result.histograms().both(column)
    parts = [part.ordered() for part in (ended, censored) if part.size]
    size = ended.size + censored.size + censored.missing or result.trials
    if censored.missing:
        high = limit_ms(column, result.scenario.stop)
    else:
        high = max((part.at(part.size) for part in parts), default=0.0) or 1.0
    low = min((part.at(1) for part in parts), default=0.0)
    if low > 0 and high > _LOG_RATIO**2 * low:
        plain_log_axis(axes)
        times = np.geomspace(low, high, _POSITIONS)
    else:
        times = np.linspace(0, high, _POSITIONS)
    slower = sum(
        (part.size - part.below(times) for part in parts), np.full(times.size, censored.missing)
    )
    fraction, lower, upper = (100 * part for part in wilson(slower, size))
    plain_log_axis(axes, is_vertical=True)
    axes.set_ylim(30 / size, 150)
    axes.fill_between(times, lower, upper, color=colour, alpha=0.25, lw=0)
    axes.plot(times, np.where(slower, fraction, np.nan), color=colour)
    axes.set_xlabel("time (ms)")
    axes.set_ylabel("slower trials (%, logarithmic)")
    shown = np.flatnonzero(slower)[::10]
    texts = [f"{number(fraction[i])} % take over {number(times[i], 4)} ms" for i in shown]
    explain(axes, times[shown], fraction[shown], texts)
