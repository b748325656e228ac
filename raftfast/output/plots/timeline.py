"""The plot for `raftfast trace`: the timeline of one election, with a lane for each server.

Horizontal positions run from 0 to 1. `TimeAxis` maps times to them, and shortens long waits to
*folds*. A server's id is its vertical position, with S0 at the top. The suffix `_in` means inches.

A *stretch* is a period in which a server has a role or a *trouble*, such as a pause.
`has_given_axes` is true if a Python caller has supplied the axes, and so owns the figure.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from statistics import median
from typing import Any, NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection, PolyCollection
from matplotlib.figure import Figure
from numpy.typing import NDArray

from raftfast._util.wording import counted
from raftfast._util.wrapping import wrap
from raftfast.runs.traces.timeline import (
    STATE_HEADER,
    Arrow,
    RunningTimer,
    Stretch,
    Timeline,
    TimelineCaption,
    server_states,
    timeline,
)
from raftfast.runs.traces.trace import Transcript
from .style import (
    COLOURS,
    FAINT,
    GRID,
    INK,
    MISSING,
    WIDTH_IN,
    has_given_axes,
    new_figure,
    new_panels,
    style,
)
from .tooltips import explain

_ROLES: dict[str, dict[str, Any]] = {
    "follower": {"facecolor": "#c9d3dc"},
    "pre-candidate": {"facecolor": "#f5d58f"},
    "candidate": {"facecolor": COLOURS[4]},
    "leader": {"facecolor": COLOURS[0]},
    "down": MISSING,
}
_TROUBLES: dict[str, dict[str, Any]] = {
    "paused": {"facecolor": COLOURS[3], "alpha": 0.3},
    "writing": {"facecolor": COLOURS[5], "alpha": 0.3},
    "cut off": {"facecolor": COLOURS[1], "alpha": 0.15},
}
_DASHES = (0, (4, 3))
_MESSAGES: dict[str, tuple[str, Any, float]] = {
    "heartbeat": ("#cccccc", "-", 0.9),
    "pre-vote request": ("#999999", _DASHES, 0.9),
    "pre-vote refused": (COLOURS[1], ":", 0.9),
    "pre-vote granted": (COLOURS[2], _DASHES, 0.9),
    "vote request": ("#999999", "-", 0.9),
    "vote refused": (COLOURS[1], "-", 0.9),
    "vote granted": (COLOURS[2], "-", 1.8),
}
"""The colour, dash pattern and line width for each kind of message. Granted votes have thicker
lines, so that readers can count them without relying on colour."""

_LATE = "too late"
_FATES: dict[str, dict[str, Any]] = {
    "ignored": {"marker": "x", "color": INK, "markersize": 6},
    "lost": {"marker": "x", "color": "#999999", "markersize": 4},
    _LATE: {"marker": "s", "color": INK, "markersize": 5, "markerfacecolor": "white"},
}
_TIMER_LABEL = "time left until an election"
_LEGEND = (*_ROLES, _TIMER_LABEL, *_MESSAGES, *_FATES, *_TROUBLES)

_ROLE_HEIGHT, _TIMER_HEIGHT, _TROUBLE_HEIGHT = 0.16, 0.32, 0.9
"""The heights of the bars, as fractions of the lane height."""

_AXES_IN = WIDTH_IN - 0.6
_CAPTION_IN = 0.95
"""The minimum width of a caption."""

_TICK_GAP_IN = 0.55
_POINTS_PER_INCH = 72

_EXPLAINED_MAX = 1000
"""The maximum number of events that a reader can step through in an HTML report."""

_LINE_IN, _CHARACTER_IN = 0.135, 0.062
"""The line height and the character width of small text."""


class _PlacedCaption(NamedTuple):
    x: float  # The position of the caption's time.
    left: float
    lines: list[str]
    has_heading: bool


@style()
def draw_timeline(transcript: Transcript) -> Figure:
    """Draw a trial's election. If the trial has several elections, draw the longest one.

    `time_axis(timeline(transcript)).position(at_ms)` gives the horizontal position of a time.
    """
    shown = timeline(transcript)
    scale = time_axis(shown)
    captions = _lay_out(
        [caption for caption in shown.captions if scale.shows(caption.at_ms)], scale
    )
    caption_lines = max((len(caption.lines) for caption in captions), default=0)
    height_in = 1.9 + _LINE_IN * caption_lines + 0.42 * shown.servers
    subtitle = transcript.heading + _omissions(shown, captions)
    figure = new_figure(shown.finding, subtitle, height_in)
    if has_given_axes():
        axes = legend_axes = new_panels(figure)
    else:
        axes, legend_axes = new_panels(figure, 2, height_ratios=(1, 0.001))
        legend_axes.axis("off")
    _set_up_lanes(axes, shown.servers)
    _draw_times(axes, scale)
    if not has_given_axes():  # The captions need the full width, and the room of the title.
        _draw_captions(axes, captions, caption_lines)
    _draw_timers(axes, shown.timers, scale)
    _draw_stretches(axes, shown.troubles, _TROUBLES, _TROUBLE_HEIGHT, scale)
    _draw_stretches(axes, shown.roles, _ROLES, _ROLE_HEIGHT, scale)
    _draw_messages(axes, list(_visible_messages(shown, scale)), scale)
    _explain_events(axes, transcript, scale)
    _draw_legend(axes, legend_axes)
    return figure


def _omissions(shown: Timeline, captions: Sequence[_PlacedCaption]) -> str:
    text = "; only the longest election is shown" if shown.from_ms > 0 else ""
    written = {line for caption in captions for line in caption.lines}
    headings = [caption.heading for caption in shown.captions if caption.heading]
    if unlabelled := sum(heading not in written for heading in headings):
        text += f"; there is no room to label {counted(unlabelled, 'term')} (see --summary)"
    return text


def _set_up_lanes(axes: Axes, servers: int) -> None:
    axes.set_xlim(0, 1)
    axes.set_ylim(servers - 0.7, -0.6)
    axes.grid(False)
    axes.set_yticks(range(servers), [f"S{server}" for server in range(servers)])
    axes.tick_params(axis="y", length=0)
    axes.spines.left.set_visible(False)


def _visible_messages(shown: Timeline, scale: TimeAxis) -> Iterator[Arrow]:
    for message in shown.messages:
        if message.from_ms < shown.to_ms and scale.shows(message.from_ms):
            yield replace(message, fate=_LATE) if message.to_ms > shown.to_ms else message


def _draw_legend(axes: Axes, legend_axes: Axes) -> None:
    handles, labels = axes.get_legend_handles_labels()
    handles_by_label = dict(zip(labels, handles, strict=True))
    legend_axes.legend(
        handles=[handles_by_label[label] for label in _LEGEND if label in handles_by_label],
        loc="upper left",
        ncols=5,
        fontsize=8,
        borderaxespad=0,
        borderpad=0,
        columnspacing=1.2,
    )


def _explain_events(axes: Axes, transcript: Transcript, scale: TimeAxis) -> None:
    """Attach a tooltip to each event, with the state of every server at that moment."""
    moments = [
        (event, states) for event, states in server_states(transcript) if scale.shows(event.at_ms)
    ]
    moments = moments[:_EXPLAINED_MAX]
    events = [event for event, _ in moments]
    x = [scale.position(event.at_ms) for event in events]
    y = [-0.5 if event.server is None else event.server for event in events]
    texts = [f"{event.at_ms:,.1f} ms\n{event.place()} {event.words()}" for event in events]
    tables = []
    for event, states in moments:
        rows = [state.cells(server, event.at_ms) for server, state in enumerate(states)]
        tables.append([STATE_HEADER, *rows])
    explain(axes, x, y, texts, tables)


def time_axis(shown: Timeline) -> TimeAxis:
    """Return an axis that shortens the waits between the votes and the changes of roles."""
    arrived = [message for message in shown.messages if message.fate != "lost"]
    messages = [message for message in arrived if message.kind != "heartbeat"]
    if not messages:
        messages = arrived[: 3 * shown.servers]
    instants = {at_ms for message in messages for at_ms in (message.from_ms, message.to_ms)}
    instants |= {stretch.from_ms for stretch in (*shown.roles, *shown.troubles)}
    marks = {caption.at_ms for caption in shown.captions}
    # Fold gaps that are long relative to the timeline or a timeout, but not typical delays.
    timeouts_ms = [timer.expires_ms - timer.from_ms for timer in shown.timers]
    wait_ms = min(0.03 * (shown.to_ms - shown.from_ms), 0.5 * min(timeouts_ms, default=math.inf))
    delays_ms = [message.to_ms - message.from_ms for message in messages]
    wait_ms = max(wait_ms, 3 * median([0.0, *delays_ms]))
    return TimeAxis(instants, marks, (shown.from_ms, shown.to_ms), wait_ms)


def _draw_stretches(
    axes: Axes,
    stretches: Iterable[Stretch],
    styles: dict[str, dict[str, Any]],
    height: float,
    scale: TimeAxis,
) -> None:
    for state, look in styles.items():
        matching = [stretch for stretch in stretches if stretch.state == state]
        lefts = np.array([scale.position(stretch.from_ms) for stretch in matching])
        widths = np.array([scale.position(stretch.to_ms) for stretch in matching]) - lefts
        if widths.any():
            lanes = np.array([stretch.server for stretch in matching])
            visible = widths > 0
            axes.barh(
                y=lanes[visible],
                width=widths[visible],
                height=height,
                left=lefts[visible],
                label=state,
                **{"linewidth": 0, **look},
            )


def _draw_timers(axes: Axes, timers: Iterable[RunningTimer], scale: TimeAxis) -> None:
    """Draw each election timer as an area whose height is the time left."""
    areas = []
    for timer in timers:
        between = scale.times[(scale.times > timer.from_ms) & (scale.times < timer.to_ms)]
        if not (between.size or scale.shows(timer.from_ms) or scale.shows(timer.to_ms)):
            continue
        times = np.array([timer.from_ms, *between, timer.to_ms])
        x = [scale.position(at_ms) for at_ms in times]
        remaining_ms = timer.expires_ms - np.minimum(times, scale.times[-1])
        height = _TIMER_HEIGHT * remaining_ms / (timer.expires_ms - timer.from_ms or 1.0)
        base = timer.server - _ROLE_HEIGHT / 2
        areas.append([(x[0], base), *zip(x, base - height, strict=True), (x[-1], base)])
    look: dict[str, Any] = {"facecolor": GRID, "linewidth": 0, "zorder": 0.5}
    axes.add_collection(PolyCollection(areas, label=_TIMER_LABEL, **look))


def _draw_messages(axes: Axes, messages: Sequence[Arrow], scale: TimeAxis) -> None:
    """Draw each message as an arrow from sender to receiver. A lost message's arrow ends half a
    lane from the sender, and a late message's line ends half a lane before the receiver."""
    for kind, (colour, dashes, width) in _MESSAGES.items():
        matching = [message for message in messages if message.kind == kind]
        if not matching:
            continue
        starts = np.array([(scale.position(arrow.from_ms), arrow.sender) for arrow in matching])
        targets = np.array([(scale.position(arrow.to_ms), arrow.receiver) for arrow in matching])
        fates = np.array([arrow.fate for arrow in matching])
        lost, late = fates == "lost", fates == _LATE
        vectors = targets - starts
        _, lanes_crossed = vectors.T  # This is a view, so the next lines shorten the vectors.
        lanes_crossed[lost] = 0.5 * np.sign(lanes_crossed[lost])
        lanes_crossed[late] -= 0.5 * np.sign(lanes_crossed[late])
        ends = starts + vectors
        lines = np.stack([starts, ends], axis=1)
        look: dict[str, Any] = {"color": colour, "zorder": 3}
        axes.add_collection(
            LineCollection(list(lines), label=kind, linestyle=dashes, linewidth=width, **look)
        )
        # Arrows cannot be dashed, so draw them too thin to see and use only their heads.
        axes.quiver(
            *starts[~late].T,
            *vectors[~late].T,
            angles="xy",
            scale_units="xy",
            scale=1,
            units="inches",
            width=2e-4,
            headwidth=360,
            headlength=420,
            headaxislength=360,
            **look,
        )
        for fate, mark in _FATES.items():
            if kind != "heartbeat" and fate in fates:
                x, y = ends[fates == fate].T
                axes.plot(x, y, label=fate, linestyle="none", zorder=4, clip_on=False, **mark)


def _draw_times(axes: Axes, scale: TimeAxis) -> None:
    """Label the start of each burst of events, and the length of each wait between bursts."""
    ticks: dict[float, str] = {}
    begins_ms = [begin_ms for begin_ms, _ in scale.scenes]
    _, end_ms = scale.scenes[-1]
    for at_ms in (*begins_ms, end_ms):
        x = scale.position(at_ms)
        if not ticks or (x - max(ticks)) * _AXES_IN > _TICK_GAP_IN:
            ticks[x] = f"{at_ms:,.0f}"
    axes.set_xticks(list(ticks), list(ticks.values()))
    axes.set_xlabel("time (ms), not to scale")
    for begin_ms, end_ms in scale.folds:
        begin, end = scale.position(begin_ms), scale.position(end_ms)
        look: dict[str, Any] = {"transform": axes.get_xaxis_transform(), "zorder": 5}
        axes.plot([begin, end], [0, 0], "w:", linewidth=2, clip_on=False, **look)
        text = f"{end_ms - begin_ms:,.0f} ms"
        if (end - begin) * _AXES_IN > len(text) * _CHARACTER_IN + 0.1:
            look |= {"ha": "center", "va": "center", "fontsize": 8, "color": FAINT}
            look["bbox"] = {"facecolor": "white", "edgecolor": "none", "pad": 1}
            axes.text((begin + end) / 2, 0, text, **look)


def _lay_out(captions: list[TimelineCaption], scale: TimeAxis) -> list[_PlacedCaption]:
    """Place the captions that fit.

    A caption begins at its time, or as close to it as the other captions allow.
    """
    width = _CAPTION_IN / _AXES_IN
    while len(captions) * width > 1:
        del captions[len(captions) // 2]  # Keep those on the start and the end of the election.
    places = [scale.position(caption.at_ms) for caption in captions]
    # From the right, move each caption left until it has room before its neighbour.
    edges = [1.0]
    for x in reversed(places):
        edges.insert(0, min(x, edges[0] - width))
    # That may have pushed the first captions off the plot, so leave room for them.
    edges = [max(left, i * width) for i, left in enumerate(edges)]
    laid_out = []
    for caption, x, left, right in zip(captions, places, edges, edges[1:], strict=False):
        characters = int((right - left) * _AXES_IN / _CHARACTER_IN) - 1
        lines = [caption.heading] if caption.heading else []
        lines += wrap(caption.text, characters)
        laid_out.append(_PlacedCaption(x, left, lines, bool(caption.heading)))
    return laid_out


def _draw_captions(axes: Axes, captions: Iterable[_PlacedCaption], most_lines: int) -> None:
    """Write the captions above the lanes, and mark their times."""
    for x, left, lines, has_heading in captions:
        axes.axvline(x, color=GRID, linewidth=1, zorder=0)
        for i, line in enumerate(lines):
            axes.annotate(
                line,
                (left, 1),
                (0, _POINTS_PER_INCH * _LINE_IN * (most_lines - i)),
                xycoords=("data", "axes fraction"),
                textcoords="offset points",
                va="top",
                fontsize=8,
                weight="bold" if has_heading and i == 0 else "normal",
            )


_SCENES_MAX = 8
_FOLD_WIDTH, _FOLDS_WIDTH_MAX = 0.2, 0.45
"""The mean width of a fold, and the limit for all folds, before the axis is scaled to `_END`."""
_END = 0.97
"""The horizontal position of the last event. The room to its right shows the final state."""


class TimeAxis:
    """Maps times in ms to horizontal positions from 0 to 1.

    A burst of events in quick succession is called a scene. The waits between scenes are folded, so
    that they take little room. If there are too many scenes, some in the middle are folded too,
    preferably those without a caption.

    Attributes:
        scenes, folds: The start and end of each scene and each fold, in ms.
        times: The times of all events in scenes.
    """

    def __init__(
        self,
        instants: Iterable[float],
        marks: Iterable[float],
        ends: tuple[float, float],
        wait_ms: float,
    ) -> None:
        """`marks` are the important `instants`. A gap longer than `wait_ms` ends a scene."""
        marks = {*marks, *ends}
        times = np.array(sorted({*instants, *marks}))
        first_ms, last_ms = ends
        times = times[(times >= first_ms) & (times <= last_ms)]
        scenes = np.split(times, np.flatnonzero(np.diff(times) > wait_ms) + 1)
        scenes = _most_important(scenes, np.array(list(marks)))
        self.times = np.concatenate(scenes)
        self.scenes = [(float(scene[0]), float(scene[-1])) for scene in scenes]
        self.folds = [(begin, end) for (_, begin), (end, _) in pairwise(self.scenes)]
        self._positions = self._compute_positions()

    def _compute_positions(self) -> NDArray[np.float64]:
        gaps = np.diff(self.times)
        is_fold = np.isin(self.times[:-1], [begin for begin, _ in self.folds])
        # Compress the gaps, because some messages take a hundred times as long as others.
        widths = np.where(is_fold, gaps**0.5, gaps**0.3)
        folds_width = min(_FOLDS_WIDTH_MAX, _FOLD_WIDTH * len(self.folds))
        widths[is_fold] *= folds_width / (widths[is_fold].sum() or 1.0)
        widths[~is_fold] *= (1 - folds_width) / (widths[~is_fold].sum() or 1.0)
        positions = np.concatenate([[0.0], np.cumsum(widths)])
        positions *= _END / (positions[-1] or 1.0)
        return positions

    def position(self, at_ms: float) -> float:
        """Return the position of a time, which is 0 before the axis and 1 after it."""
        return float(np.interp(at_ms, self.times, self._positions, right=1.0))

    def shows(self, at_ms: float) -> bool:
        return any(begin <= at_ms <= end for begin, end in self.scenes)


def _most_important(
    scenes: Sequence[NDArray[np.float64]], marks: NDArray[np.float64]
) -> list[NDArray[np.float64]]:
    def rank(i: int) -> tuple[bool, int]:
        is_marked = np.isin(scenes[i], marks).any()
        from_an_end = min(i, len(scenes) - 1 - i)
        return not is_marked, from_an_end

    kept = sorted(range(len(scenes)), key=rank)[:_SCENES_MAX]
    return [scenes[i] for i in sorted(kept)]
