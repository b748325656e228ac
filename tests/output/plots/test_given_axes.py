"""`plot` with `ax`, `label` and `color`, for every kind of result and of plot."""

import inspect
import io
from contextlib import chdir
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import matplotlib
import numpy as np
import pytest
from matplotlib import pyplot
from matplotlib.colors import to_hex
from matplotlib.text import Text
from mpl_toolkits.axes_grid1 import host_subplot
from mpl_toolkits.axes_grid1.inset_locator import inset_axes

import raftfast
from raftfast import Failovers, InputError, Notice
from raftfast.comparisons.failovers import Failover
from raftfast.output.plots import given_axes, style
from raftfast.readers.method import Method
from tests.support.benchmark_files import autosave, go, write_run
from tests.support.command import raftfast as command
from tests.support.figures import assert_fits

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("rough_rates", "short_runs")]

LOGS = Path(raftfast.__file__).parent / "clusters/sample"
FORMULA = r"a $\nothing$ of a cluster with a long name"
TIMES = np.linspace(200, 400, 60)
LOWS = [200, 400, 800]
BENCHMARKS = ["BenchmarkElection/servers=3", "BenchmarkElection/servers=5", "BenchmarkSnapshot"]


def run(preset="etcd", **keys):
    return raftfast.run(preset, **{"scenario": "leader-crash", "trials": 1000, **keys})


def swept(preset="paper", **vary):
    return raftfast.sweep(preset, under="leader-crash", vary=vary, trials=100)


@cache
def grid():
    return swept(**{"election.low": LOWS, "latency": [1, 10, 25]})


def sampled():
    keys = {"latency": {"log": [1, 30]}, "election.low": {"log": [100, 2000]}}
    return raftfast.sweep({"trials": 60, "sample": {"points": 400, "keys": keys}})


def measured(name="real"):
    return Failovers(name, "x", Method(fault="kill"), 10, failovers=tuple(map(Failover, TIMES)))


def stalls():
    rows = [Failover(None, stall_ms=4 * ms, leader_changed=ms > 300) for ms in TIMES]
    method = Method(fault="pause", stall_ms=(800.0, 1600.0))
    return Failovers("a", "etcd", method, 2.0, None, tuple(rows))


def faults():
    rows = [Failover(ms, stall_ms=900.0, leader_changed=True) for ms in TIMES]
    rows += [Failover(None, stall_ms=900.0)] * 20
    method = Method(fault="pause", stall_ms=(900.0, 900.0), for_ms=900.0)
    return Failovers("a", "etcd", method, 2.0, None, tuple(rows))


def benchmarks(function, tool=go, names=BENCHMARKS, file=""):
    """Call a function with a folder of old runs and one of slower runs, or with a file of each."""
    with TemporaryDirectory() as folder, chdir(folder):
        for side, factor in (("old", 1), ("new", 1.5)):
            for number in range(6):
                rounds = dict.fromkeys(names, factor * TIMES + number)
                write_run(f"{side}/{number}.out", tool(rounds))
        return function(Path("old", file), Path("new", file))


def many_means(old, new):
    return raftfast.compare(*sorted(old.iterdir()), *sorted(new.iterdir()))


def checked(old, new):
    return raftfast.check(measured=new, against=old)


def history():
    with TemporaryDirectory() as folder:
        paths = [f"{folder}/version-{number}.json" for number in range(9)]
        for number, path in enumerate(paths):
            raftfast.check(measured=TIMES + 100 * (number > 4), save=path)
        return raftfast.history(*paths, metrics=["mean"])


def trade_off():
    return raftfast.compare("etcd", "consul", "tikv", "paper", stalls=(1, (200, 3000)), trials=50)


def leaderboard():
    quick = {"fixed_parameters": True, "trials": 200, "verify": False}
    return raftfast.rank("paper", ["slots", "uniform", "by-log"], **quick)


SERIES = {
    "run": (run, {}),
    "censored run": (lambda: run(limit_ms=1200), {}),
    "steady run": (lambda: run(scenario=None, kind="steady", trials=20), {}),
    "named run": (lambda: run({"name": FORMULA}), {}),
    "line": (lambda: swept(**{"election.low": LOWS}), {}),
    "filtered line": (grid, {"x": "latency", "where": "election.low=400", "metric": "mean"}),
    "rows": (lambda: swept(latency=["1..2", "2..4", "10..20"]), {}),
    "band": (sampled, {"x": "latency"}),
    "frontier": (grid, {"frontier": "split_first_term", "where": "latency=25"}),
    "measured": (measured, {}),
    "measured stalls": (stalls, {}),
    "history": (history, {}),
    "tune": (lambda: raftfast.tune(LOGS.iterdir()), {}),
}
OTHERS = {
    "lines": (grid, {"x": "latency"}),
    "frontiers": (grid, {"frontier": "split_first_term", "per": "latency"}),
    "measured sides": (lambda: raftfast.compare(TIMES, 2 * TIMES, names=["old", FORMULA]), {}),
    "heat map": (grid, {}),
    "sampled map": (sampled, {"x": "latency", "y": "election.low"}),
    "best": (grid, {"per": "latency"}),
    "ranges": (sampled, {"per": "latency"}),
    "configurations": (lambda: grid().recommend(where="split_first_term<50%"), {}),
    "trace": (lambda: raftfast.trace("etcd", scenario="leader-crash"), {}),
    "trade-off": (trade_off, {}),
    "check": (lambda: raftfast.check("etcd", thresholds=["mean<1s", "p99<9s"], trials=500), {}),
    "compared runs": (lambda: benchmarks(raftfast.compare), {}),
    "checked runs": (lambda: benchmarks(checked), {}),
    "benchmarks": (lambda: benchmarks(raftfast.compare, file="0.out"), {}),
    "checked benchmarks": (lambda: benchmarks(checked, file="0.out"), {}),
    "rounds": (lambda: benchmarks(raftfast.compare, go, BENCHMARKS[:1], "0.out"), {}),
    "means": (lambda: benchmarks(raftfast.compare, autosave, BENCHMARKS[:1], "0.out"), {}),
    "many means": (lambda: benchmarks(many_means, autosave, BENCHMARKS[:1]), {}),
    "many runs": (lambda: benchmarks(checked, go, [f"BenchmarkVote/{n}" for n in range(20)]), {}),
    "measured faults": (faults, {}),
    "trace of events": (lambda: raftfast.trace("etcd", scenario="site-loss"), {}),
    "fit": (lambda: raftfast.compare(TIMES, "paper", trials=500), {}),
    "rank": (leaderboard, {}),
}
KINDS = SERIES | OTHERS
result_of = cache(lambda make: make())


def plot(kind, **arguments):
    make, options = KINDS[kind]
    return result_of(make).plot(**options, **arguments)


@pytest.fixture(autouse=True)
def _closed_figures():
    matplotlib.use("agg")
    yield
    pyplot.close("all")


def assert_panels_fit(figure, panels):
    """No text is outside the figure, over other text or in another panel."""
    boxes = assert_fits(figure)
    for panel in panels:
        texts = set(panel.findobj(Text)) & set(boxes)
        assert texts
        for other in set(panels) - {panel}:
            assert not [text for text in texts if boxes[text].overlaps(other.bbox)]


def legend_of(axes):
    return [text.get_text() for text in axes.get_legend().texts]


@pytest.mark.parametrize("layout", [None, "constrained"])
@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_plot_fits_a_grid_of_small_panels(kind, layout):
    figure, panels = pyplot.subplots(2, 2, layout=layout)
    for axes in panels.flat:
        assert plot(kind, ax=axes) is axes
    for dpi in (100, 200):
        figure.set_dpi(dpi)
        assert_panels_fit(figure, list(panels.flat))
    if layout is None:
        figure.tight_layout()
        assert_panels_fit(figure, list(panels.flat))
    assert figure.axes == list(panels.flat)
    assert all(axes.get_xlabel() or axes.get_title() for axes in panels.flat)


@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_plot_has_a_title_in_a_whole_figure(kind):
    figure, axes = pyplot.subplots()
    plot(kind, ax=axes)
    assert_fits(figure)
    assert axes.get_title()
    assert axes.get_title("left") == axes.get_title("right") == ""


@pytest.mark.parametrize("has_axes", [True, False])
@pytest.mark.parametrize("kind", SERIES)
def test_a_series_takes_its_label_and_its_colour(kind, has_axes):
    axes = plot(kind, ax=pyplot.subplots()[1] if has_axes else None, label=FORMULA, color="lime")
    (line,), names = axes.get_legend_handles_labels()
    assert (to_hex(line.get_color()), names) == ("#00ff00", [FORMULA])
    assert legend_of(axes) == [FORMULA]
    assert style.COLOURS[0] not in {to_hex(line.get_color()) for line in axes.lines}
    axes.figure.savefig(io.BytesIO())


@pytest.mark.parametrize("kind", [*SERIES, "lines", "frontiers", "measured sides"])
def test_a_second_plot_takes_the_next_colours_and_removes_the_title(kind):
    figure, axes = pyplot.subplots()
    plot(kind, ax=axes)
    count = len(axes.get_legend_handles_labels()[0])
    plot(kind, ax=axes)
    colours = [to_hex(line.get_color()) for line in axes.get_legend_handles_labels()[0]]
    assert colours == [to_hex(f"C{number}") for number in range(2 * count)]
    assert len(set(legend_of(axes))) == 2 * count
    assert not [word for word in axes.get_title().split() if word.endswith(".")]  # No sentence.
    assert not [note for note in axes.texts if note.get_label() == style.FINDING]
    assert_fits(figure)


@pytest.mark.parametrize("argument", ["label", "color"])
@pytest.mark.parametrize("kind", OTHERS)
def test_other_plots_refuse_a_label_and_a_colour(kind, argument):
    axes = pyplot.subplots()[1]
    for given in (axes, None):
        with pytest.raises(InputError, match=f"^{argument}: needs a plot of a single curve"):
            plot(kind, ax=given, **{argument: "red"})
    assert not axes.has_data()


PAIRS = {
    "runs": lambda: (run("etcd"), run("consul")),
    "logarithmic run": lambda: (run(kind="steady", scenario=None, trials=5), run(loss=0.6)),
    "sweeps": lambda: (swept(nodes=[3, 5]), swept("consul", nodes=[5, 7, 9])),
    "logarithmic sweep": lambda: (swept(latency=[0.1, 1, 30]), swept(latency=[0, 40])),
    "run and measurement": lambda: (run(), measured()),
}


@pytest.mark.parametrize("is_shared", [False, True])
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("pair", PAIRS)
def test_the_axes_cover_both_plots(pair, order, is_shared):
    results = result_of(PAIRS[pair])[::order]
    alone = [result.plot(ax=pyplot.subplots()[1]) for result in results]
    figure, panels = pyplot.subplots(1, 2, sharex=True, sharey=True)
    results[0].plot(ax=panels[0])
    results[1].plot(ax=panels[int(is_shared)])
    for limits in ("get_xlim", "get_ylim"):
        ends = [end for axes in alone for end in getattr(axes, limits)()]
        assert getattr(panels[0], limits)() == pytest.approx((min(ends), max(ends)))
    if pair == "sweeps":
        assert list(panels[0].get_xticks()) == [3, 5, 7, 9]
    figure.savefig(io.BytesIO())


def test_a_curve_continues_into_the_range_of_a_later_curve():
    result = run()
    (curve, *_) = result.plot(ax=pyplot.subplots()[1]).lines
    assert list(curve.get_xydata()[-1]) == [result.samples["election_ms"].max(), 100]


def test_an_axis_of_two_metrics_keeps_only_their_unit():
    axes = pyplot.subplots()[1]
    for metric in ("p50", "p90"):
        grid().plot(ax=axes, x="latency", where="election.low=400", metric=metric)
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("latency_ms", "(ms)")
    assert legend_of(axes) == ["paper, p50, election.low=400", "paper, p90, election.low=400"]


def test_the_title_and_the_notes_of_the_caller_stay():
    axes = pyplot.subplots()[1]
    axes.set_title("mine")
    note = axes.annotate("far away", (0, 0), (-900, 0), textcoords="offset points")
    for _ in range(2):
        plot("run", ax=axes)
    axes.figure.savefig(io.BytesIO())
    assert (axes.get_title(), list(axes.texts), note.get_visible()) == ("mine", [note], True)


# The vertical axis of these plots lists names, so it has no scale.
ROWS = {"rows", "best", "ranges", "configurations", "trace", "trace of events", "check", "rank"}
ROWS |= {"compared runs", "checked runs", "many runs"}
ROWS |= {"benchmarks", "checked benchmarks", "many means"}
SCALES = [(kind, "xscale") for kind in KINDS]
SCALES += [(kind, "yscale") for kind in KINDS if kind not in ROWS]


def shown_texts(figure):
    """Draw a figure, and return the strings that appear literally and the formulas."""
    literal, formulas = [], []

    def record(_context, _x, _y, string, *_, ismath=False, **_options):
        (formulas if ismath else literal).append(string)

    figure.canvas.get_renderer().draw_text = record
    figure.canvas.draw()
    return literal, formulas


@pytest.mark.filterwarnings("ignore:.*(non-positive|no positive)")
@pytest.mark.parametrize("is_before", [True, False])
@pytest.mark.parametrize(("kind", "scale"), SCALES)
def test_a_logarithmic_scale_of_the_caller_has_legible_ticks(kind, scale, is_before):
    figure, axes = pyplot.subplots()
    if is_before:
        axes.set(**{scale: "log"})
    plot(kind, ax=axes)
    if not is_before:
        axes.set(**{scale: "log"})
    literal, _ = shown_texts(figure)
    assert literal
    assert "mathdefault" not in "".join(literal)


@pytest.mark.parametrize("kind", KINDS)
def test_later_texts_of_the_caller_may_be_formulas(kind):
    axes = plot(kind, ax=pyplot.subplots()[1])
    axes.set(title="$a$", xlabel="$b$", ylabel="$c$")
    axes.set_xticks([np.mean(axes.get_xlim())], ["$d$"])
    axes.legend(*axes.get_legend_handles_labels())
    _, formulas = shown_texts(axes.figure)
    assert sorted(formulas) == ["$a$", "$b$", "$c$", "$d$"]


@pytest.mark.parametrize("label", [None, "$5 or $6"])
def test_earlier_formulas_of_the_caller_stay(label):
    figure, axes = pyplot.subplots()
    entry = "$" + " + ".join([r"T_{\mathrm{max}}"] * 5) + "$"
    axes.axvline(1500, label=entry)
    axes.set_xticks([1500], [entry])
    legend = axes.legend(title="$S$", loc="lower right")
    plot("run", ax=axes, label=label)
    literal, formulas = shown_texts(figure)
    assert sorted(formulas) == ["$S$", entry, entry]
    assert label in literal if label else axes.get_legend() is legend


@pytest.mark.parametrize("columns", [1, 2])
@pytest.mark.parametrize("place", ["series", "rows"])
def test_dollar_signs_in_names_stay_literal(place, columns):
    if place == "series":
        result = run({"name": "$a$"})
    else:
        result = benchmarks(raftfast.compare, go, ["Benchmark$a$", "Benchmark$b$"])
    figure, panels = pyplot.subplots(1, columns, squeeze=False, figsize=(10, 4))
    result.plot(ax=panels[0, 0])
    if place == "series" and columns == 1:
        result.plot(ax=panels[0, 0])  # The names move to a legend.
    literal, formulas = shown_texts(figure)
    assert "$a$" in "".join(literal)
    assert "\\" not in "".join(literal)
    assert not formulas


@pytest.mark.parametrize("kind", KINDS)
def test_a_large_panel_keeps_the_font_size_of_the_caller(kind):
    # With matplotlib's usual padding, the two labels at the origin touch in this font.
    with matplotlib.rc_context({"font.size": 18, "xtick.major.pad": 7}):
        figure, axes = pyplot.subplots(figsize=(12, 8))
        plot(kind, ax=axes)
        assert_fits(figure)
    assert axes.xaxis.label.get_fontsize() == 18


@pytest.mark.parametrize("kind", KINDS)
def test_cleared_axes_get_the_limits_of_new_axes(kind):
    axes = plot("run", ax=pyplot.subplots()[1])
    axes.clear()
    new = plot(kind, ax=pyplot.subplots()[1])
    assert plot(kind, ax=axes).axis() == pytest.approx(new.axis())


@pytest.mark.parametrize("kind", ["checked runs", "many runs"])
def test_similar_names_keep_more_than_their_number(kind):
    axes = plot(kind, ax=pyplot.subplots(3, 2)[1][0, 1])
    names = [label.get_text() for label in axes.get_yticklabels()]
    assert all(name.startswith("Bench") for name in names)
    assert len(set(names)) == len(names)


def test_twin_axes_have_no_title():
    axes = plot("line", ax=pyplot.subplots()[1])
    twin = plot("line", ax=axes.twinx(), metric="messages")
    assert axes.get_title() == twin.get_title() == ""


def test_a_small_panel_is_named_after_its_series():
    left, right = pyplot.subplots(2, 2)[1][0]
    assert plot("run", ax=left).get_title() == "etcd-3.5, 5 servers"
    assert plot("run", ax=right, label="mine").get_title() == "mine"


@pytest.mark.parametrize("second", ["heat map", "other rows"])
def test_a_plot_that_would_hide_the_earlier_plot_warns(second):
    axes = plot("rows", ax=pyplot.subplots()[1])
    result = grid() if second == "heat map" else swept(latency=["5..6", "6..7"])
    with pytest.warns(Notice, match="cannot be combined with the earlier plot"):
        result.plot(ax=axes)


def test_a_sweep_is_plotted_with_the_keywords_of_top():
    top, plot = (inspect.signature(getattr(grid(), name)).parameters for name in ("top", "plot"))
    assert all(plot[name].default == top[name].default for name in top)


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"metric": "mean"}, "--by mean"),
        ({"metric": "messages", "largest": True}, "--by messages --largest"),
        ({"where": "latency=25"}, "--where latency=25"),
        ({"where": ["mean<1s"], "metric": "p50"}, "--where mean<1s --by p50"),
        ({"frontier": "split_first_term"}, "--frontier split_first_term"),
        ({"frontier": "split_first_term", "count": 1}, "--frontier split_first_term -n 1"),
        ({"per": "latency,nodes"}, "--per latency,nodes"),
    ],
)
def test_a_sweep_draws_what_the_command_draws(arguments, words, tmp_path):
    vary = {"election.low": LOWS, "latency": [1, 25], "nodes": [3, 5]}
    with raftfast.sweep("paper", tmp_path / "r.db", vary=vary, trials=100) as points:
        points.plot(tmp_path / "method.svg", **arguments)
        points.plot(tmp_path / "default.svg")
    command("top", "r.db", *words.split(), "--plot", "command.svg", cwd=tmp_path)
    drawn = {path.stem: path.read_text("utf-8") for path in tmp_path.glob("*.svg")}
    assert drawn["command"] == drawn["method"] != drawn["default"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"y": "mean"}, "^y: .* to plot a metric, use metric= instead of y=$"),
        ({"per": "latency", "x": "latency"}, "^x: cannot be combined with per or frontier"),
        ({"worst": True}, "^worst: cannot be plotted"),
        ({"count": 0}, "^count: value 0: must be 1 or more"),
        ({"color": "reddish"}, '^color: value "reddish": must be a matplotlib colour'),
        ({"per": "loss"}, '^per: value "loss": not a swept key'),
    ],
)
def test_an_error_names_the_argument(arguments, message):
    with pytest.raises(InputError, match=message):
        grid().plot(**arguments)


@pytest.mark.parametrize("kind", KINDS)
def test_a_plot_works_in_the_axes_of_mpl_toolkits(kind):
    figure = pyplot.figure(figsize=(14, 10))
    host = host_subplot(111, figure=figure)
    for axes in (host, inset_axes(host, "50%", "50%")):
        plot(kind, ax=axes)
        assert axes.has_data()
    figure.savefig(io.BytesIO(), dpi=20)


def test_a_second_plot_keeps_an_inverted_axis():
    figure, axes = pyplot.subplots()
    try:
        run().plot(ax=axes)
        axes.invert_xaxis()
        before = given_axes._View.of(axes.xaxis)
        given_axes._cover(axes, "x", before, has_earlier_plot=True)
        assert axes.xaxis_inverted()
    finally:
        pyplot.close(figure)
