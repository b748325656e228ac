"""The plot of `raftfast top --per`."""

import math
from collections.abc import Sequence

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from raftfast._util.wording import shorten
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.sweeps.analysis.bins import is_logarithmic
from raftfast.sweeps.analysis.ranking import BestPoints, Group, PointRow
from raftfast.sweeps.analysis.regions import Region
from .ranked_rows import LABEL_MAX, LOG_RATIO, keys_label, row_numbers, row_tooltip, values_label
from .style import COLOURS, metric_name, new_panels, plain_log_axis, set_heading, style, with_unit
from .sweep_caption import Caption
from .sweep_columns import Dimension
from .tooltips import explain

_ROWS_MAX = 40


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
    values, *interval = (row_numbers(best, name) for name in (ranking.by, *ranking.ends))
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
    names = [values_label(group.values, ranking.per) for group in groups]
    configurations = [
        values_label(row, ranking.settings) if row else "no point qualifies" for row in best
    ]
    _label_rows(axes, names, configurations)
    per = Dimension.of(ranking.per, [[]] * len(ranking.per))
    axes.set_ylabel(shorten(per.label, LABEL_MAX))
    if ranking.settings:
        set_heading(axes, keys_label(ranking.settings), loc="right")
    known = np.flatnonzero(np.isfinite(values)).tolist()
    texts = [row_tooltip(best[i], ranking, [ranking.by]) for i in known]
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
    if 0 < LOG_RATIO / 4 * low.min() < high.max():
        plain_log_axis(axes)
    texts = [_region_label(group.region, ranking) for group in groups]
    set_heading(axes, f"best {keys_label(ranking.regions)}", loc="right")
    names = [values_label(group.values, ranking.per) for group in groups]
    _label_rows(axes, names, texts)
    axes.set_xlabel(with_unit(key))
    axes.set_ylabel(shorten(keys_label(ranking.per), LABEL_MAX))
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
    values = values_label(
        {key: region.values.get(key, "any") for key in ranking.regions}, ranking.regions
    )
    share = math.floor(100 * region.outcome + 1e-9)
    return f"{values}: {share} % qualify"
