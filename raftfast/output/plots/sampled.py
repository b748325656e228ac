"""Plots of sampled sweeps. They show the medians of bins, because the points would merge."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from numpy.typing import NDArray

from ..._util.array_types import Floats
from ..._util.wording import number, shorten
from ...sweeps.analysis.bins import Bins, Span, is_logarithmic
from ...sweeps.analysis.selection import FILTERED
from ...sweeps.specs.axes import Axis
from .heat_map import Layout, draw_heat_maps
from .readouts import explain
from .style import COLOURS, FAINT, new_figure, plain_log_axis, with_unit
from .sweep_columns import Dimension, PlottedColumn, label_of

_PANELS_MAX, _LABEL_MAX = 9, 30
_BINS_MAX, _PER_BIN = 25, 20
_DOTS_MAX = 300
_BAND = (0.1, 0.5, 0.9)

Keys = Mapping[str, Sequence[Any]]


def draw_sampled(
    varying: Sequence[Axis], column: PlottedColumn, title: str, facts: str, layout: Layout
) -> Figure:
    """Draw a panel for each key, or a heat map if the user chose two keys."""
    positions = np.unravel_index(np.arange(column.value.size), [len(axis) for axis in varying])
    keys = {
        key: [values[i] for i in at.tolist()]
        for axis, at in zip(varying, positions, strict=True)
        for key, values in zip(axis.keys, axis.columns, strict=True)
    }
    order = [*dict.fromkeys(x for x in (*layout.order, *keys) if x in keys)]
    chosen = [*layout.chosen.values()]
    if len(keys) > 1 and (len(chosen) > 1 or layout.facet):
        shown = [*dict.fromkeys((*chosen, *order))][: 3 if layout.facet else 2]
        return _draw_map({x: keys[x] for x in shown}, varying[0], column, title, facts, layout)
    shown = (chosen or order)[:_PANELS_MAX]
    rows = math.ceil(len(shown) / 3)
    facts += "; line: the median of the points in a bin; band: the middle 80 % of them"
    figure = new_figure(title, facts, 1.2 + (2.6 * rows if len(shown) > 1 else 3.3))
    panels = figure.subplots(rows, min(3, len(shown)), sharey=True, squeeze=False)
    drawn = [
        _draw_band(axes, key, keys[key], column)
        for axes, key in zip(panels.flat, shown, strict=False)
    ]
    for axes in panels.flat[len(shown) :]:
        axes.set_visible(False)
    known = np.concatenate(drawn)
    known = known[np.isfinite(known)]
    if is_logarithmic(known):
        plain_log_axis(panels[0, 0], is_vertical=True)
    figure.supylabel(column.label, fontsize=10)
    return figure


def _quantiles(index: NDArray[np.intp], size: int, column: PlottedColumn) -> Floats:
    """Return the quantiles _BAND of each bin. Values beyond the time limit count as the largest."""
    values = np.where(column.is_beyond, np.inf, column.value)[column.is_done]
    in_order = np.lexsort((values, index[column.is_done]))
    counts = np.bincount(index[column.is_done], minlength=size)
    ranks = counts.cumsum() - counts + np.outer(_BAND, counts - 1).round().astype(np.intp)
    picked = np.append(values[in_order], np.nan)[np.where(counts, ranks, -1)]
    return np.where(np.isinf(picked), np.nan, picked)


def _draw_band(axes: Axes, key: str, values: Sequence[Any], column: PlottedColumn) -> Floats:
    """Draw the median and the band over one key, and return the numbers that were drawn."""
    bins = Bins.of(values, min(_BINS_MAX, max(4, int(column.is_done.sum()) // _PER_BIN)))
    low, median, high = drawn = _quantiles(bins.index, len(bins.values), column)
    if isinstance(bins.values[0], Span):
        Dimension(key, [], [*values]).set_x_axis(axes)
        ends = np.array(bins.values)
        x = np.sqrt(ends.prod(axis=1)) if axes.get_xscale() == "log" else ends.mean(axis=1)
        axes.fill_between(x, low, high, color=COLOURS[0], alpha=0.2, lw=0)
        axes.plot(x, median, color=COLOURS[0])
        if len(values) <= _DOTS_MAX:
            axes.scatter(values, column.value, 6, FAINT, linewidths=0)
    else:
        x = Dimension.of((key,), (bins.values,)).set_x_axis(axes)
        axes.vlines(x, low, high, color=COLOURS[0], alpha=0.2, lw=min(10, 100 / x.size))
        axes.plot(x, median, "o", color=COLOURS[0], markersize=5)
        axes.set_autoscalex_on(True)
        axes.margins(x=0.15)
    axes.set_xlabel(shorten(with_unit(key), _LABEL_MAX))
    known = np.flatnonzero(np.isfinite(median)).tolist()
    texts = [f"{key} = {label_of(bins.values[i])}\nmedian {number(median[i], 4)}" for i in known]
    explain(axes, x[known], median[known], texts)
    return drawn.ravel()


def _draw_map(
    keys: Keys, like: Axis, column: PlottedColumn, title: str, facts: str, layout: Layout
) -> Figure:
    bins = {key: Bins.of(values, 9 if key == layout.facet else 12) for key, values in keys.items()}
    shape = [len(x.values) for x in bins.values()]
    index = np.ravel_multi_index([x.index for x in bins.values()], shape)
    median = _quantiles(index, math.prod(shape), column)[1]
    is_done = np.bincount(index[column.is_done], minlength=median.size) > 0
    # A cell is no point, so it has no interval and no tooltip.
    point = np.where(is_done, 0, FILTERED)
    cells = replace(column, value=median, low=median, high=median, point=point, ranked=())
    axes = [replace(like, keys=(key,), columns=([*x.values],)) for key, x in bins.items()]
    facts += "; each cell is the median of its points, whatever their other keys are"
    return draw_heat_maps(axes, cells, title, facts, layout)
