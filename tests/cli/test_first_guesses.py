"""Command lines that a reader of the README is likely to try."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

import raftfast
from raftfast.cli import main


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, start in (("old.csv", 200), ("new.csv", 400)):
        Path(name).write_text("\n".join(["election_ms", *map(str, range(start, start + 30))]))


def test_run_writes_a_summary_or_samples_according_to_the_suffix(capsys):
    for name in ("run.json", "run.csv"):
        assert main(["run", "-n7", "-o", name]) == 0
    assert json.loads(Path("run.json").read_text())["digest"] == raftfast.run(trials=7).digest
    assert len(Path("run.csv").read_text().splitlines()) == 8
    for words in (["-o", "run.txt"], ["-o", "a.csv", "--samples", "b.csv"]):
        assert main(["run", *words]) == 2
        assert "must end in .json" in capsys.readouterr().err


@pytest.mark.parametrize("has_check_file", [False, True])
def test_check_takes_a_file_of_times_as_its_argument(has_check_file, capsys):
    assert not has_check_file or main(["init", "--check", "-o", "raftfast.toml"]) == 0
    for name, code in (("old.csv", 0), ("new.csv", 3)):
        assert main(["check", name, "--against", "old.csv"]) == code
        assert ("raftfast.toml are not checked" in capsys.readouterr().err) == has_check_file
        assert raftfast.check(name, against="old.csv").exit_code == code


def test_a_saved_baseline_and_a_strict_check_still_need_the_scenarios():
    assert main(["check", "old.csv", "--save", "baseline.json"]) == main(["init", "--check"]) == 0
    assert main(["check", "old.csv", "--against", "baseline.json"]) == 4
    assert main(["check", "old.csv", "--against", "old.csv", "--strict"]) == 4


def test_check_takes_a_scenario_file_but_not_a_baseline_as_its_argument(capsys):
    Path("ours").mkdir()
    Path("ours/lan.toml").write_text('preset = "etcd"\nnodes = 3\ntrials = 200')
    assert main(["check", "ours/lan.toml", "--threshold", "mean<1s", "--save", "b.json"]) == 3
    assert raftfast.run("ours/lan.toml").digest in Path("b.json").read_text()
    assert main(["check", "b.json"]) == 2
    assert "use --against b.json" in capsys.readouterr().err


@pytest.mark.parametrize("name", ["checks.txt", "CHECKS.TOML", "checks.json"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_check_file_is_never_taken_for_times(name, encoding):
    Path(name).write_text('[[scenario]]\nname = "a"\npreset = "paper"', encoding)
    assert main(["check", name, "-n50", "--threshold", "mean<1"]) == 3


def test_less_than_is_accepted_only_where_it_means_at_most():
    codes = {"mean<1s": 0, "mean < 100": 3, "censored<50%": 0, "censored<0.5": 2}
    for threshold, code in codes.items():
        assert main(["check", "old.csv", "--threshold", threshold]) == code


def test_a_list_of_one_range_is_a_mistake_for_the_other_option(capsys):
    assert main(["sweep", "-L", "latency=1..50"]) == 2
    assert "write -P latency=1..50" in capsys.readouterr().err
    assert main(["compare", "paper", "-n9", "-L", "latency=1..5,10..50"]) == 0


def test_rank_warns_that_it_averages_over_listed_parameters(capsys):
    words = ["rank", "paper", "--strategy=low_ms+k*u", "-n100", "--fixed-parameters", "--no-verify"]
    assert main([*words, "-j1", "-L", "k=100,200"]) == 0
    assert "use -P timeouts.parameters.k=LOW..HIGH" in capsys.readouterr().err


def test_init_says_that_a_preset_is_only_a_file_name(capsys):
    assert main(["init", "consul"]) == 0
    assert "`raftfast presets consul`" in capsys.readouterr().err
