"""The rows of one cluster, with scripted servers and a clock that only waiting advances."""

import math
import queue
import signal
import sys
from types import SimpleNamespace

import pytest

from raftfast import RunError
from raftfast.harness.arguments import build_method
from raftfast.harness.cluster import RealCluster
from raftfast.harness.faults import Injector
from raftfast.harness.server import Sighting
from raftfast.harness.system import System
from raftfast.readers.method import FAULTS
from tests.support.fake_system import write_system

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs the signals of POSIX")


class Script:
    """Servers 1, 2 and 3 take turns. Each leads `delay_s` after the start or a fault.

    `instead` maps an act to what the servers say after its next occurrence, in place of the usual.
    """

    def __init__(self, folder):
        self.now_s, self.delay_s, self.due, self.servers, self.acts = 0.0, 0.4, [], {}, []
        self.folder, self.instead, self.times_s = folder, {}, {}

    def prepare(self, fault="kill", who=None, for_ms=None, stall_ms=None, **keys):
        keys = {"settle_s": [1, 4], "limit_s": 5, "hold_ms": 250, **keys}
        system = System.load(write_system(self.folder, **keys), {})
        processes = SimpleNamespace(folder=self.folder, is_closed=False)
        self.cluster = RealCluster(
            system, build_method(3, fault, who, for_ms, stall_ms), processes, "c"
        )
        self.cluster._sightings = SimpleNamespace(get=self.get, put=None)
        self.cluster.cut = lambda links: self.act(f"cut {links}" if links else "heal")
        self.cluster._check_switch = object
        return Injector(self.cluster).trial

    def say(self, number, kind, after_s):
        self.due.append(Sighting(self.servers[number], kind, self.now_s + after_s))
        self.due.sort(key=lambda x: x.at_s)

    def act(self, name, *usual):
        self.acts.append(name)
        self.times_s[name] = self.now_s
        for said in self.instead.pop(name, usual):
            self.say(*said)

    def start(self, number, **_):
        self.servers[number] = SimpleNamespace(number=number, process=number, kill=object)
        is_first = number == 1 and not self.cluster.leader
        self.act(f"start {number}", (1, "leads", 0.4) if is_first else (number, "follows", 0.01))
        return self.servers[number]

    def send(self, number, which):
        leads, said = number == self.cluster.leader, []
        if which == signal.SIGCONT:
            self.due.clear()
            said = [] if leads else [(number, "follows", 0.01)]
        elif leads:
            said = [(number % 3 + 1, "leads", self.delay_s)]
        self.act(f"{which.name} {number}", *said)

    def get(self, timeout):
        if not self.due or self.due[0].at_s > self.now_s + timeout:
            self.now_s += timeout
            raise queue.Empty
        self.now_s = self.due[0].at_s
        return self.due.pop(0)


@pytest.fixture
def script(tmp_path, monkeypatch):
    script = Script(tmp_path)
    clock = SimpleNamespace(monotonic=lambda: script.now_s, time=lambda: 1000 + script.now_s)
    middle = SimpleNamespace(uniform=lambda low, high: (low + high) / 2, choice=max)
    for name, value in {
        "cluster.time": clock,
        "cluster.random": middle,
        "cluster.send": script.send,
        "cluster.RealServer": script.start,
        "faults.time": clock,
        "faults.random": middle,
        "cluster.SwitchedNetwork": lambda *_: SimpleNamespace(close=object),
    }.items():
        monkeypatch.setattr(f"raftfast.harness.{name}", value)
    middle.Random = lambda *_: middle
    return script


@pytest.mark.parametrize(
    ("fault", "acts"),
    [
        ("kill", ["SIGKILL 1", "start 1", "SIGKILL 2", "start 2"]),
        ("pause", ["SIGSTOP 1", "SIGCONT 1", "SIGSTOP 2", "SIGCONT 2"]),
        ("freeze", ["SIGSTOP 1", "start 1", "SIGSTOP 2", "start 2"]),
    ],
)
def test_a_row_has_the_time_from_the_fault_and_no_unplanned_change(script, fault, acts):
    trial = script.prepare(fault, for_ms=9000)
    first = trial()
    script.delay_s = 0.12346
    assert (first[:5], trial()[:5]) == ((400, 1, 2, 2.5, 0), (123.46, 2, 3, 2.5, 0))
    assert first.at_s == pytest.approx(1000 + 3 * 0.25 + 2.5)  # The starts are staggered.
    assert script.acts[3:] == acts
    assert 8.999 < script.times_s[acts[1]] - script.times_s[acts[0]] < 10


def test_a_leader_that_has_stepped_down_is_not_killed(script):
    script.instead["start 3"] = [(3, "follows", 0), (1, "follows", 2.6), (3, "leads", 3)]
    trial = script.prepare()
    first, second = trial(), trial()
    assert (first[:5], second.unplanned) == ((400, 3, 1, 2.5, 1), 0)
    assert first.at_s == pytest.approx(1000 + 0.5 + 3 + 2.5)


@pytest.mark.parametrize(("delay_s", "row"), [(4.9, (4900, 1, 2)), (5.1, (math.inf, 1, None))])
def test_a_leader_counts_only_within_the_limit(script, delay_s, row):
    script.delay_s = delay_s
    assert script.prepare()()[:3] == row


def test_a_cluster_that_never_settles_still_gives_a_row(script):
    turns = [
        (x % 2 + 1, kind, x + late)
        for x in range(9)
        for kind, late in (("leads", 0), ("follows", 0.9))
    ]
    script.instead["start 3"] = [(3, "follows", 0), *turns[1:-1]]
    assert script.prepare()()[:5] == (400, 1, 2, 0.25, 8)


def test_the_random_wait_begins_once_a_leader_that_also_follows_is_trusted(script):
    script.instead["start 1"] = [(1, "leads", 0.4), (1, "follows", 0.4)]
    assert script.prepare()().at_s == pytest.approx(1000 + 0.4 + 3 + 2.5)


def test_a_row_waits_for_a_leader_that_lasts_and_for_its_followers(script):
    script.instead["SIGKILL 1"] = [
        (2, "leads", 0.3),
        (2, "follows", 0.4),
        (2, "leads", 3),
        (3, "follows", 5),
    ]
    row = script.prepare()()
    assert (row.election_ms, row.failover_ms, row.followed_ms) == (300, 3000, 5000)


def test_a_short_wait_does_not_hide_a_leader_that_soon_gives_up(script):
    script.instead["SIGKILL 1"] = [
        (2, "leads", 0.1),
        (3, "follows", 0.1),
        (2, "follows", 1),
        (3, "leads", 1.1),
    ]
    trial = script.prepare(settle_s=[0, 0.1])
    assert (trial().unplanned, trial().old_leader) == (1, 3)


def test_a_server_that_does_not_join_is_restarted_and_counted(script):
    trial = script.prepare()
    trial()
    script.instead["start 2"] = []
    assert [trial().restarts, trial().restarts] == [1, 0]
    assert script.acts[5:8] == ["SIGKILL 2", "start 2", "start 2"]


@pytest.mark.parametrize("gives_way", [False, True])
def test_competing_leaders_that_do_not_step_down_in_time_end_the_cluster(script, gives_way):
    said = [(2, "leads", 0.3), (3, "leads", 0.4)]
    script.instead["SIGKILL 1"] = said + [(2, "follows", 5)] * gives_way
    assert bool(script.prepare()().rivals) != gives_way == bool(script.cluster.servers)


@pytest.mark.parametrize(
    ("stall_ms", "instead", "expected"),
    [
        (300, {}, (None, 2, False, 0)),
        (500, {}, (400, 3, True, 0)),
        (300, {"SIGCONT 2": [(3, "leads", 0.5)]}, (800, 3, True, 0)),
        (300, {"SIGCONT 2": [(2, "leads", 0.5)]}, (800, 2, True, 0)),
    ],
)
def test_a_stall_costs_the_leadership_if_an_election_follows(script, stall_ms, instead, expected):
    script.instead |= instead
    row = script.prepare("pause", stall_ms=(stall_ms, stall_ms))()
    assert (row.election_ms, row.new_leader, row.leader_changed, row.unplanned) == expected
    assert row.stall_ms == stall_ms
    # A forced election precedes the first stall, and follows each that the leader survives.
    assert script.acts.count("SIGSTOP 2") == 2 - row.leader_changed


def test_a_forced_election_that_fails_is_not_blamed_on_the_stall(script):
    script.instead["SIGSTOP 1"], script.delay_s = [(2, "leads", 0.4)], 6
    row = script.prepare("pause", stall_ms=(1, 1))()
    assert (row.election_ms, row.leader_changed, row.forced_timeouts) == (None, False, 1)


@pytest.mark.parametrize(
    ("fault", "who", "acts"),
    [
        ("kill", "follower", ["SIGKILL 3", "start 3"]),
        ("cut", None, ["cut [(1, 3)]", "heal"]),
        ("pause", "follower", ["SIGSTOP 3", "SIGCONT 3"]),
        ("rejoin", None, ["cut [(1, 3), (2, 3)]", "heal"]),
    ],
)
def test_the_result_of_a_fault_of_a_follower_is_whether_the_leader_changed(
    script, fault, who, acts
):
    trial = script.prepare(fault, who)
    row = trial()
    assert (row.leader_changed, row.stall_ms, script.acts[3:]) == (False, 10_000, acts)
    script.instead[acts[1]] = [(3, "follows", 0), (2, "leads", 2 if who else 9)]
    assert trial()[:3] == (12_000 if who else 19_000, 1, 2)


@pytest.mark.parametrize(
    ("fault", "act"), [("isolate", "cut [(1, 2), (1, 3)]"), ("outage", "heal")]
)
def test_a_cut_is_timed_from_the_moment_when_an_election_is_possible(script, fault, act):
    script.instead[act] = [(2, "leads", 1.5)]
    row = script.prepare(fault)()
    assert (row[:3], row.rivals, row.restarts) == ((1500, 1, 2), (), 0)
    assert ("cut [(1, 2), (1, 3), (2, 3)]" in script.acts) == (fault == "outage")


@pytest.mark.parametrize(
    ("fault", "act", "late_s"),
    [("cut", "cut [(1, 3)]", 19), ("outage", "heal", 9), ("start", "start 3", 2)],
)
@pytest.mark.parametrize("gives_way", [False, True])
def test_a_deposed_leader_gets_time_to_hear_of_its_successor(script, fault, act, late_s, gives_way):
    said = [(3, "leads", 0.3), (1, "leads", 0.4), (2, "follows", 0.4)]
    script.instead[act] = said + [(3, "follows", late_s)] * gives_way
    assert bool(script.prepare(fault)().rivals) != gives_way


@pytest.mark.parametrize("fault", [x for x in FAULTS if x != "start"])
def test_a_repair_is_recorded_before_the_servers_can_react(script, fault):
    trial, act, seen = script.prepare(fault), script.act, []

    def watched(name, *usual):
        episode = script.cluster.history.episodes[-1]
        if episode.act.kind == "fault" and name.startswith(("start", "heal", "SIGCONT")):
            seen.append(episode.repaired_s < math.inf)
        act(name, *usual)

    script.act = watched
    script.instead |= {x: [(2, "leads", 1)] for x in ("heal", "cut [(1, 2), (1, 3)]")}
    trial()
    assert {*seen} == {True}


def test_the_second_leader_is_killed_before_the_first_one_is_back(script):
    row = script.prepare("overlap", for_ms=100)()
    assert script.acts[3:] == ["SIGKILL 1", "SIGKILL 2", "start 1", "start 2"]
    assert (row[:3], row.unplanned) == ((300, 2, 3), 0)


@pytest.mark.follows("use --fault isolate")
def test_a_leader_that_outlasts_an_outage_is_not_called_missing(script):
    with pytest.raises(RunError, match=r"--for: .* outlasted an outage of 0\.2 s"):
        script.prepare("outage", for_ms=200)()
    isolate = script.prepare("isolate")
    script.cluster.cut = lambda links: script.say(*((2, "leads") if links else (1, "follows")), 0.4)
    assert isolate().failover_ms == pytest.approx(400)


@pytest.mark.parametrize(
    ("for_ms", "instead"),
    [(200, {"SIGSTOP 1": []}), (200, {"heal": [(1, "follows", 0)]}), (4000, {})],
    ids=["stuck", "stepped down", "still reconnecting"],
)
def test_an_outage_can_leave_no_leader(script, for_ms, instead):
    script.instead |= instead
    row = script.prepare("outage", for_ms=for_ms)()
    assert (row.election_ms, row.forced_timeouts) == (math.inf, 0)


def test_a_cold_start_is_timed_from_the_first_server_and_may_find_no_leader(script):
    trial = script.prepare("start")
    assert [trial()[:3] for _ in range(2)] == [(400, None, 1)] * 2
    script.instead["start 1"] = []
    assert trial()[:3] == (math.inf, None, None)


def test_a_fixed_wait_is_widened_to_more_than_a_heartbeat(script):
    trial = script.prepare(settle_s=[2, 2])
    assert [trial().settled_s, trial().settled_s] == pytest.approx([2, 2.2])


def test_each_server_gets_its_own_files(script, tmp_path):
    files = {"etc/conf": "{id}/{servers} {peers} {others} ${id}", "run": "#!/bin/sh"}
    script.prepare(files=files, peer="n{id}", separator=";")()
    assert (tmp_path / "c/2/etc/conf").read_text("utf-8") == "2/3 n1;n2;n3 n1;n3 ${id}"
    modes = [(tmp_path / "c/2" / name).stat().st_mode & 0o777 for name in ("etc/conf", "run")]
    assert modes == [0o600, 0o700]
