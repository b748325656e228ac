"""The values at the points of a plot, in words. HTML reports show them on hover and by keyboard."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from numpy.typing import ArrayLike

Cells = Sequence[Sequence[str]]
Readouts = list[tuple[float, float, str, Cells]]
"""The points of a plot from left to right. Each has its distances from the left and the top, as
shares of the plot's width and height, its text and its table."""


class _Explained(Artist):
    """Keeps what `explain` was told about points of its axes; it draws nothing."""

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
    """Say in words what is at these points, which belong together, such as those of a line.

    tables: more about each point, if the picture can be stepped through; the first row is a header.
    """
    axes.add_artist(_Explained(x, y, texts, tables))


def explained(figure: Figure) -> list[Readouts]:
    """All points with words that are inside their axes. The figure must have been drawn."""
    readouts = []
    for artist in figure.findobj(_Explained):
        assert artist.axes is not None
        pixels = artist.axes.transData.transform(artist.points)
        inside = artist.axes.bbox.padded(1)
        places = figure.transFigure.inverted().transform(pixels)
        series = [
            (round(float(x), 4), round(1 - float(y), 4), text, table)
            for (x, y), at, text, table in zip(
                places, pixels, artist.texts, artist.tables, strict=True
            )
            if inside.contains(*at)
        ]
        readouts.append(sorted(series, key=lambda point: point[0]))
    return [series for series in readouts if series]
