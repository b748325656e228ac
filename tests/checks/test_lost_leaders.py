"""A cluster that keeps no leader passes no check, and wins no comparison and no sweep."""

import csv
import io
import json
from itertools import product
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast.core.constants import COLUMNS_SIZE
from raftfast.output.reports.run import RunReport
from raftfast.runs.long_run import collapse
from raftfast.scenarios.preset import names
from tests.support.command import raftfast as command

pytestmark = [
    pytest.mark.usefixtures("in_tmp_path", "untimed_checks"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]

EVENTS = "scenario.event"
RUNNING = {"kind": "steady", "duration_ms": 10_000, "nodes": 3}
CRASH = {"do": "crash", "who": 0, "at_ms": 100}
BLOCK = {"do": "block", "from": 1, "to": 2, "at_ms": 100}
UNBLOCK = {**BLOCK, "do": "unblock", "at_ms": 200}
RESTART = {"do": "restart", "who": 1, "at_ms": 200}
LATE_CRASH = {**CRASH, "at_ms": 300}
FEW_CHANGES = {"leader_changes.mean": "<= 1"}
LOSSY = ["paper", "-ploss=0.6", "-n50"]
DISTANT = ["paper", "-pnodes=3", "-platency=120", "-n50"]


def output(*arguments):
    done = command(*arguments, "-j1", "-q", cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return done.stdout


def words(*arguments):
    return " ".join(output(*arguments).split())


def needless(limit, **keys):
    thresholds = {"needless_per_month": f"<= {limit}"}
    verdict = raftfast.check("paper", thresholds=thresholds, trials=5, jobs=1, **keys)
    (result,) = (result for result in verdict.results if result.metric == "needless_per_month")
    return result


@pytest.mark.parametrize(
    "keys",
    [
        {"loss": 0.7},
        {"loss": 1},
        {"loss": 1, "kind": "steady", "duration_ms": 100},
        {"process_ms": 5000},
    ],
)
def test_a_collapse_breaches_any_limit_on_needless_elections(keys):
    result = needless(10**9, **keys)
    assert result.status == "breached"
    assert "a running cluster has no leader for" in result.words


@pytest.mark.slow
def test_one_lossy_link_breaches_only_what_the_other_links_breach():
    link = {"network.link": [{"from": 0, "to": 1, "loss": 0.05, "one_way": True}], "nodes": 3}
    result = needless(100, **link)
    assert result.status == "ok"
    assert 0.1 < result.value < 3  # The lossy link matters only until another server leads.
    assert needless(100, loss=0.04, **link).status == "breached"
    assert needless(100, loss=0.05, nodes=3).status == "breached"


@pytest.mark.slow
@pytest.mark.parametrize("losses", [(0.05, 0.05, 0.06), (0.06, 0.05, 0.05), (0.05, 0, 0.06)])
def test_unequal_loss_that_no_leader_escapes_is_a_breach(losses):
    pairs = zip([(0, 1), (0, 2), (1, 2)], losses, strict=True)
    links = [{"from": sender, "to": to, "loss": loss} for (sender, to), loss in pairs]
    assert needless(100, nodes=3, **{"network.link": links}).status == "breached"


@pytest.mark.parametrize(
    ("thresholds", "keys", "code"),
    [
        ({}, {}, 0),
        ({}, {"loss": 1}, 3),
        ({"unavailable_ms.mean": "<= 20000"}, {"loss": 1}, 4),  # No trial can reach this limit.
        ({"rate.availability": "off"}, {"loss": 1}, 0),
        ({}, {EVENTS: [{"do": "crash", "who": [0, 1], "at_ms": 100}]}, 0),
        ({}, {EVENTS: [{"do": "crash", "who": who, "at_ms": 100} for who in (0, 1)]}, 0),
        ({}, {EVENTS: [{"do": "partition", "groups": [[0], [1], [2]], "at_ms": 100}]}, 0),
        ({}, {EVENTS: [{"do": "crash", "who": [0], "at_ms": 100}], "loss": 1}, 3),
        ({}, {EVENTS: [{**BLOCK, "from": [0, 1, 2], "to": [0, 1, 2]}]}, 0),
        ({}, {EVENTS: [CRASH, BLOCK]}, 0),
        ({}, {EVENTS: [CRASH, {**BLOCK, "one_way": True}]}, 0),
        ({}, {EVENTS: [CRASH, {**BLOCK, "from": "leader", "to": "follower", "at_ms": 2000}]}, 0),
        ({}, {EVENTS: [CRASH, {"do": "partition", "groups": [[1]], "at_ms": 100}]}, 0),
        ({}, {EVENTS: [CRASH, {"do": "partition", "groups": [["leader"]], "at_ms": 2000}]}, 0),
        ({}, {EVENTS: [BLOCK], "loss": 1}, 3),
        ({}, {EVENTS: [CRASH, {**BLOCK, "from": 0}], "loss": 1}, 3),
        ({}, {EVENTS: [{**CRASH, "for_ms": 50}, {**BLOCK, "at_ms": 200}], "loss": 1}, 3),
        ({}, {EVENTS: [BLOCK, {"do": "heal", "at_ms": 200}, LATE_CRASH], "loss": 1}, 3),
        ({}, {EVENTS: [BLOCK, UNBLOCK, LATE_CRASH], "loss": 1}, 3),
        ({}, {EVENTS: [{**CRASH, "who": 1}, RESTART, LATE_CRASH], "loss": 1}, 3),
        ({}, {EVENTS: [{**CRASH, "who": 2}, RESTART, LATE_CRASH]}, 0),
        ({}, {EVENTS: [BLOCK, {**UNBLOCK, "from": 0}, LATE_CRASH]}, 0),
        ({}, {EVENTS: [BLOCK, {"do": "heal", "at_ms": 50}, LATE_CRASH]}, 0),
    ],
)
def test_a_cluster_must_mostly_have_a_leader_unless_that_is_intended(thresholds, keys, code):
    thresholds = FEW_CHANGES | thresholds
    verdict = raftfast.check("paper", thresholds=thresholds, trials=10, jobs=1, **RUNNING, **keys)
    assert verdict.exit_code == code


@pytest.mark.parametrize(
    ("keys", "code"), [({"limit_ms": 200}, 0), ({"limit_ms": 4000, "loss": 0.6}, 3)]
)
def test_a_few_censored_trials_fail_a_check_only_if_no_leader_lasts(keys, code):
    verdict = raftfast.check("paper", thresholds="terms.p10<=100", trials=100, jobs=1, **keys)
    assert 0 < raftfast.run("paper", 100, jobs=1, **keys).censored < 50
    assert verdict.exit_code == code


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "bad", "good", "problem"),
    [
        (LOSSY, "100..200", "1000..2000", "a running cluster has no leader for about"),
        (DISTANT, "150..300", "2500..5000", "the first leader does not last in"),
    ],
)
def test_a_side_whose_leader_does_not_last_does_not_win(scenario, bad, good, problem):
    assert f"However, {problem}" in words("run", *scenario, f"-pelection_ms={bad}")
    assert problem not in words("run", *scenario, f"-pelection_ms={good}")
    for sides in (f"{bad},{good}", f"{good},{bad}"):
        text = words("compare", *scenario, f"-Lelection_ms={sides}")
        assert f"seed 1 With election_ms={bad}, {problem}" in text
        assert "name no winner" in text


def test_the_best_of_three_sides_keeps_its_leader():
    text = words("compare", *DISTANT, "-n500", "-Lelection_ms=150..300,2500..5000,9000..18000")
    verdict = text.partition("Among the others, ")[2].partition(". ")[0]
    assert "2500..5000" in verdict
    assert "150..300" not in verdict


def test_json_and_csv_have_the_problem():
    run = ["run", *LOSSY, "-pelection_ms=100..200"]
    problem = json.loads(output(*run, "--format=json"))["leader_problem"]
    assert output(*run, "--format=csv").splitlines()[-1] == f"run,leader_problem,{problem},,"
    compare = ["compare", *LOSSY, "-Lelection_ms=1000..2000,100..200"]
    problems = json.loads(output(*compare, "--format=json"))["leader_problems"]
    assert list(problems.values()) == [problem]
    row = next(csv.DictReader(io.StringIO(output(*compare, "--format=csv"))))
    assert (row["leader_problem"], row["reference_leader_problem"]) == (problem, "")


@pytest.mark.slow
def test_a_sweep_counts_the_stalls_of_its_scenario():
    stalls = {EVENTS: [{"do": "pause", "who": "leader", "every_ms": "1 min", "for_ms": 400}]}
    vary = {"election_ms": ["150..300", "500..1000"]}
    for keys, low_ms in (({}, 150), (stalls, 500)):
        with raftfast.sweep("paper", vary=vary, trials=500, jobs=1, **keys) as sweep:
            (timeout_ms,) = sweep.recommend().setting.values()
        assert timeout_ms[0] == low_ms


@pytest.mark.slow
@pytest.mark.parametrize("preset", names())
def test_a_plain_run_confirms_every_problem_of_a_preset(preset):
    busy = {"persist_ms": {"p50": 2, "p99": 15, "max": 250}, "writes_per_s": 50, "loss": 0.005}
    checked = 0
    for nodes, keys in product((3, 5, 7), ({}, busy)):
        try:
            result = raftfast.run(preset, 5, jobs=1, nodes=nodes, **keys)
        except raftfast.InputError:  # Some presets have a fixed size, or no disk.
            continue
        checked += 1
        if problem := RunReport(result).json().get("leader_problem"):
            duration_ms = 200 * result.scenario.timeouts.election_ms[1]
            plain = result.scenario.replace(kind="steady", duration_ms=duration_ms, seed=9)
            assert raftfast.run(plain, 20, jobs=1)["leader_changes.mean"] > 5, problem
    assert checked


@pytest.mark.slow
def test_the_generated_check_notices_that_vote_requests_are_not_repeated():
    cluster = 'nodes = 3\nelection_ms = "500..1000"\nheartbeat_ms = 50\npre_vote = "on"\n'
    cluster += 'check_quorum = true\nkind = "leader-crash"\n'
    Path("raft.toml").write_text(f"{cluster}repoll_ms = 50\n")
    command("init", "--check", "raft.toml", "-o", "raftfast.toml", cwd=Path.cwd())
    output("check", "--save=b.json")
    Path("raft.toml").write_text(cluster)
    done = command("check", "--against=b.json", "--allow-changed", "-j1", cwd=Path.cwd())
    assert done.returncode == 3
    assert "Breached: election_ms.mean in message loss." in done.stderr


@pytest.mark.parametrize("template", ["{0} * ({1})", "({1}) * {0}", "({1}) * {0} * 1 + 0 * ({1})"])
def test_a_changed_long_value_shows_its_difference(template):
    padding = " + ".join(["uniform_ms / 20"] * 20)
    before, after = (template.format(factor, padding) for factor in (1.25, 1.75))
    raftfast.check("paper", trials=2, formula=before, save="b.json")
    with pytest.raises(raftfast.RaftfastError, match=r"1\.25.* in the baseline, .*1\.75"):
        raftfast.check("paper", trials=2, formula=after, against="b.json")


@pytest.mark.parametrize(("nodes", "expected"), [(99, [8, 40]), (101, [1, 8])])
def test_a_huge_cluster_gets_few_further_elections(nodes, expected, monkeypatch):
    counts = []

    def deposing_run(scenario, trials):
        counts.append(trials)
        return np.full((COLUMNS_SIZE, trials), 5)

    monkeypatch.setattr(collapse, "_run", deposing_run)
    assert collapse.find_early_deposals.__wrapped__(raftfast.Scenario.of("paper", nodes=nodes))
    assert counts == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "nodes", "links"),
    [
        ("paper", 5, [{"from": 0, "to": 1, "loss": 1}]),
        (
            "etcd",
            3,
            [
                {"from": [1, 2], "to": 0, "one_way": True, "loss": 0.6},
                {"from": 1, "to": 2, "loss": 0.01},
            ],
        ),
    ],
)
def test_elections_that_end_with_another_leader_breach_nothing(preset, nodes, links):
    # With thin streams, so much loss would also keep the next leader from lasting.
    keys = {"nodes": nodes, "trials": 50, "network.link": links, "thin_streams": False}
    assert raftfast.check(preset, thresholds="needless_per_month <= 100", **keys).exit_code == 0


@pytest.mark.parametrize("seed", range(1, 9))
def test_first_leaders_that_mostly_last_fail_no_check_by_chance(seed):
    """In 4,000 trials, 15 % of these leaders are deposed. Samples of 40 can show over 25 %."""
    keys = {"nodes": 3, "pre_vote": "on", "check_quorum": True, "seed": seed}
    scenario = raftfast.Scenario.of("paper", latency={"p50": 7.5, "p99": 3000}, **keys)
    assert collapse.find_early_deposals(scenario) == ""
