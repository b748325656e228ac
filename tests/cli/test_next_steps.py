"""The last lines of a sweep's output."""

import re
import shlex
import sys

import pytest

from raftfast.cli import main
from tests.support.command import raftfast


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("terminals", "option", "count"),
    [("stdout stderr", "", 1), ("stdout stderr", "-q", 1), ("stdout", "", 2), ("stderr", "", 2)],
)
def test_a_terminal_shows_once_that_nothing_is_saved(terminals, option, count, capsys, monkeypatch):
    for name in terminals.split():
        monkeypatch.setattr(getattr(sys, name), "isatty", lambda: True)
    assert main(f"sweep -L nodes=3,5 -n 2 {option}".split()) == 0
    assert "".join(capsys.readouterr()).count("-o results.db") == count


@pytest.mark.slow
@pytest.mark.follows("--where {}")
@pytest.mark.parametrize(
    ("conditions", "is_offered"),
    [
        ("latency=40,1.23456789", True),
        ("latency=0.1..0.2,20 -L nodes=5,7", True),
        ("latency=1..2,20", False),  # The regret is 14 %.
    ],
)
def test_a_large_regret_leads_to_the_best_of_that_condition(
    conditions, is_offered, tmp_path, rough_rates
):
    line = f"sweep --scenario leader-crash -L election=200..240,200..600 -L {conditions}"
    text = raftfast(*line.split(), "-n", "1000", "-o", "s.db", cwd=tmp_path).stdout
    assert "Use election_ms = 200..600," in text
    offer = re.search(r"raftfast (top s.db --where .*)", text)
    assert bool(offer) == is_offered
    if offer:
        answer = raftfast(*shlex.split(offer[1]), cwd=tmp_path).stdout
        assert "Use election_ms = 200..240," in answer
