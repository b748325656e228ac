"""Tooltips for the points of a plot. An HTML report shows them on hover and with the arrow keys."""

from collections.abc import Sequence

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from numpy.typing import ArrayLike

Cells = Sequence[Sequence[str]]
Readouts = list[tuple[float, float, str, Cells]]
"""The points of a series, from left to right. Each point has its position (as fractions of the
width and height, from the top left), its text and its table."""


class _Explained(Artist):
    """An invisible artist that stores the tooltips for some points of its axes."""

    def __init__(
        self, x: ArrayLike, y: ArrayLike, texts: Sequence[str], tables: Sequence[Cells]
    ) -> None:
        super().__init__()
        self.set_in_layout(False)
        self.points = np.column_stack((x, y))
        self.texts = texts
        self.tables = tables or [()] * len(texts)


def explain(
    axes: Axes, x: ArrayLike, y: ArrayLike, texts: Sequence[str], tables: Sequence[Cells] = ()
) -> None:
    """Attach a tooltip to each point of a series, such as a line.

    If the reader can step through the plot, `tables` holds a table for each point, with its header
    in the first row.
    """
    axes.add_artist(_Explained(x, y, texts, tables))


def points_with_tooltips(figure: Figure) -> list[Readouts]:
    """Return all visible points that have a tooltip. The figure must already have been drawn."""
    readouts = []
    for artist in figure.findobj(_Explained):
        assert artist.axes is not None
        pixels = artist.axes.transData.transform(artist.points)
        inside = artist.axes.bbox.padded(1)
        places = figure.transFigure.inverted().transform(pixels)
        points = zip(places, pixels, artist.texts, artist.tables, strict=True)
        series = [
            (round(float(x), 4), round(1 - float(y), 4), text, table)
            for (x, y), at, text, table in points
            if inside.contains(*at)
        ]
        readouts.append(sorted(series, key=lambda point: point[0]))
    return [series for series in readouts if series]
