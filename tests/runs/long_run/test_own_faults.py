"""Without any option, every command answers for the stalls, writes and crashes of the scenario."""

import json
import shlex
from pathlib import Path

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.long_run.crashes import scenario_crashes
from raftfast.runs.long_run.own_faults import choose_faults
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path")

PAUSES = {"do": "pause", "who": "leader", "every_ms": "1 day", "for_ms": "500..1600"}
CRASHES = {"do": "crash", "who": "leader", "every_ms": "7 days", "for_ms": "1 min"}
SLOW_DISK = {"persist_ms": {"p50": 4, "p99": 30, "p99.9": 200, "max": 1500}, "writes_per_s": 50}
PER_WEEK = pytest.approx(30.44 / 7, rel=0.01)


def save(name="cluster.toml", **keys):
    Path(name).write_text(Scenario.of("etcd", nodes=3, **keys).to_short_toml())


def run(line):
    return command(*shlex.split(line), cwd=".")


def report(line):
    return json.loads(run(f"{line} --format json").stdout)


def words(line):
    return " ".join(run(line).stdout.split())


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, None),
        ({"event": [CRASHES]}, None),
        ({"event": [PAUSES, CRASHES]}, "own"),
        ({"event": [PAUSES, {**PAUSES, "who": "follower"}]}, "own"),
        (SLOW_DISK, (0, 0)),
        ({"strategy": "rotating-followers"}, (0, 0)),
        ({"event": [PAUSES], "under": "leader-crash"}, "own"),
        ({"event": [PAUSES], "under": "slow-disk"}, None),
        ({"event": [PAUSES], "under": "rolling-upgrade"}, None),
        ({"event": [PAUSES], "on": "committed"}, "adds"),
        ({"loss": 0.05}, "adds"),
        ({"loss": 0.05, "event": [PAUSES]}, "own"),
        ({"loss": 0.05, "kind": "cold-start"}, None),
        ({"loss": 0.001}, None),
    ],
)
def test_which_scenarios_get_a_running_cluster(keys, expected):
    keys = dict(keys)
    under = keys.pop("under", None)
    scenario = Scenario.of("etcd", **keys)
    faults = choose_faults([scenario.under(under) if under else scenario])
    assert (faults and (faults.stalls if faults.leads else "adds")) == expected


def test_a_crash_of_a_random_server_hits_the_leader_with_its_share():
    scenario = Scenario.of("etcd", event=[CRASHES, {**CRASHES, "who": "random"}])
    assert scenario_crashes(scenario) / 1.2 == PER_WEEK


@pytest.mark.slow
def test_all_commands_give_the_rate_of_real_clusters_with_these_faults():
    save(event=[PAUSES, CRASHES], **{"election-timeout": 1300})
    real = pytest.approx(1.62, abs=0.35)
    assert report("run cluster.toml")["expectation"]["needless_per_month"] == real
    sides = report("compare cluster.toml -L election-timeout=1300,1400")["prices"]
    assert sides[0]["needless_per_month"] == real
    assert report("tune cluster.toml")["current"]["needless_per_month"] == real
    with raftfast.sweep("cluster.toml", "a.db", vary={"election-timeout": [1300, 1400]}) as points:
        assert points["needless_per_month"][0] == real
        assert points.recommend().setting == {"election-timeout": 1400}
    assert report("compare a.db --by election-timeout")["prices"][0]["needless_per_month"] == real
    verdict = raftfast.check("cluster.toml", thresholds="needless_per_month <= 1")
    assert verdict.exit_code == 3
    ranking = words("rank cluster.toml --strategy uniform -n 300 --no-verify")
    assert "crashes 4.3 times a month, with 30 stalls a month lasting 500 ms to 1.6 s" in ranking
    assert "assumed" not in ranking
    assert "omits" not in ranking


@pytest.mark.slow
def test_each_side_and_each_point_has_its_own_faults():
    save("weekly.toml", event=[PAUSES, CRASHES], **{"election-timeout": 1300})
    save("monthly.toml", event=[PAUSES], **{"election-timeout": 1300})
    with raftfast.sweep(vary={"file": ["weekly.toml", "monthly.toml"]}) as points:
        assert list(points["needless_per_month"]) == pytest.approx([1.6, 0.7], rel=0.15)
    compared = raftfast.compare("weekly.toml", "monthly.toml")
    rates = [price.expectation.needless_per_month for price in compared.prices]
    assert rates == pytest.approx([1.6, 0.7], rel=0.15)
    assert "crashes as often as each scenario says" in " ".join(str(compared).split())


@pytest.mark.slow
@pytest.mark.usefixtures("rough_rates")
def test_a_side_without_stalls_does_not_beat_a_side_with_stalls():
    save(event=[PAUSES])
    compared = raftfast.compare("cluster.toml", "etcd", trials=100)
    assert [price.beaten_by for price in compared.prices] == [None, None]
    assert "No stalls are stated for etcd-3.5" in " ".join(str(compared).split())


@pytest.mark.slow
def test_slow_writes_are_stalls_enough():
    save(**SLOW_DISK)
    assert run("tune cluster.toml").stdout == run("tune cluster.toml --stalls 0/day").stdout
    plain = report("run cluster.toml -n 10")["expectation"]
    assert plain["needless_per_month"] > 1
    assert report("run cluster.toml -n 10 --stalls own")["expectation"] == plain


@pytest.mark.slow
def test_run_and_compare_agree_on_a_strategy_with_memory():
    alone = report("run paper --strategy rotating-followers")["expectation"]
    _, side = report("compare paper uniform rotating-followers")["running"]
    assert alone["failover_p99_ms"] == side["failover_p99_ms"]
    in_python = raftfast.run("paper", 10, strategy="rotating-followers").expectation
    assert in_python.failover_p99_ms == alone["failover_p99_ms"]


@pytest.mark.slow
def test_the_trials_outlive_a_running_cluster_that_nobody_asked_for():
    line = "run paper -n 20 --strategy 'uniform_ms * sqrt(16 - term)'"
    assert report(line)["not_measured"]
    assert "The median election takes" in words(line)
    assert run(f"{line} --stalls 0/day").returncode != 0


def test_a_built_in_scenario_keeps_only_the_repeated_stalls():
    once = {"do": "pause", "who": 0, "at_ms": 5, "for_ms": 5}
    save(event=[CRASHES, PAUSES, once])
    *own, kept = Scenario.of("cluster.toml", "rolling-upgrade").scenario.event
    assert tuple(own) == Scenario.of("etcd", "rolling-upgrade", nodes=3).scenario.event
    assert kept == Scenario.of("cluster.toml").scenario.event[1]
