"""The plot of `raftfast rank`: a curve of failover against needless elections for each strategy."""

from __future__ import annotations

from matplotlib.figure import Figure

from .._util.wording import joined, number, shorten
from ..output.plots.readouts import explain
from ..output.plots.style import FAINT, line_style, new_figure, new_panels, plain_log_axis, style
from .result import Curves, Leaderboard

_NAME_CHARACTERS = 26
_MARKERS = "osD^v"


@style()
def draw_leaderboard(
    board: Leaderboard, curves: Curves, title: str, facts: str, what: str
) -> Figure:
    """Draw the ranked strategies. `what` names the figure; see `new_figure` for the other texts."""
    others = [shorten(one.strategy, _NAME_CHARACTERS) for one in board.standings if not one.place]
    if others:
        facts += f"; not ranked, and not drawn: {joined(others)}"
    figure = new_figure(title, facts, height_in=5.5)
    axes = new_panels(figure)
    plain_log_axis(axes)
    axes.axvline(board.needless_per_month, color=FAINT, linestyle=":", linewidth=1)
    ranked = [one for one in board.standings if one.place]
    for i, one in enumerate(ranked):
        x, y = zip(*curves[one.strategy], strict=True)
        axes.plot(
            x,
            y,
            label=f"{one.place}. {shorten(one.strategy, _NAME_CHARACTERS)}",
            linewidth=2.6 if one.place == 1 else 1.3,
            zorder=3 - i / 100,
            marker=_MARKERS[i % len(_MARKERS)],
            markersize=5,
            **line_style(i),
        )
        texts = [
            f"{one.strategy}\n{number(ms)} ms at up to {number(rate)} needless elections a month"
            for rate, ms in curves[one.strategy]
        ]
        explain(axes, x, y, texts)
    if ranked:
        # The worst strategy comes first, as its curve does.
        axes.legend(loc="lower left", bbox_to_anchor=(1, 0), reverse=True, handlelength=3)
    axes.set_title("Lower is better. The strategies are ranked at the dotted line")
    axes.set_xlabel("needless elections a month")
    axes.set_ylabel(f"{what} (ms)")
    return figure
