"""Every command gets one rate of needless elections, which adds up all causes."""

import json
import pickle
import random
import re
import shlex
from pathlib import Path
from types import SimpleNamespace

import pytest

import raftfast
from raftfast import Scenario
from raftfast.runs.long_run import precision
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.skipif(not HAS_COMPILED, reason="simulates years"),
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

RATE = "needless_per_month"
LOSSY = {"nodes": 3, "latency": "20..25", "loss": 0.02}
SPIKY = {"nodes": 3, "latency": {"p50": 2.5, "p99": 73.5}}


def repeated(do, who, every_ms, for_ms):
    return {"do": do, "who": who, "every_ms": every_ms, "for_ms": for_ms}


def words(result):
    return " ".join(str(result).split())


def test_loss_adds_its_rate_to_the_headline_and_keeps_the_table_of_the_trials():
    text = words(raftfast.run("etcd-3.4", trials=200, **LOSSY))
    assert re.search(r"median election .* However, a running cluster has [\d.]+ needless", text)
    assert "mostly from message loss, and election-timeout governs their rate" in text
    assert "election_ms" in text


def test_a_measured_rate_is_stated_even_if_it_is_zero():
    text = words(raftfast.run("etcd-3.4", trials=200, loss=0.0001))
    assert "A running cluster has hardly any needless elections." in text
    assert "needless" not in words(raftfast.run("etcd", trials=200, loss=0.001))


def test_a_result_measures_its_cluster_only_when_that_is_needed(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("raftfast.runs.result.measure_cluster", None)
        result = raftfast.run("etcd-3.4", trials=50, **LOSSY)
        assert repr(result) == repr(pickle.loads(pickle.dumps(result)))
        assert result.to_dict()["expectation"] is None
    assert result.expectation.needless_per_month > 1
    assert result.to_dict()["expectation"][RATE] == result.expectation.needless_per_month


def test_a_rate_above_the_limit_costs_the_star():
    line = "compare etcd-3.4 -p nodes=3 -p loss=2% -L election-timeout=500,5000,9000 -n 300"
    text = command(*shlex.split(line), cwd=".").stdout
    assert "a day with election-timeout=500." in " ".join(text.split())
    rows = {row.split()[0]: row for row in text.splitlines() if row}
    assert "*" not in rows["500"]
    assert "*" in rows["5000"]


def test_the_interpreted_backend_counts_loss_with_a_smaller_sample(monkeypatch):
    def expectation():
        line = ["run", "paper", "-p", "loss=0.3%", "-n", "20", "--format", "json"]
        return json.loads(command(*line, cwd=".").stdout)["expectation"]

    compiled = expectation()
    monkeypatch.setattr(
        precision, "engine", SimpleNamespace(name=lambda: "python", PYTHON="python")
    )
    smaller = expectation()
    assert smaller[RATE] == pytest.approx(compiled[RATE], rel=0.5)
    assert smaller["failover_ms_ci95_high"] > compiled["failover_ms_ci95_high"]


@pytest.mark.parametrize(("lease_ms", "code"), [(500, 0), (300, 3)])
def test_repeated_faults_of_followers_do_not_prevent_a_check(lease_ms, code):
    events = [
        repeated("pause", "leader", "1 day", "50..400"),
        repeated("crash", "follower", "7 days", "2 min"),
        repeated("pause", "follower", "1 day", 300),
    ]
    keys = {"nodes": 3, "event": events, "LeaderLeaseTimeout": lease_ms, "trials": 20}
    verdict = raftfast.check("hashicorp-raft", thresholds=f"{RATE}<=1", **keys)
    assert verdict.exit_code == code
    is_named = "own quorum check, so LeaderLeaseTimeout governs" in verdict.results[0].words
    assert is_named == (code == 3)


def test_a_report_names_the_quorum_check_that_a_strategy_does_not_lengthen():
    keys = {"pre_vote": "on", "check_quorum": True}
    keys["event"] = [repeated("pause", "leader", "1 day", "50..400")]
    slow = Scenario.of("paper", strategy="10 * uniform_ms", **keys)
    expected = "the leader's own quorum check, so check_quorum_ms governs their rate"
    assert expected in words(raftfast.run(slow, trials=20))
    assert expected in words(raftfast.compare(Scenario.of("paper", **keys), slow, trials=20))


@pytest.mark.slow
def test_a_sweep_adds_the_elections_of_stalls_and_of_spikes():
    """Each cause alone stays below this limit."""
    keys = {"stalls": (5 / 30.44, 9000), "trials": 100, **SPIKY}
    vary = {"electionTimeoutMilliseconds": [1000, 3000]}
    with raftfast.sweep("logcabin", vary=vary, **keys) as points:
        advice = points.recommend(where=f"{RATE}<=8")
    assert advice.setting == {"electionTimeoutMilliseconds": 3000}
    assert 9 < advice.stability.unstable[0].evidence.rate.value < 16


@pytest.mark.parametrize("loss", [0.1, 0.2])
def test_a_lossy_member_causes_elections_only_when_it_is_elected(loss):
    """Plain runs with a loss of 10 % have 0.4 needless elections a month."""
    crashes = [repeated("crash", "leader", "90 days", "1 min")]
    link = [{"from": 0, "to": [1, 2], "loss": loss}]
    result = raftfast.run("etcd", trials=20, nodes=3, event=crashes, link=link)
    assert 0.2 < result.expectation.needless_per_month < 0.8


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.parametrize(
    ("keys", "plain_per_month"),
    [
        (
            {
                "election_ms": [4000, 8000],
                "heartbeat_ms": 1000,
                "link": [{"from": 0, "to": 1, "loss": 0.4}],
            },
            384,
        ),
        (
            {
                "election_ms": [1000, 2000],
                "heartbeat_ms": 100,
                "latency": "1..15",
                "timeouts.server": [{"id": 0, "election_ms": [110, 150]}],
            },
            0.98,
        ),
        (
            {
                "election_ms": [1000, 2000],
                "heartbeat_ms": 100,
                "loss": 0.02,
                "timeouts.server": [{"id": 0, "election_ms": [300, 400]}],
            },
            1,  # After each crash of server 0, it deposes its successor within hours.
        ),
    ],
    ids=["lossy link", "short timeout", "short timeout with loss"],
)
def test_elections_that_end_their_cause_count_once_for_each_crash(keys, plain_per_month, seed):
    result = raftfast.run("paper", trials=1, seed=seed, nodes=3, stalls=(0, 0), **keys)
    assert plain_per_month / 2 < result.expectation.needless_per_month < 2 * plain_per_month


@pytest.mark.slow
def test_ranked_timeouts_meet_their_limit_with_latency_spikes():
    keys = {"nodes": 3, "latency": {"p50": 2, "p99": 40, "max": 2000}}
    board = raftfast.rank("paper", strategies=["uniform"], trials=240, verify=False, **keys)
    fitted = board.scenario("uniform").replace(
        kind="steady", duration_ms="10 days", limit_ms="10 days"
    )
    # The changes include the monthly crash.
    assert raftfast.run(fitted, trials=9)["leader_changes.mean"] * 3 < 5


CAUSES = {
    "stalls": {"event": [repeated("pause", "leader", "3 days", "300..1500")]},
    "writes": {"writes_per_s": 20, "persist_ms": {"mixture": [[1 - 1e-7, 2], [1e-7, 3000]]}},
    "loss": {"loss": 0.0003},
    "spikes": {"latency": SPIKY["latency"]},
}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_all_commands_give_one_rate(seed):
    rng = random.Random(seed)
    keys = {"nodes": 3, "seed": seed + 1, "electionTimeoutMilliseconds": 1000, "trials": 50}
    for cause in rng.sample(sorted(CAUSES), rng.randint(1, 4)):
        keys |= CAUSES[cause]
    scenario = Scenario.of("logcabin", **keys)
    longer = scenario.replace(electionTimeoutMilliseconds=9000)
    expectation = raftfast.run(scenario, crashes_per_month=1).expectation
    low, high = expectation.interval(RATE)

    price, _ = raftfast.compare(scenario, longer, crashes_per_month=1).prices
    rates = {"compare": price.expectation.needless_per_month}
    if keys.keys() & {"event", "persist_ms", "latency"}:
        tuned = raftfast.tune(scenario, stalls_per_day=None if "event" in keys else 0)
        rates["tune"] = tuned.current.expectation.needless_per_month
    Path("cluster.toml").write_text(scenario.to_toml(), encoding="utf-8")
    rates["check"] = raftfast.check("cluster.toml", thresholds=f"{RATE}<=1").results[0].value
    vary = {"electionTimeoutMilliseconds": [1000, 9000]}
    with raftfast.sweep(scenario, "a.db", vary=vary, crashes_per_month=1) as points:
        rates["sweep"] = points.recommend(where=f"{RATE}<=1e9").needless_per_month
    top = command("top", "a.db", "--over=", "--where", f"{RATE}<=1e9", "--format", "json", cwd=".")
    rates["top"] = json.loads(top.stdout)[0][RATE]
    # Each of the other rates has an interval of its own, which is at most as wide again.
    width = max(high - low, 0.2 * expectation.needless_per_month)
    assert {
        name: rate for name, rate in rates.items() if not low - width <= rate <= high + width
    } == {}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_ranking_gives_the_rate_of_a_run_of_its_winner(seed):
    rng = random.Random(seed)
    keys = {"nodes": 3, "seed": seed + 1} | CAUSES["stalls"]
    for cause in rng.sample(sorted(CAUSES), rng.randint(1, 4)):
        keys |= CAUSES[cause]
    board = raftfast.rank("logcabin", ["uniform"], verify=False, **keys)
    (row,) = board.rows()
    expectation = raftfast.run("logcabin", 50, **keys | row["settings"]).expectation
    low, high = expectation.interval(RATE)
    width = max(high - low, 0.2 * row[RATE])
    assert low - width <= row[RATE] <= high + width
