"""Keeps the texts of any plot apart and inside the figure, whatever the data are."""

import math
import warnings
from collections.abc import Iterator, Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.axis import Axis
from matplotlib.figure import Figure
from matplotlib.font_manager import FontProperties
from matplotlib.layout_engine import ConstrainedLayoutEngine
from matplotlib.text import Annotation, Text
from matplotlib.textpath import text_to_path
from matplotlib.ticker import FuncFormatter, Locator, LogLocator, MaxNLocator, NullLocator
from matplotlib.transforms import Bbox, BboxBase

from raftfast._util.wrapping import split_at_breaks

_TICKS_MIN, _TICKS_MAX = 3, 9
_GAP_PT = 3
_HINTING = 1.03
"""Letters that are fitted to pixels can be this much wider than their outlines."""


class _PlainLogLocator(Locator):
    """Chooses round numbers on a logarithmic axis, however long or short the axis is."""

    def __call__(self) -> Sequence[float]:
        assert self.axis is not None
        low, high = sorted(self.axis.get_view_interval())
        every = math.ceil(math.log10(high / low) / _TICKS_MAX) or 1
        locators = [LogLocator(10.0**every, numticks=999)]
        if every == 1:
            locators = [LogLocator(subs=(1, 3)), LogLocator(subs=(1, 2, 5)), *locators]
        for locator in locators:
            ticks = [tick for tick in locator.tick_values(low, high) if low <= tick <= high]
            if _TICKS_MIN <= len(ticks) <= _TICKS_MAX + 1:
                return ticks
        return [tick for tick in MaxNLocator(5).tick_values(low, high) if tick > 0]


def plain_log_ticks(axis: Axis) -> None:
    """Give a logarithmic axis labels such as 0.01 and 3000, instead of powers of ten."""
    axis.set_major_locator(_PlainLogLocator())
    axis.set_minor_locator(NullLocator())
    axis.set_major_formatter(FuncFormatter(lambda tick, _: f"{tick:.10f}".rstrip("0").rstrip(".")))


def wrap(text: Text, width_in: float) -> float:
    """Break a text into lines of at most this width, and return the width of its longest word.

    matplotlib's own wrapping leaves no margin.
    """
    font = text.get_fontproperties()
    words = split_at_breaks(text.get_text())
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing")
        widths_pt = {word: _width_pt(word, font) for word in {" ", *words}}
    line_max_pt = 72 * width_in / _HINTING
    lines: list[str] = []
    line_pt = 0.0
    for word in words:
        line_pt += widths_pt[" "] + widths_pt[word]
        if lines and line_pt <= line_max_pt:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
            line_pt = widths_pt[word]
    text.set_text("\n".join(lines))
    return max(widths_pt.values()) / 72


def _width_pt(text: str, font: FontProperties) -> float:
    width_pt, _, _ = text_to_path.get_text_width_height_descent(text, font, ismath=False)
    return width_pt


class LegibleLayout(ConstrainedLayoutEngine):
    """Arranges the panels, and then moves or hides the texts for which there is no room."""

    def execute(self, fig: Figure) -> Any:
        layout = super().execute(fig)
        for axes in fig.axes:
            if axes.get_visible() and axes.axison:
                notes = [text for text in axes.texts if isinstance(text, Annotation)]
                keep_apart(axes, notes, fig.bbox)
        return layout


def keep_apart(axes: Axes, notes: Sequence[Text], bounds: BboxBase, renderer: Any = None) -> None:
    """Hide crowded labels of ticks, and move or hide the notes that have no room in the bounds."""
    gap = _GAP_PT * axes.figure.dpi / 72
    taken = [*_thinned(axes.xaxis, gap, renderer), *_thinned(axes.yaxis, 0, renderer)]
    legend = axes.get_legend()
    fixed = [axes.xaxis.label, axes.yaxis.label]
    if legend:
        frame = legend.get_window_extent(renderer)  # This also computes the positions of its texts.
        if legend.get_frame_on():
            taken.append(frame)
        fixed += legend.texts
    taken += (text.get_window_extent(renderer) for text in fixed if text.get_text())
    # Place bold texts first, because they state the findings.
    for text in sorted(notes, key=lambda text: text.get_fontweight() != "bold"):
        if getattr(text, "arrow_patch", None) is None and text.get_text():
            _place(text, taken, bounds, renderer)


def _thinned(axis: Axis, gap: float, renderer: Any) -> Iterator[Bbox]:
    """Hide the labels of ticks that touch the previous label, and yield the boxes of the others."""
    low, high = sorted(axis.get_view_interval())
    last = None
    for place, label in zip(axis.get_majorticklocs(), axis.get_majorticklabels(), strict=False):
        if low <= place <= high and label.get_text():
            box = label.get_window_extent(renderer)
            is_crowded = last is not None and _touches(label, box, last, gap)
            # An invisible label would be missing from the list when the figure is drawn again.
            label.set_alpha(0 if is_crowded else None)
            if not is_crowded:
                last = box
                yield box


def _touches(label: Text, box: Bbox, previous: Bbox, gap: float) -> bool:
    if not label.get_rotation():
        return bool(previous.padded(gap).overlaps(box))
    # Slanted labels are parallel and end at their ticks. Their boxes overlap long before they do.
    distance = (box.x1 - previous.x1) * math.sin(math.radians(label.get_rotation()))
    line_height = float(label.get_fontsize()) * gap / _GAP_PT
    return bool(distance < line_height + gap / 2)


def _place(text: Text, taken: list[Bbox], bounds: BboxBase, renderer: Any) -> None:
    """Leave a text in place if it fits. Otherwise mirror it around its point, or hide it."""
    for _ in range(2):
        text.get_window_extent(renderer)  # This computes the position.
        box = Text.get_window_extent(text, renderer)
        is_inside = bounds.contains(*box.p0) and bounds.contains(*box.p1)
        if is_inside and not box.padded(-0.5).count_overlaps(taken):
            taken.append(box)
            return
        if not isinstance(text, Annotation) or text.anncoords != "offset points":
            break
        if text.get_horizontalalignment() == "center":
            break
        text.xyann = -text.xyann[0], text.xyann[1]
        text.set_horizontalalignment("left" if text.xyann[0] > 0 else "right")
    text.set_visible(False)
