"""A metric is judged only where it means something."""

from functools import partial

import numpy as np
import pytest

import raftfast
from raftfast import Notice, Scenario
from raftfast.comparisons.metrics import names
from raftfast.comparisons.simulations.averages import averages
from raftfast.output.pages import notebook
from raftfast.runs.inapplicable_metrics import inapplicability
from raftfast.scenarios.faults import builtin
from tests.output.content import assert_says
from tests.support.command import raftfast as command
from tests.support.rankings import best_points

METRICS = [x for x in names() if x.endswith(".mean") or x.startswith("rate.")]
REGRESSIONS = [
    {"election": [110, 140], "latency": "20..70", "loss": 0.3},
    {"election": [110, 140], "latency": "20..70", "loss": 0.3, "pre_vote": "on"},
    {"election": [2000, 2010], "latency": 40},
    {"election": [30, 60], "heartbeat": 25, "loss": 0.3},
    {"loss": 1},
]


@pytest.fixture(autouse=True)
def _here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("under", builtin.names())
def test_every_threshold_can_be_breached_or_is_unchecked(under):
    scenario = Scenario.of("paper", under)
    keys = {"duration": 20_000} if under in ("member-down", "slow-member") else {}
    check = partial(raftfast.check, "paper", under=under, n=100, **keys)
    check(save="b.json")
    measured = [
        x
        for x in METRICS
        if not (inapplicable := inapplicability(x, scenario)) or inapplicable.has_value
    ]
    for metric in {*METRICS} - {*measured}:
        with pytest.raises(raftfast.InputError, match=r"needs stop\.on .* use "):
            check(against="b.json", thresholds={metric: "<= +0"})
    limits = {x: "+-0" if x.startswith(("detect", "rate.avail")) else "<= +0" for x in measured}
    statuses = {metric: set() for metric in limits}
    for changes in REGRESSIONS:
        left = {x: "off" if "breached" in statuses[x] else limit for x, limit in limits.items()}
        for x in check(against="b.json", thresholds=left, allow_changed=True, **changes).results:
            statuses.get(x.metric, set()).add(x.status)
    for metric, seen in statuses.items():
        assert seen == {"unchecked"} or (
            "breached" in seen and not inapplicability(metric, scenario)
        ), metric
    assert "breached" in statuses["unavailable_ms.mean"]
    # The first term of an isolated follower never has a leader, so that rate cannot rise.
    assert ("breached" in statuses["rate.split_first_term"]) == (under != "rejoin")


@pytest.mark.slow
@pytest.mark.parametrize(
    "limit",
    [
        "election_ms.p99<=+5%",
        "election_ms.over_3s<=+0",
        "censored<=+0",
        "lost_leases.mean<=+5%",
        "won_by_7<=+0",
        "unavailable_ms.max<=1h",
        "longest_outage_ms.over_1h<=+0",
        "unavailable_ms.mean<=+70s",
        "unavailable_ms.mean<=+9000%",
        "detect_ms.p50<=+100s",
    ],
)
def test_an_unbreachable_threshold_is_unchecked_and_leaves_the_defaults_in_force(limit):
    check = partial(raftfast.check, "etcd", under="site-loss", n=50, thresholds=limit)
    check(save="b.json")
    assert [check(against="b.json", strict=x).exit_code for x in (False, True)] == [4, 4]
    assert check(against="b.json", election_timeout=5000, allow_changed=True).exit_code == 3


def test_a_constant_beyond_its_limit_is_a_breach():
    assert raftfast.check("etcd", n=50, thresholds="leader_changes.max<=0").exit_code == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "few", "enough"),
    [("p99.9<=9s", 100, 5000), ("over_9s<=0.1%", 100, 5000), ("won_by_0>=15%", 5, 2000)],
)
def test_a_sample_too_small_for_an_absolute_limit_leaves_the_check_incomplete(limit, few, enough):
    check = partial(raftfast.check, "etcd", thresholds=[limit, "censored<=0"])
    codes = [check(n=n, strict=x).exit_code for n, x in ((few, True), (few, False), (enough, True))]
    assert codes == [4, 0, 0]
    said = " ".join(str(check(n=few)).split()).partition("twofold breach of ")[2]
    assert limit in "".join(said.split()[:2])


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    ["run rejoin", "compare paper --scenario rejoin -Lnodes=3,5", "sweep rejoin -Lnodes=3,5 -j1"],
)
def test_each_command_names_the_metric_to_use(line):
    for metric, warns in {"election_ms.p99": True, "p99": False}.items():
        done = command(*line.split(), "-n5", "--metrics", metric)
        assert (done.returncode, "use longest_outage_ms" in done.stderr) == (0, warns)


@pytest.mark.slow
@pytest.mark.parametrize(
    "faults", [["leader-crash", "rolling-restart"], ["site-loss", "slow-disk"]]
)
def test_a_sweep_over_faults_has_a_result_for_each(faults):
    vary = {"scenario": faults, "election-timeout": [500, 1000]}
    with raftfast.sweep("etcd", vary=vary, n=50, executor="threads") as points:
        best = points.top(per="scenario")
        assert [(row["under"], row["mean"] > 0) for row in best] == [(x, True) for x in faults]
        with pytest.warns(Notice, match="always 0"):
            points.top("election.p99")
        (average,) = averages(raftfast.compare(points, by="election-timeout"))
        row = next(row for row in average.rows if row.metric == "unavailable_ms.mean")
        assert row.reference == pytest.approx(points["unavailable_ms.mean"][::2].mean(), rel=0.01)


def test_the_initial_leader_does_not_count_as_a_winner():
    quiet = Scenario.of("paper", nodes=3, leader=0, kind="steady", duration=6000)
    returns = quiet.replace(event=[{"do": "isolate", "who": 2, "at_ms": 1000, "for_ms": 2000}])
    result = raftfast.run(returns, 40)
    for trial in range(5):
        winner = int(result.samples["last_winner"][trial])
        assert f"S{winner} leads" in [*raftfast.trace(returns, trial).lines()][-1]
    assert result["won_by_2"] == np.mean(result.samples["last_winner"] == 2) > 0.8
    assert raftfast.run(quiet, 40)["won_by_0"] == 0
    (row,) = raftfast.compare(quiet, returns, n=40, metrics="won_by_2").rows()
    assert (row["reference"], row["value"]) == (0, result["won_by_2"])
    with raftfast.sweep(returns, loss=[0], n=40, executor="threads") as points:
        assert points["won_by_2"][0] == result["won_by_2"]


@pytest.fixture(scope="module")
def mixed():
    """A sweep with trials that begin with a crash, and trials that begin with a leader."""
    vary = {"election-timeout": [1000, 2000], "scenario": ["leader-crash", "rejoin"]}
    with raftfast.sweep("etcd-3.4", vary=vary, n=50, jobs=1, executor="threads") as points:
        yield points


@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize(
    ("metric", "fault"),
    [("election_ms.mean", 0), ("leader_changes.mean", 1), ("needless_campaigns.mean", 1)],
)
def test_averages_leave_out_the_points_at_which_a_metric_means_nothing(mixed, metric, fault):
    short, long = mixed[metric][fault::2]
    (average,) = averages(raftfast.compare(mixed, by="election-timeout"))
    row = next(row for row in average.rows if row.metric == metric)
    assert (row.reference, row.value) == pytest.approx((short, long), rel=0.001)
    effect = next(x for x in mixed.importance(metric).effects if "election-timeout" in x.keys)
    assert effect.difference == pytest.approx(abs(long - short))


def test_a_comparison_says_which_averages_lack_groups(mixed):
    report = notebook.report(raftfast.compare(mixed, by="election-timeout"))
    assert_says(report, "Groups that cannot measure election_ms.mean, leader_changes.mean or")
    assert_says(report, "unavailable_ms.mean | 0 | 2 | 0 | 0", ["verdicts differ"], is_verbose=True)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
def test_ranges_leave_out_the_points_at_which_a_metric_means_nothing():
    keys = {"election.low": {"low": 150, "high": 400}, "latency": {"choice": [1, 2]}}
    tables = {"trials": 2, "sample": {"points": 200, "keys": keys}}
    tables["sweep"] = {"under": ["leader-crash", "rejoin"]}
    with raftfast.sweep(tables, jobs=1, executor="threads") as points:
        for where in ((), "election_ms.p50<9s"):
            found, expected = (
                best_points(
                    points, "election_ms.p50", per=["latency"], where=[*filter(None, filters)]
                )
                for filters in ([where], [where, "scenario=leader-crash"])
            )
            regions = [group.region for group in found.groups]
            assert all(regions) and regions == [group.region for group in expected.groups]
