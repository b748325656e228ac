"""The rows that follow from scripted histories. An entry is "MS KIND [SERVER [TERM]]"."""

import math

import pytest

from raftfast.harness.entries import EntryKind, HistoryEntry
from raftfast.harness.history import ClusterHistory
from raftfast.harness.rows import judge
from raftfast.readers.method import Method

BOOT = "-3000 boot, -2000 follows 2, -2000 follows 3, -2000 leads 1"
KILL = f"{BOOT}, 0 calm, 0 fault 1"
ECHO = f"{BOOT}, -2000 follows 1, 0 calm, 0 fault 1"
TERMS = f"{BOOT} 4, 0 calm, 0 fault 1"
REPEATS = f"{BOOT}, -1000 leads 1, 0 calm, 0 fault 1"


def played(script, is_probed=False):
    history = ClusterHistory(0.25, is_probed)
    for line in script.split(", "):
        ms, kind, *numbers = line.split()
        history.add(HistoryEntry(int(ms) / 1000, EntryKind(kind), *map(int, numbers), line=line))
    return history


@pytest.mark.parametrize(
    ("start", "rest", "expected"),
    [
        (KILL, "310 follows 3", {"followed_ms": 310}),
        # A claim is void only if it ends within the hold, and another claim follows.
        (KILL, "310 follows 2", {}),
        (KILL, "310 follows 2, 1200 leads 2", {"failover_ms": 1200}),
        (KILL, "310 follows 3, 540 follows 2, 900 leads 2", {"failover_ms": 900}),
        (KILL, "560 follows 2, 900 leads 2", {"unplanned": 1}),
        (KILL, "400 leads 3, 900 follows 2", {"failover_ms": 400, "followed_ms": 900}),
        # A leader that matches `follows` as usual has not given up.
        (ECHO, "300 follows 2, 2000 leads 3", {"unplanned": 1}),
        (ECHO, "300 follows 2, 310 leads 2", {}),
        (ECHO, "300 follows 2, 400 follows 2, 2000 leads 3", {"failover_ms": 2000}),
        # A repeated line is no election, unless it has another term.
        (KILL, "900 leads 2, 1500 leads 2", {}),
        (REPEATS, "310 follows 2, 900 leads 2, 1000 leads 1", {}),
        (REPEATS, "900 follows 1, 1000 leads 1", {"unplanned": 1}),
        (TERMS, "310 follows 2, 900 leads 2 6, 950 leads 3 5", {"terms": 2}),
        (TERMS, "900 leads 2 7", {"terms": 2, "unplanned": 1}),
        # The followers' reaction confirms a repeated line, unless the line may be periodic.
        (KILL, "900 leads 2, 901 follows 3", {"unplanned": 1, "followed_ms": 901}),
        (KILL, "2400 leads 2, 2401 follows 3", {"followed_ms": 2401}),
        # The followers would have reacted to a vacancy of several failovers.
        (KILL, "3000 follows 2, 6000 leads 2, 9000 follows 2, 9500 leads 2", {}),
        (KILL, "310 follows 3, 3000 follows 2, 6000 leads 2, 6001 follows 3",
         {"followed_ms": 310, "unplanned": 1}),
        (KILL, "310 follows 2, 3000 leads 2", {"failover_ms": 3000}),
        # A silent former leader counts as a competing leader only if the silence is suspicious.
        (KILL, "900 leads 3", {"unplanned": 1}),
        (KILL, "400 leads 3",
         {"unplanned": 1, "rivals": ("server 2: 300 leads 2", "server 3: 400 leads 3")}),
        (KILL, "310 follows 3, 800 start 1, 900 leads 1",
         {"followed_ms": 310, "unplanned": 1,
          "rivals": ("server 2: 300 leads 2", "server 1: 900 leads 1")}),
        (KILL, "800 start 1, 900 restart 1, 950 follows 1", {"restarts": 1}),
    ],
)  # fmt: skip
def test_a_row_records_the_events_after_the_first_claim(start, rest, expected):
    history = played(f"{start}, 300 leads 2{' 6' * (start == TERMS)}, {rest}")
    row = judge(history, Method(servers=3, fault="kill"))
    usual = {"election_ms": 300, "failover_ms": 300, "followed_ms": None, "terms": None}
    usual |= {"unplanned": 0, "restarts": 0, "rivals": ()}
    assert {name: getattr(row, name) for name in usual} == usual | expected
    assert not history.same_term_claims


@pytest.mark.parametrize("followers_repeat", [False, True])
@pytest.mark.parametrize(
    ("period_ms", "lag_ms"),
    [(100, 1), (100, 50), (600, 1), (600, 300), (600, 599), (2500, 1), (2500, 2499), (5000, 2500)],
)
def test_a_leader_that_keeps_matching_both_patterns_does_not_flap(
    period_ms, lag_ms, followers_repeat
):
    entries = [(0, "calm"), (0, "fault 1")]
    for leader, from_ms, to_ms in (1, -2000, 0), (2, 300, 9000):
        for ms in range(from_ms, to_ms, period_ms):
            lines = [(ms, f"leads {leader}"), (ms + lag_ms, f"follows {leader}")]
            lines += ((ms + 70 * x, f"follows {x}") for x in {2, 3} - {leader} if followers_repeat)
            entries += (line for line in lines if line[0] < to_ms)
    script = [BOOT, *(f"{ms} {text}" for ms, text in sorted(entries)[1:])]
    history = played(", ".join(script))
    row = judge(history, Method(servers=3, fault="kill"))
    assert (row.failover_ms, row.unplanned, row.rivals) == (300, 0, ())
    assert history.habits.stepped_down_s(history.leader) == math.inf
    # The former leader wakes from a pause.
    assert played(", ".join([*script, "9000 follows 1", "9001 leads 1"])).leader.server == 2


def test_the_first_leader_is_elected_again_if_its_followers_react():
    history = played(f"{BOOT}, -1000 follows 1, -501 follows 2, -500 leads 1, -499 follows 3")
    assert judge(history, Method(servers=3, fault="kill")).unplanned == 1


def test_two_leaders_of_one_term_violate_safety_unless_the_cluster_is_new():
    assert [x.server for x in played(f"{TERMS}, 1 leads 2 5, 2 leads 3 4").same_term_claims] == [
        1,
        3,
    ]
    assert not played(f"{TERMS}, 1 boot, 2 leads 3 4").same_term_claims


@pytest.mark.parametrize(("response", "time_ms"), [("wavers", 700), ("leads", math.inf)])
def test_a_probe_finds_a_leader_that_is_elected_again_after_an_outage(response, time_ms):
    history = played(
        f"{BOOT}, 0 fault, 900 {response} 1, 4000 repair, 4700 leads 1", is_probed=True
    )
    assert judge(history, Method(servers=3, fault="outage")).election_ms == time_ms


@pytest.mark.parametrize("reaction", ["", ", 3001 follows 3"])
def test_a_repeated_line_alone_is_no_election_while_a_follower_is_away(reaction):
    history = played(f"{BOOT}, 0 calm, 0 fault 2, 3000 leads 1{reaction}, 9000 repair 2")
    row = judge(history, Method(servers=3, fault="kill", who="follower", stall_ms=(9000, 9000)))
    assert row.leader_changed == bool(reaction)


def test_a_leader_that_steps_down_for_good_has_not_survived_a_cut():
    history = played(f"{BOOT}, 0 calm, 0 fault 2, 50 repair 2, 60 follows 1")
    row = judge(history, Method(servers=3, fault="cut", stall_ms=(50, 50)))
    assert (row.leader_changed, row.election_ms) == (True, math.inf)


@pytest.mark.parametrize(("claim", "relapses"), [("1 4", True), ("2 3", True), ("1 5", False)])
def test_the_term_must_rise_after_a_restart_of_all_servers(claim, relapses):
    script = f"{BOOT} 4, 0 fault, 1 repair, 2 start 1, 2 start 2, 900 leads {claim}"
    assert bool(played(script).term_regression) == relapses


@pytest.mark.parametrize(("lag_ms", "reclaims"), [(250, 4), (1, 0), (399, 0)])
def test_a_leader_that_keeps_stepping_down_is_counted_even_if_it_always_did(lag_ms, reclaims):
    cycles = (f"{ms + lag_ms} follows 1, {ms + 400} leads 1" for ms in range(-2000, -400, 400))
    assert judge(played(", ".join([BOOT, *cycles])), Method(fault="kill")).reclaims == reclaims


def test_a_timestamp_that_is_rounded_down_still_follows_the_repair():
    row = judge(played(f"{BOOT} 4, 0 fault, 900 repair, 899 leads 2 5"), Method(fault="outage"))
    assert (row.election_ms, row.unplanned) == (0, 0)
