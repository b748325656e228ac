"""The elections from loss and delays follow from a formula, and agree with plain runs."""

import math
import shlex
from pathlib import Path

import numpy as np
import pytest

import raftfast
from raftfast import Scenario
from raftfast.core import constants as c
from raftfast.runs.long_run.causes import find_causes
from raftfast.runs.long_run.evidence import Effort, FlawReason
from raftfast.runs.long_run.gaps import REQUESTS, RESPONSES, STEP
from raftfast.runs.long_run.judge import ClusterJudge
from raftfast.runs.long_run.network import NetworkHazards
from raftfast.runs.long_run.player import Player, episodes
from raftfast.runs.long_run.precision import QUICK
from raftfast.runs.long_run.stalls import MONTH_MS
from raftfast.runs.long_run.voids import DelayGrid, Direction, Transport, link_voids
from raftfast.scenarios.values.distributions import Distribution
from tests.support.command import raftfast as command
from validation import random_networks

pytestmark = pytest.mark.usefixtures("both")
slow = pytest.mark.slow

GRID = DelayGrid.up_to(800, heartbeat_ms=50)
SLOW_PROCESS = {"nodes": 3, "process_ms": {"p50": 0.2, "p99": 10, "max": 2000}}
"""With these keys, plain runs of etcd have 9.9 ± 2.1 needless elections a month."""


class Uniform:
    def timeout_ms(self, draw):
        return draw.uniform_ms


def gaps_of(preset="paper", **keys):
    return NetworkHazards(Scenario.of(preset, **keys), 1).gaps


def figures(scenario, **options):
    return raftfast.run(scenario, trials=1, stalls=(0, 0), **options).expectation


def void_of(latency, loss=0.0, is_ordered=False):
    direction = Direction(latency, loss)
    transport = Transport(is_ordered, None, False, None)
    return link_voids(GRID, transport, direction, direction)


@pytest.mark.parametrize("is_ordered", [False, True])
def test_a_void_of_whole_heartbeats_needs_as_many_losses(is_ordered):
    requests, responses = void_of(Distribution("constant", (0.0,)), 0.1, is_ordered)
    for heartbeats in range(1, 8):
        assert requests[heartbeats * GRID.phases] == pytest.approx(0.1**heartbeats)
        assert responses[heartbeats * GRID.phases] == pytest.approx(0.19**heartbeats)


def test_one_late_heartbeat_holds_up_only_an_ordered_link():
    constants = Distribution("constant", (0.0,)), Distribution("constant", (500.0,))
    latency = Distribution("mixture", (0.9999, 0.0001), components=constants)
    # The link is silent for 550 ms, which leaves 250 ms in which a void of 300 ms can begin.
    cells = 6 * GRID.phases
    ordered, overtaking = (void_of(latency, is_ordered=one).requests for one in (True, False))
    assert ordered[cells].mean() == pytest.approx(0.0001 * 250 / 50, rel=0.02)
    assert overtaking[cells].mean() < 1e-15


def test_the_rate_of_gaps_counts_the_series_of_lost_heartbeats_on_every_link():
    (gap,) = gaps_of(loss=0.01, latency=2, heartbeat=50)
    heartbeats_per_day = 86_400_000 / 50
    assert gap.per_day(199) == pytest.approx(4 * heartbeats_per_day * 0.99 * 0.01**3)


@pytest.mark.parametrize(
    ("protocol", "expected"),
    [
        ({}, {(REQUESTS, 1)}),
        ({"pre_vote": "log"}, {(REQUESTS, 1)}),
        ({"pre_vote": "log", "sticky": "min"}, {(REQUESTS, 4)}),
        ({"pre_vote": "heartbeat-dead"}, {(REQUESTS, 4)}),
        ({"pre_vote": "on", "check_quorum": True}, {(REQUESTS, 4), (RESPONSES, 3)}),
    ],
)
def test_a_gap_has_as_many_links_as_it_takes_to_depose_a_leader(protocol, expected):
    assert {(gap.do, gap.links) for gap in gaps_of(nodes=6, loss=0.2, **protocol)} == expected


def test_a_lossy_link_has_gaps_only_while_its_sender_leads():
    (gap,) = gaps_of(nodes=3, link=[{"from": 0, "to": 2, "one_way": True, "loss": 0.02}])
    rows = episodes(c.HELD_REQUESTS, np.zeros(50), gap.lengths_ms[0] * 1e6)
    placed = gap.placed(rows, 50, np.random.default_rng(1))
    assert gap.who == 0 and set(placed[:, c.EPISODE_FIRST_LINK].tolist()) == {1}


@pytest.mark.parametrize(("length_ms", "deposes"), [(149, False), (190, True)])
@pytest.mark.parametrize("kind", [c.HELD_REQUESTS, c.SLOW_STEP])
def test_a_forced_gap_has_exactly_its_length(kind, length_ms, deposes):
    keys = {"election": (150, 160), "heartbeat": 50, "latency": 1, "process_ms": 0.001}
    player = Player(Scenario.of("paper", nodes=3, ordered=True, **keys))
    # A slow step delays the next heartbeat, whose interval is then part of the gap.
    length_ms -= 50 * (kind == c.SLOW_STEP and not deposes)
    rows = episodes(kind, np.zeros(20), length_ms * 1e6)
    rows[:, c.EPISODE_LINKS] = 2
    played, _ = player.play(1, 0, rows)
    assert (played[:, c.EPISODE_CHANGES] > 0).tolist() == [deposes] * 20


def test_a_tail_of_processing_times_slows_a_step_of_the_leader():
    assert STEP in {gap.do for gap in gaps_of("etcd", **SLOW_PROCESS)}


@slow
@pytest.mark.parametrize("seed", range(20))
def test_rare_spikes_are_found_with_every_seed(seed, in_tmp_path):
    scenario = Scenario.of("etcd", seed=seed, **SLOW_PROCESS)
    vary = {"election-timeout": [1000, 2000]}
    with raftfast.sweep(scenario, vary=vary, trials=100, jobs=1) as points:
        assert points.recommend().setting == {"election-timeout": 2000}
    with raftfast.sweep(scenario, vary=vary, trials=100, jobs=1, stalls=(0, 0)) as points:
        short, long = points["needless_per_month"]
        assert 4 < short < 20 and long < 1 and points["needless_per_month.high"][0] > 7.8
    Path("cluster.toml").write_text(scenario.to_short_toml())
    assert (
        raftfast.check("cluster.toml", trials=10, thresholds="needless_per_month<=1").exit_code == 3
    )


@slow
def test_an_export_has_the_rate_that_has_rejected_a_row(in_tmp_path):
    Path("cluster.toml").write_text(Scenario.of("etcd", **SLOW_PROCESS).to_short_toml())
    sweep = "sweep cluster.toml -L election-timeout=1000,5000 -n 100 -o s.db"
    command(*sweep.split(), cwd=".").check_returncode()
    export = "export s.db --where needless_per_month<=1 -c election-timeout"
    assert command(*export.split(), cwd=".").stdout.split() == ["election-timeout", "5000"]


@slow
def test_loss_counts_without_a_compiler(in_tmp_path, monkeypatch):
    def run(line):
        return command(*shlex.split(line), cwd=".")

    monkeypatch.setenv("RAFTFAST_PURE", "1")
    compared = run("compare paper -p loss=2% -L election=100..200,400..800 -n 50").stdout
    assert "Only election_ms=400..800 is stable." in " ".join(compared.split())
    run("check paper -p loss=2% -p election=400..800 -n 50 --save b.json").check_returncode()
    edit = "-p election=100..200 --against b.json --allow-changed --threshold mean<=+10%"
    assert run(f"check paper -p loss=2% -n 50 {edit}").returncode == 3


def plain_run(scenario, elections, per_month):
    """Return the totals of ordinary runs, in a month."""
    months = elections / per_month
    keys = {"kind": "steady", "duration_ms": months / 10 * MONTH_MS}
    samples = raftfast.run(scenario.replace(**keys), trials=10).samples
    return {name: samples[name].sum() / months for name in ("leader_changes", "unavailable_ms")}


@slow
@pytest.mark.parametrize(
    "keys",
    [
        {"loss": 0.01},
        {"latency": {"p50": 5, "p99": 50}},
        {"latency": {"p50": 2, "p99": 15}, "ordered": True},
        {"process_ms": {"p50": 0.2, "p99": 12}},
        {"loss": 0.003, "link": [{"from": 0, "to": [1, 2], "latency_ms": {"p50": 5, "p99": 20}}]},
        {"loss": 0.005, "timeouts.server": [{"id": 1, "election_ms": [300, 600]}]},
        {"loss": 0.1, "strategy": Uniform},
        {"loss": 0.01, "strategy": "rotating-followers"},
    ],
    ids=str,
)
def test_the_rate_and_the_time_without_a_leader_agree_with_plain_runs(keys):
    scenario = Scenario.of("paper", nodes=3, heartbeat=50, **keys)
    found = figures(scenario, crashes_per_month=0)
    plain = plain_run(scenario, 60, found.needless_per_month)
    assert 1 / 2 < found.needless_per_month / plain["leader_changes"] < 2
    assert 1 / 3 < found.outage_ms_per_month / plain["unavailable_ms"] < 3


@slow
@pytest.mark.filterwarnings("ignore::raftfast.Notice")
@pytest.mark.parametrize("number", [200, 201, 202, 204, 205, 209])
def test_random_networks_agree_with_plain_runs(number):
    assert not random_networks.compare(number).is_wrong


@slow
def test_gaps_and_stalls_share_a_schedule_and_add_up():
    lossy = Scenario.of("paper", nodes=3, heartbeat=50, loss=0.008)
    alone = figures(lossy).needless_per_month
    both = raftfast.run(lossy, trials=1, stalls=(1, 1000)).expectation.needless_per_month
    assert alone > 3 and both == pytest.approx(alone + 30.4, rel=0.25)


@slow
@pytest.mark.parametrize(
    ("keys", "cause"),
    [
        ({"loss": 0.01}, "message loss"),
        ({"loss": 1e-6, "latency": {"p50": 5, "p99": 50}}, "latency spikes"),
        (
            {"loss": 0.002, "latency": {"p50": 5, "p99": 40}},
            "latency spikes together with message loss",
        ),
    ],
)
def test_the_formula_tells_the_causes_apart(keys, cause):
    assert find_causes(Scenario.of("paper", heartbeat=50, **keys), [], 100).names == (cause,)


@slow
def test_a_plain_run_answers_if_the_delays_are_always_long():
    scenario = Scenario.of("paper", heartbeat=10, latency={"exponential": 40}, ordered=True)
    assert NetworkHazards(scenario, 1).needs_run
    per_month = figures(scenario).needless_per_month
    assert 1 / 2 < per_month / plain_run(scenario, 100, per_month)["leader_changes"] < 2

    rare = ClusterJudge(scenario.replace(election=(900, 1800)), 1, Effort.COUNT).measure()
    assert rare.reason == FlawReason.UNMEASURABLE and rare.rate.value == math.inf


@slow
def test_a_plain_run_depends_on_neither_backend_nor_shortcuts(monkeypatch):
    def tally():
        scenario = Scenario.of("paper", heartbeat=10, latency={"exponential": 60}, ordered=True)
        return NetworkHazards(scenario, 1).tally(QUICK.size)

    monkeypatch.setattr("raftfast.runs.long_run.plain_run._INTERPRETED_DIVISOR", 1)
    compiled = tally()
    monkeypatch.setenv("RAFTFAST_EVERY_EVENT", "1")
    assert tally() == compiled
    monkeypatch.setenv("RAFTFAST_PURE", "1")
    assert tally() == compiled
