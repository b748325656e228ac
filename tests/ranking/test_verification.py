"""The checks that the winner of `raftfast rank` must pass."""

import json

import pytest

import raftfast
from raftfast.ranking import api, verification
from raftfast.ranking.convergence import CONVERGES, NO_LEADER, Fault, Judge
from raftfast.ranking.report import LeaderboardReport, run_command
from raftfast.runs.long_run import rests
from tests.conftest import HAS_COMPILED
from tests.output.content import assert_says
from tests.support.command import raftfast as command

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not HAS_COMPILED, reason="simulates for days")]


@pytest.fixture(autouse=True)
def short_audits(monkeypatch):
    monkeypatch.setattr(verification, "_EVENT_BUDGET", 8e6)
    monkeypatch.setattr(verification, "_PYTHON_EVENTS", 2e5)


def ranked(*strategies, scenario="paper", **options):
    board = raftfast.rank(
        scenario, strategies, fixed_parameters=True, trials=400, **{"jobs": 1, **options}
    )
    return board, " ".join(str(board).split())


def test_a_faster_strategy_that_gets_stuck_does_not_win():
    board, text = ranked("slots", "uniform", "priority", jobs=2)
    data = json.loads(json.dumps(board.to_dict(), allow_nan=False))
    assert data["winners"] == ["uniform"] == [board.scenario().strategy]
    assert [x["verdict"] for x in data["strategies"]] == ["passed", "not verified", "failed"]
    assert "can deadlock; try pre-vote" in text and "To see the fault" not in text
    evidence = "slots is not ranked ... Pre-vote with check-quorum fixes all ... raftfast run paper"
    assert_says(LeaderboardReport(board), evidence, is_verbose=True)
    stuck = board.standings[-1].verification.stuck
    done = command(*run_command(stuck.scenario)[1:], "--json")
    assert raftfast.run(stuck.scenario).digest in done.stdout


def test_pre_vote_does_not_help_if_only_two_servers_campaign():
    board, text = ranked("two=low_ms+14*server+2*u if 1<=server<=2 else 60000")
    assert board.standings[0].verification.stuck and "No strategy passes" in text
    assert "Pre-vote does not fix" in text


@pytest.mark.parametrize(("nodes", "words"), [(3, "S2 is behind"), (5, "S1 and S2 are down")])
def test_a_winner_that_relies_on_two_servers_gets_a_warning(nodes, words):
    formula = "two=low_ms + 150*server if 1<=server<=2 else 20*low_ms"
    board, text = ranked(formula, scenario={"preset": "etcd", "cluster.nodes": nodes})
    assert "two is slow if the servers" in text and words in text
    assert board.to_dict()["strategies"][0]["verification"]["slow"]["own_ms"] > 15_000


def test_a_tie_goes_to_the_strategy_without_a_known_flaw():
    small = {"preset": "paper", "cluster.nodes": 3}
    board, text = ranked("rotating-slots", "uniform", scenario=small, band=0.9)
    first, second = board.standings
    assert second.figure(board.by) < first.figure(board.by) and second.place == 1
    assert board.scenario().strategy == "uniform" and "rotating-followers survives" in text


def test_a_strategy_must_recover_after_the_whole_network_has_failed(tmp_path):
    method = "def timeout_ms(self, draw): return draw.uniform_ms if draw.lost < 20 else 1e8"
    (tmp_path / "a.py").write_text(f"class Quitter:\n    {method}", "utf-8")
    small = {"preset": "paper", "cluster.nodes": 3}
    board, text = ranked(f"{tmp_path}/a.py:Quitter", scenario=small)
    assert "No strategy passes" in text and "the whole network fails for a while" in text
    stuck = board.standings[0].verification.stuck.scenario
    assert raftfast.run(stuck, jobs=1).digest in command(*run_command(stuck)[1:], "--json").stdout


def test_random_candidates_break_the_cycle_that_traps_rotating_slots():
    rack = raftfast.Scenario.preset("paper").replace(**api.suite()["rack-5"])
    rack = rack.replace(**{"timeouts.election_ms.ratio": 1.71, "timeouts.parameters.share": 0.1})
    trap = Fault(down=(1,), cut=((0, 4), (2, 4)), stale=(3,), leader=1)
    assert Judge(rack.with_strategy("rotating-slots"))(trap).outcome == NO_LEADER
    assert Judge(rack.with_strategy("rotating-followers"))(trap).outcome == CONVERGES


@pytest.fixture
def unnoticed_memory(monkeypatch):
    """Let a strategy pass the probe for a long memory, so that only the audit can find it."""
    monkeypatch.setattr(rests, "_probed_rest", lambda cluster: rests.Rest())


def test_the_audit_finds_timeouts_that_grow(unnoticed_memory):
    _, text = ranked("a=uniform_ms if campaigning or previous_ms==0 else previous_ms+0.002")
    assert "No strategy passes" in text and "the mean failover was" in text


def test_the_audit_finds_a_class_whose_timeouts_shrink(unnoticed_memory):
    class Impatient:
        term = calls = 0

        def timeout_ms(self, draw):
            self.term, self.calls = draw.term, self.calls + 1 if draw.term == self.term else 0
            return 10 if self.calls > 2000 else 150 + 150 * draw.u

    estimates_s = []
    _, text = ranked(Impatient, on_estimate=estimates_s.append)
    assert "needless elections a month instead of 1" in text and len(estimates_s) == 1


@pytest.mark.parametrize("name", ["now_ms", "term"])
def test_a_strategy_that_reads_its_history_is_verified_for_a_stated_time(name):
    small = {"preset": "paper", "cluster.nodes": 3}
    _, text = ranked(f"a=uniform_ms + 1e-12*{name}", scenario=small)
    assert f"a reads {name}, so its behaviour may drift. It was verified for" in text
    assert "not guaranteed" not in text


def test_timeouts_that_are_fitted_to_spikes_pass_their_verification():
    spiky = {"preset": "paper", "cluster.nodes": 3, "network.latency_ms": {"lognormal": [5, 1.2]}}
    board, _ = ranked("uniform", scenario=spiky)
    assert board.standings[0].verdict == "passed"


def test_a_timeout_below_the_usual_latency_contradicts_the_fit():
    small = raftfast.Scenario.of("paper", nodes=3, latency=(1, 5))
    board, _ = ranked("uniform", scenario=small, verify=False)
    (fit,) = board.standings[0].fits.values()
    hasty = next(iter(board.environments.values())).with_strategy("1 if u < 0.01 else uniform_ms")
    found = verification.audit("hasty", hasty, fit, limit=1, events=1e5)
    assert found.is_restless and found.contradicts


@pytest.mark.parametrize("pre_vote", ["off", "on"])
def test_rotating_slots_get_stuck_only_where_uniform_timeouts_do(pre_vote):
    board, text = ranked(
        "rotating-slots", scenario={"preset": "paper", "protocol.pre_vote": pre_vote}
    )
    assert board.standings[0].verdict == "passed"
    assert ("even uniform timeouts" in board._repr_html_()) == (pre_vote == "on")
    assert ("rare faults" in text) == (pre_vote == "off") and "is slow" not in text


def test_the_audit_crashes_the_leaders_of_a_long_run():
    """These slots elect only servers 0 and 1, and split their votes if another leader crashes."""
    narrow = {"timeouts.election_ms.ratio": 1.5, "timeouts.parameters.share": 0.1}
    regions = raftfast.Scenario.preset("paper").replace(**api.suite()["renumbered"], **narrow)
    board, _ = ranked("slots", scenario=regions, verify=False)
    (fit,) = board.standings[0].fits.values()
    for seed in range(10):
        found = verification.audit("", board.scenario().replace(seed=seed), fit, 1, 1e5)
        assert not found.contradicts and found.failover_ms < fit.expectation.failover_p99_ms
