"""`compare`, `check` and `measure --check` judge every column, wherever the rows come from."""

import json
import math
import subprocess
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast.checks.thresholds import read_measured
from raftfast.comparisons.failovers import Failover, Failovers
from raftfast.harness.api import is_decided
from raftfast.harness.times_file import writing
from raftfast.harness.verdicts import GateRules
from raftfast.output.pages.notebook import report
from raftfast.readers.method import RESTARTS, Method
from tests.support.command import raftfast as command
from tests.support.examples import examples
from tests.support.figures import assert_fits

pytestmark = pytest.mark.filterwarnings("ignore::raftfast.Notice")


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def variant(name, base_ms=300, method=(), **cells):
    """Return twenty rows, and write them to NAME.csv."""
    rows = (
        Failover(ms, failover_ms=ms, followed_ms=ms + 1)._replace(**cells)
        for ms in range(base_ms, base_ms + 20)
    )
    method = Method(**{"servers": 3, "fault": "kill", "hold_ms": 250.0, **dict(method)})
    measured = Failovers(name, "raft", method, 5, None, (*rows,))
    with writing(f"{name}.csv", [measured]) as record:
        for row in measured.failovers:
            record(0, row)
    return measured


def with_writes(name, committed_ms, **method):
    return variant(name, method={"write_ms": 100.0, **method}, committed_ms=committed_ms)


@pytest.mark.slow
@pytest.mark.parametrize("committed_ms", [2400, math.inf])
def test_late_or_missing_writes_fail_against_every_kind_of_baseline(committed_ms):
    old, new = with_writes("old", 400), with_writes("new", committed_ms)
    raftfast.check(measured="old.csv", save="old.json")
    for against in (old, "old.csv", "old.json"):
        assert raftfast.check(measured=old, against=against)
        assert not raftfast.check(measured=new, against=against)
        assert not raftfast.check(measured="new.csv", against=against)


def test_writes_that_were_not_timed_alike_are_left_unchecked():
    old = with_writes("old", 400)
    for new in (variant("new"), with_writes("new", 900, write_ms=1000.0)):
        assert raftfast.check(measured=new, against=old, strict=True).exit_code == 4


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill", "isolate"])
def test_a_scenario_that_commits_is_compared_with_the_writes(fault):
    keys = {"stop.on": "committed", "trials": 50, "latency": 50}
    simulated = raftfast.run("etcd", nodes=3, **keys)
    for measured in (with_writes("times", 1500, fault=fault), "times.csv"):
        rows = raftfast.compare("etcd", measured, **keys).pairs[0].rows
        median = next(x for x in rows if x.metric == "committed_ms.p50")
        assert (median.reference, median.value) == pytest.approx((simulated["p50"], 1500))
    for measured in (variant("times"), "times.csv", with_writes("cut", 1500, fault="outage")):
        with pytest.raises(raftfast.InputError, match="committed"):
            raftfast.compare("etcd", measured, **keys)


def said(*words):
    done = command(*words, cwd=Path.cwd())
    return done.returncode, " ".join(done.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cells", "metric", "words"),
    [
        ({"unplanned": 2}, "rate.unplanned", "unplanned elections"),
        ({"restarts": 1}, "rate.restarts", "forced restarts"),
        ({"reclaims": 3}, "rate.reclaims", "and then `leads` again"),
        ({"rivals": ("a", "b")}, "rate.rivals", "two leaders"),
        ({"failover_ms": 1200}, "failover_ms.p50", "leader that lasts"),
        ({"followed_ms": 1200}, "followed_ms.p50", "follow a new leader too late"),
    ],
)
def test_a_faster_build_with_a_defect_fails_and_is_not_called_faster(
    monkeypatch, cells, metric, words
):
    old, same, new = variant("old"), variant("same"), variant("new", 200, **cells)
    raftfast.check(measured="old.csv", save="old.json")
    for against in (old, "old.csv", "old.json"):
        assert raftfast.check(measured=same, against=against)
        for measured in (new, "new.csv"):
            assert metric in [
                x.metric for x in raftfast.check(measured=measured, against=against).breaches
            ]
    assert raftfast.check(measured=new, against=old, thresholds={metric: "off"})
    assert raftfast.compare(old, new).pairs[0].rows[0].metric == metric
    assert is_decided([old, new], 0.01)
    assert "faster" not in said("compare", "old.csv", "new.csv")[1]
    monkeypatch.setattr("raftfast.cli.commands.measure.measure", lambda *_, **__: (old, same, new))
    for line in ("check --measured new.csv --against old.csv", "measure a b c --check"):
        code, text = said(*line.split())
        assert (code, words in text) == (3, True), text
    assert said("measure", "a", "b", "c")[0] == 0


def test_leaderless_failovers_lead_the_verdict_even_if_they_may_be_chance():
    old, new = variant("old"), variant("new", 200)
    new = replace(new, failovers=(*new.failovers[2:], *[Failover(math.inf)] * 2))
    text = " ".join(str(raftfast.compare(old, new)).split())
    assert "2 of 20 against 0 of 20, which may be due to chance" in text
    assert "faster" not in text


def test_the_later_times_share_the_limit_on_elections():
    old, limit = variant("old"), {"election_ms.p50": "<= +20%"}
    assert raftfast.check(measured=variant("new", 330), against=old, thresholds=limit)
    assert not raftfast.check(
        measured=variant("new", followed_ms=400), against=old, thresholds=limit
    )
    for limit in ({"failover_ms.over_1s": "<= 10%"}, {"failover_ms.p50": "<= 1s"}):
        assert raftfast.check(measured=old, thresholds=limit)
        assert not raftfast.check(measured=variant("new", failover_ms=1200), thresholds=limit)


def test_a_column_with_another_definition_is_not_compared():
    variant("old", method={"hold_ms": 0.0})
    verdict = raftfast.check(measured=variant("new", unplanned=1), against="old.csv")
    assert [x.status for x in verdict.results if x.metric == "rate.unplanned"] == ["unchecked"]
    assert "are not compared" in said("compare", "old.csv", "new.csv")[1]


@pytest.mark.sampled
@pytest.mark.parametrize(
    "fact",
    [
        {"latency_ms": (2.0, 3.5)},
        {"loss": 1e-5},
        {"for_ms": 8000.0},
        {"who": "follower"},
        {"for_range_ms": (1.5, 8000.0)},
        {"fault": "rejoin", "for_ms": 8000.0, "stall_ms": (8000, 8000)},
    ],
)
def test_a_check_notices_another_experiment(fact):
    assert raftfast.check(measured=variant("old", method=fact), against="old.csv")
    with pytest.raises(raftfast.BaselineError, match=f"differs in {min(fact)}.*--save FILE"):
        raftfast.check(measured=variant("new"), against="old.csv")


def test_a_file_of_times_in_git_serves_as_a_baseline(tmp_path):
    raftfast.check(measured=variant("times"), save="cut.json")
    (tmp_path / "cut.json").write_text((tmp_path / "cut.json").read_text("utf-8")[:200], "utf-8")
    (tmp_path / "empty.csv").touch()
    for line in "init", "add .", "-c user.name=a -c user.email=a@example.org commit -m times":
        subprocess.run(["git", *line.split()], check=True, capture_output=True)
    assert raftfast.check(measured="times.csv", against="HEAD:times.csv")
    variant("times", unplanned=1)
    assert said("check", "--measured", "times.csv", "--against", "HEAD:times.csv")[0] == 3
    for name, words in ("cut.json", "damaged"), ("empty.csv", "is empty"):
        with pytest.raises(raftfast.InputError, match=f"HEAD:{name}: .*{words}"):
            raftfast.check(measured="times.csv", against=f"HEAD:{name}")


def test_the_output_of_a_benchmark_tool_serves_as_a_baseline_but_a_damaged_one_does_not(tmp_path):
    times_s = [0.1 + i / 1000 for i in range(20)]
    results = [{"command": "failover", "mean": 0.11, "times": times_s, "exit_codes": [0] * 20}]
    (tmp_path / "old.json").write_text(json.dumps({"results": results}), "utf-8")
    assert not raftfast.check(measured=variant("new"), against="old.json", save="new.json")
    (tmp_path / "new.json").write_text((tmp_path / "new.json").read_text("utf-8")[:200], "utf-8")
    with pytest.raises(raftfast.InputError, match="damaged"):
        raftfast.check(measured="new.csv", against="new.json")


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("method", "low_ms", "high_ms"),
    [
        ({"latency_ms": (75, 75)}, 1450, 1700),
        ({"fault": "isolate"}, 1100, 1350),
        ({"fault": "outage", "for_ms": 20_000}, 10, 15_000),
        ({"fault": "outage", "for_ms": 300}, -1, 500),
    ],
)
def test_the_simulator_repeats_the_network_and_the_fault(monkeypatch, method, low_ms, high_ms):
    monkeypatch.setattr("raftfast.comparisons.measurements.best_fit.explain", lambda *_, **__: [])
    variant("real", method=method)
    fit = json.loads(said("compare", "etcd-3.5", "real.csv", "-n200", "--json")[1])
    assert low_ms < fit["quantiles"][1]["simulated"] < high_ms


def test_later_outages_from_loss_do_not_count_as_the_simulated_failover(monkeypatch):
    monkeypatch.setattr("raftfast.comparisons.measurements.best_fit.explain", lambda *_, **__: [])
    variant("real", method={"fault": "isolate", "loss": 0.15})
    fit = json.loads(said("compare", "paper", "real.csv", "-n200", "--json")[1])
    assert 200 < fit["quantiles"][1]["simulated"] < 350


@pytest.mark.parametrize("fault", ["cut", "rejoin"])
def test_the_simulator_shows_whether_a_cut_costs_the_leadership(fault):
    variant("real", method={"fault": fault, "stall_ms": (8000, 8000)}, stall_ms=8000)
    shares = json.loads(said("compare", "etcd-3.5", "etcd-3.4", "real.csv", "-n50", "--json")[1])
    assert [(x["measured"], x["simulated"]) for x in shares] == [(0, 0), (0, 1)]


def false_alarms(size, bursts, stay, checks):
    """A burst begins in a share `bursts` of rows, and reaches the next row with chance `stay`."""
    generator, template = np.random.default_rng(size), variant("any")

    def rows():
        count = 0
        for ms in generator.uniform(1000, 2000, (size, 2)).min(axis=1):
            is_hit = generator.random() < bursts or (count and generator.random() < stay)
            count = int(generator.geometric(0.2)) if is_hit else 0
            last_ms = ms + 1300 * (generator.random() < 0.02)
            yield Failover(ms, unplanned=count, failover_ms=last_ms, followed_ms=last_ms + 1)

    sides = ([replace(template, failovers=(*rows(),)) for _ in "ab"] for _ in range(checks))
    return sum(not raftfast.check(measured=new, against=old) for old, new in sides)


@pytest.mark.slow
def test_bursts_on_both_sides_rarely_fail_the_gate():
    checks = examples(40)
    assert false_alarms(100, 0.15, 0.5, checks) <= 0.04 * checks


@pytest.mark.parametrize(
    ("hit", "passes"),
    [(range(12), True), (range(0, 48, 4), True), (range(0, 100, 9), False), (range(50), False)],
)
def test_a_burst_is_less_evidence_than_scattered_or_lasting_incidents(hit, passes):
    old, new = (
        replace(variant("any"), failovers=[Failover(300, unplanned=i in x) for i in range(100)])
        for x in ((), hit)
    )
    assert raftfast.check(measured=new, against=old).passed == passes


@pytest.mark.slow
def test_the_gate_of_measure_takes_thresholds_and_can_be_strict(monkeypatch):
    old, new = variant("old"), variant("new")
    new = replace(new, failovers=(*new.failovers, Failover(math.inf, failover_ms=math.inf)))
    monkeypatch.setattr("raftfast.cli.commands.measure.measure", lambda *_, **__: (old, new))
    gate = "measure", "a", "b", "--check", "--strict"
    code, text = said(*gate)
    assert (code, "than old, but 1 of 21" in text) == (0, True)
    for limit, code in ("rate.censored <= 0", 3), ("rate.leader_changed<=0", 4), ("nothing", 2):
        assert said(*gate, "--threshold", limit)[0] == code


def changes(name, lost, size):
    method = {"fault": "rejoin", "for_ms": 8000.0, "stall_ms": (8000, 8000)}
    rows = [Failover(9.0, leader_changed=True)] * lost + [Failover(None)] * (size - lost)
    return replace(variant(name, method=method), failovers=(*rows,))


@pytest.mark.parametrize(
    ("before", "after", "size", "code", "words"),
    [
        (0, 0, 60, 0, ""),
        (1, 0, 12, 0, "a rise of"),
        (2, 2, 60, 0, ""),
        (10, 11, 12, 4, "too few"),
        (12, 12, 12, 4, ""),
        (0, 0, 2, 4, ""),
    ],
)
def test_a_rate_is_tested_if_it_has_room_to_rise(before, after, size, code, words):
    old, new = changes("old", before, size), changes("new", after, size)
    verdict = raftfast.check(measured=new, against=old, strict=True)
    (result,) = (x for x in verdict.results if x.metric == "rate.leader_changed")
    assert (verdict.exit_code, result.status == "unchecked") == (code, before == size)
    assert code == 0 or "can reliably detect" not in result.words
    assert words in result.words
    assert ("every time" in " ".join(str(raftfast.compare(old, new)).split())) == (before == size)


@pytest.mark.parametrize(
    ("limit", "is_certain"), [("<= 0", True), ("<= 5%", False), ("<= +0", False)]
)
def test_one_leaderless_failover_is_a_certain_breach_only_of_a_limit_of_zero(limit, is_certain):
    new = replace(variant("new"), failovers=(Failover(math.inf),))
    rules = GateRules(read_measured({"censored": limit}, None))
    assert rules.has_certain_breach((variant("old"), new)) == is_certain
    assert not rules.has_certain_breach((variant("old"), variant("new", 900)))


@pytest.mark.parametrize("fault", RESTARTS)
def test_the_simulator_rejects_a_fault_that_it_cannot_repeat(fault):
    variant("real", method={"fault": fault})
    assert said("compare", "etcd", "real.csv")[0] == 2


@pytest.mark.slow
def test_one_variant_has_a_table_and_a_plot():
    measured = variant("old")
    assert "election_ms,p50,309.5" in measured.to_csv()
    assert repr(measured) == "<Failovers of 'old': 20 rows, kill>"
    assert_fits(report(measured).figure())


def test_stalls_are_compared_with_a_scenario():
    variant(
        "old",
        method={"fault": "pause", "stall_ms": (100.0, 101.0)},
        stall_ms=100,
        leader_changed=True,
    )
    text = said("compare", "etcd", "old.csv", "-n50")[1]
    assert "in 100 % of the rows of old.csv, and in 0 % of the trials" in text


def test_the_summary_has_the_fraction_of_trials_with_an_incident():
    rows = [Failover(300, unplanned=count) for count in (0, 0, 0, 2)]
    assert replace(variant("any"), failovers=rows).summary()["rates"]["unplanned"]["value"] == 0.25
