"""Fits a plot and its texts into the caller's panel, without touching the rest of the figure."""

from collections.abc import Collection, Sequence
from typing import Any

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.axis import Axis, YAxis
from matplotlib.text import Text
from matplotlib.ticker import FixedLocator
from matplotlib.transforms import Bbox, ScaledTranslation

from raftfast._util.wording import shorten, shorten_all
from raftfast._util.wrapping import fill
from .dollar_signs import escape, every_axis, fixed_ticks, has_formula, unescape
from .legibility import wrap

_SMALL_IN = 4.0, 2.5
"""A panel that is narrower or lower than this gets smaller fonts."""
_FONT_PT, _SMALL_FONT_PT, _FONT_MIN_PT = 10.0, 7.5, 5.0
_CHARACTER_EM = 0.55
_EDGE_IN = 0.05
_BELOW_IN = 0.55
"""The height of the ticks and the label of a horizontal axis."""
_LEFT_SHARE = 0.8
"""The part of the gap between two columns that belongs to the right panel, for its labels."""
_TEXT_SHARE = 0.35
"""The part of a panel that the labels of its rows, or its legend, may take."""
_TITLE_SHARE = 0.12
"""The part of a panel's height beyond which a title gets no more than `_LABEL_LINES` lines."""
_TITLE_WIDTH, _LABEL_WIDTH = 1.25, 1.15
"""The greatest length of a title and of the label of an axis, relative to the axes."""
_AXES_SHARE_MIN = 0.15
_ROWS_SHARE = 0.6
"""The part of a row that its label may fill, as the axes have yet to shrink."""
_LABEL_LINES, _ROW_LINES = 2, 3
_ELLIPSIS = "\N{HORIZONTAL ELLIPSIS}"
_GROWTH = 1.1
"""Texts can be this much wider if the caller saves the figure at another resolution."""


class Panel:
    """The caller's axes, and the `room` that they may fill with their texts, in pixels."""

    def __init__(self, axes: Axes) -> None:
        self.axes = axes
        self.dpi = axes.figure.dpi
        self.room = _room(axes)
        self.is_small = np.less(axes.bbox.size, self.dpi * np.array(_SMALL_IN)).any()
        self.font_pt = _SMALL_FONT_PT if self.is_small else _FONT_PT
        self._shrunk_bounds: tuple[float, ...] = ()
        self._overhang_in = np.zeros((2, 2))

    def legend_inside(
        self, handles: Sequence[Artist], names: Sequence[str], literal: Collection[str]
    ) -> None:
        """Show a legend where it covers the fewest data, unless it is larger than the axes.

        The names in `literal` are not formulas, although they are not escaped.
        """
        font_pt = 0.9 * self.font_pt
        earlier = self.axes.get_legend()
        title = earlier.get_title().get_text() if earlier else None
        legend = self.axes.legend(handles, names, title=title, fontsize=font_pt, handlelength=1.2)
        plain = {}
        for text, name in zip(legend.texts, names, strict=True):
            if name in literal:
                plain[text] = name
            elif not has_formula(name):
                plain[text] = unescape(name)
        characters = self._characters(0.7 * self.axes.bbox.width, font_pt)
        for text, name in zip(plain, shorten_all(list(plain.values()), characters), strict=True):
            text.set(text=name, parse_math=False)
        legend.set_in_layout(False)
        if np.greater(legend.get_window_extent().size, self.axes.bbox.size).any():
            legend.remove()

    def move_legend_below(self) -> None:
        """Put the legend below the axes, in as many columns as fit, or else leave it out."""
        legend = self.axes.get_legend()
        assert legend is not None
        handles: Any = legend.legend_handles
        names = [text.get_text() for text in legend.texts]
        how: dict[str, Any] = {"title": legend.get_title().get_text(), "frameon": False}
        how |= {"fontsize": 0.8 * self.font_pt, "title_fontsize": 0.8 * self.font_pt}
        how |= {"loc": "upper right", "bbox_to_anchor": (1, 0), "borderpad": 0}
        how |= {"columnspacing": 0.8, "handlelength": 1.2, "labelspacing": 0.2}
        axis = self.axes.xaxis
        below_pt = 14 + self._tick_font_pt(axis) + self._capped_font_pt(axis.label)
        down = ScaledTranslation(0, -below_pt / 72, self.axes.figure.dpi_scale_trans)
        anchor = self.axes.transAxes + down
        for columns in range(len(names), 0, -1):
            legend = self.axes.legend(
                handles, names, ncols=columns, bbox_transform=anchor, borderaxespad=0, **how
            )
            for text in (*legend.texts, legend.get_title()):
                text.set_parse_math(False)
            box = legend.get_window_extent()
            left = box.x1 - _GROWTH * box.width
            if left >= self.room.x0 and box.height <= _TEXT_SHARE * self.room.height:
                return
        legend.remove()

    def fit(self, notes: Sequence[Text]) -> None:
        """Adapt the fonts and the labels, and shrink the axes until their texts are in the room."""
        for note in notes:
            note.set_fontsize(min(float(note.get_fontsize()), self.font_pt))
            # Only a name with a line to its point needs room outside the axes.
            note.set_in_layout(getattr(note, "arrow_patch", None) is not None)
        labels = {axis: axis.get_label_text() for axis in every_axis(self.axes)}
        for axis in labels:
            self._shorten_ticks(axis)
        for _ in range(2):  # Smaller axes can need more lines for a label.
            for axis, label in labels.items():
                self._fit_axis(axis, label)
            self._shrink()

    def set_title(self, candidates: Sequence[str], headings: Sequence[str]) -> str:
        """Show the first candidate that fits above the headings, and return the whole title."""
        box = self.axes.bbox
        width = 2 * min(box.intervalx.mean() - self.room.x0, self.room.x1 - box.intervalx.mean())
        width = min(width / _GROWTH, _TITLE_WIDTH * box.width)
        title = self.axes.set_title("", loc="center", fontsize=self.font_pt)
        line_height = self._line_height(self.font_pt)
        lines_max = max(_LABEL_LINES, int(_TITLE_SHARE * self.room.height / line_height))
        lines = []
        for heading in headings:
            self._shorten(title, heading, width)
            lines += title.get_text().splitlines()
        for candidate in candidates:
            if self._wraps(title, candidate, width, lines_max - len(lines)):
                lines.insert(0, title.get_text())
                break
        title.set_text("\n".join(lines))
        if not self._shrink():
            title.set_text("")
        return title.get_text()

    def unshrunk_extent(self) -> Bbox | None:
        """Return the box that the plot would fill in its whole cell, until the axes are moved."""
        cell = self.axes.get_subplotspec()
        if cell is None or self.axes.get_position().bounds != self._shrunk_bounds:
            return None
        figure: Any = self.axes.figure
        if figure.get_constrained_layout():  # This layout starts from the current position.
            return None
        whole = cell.get_position(figure).transformed(figure.transSubfigure)
        return Bbox(whole.get_points() + self._overhang_in * figure.dpi)

    def _capped_font_pt(self, text: Text) -> float:
        """Return the font size that the caller chose, unless the panel is too small for it."""
        font_pt = float(text.get_fontsize())
        return min(font_pt, _SMALL_FONT_PT) if self.is_small else font_pt

    def _tick_font_pt(self, axis: Axis) -> float:
        return self._capped_font_pt(axis.majorTicks[0].label1)

    def _line_height(self, font_pt: float) -> float:
        return 1.2 * font_pt * self.dpi / 72

    def _characters(self, width: float, font_pt: float) -> int:
        return max(4, int(72 * width / self.dpi / (_CHARACTER_EM * font_pt)))

    def _shorten_ticks(self, axis: Axis) -> None:
        ticks = fixed_ticks(axis)
        if not ticks or any(has_formula(name) for name in ticks.values()):
            return
        names = [unescape(name) for name in ticks.values()]
        font_pt = max(self.font_pt, self._tick_font_pt(axis))
        length = self.room.width if isinstance(axis, YAxis) else self.room.height
        characters = self._characters(_TEXT_SHARE * length, font_pt)
        if all(len(name) <= characters for name in names):
            return
        lines = 1
        if isinstance(axis, YAxis):
            row_height = _ROWS_SHARE * self.axes.bbox.height / len(names)
            lines = min(_ROW_LINES, max(1, int(row_height / self._line_height(font_pt))))
        names = _shorten_names([name.replace("\n", " ") for name in names], lines * characters)
        if lines > 1:
            names = [fill(name, characters, break_long_words=False) for name in names]
        axis.set_ticks(list(ticks), [escape(name) for name in names])

    def _fit_axis(self, axis: Axis, label: str) -> None:
        is_vertical = isinstance(axis, YAxis)
        length = self.axes.bbox.height if is_vertical else self.axes.bbox.width
        ticks = axis.get_majorticklabels()
        font_pt = self._tick_font_pt(axis)
        if is_vertical and ticks and isinstance(axis.get_major_locator(), FixedLocator):
            row_pt = 72 * length / self.dpi / len(ticks)
            font_pt = min(font_pt, max(_FONT_MIN_PT, 0.85 * row_pt))
        axis.set_tick_params(which="both" if self.is_small else "major", labelsize=font_pt)
        for text in (axis.label, axis.get_offset_text()):
            text.set_fontsize(self._capped_font_pt(text))
        if not has_formula(label):
            words = " ".join(unescape(label).split())
            self._shorten(axis.label, words, _LABEL_WIDTH * length)

    def _shorten(self, text: Text, words: str, width: float) -> None:
        for length in range(len(words), 0, -2):
            if self._wraps(text, shorten(words, length), width, _LABEL_LINES):
                return
        text.set_text("")

    def _wraps(self, text: Text, words: str, width: float, lines_max: int) -> bool:
        """Give a text these words, and return whether they fit in the width and the lines."""
        text.set_text(words)
        width_in = width / self.dpi
        widest_in = wrap(text, width_in)
        text.set_text(escape(text.get_text()))
        return widest_in <= width_in and text.get_text().count("\n") < lines_max

    def _shrink(self) -> bool:
        """Move each edge inwards by as much as the texts stick out, if that leaves enough room."""
        axes = self.axes
        try:
            filled = axes.get_tightbbox(for_layout_only=True)
        except TypeError:  # The axes of mpl_toolkits lack this argument.
            filled = axes.get_tightbbox()
        if filled is None or axes.get_subplotspec() is None:
            return True
        self._overhang_in = (filled.get_points() - axes.bbox.get_points()) / self.dpi
        left = axes.bbox.x0 - _GROWTH * (axes.bbox.x0 - filled.x0)
        right = axes.bbox.x1 + _GROWTH * (filled.x1 - axes.bbox.x1)
        filled = Bbox.from_extents(left, filled.y0, right, filled.y1)
        start = axes.bbox.p0 + (self.room.p0 - filled.p0).clip(min=0)
        end = axes.bbox.p1 - (filled.p1 - self.room.p1).clip(min=0)
        if any(end - start < _AXES_SHARE_MIN * np.array(self.room.size)):
            return False
        is_in_layout = axes.get_in_layout()
        axes.set_position(Bbox([start, end]).transformed(axes.figure.transSubfigure.inverted()))
        axes.set_in_layout(is_in_layout)
        self._shrunk_bounds = axes.get_position().bounds
        return True


def _shorten_names(names: Sequence[str], max_length: int) -> list[str]:
    """Shorten names, but keep the words before a number that alone tells them apart."""
    shortest = shorten_all(names, max_length)
    worded = []
    for name, short in zip(names, shortest, strict=True):
        number = short.strip(_ELLIPSIS)
        if number.replace(".", "").isdecimal():
            before, _, after = name.rpartition(number)
            end = _ELLIPSIS if after else ""
            worded.append(shorten(before + number + end, max_length))
        else:
            worded.append(short)
    return worded if len(set(worded)) == len(set(names)) else shortest


def _room(axes: Axes) -> Bbox:
    """Return the axes' cell of the grid, with its share of the gaps and margins around it."""
    figure: Any = axes.figure
    cell = axes.get_subplotspec()
    if cell is None:
        return Bbox(figure.bbox.get_points()).padded(-_EDGE_IN * figure.dpi)
    bottoms, tops, lefts, rights = cell.get_gridspec().get_grid_positions(figure)
    x0, y0, x1, y1 = cell.get_position(figure).extents
    column_gap = lefts[1] - rights[0] if len(lefts) > 1 else 0
    row_gap = bottoms[0] - tops[1] if len(tops) > 1 else 0
    below = min(row_gap, _BELOW_IN * figure.dpi / figure.bbox.height)
    x0 = 0 if cell.is_first_col() else x0 - _LEFT_SHARE * column_gap
    x1 = 1 if cell.is_last_col() else x1 + (1 - _LEFT_SHARE) * column_gap
    y0 = 0 if cell.is_last_row() else y0 - below
    y1 = 1 if cell.is_first_row() else y1 + row_gap - below
    room = Bbox([[x0, y0], [x1, y1]]).transformed(figure.transSubfigure)
    # The caller may have moved the axes out of their cell.
    return Bbox.union([room.padded(-_EDGE_IN * figure.dpi), axes.bbox])
