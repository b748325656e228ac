"""An undecided check says which larger samples would decide it."""

import re
from pathlib import Path

import pytest

from raftfast.cli import main

pytestmark = pytest.mark.usefixtures("in_tmp_path", "untimed_checks")

SLOWER = "--against b.json --allow-changed -p timeouts.scale=1.122"


@pytest.fixture
def check(capsys):
    def run(options, threshold='mean = "<= +10%"'):
        text = f'[[scenario]]\nname = "a"\npreset = "paper"\nthresholds.{threshold}'
        Path("raftfast.toml").write_text(text, "utf-8")
        code = main(["check", "-j1", *options.split()])
        return code, " ".join(capsys.readouterr().out.split())

    return run


@pytest.mark.slow
@pytest.mark.follows("Save the baseline again")
def test_a_larger_baseline_turns_13_against_10_per_cent_into_a_breach(check):
    check("--save b.json -n 100")
    for trials in (10_000, 100):
        code, text = check(f"{SLOWER} -n {trials}")
        assert code == 0
        (option,) = re.findall(r"Save the baseline again .* such as (-n \d+)", text)
    check(f"--save b.json {option}")
    code, text = check(f"{SLOWER} {option}")
    assert code == 3
    assert round(float(re.search(r"ms +\+([\d.]+) %", text)[1])) == 13


@pytest.mark.slow
@pytest.mark.follows("check again with more trials")
@pytest.mark.parametrize("threshold", ['mean = "<= +10%"', 'mean = "<= 186"'])
def test_a_large_baseline_or_an_absolute_threshold_needs_only_more_trials(check, threshold):
    check("--save b.json -n 5000", threshold)
    code, text = check(f"{SLOWER} -n 30", threshold)
    (option,) = re.findall(r"check again with more trials, such as (-n \d+)", text)
    assert (code, check(f"{SLOWER} {option}", threshold)[0]) == (0, 3)


@pytest.mark.parametrize(
    ("options", "threshold"),
    [
        ("-p limit_ms=200", 'mean = "<= 5000"'),
        ("-p kind=steady -p duration=1s", '"leader_changes.mean" = "<= 0"'),
    ],
)
def test_there_is_no_advice_if_more_trials_cannot_help(check, options, threshold):
    _, text = check(f"-n 500 {options}", threshold)
    assert "could not be decided" in text
    assert "more trials" not in text
