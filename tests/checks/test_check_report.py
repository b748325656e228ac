"""The layout of the reports of `check` and `history` for a generated check."""

import shutil
import subprocess
import sys

import pytest

import raftfast
from raftfast._util.result_parts import parts_of
from raftfast.output.reports.check.history import HistoryReport
from raftfast.output.reports.check.names import name_list
from raftfast.output.reports.check.number_cells import relative_change, value_text
from raftfast.sweeps.specs.key_changes import KeyChange
from tests.support.command import environment, raftfast as command

LIBRARY = """
nodes = 5
latency_ms = "1..5"
election_ms = "150..300"
heartbeat_ms = 50
pre_vote = "on"
check_quorum = true
kind = "leader-crash"
"""


def run(folder, line):
    done = command(*line.split(), cwd=folder)
    return done.returncode, done.stdout


def words(text):
    return " ".join(text.split())


def edit(folder, old, new):
    (folder / "library.toml").write_text(LIBRARY.replace(old, new), "utf-8")


@pytest.fixture(scope="module")
def generated(tmp_path_factory):
    if raftfast.engine.name() == raftfast.engine.PYTHON:
        pytest.skip("the guards take minutes without the compiled backend")
    folder = tmp_path_factory.mktemp("generated")
    (folder / "library.toml").write_text(LIBRARY, "utf-8")
    initialised = command("init", "--check", "library.toml", cwd=folder)
    assert (initialised.returncode, initialised.stderr) == (0, "")
    assert run(folder, "check --save baseline.json")[0] == 0
    return folder


@pytest.fixture
def folder(generated, tmp_path, untimed_checks):
    return shutil.copytree(generated, tmp_path / "copy")


@pytest.mark.slow
def test_a_pass_takes_one_line(folder):
    expected = "PASSED: all thresholds hold. Nothing changed in 12 scenarios.\n"
    assert run(folder, "check") == (0, expected)


@pytest.mark.slow
@pytest.mark.follows("within the limits")
def test_a_failure_has_its_edit_once_and_ends_with_its_breaches(folder):
    code, text = run(folder, "check --allow-changed -p election=200..400")
    assert code == 3
    assert len(text.splitlines()) <= 30
    assert text.count("200..400") == 1
    assert "library.toml election_ms.mean 235 ms +34 % 33 to 35 % +5%" in words(text)
    assert "UNDECIDED partition unavailable_ms.mean (1) 105 ms +26 ms" in words(text)
    assert "needless_per_month" not in text  # A rate of 0 only shows that there are no stalls.
    ending = words(text.split("\n\n")[-1])
    assert ending.startswith("FAILED: 9 thresholds are breached.")
    assert "election_ms.mean in library.toml, slow disks and message loss;" in ending
    assert ending.endswith("-p into the scenario, and run: raftfast check --save baseline.json")

    assert "cut links" not in text and "digest" not in text
    _, verbose = run(folder, "check --allow-changed -p election=200..400 --verbose")
    assert "cut links leader_changes.mean" in words(verbose) and "digest" in verbose
    assert words(verbose).endswith(ending)

    edit(folder, "150..300", "200..400")
    assert run(folder, "check --save baseline.json")[0] == 0
    assert run(folder, "check")[0] == 0


@pytest.mark.slow
def test_markdown_begins_with_the_verdict_and_folds_the_rest(folder):
    _, text = run(folder, "check --allow-changed -p election=75..150 --format md")
    shown, folded = text.split("<details>")
    assert shown.startswith("**FAILED: 2 thresholds are breached.")
    assert shown.count("75..150") == 1
    assert "| short pauses | `leader_changes.mean` |" in shown
    assert "site loss" not in shown and "| site loss | `unavailable_ms.mean` |" in folded


@pytest.mark.slow
@pytest.mark.follows("failed, too; see --verbose")
def test_a_collapse_comes_first_and_its_guards_are_counted(folder):
    code, text = run(folder, "check --allow-changed -p latency=100..200")
    assert code == 3
    assert text.startswith("No leader lasts in library.toml.\n")
    assert len(text.splitlines()) <= 25
    assert "11 of 11 guards failed" in text
    assert "election_ms.mean (1)" in text and "election_ms.p99 (1)" in text
    assert text.count("trials reached their limit") == 1
    assert "--save" not in text and "site loss" not in text
    assert "site loss" in run(folder, "check --allow-changed -p latency=100..200 --verbose")[1]


@pytest.mark.slow
def test_stderr_repeats_the_verdict_only_if_the_report_goes_elsewhere(tmp_path):
    check = [sys.executable, "-m", "raftfast", "check", "paper", "-n50", "--threshold=p50<=1"]
    options = {"cwd": tmp_path, "env": environment(), "text": True}
    apart = subprocess.run(check, check=False, capture_output=True, **options)
    assert "FAILED: 1 threshold is breached. Breached: election_ms.p50 in paper" in apart.stderr
    shared = subprocess.run(
        check, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options
    )
    assert shared.stdout.count("FAILED") == 1


@pytest.mark.slow
@pytest.mark.follows("--format md lists every guard")
def test_a_history_leads_with_the_users_scenario(folder, monkeypatch):
    edit(folder, "nodes = 5", "nodes = 3")
    assert run(folder, "check --save three.json")[0] == 0
    _, text = run(folder, "history baseline.json three.json")
    assert len(text.splitlines()) <= 20
    assert "baseline.json 175 ms 374 ms three.json" in words(text)
    assert " of library.toml rose by " in text
    assert "worsened most are repeated failovers (unavailable_ms.mean" in words(text)
    assert "cut links" not in text
    for form in ("md", "csv", "json"):
        assert "cut links" in run(folder, f"history baseline.json three.json --format {form}")[1]

    monkeypatch.chdir(folder)
    figure = HistoryReport(raftfast.history("baseline.json", "three.json")).figure()
    titles = [axes.get_title("left") for axes in figure.axes]
    assert [title.startswith("library.toml:") for title in titles[:3]] == [True, True, False]


@pytest.mark.slow
def test_init_says_that_a_cluster_is_unstable(tmp_path):
    stalls = '{ do = "pause", who = "leader", every_ms = "2 h", for_ms = "500..6000" }'
    cluster = f'preset = "etcd"\ncluster.nodes = 3\nscenario.event = [{stalls}]\n'
    (tmp_path / "cluster.toml").write_text(cluster, "utf-8")
    done = command("init", "--check", "cluster.toml", cwd=tmp_path)
    assert "this cluster is unstable, with about 316 needless elections a month" in done.stderr
    limit = 'needless_per_month = "<= 640"'
    assert limit in done.stderr and limit in (tmp_path / "raftfast.toml").read_text("utf-8")


@pytest.mark.parametrize(
    ("metric", "old", "new", "interval", "cells"),
    [
        ("election_ms.mean", 100, 134, (33, 35), ("+34 %", "33 to 35 %")),
        ("election_ms.mean", 100, 134, (33.8, 34.2), ("+34.0 %", "33.8 to 34.2 %")),
        ("election_ms.p99", 100, 60, (-130, None), ("-40 %", "-100 to ? %")),
        ("election_ms.mean", 100, 100, (0, 0), ("none", "")),
        ("unavailable_ms.mean", 0, 12, (8, 16), ("+12 ms", "8 to 16 ms")),
        ("rate.censored", 0.01, 0.03, (-0.01, 0.05), ("+2.0 points", "-1.0 to 5.0 points")),
    ],
)
def test_a_change_has_the_digits_that_its_interval_supports(metric, old, new, interval, cells):
    assert relative_change(metric, old, new, interval) == cells


def test_an_availability_keeps_the_digits_after_its_nines():
    assert value_text("rate.availability", 0.99999312) == "0.99999312"


@pytest.mark.parametrize(
    ("names", "listed"),
    [
        ("abcde", "a, b, c, d and e"),
        ("abcdef", "a, b, c, d and 2 more"),
        (["x, y", "z"], '"x, y" and z'),
    ],
)
def test_a_verdict_names_only_a_few_breaches_or_gaps(names, listed):
    assert name_list(list(names)) == listed


@pytest.mark.slow
def test_an_edit_is_named_once_although_a_guard_had_another_value(folder):
    _, text = run(folder, "check --allow-changed -n 20 -p loss=0.01")
    edits = [line for line in text.splitlines() if line.startswith("Changed")]
    assert edits == ["Changed: network.loss 0 -> 0.01", "Changed: trials 10000 -> 20"]


SMALL = 'against = "baseline.json"\ntrials = 300\n[[scenario]]\nname = "prod"\npreset = "paper"\n'


def follow_advice(folder, text):
    return run(folder, text.rpartition("raftfast ")[2].replace("\\\n", "").replace("'", ""))[0]


@pytest.mark.slow
def test_accepting_a_change_keeps_several_strategies(tmp_path, untimed_checks):
    (tmp_path / "raftfast.toml").write_text(SMALL, "utf-8")
    check = "check --strategy uniform --strategy f=low_ms+{}*u"
    assert run(tmp_path, check.format(500) + " --save baseline.json")[0] == 0
    code, text = run(tmp_path, check.format(1500) + " --allow-changed --threshold mean<=+5%")
    assert code == 3
    assert follow_advice(tmp_path, text) == 0
    assert run(tmp_path, check.format(1500))[0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("options", ["-s 3", "-n 50", "--strategy slots"])
def test_the_first_baseline_is_saved_without_options_that_edit_it(
    tmp_path, untimed_checks, options
):
    thresholds = 'thresholds = { "election_ms.mean" = "<= 5s" }\n'
    (tmp_path / "raftfast.toml").write_text(SMALL + thresholds, "utf-8")
    assert follow_advice(tmp_path, run(tmp_path, f"check {options}")[1]) == 0
    assert "Nothing changed" in run(tmp_path, "check")[1]


@pytest.mark.slow
def test_a_new_baseline_is_a_remedy_for_a_collapse_that_was_accepted(tmp_path, untimed_checks):
    thresholds = 'thresholds = { "unavailable_ms.mean" = "off", "election_ms.mean" = "<= +1%" }'
    check_file = SMALL + f"nodes = 3\nlatency_ms = LATENCY\n{thresholds}\n"
    (tmp_path / "raftfast.toml").write_text(check_file.replace("LATENCY", "100"), "utf-8")
    assert run(tmp_path, "check --save baseline.json")[0] == 0
    (tmp_path / "raftfast.toml").write_text(check_file.replace("LATENCY", "125"), "utf-8")
    code, text = run(tmp_path, "check --allow-changed")
    assert code == 3
    assert "leader does not last" in words(text) and "no remedy" not in words(text)
    assert follow_advice(tmp_path, text) == 0


@pytest.mark.slow
def test_a_history_shows_a_scenario_that_is_only_named_like_a_guard(tmp_path, untimed_checks):
    other = '[[scenario]]\nname = "prod, failover"\npreset = "etcd"\n'
    (tmp_path / "raftfast.toml").write_text(SMALL + other, "utf-8")
    assert run(tmp_path, "check --save a.json")[0] == 0
    assert run(tmp_path, "check -p latency=30 --save b.json")[0] == 0
    text = run(tmp_path, "history a.json b.json")[1]
    assert "\nprod, failover" in text and "guard" not in text


@pytest.mark.slow
def test_a_history_of_three_metrics_keeps_the_subjects_in_its_table(tmp_path, untimed_checks):
    git = ["git", "-c", "user.name=A", "-c", "user.email=a@example.org"]
    subprocess.run([*git, "init", "-q"], cwd=tmp_path, check=True)
    for timeout_ms in (1000, 1500):
        run(tmp_path, f"check etcd -p election-timeout={timeout_ms} -n 2000 --save baseline.json")
        for arguments in (["add", "-A"], ["commit", "-qm", f"Use a timeout of {timeout_ms} ms"]):
            subprocess.run([*git, *arguments], cwd=tmp_path, check=True)
    text = run(tmp_path, "history baseline.json")[1]
    assert text.count("overall") == 1
    assert "% Use a timeout" in words(text)


@pytest.mark.slow
def test_a_new_collapse_is_named_although_an_outage_metric_is_off(tmp_path, untimed_checks):
    thresholds = 'thresholds = { "longest_outage_ms.p99" = "off", "election_ms.mean" = "<= +1%" }'
    (tmp_path / "raftfast.toml").write_text(f"{SMALL}nodes = 3\n{thresholds}\n", "utf-8")
    assert run(tmp_path, "check --save baseline.json")[0] == 0
    code, text = run(tmp_path, "check --allow-changed -p latency_ms=125")
    assert code == 3
    assert "No leader lasts in prod" in text and "--save" not in text


@pytest.mark.parametrize(("key", "is_advised"), [("raftfast", False), ("cluster.nodes", True)])
def test_only_an_edit_of_the_user_can_be_undone(tmp_path, untimed_checks, key, is_advised):
    baseline = tmp_path / "baseline.json"
    raftfast.check("paper", trials=20, save=baseline)
    verdict = raftfast.check("paper", trials=20, against=baseline, thresholds={"mean": "<= 1"})
    parts_of(verdict).checked[0].changes.append(KeyChange(key, "1", "2", ("then", "now")))
    assert ("Undo or adjust" in verdict._repr_html_()) == is_advised


@pytest.mark.slow
def test_a_baseline_with_a_milder_finding_does_not_accept_a_collapse(tmp_path, untimed_checks):
    keys = 'nodes = 3\nlatency_ms = 100\nthresholds = { "election_ms.mean" = "<= +5%" }\n'
    (tmp_path / "raftfast.toml").write_text(SMALL + keys, "utf-8")
    assert run(tmp_path, "check --save baseline.json")[0] == 0
    code, text = run(tmp_path, "check --allow-changed -p loss=0.4")
    assert code == 3
    assert "No leader lasts in prod" in text and "--save" not in text


@pytest.mark.slow
@pytest.mark.parametrize("strategies", ["slots,uniform", "slots --strategy uniform"])
def test_the_first_baseline_keeps_several_strategies(tmp_path, untimed_checks, strategies):
    thresholds = 'thresholds = { "election_ms.mean" = "<= 5s" }\n'
    (tmp_path / "raftfast.toml").write_text(SMALL + thresholds, "utf-8")
    check = f"check --strategy {strategies}"
    assert follow_advice(tmp_path, run(tmp_path, check)[1]) == 0
    assert "Nothing changed" in run(tmp_path, check)[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit", ["heartbeat=45", "heartbeat=55", "latency=1..6", "election=153..306"]
)
def test_a_small_edit_passes_the_generated_check_plainly(folder, edit):
    code, text = run(folder, f"check --allow-changed --strict -p {edit}")
    assert code == 0 and "PASSED: no scenario got worse" in text and "UNDECIDED" not in text
