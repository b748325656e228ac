"""The plot of many sides, and plots in the caller's axes."""

import numpy as np
import pytest

import raftfast

pyplot = pytest.importorskip("matplotlib.pyplot")
pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")


def labels(axes):
    return [label.get_text() for label in axes.get_yticklabels()]


def values(axes):
    (beside,) = axes.child_axes
    return dict(zip(labels(axes), labels(beside), strict=True))


@pytest.mark.slow
def test_every_strategy_has_a_row_and_one_without_a_leader_does_not_set_the_scale():
    compared = raftfast.compare("paper", strategies="all", trials=100, metrics=["mean", "p99"])
    mean, p99, curves = compared.plot()
    rows = values(mean)
    assert len(rows) == len(compared.sides)
    assert (next(iter(rows)), rows["fixed"]) == ("dynatune", "no leader")
    uniform, slots = (compared[x].estimate("election_ms.mean").value for x in ("uniform", "slots"))
    assert rows["uniform (reference)"] == f"{uniform:.0f}"
    assert rows["slots"] == f"{slots:.0f} (\N{MINUS SIGN}{100 * (1 - slots / uniform):.0f} %)"
    assert max(axes.get_xlim()[1] for axes in (mean, p99, curves)) < 2500
    assert len(curves.get_legend().texts) == 4


@pytest.mark.slow
def test_of_too_many_sides_the_best_and_the_reference_are_drawn():
    compared = raftfast.compare("paper", vary={"latency": list(range(50, 0, -1))}, trials=20)
    names = labels(compared.plot()[0])
    assert len(names) == 40
    assert (names[0], names[-1]) == ("latency_ms=50 (reference)", "latency_ms=1")


@pytest.mark.slow
def test_measured_times_are_sorted_and_those_without_a_leader_come_last():
    times = [np.arange(30.0) + ms for ms in (300, 100, np.inf, 500, 200, 400)]
    mean, _, _ = raftfast.compare(*times, names=list("abcdef")).plot()
    assert labels(mean) == ["b", "e", "a (reference)", "f", "d", "c"]
    assert values(mean)["c"] == "no leader"


@pytest.mark.slow
@pytest.mark.parametrize(
    "make",
    [
        lambda: raftfast.run("paper", trials=50),
        lambda: raftfast.trace("paper"),
        lambda: raftfast.sweep("paper", vary={"nodes": [3, 5]}, trials=50),
        lambda: raftfast.sweep("paper", vary={"nodes": [3, 5], "loss": [0, 0.1]}, trials=50),
        lambda: raftfast.compare([1.0, 2.0, 3.0], [2.0, 3.0, 4.0]),
    ],
)
def test_a_single_panel_is_drawn_in_the_given_axes(make):
    figure, (left, right) = pyplot.subplots(1, 2)
    assert make().plot(ax=right) is right
    assert right.has_data()
    assert right.get_title()
    assert not left.has_data()
    assert (pyplot.get_fignums(), figure.get_suptitle()) == ([figure.number], "")


def test_a_plot_with_several_panels_rejects_given_axes():
    figure, axes = pyplot.subplots()
    with pytest.raises(raftfast.InputError, match="ax: needs a plot with a single panel"):
        raftfast.compare("paper", "etcd", trials=20).plot(ax=axes)
    assert figure.axes == [axes]
