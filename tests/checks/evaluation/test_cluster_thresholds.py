"""A check guards the running cluster that `run` and `compare` report."""

import json
from pathlib import Path

import pytest

import raftfast
from raftfast.checks import runner
from raftfast.cli import main

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

RATE = "needless_per_month"
FIGURES = ("failover_ms", "failover_tail_ms", "failover_p99_ms", RATE)
LEASE = """
preset = "hashicorp-raft"
nodes = 3
trials = 300
scenario.event = [{ do = "pause", who = "leader", every_ms = "1 day", for_ms = "50..400" }]
"""
PLAIN = 'election_ms = "300..600"\nheartbeat_ms = 50\npre_vote = "on"\ntrials = 300\n'
PAUSES = f"""{PLAIN}
[[scenario.event]]
do = "pause"
who = "leader"
every_ms = "2 days"
for_ms = {{ p50 = 150, p99 = 1200 }}
"""
REGIONS = """
preset = "etcd-3.5"
settings = { election-timeout = 2000, heartbeat-interval = 200 }
network.matrix_rtt_ms = "regions.csv"
network.places = ["eu", "us", "asia"]
node.persist_ms = { p50 = 2, p99 = 9, max = 250 }
scenario.writes_per_s = 50
scenario.event = [{ do = "pause", who = "leader", every_ms = "6 days", for_ms = "120..2100" }]
"""
ROUGH_NETWORK = {"loss": 0.001, "network.overhead_ms": {"p50": 1, "p99": 30}}
SLOWER_BY_TERM = "x=uniform_ms + term"
SHORT_LEASE = {"LeaderLeaseTimeout": 150}


def save(text, **keys):
    Path("cluster.toml").write_text(text)
    raftfast.check("cluster.toml", save="b.json", **keys)


def check(**keys):
    return raftfast.check("cluster.toml", against="b.json", allow_changed=True, **keys)


def statuses(verdict):
    return {one.metric: one.status for one in verdict.results if one.metric in FIGURES}


def forget_running_cluster():
    """Make the baseline one of 0.20.0."""
    baseline = json.loads(Path("b.json").read_text())
    del baseline["scenarios"]["cluster"]["running"]
    Path("b.json").write_text(json.dumps(baseline))


def test_an_edit_that_only_stalls_reveal_fails_with_both_sides_of_the_trade_off(capsys):
    save(LEASE)
    assert check(strict=True).exit_code == 0
    edit = ["--allow-changed", "-p", "LeaderLeaseTimeout=150"]
    assert main(["check", "cluster.toml", "--against", "b.json", *edit]) == 3
    out = capsys.readouterr().out
    assert f"Breached: {RATE} in cluster." in out
    assert "failover_ms" in out
    assert "Only the running cluster changed." in " ".join(out.split())


def test_the_baseline_stores_the_figures_of_a_run():
    save(PAUSES)
    expectation = raftfast.run("cluster.toml").expectation
    stored = json.loads(Path("b.json").read_text())["scenarios"]["cluster"]["running"]["figures"]
    assert stored == {
        name: [getattr(expectation, name), *expectation.interval(name)] for name in FIGURES
    }


@pytest.mark.parametrize("text", [PAUSES, PLAIN], ids=["stalls", "memory only after the edit"])
def test_a_rule_that_slows_later_failovers_fails(text):
    save(text)
    found = statuses(check(strategy=SLOWER_BY_TERM, thresholds={"*": "off"}))
    assert found["failover_ms"] == "breached"


def test_an_edit_that_removes_memory_is_judged_too():
    save(PLAIN, strategy="x=uniform_ms / (1 + min(term, 50) / 50)")
    assert statuses(check())["failover_ms"] == "breached"


def test_a_cluster_that_the_trials_stand_in_for_gets_no_defaults():
    save(PLAIN)
    assert not statuses(check(nodes=3))


def test_a_new_baseline_of_commits_can_judge_an_edit_that_adds_loss():
    save(PLAIN, on="committed")
    assert statuses(check(on="committed", loss=0.1)).keys() == {RATE}


def test_a_cluster_that_never_fails_over_has_no_failover_time():
    save(PAUSES)
    assert statuses(check(nodes=2))["failover_ms"] == "unchecked"


def test_loss_adds_only_the_limit_on_the_rate():
    save(PLAIN, pre_vote="off", loss=0.02)
    assert statuses(check(pre_vote="off", loss=0.1)) == {RATE: "breached"}


@pytest.mark.parametrize(
    ("threshold", "status"),
    [
        ("failover_ms<=+50%", "ok"),
        ("failover_ms<=+20", "breached"),
        ("failover_ms<=0.5s", "ok"),
        ("failover_ms<=400", "breached"),
        ("failover_p99_ms<=+1%", "breached"),
        (f"{RATE}<=+10%", "ok"),
        (f"{RATE}>=-10%", "breached"),
    ],
)
def test_an_explicit_threshold_replaces_the_default(threshold, status):
    save(PAUSES)
    verdict = check(strategy=SLOWER_BY_TERM, thresholds=threshold)
    (result,) = [one for one in verdict.results if threshold.startswith(one.metric)]
    assert result.status == status


@pytest.mark.parametrize(
    ("old_every", "new_every", "status"),
    [
        ("1000 days", "40 days", "ok"),
        ("10 days", "6 days", "ok"),
        ("10 days", "4 days", "breached"),
    ],
)
def test_the_rate_may_reach_twice_the_baseline_or_one_a_month(old_every, new_every, status):
    def long_pauses(every):
        return [{"do": "pause", "who": "leader", "every_ms": every, "for_ms": 5000}]

    save(PLAIN, event=long_pauses(old_every))
    assert statuses(check(event=long_pauses(new_every)))[RATE] == status


def test_a_baseline_without_the_figures_cannot_judge_an_edit():
    save(LEASE)
    forget_running_cluster()
    assert check().exit_code == check(seed=2).exit_code == 0
    verdict = check(**SHORT_LEASE)
    assert verdict.exit_code == 4
    assert "Save the baseline again from the unchanged scenario" in str(verdict)
    assert check(**SHORT_LEASE, thresholds=dict.fromkeys(FIGURES, "off")).exit_code == 0


def test_a_baseline_without_the_figures_still_judges_what_the_trials_show():
    save(PLAIN)
    forget_running_cluster()
    assert check(heartbeat_ms=50.01).exit_code == 0


@pytest.mark.slow
def test_a_generated_check_guards_only_the_running_cluster_of_its_own_scenario(capsys):
    Path("gc.toml").write_text(PAUSES)
    assert main(["init", "--check", "gc.toml"]) == main(["check", "--save", "baseline.json"]) == 0
    verdict = raftfast.check(allow_changed=True, strategy=SLOWER_BY_TERM)
    assert {one.scenario for one in verdict.results if one.metric in FIGURES} == {"gc.toml"}
    assert statuses(verdict)["failover_ms"] == "breached"
    capsys.readouterr()
    assert main(["check", "--allow-changed", "-p", "election=200..400"]) == 3
    out = capsys.readouterr().out
    assert "failover_ms" in out
    assert "the baseline has 2.8" in out


@pytest.mark.parametrize(
    ("edit", "line"),
    [
        (["--strategy", SLOWER_BY_TERM], "strategy uniform -> x"),
        (["--strategy", "exponential-backoff"], "strategy uniform -> exponential-backoff"),
        (["--strategy", "dynatune"], "strategy uniform -> dynatune"),
        (["-p", "kind=steady"], 'scenario.kind "leader-crash" -> "steady"'),
    ],
)
def test_an_edit_of_one_key_prints_one_line(edit, line, capsys):
    save('preset = "etcd"\ntrials = 50')
    main(["check", "cluster.toml", "--against", "b.json", "--allow-changed", *edit])
    lines = capsys.readouterr().out.splitlines()
    assert [one for one in lines if one.startswith("Changed")] == [f"Changed: {line}"]


def test_the_events_of_a_built_in_fault_follow_from_the_servers(capsys):
    save('preset = "etcd"\ntrials = 5', under="rolling-upgrade")
    edit = ["--scenario", "rolling-upgrade", "--allow-changed", "-p", "nodes=3"]
    main(["check", "cluster.toml", "--against", "b.json", *edit])
    assert capsys.readouterr().out.count("Changed") == 1


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("network", [{}, ROUGH_NETWORK], ids=["calm", "tail and loss"])
def test_another_seed_passes_unless_a_rule_slows_the_failovers(network, seed):
    Path("regions.csv").write_text("from,to,rtt_ms\neu,us,86\neu,asia,192\nus,asia,132\n")
    save(REGIONS, seed=seed, **network)
    keys = {"seed": 100 + seed, "strict": True, **network}
    assert check(**keys).exit_code == check(strategy="x=1 * uniform_ms", **keys).exit_code == 0
    slower = check(strategy="x=uniform_ms * (1.17 if term > 10 else 1)", **keys)
    assert statuses(slower)["failover_ms"] == "breached"


@pytest.mark.slow
def test_no_running_cluster_is_measured_while_the_trials_are_counted(monkeypatch):
    """Its time would be taken for that of the trials, and inflate the time left."""
    steps = []
    monkeypatch.setattr(runner, "measure_own_cluster", lambda *_, **__: steps.append("cluster"))
    scenarios = (f'[[scenario]]\nname = "{name}"\n{PLAIN}' for name in "ab")
    Path("raftfast.toml").write_text("".join(scenarios))
    raftfast.check("raftfast.toml", save="b.json", progress=lambda *_: steps.append("trials"))
    assert steps[:2] == ["cluster", "cluster"] and set(steps[2:]) == {"trials"}
