"""What notebooks need: scenarios by their names, results as tables, pictures, data frames."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import matplotlib
import pandas as pd
import pytest
from matplotlib import pyplot

import raftfast
from raftfast import InputError
from tests.support.command import raftfast as command

pl = pytest.importorskip("polars")  # Wine cannot load it.

LOGS = Path(raftfast.__file__).parent / "clusters/sample"
SWEEP = {"trials": 50, "sweep": {"cluster.nodes": [3, 5, 7], "timeouts.timer": ["redraw", "keep"]}}
METRICS = ["messages", "rate.censored"]

RESULTS: dict[str, tuple[Callable[[], Any], str, int]] = {
    "run": (lambda: raftfast.run("etcd-3.5", trials=50), "election_ms", 50),
    "compare": (
        lambda: raftfast.compare("etcd-3.4", "etcd-3.5", "paper", trials=50, metrics=METRICS),
        "ci95_low",
        2 * len(METRICS),
    ),
    "sweep": (lambda: raftfast.sweep(SWEEP, jobs=1), "timeouts.timer", 6),
    "tune": (lambda: raftfast.tune(LOGS.iterdir()), "failover_ms", 4),
}
"""How to get each kind of result, and a column and the number of rows of its data frame."""


@pytest.fixture(scope="module", params=RESULTS)
def found(request: pytest.FixtureRequest) -> tuple[Any, str, int]:
    make, column, rows = RESULTS[request.param]
    return make(), column, rows


def test_presets_and_files_are_given_by_name(tmp_path: Path) -> None:
    path = tmp_path / "mine.toml"
    path.write_text('preset = "etcd-3.5"\ncluster.nodes = 3\n', "utf-8")
    compared = raftfast.compare("etcd-3.5", path, {"name": "small"}, trials=50)
    assert [side.name for side in compared.sides] == ["etcd-3.5", str(path), "small"]
    assert compared.sides[0].digest == raftfast.run("etcd-3.5", trials=50).digest
    with pytest.raises(InputError, match=r"^etcd-35: neither a preset nor a file; did you mean"):
        raftfast.compare("etcd-3.5", "etcd-35")


@pytest.mark.sampled
def test_a_result_shows_itself_without_other_packages(
    found: tuple[Any, str, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    result, _, _ = found
    for name in ("pandas", "matplotlib", "matplotlib.pyplot"):
        monkeypatch.setitem(sys.modules, name, None)
    assert "<td" in result._repr_html_()
    assert "\n" not in repr(result) and len(repr(result)) < 120
    with pytest.raises(InputError, match="needs pandas: pip install pandas"):
        result.to_pandas()
    with pytest.raises(InputError, match="needs matplotlib: pip install matplotlib"):
        result.plot()


@pytest.mark.sampled
def test_a_result_draws_itself_where_notebooks_see_it(found: tuple[Any, str, int]) -> None:
    result, _, _ = found
    matplotlib.use("agg")
    axes = result.plot()
    first = axes[0] if isinstance(result, raftfast.Compared) else axes
    assert first.get_figure() is pyplot.gcf()
    assert first.get_xlabel() and pyplot.gcf().get_suptitle()
    pyplot.close()


@pytest.mark.slow
def test_a_result_becomes_a_data_frame(found: tuple[Any, str, int]) -> None:
    result, column, rows = found
    frame = result.to_pandas()
    assert frame[column].size == rows
    for other in (pd, pl):
        data = result.samples if isinstance(result, raftfast.Result) else result.rows()
        assert other.DataFrame(data).shape == frame.shape


@pytest.mark.slow
def test_points_of_a_sweep_are_compared() -> None:
    sweep = raftfast.sweep(SWEEP, jobs=1)
    compared = raftfast.compare(sweep, by="cluster.nodes", metrics=METRICS)
    assert "nodes=7 instead of nodes=3" in compared._repr_html_()
    assert [*compared.to_pandas()["timeouts.timer"].unique()] == ["redraw", "keep"]
    matplotlib.use("agg")
    assert compared.plot()[0].get_title("left") == "messages, mean"
    pyplot.close()
    sweep.close()
    assert sweep._repr_html_() is None


def test_measured_times_are_shown_as_by_the_command(tmp_path: Path) -> None:
    before = [150.0 + i % 90 for i in range(400)]
    after = [1.2 * ms for ms in before]
    for name, times in (("old.csv", before), ("new.csv", after)):
        (tmp_path / name).write_text("\n".join(["election_ms", *map(str, times)]), "utf-8")
    compared = raftfast.compare(after, before, names=["new.csv", "old.csv"], reference="old.csv")
    assert "new.csv is 20 % slower than old.csv" in str(compared)
    assert command("compare", "old.csv", "new.csv", cwd=tmp_path).stdout.startswith(str(compared))
    matplotlib.use("agg")
    axes = compared.plot()
    assert [text.get_text() for text in axes.get_legend().get_texts()] == ["old.csv", "new.csv"]
    pyplot.close()


@pytest.mark.sampled
@pytest.mark.parametrize(
    "words",
    [
        ["run", "--preset", "etcd-3.5", "-n50"],
        ["compare", "etcd-3.4", "etcd-3.5", "paper", "-n50", "--metrics", ",".join(METRICS)],
        ["tune", "--demo"],
    ],
    ids=lambda words: words[0],
)
@pytest.mark.usefixtures("rough_rates")
def test_a_result_prints_what_the_command_prints(words: list[str]) -> None:
    """All but the command that repeats it."""
    shown = str(RESULTS[words[0]][0]()).splitlines()
    printed = command(*words).stdout.splitlines()
    assert len(shown) > 5
    assert [line for line in shown if line not in printed and "trials in" not in line] == []


@pytest.mark.slow
@pytest.mark.usefixtures("without_safeguards")
def test_a_sweep_prints_its_recommendation(tmp_path: Path) -> None:
    close_call = {"trials": 50, "sweep": {"nodes": [3, 5], "election.low": [300, 320]}}
    with raftfast.sweep(close_call, tmp_path / "sweep.db", jobs=1) as sweep:
        printed = command("top", "sweep.db", cwd=tmp_path).stdout.split("\n\n")
        recommendation, table, advice = f"{sweep}\n".split("\n\n")
        assert recommendation.partition("Without")[0] == printed[0].partition("Without")[0]
        assert recommendation.startswith("Use election_ms = 300..600")
        assert table == printed[1]
        assert "raftfast.sweep(" in advice and "raftfast sweep" in printed[-1]
    assert str(sweep) == repr(sweep)


@pytest.mark.slow
def test_lists_and_tables_of_a_sweep_can_be_grouped() -> None:
    keys = {
        "timeouts.election_ms": [[150, 300], [300, 600]],
        "network.latency_ms": [1, {"uniform": [1, 5]}],
    }
    with raftfast.sweep({"trials": 50, "sweep": keys}, jobs=1) as sweep:
        frame = sweep.to_pandas()
        assert next(sweep.rows())["timeouts.election_ms"] == [150, 300]
    table = frame.pivot_table("election_ms.mean", "timeouts.election_ms", "network.latency_ms")
    assert [*table.index] == [(150, 300), (300, 600)]
    assert [*table.columns] == [1, "{ uniform = [1, 5] }"]
    assert (frame["timeouts.election_ms"] == (150, 300)).sum() == 2
