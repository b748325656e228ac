"""The key `write` of a system file, and the column committed_ms."""

import math
import shutil
import sys
import threading
import time

import pytest

import raftfast
from raftfast.harness.processes import search_path
from raftfast.harness.system import BUILT_IN
from raftfast.harness.writes import ATTEMPTS_MAX, WriteAttempts, most_redundant
from tests.support.command import raftfast as command
from tests.support.fake_system import SERVER, servers_of, write_system
from tests.support.namespaces import network_or_skip

pytestmark = [
    pytest.mark.skipif(sys.platform != "linux", reason="the fake server needs /proc"),
    pytest.mark.filterwarnings("ignore::raftfast.Notice"),
]
WRITE = "test -e {dir}/writable"


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill", "freeze", "pause", "start", "overlap", "restart-all"])
def test_each_fault_has_a_write_and_no_attempt_is_left(tmp_path, fault):
    hanging = f"sh -c 'test -e writable || sleep 999; exit' {SERVER} {{here}}"
    measured = raftfast.measure(write_system(tmp_path, write=hanging), trials=1, fault=fault)
    assert 20 <= measured.failovers[0].committed_ms < math.inf
    assert "resolution of 100 ms" in " ".join(str(measured).split())
    assert not servers_of(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("habit", "finding"),
    [("late", "the first write succeeds too late"), ("readonly", "no successful write")],
)
def test_a_build_that_elects_on_time_but_cannot_write_fails(tmp_path, habit, finding):
    write_system(tmp_path, write=WRITE, limit_s=4)
    words = f"measure fake.toml -L habit=plain,{habit} -n 8 --clusters 2 --check -o times.csv"
    done = command(*words.split(), cwd=tmp_path)
    assert done.returncode == 3
    assert finding in " ".join(done.stdout.split())
    assert "committed p50" in command("compare", "times.csv", cwd=tmp_path).stdout


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill", "start"])
def test_a_write_that_fails_without_a_fault_is_quoted(tmp_path, fault):
    system = write_system(tmp_path, write="sh -c 'echo no such bucket; exit 1'", limit_s=3)
    with pytest.raises(raftfast.RunError, match="write: no attempt succeeded") as caught:
        raftfast.measure(system, trials=1, fault=fault)
    assert "no such bucket" in caught.value.__notes__[0]


@pytest.mark.slow
def test_a_write_that_needs_no_leader_gets_a_caveat(tmp_path):
    system = write_system(tmp_path, write="true")
    measured = raftfast.measure(system, trials=1, variables={"delay_ms": 1500})
    assert "before there was a new leader" in " ".join(str(measured).split())


@pytest.mark.slow
def test_attempts_overlap_up_to_a_limit_and_spare_servers_that_are_down():
    running, sizes, is_done = [], [], threading.Event()

    class Hanging:
        def __init__(self):
            self.began_s, self.is_killed = time.monotonic(), threading.Event()
            running.append(self)
            sizes.append(len(running))
            time.sleep(0.003)
            if len(sizes) > 3 * ATTEMPTS_MAX:
                is_done.set()

        def kill(self):
            running.remove(self)
            self.is_killed.set()

        def result(self):
            return not self.is_killed.wait(), ""

    attempts = WriteAttempts({1: Hanging, 2: pytest.fail}, lambda x: x == 1, 0.001)
    assert is_done.wait(60)
    attempts.close()
    assert (max(sizes), running, attempts.has_succeeded()) == (ATTEMPTS_MAX, [], False)
    assert attempts.has_lagged


@pytest.mark.parametrize("needed", [3, 20, 100])
def test_a_slow_write_can_finish_among_hanging_attempts(needed):
    starts, now = [], 0
    while not any(100 <= start <= now - needed for start in starts):
        if len(starts) == ATTEMPTS_MAX:
            starts.pop(most_redundant([now - start for start in starts]))
        starts.append(now)
        now += 1
        assert now <= 100 + 2 * needed


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("etcdctl", path=search_path()), reason="needs etcd")
def test_writes_reach_a_real_server_in_its_namespace(tmp_path):
    network_or_skip(2).close()
    write = 'write = "etcdctl --endpoints 127.0.0.1:{port.client} put key value"\n'
    (system := tmp_path / "etcd.toml").write_text(
        write + (BUILT_IN / "etcd.toml").read_text("utf-8"), "utf-8"
    )
    (row,) = raftfast.measure(system, trials=1, fault="isolate", latency_ms=50).failovers
    assert row.election_ms < row.committed_ms < math.inf
