"""Names the points of a plot in a column beside it, so that names never cover each other."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from matplotlib.axes import Axes

_LINE = 0.062
"""The height of a name, as a share of the height of the axes."""


def label_points(
    axes: Axes, x: Sequence[float], y: Sequence[float], names: Sequence[str], colours: Sequence[str]
) -> None:
    """Write each name to the right of the axes, with a thin line to its point.

    Set the limits of the axes first.
    """
    to_shares = axes.transScale + axes.transLimits
    wanted = to_shares.transform(np.column_stack((x, y)))[:, 1]
    order = wanted.argsort(kind="stable")
    gap = min(_LINE, 1 / len(names))
    steps = gap * np.arange(len(names))
    # Push the names apart upwards and downwards, and take the middle of the two.
    shifted = wanted[order] - steps
    middle = (np.maximum.accumulate(shifted) + np.minimum.accumulate(shifted[::-1])[::-1]) / 2
    for i, height in zip(order, middle.clip(0, 1 - steps[-1]) + steps, strict=True):
        line = {"arrowstyle": "-", "color": colours[i], "linewidth": 0.5, "alpha": 0.6}
        axes.annotate(
            names[i], (x[i], y[i]), (1.05, height), textcoords="axes fraction", va="center",
            color=colours[i], fontsize=min(10, 10 * gap / 0.05),
            arrowprops={**line, "relpos": (0, 0.5), "shrinkB": 4},
        )  # fmt: skip
