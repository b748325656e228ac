"""The plot of a recommendation: a row for each configuration, and a panel for each constraint."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.type_aliases import Bools, Floats
from raftfast._util.wording import number
from raftfast._util.wrapping import fill
from raftfast.scenarios.keys.labels import key_label
from raftfast.statistics.metric import Metric
from raftfast.sweeps.analysis.decision.cells import is_time
from raftfast.sweeps.analysis.decision.limits import Limit
from raftfast.sweeps.analysis.findings import MetricValues
from raftfast.sweeps.analysis.needless_limit import NEEDLESS
from .style import (
    COLOURS,
    FAINT,
    INK,
    WIDTH_IN,
    has_given_axes,
    limit_x_ticks,
    metric_factor,
    new_panels,
    plain_log_axis,
    style,
)
from .sweep_caption import Caption
from .tooltips import explain

_LIMIT_COLOUR = COLOURS[1]
_SERIES = list(zip((COLOURS[0], *COLOURS[2:]), "osD^vP", strict=True))
"""The colour and the marker of each condition. With more conditions, only their range is drawn."""
_FADED = 0.35
_LOG_RATIO = 10
_LEGEND_CHARACTERS = 64
_CHARACTER_IN = 0.085
_PANEL_IN = 2.0
_LABEL_MAX = 20
"""Longer configuration labels make the figure wider."""


class Labels(NamedTuple):
    """The labels of the plot.

    Attributes:
        choices: The keys of a configuration.
        configurations: The label of each configuration to draw, by its row in the recommendation.
        conditions: The names of the keys in which the conditions differ.
        condition: A function that returns the label of a condition.
        quantity: A function that returns the name of a metric.
    """

    choices: Sequence[str]
    configurations: Mapping[int, str]
    conditions: str
    condition: Callable[[int], str]
    quantity: Callable[[str], str]


class RowVerdicts(NamedTuple):
    """How the configurations have fared.

    Attributes:
        qualifies: Whether each configuration qualifies. The others are faded.
        first: The best-ranked configuration.
        has_winner: Whether `first` has won, instead of only coming closest.
        is_checked: Whether its stability was checked.
    """

    qualifies: Bools
    first: int
    has_winner: bool
    is_checked: bool

    @property
    def first_adjective(self) -> str:
        if not self.has_winner:
            return "closest"
        return "recommended" if self.is_checked else "best"


@style()
def draw_configurations(
    metric: MetricValues,
    limits: Sequence[Limit],
    verdicts: RowVerdicts,
    labels: Labels,
    caption: Caption,
) -> Figure:
    """Draw each configuration's values in all conditions, and its worst value per constraint."""
    rows = list(labels.configurations)
    limits = [] if has_given_axes() else limits
    longest = max(map(len, labels.configurations.values()))
    label_in = _CHARACTER_IN * max(0, longest - _LABEL_MAX)
    width_in = WIDTH_IN + label_in + _PANEL_IN * (len(limits) - 1)
    figure = caption.new_figure(2.7 + 0.26 * max(4, len(rows)), width_in)
    ratios = [2] + [1] * len(limits)
    panels = new_panels(figure, 1, len(ratios), sharey=True, squeeze=False, width_ratios=ratios)[0]
    main, *others = panels
    main.set_ylim(len(rows) - 0.5, -0.5)
    main.set_yticks(range(len(rows)), list(labels.configurations.values()))
    main.set_ylabel(_wrapped(" / ".join(map(key_label, labels.choices)), 16 + 3 * len(rows)))
    _draw_metric(main, metric, verdicts, labels)
    for axes, limit in zip(others, limits, strict=True):
        _draw_constraint(axes, limit, verdicts, labels)

    for label, row in zip(main.get_yticklabels(), rows, strict=True):
        label.set_color(INK if verdicts.qualifies[row] else FAINT)
        if row == verdicts.first:
            label.set_fontweight("bold")
    for axes in panels:
        axes.grid(False, axis="y")
        axes.tick_params(axis="y", length=0)
        if verdicts.has_winner:
            y = rows.index(verdicts.first)
            axes.axhspan(y - 0.5, y + 0.5, color=COLOURS[4], alpha=0.2, lw=0, zorder=0)
    return figure


def _draw_metric(axes: Axes, metric: MetricValues, verdicts: RowVerdicts, labels: Labels) -> None:
    rows = list(labels.configurations)
    values = metric_factor(metric.by) * metric.estimates.value[rows]
    ys = np.arange(len(rows))
    alphas = np.where(verdicts.qualifies[rows], 1.0, _FADED)
    extremes = np.fmin.reduce(values, axis=1), np.fmax.reduce(values, axis=1)
    axes.hlines(ys, *extremes, color=FAINT, lw=0.8, alpha=_FADED)
    count = values.shape[1]
    if count <= len(_SERIES):
        series = [(labels.condition(column), values[:, column]) for column in range(count)]
    else:
        series = [("smallest", extremes[0]), ("largest", extremes[1])]
    handles = []
    for (name, xs), (colour, marker) in zip(series, _SERIES, strict=False):
        _scatter(axes, xs, ys, alphas, color=colour, marker=marker)
        handles += axes.plot([], [], marker, color=colour, markersize=5, label=name)
        _explain(axes, xs, labels, f"{name}\n{_axis_label(labels, metric.by)}".strip())
    if count > 1:
        heading = labels.conditions if len(series) == count else f"of {count:,} conditions"
        sizes = [len(name) + 4 for name, _ in series]
        fits = sum(sizes) <= _LEGEND_CHARACTERS
        columns = len(series) if fits else max(1, _LEGEND_CHARACTERS // max(sizes))
        place: dict[str, Any] = {"loc": "lower left", "bbox_to_anchor": (0, 1), "alignment": "left"}
        spacing: dict[str, Any] = {"handletextpad": 0, "columnspacing": 0.4, "borderpad": 0}
        fonts: dict[str, Any] = {"fontsize": 8, "title_fontsize": 8}
        axes.legend(handles=handles, title=heading, ncols=columns, **fonts, **place, **spacing)
    _scale(axes, values)
    axes.set_xlabel(_axis_label(labels, metric.by))
    first = rows.index(verdicts.first)
    worst = values[first, metric.worst_condition(rows[first])]
    if np.isfinite(worst):
        look: dict[str, Any] = {"va": "center", "weight": "bold", "fontsize": 8, "in_layout": False}
        offset = (-7, 0) if metric.largest else (7, 0)
        look["ha"] = "right" if metric.largest else "left"
        axes.annotate(number(worst), (worst, first), offset, textcoords="offset points", **look)


def _draw_constraint(axes: Axes, limit: Limit, verdicts: RowVerdicts, labels: Labels) -> None:
    rows = list(labels.configurations)
    column = limit.constraint.column
    worst = [limit.worst(row) for row in rows]
    value, low, high = (
        metric_factor(column) * estimates[rows, worst] for estimates in limit.estimates
    )
    ys = np.arange(len(rows))
    bounds = (
        [limit.constraint.operand]
        if limit.constraint.is_order
        else sorted(limit.constraint.operand)
    )
    bounds = [metric_factor(column) * bound for bound in bounds]
    for bound in bounds:
        axes.axvline(bound, color=_LIMIT_COLOUR, lw=1.2)
    alphas = np.where(verdicts.qualifies[rows], 1.0, _FADED)
    _scatter(axes, value, ys, alphas, color=INK)
    _scale(axes, np.append(value, bounds))
    axes.set_xlim(axes.get_xlim())  # A wide interval must not decide the scale.
    axes.hlines(ys, low, high, color=INK, lw=1, alpha=alphas.tolist())
    _explain(axes, value, labels, _axis_label(labels, column))
    first = rows.index(verdicts.first)
    unit = _unit(column)
    title = f"limit: {', '.join(map(number, bounds))}{unit}"
    if np.isfinite(value[first]):
        digits = 2 if value[first] < 0.995 else 3
        title += f"\n{verdicts.first_adjective}: {number(value[first], digits)}{unit}"
    axes.set_title(title, color=_LIMIT_COLOUR, fontsize=9)
    name = "needless elections a month" if column == NEEDLESS else _axis_label(labels, column)
    axes.set_xlabel(_wrapped(f"worst {name}" if _varies(limit, rows) else name, 22))


def _varies(limit: Limit, rows: Sequence[int]) -> bool:
    values = limit.estimates.value[rows]
    return bool((np.fmin.reduce(values, axis=1) < np.fmax.reduce(values, axis=1)).any())


def _scatter(axes: Axes, xs: Floats, ys: Any, alphas: Floats, **look: Any) -> None:
    for alpha in (_FADED, 1.0):
        has_alpha = alphas == alpha
        axes.scatter(xs[has_alpha], ys[has_alpha], 28, alpha=alpha, linewidths=0, zorder=3, **look)


def _scale(axes: Axes, values: Floats) -> None:
    """Make the axis logarithmic if the values span a wide range. Zero then gets a linear part."""
    known = values[np.isfinite(values)]
    positive = known[known > 0]
    if positive.size and positive.max() > _LOG_RATIO * positive.min():
        if positive.size == known.size:
            plain_log_axis(axes)
        else:
            axes.set_xscale("symlog", linthresh=10 ** np.floor(np.log10(positive.min())))
            axes.xaxis.set_major_formatter(lambda tick, _: f"{tick:g}")
    else:
        limit_x_ticks(axes, 5)
    axes.margins(x=0.12)
    axes.autoscale_view(scaley=False)


def _explain(axes: Axes, xs: Floats, labels: Labels, what: str) -> None:
    known = np.flatnonzero(np.isfinite(xs)).tolist()
    configurations = list(labels.configurations.values())
    explain(
        axes, xs[known], known, [f"{configurations[i]}\n{what}: {number(xs[i], 4)}" for i in known]
    )


def _wrapped(text: str, characters: int) -> str:
    return fill(text, characters, break_long_words=False, break_on_hyphens=False)


def _axis_label(labels: Labels, column: str) -> str:
    name = labels.quantity(column)
    return f"{name} in{_unit(column)}" if _unit(column) else name


def _unit(column: str) -> str:
    if Metric.of(column).is_share:
        return " %"
    return " ms" if is_time(column) else ""
