"""Every command that names a winner states the known flaw of its strategy, once."""

import json
import re

import pytest

import raftfast
from raftfast.scenarios.strategies.named_strategies import all_strategies
from tests.conftest import HAS_COMPILED
from tests.support.command import raftfast as run_command

pytestmark = pytest.mark.skipif(not HAS_COMPILED, reason="needs running clusters")

FLAWS = {name: strategy.flaw for name, strategy in all_strategies().items() if strategy.flaw}
CASES = [
    *((name, "off", [flaw]) for name, flaw in FLAWS.items()),
    *((name, "on", []) for name in FLAWS),
    ("rotating-followers", "off", []),
]


def stated_flaws(text):
    text = " ".join(text.split()).lower()
    return [flaw for flaw in FLAWS.values() for _ in re.findall(re.escape(flaw.lower()), text)]


def printed(line, folder):
    done = run_command(*line.split(), cwd=folder)
    assert done.returncode == 0, done.stderr
    return done.stderr + done.stdout


def test_the_strategies_with_a_fixed_order_have_a_flaw():
    assert {"slots", "escape"} <= set(FLAWS)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "pre_vote", "flaws"), CASES, ids=[f"{name}-{mode}" for name, mode, _ in CASES]
)
def test_each_command_states_the_winners_flaw_once(name, pre_vote, flaws, tmp_path, rough_rates):
    cluster = f"paper -p nodes=3 -p heartbeat=30 -p pre_vote={pre_vote} -n 100"
    recommendation = printed(f"sweep {cluster} -L strategy=fixed,{name} -o s.db", tmp_path)
    assert f"Use strategy = {name}," in recommendation
    assert stated_flaws(recommendation) == flaws
    for line in (
        "top s.db",
        "top s.db -c p50",
        "top s.db --format md",
        "top s.db --over= --format json",
        "top s.db --frontier messages",
        "compare s.db --by strategy",
        f"compare {cluster} --strategy fixed --strategy {name}",
        f"rank {cluster} --strategy {name} --fixed-parameters --no-verify",
    ):
        assert stated_flaws(printed(line, tmp_path)) == flaws, line


def test_a_recommendation_states_no_flaw_of_a_loser():
    strategies = ["slots", "quick=low_ms + 25 * server"]
    with raftfast.sweep("paper", vary={"strategy": strategies}, heartbeat=30, trials=50) as result:
        assert result.recommend().setting == {"strategy": strategies[1]}
        assert stated_flaws(str(result)) == []
        assert stated_flaws(json.dumps(result.recommend().rows())) == [FLAWS["slots"]]


@pytest.mark.slow
@pytest.mark.parametrize(
    "keys", [{}, {"kind": "cold-start"}, {"stalls": (0, 0)}, {"stalls": (1, 1)}], ids=str
)
def test_a_comparison_states_the_flaw_of_its_winner_only(keys, rough_rates):
    for other, flaws in ("2 * uniform_ms", [FLAWS["slots"]]), ("120 + 20 * server", []):
        compared = raftfast.compare("paper", "slots", other, heartbeat=20, trials=200, **keys)
        assert stated_flaws(str(compared)) == flaws
