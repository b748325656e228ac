"""A numeric --x draws a line for each value of one other key."""

import pytest
from matplotlib import pyplot

import raftfast
from raftfast.output.plots.heat_map import Layout
from raftfast.output.plots.style import COLOURS, FAINT, INK
from raftfast.output.plots.sweep import draw_sweep
from raftfast.output.plots.sweep_columns import Marks
from tests.support.figures import subtitle

MEAN = "election_ms.mean"
pytestmark = pytest.mark.slow


def swept(**vary):
    return raftfast.sweep(vary={**vary, "nodes": [7, 3, 5]}, trials=20)


def curves(axes):
    return [line.get_xydata().tolist() for line in axes.lines if line.get_linestyle() == "-"]


@pytest.mark.parametrize(
    ("vary", "keys", "count"),
    [
        ({}, {"x": "nodes"}, 1),
        ({"latency": [1, 2, 3, 4, 5, 6]}, {"x": "nodes"}, 6),
        ({"latency": [1, 2, 3, 4, 5, 6, 7]}, {"x": "nodes"}, 0),
        ({"latency": [1, 2]}, {"x": "nodes", "y": "latency"}, 0),
        ({"latency": ["1..2", "2..4"]}, {"x": "latency"}, 0),
        ({"latency": [1, 2], "loss": [0, 0.01]}, {"x": "nodes"}, 0),
    ],
)
def test_other_layouts_stay_heat_maps(vary, keys, count):
    with swept(**vary) as result:
        result.plot(**keys)
    assert len(curves(pyplot.gcf().axes[0])) == count
    pyplot.close("all")


def test_an_error_names_the_argument():
    with swept(latency=[1, 2]) as result, pytest.raises(raftfast.InputError, match=r"^facet: "):
        result.plot(x="nodes", facet="latency")


def test_lines_have_the_values_intervals_and_marks_of_the_filtered_points():
    marks = Marks(points=[0], tied=[1], meaning="the winner", failing=[5])
    with swept(loss=[0, 0.01], latency=[1, 9]) as result:
        layout = Layout("cluster.nodes")
        figure = draw_sweep(result, MEAN, "", "", where=["loss=0"], layout=layout, marks=marks)
        points = [list(pair) for pair in zip(result["cluster.nodes"], result[MEAN], strict=True)]
        lows = result[f"{MEAN}.low"][:6].tolist()
    (axes,) = figure.axes
    assert curves(axes) == [sorted(points[:3]), sorted(points[3:6])]
    assert [text.get_text() for text in axes.get_legend().get_texts()] == ["1", "9"]
    assert [segment[0, 1] for segment in axes.collections[0].get_segments()] == lows
    marked = {line.get_color(): line.get_xydata().tolist() for line in axes.lines[2:]}
    assert marked == {COLOURS[1]: [points[0]], FAINT: [points[1]], INK: [points[5]]}


@pytest.mark.parametrize("others", [{}, {"loss": [0, 0.01]}])
def test_a_key_that_is_tied_to_x_does_not_prevent_lines(others):
    tied = {"latency": ["1..2", "2..3", "3..4"], "nodes": [7, 3, 5]}
    with raftfast.sweep({"zip": [tied], "sweep": others}, trials=20) as result:
        axes = result.plot(x="nodes")
        points = zip(result["nodes"], result["p99"], strict=True)
        assert sorted(point for curve in curves(axes) for point in curve) == sorted(
            map(list, points)
        )
    assert len(curves(axes)) == 1 + len(others)
    assert axes.get_xlabel() == "nodes"
    assert "horizontal axis also varies latency_ms" in subtitle(axes.figure)
    pyplot.close("all")


def test_no_line_joins_points_that_differ_only_in_a_tied_key():
    tied = {"latency": [1, 2, 3], "nodes": [3, 3, 5]}
    with raftfast.sweep({"zip": [tied], "sweep": {"loss": [0, 0.01]}}, trials=20) as result:
        assert not curves(result.plot(x="nodes"))
    pyplot.close("all")
