"""Commands that users run one after another keep working with the new defaults."""

from pathlib import Path

import pytest

import raftfast
from tests.support.command import raftfast as run_cli

pytestmark = pytest.mark.usefixtures("in_tmp_path", "rough_rates", "short_runs")

PAUSES = """preset = "etcd"
scenario.event = [{ do = "pause", who = "leader", every_ms = "6 days", for_ms = 1500 }]
"""


def succeed(line):
    done = run_cli(*line.split(), cwd=Path.cwd())
    assert done.returncode == 0, done
    return done.stdout


def test_given_stalls_replace_the_stall_metrics_that_nobody_asked_for():
    Path("c.toml").write_text(PAUSES, "utf-8")
    sweep = "sweep c.toml -L election-timeout=1000,2000 -n 20"
    stalls = "--stalls 1/day --stall-ms 2500"
    succeed(f"{sweep} -o later.db")
    succeed("sweep later.db")
    succeed(f"sweep later.db {stalls}")
    succeed(f"{sweep} {stalls} -o first.db")
    assert succeed("export later.db") == succeed("export first.db")
    other_stalls = "sweep later.db --stalls 2/day --stall-ms 2500"
    assert run_cli(*other_stalls.split(), cwd=Path.cwd()).returncode == 2


def test_a_workflow_uses_the_baseline_of_its_check_even_if_another_check_shares_it():
    for name in ("raftfast.toml", "copy.toml"):
        check = 'against = "shared.json"\n[[scenario]]\nname = "a"\npreset = "etcd"\n'
        Path(name).write_text(check, "utf-8")
    succeed("init --workflow -o workflow.yml")
    assert "shared.json" in Path("workflow.yml").read_text("utf-8")


def test_a_requested_metric_is_the_first_row_of_a_comparison():
    strategies = ["uniform", "rotating-followers"]
    compared = raftfast.compare("paper", strategies=strategies, metrics=["p99"], trials=200)
    metrics = [row["metric"] for row in compared.rows()]
    assert metrics[:2] == ["election_ms.p99", "failover_ms"]


def test_two_scenarios_of_one_preset_are_two_conditions():
    near, far = (raftfast.Scenario.preset("paper").replace(latency=ms) for ms in (1, 10))
    compared = raftfast.compare(near, far, strategies=["uniform", "quick-retry"], trials=200)
    assert len({row["condition"] for row in compared.rows()}) == 2


@pytest.mark.follows("Save a baseline with --save FILE")
@pytest.mark.usefixtures("untimed_checks")
def test_the_advice_completes_a_check_without_any_baseline():
    check = "check etcd -n 100 --threshold mean<=+5% --threshold p50<=5s"
    done = run_cli(*check.split(), cwd=Path.cwd())
    assert done.returncode == 4
    assert "Save a baseline with --save FILE" in " ".join(done.stdout.split())
    succeed(f"{check} --save b.json")
    succeed(f"{check} --against b.json")


@pytest.mark.follows("the sweep does not try this value")
def test_the_advice_lists_the_values_that_a_sweep_has_tried():
    succeed("sweep etcd -L nodes=3,5 -n 20 -o s.db")
    error = run_cli("top", "s.db", "--where", "nodes=4", cwd=Path.cwd()).stderr
    _, command, *options = error.split("`")[1].split()
    assert succeed(f"{command} s.db {' '.join(options)}").split() == ["cluster.nodes", "3", "5"]
