"""`raftfast check`: baselines, reports of changes, and exit codes."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from raftfast import Scenario, run
from raftfast.checks.baselines.baseline import Baseline
from tests.support.checks import LAN, Folder, breached, rows
from tests.support.command import ROOT, environment, raftfast
from tests.support.time_limits import PATIENCE_S

CONSTANT = ("self.votes_granted[server] = 1", "self.votes_granted[server] = 0")
"""A candidate's own vote, and without it: a majority takes one vote more."""

UNSAFE = LAN + "cluster.nodes = 4\ncluster.quorum = 2\n"
EAGER = """import runpy, raftfast.cli.progress as progress
progress.LINE_EVERY_S = 0.1
runpy.run_module("raftfast", run_name="__main__")"""
"""The command, which says at once that it has begun."""
PURE = {"RAFTFAST_PURE": "1"}


@pytest.fixture
def here(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Folder:
    return Folder(tmp_path, monkeypatch, capsys)


def _mutant(folder: Path, before: str, after: str) -> None:
    """A copy of the sources in a folder, in which `python -m raftfast` finds it, with a change of
    the state machine."""
    ignored = shutil.ignore_patterns("*.so")
    shutil.copytree(ROOT / "raftfast", folder / "raftfast", ignore=ignored)
    module = folder / "raftfast" / "core" / "protocol" / "raft.py"
    text = module.read_text(encoding="utf-8")
    assert text.count(before) == 1
    module.write_text(text.replace(before, after), encoding="utf-8")


@pytest.mark.slow
@pytest.mark.follows("set RAFTFAST_EVERY_EVENT=1")
def test_a_changed_constant_of_the_state_machine_is_a_regression_that_names_the_metric(
    here: Folder,
) -> None:
    here.save(LAN, "-n", 200)
    _mutant(here.path, *CONSTANT)
    arguments = "check", "--against", "b.json", "-q", "-n", "200"
    # Lanes count the votes themselves, so the replay of their trials notices the change first.
    done = raftfast(*arguments, cwd=here.path, env=PURE)
    assert (done.returncode, "contradicts the event loop" in done.stderr) == (1, True)
    done = raftfast(*arguments, cwd=here.path, env=PURE | {"RAFTFAST_EVERY_EVENT": "1"})
    assert done.returncode == 3, done
    assert "The scenario changed." in done.stdout
    assert re.search(r"election_ms.mean [^a-z]* ms .*? \+-1%", rows(done.stdout, "BREACHED"))
    assert re.fullmatch("election_ms.mean, .* in lan", breached(done.stderr))


@pytest.mark.slow
def test_a_metric_without_a_threshold_is_reported_if_it_changes(here: Folder) -> None:
    here.save()
    here.write(LAN + 'node.process_ms = 9\nthresholds = { "messages.mean" = "<= +900%" }\n')
    done = here.check("--against", "b.json", "--allow-changed", "-v")
    assert (done.code, done.err) == (0, "")
    assert re.search(r"election_ms.mean (\d+ ms )+\+[\d.]+ %", rows(done.out, "CHANGED"))


def test_a_baseline_is_small_and_reproducible(here: Folder) -> None:
    here.save()
    first = (here.path / "b.json").read_text(encoding="utf-8")
    here.save()
    second = json.loads((here.path / "b.json").read_text(encoding="utf-8"))
    document = json.loads(first, parse_constant=pytest.fail)
    for one in (document, second):
        assert one["scenarios"]["lan"].pop("throughput")["value"] > 0
    assert document == second
    assert json.dumps(json.loads(first), indent=1, sort_keys=True) + "\n" == first
    assert len(first) < 25_000
    assert str(here.path) not in first
    record = document["scenarios"]["lan"]
    summary = run(Scenario.preset("paper"), 2000).summary()
    for name in ("digest", "metrics", "rates", "seed", "trials", "censored", "violations"):
        assert record[name] == summary[name]


def test_a_baseline_stores_the_distribution_of_its_run(here: Folder) -> None:
    here.save()
    saved = Baseline.load("b.json").scenarios["lan"].side().samples
    samples = run(Scenario.preset("paper"), 2000).samples
    for name, values in samples.items():
        np.testing.assert_allclose(np.sort(saved[name]), np.sort(values), rtol=5e-4)


@pytest.mark.slow
def test_without_a_relative_threshold_everything_is_compared_with_the_baseline(
    here: Folder,
) -> None:
    here.save()
    slower = LAN + "network.latency_ms = 9\n[scenario.thresholds]\n"
    for thresholds, code in [
        ("", 3),
        ('"election_ms.p99" = "<= 1000"\n', 3),
        ('"election_ms.p99" = "<= +900%"\n', 0),
        ('"election_ms.p99" = "<= 1000"\n"*" = "off"\n', 0),
    ]:
        here.write(slower + thresholds)
        done = here.check("--against", "b.json", "--allow-changed")
        assert done.code == code, done
        assert ("election_ms.mean" in breached(done.err)) is (code == 3)


@pytest.mark.slow
def test_the_wildcard_threshold_skips_a_metric_that_is_off(here: Folder) -> None:
    here.save()
    text = LAN + 'network.loss = 0.05\n[scenario.thresholds]\n"*" = "+-1%"\n'
    for off in ("", '"lost.mean" = "off"\n'):
        here.write(text + off)
        done = here.check("--against", "b.json", "--allow-changed", "--verbose")
        assert ("lost.mean" in rows(done.out, "BREACHED")) is not bool(off)
        assert ("lost.mean" in rows(done.out, "CHANGED")) is bool(off)
        assert " campaigns.mean" in rows(done.out, "BREACHED")


@pytest.mark.usefixtures("untimed_checks")
def test_few_trials_do_not_show_that_something_never_occurs(here: Folder) -> None:
    steady = LAN + 'scenario.kind = "steady"\nstop.duration_ms = 1000\n[scenario.thresholds]\n'
    here.write(
        f"""{steady}"leader_changes.mean" = "<= 0.033"
"needless_campaigns.mean" = "<= 0"
"unavailable_ms.p99" = "<= 5"
"""
    )
    done = here.check("-n", 10)
    words = " ".join(done.out.split())
    assert done.code == 0
    assert "no threshold is breached, but 3 could not be decided" in words
    assert "leader_changes.mean (1) 0 0 to 0.384 <= 0.033" in rows(done.out, "UNDECIDED")
    assert "(1) about 110 more" in words
    assert "no number of trials shows that a mean is 0; use needless_campaigns.max" in words
    assert "p99 needs at least 368 trials" in words
    assert "leader_changes.mean" in rows(here.check("-n", 120).out, "OK")
    assert "unavailable_ms.p99" in rows(here.check("-n", 368).out, "OK")


@pytest.mark.usefixtures("untimed_checks")
def test_elections_that_no_longer_end_breach_a_mean_and_a_quantile(here: Folder) -> None:
    both = '[scenario.thresholds]\n"election_ms.mean" = "<= +5%"\n"election_ms.p99" = "<= +5%"\n'
    both = f"stop.limit_ms = 2000\n{both}"
    here.save(LAN + both)
    here.write(LAN + "cluster.down = [0, 1, 2]\n" + both)
    done = here.check("--against", "b.json", "--allow-changed")
    assert done.code == 3
    assert breached(done.err) == "election_ms.mean, election_ms.p99 and rate.censored in lan"
    assert "Changed: cluster.down [] -> [0,1,2]" in done.out


def test_a_threshold_of_a_missing_metric_keeps_the_defaults(here: Folder) -> None:
    followed = '[[scenario]]\nname = "followed"\npreset = "paper"\nstop.on = "followed"\n'
    text = f"{LAN}{followed}[thresholds]\n'followed_ms.p99' = '<= +5%'\n"
    here.save(text)
    here.write(text.replace('"paper"', '"paper"\nnode.process_ms = 20', 1))
    done = here.check("--against", "b.json", "--allow-changed")
    assert done.code == 3
    assert breached(done.err).endswith(" in lan")


@pytest.mark.slow
def test_throughput_is_advice_unless_a_threshold_says_otherwise(here: Folder) -> None:
    here.save()
    document = json.loads((here.path / "b.json").read_text(encoding="utf-8"))
    speed = document["scenarios"]["lan"]["throughput"]
    speed.update(dict.fromkeys(("value", "low", "high"), 1e6 * speed["value"]))
    here.write(json.dumps(document), "b.json")
    done = here.check("--against", "b.json")
    assert (done.code, done.err) == (0, "") and "throughput" not in done.out
    assert "throughput" in rows(here.check("--against", "b.json", "--verbose").out, "ADVICE")
    here.write(LAN + '[scenario.thresholds]\nthroughput = ">= -50%"\n')
    done = here.check("--against", "b.json")
    assert (done.code, breached(done.err)) == (3, "throughput in lan")
    here.write(LAN + '[scenario.thresholds]\nthroughput = ">= 1e-6"\n')
    assert here.check().code == 0


def test_a_violation_of_safety_determines_the_exit_code(here: Folder) -> None:
    here.write(UNSAFE + '[scenario.thresholds]\n"election_ms.p50" = "<= 1"\n')
    done = here.check("-n", 200)
    assert done.code == 1
    verdict = "FAILED: safety violated 200 times in lan (a leader without a majority of votes)"
    assert verdict in done.out
    assert verdict in done.err


def test_a_failed_run_names_the_scenario(here: Folder, monkeypatch: pytest.MonkeyPatch) -> None:
    # The servers are too slow for their messages, so the queue overflows.
    monkeypatch.setattr("raftfast.runs.worker.QUEUE_LIMIT", 4)
    monkeypatch.setattr("raftfast.runs.worker._FIRST_CAPACITY", 4)
    here.write(LAN + "cluster.nodes = 9\nnode.process_ms = 30\n")
    done = here.check("--save", "b.json")
    assert done.code == 1
    assert done.err.startswith('raftfast: scenario "lan": trial ')
    assert done.err.count("\n") == 1
    assert not (here.path / "b.json").exists()


def test_saving_says_so_and_warns_only_of_what_will_stay_unchecked(here: Folder) -> None:
    limits = '[thresholds]\np50 = "<= +5%"\n"leader_changes.mean" = "<= +10%"\n'
    (here.path / "raftfast.toml").write_text(
        f'{limits}[[scenario]]\nname = "a"\npreset = "etcd"', "utf-8"
    )
    report = here.check("--save", "b.json", "-n", 100, "--verbose").out
    words = " ".join(report.split())
    assert "however, 1 threshold will stay unchecked. Baseline saved in b.json: 1 scenario" in words
    assert re.search(r"election_ms.p50 1\d{3} ms \d+ to \d+ ms \+5%", rows(report, "SAVED"))
    assert "leader_changes.mean" in rows(report, "UNCHECKED")
    assert "no baseline" not in words


@pytest.mark.parametrize(
    ("key", "named"),
    [
        ("election-timeout=1200", "Changed: election-timeout 1000 -> 1200"),
        ("election_ms=[1200,2400]", "Changed: timeouts.election_ms 1000..2000 ->"),
        ("election_ms=[1000,2000.0001]", "[1000, 2000] -> [1000, 2000.0001]"),
    ],
)
@pytest.mark.usefixtures("untimed_checks")
def test_a_change_is_named_as_the_user_gave_it(here: Folder, key: str, named: str) -> None:
    here.check("etcd", "-n", 20, "--save", "b.json")
    done = here.check("etcd", "-n", 20, "-p", key, "--against", "b.json", "--allow-changed")
    assert named in done.out


NOT_COMPARABLE = {
    "none": ("", (), "b.json: no such baseline; to create it, use --save b.json"),
    "seed": ("", ("-s", 2), 'b.json: scenario "lan" differs from the baseline: seed: 1 in '),
    "trials": ("", ("-n", 10), "trials: 2000 in the baseline, 10 now"),
    "key": ("network.loss = 0.5\n", (), "network.loss: 0 in the baseline, 0.5 now"),
    "scenario": ('[[scenario]]\nname = "wan"\n', (), 'scenario "wan" is not in the baseline'),
}


@pytest.mark.sampled
@pytest.mark.parametrize("case", NOT_COMPARABLE)
def test_an_incomparable_baseline_is_exit_code_4_with_advice(here: Folder, case: str) -> None:
    more, arguments, says = NOT_COMPARABLE[case]
    if case == "none":
        here.write(LAN)
    else:
        here.save()
    here.write(LAN + more)
    done = here.check("--against", "b.json", *arguments, "--junit", "j.xml")
    assert (done.code, done.out) == (4, "")
    assert says in done.err
    assert "--save b.json" in done.err
    assert done.err.count("\n") == 1
    assert not (here.path / "j.xml").exists()


@pytest.mark.usefixtures("untimed_checks")
def test_a_baseline_of_another_version_is_compared(here: Folder) -> None:
    here.save()
    document = json.loads((here.path / "b.json").read_text(encoding="utf-8"))
    document["raftfast"]["version"] = "0.0.9"
    here.write(json.dumps(document), "b.json")
    done = here.check("--against", "b.json")
    assert (done.code, "Nothing changed" in done.out) == (0, True)
    document["scenarios"]["lan"]["digest"] = "0" * 64
    here.write(json.dumps(document), "b.json")
    assert "Changed: raftfast 0.0.9 -> " in here.check("--against", "b.json").out


@pytest.mark.usefixtures("untimed_checks")
def test_files_are_compared_by_their_contents(here: Folder) -> None:
    here.write("1.5\n2.5\n4\n", "one.csv")
    here.write("1.5\n2.5\n4\n", "two.csv")
    text = LAN + 'network.latency_ms = { samples = "one.csv" }\n'
    here.save(text)
    here.write(text.replace("one.csv", "two.csv"))
    assert here.check("--against", "b.json").code == 0
    here.write("1.5\n2.5\n5\n", "two.csv")
    done = here.check("--against", "b.json")
    assert done.code == 4
    assert "network.latency_ms.samples: a file with contents" in done.err


@pytest.mark.slow
def test_names_and_the_order_of_scenarios_do_not_matter(here: Folder) -> None:
    here.write('name = "other"\npreset = "paper"\n', "paper.toml")
    wan = '[[scenario]]\nname = "wan"\nnetwork.loss = 0.1\n'
    here.save(LAN + wan)
    again = '[[scenario]]\nname = "lan"\nfile = "paper.toml"\n'
    here.write(f"trials = 2000\n{wan}{again}")
    done = here.check("--against", "b.json")
    assert (done.code, done.err) == (0, "")
    assert "Nothing changed in 2 scenarios" in done.out


@pytest.mark.slow
def test_allow_changed_compares_a_changed_scenario(here: Folder) -> None:
    gate = '[scenario.thresholds]\n"election_ms.p50" = "<= +5%"\n'
    here.save(LAN + gate)
    here.write(LAN + "timeouts.election_ms = [120, 240]\n" + gate)
    done = here.check("--against", "b.json", "--allow-changed")
    assert (done.code, done.err) == (0, "")
    assert "Changed: timeouts.election_ms 150..300 -> 120..240" in done.out
    here.write(LAN + "timeouts.election_ms = [200, 400]\n" + gate)
    done = here.check("--against", "b.json", "--allow-changed")
    assert (done.code, breached(done.err)) == (3, "election_ms.p50 in lan")


@pytest.mark.slow
def test_other_seeds_raise_few_false_alarms() -> None:
    """In 50 comparisons of a scenario with itself, the strictest threshold, no change of any
    metric, is breached at most 7 times: 5 % are 2.5, and 3 standard errors are 4.6."""
    from raftfast.checks.baselines.record import Record
    from raftfast.checks.baselines.throughput import Throughput
    from raftfast.checks.checklist import ChecklistEntry
    from raftfast.checks.evaluation.power import AlarmBudget
    from raftfast.checks.evaluation.scenarios import Evaluation
    from raftfast.checks.thresholds import read

    (thresholds,) = read({"*": "+-0%"}, None).values()
    scenario = Scenario.preset("paper")
    records = []
    alarms = 0
    for seed in range(51):
        result = run(scenario, 500, seed, jobs=1)
        records.append(Record.of(result, Throughput(1.0, 1.0, 1.0, 1)))
        if seed:
            evaluation = Evaluation(
                ChecklistEntry("", scenario, thresholds), result, records[-1], records[-2]
            )
            pending = list(evaluation.results())
            budget = AlarmBudget.of(pending, speeds=0, looks=1)
            assert budget.covered > 12
            alarms += any(one.status == "breached" for one in budget.settled(pending))
    assert alarms <= 7


@pytest.mark.slow
def test_ctrl_c_ends_a_check_and_leaves_the_baseline(tmp_path: Path) -> None:
    (tmp_path / "raftfast.toml").write_text(
        LAN.replace("2000", "100_000_000") + "cluster.nodes = 101\n", "utf-8"
    )
    (tmp_path / "b.json").write_text("as it was", "utf-8")

    process = subprocess.Popen(
        [sys.executable, "-c", EAGER, "check", "--save", "b.json", "--progress", "plain"],
        cwd=tmp_path,
        env=environment(),
        stderr=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert "trials" in process.stderr.readline()
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=PATIENCE_S)
    assert (process.returncode, out) == (130, "")
    assert err.endswith("raftfast: interrupted\n")
    assert sorted(os.listdir(tmp_path)) == ["b.json", "raftfast.toml"]
    assert (tmp_path / "b.json").read_text("utf-8") == "as it was"


@pytest.mark.usefixtures("untimed_checks")
def test_scenarios_missing_in_the_file_are_reported(here: Folder) -> None:
    here.save(LAN + '[[scenario]]\nname = "wan"\n')
    here.write(LAN)
    here.capsys.readouterr()
    from raftfast.cli import main

    assert main(["check", "--against", "b.json"]) == 0
    assert "the check was not given wan of the baseline" in here.capsys.readouterr().err
