"""The title, the subtitle and the footnote of a sweep's plot."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np
from matplotlib.figure import Figure

from raftfast._util.wording import joined
from raftfast.sweeps.filters import Condition
from raftfast.sweeps.specs.axes import Axis, comparable
from raftfast.sweeps.specs.spec import Spec
from .style import WIDTH_IN, add_subtitle, footnote_lines, has_given_axes, new_figure, set_heading
from .sweep_columns import assignment

_FOOTNOTE_LINES = 2


@dataclass(frozen=True)
class Caption:
    """The texts around a plot. The subtitle has those that a reader must not miss.

    Attributes:
        facts: What was simulated, with the least important part last. It begins the footnote.
        legend: The meaning of each mark in the plot. It ends the footnote.
        held: The value of each key that the plot holds at one value. It begins the subtitle.
        filters: The other filters that select the plotted points.
        notes: The sentences that end the subtitle, such as the risks of a recommendation.
    """

    title: str
    facts: str
    legend: Sequence[str] = ()
    held: Mapping[str, Any] = field(default_factory=dict)
    filters: Sequence[str] = ()
    notes: Sequence[str] = ()

    def with_legend(self, *entries: str) -> Caption:
        return replace(self, legend=[*self.legend, *entries])

    def with_note(self, sentence: str) -> Caption:
        return replace(self, notes=[*self.notes, sentence])

    def holding(self, values: Mapping[str, Any]) -> Caption:
        return replace(self, held={**self.held, **values})

    def restricted(self, spec: Spec, filters: Sequence[Condition]) -> Caption:
        """Add the swept keys of which only one value passes the filters, and the other filters."""
        filtered = {point_filter.column for point_filter in filters}
        held: dict[str, Any] = {}
        for axis in spec.parts.axes:
            # A point that is listed outside the grid may have any value, unless a filter stops it.
            has_listed_points = bool(spec.parts.points)
            if not has_listed_points or not filtered.isdisjoint(axis.keys):
                held |= _single_values(axis, filters)
        others = [point_filter.text for point_filter in filters if point_filter.column not in held]
        return replace(self.holding(held), filters=others)

    def new_figure(self, height_in: float = 4.5, width_in: float = WIDTH_IN) -> Figure:
        figure = new_figure(self.title, self._footnote(width_in), height_in, width_in=width_in)
        if not has_given_axes():  # A caller who supplies the axes owns the rest of the figure.
            add_subtitle(figure, [self._selection(), " ".join(self.notes)])
        elif self.held:
            set_heading(figure.axes[0], ", ".join(self._assignments()))
        return figure

    def _assignments(self) -> list[str]:
        return [assignment(key, value) for key, value in self.held.items()]

    def _selection(self) -> str:
        conditions = [*self._assignments(), *self.filters]
        return f"The plot shows only the points with {joined(conditions)}." if conditions else ""

    def _footnote(self, width_in: float) -> str:
        """Join the facts and the legend, leaving out the last words of the facts if necessary."""
        text = "; ".join(filter(None, [self.facts, *self.legend]))
        words = self.facts.split(" ")
        while words and footnote_lines(text, width_in) > _FOOTNOTE_LINES:
            words.pop()
            beginning = " ".join(words).rstrip(",;")
            text = "; ".join([f"{beginning}\N{HORIZONTAL ELLIPSIS}", *self.legend])
        return text


def _single_values(axis: Axis, filters: Sequence[Condition]) -> dict[str, Any]:
    """Return the keys of a sweep's axis that have one value among those that pass the filters."""
    columns = dict(zip(axis.keys, axis.columns, strict=True))
    passes = np.ones(len(axis), dtype=bool)
    for point_filter in filters:
        if point_filter.column in columns:
            passes &= point_filter.holds(columns[point_filter.column])
    places = np.flatnonzero(passes).tolist()
    if not places:
        return {}
    single = {}
    for key, values in columns.items():
        first = values[places[0]]
        if all(comparable(values[place]) == comparable(first) for place in places):
            single[key] = first
    return single
