"""The plot of a comparison with many sides: a labelled row for each, and the curves of a few."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.wording import number, shorten_all
from raftfast._util.wrapping import wrap
from raftfast.statistics.estimate import Estimate
from raftfast.statistics.metric import Metric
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
    plain_log_axis,
    set_heading,
    style,
)
from .tooltips import explain

MANY_SIDES = 6
"""The smallest number of sides whose curves are too many to tell apart."""
_ROWS_MAX = 40
_CURVES_MAX = 3
"""The number of best sides whose curves are drawn beside the reference's."""
_CUSTOM_MAX = 6
"""The number of custom strategies that get a colour, whatever their rank."""
_NAME_MAX = 34
_ROW_IN = 0.21
_CURVES_IN = 2.8
_LOG_RATIO = 5
"""An axis is logarithmic if its largest value is this multiple of its smallest value."""

DrawCurves = Callable[[Axes, Mapping["SideRow", Mapping[str, object]]], None]
"""A function that draws the distributions of some sides, given the style of each."""


@dataclass(frozen=True, eq=False)
class SideRow:
    """One side. A side that never had a leader has a `remark` instead of `estimates`.

    `is_custom` marks a strategy that the user wrote, and `is_winner` a side that the title names.
    """

    name: str
    estimates: Mapping[str, Estimate]
    is_reference: bool = False
    remark: str = ""
    is_custom: bool = False
    is_winner: bool = False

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
    rows: Sequence[SideRow],
    metrics: Sequence[str],
    title: str,
    facts: str,
    draw_curves: DrawCurves | None,
    made: str = "Simulated",
    name_of: Callable[[str], str] = metric_name,
    heading: str = "",
    marks_best: bool = True,
) -> Figure:
    """Draw a panel for each metric, with the rows in their order. The first metric ranks them.

    `heading` labels the axis with the row names. Without `marks_best`, the first rows get the
    curves, instead of the best rows.
    """
    shown, curved = _select_rows(rows, metrics[0] if marks_best else None)
    if len(shown) < len(rows):
        others = sum(not row.is_reference for row in rows)
        which = "best" if marks_best else "first"
        facts = f"the {which} {len(shown) - 1} of {others:,} sides and the reference; {facts}"
    facts += _legend(shown)
    styles = {row: line_style(place) for place, row in enumerate(curved)}
    names = dict(zip(shown, _labels([row.name for row in shown]), strict=True))
    lines = 1 + max(name.count("\n") for name in names.values())
    heights_in = [0.5 + _ROW_IN * lines * len(shown)]
    if draw_curves and curved:
        heights_in.append(_CURVES_IN)
    figure = new_figure(title, facts, 1.7 + sum(heights_in), made=made)
    if len(heights_in) == len(metrics) == 1:
        panels = [new_panels(figure)]
    else:
        grid = new_grid(figure, len(heights_in), len(metrics), height_ratios=heights_in)
        panels = [figure.add_subplot(grid[0, column]) for column in range(len(metrics))]
    is_logarithmic = _is_logarithmic([_drawn_values(shown, metric) for metric in metrics])
    for axes, metric in zip(panels, metrics, strict=True):
        set_heading(axes, name_of(metric))
        _set_scale(axes, _drawn_values(shown, metric), is_logarithmic)
        _draw_panel(axes, shown, metric, styles)
    _label_rows(panels[0], names, heading)
    if draw_curves and curved:
        below = figure.add_subplot(grid[1, :])
        looks = {row: styles[row] | {"label": names[row]} for row in curved}
        if curved[0].is_reference:
            looks[curved[0]]["linewidth"] = 3.2  # It stays visible under an identical curve.
        draw_curves(below, looks)
        if len(curved) < len(rows):
            selection = f"only {len(curved)} of the {len(rows):,} sides"
            below.set_title("; ".join(filter(None, [below.get_title("left"), selection])))
        below.legend(loc="lower right", fontsize=9)
    return figure


def _select_rows(
    rows: Sequence[SideRow], metric: str | None
) -> tuple[list[SideRow], list[SideRow]]:
    """Return the rows that are shown, in their given order, and the rows that get a curve.

    The reference and the user's own strategies take precedence over the best sides in `metric`.
    """
    references = [row for row in rows if row.is_reference]
    ranked = [row for row in rows if not row.is_reference]
    if metric is not None:
        ranked.sort(key=lambda row: row.cost(metric))
    custom = [row for row in ranked if row.is_custom][:_CUSTOM_MAX]
    kept = list(dict.fromkeys([*references, *custom, *ranked]))[:_ROWS_MAX]
    coloured = dict.fromkeys([*references, *custom, *ranked[:_CURVES_MAX]])
    return [row for row in rows if row in kept], [row for row in coloured if not row.remark]


def _legend(rows: Sequence[SideRow]) -> str:
    legend = "; with 95 % intervals"
    if any(row.is_reference for row in rows):
        legend += "; percentages: change from the reference"
    estimates = (estimate for row in rows for estimate in row.estimates.values())
    if any(estimate.value is not None and None in estimate.ends for estimate in estimates):
        legend += "; arrow: too few trials for that end"
    return legend


def _labels(names: Sequence[str]) -> list[str]:
    """Return the names on up to two lines each, or else shortened."""
    whole = shorten_all(names, 2 * _NAME_MAX)
    wrapped = [wrap(name, _NAME_MAX, break_long_words=False) for name in whole]
    if all(len(lines) <= 2 and max(map(len, lines), default=0) <= _NAME_MAX for lines in wrapped):
        return ["\n".join(lines) for lines in wrapped]
    return shorten_all(names, _NAME_MAX)


def _label_rows(axes: Axes, names: Mapping[SideRow, str], heading: str) -> None:
    texts = [f"{name} (reference)" if row.is_reference else name for row, name in names.items()]
    axes.set_yticks(range(len(texts)), texts, size=9)
    axes.set_ylabel("\n".join(wrap(heading, _NAME_MAX, break_on_hyphens=False)), fontsize=9)
    for row, label in zip(names, axes.get_yticklabels(), strict=True):
        if row.is_winner:
            label.set_fontweight("bold")


def _estimates(rows: Sequence[SideRow], metric: str) -> list[Estimate | None]:
    factor = metric_factor(metric)
    return [None if row.remark else scaled(row.estimates[metric], factor) for row in rows]


def _drawn_values(rows: Sequence[SideRow], metric: str) -> list[float]:
    """Return the values and the ends of the intervals that a panel draws."""
    estimates = [estimate for estimate in _estimates(rows, metric) if estimate is not None]
    drawn = [estimate for estimate in estimates if estimate.value is not None]
    return [value for estimate in drawn for value in estimate if value is not None]


def _draw_panel(
    axes: Axes, rows: Sequence[SideRow], metric: str, styles: Mapping[SideRow, Mapping[str, object]]
) -> None:
    estimates = _estimates(rows, metric)
    axes.set_ylim(len(rows) - 0.5, -0.5)
    axes.set_yticks(range(len(rows)), [""] * len(rows))
    axes.tick_params(axis="y", length=0)
    pairs = zip(rows, estimates, strict=True)
    reference_estimate = next((estimate for row, estimate in pairs if row.is_reference), None)
    reference = None if reference_estimate is None else reference_estimate.value
    if reference is not None:
        axes.axvline(reference, color=FAINT, linewidth=1, linestyle="--")
    texts = []
    for place, (row, estimate) in enumerate(zip(rows, estimates, strict=True)):
        text = _value_text(estimate, None if row.is_reference else reference) or row.remark
        texts.append(text)
        if estimate is not None and estimate.value is not None:
            colour = styles[row]["color"] if row in styles else FAINT
            draw_interval(axes, place, estimate.value, estimate.ends, color=colour)
            interval = " to ".join("?" if end is None else number(end, 4) for end in estimate.ends)
            explain(
                axes, [estimate.value], [place], [f"{row.name}\n{text}\n95 % interval {interval}"]
            )
    beside = axes.secondary_yaxis("right")
    beside.set_yticks(range(len(rows)), texts, size=9)
    beside.tick_params(length=0, pad=6)
    beside.spines.right.set_visible(False)


def scaled(estimate: Estimate, factor: float) -> Estimate:
    product = Estimate(*(None if value is None else factor * value for value in estimate))
    if estimate.at_least is not None:
        product.at_least = factor * estimate.at_least
    return product


def _is_logarithmic(panels: Sequence[Sequence[float]]) -> bool:
    """Return whether some panel needs a logarithmic scale, and all panels can have one."""
    if not all(values and min(values) > 0 for values in panels):
        return False
    return any(max(values) > _LOG_RATIO * min(values) for values in panels)


def _set_scale(axes: Axes, values: Sequence[float], is_logarithmic: bool) -> None:
    low, high = min(values, default=0.0), max(values, default=0.0)
    if is_logarithmic:
        plain_log_axis(axes)
        axes.set_xlim(low / 1.15, high * 1.15)
        axes.set_xlabel("logarithmic", color=FAINT, fontsize=9)
    else:
        space = 0.08 * (high - low) or 1.0
        axes.set_xlim(low - space, high + space)
        limit_x_ticks(axes, 4)


def _value_text(estimate: Estimate | None, reference: float | None) -> str:
    """Return a text such as "145 (-14 %)"."""
    if estimate is None:
        return ""
    if estimate.value is None:
        return "unknown" if estimate.at_least is None else f"> {number(estimate.at_least)}"
    if not reference:
        return number(estimate.value)
    change = round(100 * (estimate.value / reference - 1))
    sign = "\N{PLUS-MINUS SIGN}"
    if change > 0:
        sign = "+"
    elif change < 0:
        sign = "\N{MINUS SIGN}"
    return f"{number(estimate.value)} ({sign}{abs(change)} %)"
