"""Adds a plot to the caller's axes, together with whatever these axes already show."""

import math
import re
import warnings
from collections.abc import Callable, Sequence
from typing import Any, Literal, NamedTuple

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.axis import Axis
from matplotlib.figure import Figure
from matplotlib.text import Text
from matplotlib.transforms import Bbox

from raftfast.errors import Notice
from .dollar_signs import escape, escaping_labels, fixed_ticks
from .legibility import keep_apart
from .panel_fit import Panel
from .style import FINDING, Caller, drawing_for, first_sentences, plain_log_axis

_TITLE_PLACES: tuple[Literal["left", "center", "right"], ...] = ("left", "center", "right")
_OVERHANG_PT = 6
"""A note may extend this far above or below the axes."""
_UNIT = re.compile(r"\(([^()]+)\)$")
_HIDDEN = "this plot cannot be combined with the earlier plot in ax; give each plot its own axes"


class _Drawn(Artist):
    """An invisible artist that records what raftfast has drawn in its axes.

    The caller may still change the limits or the size of the axes, so this artist separates the
    texts whenever the axes are drawn.
    """

    def __init__(self, headings: list[str]) -> None:
        super().__init__()
        self.set(clip_on=False, zorder=-math.inf)
        self.title = ""
        self.headings = headings
        self.notes: list[Text] = []
        self.given_labels: set[str] = set()
        self.has_only_series = True
        self.panel: Panel | None = None
        self._hidden: list[Text] = []

    def keep_common_texts(self, headings: Sequence[str]) -> None:
        """Remove the texts that do not hold for a further plot, which has these headings."""
        self.headings = [heading for heading in headings if heading in self.headings]
        for note in self.notes:
            if note.axes and note.get_label() == FINDING:
                note.remove()

    def get_tightbbox(self, renderer: Any = None) -> Bbox | None:
        """Ask for the room that the texts will need, because `tight_layout` restores the axes."""
        return self.panel.unshrunk_extent() if self.panel else None

    def draw(self, renderer: Any) -> None:
        assert isinstance(self.axes, Axes)
        children: Any = self.axes.child_axes
        for child in children:
            child.get_tightbbox(renderer)  # This computes the position.
            keep_apart(child, [], child.bbox, renderer)
        bounds = self.axes.bbox.padded(1, renderer.points_to_pixels(_OVERHANG_PT))
        for axis in (self.axes.xaxis, self.axes.yaxis):
            axis.get_tightbbox(renderer)  # This computes the position of the label.
        for note in self._hidden:
            note.set_visible(True)
        notes = [note for note in self.notes if note.axes and note.get_visible()]
        keep_apart(self.axes, notes, bounds, renderer)
        self._hidden = [note for note in notes if not note.get_visible()]


class _View(NamedTuple):
    """The state of an axis. `ticks` is empty unless the ticks are fixed."""

    limits: tuple[float, float]
    is_log: bool
    ticks: dict[float, str]
    label: str

    @classmethod
    def of(cls, axis: Axis) -> _View:
        ticks = fixed_ticks(axis)
        start, end = axis.get_view_interval()
        return cls((start, end), axis.get_scale() == "log", ticks, axis.get_label_text())


def draw_in(axes: Axes, caller: Caller, draw: Callable[[], Figure]) -> Figure:
    """Call a drawing function, and adapt its plot to the size and the contents of the axes."""
    earlier = _drawn_in(axes)
    texts = set(axes.texts)
    legend = axes.get_legend()
    earlier_handles, _ = axes.get_legend_handles_labels()
    views = {name: _release(axes, name) for name in "xy" if _shows_data(axes, name)}
    try:
        with drawing_for(caller), escaping_labels(axes):
            figure = draw()
    finally:
        ticks_agree = [_cover(axes, name, view, bool(earlier)) for name, view in views.items()]

    drawn = earlier or _Drawn(caller.headings)
    drawn.has_only_series &= bool(caller.names)
    drawn.notes += [note for note in axes.texts if note not in texts]
    if caller.label is None:
        _escape_new_series(axes, earlier_handles)
    else:
        drawn.given_labels.add(caller.label)
    if earlier is None:
        axes.add_artist(drawn)
    else:
        drawn.keep_common_texts(caller.headings)
        if not (drawn.has_only_series and all(ticks_agree)):
            warnings.warn(_HIDDEN, Notice, stacklevel=6)

    has_twin = _clear_titles_of_twins(axes)
    has_own_title = any(axes.get_title(place) not in ("", drawn.title) for place in _TITLE_PLACES)
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing")  # They appear as boxes.
        drawn.panel = None
        panel = Panel(axes)
        if axes.get_legend() is not legend:
            if caller.names:
                axes.legend_ = legend
            else:
                panel.move_legend_below()
        panel.fit([note for note in drawn.notes if note.axes])
        if not has_own_title:
            # A title would describe only one of several plots.
            titles = [] if earlier or has_twin else _titles(caller, panel)
            drawn.title = panel.set_title(titles, drawn.headings)
        handles, names = axes.get_legend_handles_labels()
        if _needs_new_legend(caller, len(names), bool(legend), bool(earlier)):
            panel.legend_inside(handles, names, drawn.given_labels)
        drawn.panel = panel
    return figure


def _escape_new_series(axes: Axes, earlier_handles: Sequence[Artist]) -> None:
    """Keep the names of the series literal, also in a legend that the caller adds later."""
    for handle, name in zip(*axes.get_legend_handles_labels(), strict=True):
        if handle not in earlier_handles:
            handle.set_label(escape(name))


def _needs_new_legend(caller: Caller, entries: int, has_legend: bool, is_added: bool) -> bool:
    """Return whether to build a legend. `is_added` means that raftfast has drawn here before."""
    if not caller.names:
        return False
    if caller.label is not None:
        return True
    if has_legend:  # A single series without a label leaves the caller's legend as it is.
        return is_added or len(caller.names) > 1
    return entries > 1


def _drawn_in(axes: Axes) -> _Drawn | None:
    return next((artist for artist in axes.artists if isinstance(artist, _Drawn)), None)


def _clear_titles_of_twins(axes: Axes) -> bool:
    """Remove raftfast's title from the axes in the same place. Return whether there are any."""
    others = (other for other in axes.figure.axes if other is not axes)
    twins = [other for other in others if other.bbox.bounds == axes.bbox.bounds]
    for twin in twins:
        drawn = _drawn_in(twin)
        if drawn and twin.get_title() == drawn.title:
            twin.set_title("", loc="center")
    return bool(twins)


def _titles(caller: Caller, panel: Panel) -> list[str]:
    """Return the possible titles, the best first. Small panels need a name to tell them apart."""
    findings = [caller.title, first_sentences(caller.title, 0)]
    if len(caller.names) != 1 or caller.names[0] in " ".join(caller.headings):
        return findings
    return [*caller.names, *findings] if panel.is_small else [*findings, *caller.names]


def _shows_data(axes: Axes, name: str) -> bool:
    """Return whether the axes, or other axes that share this axis, have data along it."""
    siblings = getattr(axes, f"get_shared_{name}_axes")().get_siblings(axes)
    # Skip empty axes, because `clear` leaves the limits of the removed data behind.
    limits = (other.dataLim for other in siblings if other.has_data())
    return any(np.isfinite(getattr(box, f"interval{name}")).all() for box in limits)


def _shows_earlier_plot(axes: Axes, name: str) -> bool:
    """Return whether raftfast has drawn in the axes, or in other axes that share this axis."""
    siblings = getattr(axes, f"get_shared_{name}_axes")().get_siblings(axes)
    return any(_drawn_in(other) for other in siblings)


def _release(axes: Axes, name: str) -> _View:
    """Let the next plot choose the scale, the ticks and the limits. Return the state before."""
    view = _View.of(getattr(axes, f"{name}axis"))
    # Before our first plot, the scale and the ticks are the caller's choice, so we keep them.
    if (view.is_log or view.ticks) and _shows_earlier_plot(axes, name):
        axes.set(**{f"{name}scale": "linear"})
    axes.set(**{f"autoscale{name}_on": True})
    return view


def _cover(axes: Axes, name: str, before: _View, has_earlier_plot: bool) -> bool:
    """Extend an axis to what it showed before. Return whether the labels of the ticks agree."""
    axis = getattr(axes, f"{name}axis")
    now = _View.of(axis)
    low, *_, high = sorted([*before.limits, *now.limits])
    is_inverted = axis.get_inverted()
    if now.is_log and low <= 0:
        axes.set(**{f"{name}scale": "linear"})
    elif before.is_log and not now.is_log and low > 0:
        plain_log_axis(axes, is_vertical=name == "y")
    if now.ticks:
        ticks = dict(sorted((before.ticks | now.ticks).items()))
        axis.set_ticks(list(ticks), list(ticks.values()))
    axes.set(**{f"{name}lim": (high, low) if is_inverted else (low, high)})
    if has_earlier_plot and " ".join(before.label.split()) != " ".join(now.label.split()):
        axis.set_label_text(_common_unit(before.label, now.label))
    return all(now.ticks.get(place, text) == text for place, text in before.ticks.items())


def _common_unit(*labels: str) -> str:
    """Return the unit that these labels share, such as "(ms)", or else ""."""
    units = {"".join(_UNIT.findall(label)) for label in labels}
    return f"({units.pop()})" if len(units) == 1 and all(units) else ""
