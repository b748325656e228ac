"""A check exits with 4 if a threshold of the user had no effect, and only then."""

from pathlib import Path

import pytest

import raftfast
from tests.support.benchmark_files import go, write_run
from tests.support.command import raftfast as run_cli

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")

SCENARIO = '[[scenario]]\nname = "own"\npreset = "paper"\ntrials = 200\n'
RELATIVE = 'thresholds = { p99 = "<= +10%", mean = "<= 1000" }\n'
STRATEGY = """
import raftfast

class Mine(raftfast.Strategy):
    def timeout_ms(self, draw):
        return 4 * draw.uniform_ms
"""


def check(*arguments):
    done = run_cli("check", *arguments, cwd=Path.cwd())
    return done.returncode, " ".join(done.stdout.split())


def write_checks(text):
    Path("raftfast.toml").write_text(text, "utf-8")


@pytest.mark.parametrize(
    ("header", "has_baseline", "remedy"),
    [
        ("", True, "add --against baseline.json"),
        ("", False, "Save a baseline with --save FILE"),
        ('against = "baseline.json"\n', False, "raftfast check --save baseline.json"),
    ],
)
def test_a_relative_threshold_needs_its_baseline(header, has_baseline, remedy):
    write_checks(header + SCENARIO + RELATIVE)
    if has_baseline:
        assert check("--save", "baseline.json")[0] == 0
    code, report = check()
    assert code == 4 and "INCOMPLETE" in report and remedy in report
    with pytest.raises(AssertionError):
        raftfast.check("raftfast.toml").assert_passed()


def test_a_missing_baseline_is_an_error_on_github_and_in_junit():
    write_checks('against = "baseline.json"\n' + SCENARIO + RELATIVE)
    code, report = check("--github", "--junit", "junit.xml")
    assert code == 4 and "::error" in report
    junit = Path("junit.xml").read_text("utf-8")
    assert "<error" in junit or "<failure" in junit


def test_a_breach_outranks_a_missing_baseline():
    write_checks('against = "baseline.json"\n' + SCENARIO + 'thresholds = { p99 = "<= 10" }')
    assert check()[0] == 3


def test_absolute_thresholds_need_no_baseline():
    write_checks(SCENARIO + 'thresholds = { mean = "<= 1000" }')
    assert check()[0] == 0


def test_the_baselines_strategy_must_be_loaded():
    Path("mine.py").write_text(STRATEGY, "utf-8")
    paper = "paper", "-n", "50"
    assert check(*paper, "--strategy", "mine.py:Mine", "--save", "mine.json")[0] == 0
    code, report = check(*paper, "--against", "mine.json", "--allow-changed")
    assert code == 4 and "--strategy mine.py:Mine" in report and "To accept" not in report


@pytest.mark.parametrize(
    ("at_ms", "stop", "expected"),
    [
        (20_000, 'stop = { on = "duration", duration_ms = 5000 }', 4),
        (20_000, "", 4),
        (2000, 'stop = { on = "duration", duration_ms = 5000 }', 0),
    ],
    ids=["after the duration", "after the election", "in time"],
)
def test_an_event_must_happen(at_ms, stop, expected):
    event = f'scenario.event = [{{ do = "pause", who = 1, at_ms = {at_ms}, for_ms = 50 }}]'
    write_checks(f'against = "baseline.json"\n{SCENARIO}{event}\n{stop}\n')
    assert check("--save", "baseline.json")[0] == 0
    code, report = check()
    assert code == expected
    assert ("an event of own never happens" in report) == bool(expected)


def test_a_shared_threshold_must_apply_somewhere():
    with_clients = SCENARIO.replace("own", "clients") + 'clients.lease = "kubernetes"\n'
    shared = '[thresholds]\n"lost_leases.mean" = "<= 0.5"\n'
    write_checks(shared + SCENARIO + with_clients)
    assert check()[0] == 0
    write_checks(shared + SCENARIO)
    code, report = check()
    assert code == 4 and 'turn them "off"' in report


@pytest.mark.parametrize("old", [{}, {"BenchmarkNew": [float("inf")]}], ids=["new", "failed"])
def test_a_benchmark_without_an_earlier_time_cannot_regress(old):
    kept = {"BenchmarkKept": [1.0, 1.01, 1.02]}
    write_run("old.txt", go(kept | old))
    write_run("new.txt", go(kept | {"BenchmarkNew": [5.0]}))
    arguments = "--measured", "new.txt", "--against", "old.txt", "--threshold", "mean<=+10%"
    assert check(*arguments)[0] == 0


def test_measured_times_do_not_need_the_baseline_of_the_scenarios():
    write_checks(SCENARIO + RELATIVE)
    Path("times.csv").write_text("election_ms\n100\n110\n120\n", "utf-8")
    assert check("--measured", "times.csv", "--threshold", "mean<=2000")[0] == 0
