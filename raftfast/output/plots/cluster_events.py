"""The plot of `raftfast tune` for data that give no rates: what happened, and when."""

from __future__ import annotations

from matplotlib.dates import ConciseDateFormatter
from matplotlib.figure import Figure

from ..._util.units import DAY_S
from ...clusters.cluster_data import ClusterData
from .style import COLOURS, new_figure, style

_MARGIN_S = 60


@style()
def draw_events(data: ClusterData | None, title: str, facts: str) -> Figure:
    """Draw a row for each kind of dated event. `title` and `facts` are passed to `new_figure`."""
    rows = {}
    if data is not None:
        if data.shutdowns:
            rows["members stopped"] = [
                (x.start_s if x.is_timed else x.end_s, x.end_s) for x in data.shutdowns
            ]
        rows["no leader"] = [(x.start_s, x.end_s) for x in data.outages if x.start_s < x.end_s]
        if data.stalls_from == "logs":
            changes = (x for x in data.elections if x.cause != "first")
            rows["change of leader"] = [(x.at_s, x.at_s) for x in changes]
            rows["stall"] = [(x.start_s, x.end_s) for x in data.stalls]
    figure = new_figure(title, facts, height_in=3.0, made="Read")
    axes = figure.subplots()
    days = [at_s / DAY_S for spans in rows.values() for span in spans for at_s in span]
    if not days:
        axes.set(xticks=[], yticks=[], title="The data show no event with a known time")
        return figure
    axes.xaxis_date("UTC")
    axes.xaxis.set_major_formatter(ConciseDateFormatter(axes.xaxis.get_major_locator()))  # type: ignore[no-untyped-call]
    for row, spans in enumerate(rows.values()):
        starts, ends = ([span[i] / DAY_S for span in spans] for i in range(2))
        axes.hlines([row] * len(spans), starts, ends, COLOURS[row], linewidth=14)
        axes.plot(starts, [row] * len(spans), "|", color=COLOURS[row], markersize=14)
    margin = max((max(days) - min(days)) / 20, _MARGIN_S / DAY_S)
    axes.set_yticks(range(len(rows)), [*rows])
    axes.set(xlim=(min(days) - margin, max(days) + margin), ylim=(len(rows), -1))
    axes.set_xlabel("time (UTC)")
    return figure
