"""The plot of a comparison with many sides: a labelled row for each, and the curves of a few."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..._util.wording import number, shorten, shorten_all
from ...statistics.estimate import Estimate
from ...statistics.metric import Metric
from .readouts import explain
from .style import (
    FAINT,
    INK,
    draw_interval,
    line_style,
    metric_name,
    new_figure,
    new_grid,
    plain_log_axis,
    style,
)

MANY = 6
"""From this number of sides on, curves and a legend can no longer be told apart."""
_ROWS_MAX = 40
_CURVES_MAX = 3
"""The number of best sides whose curves are drawn beside the reference's."""
_NAME_MAX = 34
_ROW_IN = 0.21
_CURVES_IN = 2.8
_LOG_RATIO = 5
"""An axis is logarithmic if its largest value is this multiple of its smallest value."""

DrawCurves = Callable[[Axes, Mapping["Row", Mapping[str, object]]], None]
"""A function that draws the distributions of some sides, given the style of each."""


@dataclass(frozen=True, eq=False)
class Row:
    """One side. A side that never had a leader has a `remark` instead of `estimates`."""

    name: str
    estimates: Mapping[str, Estimate]
    is_reference: bool = False
    remark: str = ""

    def cost(self, metric: str) -> tuple[bool, float]:
        """Return a key that sorts the best side first, and unknown values after all others."""
        if self.remark:
            return True, math.inf
        estimate = self.estimates[metric]
        if estimate.value is None:
            return True, estimate.at_least or math.inf
        if Metric.of(metric).is_better_if_larger:
            return False, -estimate.value
        return False, estimate.value


@style()
def draw_many_sides(
    rows: Sequence[Row],
    metrics: Sequence[str],
    title: str,
    facts: str,
    draw_curves: DrawCurves | None,
    made: str = "Simulated",
    name_of: Callable[[str], str] = metric_name,
) -> Figure:
    """Draw a panel for each metric, with the rows in their order. The first metric ranks them."""
    reference = next(row for row in rows if row.is_reference)
    others = [row for row in rows if row is not reference]
    others.sort(key=lambda row: row.cost(metrics[0]))
    shown = [row for row in rows if row is reference or row in others[: _ROWS_MAX - 1]]
    if len(shown) < len(rows):
        facts = f"the best {len(shown) - 1} of {len(others):,} sides and the reference; {facts}"
    facts += f"; with 95 % intervals; percentages: change from {shorten(reference.name, 40)}"
    estimates = (estimate for row in shown for estimate in row.estimates.values())
    if any(estimate.value is not None and None in estimate.ends for estimate in estimates):
        facts += "; arrow: too few trials for that end of the interval"
    curved = [row for row in (reference, *others[:_CURVES_MAX]) if not row.remark]
    styles = {row: line_style(place) for place, row in enumerate(curved)}
    heights_in = [0.5 + _ROW_IN * len(shown)]
    if draw_curves and curved:
        heights_in.append(_CURVES_IN)
    figure = new_figure(title, facts, 1.7 + sum(heights_in), made=made)
    grid = new_grid(figure, len(heights_in), len(metrics), height_ratios=heights_in)
    names = dict(zip(shown, shorten_all([row.name for row in shown], _NAME_MAX), strict=True))
    for column, metric in enumerate(metrics):
        axes = figure.add_subplot(grid[0, column])
        axes.set_title(name_of(metric))
        _draw_panel(axes, shown, metric, styles)
        if column == 0:
            _label_rows(axes, names, min(shown, key=lambda row: row.cost(metrics[0])))
    if draw_curves and curved:
        below = figure.add_subplot(grid[1, :])
        looks = {row: styles[row] | {"label": names[row]} for row in curved}
        if reference in looks:
            looks[reference]["linewidth"] = 3.2  # It stays visible under an identical curve.
        draw_curves(below, looks)
        below.legend(loc="lower right", fontsize=9)
    return figure


def _label_rows(axes: Axes, names: Mapping[Row, str], best: Row) -> None:
    texts = [f"{name} (reference)" if row.is_reference else name for row, name in names.items()]
    axes.set_yticks(range(len(texts)), texts, size=9)
    axes.get_yticklabels()[list(names).index(best)].set_fontweight("bold")


def _draw_panel(
    axes: Axes, rows: Sequence[Row], metric: str, styles: Mapping[Row, Mapping[str, object]]
) -> None:
    factor = 100.0 if Metric.of(metric).is_share else 1.0
    estimates = [None if row.remark else scaled(row.estimates[metric], factor) for row in rows]
    drawn = [estimate for estimate in estimates if estimate is not None]
    _set_scale(axes, [estimate for estimate in drawn if estimate.value is not None])
    axes.set_ylim(len(rows) - 0.5, -0.5)
    axes.set_yticks(range(len(rows)), [""] * len(rows))
    axes.tick_params(axis="y", length=0)
    own = next(estimate for row, estimate in zip(rows, estimates, strict=True) if row.is_reference)
    reference = None if own is None else own.value
    if reference is not None:
        axes.axvline(reference, color=FAINT, linewidth=1, linestyle="--")
    texts = []
    for place, (row, estimate) in enumerate(zip(rows, estimates, strict=True)):
        text = _value_text(estimate, None if row.is_reference else reference) or row.remark
        texts.append(text)
        if estimate is not None and estimate.value is not None:
            colour = styles[row]["color"] if row in styles else INK
            draw_interval(axes, place, estimate.value, estimate.ends, color=colour)
            ends = " to ".join("?" if end is None else number(end, 4) for end in estimate.ends)
            explain(axes, [estimate.value], [place], [f"{row.name}\n{text}\n95 % interval {ends}"])
    beside = axes.secondary_yaxis("right")
    beside.set_yticks(range(len(rows)), texts, size=9)
    beside.tick_params(length=0, pad=6)
    beside.spines.right.set_visible(False)


def scaled(estimate: Estimate, factor: float) -> Estimate:
    product = Estimate(*(None if figure is None else factor * figure for figure in estimate))
    if estimate.at_least is not None:
        product.at_least = factor * estimate.at_least
    return product


def _set_scale(axes: Axes, estimates: Sequence[Estimate]) -> None:
    known = [figure for estimate in estimates for figure in estimate if figure is not None]
    low, high = min(known, default=0.0), max(known, default=0.0)
    if low > 0 and high > _LOG_RATIO * low:
        plain_log_axis(axes)
        axes.set_xlim(low / 1.15, high * 1.15)
        axes.set_xlabel("logarithmic", color=FAINT, fontsize=9)
    else:
        space = 0.08 * (high - low) or 1.0
        axes.set_xlim(low - space, high + space)
        axes.locator_params(axis="x", nbins=4)


def _value_text(estimate: Estimate | None, reference: float | None) -> str:
    """Return a text such as "145, -14 %"."""
    if estimate is None:
        return ""
    if estimate.value is None:
        return "unknown" if estimate.at_least is None else f"> {number(estimate.at_least)}"
    if not reference:
        return number(estimate.value)
    change = round(100 * (estimate.value / reference - 1))
    sign = ""
    if change > 0:
        sign = "+"
    elif change < 0:
        sign = "\N{MINUS SIGN}"
    return f"{number(estimate.value)}, {sign}{abs(change)} %"
