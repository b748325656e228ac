"""The last lines of a sweep's output."""

import re
import sys

import pytest

from raftfast.cli import main
from tests.support.command import raftfast


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("terminals", "option", "unsaved", "failures"),
    [("stdout stderr", "", 1, 1), ("stdout stderr", "-q", 0, 1), ("stderr", "", 1, 2)],
)
@pytest.mark.usefixtures("cold_start")
def test_a_terminal_shows_each_warning_once(
    terminals, option, unsaved, failures, capsys, monkeypatch
):
    for name in terminals.split():
        monkeypatch.setattr(getattr(sys, name), "isatty", lambda: True)
    assert main(f"sweep -p heartbeat=500 -L nodes=3,5 -n 2 {option}".split()) == 0
    text = "".join(capsys.readouterr())
    assert (text.count("-o results.db"), text.count("can time out after")) == (unsaved, failures)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("conditions", "best", "where"),
    [
        ("latency=40,1.23456789", "latency_ms = 1.23", "latency=1.23456789"),
        (
            "latency=0.1..0.2,20 -L nodes=5,7",
            "latency_ms = 0.1..0.2 and nodes = 5",
            "latency=0.1..0.2 and nodes=5",
        ),
    ],
)
def test_the_details_name_the_best_choice_where_the_regret_is_largest(
    conditions, best, where, tmp_path, rough_rates
):
    line = f"sweep --scenario leader-crash -L election=200..240,200..600 -L {conditions} -v"
    text = raftfast(*line.split(), "-n", "1000", "-o", "s.db", cwd=tmp_path).stdout
    assert "Use election_ms = 200..600," in text
    sentence = rf"The best choice at {best}\d* is election_ms = 200..240\."
    assert re.search(sentence, " ".join(text.split()))
    answer = raftfast("top", "s.db", "--where", where, cwd=tmp_path).stdout
    assert "Use election_ms = 200..240," in answer
