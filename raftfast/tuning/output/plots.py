"""The plots of `raftfast tune`: the options, or a timeline of events if the rates are unknown."""

from matplotlib.dates import ConciseDateFormatter
from matplotlib.figure import Figure

from raftfast._util.units import DAY_S
from raftfast.output.plots.style import (
    COLOURS,
    FAINT,
    has_given_axes,
    new_figure,
    new_panels,
    plain_log_axis,
    series_styles,
    set_heading,
    style,
    with_unit,
)
from raftfast.output.plots.tooltips import explain
from raftfast.output.plots.trade_off import RATE_MIN, RATE_MIN_NOTE, readout
from raftfast.tuning.clusters.cluster_data import ClusterData
from raftfast.tuning.recommendation import Option, Recommendation
from .headline import describe_cause

_MARGIN_S = 60


@style()
def draw_tuning(advice: Recommendation, title: str, facts: str) -> Figure:
    """Plot each option's rate of needless elections against its failover time.

    If the goal is availability, the time without a leader replaces the failover time.

    `title` and `facts` are passed to `new_figure`.
    """
    options = advice.options
    x = [max(RATE_MIN, option.expectation.needless_per_month) for option in options]
    is_failover = advice.objective.goal == "failover" or not advice.supports("outage_ms_per_month")

    def downtime_s(option: Option) -> float:
        expected = option.expectation
        return (expected.failover_ms if is_failover else expected.outage_ms_per_month) / 1000

    y = [downtime_s(option) for option in options]
    observed_count = sum(option.timeout_ms <= advice.longest_stall_ms for option in options)
    if observed_count < len(options):
        facts += "; dashed: extrapolated to longer stalls than in the logs"
    if advice.cluster.evidence.others:
        facts += "; the rates leave out elections that followed no logged stall"
    if advice.counted_per_month:
        facts += "; thin line: 95 % interval"
    interval = advice.counted_per_month or ()
    lowest = min([*x, *interval])
    if lowest <= RATE_MIN:
        facts += RATE_MIN_NOTE
    figure = new_figure(title, ". ".join([facts, *describe_cause(advice)]))
    (look,) = series_styles([advice.preset])
    # In the caller's axes, a second colour could belong to another series.
    best_colour = look["color"] if has_given_axes() else COLOURS[1]
    axes = new_panels(figure)
    plain_log_axis(axes)
    axes.plot(x[:observed_count], y[:observed_count], **look)
    axes.plot(
        x[max(0, observed_count - 1) :],
        y[max(0, observed_count - 1) :],
        color=look["color"],
        linestyle="--",
    )
    if is_failover:
        accepted = advice.objective.needless_per_month
        axes.axvline(accepted, color=FAINT, linestyle=":")
        axes.annotate(
            "\N{LEFTWARDS ARROW} accepted",
            (accepted, 0),
            (-4, 4),
            xycoords=("data", "axes fraction"),
            textcoords="offset points",
            ha="right",
            color=FAINT,
        )
    if advice.counted_per_month:
        low, high = (max(RATE_MIN, end) for end in advice.counted_per_month)
        axes.hlines(downtime_s(advice.best), low, high, best_colour, linewidth=1)
    for option, needless, option_downtime_s in zip(options, x, y, strict=True):
        is_best = option.settings == advice.best.settings
        marks = _marks(advice, option)
        label = ", ".join(str(option.settings[name]) for name in advice.varied)
        label += f" ({', '.join(marks)})" if marks else ""
        colour = best_colour if is_best else look["color"]
        axes.plot(
            needless, option_downtime_s, marker="o", markersize=8 if is_best else 5, color=colour
        )
        axes.annotate(
            label,
            (needless, option_downtime_s),
            (8, 4),
            textcoords="offset points",
            weight="bold" if marks else "normal",
            bbox={"facecolor": "white", "edgecolor": "none", "alpha": 0.7, "pad": 0},
        )
    axes.set_ylim(0, 1.12 * max(y))
    texts = [
        ", ".join(f"{name} = {option.settings[name]}" for name in advice.varied)
        + f"\n{readout(option.expectation)}"
        for option in options
    ]
    explain(axes, x, y, texts)
    axes.margins(x=0.2)
    set_heading(axes, f"Labels: {', '.join(map(with_unit, advice.varied))}")
    axes.set_xlabel("needless elections a month")
    failover_label = "average time to replace a leader (s)"
    axes.set_ylabel(failover_label if is_failover else "time without a leader (s a month)")
    return figure


def _marks(advice: Recommendation, option: Option) -> list[str]:
    """Return the labels for the current option and the recommended option."""
    marks = []
    if option.settings == advice.current.settings:
        marks.append("assumed" if advice.present is None else "now")
    if option.settings == advice.best.settings:
        marks.append("use" if advice.is_new else "keep")
    return marks


@style()
def draw_events(data: ClusterData | None, title: str, facts: str) -> Figure:
    """Draw a row for each kind of dated event. `title` and `facts` are passed to `new_figure`."""
    rows = {}
    if data is not None:
        if data.shutdowns:
            rows["members stopped"] = [
                (shutdown.start_s if shutdown.is_timed else shutdown.end_s, shutdown.end_s)
                for shutdown in data.shutdowns
            ]
        rows["no leader"] = [
            (outage.start_s, outage.end_s)
            for outage in data.outages
            if outage.start_s < outage.end_s
        ]
        if data.stalls_from == "logs":
            changes = (election for election in data.elections if election.cause != "first")
            rows["leader change"] = [(change.at_s, change.at_s) for change in changes]
            rows["stall"] = [(stall.start_s, stall.end_s) for stall in data.stalls]
    figure = new_figure(title, facts, height_in=3.0, made="Read")
    axes = new_panels(figure)
    days = [at_s / DAY_S for spans in rows.values() for span in spans for at_s in span]
    if not days:
        axes.set(xticks=[], yticks=[])
        set_heading(axes, "The data show no event with a known time")
        return figure
    axes.xaxis_date("UTC")
    axes.xaxis.set_major_formatter(ConciseDateFormatter(axes.xaxis.get_major_locator()))  # type: ignore[no-untyped-call]
    for row, spans in enumerate(rows.values()):
        starts, ends = ([span[i] / DAY_S for span in spans] for i in range(2))
        axes.hlines([row] * len(spans), starts, ends, COLOURS[row], linewidth=14)
        axes.plot(starts, [row] * len(spans), "|", color=COLOURS[row], markersize=14)
    margin = max((max(days) - min(days)) / 20, _MARGIN_S / DAY_S)
    axes.set_yticks(range(len(rows)), list(rows))
    axes.set(xlim=(min(days) - margin, max(days) + margin), ylim=(len(rows), -1))
    axes.set_xlabel("time (UTC)")
    return figure
