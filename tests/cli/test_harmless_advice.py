"""Following the advice of a command replaces no file of the user."""

import os
import re
import shlex
from pathlib import Path

import pytest

from tests.support.command import raftfast

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks", "rough_rates", "short_runs")


def run(line):
    return raftfast(*shlex.split(line), cwd=".")


def advised_commands(done):
    return re.findall(r"(?m)^  raftfast (.*)", done.stdout)


def saved_file(text):
    return re.search(r"--save\s+([\w./-]*\w)", text)[1]


@pytest.mark.parametrize("existing", [[], ["cluster.toml"], ["cluster.toml", "tuned.toml"]])
def test_tune_advises_a_name_that_is_free(existing):
    for name in existing:
        Path(name).touch()
    done = run("tune --preset etcd --stalls 1/day --stall-ms 100..300")
    assert saved_file(done.stdout) == ["cluster.toml", "tuned.toml", "tuned.2.toml"][len(existing)]


@pytest.mark.parametrize("names", [("a.toml", "b.toml"), ("a.toml", "raftfast.toml")])
@pytest.mark.parametrize("scenario", ["", pytest.param("paper", marks=pytest.mark.slow)])
def test_each_generated_check_gets_a_baseline_of_its_own(scenario, names):
    advice = [advised_commands(run(f"init --check {scenario} -o {name}")) for name in names]
    assert len({saved_file(saving) for saving, _ in advice}) == 2
    for trials, (saving, _) in zip((100, 200), advice, strict=True):
        assert run(f"{saving} -n {trials}").returncode == 0
    for trials, (_, checking) in zip((100, 200), advice, strict=True):
        assert "Nothing changed" in run(f"{checking} -n {trials}").stdout


def test_a_check_keeps_its_baseline_if_it_is_generated_again():
    Path("baseline.json").write_text("of another check")
    assert saved_file(run("init --check").stdout) == "raftfast.baseline.json"
    Path("raftfast.baseline.json").touch()
    assert saved_file(run("init --check --force").stdout) == "raftfast.baseline.json"
    assert "--save" not in run("init --workflow").stdout
    workflow = Path(".github/workflows/raftfast.yml").read_text()
    assert set(re.findall(r"[\w.]*baseline\.json", workflow)) == {"raftfast.baseline.json"}


def test_a_check_does_not_advise_replacing_the_scenarios_of_another():
    run("check etcd -n 20 --save baseline.json")
    refused = run("check consul -n 20 --against baseline.json")
    assert (refused.returncode, saved_file(refused.stderr)) == (4, "baseline.2.json")
    refused = run("check etcd -n 30 --against baseline.json")
    assert (refused.returncode, saved_file(refused.stderr)) == (4, "baseline.json")


@pytest.mark.parametrize(
    ("option", "written"), [("--check", "raftfast.toml"), ("", "cluster.toml")]
)
def test_init_takes_a_preset_for_the_scenario(option, written):
    assert run(f"init {option} etcd").returncode == 0
    assert os.listdir() == [written]
    assert 'preset = "etcd-3.5"' in Path(written).read_text()


def test_init_writes_no_file_that_would_hide_a_preset():
    assert run("init --measure etcd").returncode == 2
    assert not os.listdir()
