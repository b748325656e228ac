"""Plots of comparisons: distributions, and differences from the reference with their intervals."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.wording import counted, number, shorten, shorten_all
from raftfast.comparisons.metric_rows import NEVER_OBSERVED, Comparison
from raftfast.comparisons.metrics import PAIRWISE_METRICS, is_rate
from raftfast.comparisons.result import Compared, PairwiseResult, by_metric
from raftfast.comparisons.simulations.sweep_points import averaged_rows
from raftfast.runs.long_run.expectation import FAILOVERS
from raftfast.runs.result import Result
from raftfast.scenarios.strategies.named_strategies import all_strategies
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.metric import Metric
from .cumulative import column_sample, draw_curve, mark_limits, set_axes
from .many_sides import Row, draw_many_sides
from .style import (
    FAINT,
    draw_interval,
    limit_x_ticks,
    line_style,
    metric_name,
    new_figure,
    new_grid,
    new_panels,
    style,
)
from .tooltips import explain

_METRICS_MAX = 6
_VALUES_MAX = 20
_LABEL_MAX = 24
_COLUMNS = 2


def draw_differences(
    axes: Axes,
    metric: str,
    rows: Sequence[Comparison | None],
    names: Sequence[str],
    styles: Sequence[int],
    dots: Sequence[tuple[int, float]] = (),
    margin: float = 0.06,
) -> None:
    """Draw each row's difference from the reference, from top to bottom.

    `dots` are the individual differences behind the averages, each with its row index.
    """
    factor = 100.0 if is_rate(metric) else 1.0
    scaled = []
    for row in rows:
        amounts = (row.difference, *row.shown_ci95) if row else ()
        scaled.append([None if amount is None else factor * amount for amount in amounts])
    extent = [0.0]
    for difference in scaled:
        extent += [amount for amount in difference if amount is not None]
    extent += (factor * dot for _, dot in dots)
    space = margin * (max(extent) - min(extent)) or 1.0
    axes.set_xlim(min(extent) - space, max(extent) + space)
    axes.set_ylim(len(rows) - 0.5, -0.5)
    limit_x_ticks(axes, 5)
    axes.axvline(0, color=FAINT, linewidth=1)
    title = metric_name(metric, rate_unit="percentage points")
    if missing := sum(row is None for row in rows):
        title += f"\nunknown for {counted(missing, 'side')}"
    axes.set_title(title)
    if dots:
        y, x = np.array(dots).T
        axes.scatter(
            factor * x, y + 0.25, 6, FAINT, alpha=0.4, linewidths=0, rasterized=len(x) > 2000
        )
    for i, (name, difference) in enumerate(zip(names, scaled, strict=True)):
        if not difference:
            continue
        middle, low, high = difference
        if middle is not None:
            value, *ends = ("?" if amount is None else number(amount) for amount in difference)
            text = f"{name}\ndifference {value}\n95 % interval {' to '.join(ends)}"
            explain(axes, [middle], [i], [text])
        draw_interval(axes, i, middle, (low, high), **line_style(styles[i]))


@style()
def draw_effects(
    compared: Compared,
    means: Sequence[PairwiseResult],
    title: str,
    facts: str,
    label: Callable[[str], str] = str,
) -> Figure:
    """Draw the effect of each value of a key relative to the reference, one panel per metric.

    `means` holds the averages over all groups of points, and each group is drawn as a dot. `label`
    returns the short name of a value. `title` and `facts` are passed to `new_figure`.
    """
    shown = means[:_VALUES_MAX]
    rows = by_metric(mean.rows for mean in shown)
    metrics = list(by_metric(map(compared.shown_rows, shown)))[:_METRICS_MAX]
    facts += f"; difference from {shorten(label(compared.reference), 40)} with 95 % intervals"
    has_groups = len(compared.pairs) > len(means)
    if has_groups:
        facts += "; dots: each group of points"
    if len(means) > _VALUES_MAX:
        facts += f"; only the first {_VALUES_MAX} values"
    lines = math.ceil(len(metrics) / _COLUMNS) or 1
    figure = new_figure(title, facts, 1.3 + lines * (0.75 + 0.3 * len(shown)))
    panels = new_panels(figure, lines, _COLUMNS, squeeze=False, sharey=True)
    for axes in panels.flat[len(metrics) :]:
        axes.set_visible(False)
    names = shorten_all([label(pair.name) for pair in shown], _LABEL_MAX)
    for axes, metric in zip(panels.flat, metrics, strict=False):
        dots = _group_differences(compared.pairs, shown, metric) if has_groups else []
        draw_differences(axes, metric, rows[metric], names, [0] * len(names), dots)
        axes.set_yticks(range(len(shown)), names)
    return figure


def _group_differences(
    pairs: Sequence[PairwiseResult], means: Sequence[PairwiseResult], metric: str
) -> list[tuple[int, float]]:
    """Return the difference in each group of points, with the index of its average in `means`."""
    dots = []
    for i, mean in enumerate(means):
        for row in averaged_rows([pair for pair in pairs if pair.name == mean.name]):
            if row.metric == metric and row.difference is not None:
                dots.append((i, row.difference))
    return dots


_PANELS_MAX = 5
_REFERENCE_MAX = 21
_ROWS_MAX = 30
_LINE_CHARACTERS = 100
_RUNNING_TITLES = {"failover_ms": "mean failover (ms)", "failover_tail_ms": "slowest 10 % (ms)"}


def draw_in_rows(
    compared: Compared,
    estimates: Mapping[str, Mapping[str, Estimate]],
    title: str,
    facts: str,
    *,
    label: Callable[[str], str],
    winners: Sequence[str],
    heading: str,
    marks_best: bool,
) -> Figure:
    """Draw a row for each side, in the order of `estimates`, and a panel for each metric."""
    results: dict[Row, Result] = {}
    for name, by_name in estimates.items():
        result = compared[name]
        strategy = result.scenario.strategy
        row = Row(
            label(name),
            by_name,
            is_reference=name == compared.reference,
            remark="no leader" if result.censored == result.trials else "",
            is_custom=strategy is not None and strategy not in all_strategies(),
            is_winner=name in winners,
        )
        results[row] = result
    metrics = list(estimates[compared.reference])

    def draw_curves(axes: Axes, styles: Mapping[Row, Mapping[str, Any]]) -> None:
        samples = [column_sample(results[row], compared.main_time) for row in styles]
        set_axes(axes, samples, [results[row] for row in styles])
        for sample, look in zip(samples, styles.values(), strict=True):
            draw_curve(axes, sample, shade=0.1, **look)
        mark_limits(axes, samples)
        if metrics[0] in FAILOVERS:
            axes.set_title("the trials of a newly started cluster")

    rows = list(results)
    return draw_many_sides(
        rows,
        metrics,
        title,
        facts,
        draw_curves,
        name_of=_panel_title,
        heading=heading,
        marks_best=marks_best,
    )


def _panel_title(metric: str) -> str:
    return _RUNNING_TITLES.get(metric) or metric_name(metric)


@style()
def draw_comparison(
    compared: Compared, title: str, facts: str, label: Callable[[str], str] = str
) -> Figure:
    """Draw the distribution of times for each scenario, beside the differences in the main metrics.

    `label` returns the short name of a scenario. `title` and `facts` are passed to `new_figure`.
    """
    results = [side.result for side in compared.sides if side.result is not None]
    pairs = compared.pairs
    rows = by_metric(pair.rows for pair in pairs)
    shown = by_metric(map(compared.shown_rows, pairs))
    metrics = [metric for metric in shown if metric not in PAIRWISE_METRICS]
    # Put the noisiest metric last.
    metrics.sort(key=lambda metric: Metric.of(metric).statistic == "p99.9")
    metrics = metrics[: min(_PANELS_MAX, _ROWS_MAX // len(pairs))]
    names = shorten_all([label(side.name) for side in compared.sides], _LINE_CHARACTERS)

    columns = max(1, min(4, _LINE_CHARACTERS // (max(map(len, names)) + 8)))
    below_in = max(3.2, len(metrics) * (0.75 + 0.12 * len(pairs)))
    figure = new_figure(
        title, f"{facts}; with 95 % intervals", 1.6 + 0.2 * len(names) / columns + below_in
    )
    heights = [0.01] + [1] * max(1, len(metrics))
    grid = new_grid(figure, len(heights), 2, width_ratios=(3, 2), height_ratios=heights)
    axes = figure.add_subplot(grid[1:, 0] if metrics else grid[1:, :])
    samples = [column_sample(result, compared.main_time) for result in results]
    set_axes(axes, samples, results)
    for i, (name, sample) in enumerate(zip(names, samples, strict=True)):
        # The reference curve is thicker, so that it stays visible under an identical curve.
        how = {**line_style(i), "linewidth": 1.6 if i else 3.2, "label": name}
        draw_curve(axes, sample, shade=0.5 / (1 + len(names)), **how)
    mark_limits(axes, samples)
    for k, metric in enumerate(metrics):
        beside = figure.add_subplot(grid[k + 1, 1])
        row = rows[metric]
        draw_differences(beside, metric, row, names[1:], range(1, len(names)), margin=0.08)
        beside.set_yticks([])
        beside.spines.left.set_visible(False)
        if len(row) == 1 and row[0] is not None and row[0].verdict in ("lower", "higher"):
            words = row[0]._shown_words
            if words == NEVER_OBSERVED:
                words += f" with {shorten(names[1], _REFERENCE_MAX)}"
            beside.set_title(f"{beside.get_title('left')}:\n{words}")
        if metric == metrics[-1]:
            reference = names[0] if len(names[0]) <= _REFERENCE_MAX else "the first curve"
            beside.set_xlabel(f"difference from {reference}")

    above = figure.add_subplot(grid[0, :])
    above.axis("off")
    above.legend(
        *axes.get_legend_handles_labels(),
        loc="lower left",
        ncols=columns,
        fontsize=9,
        borderaxespad=0,
        borderpad=0,
    )
    return figure
