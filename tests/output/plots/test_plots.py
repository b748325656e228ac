"""`--plot` and the functions that draw: what the pictures show, and that all of it fits."""

import io
import subprocess
import sys
from pathlib import Path
from typing import Any

import matplotlib
import numpy as np
import pytest
from matplotlib.figure import Figure
from matplotlib.text import Text

import raftfast as package
from raftfast.errors import InputError
from raftfast.output.plots import style
from raftfast.output.plots.comparison import draw_comparison
from raftfast.output.plots.cumulative import draw_run
from raftfast.output.plots.heat_map import Layout
from raftfast.output.plots.sweep import draw_sweep
from raftfast.output.plots.sweep_columns import value_label
from raftfast.output.reports.compare.plot_values import curves_of, shown_pairs
from raftfast.scenarios.keys.short_keys import short_name
from raftfast.sweeps.analysis.bins import Span
from raftfast.sweeps.results import SweepResult
from raftfast.sweeps.runner import sweep
from raftfast.sweeps.specs.axes import parse_list
from raftfast.sweeps.specs.spec import Spec
from raftfast.tuning.output.plots import draw_tuning
from tests.support.command import environment, raftfast
from tests.support.figures import assert_fits, subtitle

ETCD: dict[str, Any] = {"preset": "etcd-3.5"}
CUT = {**ETCD, "stop": {"limit_ms": 1100}}
NEVER = {**ETCD, "stop": {"limit_ms": 500}}
NO_SPREAD = {"cluster": {"nodes": 1}, "timeouts": {"election_ms": [150, 150], "timer": "fixed"}}
STEADY = {**ETCD, "scenario": {"kind": "steady"}, "stop": {"duration_ms": 3000}}
LONG = f"A finding that costs ${'; with many words' * 20}, and another $."
"""Too long for a title, and with what matplotlib would take for a formula."""


def written(figure: Figure) -> list[str]:
    """All texts of a figure."""
    return [text.get_text() for text in figure.findobj(Text) if text.get_text()]  # type: ignore[attr-defined]


def test_a_run_is_plotted_as_its_cumulative_distribution() -> None:
    result = package.run(ETCD, trials=2000)
    figure = draw_run(result, "A leader at last.", "5 servers")
    curve, *marks = figure.axes[0].lines
    elections = np.sort(result.samples["election_ms"])
    for time, share in zip(*map(np.asarray, curve.get_data()), strict=True):
        assert share == pytest.approx(100 * np.searchsorted(elections, time, "right") / 2000)
    entry = result.summary()["metrics"]["election_ms"]
    drawn = [tuple(np.asarray(mark.get_xdata()).tolist()) for mark in marks]
    assert drawn == [
        (*entry["ci95"]["p50"],),
        (entry["p50"],),
        (*entry["ci95"]["p99"],),
        (entry["p99"],),
    ]
    facts = "Simulated with raftfast: 5 servers; shaded: 95 % confidence"
    assert {"A leader at last.", facts, "time from the crash to a new leader (ms)"} <= {
        *written(figure)
    }
    assert f"half within {entry['p50']:.0f} ms" in written(figure)


@pytest.mark.slow
def test_the_confidence_band_covers_the_curve_of_a_larger_run() -> None:
    band = draw_run(package.run(ETCD, trials=200), "", "").axes[0].collections[0]
    vertices = band.get_paths()[0].vertices
    elections = np.sort(package.run(ETCD, trials=50_000, seed=2).samples["election_ms"])
    inside = 0
    times = np.unique(vertices[:, 0])
    for time in times:
        ends = vertices[vertices[:, 0] == time, 1]
        share = 100 * np.searchsorted(elections, time, "right") / elections.size
        inside += ends.min() <= share <= ends.max()
    assert inside > 0.8 * times.size


def test_a_curve_ends_at_the_limit() -> None:
    result = package.run(CUT, trials=500)
    figure = draw_run(result, "", "")
    times, shares = figure.axes[0].lines[0].get_data()
    assert times[-1] == 1100
    assert shares[-1] == pytest.approx(100 - result.censored / 5)
    assert f"{result.censored / 5:.3g} % were still electing" in written(figure)
    assert not any("99 %" in text for text in written(figure))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "trials"),
    [
        (ETCD, 1),
        (CUT, 300),
        (NEVER, 50),
        pytest.param(NO_SPREAD, 50, marks=pytest.mark.slow),
        pytest.param(STEADY, 20, marks=pytest.mark.slow),
    ],
)
def test_the_plot_of_any_run_fits_its_figure(scenario: dict[str, Any], trials: int) -> None:
    assert_fits(draw_run(package.run(scenario, trials=trials), LONG, LONG))


def compared(count: int, scenario: dict[str, Any], trials: int = 200) -> package.Compared:
    sides = [
        package.Scenario.from_dict({**scenario, "cluster": {"nodes": 3 + i}}) for i in range(count)
    ]
    names = [f"cluster.nodes={3 + i}, of a scenario with a long name" for i in range(count)]
    return package.compare(*sides, names=names, trials=trials)


def plot_values(comparison):
    return curves_of(comparison), shown_pairs(comparison, comparison.pairs)


@pytest.mark.slow
def test_a_comparison_has_all_scenarios_and_their_differences() -> None:
    comparison = compared(3, ETCD)
    figure = draw_comparison(
        *plot_values(comparison), "Best.", "", lambda name: name.partition(",")[0]
    )
    curves, *differences, legend = figure.axes
    names = [text.get_text() for text in legend.get_legend().get_texts()]
    assert (
        names
        == [line.get_label() for line in curves.lines]
        == ["cluster.nodes=3", "cluster.nodes=4", "cluster.nodes=5"]
    )
    means = [pair.rows[0] for pair in comparison.pairs]
    assert differences[0].get_title("left") == "election time, mean (ms)"
    drawn = [line.get_xdata() for line in differences[0].lines[1:]]
    assert [tuple(x) for x in drawn[::2]] == [row.ci95 for row in means]
    assert [x[0] for x in drawn[1::2]] == [row.difference for row in means]
    colours = [line.get_color() for line in differences[0].lines[1::2]]
    assert colours == [line.get_color() for line in curves.lines[1:]]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "scenario", "trials"),
    [
        (2, CUT, 200),
        pytest.param(3, STEADY, 20, marks=pytest.mark.slow),
        pytest.param(30, ETCD, 1, marks=pytest.mark.slow),
    ],
)
def test_the_plot_of_any_comparison_fits_its_figure(
    count: int, scenario: dict[str, Any], trials: int
) -> None:
    assert_fits(draw_comparison(*plot_values(compared(count, scenario, trials)), LONG, LONG))


def swept(*lists: str, trials: int = 100, **tables: Any) -> SweepResult:
    spec = Spec.from_dict({"base": ETCD, **tables}, axes=[*map(parse_list, lists)])
    return sweep(spec.replace(trials=trials), None, jobs=1, executor="threads")


def test_one_key_with_numbers_is_a_line_with_intervals() -> None:
    tables = {"sweep": {"cluster.nodes": [7, 3, 5, 9]}, "exclude": [{"cluster.nodes": 5}]}
    with swept(**tables) as result:
        axes = draw_sweep(result, "election_ms.p50", "", "").axes[0]
        p50, low, high = (result[f"election_ms.p50{end}"] for end in ("", ".low", ".high"))
    intervals, dots = axes.collections
    assert dots.get_offsets().tolist() == [[7, p50[0]], [3, p50[1]], [None, None], [9, p50[2]]]
    assert [path.vertices[:, 1].tolist() for path in intervals.get_paths()] == [
        [*ends] for ends in zip(low, high, strict=True)
    ]
    assert axes.lines[0].get_xdata().tolist() == [3, 5, 7, 9]
    (hatched,) = axes.patches
    assert hatched.get_hatch()
    assert (hatched.get_x(), hatched.get_width()) == (4, 2)
    assert (axes.get_xlabel(), axes.get_ylabel()) == ("nodes", "election time, p50 (ms)")


def test_points_that_do_not_meet_a_condition_are_left_out() -> None:
    with swept("cluster.nodes=3,5,7") as result:
        where = ["cluster.nodes>=5"]
        figure = draw_sweep(result, "election_ms.p50", "", "etcd", where=where)
    axes = figure.axes[0]
    assert not axes.patches
    assert axes.get_xlim()[0] > 4
    assert axes.collections[1].get_offsets()[:, 0].tolist() == [5, 7]
    assert subtitle(figure) == "The plot shows only the points with cluster.nodes>=5."


def test_other_values_and_named_points_have_a_row_each() -> None:
    points = [{"name": "two\tdisks", "preset": "paper"}]
    with swept("timeouts.election_ms=[600,1200],[500,1000]", point=points) as result:
        axes = draw_sweep(result, "rate.split_first_term", "", "").axes[0]
        rates = result["rate.split_first_term"]
    labels = [label.get_text() for label in axes.get_yticklabels()]
    assert labels == ["600..1200", "500..1000", r"two\tdisks"]
    assert axes.collections[1].get_offsets().tolist() == [[100 * x, i] for i, x in enumerate(rates)]


@pytest.mark.slow
def test_two_keys_are_a_heat_map() -> None:
    lists = ("cluster.nodes=3,5,7", "timeouts.election_ms=[1000,2000],[500,1000]")
    with swept(
        *lists, exclude=[{"cluster.nodes": 3, "timeouts.election_ms": [500, 1000]}]
    ) as result:
        figure = draw_sweep(result, "election_ms.mean", "", "")
        means = result["election_ms.mean"]
    axes, bar = figure.axes
    (cells,) = axes.collections
    colours = cells.get_array()
    places = [(0, 0), (0, 1), (1, 1), (0, 2), (1, 2)]
    brightness = [colours[place][:3].sum() for place in places]
    assert np.argsort(brightness).tolist() == np.argsort(-means).tolist()
    assert colours[1, 0, 3] == 0
    assert axes.patch.get_hatch()
    assert {f"{mean:.0f}" for mean in means} <= {text.strip("~") for text in written(figure)}
    (best,) = axes.patches
    assert best.get_xy() == (2, 1)
    assert bar.get_ylabel() == "election time, mean (ms)"


@pytest.mark.slow
def test_more_keys_are_small_multiples_around_the_best_point() -> None:
    losses = ",".join(str(k / 100) for k in range(5))
    lists = (
        f"network.loss={losses}",
        "cluster.nodes=3,4,5,6",
        "node.drift_ppm=0,1,2,3",
        "seed=1,2,3,4",
    )
    with swept(*lists, trials=2) as result:
        (best,) = result.top("messages", 1)
        figure = draw_sweep(result, "messages.mean", "", "")
    titles = [axes.get_title("left") for axes in figure.axes[:-1]]
    assert titles == [f"drift_ppm = {k}" for k in range(4)]
    assert subtitle(figure).endswith(f"only the points with seed = {best['seed']}.")


LISTS = ("network.loss=0,0.1,0.2,0.3", "cluster.nodes=3,5", "seed=1,2,3", "node.drift_ppm=0,1,2,3")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("chosen", "x", "y", "panels", "held"),
    [
        # By importance: as many panels as fit.
        ({}, "cluster.nodes", "network.loss", 3, "node.drift_ppm"),
        ({"x": "node.drift_ppm"}, "node.drift_ppm", "cluster.nodes", 4, "seed"),
        ({"y": "seed", "facet": "cluster.nodes"}, "network.loss", "seed", 2, "node.drift_ppm"),
    ],
)
def test_keys_are_assigned_to_axes_by_importance_or_by_option(
    chosen: dict[str, str], x: str, y: str, panels: int, held: str
) -> None:
    order = ["cluster.nodes", "network.loss", "seed", "node.drift_ppm"]
    with swept(*LISTS, trials=2) as result:
        layout = Layout(**chosen, order=order)
        figure = draw_sweep(result, "messages.mean", "A title.", "facts", layout=layout)
    axes = figure.axes[:-1]
    assert "".join(one.get_xlabel() for one in axes) == short_name(x)
    assert "".join(one.get_ylabel() for one in axes) == short_name(y)
    assert len([one for one in axes if one.get_visible()]) == panels
    assert subtitle(figure).startswith(f"The plot shows only the points with {short_name(held)} = ")
    assert subtitle(figure).count(" = ") == 1
    if "facet" in chosen:  # test_the_plot_of_any_sweep_fits_its_figure has the others.
        assert_fits(figure)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("chosen", "says"),
    [
        (
            {"x": "network.los"},
            '--x: value "network.los": does not vary; did you mean network.loss',
        ),
        ({"x": "seed", "y": "seed"}, '--y: value "seed": varies together with the key of --x'),
        ({"facet": "seed"}, "--facet: needs 3 keys that vary, not 2"),
    ],
)
def test_invalid_axis_assignments_are_rejected(chosen: dict[str, str], says: str) -> None:
    with swept("seed=1,2", "network.loss=0,0.1") as result, pytest.raises(InputError, match=says):
        Layout(**chosen).check(result.spec.parts.axes)


SAMPLE = {
    "points": 20,
    "keys": {
        "network.loss": {"log": [0.001, 0.2]},
        "cluster.nodes": {"int": [3, 5]},
        "timeouts.timer": {"choice": ["keep", "redraw"]},
    },
}


@pytest.mark.slow
def test_random_points_are_drawn_as_the_median_of_bins() -> None:
    with swept(sample={**SAMPLE, "points": 400}, trials=10) as result:
        panels = draw_sweep(result, "messages.mean", "", "").axes
        nodes, messages = result["cluster.nodes"], result["messages.mean"]
        layout = Layout("network.loss", "cluster.nodes", "timeouts.timer")
        assert_fits(maps := draw_sweep(result, "messages.mean", "", "", layout=layout))
    assert [axes.get_xlabel() for axes in panels] == ["loss", "nodes", "timer"]
    assert [axes.get_xscale() for axes in panels] == ["log", "linear", "linear"]
    medians = [np.quantile(messages[nodes == x], 0.5, method="nearest") for x in (3, 4, 5)]
    assert panels[1].lines[0].get_ydata().tolist() == medians
    assert {tick.get_text() for tick in panels[2].get_xticklabels()} == {"keep", "redraw"}
    assert {"timer = keep", "0.001\N{EN DASH}0.002"} <= {*written(maps)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lists", "tables"),
    [
        (["network.loss=0,0.3,0.6"], {"base": CUT}),
        (["timeouts.election_ms=[600,1200],[500,1000]"], {"base": NEVER}),
        (
            ["preset=etcd-3.5,consul"],
            {"point": [{"name": "many words " * 9, "preset": "tikv"}]},
        ),
        pytest.param(
            ["network.loss=0,0.3,0.6", "preset=etcd-3.5,refloated-combo"],
            {"base": {}},
            marks=pytest.mark.slow,
        ),
        pytest.param(
            ["cluster.nodes=3,4,5", "network.loss=0,0.1", "seed=1,2,3,4,5"],
            {},
            marks=pytest.mark.slow,
        ),
        pytest.param([], {"sample": SAMPLE}, marks=pytest.mark.slow),
    ],
)
def test_the_plot_of_any_sweep_fits_its_figure(lists: list[str], tables: dict[str, Any]) -> None:
    with swept(*lists, trials=20, **tables) as result:
        assert_fits(draw_sweep(result, "election_ms.p99", LONG, LONG))


@pytest.mark.parametrize(
    ("value", "label"),
    [
        ([600, 1200], "600..1200"),
        (Span(0.5, 1), "0.5\N{EN DASH}1"),
        ([1, 2, 3], "[1,2,3]"),
        (True, "true"),
        (None, "none"),
        ("/tmp/lan.toml", "lan.toml"),
        ({"uniform": [1, 2]}, "1..2"),
        ("x" * 50, f"{'x' * 13}\N{HORIZONTAL ELLIPSIS}{'x' * 14}"),
    ],
)
def test_values_have_short_labels(value: object, label: str) -> None:
    assert value_label("timeouts.election_ms", value) == label


@pytest.mark.slow
def test_plots_neither_use_nor_change_the_matplotlib_style_of_the_user() -> None:
    result = package.run(ETCD, trials=20)
    before = draw_run(result, "A", "b").axes[0]
    with matplotlib.rc_context({"text.color": "white", "axes.facecolor": "black"}):
        axes = draw_run(result, "A", "b").axes[0]
        assert matplotlib.rcParams["text.color"] == "white"
    assert axes.get_facecolor() == before.get_facecolor()
    assert axes.texts[0].get_color() == before.texts[0].get_color() == style.INK


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "begin"),
    [
        ("svg", b"<?xml"),
        pytest.param("png", b"\x89PNG", marks=pytest.mark.slow),
        pytest.param("pdf", b"%PDF", marks=pytest.mark.slow),
    ],
)
def test_equal_plots_are_equal_files(form: str, begin: bytes) -> None:
    result = package.run(ETCD, trials=20)
    files = [io.BytesIO(), io.BytesIO()]
    for file in files:
        style.save(draw_run(result, "A", "b"), file, form)
    assert files[0].getvalue() == files[1].getvalue()
    assert files[0].getvalue().startswith(begin)


@pytest.mark.slow
def test_run_prints_the_same_with_a_plot(tmp_path: Path) -> None:
    plot_path = tmp_path / "a.PNG"
    arguments = ("run", "-n", "50", "--format", "md")
    done = raftfast(*arguments, "--plot", str(plot_path))
    assert (done.returncode, done.stderr) == (0, "")
    printed = (text.splitlines() for text in (done.stdout, raftfast(*arguments).stdout))
    # Only the speed differs.
    assert len({"\n".join(x for x in lines if "trials in" not in x) for lines in printed}) == 1
    assert plot_path.read_bytes().startswith(b"\x89PNG")


def test_invalid_plot_paths_are_rejected_before_simulating(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refusal(path: Path) -> str:
        done = raftfast("run", "missing.toml", "--plot", str(path))
        assert (done.returncode, done.stdout) == (2, "")
        return done.stderr.replace(f"{tmp_path}/", "")

    assert refusal(tmp_path / "a.gif") == "raftfast: --plot: a.gif: must end in .svg, .png, .pdf\n"
    assert refusal(tmp_path / "b" / "a.svg").endswith("--plot: its directory does not exist\n")
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None)
    needed = "raftfast: --plot: a.svg: needs matplotlib: pip install matplotlib\n"
    assert refusal(tmp_path / "a.svg") == needed


def test_a_file_is_written_completely_or_not_at_all(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def save(figure: Figure, file: Any, **how: Any) -> None:
        file.write(b"<?xml")
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(Figure, "savefig", save)
    plot_path = tmp_path / "a.svg"
    plot_path.write_text("old", "utf-8")
    done = raftfast("run", "-n", "50", "--plot", str(plot_path))
    assert done.returncode == 2
    assert done.stderr.endswith("a.svg: --plot: cannot be written: No space left on device\n")
    assert "The median election" in done.stdout
    assert [(path.name, path.read_text("utf-8")) for path in tmp_path.iterdir()] == [
        ("a.svg", "old")
    ]


@pytest.mark.slow
def test_a_run_without_a_plot_does_not_import_matplotlib() -> None:
    code = (
        "import sys; from raftfast.cli import main; main(['run', '-n', '9']); print(*sys.modules)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, env=environment()
    )
    modules = done.stdout.splitlines()[-1].split()
    assert "numpy" in modules
    assert "matplotlib" not in modules


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_a_recommendation_shows_the_trade_off_of_each_timeout():
    found = package.tune(sorted((Path(package.__file__).parent / "clusters/sample").iterdir()))
    figure = draw_tuning(found, "a title", "facts")
    assert_fits(figure)
    (axes,) = figure.axes
    labels = [text.get_text() for text in axes.texts]
    best = found.best.settings["election-timeout"]
    assert labels[1:] == ["1000 (now)", f"{best} (use)", f"{2 * best}", f"{4 * best}"]
    known, extrapolated = axes.lines[:2]
    assert (known.get_linestyle(), extrapolated.get_linestyle()) == ("-", "--")
    # The longest stall was 1.7 s.
    assert len(known.get_xdata()) == sum(one.timeout_ms <= 1740 for one in found.options)
    assert known.get_xdata()[-1] == extrapolated.get_xdata()[0]
