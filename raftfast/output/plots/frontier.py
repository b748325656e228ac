"""The plot of `raftfast top --frontier`."""

import math
from collections.abc import Sequence
from itertools import chain, pairwise, product
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.transforms import Bbox

from raftfast._util.type_aliases import Floats
from raftfast._util.wording import shorten
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.sweeps.analysis.decision.configurations import is_condition
from raftfast.sweeps.analysis.landmarks import Landmarks
from raftfast.sweeps.analysis.ranking import BestPoints, PointRow
from raftfast.sweeps.analysis.selection import inapplicable_mask
from raftfast.sweeps.results import SweepResult
from .ranked_rows import LABEL_MAX, LOG_RATIO, keys_label, row_numbers, row_tooltip, values_label
from .style import (
    COLOURS,
    FAINT,
    INK,
    has_given_axes,
    metric_factor,
    metric_name,
    new_panels,
    plain_log_axis,
    series_styles,
    set_heading,
    style,
)
from .sweep_caption import Caption
from .sweep_columns import series_name
from .tooltips import explain

_VECTORS_MAX = 5000
_MARKER_PT = 3.5
_RING_PT = 6
_DISTANCES_PT = (4.5, 7.5)  # A label needs the second distance to clear a ring.
_SIDES = ((1, 1), (-1, -1), (1, 0), (-1, 0), (0, 1), (0, -1), (1, -1), (-1, 1))
"""The directions in which a label is tried. A frontier passes between the first two."""
_HORIZONTAL = {1: "left", 0: "center", -1: "right"}
_VERTICAL = {1: "bottom", 0: "center", -1: "top"}


@style()
def draw_frontier(
    result: SweepResult, ranking: BestPoints, landmarks: Landmarks, caption: Caption
) -> Figure:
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
    rows = [*ranking.rows, *chain(*landmarks.dominated)]
    figure = caption.with_legend(*_landmarks_legend(landmarks)).new_figure()
    groups = [group for group in ranking.groups if group.rows]
    labels = [series_name(result.spec, ranking.by, ranking.where)]
    if len(groups) > 1:
        labels = [values_label(group.values, ranking.per) for group in groups]
    prefix = f"{' / '.join(map(short_name, ranking.per))} = " if len(groups) > 1 else ""
    looks = series_styles([prefix + label for label in labels])
    axes = new_panels(figure)
    axes.scatter(x, y, 8, FAINT, alpha=0.4, linewidths=0, rasterized=x.size > _VECTORS_MAX)
    keys = ranking.settings
    if ranking.has_configurations:
        keys = [key for key in keys if not is_condition(key)]
    if len(rows) > 1:
        keys = _telling_keys(rows, keys, names)
        _zoom(axes, *(_in_view(rows, landmarks, name) for name in names))
    for group, label, look in zip(groups, labels, looks, strict=False):
        x, y = (row_numbers(group.rows, name) for name in names)
        look.setdefault("label", label if ranking.per else None)
        axes.plot(x, y, "o-", linewidth=1, drawstyle="steps-post", **look)
        explain(axes, x, y, [row_tooltip(row, ranking, names) for row in group.rows])
    # The second colour may belong to another curve.
    ring_colour = INK if has_given_axes() or len(groups) > 1 else COLOURS[1]
    _draw_landmarks(axes, rows, landmarks, names, ring_colour)
    if len(groups) == 1:
        set_heading(axes, f"labels: {keys_label(keys)}" if keys else "")
    elif 0 < len(groups) <= len(COLOURS):
        axes.legend(title=keys_label(ranking.per))
    axes.set_xlabel(metric_name(names[0]))
    axes.set_ylabel(metric_name(names[1]))
    if len(groups) == 1 and keys:
        figure.draw_without_rendering()  # The size of the axes decides which labels overlap.
        _label_points(axes, rows, landmarks, keys, names)
    return figure


def _landmarks_legend(landmarks: Landmarks) -> list[str]:
    meanings = {
        "ring: recommended": landmarks.winners,
        "square: your current setting": landmarks.current,
        "dashed: the limit": landmarks.limits,
    }
    return [meaning for meaning, marked in meanings.items() if marked]


def _draw_landmarks(
    axes: Axes,
    rows: Sequence[PointRow],
    landmarks: Landmarks,
    names: Sequence[str],
    ring_colour: str,
) -> None:
    looks = (landmarks.winners, "o", ring_colour), (landmarks.current, "s", INK)
    for points, marker, colour in looks:
        if marked := [row for row in rows if row["point"] in points]:
            x, y = (row_numbers(marked, name) for name in names)
            axes.plot(x, y, marker, color=colour, ms=2 * _RING_PT, mfc="none", zorder=4)
    for limit in landmarks.limits:
        is_vertical = limit.column == names[0]
        bound = limit.operand * metric_factor(limit.column)
        draw_line = axes.axvline if is_vertical else axes.axhline
        draw_line(bound, color=FAINT, linestyle="--", linewidth=1)


def _equal_points(
    rows: Sequence[PointRow], names: Sequence[str]
) -> dict[tuple[float, ...], list[PointRow]]:
    """Group the rows by their position in the plot."""
    groups: dict[tuple[float, ...], list[PointRow]] = {}
    for row in rows:
        groups.setdefault(tuple(row_numbers([row], name)[0] for name in names), []).append(row)
    return groups


def _telling_keys(rows: Sequence[PointRow], keys: Sequence[str], names: Sequence[str]) -> list[str]:
    """Return the keys whose values differ between positions."""
    groups = _equal_points(rows, names).values()
    return [
        key
        for key in keys
        if len({frozenset(str(row[key]) for row in equal) for equal in groups}) > 1
    ]


def _in_view(rows: Sequence[PointRow], landmarks: Landmarks, name: str) -> Floats:
    """Return the values that an axis must cover, which include its limits."""
    bounds = [{name: limit.operand} for limit in landmarks.limits if limit.column == name]
    return row_numbers([*rows, *bounds], name)


def _zoom(axes: Axes, x: Floats, y: Floats) -> None:
    """Zoom in on the frontier, which very bad points would otherwise squeeze into a corner."""
    if 0 < LOG_RATIO * x.min() < x.max():
        plain_log_axis(axes)
        axes.set_xlim(x.min() / 2, x.max() * 2)
    elif span := np.ptp(x):
        axes.set_xlim(x.min() - 0.2 * span, x.max() + 0.25 * span)
    positive = y[y > 0]
    if positive.size and LOG_RATIO * positive.min() < y.max():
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


def _label_points(
    axes: Axes,
    rows: Sequence[PointRow],
    landmarks: Landmarks,
    keys: Sequence[str],
    names: Sequence[str],
) -> None:
    """Give each position a label that covers no point, line or other label, if there is room."""
    by_position = _equal_points(rows, names)
    marked = {*landmarks.winners, *landmarks.current}

    def is_plain(position: tuple[float, ...]) -> bool:
        return marked.isdisjoint(row["point"] for row in by_position[position])

    taken = _line_boxes(axes)
    for position in by_position:
        radius = (_MARKER_PT if is_plain(position) else _RING_PT) * axes.figure.dpi / 72
        centre = axes.transData.transform(position)
        taken.append(Bbox([centre - radius, centre + radius]))
    for position in sorted(by_position, key=is_plain):  # The marked points choose first.
        equal = sorted(by_position[position], key=lambda row: row["point"] not in marked)
        label = shorten(
            ", ".join(dict.fromkeys(values_label(row, keys) for row in equal)), LABEL_MAX
        )
        weight = "normal" if is_plain(position) else "bold"
        if box := _annotate_where_free(axes, label, position, weight, taken):
            taken.append(box)


def _line_boxes(axes: Axes) -> list[Bbox]:
    """Return a thin box around each step of the frontier, and around each limit."""
    boxes = []
    for line in axes.lines:
        if line.get_linestyle() != "None":
            corners = line.get_transform().transform_path(line.get_path()).vertices
            boxes += [Bbox(np.sort(ends, axis=0)) for ends in pairwise(np.asarray(corners))]
    return boxes


def _annotate_where_free(
    axes: Axes, label: str, position: tuple[float, ...], weight: str, taken: Sequence[Bbox]
) -> Bbox | None:
    """Write a label beside its point, and return its box. Without room, write nothing."""
    x, y = position
    look: dict[str, Any] = {"fontsize": 8, "fontweight": weight, "in_layout": False}
    for distance_pt, (right, up) in product(_DISTANCES_PT, _SIDES):
        offset = right * distance_pt, up * distance_pt
        look |= {"ha": _HORIZONTAL[right], "va": _VERTICAL[up]}
        text = axes.annotate(label, (x, y), offset, textcoords="offset points", **look)
        box = text.get_window_extent()
        is_inside = axes.bbox.contains(*box.p0) and axes.bbox.contains(*box.p1)
        if is_inside and not box.padded(1).count_overlaps(taken):
            return box
        text.remove()
    return None
