"""Plots draw their numbers in the right places and units. No figure is rendered here."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

import raftfast
from raftfast.benchmarks.output.plots import DrawnRuns, draw_runs
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import read
from raftfast.comparisons.prices import Price
from raftfast.output.plots import best_points, checks, comparison, style, trade_off
from raftfast.output.plots.cumulative import draw_run
from raftfast.output.plots.heat_map import Layout
from raftfast.output.plots.sweep import draw_sampled
from raftfast.output.plots.sweep_caption import Caption
from raftfast.output.plots.sweep_columns import PlottedColumn
from raftfast.output.reports.compare.plot_values import shown_pairs
from raftfast.runs.long_run.expectation import Expectation
from raftfast.sweeps.analysis.ranking import BestPoints, Group
from raftfast.sweeps.specs.axes import Axis
from tests.output.reports.compare.test_compare_cells import row
from tests.output.reports.compare.test_compare_reports import points


def lines(axes):
    return [np.round(line.get_xydata(), 6).tolist() for line in axes.lines]


def labels(axes):
    return [label.get_text() for label in axes.get_yticklabels()]


def test_differences_of_rates_are_in_percentage_points():
    report = points(*(row("rate.censored", 0.2, 0.2 + x, (x - 0.01, x + 0.02)) for x in (0.1, 0.3)))
    compared = report.compared
    means = shown_pairs(compared, compared.pairs[:1])
    axes = comparison.draw_effects(means, compared.pairs, compared.reference, "", "").axes[0]
    assert lines(axes)[1:] == [[[9, 0], [12, 0]], [[10, 0]]]
    assert axes.collections[0].get_offsets()[:, 0].tolist() == pytest.approx([10, 30])


def test_the_clearest_benchmarks_come_first_as_changes_in_per_cent():
    unclear = row(ratio_ci95=(0.8, 1.05), p_corrected=0.3, verdict="undecided")
    slower = row(value=130.0, ratio_ci95=(1.2, 1.5), verdict="higher")
    (axes,) = checks.draw_changes([("a", unclear), ("b", slower)], "").axes
    assert labels(axes) == ["b", "a"]
    assert lines(axes)[1:] == [[[20, 0], [50, 0]], [[30, 0]], [[-20, 1], [5, 1]], [[-10, 1]]]
    assert [x.get_color() for x in axes.lines[1::2]] == [style.COLOURS[1], style.COLOURS[0]]


def test_runs_are_drawn_with_verdict_and_threshold_and_noise_does_not_set_the_scale():
    noisy = DrawnRuns("a", "ok", False, [[10, 10.5], [10, 11, 65]], [12])
    slower = DrawnRuns("b", "breached", True, [[2, 2], [3, 3]], [2.5])
    (axes,) = draw_runs([noisy, slower], "").axes
    assert labels(axes) == ["b (breached)", "a (ok)"]
    assert axes.get_xlim()[1] < 100
    marks = {(x.get_marker(), x.get_ydata()[0]): list(x.get_xdata()) for x in axes.lines[1:]}
    assert marks["|", 0] == [25]
    assert marks["x", 0] == [50, 50]
    assert marks["x", 1] == pytest.approx([0, 10])
    assert marks[">", 1] == [axes.get_xlim()[1]]


def test_a_check_is_drawn_relative_to_its_baseline():
    (threshold,) = read({"terms.mean": "<= +5%"}, None)["terms.mean"]
    common = {"label": "m", "reference": 200, "threshold": threshold, "has_own_threshold": True}
    passed = SimpleNamespace(title="a", status="ok", value=196, ends=(-8, 2), **common)
    failed = SimpleNamespace(title="b", status="breached", value=240, ends=(30, 60), **common)
    passed.ratio_ends, failed.ratio_ends = (None, None), (1.125, 1.375)
    (axes,) = checks.draw_check([passed, failed], "", "").axes
    assert labels(axes) == ["b: m (breached)", "a: m (ok)"]
    assert lines(axes)[1:5] == [[[12.5, 0], [37.5, 0]], [[20, 0]], [[5, 0]], [[-4, 1], [1, 1]]]


@pytest.mark.parametrize(
    ("metric", "neutral", "text", "bar"),
    [
        ("election_ms.hazard_ratio", 1.0, "<= 1.2", 20),
        ("election_ms.hazard_ratio", 1.0, ">= -10%", -10),
        ("election_ms.faster", 0.5, ">= 0.4", -20),
    ],
)
def test_a_pairwise_limit_is_drawn_relative_to_the_neutral_value(metric, neutral, text, bar):
    (threshold,) = read({metric: text}, None)[metric]
    result = CheckResult("s", metric, threshold, "ok", neutral, neutral, ends=(-0.01, 0.01))
    (axes,) = checks.draw_check([result], "", "").axes
    assert lines(axes)[-1] == [[bar, 0]]


def breach(threshold="<= +10%", scenario="s", **values):
    (parsed,) = read({"terms.mean": threshold}, None)["terms.mean"]
    return CheckResult(scenario, "terms.mean", parsed, "breached", **values)


@pytest.mark.parametrize(
    ("result", "text"),
    [
        (breach(reference=0.0, value=2.0), "0 -> 2, threshold <= +10%"),
        (breach(reference=0.01, value=2.0), "0.01 -> 2, threshold <= +10%"),
        (breach("<= 1", value=2.0, ends=(2.0, 2.0)), "2, threshold <= 1"),
        (breach(words="no trial had a leader"), "no trial had a leader"),
    ],
)
def test_a_breach_without_a_percentage_is_written_in_its_row(result, text):
    passed = replace(breach(reference=1.0, value=1.0), status="ok")
    (axes,) = checks.draw_check([passed, result], "", "").axes
    assert labels(axes) == ["s: terms.mean (breached)", "s: terms.mean (ok)"]
    assert [(label.get_text(), label.get_position()[1]) for label in axes.texts] == [(text, 0)]


@pytest.mark.slow
def test_many_breaches_with_similar_names_all_get_their_own_label():
    names = [f"a long name of a scenario, which has the number {i} in it" for i in range(30)]
    results = [breach(scenario=name, reference=1.0, value=2.0) for name in names]
    runs = [DrawnRuns(name, "breached", True, [[2], [3]], [2.5]) for name in names]
    for figure in checks.draw_check(results, "", ""), draw_runs(runs, ""):
        assert len(set(labels(figure.axes[0]))) == len(names)


def test_the_frontier_connects_non_dominated_scenarios_and_omits_far_slower_ones():
    results = {"b": (900, 0, None), "far": (9000, 1, "a"), "c": (950, 8, "b"), "a": (300, 5, None)}
    trade_offs = [
        Price(x, Expectation(ms, 0, rate, 0), by) for x, (ms, rate, by) in results.items()
    ]
    (axes,) = trade_off.draw_frontier({"": trade_offs}, "", "").axes
    assert lines(axes) == [[[5, 0.3], [0.01, 0.9]], [[5, 0.3]], [[0.01, 0.9]], [[8, 0.95]]]
    assert [line.get_fillstyle() for line in axes.lines[1:]] == ["full", "full", "none"]
    assert {x.get_text(): x.xy for x in axes.texts}["c"] == (8, 0.95)


def test_the_best_point_of_each_group_is_beside_its_configuration():
    by, ends = "rate.censored", {"rate.censored.low": 0.1, "rate.censored.high": 0.5}
    rows = [{"n": 5, "t": t, by: t / 100, **ends} for t in (20, 30)]
    groups = [Group({"n": 3}), Group({"n": 5}, [0, 1], rows)]
    found = BestPoints(by, False, (), ["n"], None, groups, 0, ["n", "t"], (), [*ends], ())
    (axes,) = best_points.draw_best_per(found, Caption("", "")).axes
    intervals, dots = axes.collections
    assert intervals.get_segments()[1].tolist() == [[10, 1], [50, 1]]
    assert dots.get_offsets()[1].tolist() == [20, 1]
    assert (labels(axes), labels(axes.child_axes[0])) == (["3", "5"], ["no point qualifies", "20"])


def test_the_largest_value_can_be_the_best():
    value, low, high = np.array([(1, 0, 3), (5, 4, 6), [np.nan] * 3, (9, 6, 10)]).T
    for largest, best, tied in ((True, 3, [1, 3]), (False, 0, [0])):
        column = PlottedColumn(value, low, high, np.arange(4), (), "x", largest, None)
        assert (column.best, np.flatnonzero(column.may_be_best).tolist()) == (best, tied)


def test_the_tail_of_a_run_counts_censored_trials_as_slower():
    result = raftfast.run({"stop": {"limit_ms": 190}}, trials=50)
    times, shares = draw_run(result, "", "").axes[1].lines[0].get_data()
    elections = np.nan_to_num(result.samples["election_ms"], nan=np.inf)
    assert (times[-1], shares[-1]) == pytest.approx((190, 2 * result.censored))
    # The curve comes from a histogram, so it may be off by a trial.
    assert shares == pytest.approx([2 * (elections > time).sum() for time in times], abs=2.1)


@pytest.mark.slow
def test_equal_points_of_a_frontier_share_a_label(tmp_path):
    swept = {"election-timeout": [1000, 2000], "under": ["leader-crash", "site-loss"]}
    spec = {"trials": 50, "base": {"preset": "etcd"}, "sweep": swept}
    with raftfast.sweep(spec, stalls=(1, {"lognormal": [400, 0.8]}), jobs=1) as points:
        axes = points.plot(metric="failover_ms", frontier="needless_per_month")
    assert sorted(text.get_text() for text in axes.texts) == ["1000", "2000"]


@pytest.mark.slow
def test_the_plot_of_a_query_draws_the_values_that_decided(tmp_path):
    swept = {
        "election.low": list(range(200, 700, 50)),
        "election.ratio": [1.1, 1.3, 2],
        "latency": [2, 20],
    }
    spec = {"trials": 100, "base": {"preset": "paper"}, "sweep": swept}
    where = "latency=20 and election.low>=600"  # The sweep has measured none of these precisely.
    with raftfast.sweep(spec, stalls=(1, {"lognormal": [80, 0.8]}), jobs=1) as points:
        (best,) = points.recommend("failover_p99_ms", where=where).rows(1)
        assert best["failover_p99_ms"] not in points["failover_p99_ms"]
        axes = points.plot(metric="failover_p99_ms", where=where, x="election.low")
    assert any(best["failover_p99_ms"] in list(line.get_ydata()) for line in axes.lines)


@pytest.mark.parametrize(("rough", "marked"), [({0}, ["~10"]), ({2, 4}, ["~30", "~40"])])
def test_a_cell_of_a_sampled_map_is_rough_if_one_of_its_points_is(rough, marked):
    axis = Axis(("a", "b"), ([1, 1, 2, 2, 2], [1, 2, 1, 2, 2]), None)
    value = np.array([10.0, 20, 30, 40, 40])
    column = PlottedColumn(value, value, value, np.arange(5), (), "x", False, None, rough=rough)
    figure = draw_sampled([axis], column, Caption("", ""), Layout(x="a", y="b"))
    texts = [text.get_text() for text in figure.axes[0].texts]
    assert sorted(text for text in texts if "~" in text) == marked
