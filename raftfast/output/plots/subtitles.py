"""The subtitle of a comparison's or a ranking's plot: what was simulated."""

from collections.abc import Sequence

from matplotlib.figure import Figure

from raftfast._util.wording import shorten
from .style import add_subtitle, first_sentences, has_given_axes, style

_PARAGRAPH_MAX = 300
"""The number of characters in about three lines."""


@style()
def with_subtitle(figure: Figure, paragraphs: Sequence[str]) -> Figure:
    if has_given_axes():
        return figure
    shown = [
        shorten(first_sentences(paragraph, _PARAGRAPH_MAX), _PARAGRAPH_MAX)
        for paragraph in paragraphs
    ]
    add_subtitle(figure, shown)
    return figure
