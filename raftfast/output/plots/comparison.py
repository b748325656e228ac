"""Plots of comparisons: distributions, and differences from the reference with their intervals.

A *side* is a compared scenario, or one value of a swept key. A *pair* compares one side with the
reference, in a row for each metric. A *group* is the points of a sweep that share the values of all
other keys. `title` is a plot's main finding, and `facts` is its caption.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.wording import counted, number, shorten, shorten_all
from raftfast.comparisons.metric_rows import NEVER_OBSERVED, Comparison, shown_words
from raftfast.comparisons.metrics import PAIRWISE_METRICS
from raftfast.comparisons.pairs import PairwiseResult, by_metric
from raftfast.comparisons.simulations.averages import averaged_rows
from raftfast.runs.result import Result
from raftfast.scenarios.strategies.named_strategies import all_strategies
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.metric import FAILOVERS, Metric
from .cumulative import column_sample, draw_curve, mark_limits, set_axes
from .many_sides import SideRow, draw_many_sides
from .style import (
    FAINT,
    draw_interval,
    limit_x_ticks,
    line_style,
    metric_factor,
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
_PANELS_MAX = 5
_INTERVALS_MAX = 30
"""The largest number of intervals in all panels beside the distributions."""
_NAME_MAX = 21
"""The longest name of a side in the title or the axis label of such a panel."""
_LEGEND_CHARACTERS = 100
_FAILOVER_TITLES = {"failover_ms": "mean failover (ms)", "failover_tail_ms": "slowest 10 % (ms)"}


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

    A row is None if its side lacks the metric. `styles` has the number of each row's line style.
    `dots` are the individual differences behind the averages, each with its row index. `margin` is
    a fraction of the range of the differences.
    """
    factor = metric_factor(metric)
    differences = {i: _scaled_difference(row, factor) for i, row in enumerate(rows) if row}
    extent = [0.0]
    for difference in differences.values():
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
        row_indices, amounts = np.array(dots).T
        axes.scatter(
            x=factor * amounts,
            y=row_indices + 0.25,  # just below the interval
            s=6,
            c=FAINT,
            alpha=0.4,
            linewidths=0,
            rasterized=len(dots) > 2000,
        )
    for i, (value, low, high) in differences.items():
        if value is not None:
            interval = " to ".join("?" if end is None else number(end) for end in (low, high))
            tooltip = f"{names[i]}\ndifference {number(value)}\n95 % interval {interval}"
            explain(axes, x=[value], y=[i], texts=[tooltip])
        draw_interval(axes, i, value, (low, high), **line_style(styles[i]))


def _scaled_difference(row: Comparison, factor: float) -> list[float | None]:
    amounts = (row.difference, *row.shown_ci95)
    return [None if amount is None else factor * amount for amount in amounts]


class Curves(NamedTuple):
    """The trials of each side by its name, beginning with the reference, and the time to draw."""

    results: Mapping[str, Result]
    column: str


class ShownPairs(NamedTuple):
    """The pairs of a comparison, and the rows that the report shows for each of them."""

    pairs: Sequence[PairwiseResult]
    shown_rows: Sequence[Sequence[Comparison]]


@style()
def draw_effects(
    means: ShownPairs,
    groups: Sequence[PairwiseResult],
    reference: str,
    title: str,
    facts: str,
    label: Callable[[str], str] = str,
) -> Figure:
    """Draw the effects of a key's values relative to the reference, one metric per panel.

    `means` holds the averages of the pairs in all `groups` of points. If there are several groups,
    they are drawn as dots. `label` returns the short name of a value.
    """
    shown = means.pairs[:_VALUES_MAX]
    rows = by_metric(mean.rows for mean in shown)
    metrics = list(by_metric(means.shown_rows[:_VALUES_MAX]))[:_METRICS_MAX]
    facts += f"; difference from {shorten(label(reference), 40)} with 95 % intervals"
    has_groups = len(groups) > len(means.pairs)
    if has_groups:
        facts += "; dots: each group of points"
    if len(means.pairs) > _VALUES_MAX:
        facts += f"; only the first {_VALUES_MAX} values"
    panel_rows = math.ceil(len(metrics) / _COLUMNS) or 1
    panel_height_in = 0.75 + 0.3 * len(shown)
    figure = new_figure(title, facts, height_in=1.3 + panel_rows * panel_height_in)
    panels = new_panels(figure, panel_rows, _COLUMNS, squeeze=False, sharey=True)
    for axes in panels.flat[len(metrics) :]:
        axes.set_visible(False)
    names = shorten_all([label(pair.name) for pair in shown], _LABEL_MAX)
    for axes, metric in zip(panels.flat, metrics, strict=False):
        dots = _group_differences(groups, shown, metric) if has_groups else []
        draw_differences(axes, metric, rows[metric], names, styles=[0] * len(names), dots=dots)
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


def draw_in_rows(
    curves: Curves,
    estimates: Mapping[str, Mapping[str, Estimate]],
    title: str,
    facts: str,
    *,
    label: Callable[[str], str],
    references: Sequence[str],
    winners: Sequence[str],
    heading: str,
    is_ranking: bool,
) -> Figure:
    """Draw the sides as rows, in the order of `estimates`, and a panel for each metric.

    `heading` labels the axis that has the names of the rows. `label` shortens these names.
    `is_ranking` is false if the sides face different conditions.
    """
    results: dict[SideRow, Result] = {}
    for name, side_estimates in estimates.items():
        result = curves.results[name]
        strategy = result.scenario.strategy
        row = SideRow(
            label(name),
            side_estimates,
            is_reference=name in references,
            remark="no leader" if result.censored == result.trials else "",
            is_custom=strategy is not None and strategy not in all_strategies(),
            is_winner=name in winners,
        )
        results[row] = result
    metrics = list(estimates[references[0]])

    def draw_curves(axes: Axes, styles: Mapping[SideRow, Mapping[str, Any]]) -> None:
        samples = [column_sample(results[row], curves.column) for row in styles]
        set_axes(axes, samples, [results[row] for row in styles])
        for sample, look in zip(samples, styles.values(), strict=True):
            draw_curve(axes, sample, shade=0.1, **look)
        mark_limits(axes, samples)
        # Failover metrics come from a cluster that has crashed repeatedly, but the curves do not.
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
        marks_best=is_ranking,
    )


def _panel_title(metric: str) -> str:
    return _FAILOVER_TITLES.get(metric) or metric_name(metric)


@style()
def draw_comparison(
    curves: Curves,
    differences: ShownPairs,
    title: str,
    facts: str,
    label: Callable[[str], str] = str,
) -> Figure:
    """Draw the distribution of times for each scenario, beside the differences in the main metrics.

    `label` returns the short name of a scenario.
    """
    metrics = _panel_metrics(differences)
    names = shorten_all([label(name) for name in curves.results], _LEGEND_CHARACTERS)
    entry_characters = max(map(len, names)) + 8
    legend_columns = max(1, min(4, _LEGEND_CHARACTERS // entry_characters))
    legend_height_in = 0.2 * len(names) / legend_columns
    panel_height_in = 0.75 + 0.12 * len(differences.pairs)
    height_in = 1.6 + legend_height_in + max(3.2, len(metrics) * panel_height_in)
    figure = new_figure(title, f"{facts}; with 95 % intervals", height_in)

    # The first row of the grid only anchors the legend.
    heights = [0.01] + [1] * max(1, len(metrics))
    grid = new_grid(figure, len(heights), 2, width_ratios=(3, 2), height_ratios=heights)
    main = figure.add_subplot(grid[1:, 0] if metrics else grid[1:, :])
    _draw_distributions(main, curves, names)
    reference, *others = names
    rows = by_metric(pair.rows for pair in differences.pairs)
    for grid_row, metric in enumerate(metrics, 1):
        panel = figure.add_subplot(grid[grid_row, 1])
        _draw_panel(panel, metric, rows[metric], others)
        if metric == metrics[-1]:
            short_reference = reference if len(reference) <= _NAME_MAX else "the first curve"
            panel.set_xlabel(f"difference from {short_reference}")

    above = figure.add_subplot(grid[0, :])
    above.axis("off")
    above.legend(
        *main.get_legend_handles_labels(),
        loc="lower left",
        ncols=legend_columns,
        fontsize=9,
        borderaxespad=0,
        borderpad=0,
    )
    return figure


def _panel_metrics(differences: ShownPairs) -> list[str]:
    shown = by_metric(differences.shown_rows)
    # A pairwise metric, such as a hazard ratio, has no value for a single side.
    metrics = [metric for metric in shown if metric not in PAIRWISE_METRICS]
    # Put the noisiest metric last.
    metrics.sort(key=lambda metric: Metric.of(metric).statistic == "p99.9")
    return metrics[: min(_PANELS_MAX, _INTERVALS_MAX // len(differences.pairs))]


def _draw_distributions(axes: Axes, curves: Curves, names: Sequence[str]) -> None:
    results = list(curves.results.values())
    samples = [column_sample(result, curves.column) for result in results]
    set_axes(axes, samples, results)
    for i, (name, sample) in enumerate(zip(names, samples, strict=True)):
        # The reference curve is thicker, so that it stays visible under an identical curve.
        look = {**line_style(i), "linewidth": 3.2 if i == 0 else 1.6, "label": name}
        draw_curve(axes, sample, shade=0.5 / (1 + len(names)), **look)
    mark_limits(axes, samples)


def _draw_panel(
    axes: Axes, metric: str, rows: Sequence[Comparison | None], names: Sequence[str]
) -> None:
    """Draw the differences in their curves' styles."""
    draw_differences(axes, metric, rows, names, styles=range(1, len(names) + 1), margin=0.08)
    axes.set_yticks([])
    axes.spines.left.set_visible(False)
    only_row = rows[0] if len(rows) == 1 else None
    if only_row and only_row.verdict in ("lower", "higher"):
        words = shown_words(only_row)
        if words == NEVER_OBSERVED:  # The metric has fallen to 0.
            words += f" with {shorten(names[0], _NAME_MAX)}"
        axes.set_title(f"{axes.get_title('left')}:\n{words}")
