"""The plot of `raftfast top --importance`: a bar for the effect of each key."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from matplotlib.figure import Figure

from raftfast._util.wording import shorten_all
from .style import COLOURS, INK, new_panels, style
from .sweep_caption import Caption
from .tooltips import explain

_LABEL_MAX = 44


class Bar(NamedTuple):
    """An end of the interval is None if it is unknown. `text` is shown in an HTML report."""

    label: str
    value: float
    low: float | None
    high: float | None
    text: str


@style()
def draw_effects(bars: Sequence[Bar], axis_label: str, caption: Caption) -> Figure:
    """Draw the bars from top to bottom, with their intervals."""
    if any(bar.high is not None for bar in bars):
        caption = caption.with_legend("with 95 % intervals")
    figure = caption.new_figure(2.1 + 0.35 * max(3, len(bars)))
    axes = new_panels(figure)
    places = np.arange(len(bars), dtype=np.float64)
    values = np.array([bar.value for bar in bars])
    axes.barh(places, values, 0.55, color=COLOURS[0])
    for place, bar in zip(places, bars, strict=True):
        if bar.low is not None and bar.high is not None:
            axes.plot([bar.low, bar.high], [place, place], "|-", color=INK, linewidth=1)
    axes.set_yticks(places, shorten_all([bar.label for bar in bars], _LABEL_MAX))
    axes.tick_params(axis="y", length=0)
    axes.grid(axis="y", visible=False)
    axes.set_ylim(max(len(bars), 1) - 0.4, -0.6)
    axes.set_xlim(left=0)
    axes.set_xlabel(axis_label)
    explain(axes, values, places, [bar.text for bar in bars])
    return figure
