"""The plots for `raftfast top --per` and `--frontier`."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.type_aliases import Floats
from raftfast._util.wording import number, shorten
from raftfast.scenarios.keys.labels import key_label
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.sweeps.analysis.bins import is_logarithmic
from raftfast.sweeps.analysis.decision.configurations import is_condition
from raftfast.sweeps.analysis.ranking import BestPoints, Group, PointRow
from raftfast.sweeps.analysis.regions import Region
from raftfast.sweeps.analysis.selection import inapplicable_mask
from raftfast.sweeps.results import SweepResult
from .style import (
    COLOURS,
    FAINT,
    metric_factor,
    metric_name,
    new_panels,
    plain_log_axis,
    series_styles,
    set_heading,
    style,
    with_unit,
)
from .sweep_caption import Caption
from .sweep_columns import Dimension, assignment, series_name, value_label
from .tooltips import explain

_ROWS_MAX = 40
_LABEL_MAX = 36
_VECTORS_MAX = 5000
_LOG_RATIO = 20
_CHARACTER_WIDTH, _LINE_HEIGHT = 0.01, 0.06
"""The width of a label's character and the height of its line, as fractions of the axes."""


@style()
def draw_best_per(ranking: BestPoints, caption: Caption) -> Figure:
    """Draw the best point of each group with its interval, and its configuration beside it."""
    groups = ranking.groups
    if len(groups) > _ROWS_MAX:
        caption = caption.with_note(
            f"The plot shows {_ROWS_MAX} of {len(groups):,} combinations, evenly spaced."
        )
        groups = [groups[i * (len(groups) - 1) // (_ROWS_MAX - 1)] for i in range(_ROWS_MAX)]
    if ranking.shows_ranges and any(ranking.ranges_of(group.region) for group in groups):
        return _draw_regions(ranking, groups, caption)
    best: list[PointRow] = [group.rows[0] if group.rows else {} for group in groups]
    if ranking.ends:
        caption = caption.with_legend("with 95 % intervals")
    figure = caption.new_figure(1.9 + 0.3 * max(4, len(groups)))
    axes = new_panels(figure)
    values, *interval = (_numbers(best, name) for name in (ranking.by, *ranking.ends))
    places = np.arange(len(groups), dtype=np.float64)
    if interval:
        low, high = (np.where(np.isnan(end), values, end) for end in interval)
        axes.hlines(places, low, high, color=COLOURS[0])
    axes.scatter(values, places, 24, COLOURS[0], zorder=3)
    if is_logarithmic(values[np.isfinite(values)]):
        plain_log_axis(axes)
    else:
        axes.set_xlim(left=0)
    axes.set_xlabel(metric_name(ranking.by))
    names = [_label(group.values, ranking.per) for group in groups]
    configurations = [
        _label(row, ranking.settings) if row else "no point qualifies" for row in best
    ]
    _label_rows(axes, names, configurations)
    per = Dimension.of(ranking.per, [[]] * len(ranking.per))
    axes.set_ylabel(shorten(per.label, _LABEL_MAX))
    if ranking.settings:
        set_heading(axes, _names(ranking.settings), loc="right")
    known = np.flatnonzero(np.isfinite(values)).tolist()
    texts = [_tooltip(best[i], ranking, [ranking.by]) for i in known]
    explain(axes, values[known], places[known], texts)
    return figure


def _draw_regions(ranking: BestPoints, groups: Sequence[Group], caption: Caption) -> Figure:
    """Draw the range of the first sampled key as a bar for each group."""
    key = ranking.regions[0]
    ranges = [ranking.ranges_of(group.region) for group in groups]
    spans = {row: values[key] for row, values in enumerate(ranges) if values}
    figure = caption.new_figure(1.9 + 0.3 * max(4, len(groups)))
    axes = new_panels(figure)
    low, high = np.array(list(spans.values())).T
    axes.barh(list(spans), high - low, 0.5, low, color=COLOURS[0])
    axes.use_sticky_edges = False
    if 0 < _LOG_RATIO / 4 * low.min() < high.max():
        plain_log_axis(axes)
    texts = [_region_label(group.region, ranking) for group in groups]
    set_heading(axes, f"best {_names(ranking.regions)}", loc="right")
    names = [_label(group.values, ranking.per) for group in groups]
    _label_rows(axes, names, texts)
    axes.set_xlabel(with_unit(key))
    axes.set_ylabel(shorten(_names(ranking.per), _LABEL_MAX))
    tooltips = [f"{short_name(key)} = {texts[row]}" for row in spans]
    explain(axes, (low + high) / 2, list(spans), tooltips)
    return figure


def _label_rows(axes: Axes, left: Sequence[str], right: Sequence[str]) -> None:
    """Label the rows on both sides of the axes, from top to bottom."""
    for side, labels in ((axes, left), (axes.secondary_yaxis("right"), right)):
        side.set_yticks(range(len(labels)), labels)
        side.tick_params(axis="y", length=0)
    axes.set_ylim(len(left) - 0.5, -0.5)


def _region_label(region: Region | None, ranking: BestPoints) -> str:
    if region is None or not ranking.ranges_of(region):
        return "no reliable range"
    values = _label(
        {key: region.values.get(key, "any") for key in ranking.regions}, ranking.regions
    )
    share = math.floor(100 * region.outcome + 1e-9)
    return f"{values}: {share} % qualify"


@style()
def draw_frontier(result: SweepResult, ranking: BestPoints, caption: Caption) -> Figure:
    """Draw all ranked points, and connect the non-dominated points of each group."""
    assert ranking.frontier is not None
    names = ranking.by, ranking.frontier
    chosen = np.isin(result["point"], [point for group in ranking.groups for point in group.points])
    for name in names:
        chosen &= ~inapplicable_mask(result, name)
    points = result["point"][chosen].astype(int).tolist()
    seconds = {
        point: other for group in ranking.groups for point, other in group.second_points.items()
    }
    second_places = result["point"].searchsorted([seconds.get(point, point) for point in points])
    x = result[ranking.by][chosen] * metric_factor(ranking.by)
    y = result[ranking.frontier][second_places] * metric_factor(ranking.frontier)
    if x.size > len(ranking.rows):
        noun = "configurations" if ranking.has_configurations else "points"
        caption = caption.with_legend(f"grey: nearby dominated {noun}")
    figure = caption.new_figure()
    groups = [group for group in ranking.groups if group.rows]
    labels = [series_name(result.spec, ranking.by, ranking.where)]
    if len(groups) > 1:
        labels = [_label(group.values, ranking.per) for group in groups]
    prefix = f"{' / '.join(map(short_name, ranking.per))} = " if len(groups) > 1 else ""
    looks = series_styles([prefix + label for label in labels])
    axes = new_panels(figure)
    axes.scatter(x, y, 8, FAINT, alpha=0.4, linewidths=0, rasterized=x.size > _VECTORS_MAX)
    rows = ranking.rows
    keys = ranking.settings
    if ranking.has_configurations:
        keys = [key for key in keys if not is_condition(key)]
    if len(rows) > 1:
        keys = _telling_keys(rows, keys, names)
        _zoom(axes, *(_numbers(rows, name) for name in names))
    for group, label, look in zip(groups, labels, looks, strict=False):
        x, y = (_numbers(group.rows, name) for name in names)
        look.setdefault("label", label if ranking.per else None)
        axes.plot(x, y, "o-", linewidth=1, drawstyle="steps-post", **look)
        explain(axes, x, y, [_tooltip(row, ranking, names) for row in group.rows])
        if len(groups) == 1:
            _label_points(axes, _shared_labels(group.rows, keys, names))
    if len(groups) == 1:
        set_heading(axes, f"labels: {_names(keys)}" if keys else "")
    elif 0 < len(groups) <= len(COLOURS):
        axes.legend(title=_names(ranking.per))
    axes.set_xlabel(metric_name(names[0]))
    axes.set_ylabel(metric_name(names[1]))
    return figure


def _equal_points(
    rows: Sequence[PointRow], names: Sequence[str]
) -> dict[tuple[float, ...], list[PointRow]]:
    """Group the rows by their position in the plot."""
    groups: dict[tuple[float, ...], list[PointRow]] = {}
    for row in rows:
        groups.setdefault(tuple(_numbers([row], name)[0] for name in names), []).append(row)
    return groups


def _telling_keys(rows: Sequence[PointRow], keys: Sequence[str], names: Sequence[str]) -> list[str]:
    """Return the keys whose values differ between positions."""
    groups = _equal_points(rows, names).values()
    return [
        key
        for key in keys
        if len({frozenset(str(row[key]) for row in equal) for equal in groups}) > 1
    ]


def _shared_labels(
    rows: Sequence[PointRow], keys: Sequence[str], names: Sequence[str]
) -> dict[tuple[float, ...], str]:
    """Return one label for each position."""
    return {
        at: shorten(", ".join(dict.fromkeys(_label(row, keys) for row in equal)), _LABEL_MAX)
        for at, equal in _equal_points(rows, names).items()
    }


def _zoom(axes: Axes, x: Floats, y: Floats) -> None:
    """Zoom in on the frontier, which very bad points would otherwise squeeze into a corner."""
    if 0 < _LOG_RATIO * x.min() < x.max():
        plain_log_axis(axes)
        axes.set_xlim(x.min() / 2, x.max() * 2)
    elif span := np.ptp(x):
        axes.set_xlim(x.min() - 0.2 * span, x.max() + 0.25 * span)
    positive = y[y > 0]
    if positive.size and _LOG_RATIO * positive.min() < y.max():
        _logarithmic_from(axes, positive.min(), has_zero=positive.size < y.size)
        axes.set_ylim(top=1.8 * y.max())
    elif span := np.ptp(y):
        axes.set_ylim(y.min() - 0.12 * span, y.max() + 0.2 * span)


def _logarithmic_from(axes: Axes, least: float, *, has_zero: bool) -> None:
    """Make the vertical axis logarithmic, with a linear part below `least` for values of 0."""
    if has_zero:
        linear_below = 10 ** math.floor(math.log10(least))
        axes.set_yscale("symlog", linthresh=linear_below, linscale=0.4)
        axes.yaxis.set_major_formatter("{x:g}")
        axes.set_ylim(bottom=-0.6 * linear_below)
    else:
        plain_log_axis(axes, is_vertical=True)
        axes.set_ylim(bottom=least / 1.8)


def _label_points(axes: Axes, labels: Mapping[tuple[float, ...], str]) -> None:
    """Label each point on a side where the label covers no neighbour, if there is such a side."""
    positions = (axes.transData + axes.transAxes.inverted()).transform(np.array(list(labels)))
    for i, ((x, y), label) in enumerate(labels.items()):
        neighbours = np.delete(positions, i, axis=0) - positions[i]
        length = _CHARACTER_WIDTH * (len(label) + 2)
        if place := _free_place(neighbours, length, room_below=positions[i, 1]):
            axes.annotate(label, (x, y), textcoords="offset points", fontsize=8, **place)


def _free_place(neighbours: Floats, length: float, room_below: float) -> dict[str, Any] | None:
    """Return where a label covers no neighbour. All distances are fractions of the axes."""
    across, up = neighbours.T
    is_in_reach = (abs(across) < length) & (abs(up) < _LINE_HEIGHT)
    if not (is_in_reach & (across >= 0)).any():
        return {"xytext": (4, 3), "ha": "left", "va": "bottom"}
    if not (is_in_reach & (across <= 0)).any():
        return {"xytext": (-4, -3), "ha": "right", "va": "top"}
    is_alone_in_column = (abs(across) >= _CHARACTER_WIDTH).all()
    if is_alone_in_column and room_below > 2 * length:
        return {"xytext": (0, -6), "ha": "center", "va": "top", "rotation": 90}
    return None


def _numbers(rows: Sequence[PointRow], name: str) -> Floats:
    return np.array([row.get(name) for row in rows], dtype=np.float64) * metric_factor(name)


def _names(keys: Sequence[str]) -> str:
    return shorten(" / ".join(map(key_label, keys)), 2 * _LABEL_MAX)


def _label(values: Mapping[str, Any], keys: Sequence[str]) -> str:
    return shorten(" / ".join(value_label(key, values[key]) for key in keys), _LABEL_MAX)


def _tooltip(row: PointRow, ranking: BestPoints, columns: Sequence[str]) -> str:
    """Return the text that an HTML report shows when the reader hovers over a point."""
    keys = [assignment(key, row[key]) for key in (*ranking.per, *ranking.settings)]
    values = [
        f"{metric_name(name)}: {number(metric_factor(name) * row[name], 4)}" for name in columns
    ]
    return "\n".join([*keys, *values])
