"""Plots of the trade-off between failover time and needless elections, for `raftfast tune` and
`compare --stalls`."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from matplotlib.figure import Figure

from ..._util.wording import joined, number, shorten
from ...comparisons.prices import Price
from ...runs.long_run.expectation import Expectation
from ...tuning.recommendation import Option, Recommendation
from .labels import label_points
from .readouts import explain
from .style import COLOURS, FAINT, new_figure, plain_log_axis, style, with_unit

_LEAST = 0.01
"""The left edge of the logarithmic axis, in needless elections a month. Lower rates are drawn
here."""
_LEAST_NOTE = f"; rates below {_LEAST} a month are drawn at {_LEAST}"
_NAME_CHARACTERS = 30
_FAR = 5
"""A beaten scenario would squeeze the others if it is this many times slower than most of them."""


@style()
def draw_frontier(
    prices: Sequence[Price], title: str, facts: str, label: Callable[[str], str] = str
) -> Figure:
    """Draw each scenario as a point, and connect the scenarios that no other scenario beats.

    `label` returns the short name of a scenario. `title` and `facts` are passed to `new_figure`.
    """
    ordered = sorted(prices, key=lambda price: price.expectation.failover_ms)
    far_ms = _FAR * ordered[(len(ordered) - 1) // 2].expectation.failover_ms
    if far := [x for x in ordered if x.beaten_by and x.expectation.failover_ms > far_ms]:
        facts += f"; far slower, and not drawn: {joined([label(x.name) for x in far])}"
        ordered = [price for price in ordered if price not in far]
    x = [max(_LEAST, price.expectation.needless_per_month) for price in ordered]
    figure = new_figure(title, facts + (_LEAST_NOTE if _LEAST in x else ""))
    axes = figure.subplots()
    plain_log_axis(axes)
    y = [price.expectation.failover_ms / 1000 for price in ordered]
    best = [i for i, price in enumerate(ordered) if not price.beaten_by]
    axes.plot([x[i] for i in best], [y[i] for i in best], color=COLOURS[0], linewidth=1)
    for i in range(len(ordered)):
        is_best = i in best
        colour = COLOURS[0] if is_best else FAINT
        axes.plot(x[i], y[i], marker="o", color=colour, fillstyle="full" if is_best else "none")
    explain(axes, x, y, [f"{label(price.name)}\n{_words(price.expectation)}" for price in ordered])
    axes.set_ylim(0, 1.15 * max(y))
    axes.margins(x=0.1)
    names = [shorten(label(price.name), _NAME_CHARACTERS) for price in ordered]
    label_points(axes, x, y, names, [COLOURS[0] if i in best else FAINT for i in range(len(x))])
    axes.set_title("Lower and further left is better. Hollow points are beaten")
    axes.set_xlabel("needless elections a month")
    axes.set_ylabel("average time to replace a leader (s)")
    return figure


@style()
def draw_tuning(advice: Recommendation, title: str, facts: str) -> Figure:
    """Plot each option's rate of needless elections against its failover time. If the goal is
    availability, the time without a leader replaces the failover time.

    `title` and `facts` are passed to `new_figure`.
    """
    options = advice.options
    x = [max(_LEAST, option.expectation.needless_per_month) for option in options]
    is_failover = advice.objective.goal == "failover" or not advice.supports("outage_ms_per_month")

    def gain_s(option: Option) -> float:
        what = option.expectation
        return (what.failover_ms if is_failover else what.outage_ms_per_month) / 1000

    y = [*map(gain_s, options)]
    known = sum(option.timeout_ms <= advice.longest_stall_ms for option in options)
    if known < len(options):
        facts += "; dashed: extrapolated to longer stalls than in the logs"
    if advice.cluster.evidence.others:
        facts += "; the rates leave out elections that followed no logged stall"
    if advice.counted_per_month:
        facts += "; thin line: 95 % interval"
    lowest = min([*x, *(advice.counted_per_month or ())])
    figure = new_figure(title, facts + (_LEAST_NOTE if lowest <= _LEAST else ""))
    axes = figure.subplots()
    plain_log_axis(axes)
    axes.plot(x[:known], y[:known], color=COLOURS[0])
    axes.plot(x[max(0, known - 1) :], y[max(0, known - 1) :], color=COLOURS[0], linestyle="--")
    if is_failover:
        accepted = advice.objective.needless_per_month
        axes.axvline(accepted, color=FAINT, linestyle=":")
        axes.annotate(
            "\N{LEFTWARDS ARROW} accepted", (accepted, 0), (-4, 4),
            xycoords=("data", "axes fraction"), textcoords="offset points", ha="right", color=FAINT,
        )  # fmt: skip
    if advice.counted_per_month:
        low, high = (max(_LEAST, end) for end in advice.counted_per_month)
        axes.hlines(gain_s(advice.best), low, high, COLOURS[1], linewidth=1)
    for option, needless, gain in zip(options, x, y, strict=True):
        is_best = option.settings == advice.best.settings
        is_present = option.settings == advice.current.settings
        marks = (["assumed" if advice.present is None else "now"] if is_present else []) + (
            ["best"] if is_best else []
        )
        label = ", ".join(str(option.settings[name]) for name in advice.varied)
        label += f" ({', '.join(marks)})" if marks else ""
        colour = COLOURS[1] if is_best else COLOURS[0]
        axes.plot(needless, gain, marker="o", markersize=8 if is_best else 5, color=colour)
        axes.annotate(
            label, (needless, gain), (8, 4), textcoords="offset points",
            weight="bold" if marks else "normal",
            bbox={"facecolor": "white", "edgecolor": "none", "alpha": 0.7, "pad": 0},
        )  # fmt: skip
    axes.set_ylim(0, 1.12 * max(y))
    texts = [
        ", ".join(f"{name} = {option.settings[name]}" for name in advice.varied)
        + f"\n{_words(option.expectation)}"
        for option in options
    ]
    explain(axes, x, y, texts)
    axes.margins(x=0.2)
    axes.set_title(f"Labels: {', '.join(map(with_unit, advice.varied))}")
    axes.set_xlabel("needless elections a month")
    what = "average time to replace a leader (s)"
    axes.set_ylabel(what if is_failover else "time without a leader (s a month)")
    return figure


def _words(what: Expectation) -> str:
    return (
        f"crashed leader replaced in {number(what.failover_ms / 1000)} s\n"
        f"{number(what.needless_per_month)} needless elections a month"
    )
