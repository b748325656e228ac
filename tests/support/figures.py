"""The check that every plot must pass."""

import itertools
from collections import namedtuple
from unittest import mock

import numpy as np
from matplotlib.backends.backend_agg import FigureCanvasAgg, RendererAgg
from matplotlib.text import Text
from matplotlib.ticker import FixedLocator

from raftfast.output.plots import style

MARGIN_PX = 4
Box = namedtuple("Box", "x0 y0 x1 y1")


def assert_fits(figure):
    """No texts overlap or leave the figure, and numeric axes have at least two labelled ticks.

    Returns the box of each text that was drawn.
    """
    canvas, draw, drawn = FigureCanvasAgg(figure), Text.draw, {}

    def record(text, renderer):
        draw(text, renderer)
        if text.get_visible() and text.get_text().strip() and text.get_alpha() != 0:
            drawn[text] = Text.get_window_extent(text, renderer)

    # Rendering the glyphs is slow, and the checks need only their boxes.
    without_glyphs = mock.patch.object(RendererAgg, "draw_text", lambda *_, **__: None)
    with style.style(), without_glyphs, mock.patch.object(Text, "draw", record):
        canvas.draw()
    pixels = np.asarray(canvas.buffer_rgba())
    edges = (pixels[:2], pixels[-2:], pixels[:, :2], pixels[:, -2:])
    assert all((edge == 255).all() for edge in edges)
    inside = figure.bbox.padded(-MARGIN_PX)
    for text, box in drawn.items():
        assert all(inside.contains(*corner) for corner in box.corners()), text
    # Plain numbers are far faster to read than the properties of a Bbox.
    boxes = {text: Box(*box.extents.tolist()) for text, box in drawn.items()}
    for (one, a), (other, b) in itertools.combinations(boxes.items(), 2):
        overlap = min(min(a.x1, b.x1) - max(a.x0, b.x0), min(a.y1, b.y1) - max(a.y0, b.y0))
        if one.get_rotation() % 90 and other.get_rotation() % 90:
            # The boxes of slanted texts overlap long before the texts do.
            distance = abs(a.x1 - b.x1) * np.sin(np.radians(one.get_rotation()))
            overlap = min(overlap, one.get_fontsize() * figure.dpi / 72 - distance)
        assert overlap < 1.5, (one, other)
    for axes in (x for x in figure.axes if x.get_visible() and x.axison):
        for axis in (axes.xaxis, axes.yaxis):
            labels = axis.get_majorticklabels()
            if labels and not isinstance(axis.get_major_locator(), FixedLocator):
                assert len({x.get_text() for x in labels if x in drawn}) >= 2, axis.label
    return drawn


def subtitle(figure):
    """Return the subtitle on one line, or "" if the figure has none."""
    texts = [text.get_text() for text in figure.artists if text.get_label() == style.SUBTITLE]
    return " ".join("".join(texts).split())
