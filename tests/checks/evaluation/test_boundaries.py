"""The conditions that decide a verdict, each tested on both sides of its boundary."""

import json
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast.benchmarks.check.rounds import _shortest_rounds
from raftfast.checks.checklist import Checklist
from raftfast.checks.earlier.baselines import without_synthetic_times
from raftfast.checks.evaluation import fallback_checks
from raftfast.checks.evaluation.power import slowdown_results_by_column
from raftfast.checks.evaluation.raw_values import RawSide, RawTimes, RawValues
from raftfast.checks.result import CheckResult
from raftfast.checks.thresholds import BREACHED, OK, UNDECIDED, ThresholdEvidence, read
from raftfast.readers.method import Method
from raftfast.readers.run_summary import RunSummary
from raftfast.statistics.observed import observed
from tests.support.command import raftfast as run_cli

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

BLANK = CheckResult("a", "", None)


def threshold(metric, text):
    ((parsed,),) = read({metric: text}, None).values()
    return parsed


def side(size, failures=0):
    times = RawTimes.of(observed(np.arange(100.0, 100 + size)))
    return RawSide(size, failures, lambda _: times)


@pytest.mark.parametrize(
    ("text", "expected"),
    [("<= +10%", True), (">= -10%", True), ("+-1%", True), ("<= -10%", False), (">= +5", False)],
)
def test_a_threshold_allows_no_change_unless_it_demands_one(text, expected):
    assert threshold("election_ms.mean", text).allows_no_change is expected


def test_the_raw_median_ignores_the_slowest_times():
    assert RawTimes.of(observed(np.array([1.0, 2, 3, 4, 900]))).median == 3


@pytest.mark.parametrize(("failures", "is_breach"), [(50, False), (51, True)])
def test_a_cluster_mostly_has_no_leader_if_over_half_of_its_trials_fail(failures, is_breach):
    values = RawValues(BLANK, side(100, failures), None, off=())
    assert (fallback_checks._mostly_censored(values) is not None) is is_breach


@pytest.mark.parametrize(("text", "is_breach"), [("<= +0", True), ("<= +0.5", False)])
def test_more_failures_pass_if_a_threshold_allows_the_rise(text, is_breach):
    limit = threshold("rate.censored", text)
    result = CheckResult("a", limit.metric, limit, UNDECIDED, reference=0.0, value=0.3)
    values = RawValues(BLANK, side(100, 30), side(100), off=())
    results = fallback_checks.apply_fallback_checks([result], values, 1)
    assert any(result.status == BREACHED for result in results) is is_breach


@pytest.mark.parametrize(
    ("size", "has_test", "expected"), [(2, False, True), (3, False, False), (2, True, False)]
)
def test_a_time_has_too_few_values_only_if_no_test_covers_it(size, has_test, expected):
    limit = threshold("election_ms.mean", "<= +10%")
    results = [CheckResult("a", limit.metric, limit, OK)] if has_test else []
    values = RawValues(BLANK, side(size), side(size), off=())
    assert fallback_checks.has_too_few_values(results, values) is expected


def test_one_threshold_of_its_own_makes_a_time_count_for_the_sample_size():
    own = CheckResult("a", "detect_ms.mean", threshold("detect_ms.mean", "<= +5%"), OK)
    covered = CheckResult("a", "detect_ms.p50", threshold("*", "+-1%"), OK)
    assert list(slowdown_results_by_column([own, covered])) == ["detect_ms"]
    assert not slowdown_results_by_column([covered])


@pytest.mark.parametrize(
    ("trials", "half_width", "expected"), [(1, 1, False), (2, 49, True), (2, 51, False)]
)
def test_a_doubling_shows_if_the_interval_is_under_half_of_the_value(trials, half_width, expected):
    evidence = ThresholdEvidence(0.0, (-half_width, half_width), None, 0.0, exact=False)
    result = CheckResult(
        "a", "election_ms.mean", None, "", 100.0, 100.0, evidence=evidence, trials=trials
    )
    assert result.could_show_doubling(factor=1.0, level=0.01) is expected


def test_each_quarter_of_the_stated_rounds_has_its_own_lower_bound():
    run = RunSummary(8, {"min": 1.0, "p25": 2.0, "p50": 3.0, "p75": 4.0, "mean": 3.0})
    assert _shortest_rounds([run]).pick(np.arange(1, 9)).tolist() == [1, 1, 2, 2, 3, 3, 4, 4]


@pytest.mark.parametrize("has_spread", [True, False])
def test_only_an_old_summary_without_a_spread_gets_that_of_its_stored_times(has_spread):
    stated_ms = {"mean": 2.0, "sd": 5.0} if has_spread else {"mean": 2.0}
    method = without_synthetic_times(Method(runs=(RunSummary(3, stated_ms),)), np.arange(1.0, 4))
    assert method.runs[0].value_ms("sd") == (5 if has_spread else 1)


def test_named_times_are_compared_with_a_baseline_without_names():
    raftfast.check(measured=range(200, 300), save="b.json")
    verdict = raftfast.check(measured={"failover": range(400, 500)}, against="b.json")
    assert verdict.exit_code == 3


@pytest.mark.parametrize(("old_limit_ms", "new_limit_ms"), [(170, 9000), (9000, 170)])
def test_another_time_limit_is_no_regression(old_limit_ms, new_limit_ms):
    limits = {"election_ms.mean": "+-3%", "*": "off", "rate.censored": "off"}
    options = {"trials": 3000, "thresholds": limits}
    raftfast.check("paper", save="b.json", limit_ms=old_limit_ms, **options)
    verdict = raftfast.check(
        "paper", against="b.json", allow_changed=True, limit_ms=new_limit_ms, **options
    )
    assert verdict.exit_code == 0


@pytest.mark.usefixtures("rough_rates", "short_runs")
def test_the_guards_with_pauses_are_idle_and_outlast_their_pauses():
    Path("c.toml").write_text('preset = "etcd"\nwrites_per_s = 50\npersist_ms = 2', "utf-8")
    assert run_cli("init", "--check", "c.toml", "-o", "g.toml", cwd=Path.cwd()).returncode == 0
    scenarios = [entry.scenario for entry in Checklist.load("g.toml").entries]
    pausing = [
        scenario
        for scenario in scenarios
        if "stability" in scenario.name and "pause" in str(scenario.value("scenario.event"))
    ]
    assert len(pausing) >= 3
    for scenario in pausing:
        (event,) = scenario.value("scenario.event")
        start_ms = event["every_ms"] * 5 if "every_ms" in event else max(event["at_ms"])
        assert start_ms < scenario.stop.lasting_ms
    assert 0 in [scenario.value("scenario.writes_per_s") for scenario in pausing]


def test_the_defaults_apply_if_the_baseline_did_not_wait_for_the_only_limited_time():
    common = {"trials": 300, "jobs": 1}
    raftfast.check("paper", save="b.json", **common)
    changed = {"against": "b.json", "allow_changed": True, "stop.on": "committed"}
    limit = ["committed_ms.mean <= +5%"]
    verdict = raftfast.check("paper", thresholds=limit, scale=1.5, **changed, **common)
    assert "election_ms.mean" in [breach.metric for breach in verdict.breaches]


@pytest.mark.parametrize(
    ("version", "kind", "is_advised"),
    [
        ("0.19.0", "", True),
        ("0.19.0", 'kind = "leader-crash"', False),
        (raftfast.__version__, "", False),
    ],
)
def test_only_the_changed_default_gets_the_line_for_a_cold_start(
    version, kind, is_advised, tmp_path
):
    Path("c.toml").write_text('nodes = 3\nkind = "cold-start"')
    assert run_cli("check", "c.toml", "-n", "20", "--save", "b.json", cwd=tmp_path).returncode == 0
    saved = json.loads(Path("b.json").read_text())
    saved["raftfast"]["version"] = version
    Path("b.json").write_text(json.dumps(saved))
    Path("c.toml").write_text(f"nodes = 3\n{kind}")
    done = run_cli("check", "c.toml", "-n", "20", "--against", "b.json", cwd=tmp_path)
    assert (done.returncode, 'add the line kind = "cold-start"' in done.stderr) == (4, is_advised)
