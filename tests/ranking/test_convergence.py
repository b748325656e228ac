"""The search finds the known faults of Raft's elections, and its findings can be replayed."""

import random

import pytest

import raftfast
from raftfast import Scenario
from raftfast.ranking import convergence
from raftfast.ranking.convergence import CONVERGES, FLAPS, NO_LEADER, Fault, Judge
from raftfast.runs.engine_config import engine_config
from raftfast.scenarios import preset
from validation.convergence import search

pytestmark = pytest.mark.skipif(raftfast.backend != "compiled", reason="takes minutes")

STARVING = Fault(down=(0,), cut=((1, 2), (1, 3)))


def paper(overrides=""):
    return Scenario.preset("paper", overrides.split())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "failures"),
    [
        pytest.param(paper(), {FLAPS}, id="paper"),
        pytest.param(paper("timeouts.strategy=slots"), {FLAPS, NO_LEADER}, id="slots"),
        pytest.param(paper("protocol.pre_vote=on"), {NO_LEADER}, id="pre-vote"),
        pytest.param(Scenario.preset("etcd-3.5"), set(), id="etcd"),
    ],
)
def test_five_servers_fail_in_the_known_ways(scenario, failures):
    found = search(scenario, numberings=1)
    assert {name for name, count in found.counts.items() if count} == {CONVERGES, *failures}
    assert found.scope.startswith("all 178 combinations")
    assert all(found.smallest(name).fault.size <= 3 for name in failures)


@pytest.mark.slow
def test_a_quick_screen_changes_only_negligible_shares():
    judge = Judge(paper())
    faults = [forms[0] for forms in judge.faults(1)[0]]
    shares = [(judge.screen(fault), judge.screen(fault, 0.4)) for fault in faults]
    assert all(quick == full or quick < full < 0.4 for full, quick in shares)
    assert any(quick < full for full, quick in shares)


@pytest.mark.slow
@pytest.mark.parametrize("name", preset.names())
def test_a_screen_runs_the_scenario_of_the_verdict(name):
    scenario = Scenario.preset(name)
    judge = Judge(scenario)
    for fault in (Fault(has_blackout=True), *(forms[0] for forms in judge.faults(1)[0][::17])):
        whole = scenario.replace(**judge._keys(fault))
        assert engine_config(judge._assembled(fault)) == engine_config(whole)


def test_a_finding_shows_in_a_run_of_its_file(tmp_path):
    finding = Judge(paper("timeouts.strategy=slots"))(STARVING)
    assert (finding.outcome, finding.share, finding.unavailable) == (NO_LEADER, 1, 1)
    assert str(finding.fault) == "S0 led; S0 is down, S1-S2 and S1-S3 are cut; nobody writes"
    (tmp_path / "fault.toml").write_text(finding.scenario.to_short_toml(), "utf-8")
    assert raftfast.run(tmp_path / "fault.toml")["rate.availability"] == 0
    assert Judge(paper())(STARVING).outcome != NO_LEADER


def test_timeouts_that_go_wrong_late_are_found():
    drifting = paper().with_strategy("uniform_ms if now_ms < 20000 else uniform_ms / 3")
    assert Judge(drifting)(Fault()).outcome == FLAPS


@pytest.mark.slow
def test_the_faults_and_losses_of_the_scenario_are_left_out():
    faults = "cluster.down=[2] cluster.log=[3,1,2] cluster.terms=[1,9,1] network.loss=0.5 "
    faults += "network.link=[{from=0,to=1,loss=1}] scenario.event=[{do=crash,who=0,at_ms=9}]"
    assert search(paper(f"cluster.nodes=3 cluster.leader=0 {faults}")).counts[CONVERGES] == 16


@pytest.mark.sampled
@pytest.mark.parametrize(
    "difference",
    [
        "",
        "timeouts.strategy=slots",
        "timeouts.strategy=escape",
        "cluster.witnesses=[0]",
        "cluster.learners=[0]",
        "timeouts.server=[{id=1,election_ms=[200,300]}]",
        "network.link=[{from=0,to=1,latency_ms=9}]",
    ],
)
def test_numberings_are_sampled_only_if_the_servers_differ(difference):
    found = search(paper(f"cluster.nodes=3 {difference}"))
    assert ("3 random orders" in found.scope) == bool(difference)
    assert any(x.fault.leader for x in found.findings) or "cluster" not in difference


@pytest.mark.slow
def test_another_numbering_finds_what_the_first_one_misses():
    shy = paper("cluster.nodes=3").with_strategy("1e6 if server == 0 else uniform_ms")
    assert [bool(search(shy, count).counts[NO_LEADER]) for count in (1, 6)] == [False, True]


def test_a_larger_cluster_gets_a_seeded_sample_that_spares_a_quorum(monkeypatch):
    cluster = paper("cluster.nodes=7 cluster.witnesses=[0] cluster.learners=[1]").cluster
    faults = convergence._sampled_faults(cluster, random.Random(1))
    assert all(x.spares_quorum(cluster) and x.leader > 1 for x in faults)
    monkeypatch.setattr(convergence, "_SAMPLED_FAULTS", 2)
    first, again, other = (search(paper(f"cluster.nodes=7 seed={x}")) for x in (1, 1, 2))
    assert first == again
    assert [x.fault for x in first.findings] != [x.fault for x in other.findings]
    assert first.scope.startswith("a sample of 4 combinations")
    assert first.scope.endswith("for 60 s each")
