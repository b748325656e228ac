"""Every command's plot, with inputs that make texts collide."""

import re
import shutil

import numpy as np
import pytest

from raftfast import sweep
from raftfast.output.plots import style
from raftfast.output.plots.heat_map import Layout
from raftfast.output.plots.sweep import draw_sampled
from raftfast.output.plots.sweep_caption import Caption
from raftfast.output.plots.sweep_columns import PlottedColumn
from raftfast.sweeps.analysis.selection import GridColumn
from raftfast.sweeps.specs.axes import Axis
from tests.support.command import raftfast
from tests.support.figures import assert_fits

LONG = "a very long name " * 4
TWELVE = " ".join(f"--strategy {'long_name_' * 5}{i}=uniform_ms+{i // 2}" for i in range(12))
DECADES = "timeouts.election_ms=[20,40],[200,400],[2000,4000],[20000,40000],[200000,400000]"
FAST = "-p timeouts.heartbeat_ms=2 -p network.latency_ms=0.1 -p stop.limit_ms=1e7"
FILES = " ".join(f"{'long_name_' * 5}{i}.csv" for i in range(12))
COMMANDS = {
    "series": f"compare {TWELVE} -n 400",
    "decades": f"compare -L {DECADES} {FAST} -n 50",
    "leaderless": "compare etcd-3.5 -L stop.limit_ms=100,1100,1101,9000 -n 400",
    "prices": "compare paper -L timeouts.backoff_ms=1,2,3,4,5,6 --stalls 1/day --stall-ms 50..900",
    "effects": "compare grid.db --by timeouts.election_ms",
    "map": "top grid.db",
    "equal values": "top grid.db --by violations",
    "best": "top grid.db --per timeouts.election_ms,cluster.nodes",
    "frontier": "top grid.db --frontier messages.mean",
    "frontiers": "top grid.db --frontier messages.mean --per cluster.nodes",
    "ranges": "top sample.db --per latency --where over_1s<5%",
    "best ranges": "top sample.db --per latency",
    "sample": "top sample.db",
    "sampled map": "top sample.db --x latency --y election.low",
    "line": f"sweep -L timeouts.election_ms.low=20,21,22,23,2000,200000 {FAST} -n 20",
    "narrow line": "sweep -L network.latency_ms=1000.001,1000.002,1000.003 -n 5",
    "measured": f"compare {FILES}",
    "trace": (
        "trace --trial 0 -p cluster.nodes=12 -p timeouts.election_ms=[150,152] -p "
        "stop.limit_ms=2000"
    ),
    "check": (
        "check --measured long_name_long_name_long_name_long_name_long_name_1.csv --against b.json"
    ),
    "history": f"history {FILES}",
    "rank": (
        "rank paper --strategy slots --strategy uniform --strategy by-log --fixed-parameters "
        "--no-verify -n 200"
    ),
}


@pytest.fixture(scope="module")
def grid(tmp_path_factory):
    path = tmp_path_factory.mktemp("grid") / "grid.db"
    words = f"sweep -L {DECADES} -P cluster.nodes=3..14 {FAST} -n 10 -j 1 -o"
    assert raftfast(*words.split(), str(path)).returncode == 0
    keys = {"latency": {"log": [1, 30]}, "election.low": {"log": [100, 2000]}}
    keys["duplicate"] = {"low": 0, "high": 0.01}
    spec = {"trials": 60, "sample": {"points": 400, "keys": keys}}
    sweep(spec, path.with_name("sample.db"), jobs=1).close()
    return path


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates", "short_runs")
@pytest.mark.parametrize("words", COMMANDS.values(), ids=COMMANDS)
def test_plot_labels_do_not_overlap(words, grid, tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr("raftfast.cli.output.write", lambda figure, _: figures.append(figure))
    for i, name in enumerate(FILES.split()):
        times = 10.0 ** (i // 3) * np.random.default_rng(i // 2).uniform(100, 101, 30)
        (tmp_path / name).write_text("election_ms\n" + "\n".join(map(str, times)), "utf-8")
    shutil.copytree(grid.parent, tmp_path, dirs_exist_ok=True)
    if "b.json" in words:
        raftfast("check", "--measured", FILES.split()[0], "--save", "b.json", cwd=tmp_path)
    done = raftfast(*words.split(), "--plot", "plot.svg", cwd=tmp_path)
    assert len(figures) == 1, done.stderr
    assert_fits(figures[0])


@pytest.mark.slow
@pytest.mark.parametrize(
    "layout",
    [
        pytest.param(Layout(), id="automatic-axes"),
        pytest.param(Layout(x="a"), id="given-x"),
        pytest.param(Layout(x="a", y=LONG), id="given-x-and-y"),
    ],
)
def test_a_hundred_thousand_points_can_be_plotted(layout):
    rng, size = np.random.default_rng(1), 100_000
    a, b = 10 ** rng.uniform(-2, 2, size), rng.uniform(0, 1, size)
    axis = Axis(("a", LONG), (a.tolist(), b.tolist()), None)
    value = np.where(b > 0.9, np.nan, 100 * a)
    cells = GridColumn(value, value, value, np.arange(size), ())
    column = PlottedColumn(
        *(getattr(cells, x) for x in cells.__slots__), "election_ms.p99", False, None
    )
    with style.style():
        figure = draw_sampled([axis], column, Caption(LONG, LONG), layout)
    assert_fits(figure)
    assert layout.y or figure.axes[0].get_yscale() == figure.axes[0].get_xscale() == "log"


def timeouts(count):
    return "election.low=" + ",".join(str(200 + 9 * i) for i in range(count))


PANELS = {1: "", 3: "-L nodes=3,5,7"}
LATENCIES = "-L latency=0.2..0.6ms,15..25ms"
KINDS = {
    "line or map": "sweep -L {values} {panels} -n 5",
    "rows": "sweep -L {ranges} {panels} -n 5",
    "heat map": f"sweep -L {{values}} {LATENCIES} {{panels}} -n 5 --x election.low --y latency",
    "lines": f"sweep -L {{values}} {LATENCIES} -n 5 --x election.low",
    "tall map": f"sweep -L {{values}} {LATENCIES} {{panels}} -n 5 --y election.low --x latency",
    "map of ranges": "sweep -L {ranges} -L loss=0,0.01 {panels} -n 5 --x latency --y loss",
    "configurations": "top r.db --where mean<1s {constraints}",
    "best": "top r.db --per election.low",
    "frontier": "top r.db --frontier messages.mean",
    "effects": "compare r.db --by election.low {metrics}",
    "comparison": "compare -L {values} -n 20 {metrics}",
    "measured": "compare {files}",
    "history": "history {files} {metrics}",
    "check": "check checks.toml --against b.json -n 20 -s 2 --allow-changed",
    "rank": "rank paper {strategies} --fixed-parameters --no-verify -n 100",
    "trace": "trace --trial 0 -p nodes={count}",
    "run": "run -n {count}",
}
COUNTS = dict.fromkeys(KINDS, (2, 20, 200))
# These plots show at most 40 rows, so more values would only take longer to compute.
COUNTS |= dict.fromkeys(["effects", "comparison", "measured"], (2, 20, 45))
COUNTS["check"] = (2, 20, 30)  # This plot has at most 24 rows, unless more are breached.
COUNTS["trace"] = (2, 20)
THREE_PANELS = [
    (kind, 3) for kind, line in KINDS.items() if re.search("{(panels|constraints|metrics)}", line)
]
LAYOUTS = [(kind, 1) for kind in KINDS] + THREE_PANELS


@pytest.mark.slow
@pytest.mark.usefixtures("untimed_checks", "rough_rates", "short_runs")
@pytest.mark.parametrize(
    ("kind", "panels", "count"),
    [(kind, panels, count) for kind, panels in LAYOUTS for count in COUNTS[kind]],
)
def test_each_kind_of_plot_fits_any_number_of_values(kind, count, panels, tmp_path, monkeypatch):
    line = KINDS[kind]
    figures = []
    monkeypatch.setattr("raftfast.cli.output.write", lambda figure, _: figures.append(figure))
    parts = {
        "count": count,
        "values": timeouts(count),
        "ranges": "latency=" + ",".join(f"{i / 20}..{i / 10}" for i in range(1, count + 1)),
        "panels": PANELS[panels],
        "constraints": "--where messages<99" * (panels > 1),
        "metrics": "--metrics mean" + ",p50,p90" * (panels > 1),
        "files": " ".join(f"version-{i}.csv" for i in range(count)),
        "strategies": " ".join(f"--strategy s{i}=uniform_ms+{i}" for i in range(count)),
    }
    for i in range(count):
        times = np.random.default_rng(i).uniform(100, 200 + i, 40)
        (tmp_path / f"version-{i}.csv").write_text("\n".join(map(str, times)), "utf-8")
    if "r.db" in line:
        raftfast(*f"sweep -L {timeouts(count)} -n 20 -j 1 -o r.db".split(), cwd=tmp_path)
    if "b.json" in line:
        tables = "".join(f'[[scenario]]\nname = "cluster {i}"\n' for i in range(count))
        (tmp_path / "checks.toml").write_text(f'thresholds.mean = "<= +5%"\n{tables}', "utf-8")
        raftfast("check", "checks.toml", "--save", "b.json", "-n", "20", cwd=tmp_path)
    done = raftfast(*line.format(**parts).split(), "--plot", "plot.svg", cwd=tmp_path)
    assert len(figures) == 1, done.stderr
    assert_fits(figures[0])


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, 40])
def test_a_heat_map_marks_the_configurations_that_do_not_qualify(count, tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr("raftfast.cli.output.write", lambda figure, _: figures.append(figure))
    lows = ",".join(str(low) for low in [60, *range(400, 399 + count)])
    line = f"sweep -L election.low={lows} -L latency=1,2 -n 20 -j 1 --y latency --plot p.svg"
    raftfast(*line.split(), cwd=tmp_path)
    axes = figures[0].axes[0]
    crosses = sum(len(line.get_xdata()) for line in axes.lines if line.get_marker() == "x")
    assert crosses + sum(text.get_text().startswith("x ") for text in axes.texts) == 2
    assert "x does not qualify" in " ".join(figures[0].get_supxlabel().split())


@pytest.mark.slow
def test_the_plot_of_a_check_fits_200_breaches(tmp_path, monkeypatch, untimed_checks):
    figures = []
    monkeypatch.setattr("raftfast.cli.output.write", lambda figure, _: figures.append(figure))
    limits = "".join(f'thresholds.p{percent} = "<= +5%"\n' for percent in range(30, 70))
    tables = "".join(f'[[scenario]]\nname = "cluster {i}"\n' for i in range(6))
    (tmp_path / "raftfast.toml").write_text(f"trials = 200\n{limits}{tables}", "utf-8")
    raftfast("check", "--save", "b.json", cwd=tmp_path)
    line = "check --against b.json --allow-changed -p scale=2 --plot plot.svg"
    assert raftfast(*line.split(), cwd=tmp_path).returncode == 3
    assert len(figures[0].axes[0].get_yticks()) == 200
    assert_fits(figures[0])
