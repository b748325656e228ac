"""The rows of one cluster, with scripted servers and a clock that only waiting advances."""

from __future__ import annotations

import math
import queue
import signal
import sys
from types import SimpleNamespace

import pytest

from raftfast.harness.cluster import RealCluster
from raftfast.harness.server import Sighting
from raftfast.harness.system import System

from ..support.fake_system import write_system

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs the signals of POSIX")


class Script:
    """Servers 1, 2 and 3 take turns. Each leads `delay_s` after the start or a fault."""

    def __init__(self):
        self.now_s, self.delay_s, self.due, self.servers, self.acts = 0.0, 0.4, [], {}, []

    def say(self, number, kind, after_s):
        self.due.append(Sighting(self.servers[number], kind, self.now_s + after_s))
        self.due.sort(key=lambda x: x.at_s)

    def start(self, number, *_):
        self.acts.append(f"start {number}")
        self.servers[number] = SimpleNamespace(number=number, process=number, kill=object)
        is_first = number == 1 and self.cluster.leader is None
        self.say(number, *(("leads", self.delay_s) if is_first else ("follows", 0.01)))
        return self.servers[number]

    def send(self, number, which):
        self.acts.append(f"{which.name} {number}")
        if which == signal.SIGCONT:
            self.due.clear()
            self.say(number, "follows", 0.01)
        else:
            self.say(number % 3 + 1, "leads", self.delay_s)

    def get(self, timeout):
        if not self.due or self.due[0].at_s > self.now_s + timeout:
            self.now_s += timeout
            raise queue.Empty
        self.now_s = self.due[0].at_s
        return self.due.pop(0)


@pytest.fixture
def script(tmp_path, monkeypatch):
    script = Script()
    clock = SimpleNamespace(monotonic=lambda: script.now_s, time=lambda: 1000 + script.now_s)
    for name, value in {"time": clock, "send": script.send, "RealServer": script.start}.items():
        monkeypatch.setattr(f"raftfast.harness.cluster.{name}", value)
    keys = {"settle_s": [1, 4], "limit_s": 5, "peer": "n{id}", "separator": ";"}
    keys["files"] = {"etc/conf": "{id}/{servers} {peers} {others} ${id}", "run": "#!/bin/sh"}
    system = System.load(write_system(tmp_path, **keys), {})
    script.cluster = RealCluster(system, 3, SimpleNamespace(folder=tmp_path, is_closed=False), "c")
    script.cluster._sightings = SimpleNamespace(get=script.get, put=None)
    script.cluster._random = SimpleNamespace(uniform=lambda low, high: (low + high) / 2)
    return script


@pytest.mark.parametrize(
    ("fault", "acts"),
    [("kill", ["SIGKILL 1", "start 1", "SIGKILL 2"]),
     ("pause", ["SIGSTOP 1", "SIGCONT 1", "SIGSTOP 2"]),
     ("freeze", ["SIGSTOP 1", "start 1", "SIGSTOP 2"])],
)  # fmt: skip
def test_a_row_has_the_time_from_the_fault_and_no_unplanned_change(script, fault, acts):
    first = script.cluster.crash(fault)
    script.delay_s = 0.12346
    second = script.cluster.crash(fault)
    assert (first[:5], second[:5]) == ((400, 1, 2, 2.5, 0), (123.46, 2, 3, 2.5, 0))
    assert first.at_s == pytest.approx(1000 + 3 * 0.25 + 2.5)  # The starts are staggered.
    assert script.acts[3:] == acts


def test_a_change_without_a_fault_is_counted_once_and_restarts_the_wait(script):
    script.cluster.restore()
    script.say(3, "leads", 2)
    first, second = (script.cluster.crash("kill") for _ in range(2))
    assert (first[:5], second.unplanned) == ((400, 3, 1, 2.5, 1), 0)
    assert first.at_s == pytest.approx(1000 + 0.75 + 2 + 2.5)


@pytest.mark.parametrize(("delay_s", "row"), [(4.9, (4900, 1, 2)), (5.1, (math.inf, 1, None))])
def test_a_leader_counts_only_within_the_limit(script, delay_s, row):
    script.cluster.restore()
    script.delay_s = delay_s
    assert script.cluster.crash("kill")[:3] == row


def test_a_stall_costs_the_leadership_only_if_it_outlasts_an_election(script):
    rows = [script.cluster.stall(x) for x in ((100, 500), (400, 600), (100, 100))]
    # A planned failover precedes the first stall, and follows each that the leader survives.
    assert [x[:5] for x in rows] == [
        (None, 2, 2, 2.5, 0),
        (400, 3, 1, 2.5, 0),
        (None, 1, 1, 2.5, 0),
    ]
    assert [x.stall_ms for x in rows] == pytest.approx([300, 500, 100])
    assert [x.leader_changed for x in rows] == [False, True, False]


def test_a_cold_start_is_timed_from_the_first_server_and_may_find_no_leader(script):
    assert [script.cluster.cold_start()[:3] for _ in range(2)] == [(400, None, 1)] * 2
    script.delay_s = 5.1
    assert script.cluster.cold_start()[:3] == (math.inf, None, None)


def test_each_server_gets_its_own_files(script, tmp_path):
    script.cluster.restore()
    assert (tmp_path / "c/2/etc/conf").read_text() == "2/3 n1;n2;n3 n1;n3 ${id}"
    modes = [(tmp_path / "c/2" / name).stat().st_mode & 0o777 for name in ("etc/conf", "run")]
    assert modes == [0o600, 0o700]
