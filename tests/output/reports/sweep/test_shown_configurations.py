"""Which configurations of a sweep the table and the plot show, and how they are marked."""

import pytest
from matplotlib import pyplot

import raftfast
from raftfast.output.pages.notebook import report
from tests.output.content import assert_says
from tests.support.command import raftfast as command
from tests.support.figures import subtitle

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("rough_rates", "short_runs")]

NOTE = "Rows that differ only in heartbeat_ms, which has little effect on the mean election time"
LOWS = [200, 300, 400, 500, 600, 700]


def recommended(lows, **other):
    vary = {"election.low": lows, **other}
    points = raftfast.sweep("paper", under="leader-crash", vary=vary, trials=200)
    return points.recommend("mean", where="split_first_term<50%")


def shown_lows(recommendation):
    labels = [label.get_text() for label in recommendation.plot()[0].get_yticklabels()]
    pyplot.close("all")
    return [int(label.removeprefix("~ ").partition("..")[0]) for label in labels], labels


def test_a_key_of_little_effect_gets_one_row_for_each_value_of_the_others():
    recommendation = recommended(LOWS, heartbeat=[10, 12, 14, 16, 18])
    lows, labels = shown_lows(recommendation)
    assert lows == LOWS
    text = str(recommendation)
    assert_says(report(recommendation), NOTE, is_verbose=True)
    assert [text.count(f"  {low}..{2 * low} ") for low in LOWS] == [1] * len(LOWS)
    checked = {row["timeouts.election_ms.low"] for row in recommendation.rows() if row["qualifies"]}
    assert checked == set(LOWS)
    assert "unchecked" not in text and not any(label.endswith("?") for label in labels)


def test_the_text_refers_to_no_mark_that_the_table_leaves_out():
    text = " ".join(str(recommended(LOWS, heartbeat=[10, 10.1, 10.2])).split())
    assert "configurations (with another heartbeat_ms)" in text
    assert "~" not in text


@pytest.mark.parametrize(
    ("lows", "heartbeats"),
    [
        pytest.param(LOWS, [10, 12, 14, 150], id="one value has an effect"),
        pytest.param(LOWS[:4], [10, 12, 14, 16], id="small sweep"),
        pytest.param([200, 201, 202, 203, 204], [10, 12, 14, 16], id="no key has an effect"),
    ],
)
def test_other_sweeps_list_their_best_rows(lows, heartbeats):
    recommendation = recommended(lows, heartbeat=heartbeats)
    shown, _ = shown_lows(recommendation)
    assert shown.count(200) > 1
    assert_says(report(recommendation), "Use ", lacks=["little effect"], is_verbose=True)


@pytest.mark.parametrize("layout", ["", "--x election.low", "--x latency --y election.low"])
@pytest.mark.parametrize(("metric", "is_other"), [("messages", True), ("p99", False)])
def test_a_mark_names_the_metric_that_chose_it(metric, is_other, layout, tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr("raftfast.cli.output.write", lambda figure, _: figures.append(figure))
    line = f"sweep -L election.low=200,400 -L latency=1,2 -n 50 --metrics {metric} {layout}"
    command(*line.split(), "--plot", "p.svg", cwd=tmp_path)
    caption = " ".join(figures[0].get_supxlabel().split())
    assert ("chosen by the p99 election time" in caption) == is_other
    assert ("stable" in subtitle(figures[0])) != is_other
    assert ("recommended" in caption) != is_other
