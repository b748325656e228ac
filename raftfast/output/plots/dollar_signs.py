"""Keeps a "$" in a name literal, while the caller's texts may contain formulas.

Axes reuse their title, labels and ticks for whatever the caller writes later. We therefore escape
our strings in these places, instead of turning off `parse_math`.
"""

from collections.abc import Iterator
from contextlib import contextmanager

import matplotlib
from matplotlib.axes import Axes
from matplotlib.axis import Axis
from matplotlib.ticker import FixedLocator


def escape(text: str) -> str:
    return text.replace("$", r"\$") if matplotlib.rcParams["text.parse_math"] else text


def unescape(text: str) -> str:
    return text.replace(r"\$", "$") if matplotlib.rcParams["text.parse_math"] else text


def has_formula(text: str) -> bool:
    signs = text.count("$") - text.count(r"\$")
    return matplotlib.rcParams["text.parse_math"] and signs >= 2


def every_axis(axes: Axes) -> list[Axis]:
    return [axis for part in (axes, *axes.child_axes) for axis in (part.xaxis, part.yaxis)]


def fixed_ticks(axis: Axis) -> dict[float, str]:
    """Return the label at each tick, or nothing if matplotlib chooses the ticks."""
    if not isinstance(axis.get_major_locator(), FixedLocator):
        return {}
    places = list(axis.get_majorticklocs())
    return dict(zip(places, axis.get_major_formatter().format_ticks(places), strict=True))


@contextmanager
def escaping_labels(axes: Axes) -> Iterator[None]:
    """Escape the axis labels and the tick labels that a drawing function sets in this block."""
    labels = {axis: axis.get_label_text() for axis in every_axis(axes)}
    formatters = [axis.get_major_formatter() for axis in every_axis(axes)]
    yield
    parses_math = matplotlib.rcParams["text.parse_math"]
    for axis in every_axis(axes):
        if axis.get_label_text() != labels.get(axis):
            axis.label.set(text=escape(axis.get_label_text()), parse_math=parses_math)
        ticks = fixed_ticks(axis)
        if axis.get_major_formatter() not in formatters and "$" in "".join(ticks.values()):
            axis.set_ticks(list(ticks), [escape(name) for name in ticks.values()])
        # Ticks that were created in raftfast's style could not show powers of ten.
        for tick in (*axis.majorTicks, *axis.minorTicks):
            tick.label1.set_parse_math(parses_math)
            tick.label2.set_parse_math(parses_math)
