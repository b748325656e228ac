"""Behaviour that users of real systems reported, in the issue threads that each test names."""

from collections.abc import Mapping

import numpy as np
import pytest

import raftfast
from raftfast import InputError, Scenario
from raftfast.scenarios.faults import builtin

PRE_VOTE = "protocol.pre_vote=on"
CHECK_QUORUM = "protocol.check_quorum=true"
STICKY = "protocol.sticky=min"


def means(scenario: Scenario, trials: int = 400) -> Mapping[str, float]:
    result = raftfast.run(scenario, trials)
    assert result.violations == 0
    return {name: float(np.mean(result.samples[name])) for name in result.samples}


def paper(name: str, *overrides: str) -> Mapping[str, float]:
    """The mean columns of the Raft paper's cluster in a built-in scenario."""
    return means(Scenario.preset("paper").under(name, overrides))


def test_drawing_at_each_tick_raises_collisions():
    """etcd-io/etcd#4887: a new draw at every tick favours early ticks, so more servers campaign at
    the same time. Preset etcd-2.3 does so, etcd-3.4 does not; ticks are aligned."""
    aligned = ["timeouts.tick_phase=aligned"]
    old, new = (
        raftfast.run(Scenario.preset(name, aligned), 20_000).samples["first_term_candidates"] > 1
        for name in ("etcd-2.3", "etcd-3.4")
    )
    # About 0.48 and 0.19, with a standard error of 0.005.
    assert old.mean() - new.mean() > 10 * 0.005


def test_a_bridge_deposes_leaders_without_pre_vote():
    """openraft#2080: one server reaches both sides, and each side deposes the other's leader, until
    the one in the middle leads."""
    assert paper("bridge")["leader_changes"] > 1
    assert paper("bridge", PRE_VOTE)["leader_changes"] == 0


def test_pre_vote_with_check_quorum_leaves_a_connected_quorum_without_its_own_leader():
    """cockroachdb/cockroach#107060: servers that no longer hear the leader cannot elect another,
    because the rest of their quorum is within its lease, as long as the partition lasts."""
    cut = '[{do="block", from=0, to=[1, 2], at_ms=3000}]'
    # Server 0 leads, as its log is the longest. Servers 1 to 4 all reach one another.
    base = [f"scenario.event={cut}", "cluster.log=[1, 0, 0, 0, 0]"]
    steady = ["scenario.kind=steady", "stop.duration_ms=18000"]
    leased = means(Scenario.preset("paper", [*steady, *base, PRE_VOTE, CHECK_QUORUM]))
    assert leased["leader_changes"] == 0
    assert leased["campaigns"] == 0
    assert leased["pre_campaigns"] > 20
    free = means(Scenario.preset("paper", [*steady, *base[:1], "cluster.log=equal"]).replace())
    assert free["leader_changes"] > 1


def test_a_server_that_rejoins_disrupts_without_pre_vote():
    """The reason for pre-vote (Ongaro's dissertation, section 9.6): the term of a server that was
    cut off has grown, so it deposes a working leader."""
    without, with_pre_vote = (
        means(Scenario.preset("paper", [f"cluster.log={logs}"]).under("rejoin", [option]))
        # The last server's log is the shortest, so that it never leads.
        for logs in ("[1, 1, 1, 1, 0]",)
        for option in ("protocol.pre_vote=off", PRE_VOTE)
    )
    assert without["leader_changes"] >= 1
    assert without["unavailable_ms"] > 50
    assert with_pre_vote["leader_changes"] == 0
    assert with_pre_vote["unavailable_ms"] == 0


@pytest.mark.slow
def test_check_quorum_alone_does_not_help_against_a_deaf_server():
    """AvailSim's `BadRecv` (Ongaro's dissertation, chapter 9): one server sends but never
    receives, and deposes one leader after the other."""
    logs = "cluster.log=[0, 1, 1, 1, 1]"  # So that the deaf server cannot lead.
    churn = {
        options: paper("deaf", logs, *options)["leader_changes"]
        for options in ((), (PRE_VOTE,), (STICKY,), (CHECK_QUORUM,))
    }
    assert churn[()] > 10
    assert churn[CHECK_QUORUM,] > 10
    assert churn[PRE_VOTE,] == 0
    assert churn[STICKY,] == 0


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", [3, 4, 5])
def test_the_gist_elects_two_leaders_in_one_term_with_an_even_number_of_servers(nodes: int):
    """scenarios/presets/gist-2015.toml: its quorum is one vote short of a majority with 4 servers,
    and right with 3 and 5. The trials continue after the first leader, so that a second one can
    follow."""
    overrides = [f"cluster.nodes={nodes}", "stop.on=duration", "stop.duration_ms=300000"]
    # The first candidate wins before the next one campaigns, unless a partition separates them.
    overrides.append("scenario.event=[{do=partition, groups=[[0, 1]], at_ms=0}]")
    result = raftfast.run(Scenario.preset("gist-2015", overrides), 300)
    assert ("a leader without a majority of votes" in result.broken) == (nodes == 4)
    assert ("two leaders in one term" in result.broken) == (nodes == 4)


@pytest.mark.parametrize("name", ["etcd-3.5", "consul", "tikv"])
def test_a_leadership_transfer_takes_a_round_trip_instead_of_a_timeout(name: str):
    """Ongaro's dissertation, section 3.10: the new leader campaigns at once, without pre-vote and
    despite leases (etcd, `raft.go`, campaignTransfer). Nobody else campaigns."""
    steady = ["scenario.kind=steady", "stop.duration_ms=60000", "network.latency_ms=20"]
    event = '[{do="%s", at_ms=30000%s}]'
    transferred, crashed = (
        means(Scenario.preset(name, [*steady, f"scenario.event={event % action}"]), 200)
        for action in (("transfer", ""), ("crash", ', who="leader"'))
    )
    assert transferred["campaigns"] == transferred["leader_changes"] == 1
    assert transferred["needless_campaigns"] == transferred["pre_campaigns"] == 0
    assert transferred["detect_ms"] == pytest.approx(30020)
    # The old leader refuses entries from its order to campaign until the new one has the votes:
    # three messages.
    assert transferred["unavailable_ms"] == pytest.approx(60)
    assert crashed["unavailable_ms"] > 1000


def test_a_transfer_first_completes_the_log_and_needs_a_leader_that_is_not_paused():
    steady = ["scenario.kind=steady", "stop.duration_ms=1000"]
    transfer = '{do="transfer", at_ms=500, to=1}'
    shorter = [f"scenario.event=[{transfer}]", "cluster.log=[1, 0, 0]", "cluster.nodes=3"]
    assert means(Scenario.preset("paper", [*steady, *shorter]))["leader_changes"] == 1
    pause = '{do="pause", at_ms=480, who=0, for_ms=40}'
    paused = [f"scenario.event=[{pause}, {transfer}]", "cluster.log=[1, 1, 0]", "cluster.nodes=3"]
    samples = raftfast.run(Scenario.preset("paper", [*steady, *paused])).samples
    # Server 0 or 1 leads. Server 1 cannot transfer to itself, and server 0 is paused.
    assert not samples["leader_changes"].any()


def test_availability_is_the_fraction_of_time_with_a_working_leader():
    scenario = Scenario.preset("paper").under("rolling-restart")
    result = raftfast.run(scenario, 500)
    share = result.summary()["rates"]["availability"]
    without = result.samples["unavailable_ms"] / scenario.stop.duration_ms
    assert share["value"] == pytest.approx(1 - without.mean())
    half = 1.96 * without.std() / 500**0.5
    assert share["ci95"] == pytest.approx([share["value"] - half, share["value"] + half], rel=1e-4)
    assert "availability" not in raftfast.run(Scenario.preset("paper"), 10).summary()["rates"]


def unavailable_ms(*events: str, nodes: int = 5) -> float:
    """The unavailable time in ms during one second in which server 0 leads."""
    scenario = Scenario.preset(
        "paper",
        [
            "scenario.kind=steady",
            "stop.duration_ms=1000",
            "timeouts.election_ms=[5000,6000]",
            f"cluster.nodes={nodes}",
            f"cluster.log=[1{', 0' * (nodes - 1)}]",
            f"scenario.event=[{', '.join(events)}]",
        ],
    )
    samples = raftfast.run(scenario, 5).samples
    assert not samples["leader_changes"].any()
    (value,) = set(samples["unavailable_ms"])
    return float(value)


def test_a_leader_is_unavailable_while_it_is_paused_or_has_no_quorum():
    assert unavailable_ms() == 0
    assert unavailable_ms('{do="pause", who=0, at_ms=100, for_ms=50}') == 50
    assert unavailable_ms('{do="block", from=0, to=[1, 2], at_ms=100, for_ms=50}') == 0
    assert unavailable_ms('{do="block", from=0, to=[1, 2, 3], at_ms=100, for_ms=50}') == 50
    # One direction is enough: the leader receives nothing, or its messages reach no server.
    for links in ("from=0, to=[1, 2, 3]", "from=[1, 2, 3], to=0"):
        assert unavailable_ms(f'{{do="block", {links}, one_way=true, at_ms=100, for_ms=50}}') == 50
    # Two crashed servers and a paused one leave no quorum, until one of them is back.
    down = ('{do="crash", who=1, at_ms=100, for_ms=400}', '{do="crash", who=2, at_ms=100}')
    assert unavailable_ms(*down) == 0
    assert unavailable_ms(*down, '{do="pause", who=3, at_ms=300}') == 200
    assert unavailable_ms(*down, '{do="pause", who=3, at_ms=300}', '{do="heal", at_ms=350}') == 200


@pytest.mark.sampled
@pytest.mark.parametrize("name", builtin.names())
def test_every_built_in_scenario_works_with_every_preset(name: str):
    for preset in ("default", "etcd-3.5", "consul", "tikv", "gist-2015", "figure16", "availsim"):
        scenario = Scenario.preset(preset).under(name)
        if name == "member-down":  # Its day of heartbeats takes seconds.
            scenario = scenario.replace(**{"stop.duration_ms": 3 * 3_600_000})
        assert raftfast.run(scenario, 1).samples["election_ms"].shape == (1,)
        assert builtin.describe(name).endswith(".")


@pytest.mark.parametrize(("name", "is_elected"), [("rolling-upgrade", False), ("site-loss", True)])
def test_the_leadership_is_handed_to_no_witness(name, is_elected):
    tables = {"preset": "etcd-3.5", "cluster": {"witnesses": [0, 4]}}
    result = raftfast.run(Scenario.from_dict(tables).under(name), 20)
    assert ((result.samples["longest_outage_ms"] > 500) == is_elected).all()


def test_unknown_and_impossible_built_in_scenarios_are_rejected():
    with pytest.raises(InputError, match="did you mean bridge"):
        Scenario.preset("paper").under("bridg")
    with pytest.raises(InputError, match=r"needs cluster\.nodes of 3 or more, not 2"):
        Scenario.from_dict({"cluster": {"nodes": 2}}).under("bridge")
