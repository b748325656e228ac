"""Latency, loss and cut links between real sockets and servers."""

import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path

import pytest

import raftfast
from raftfast.harness.network import _may_configure_networks
from raftfast.harness.processes import search_path
from tests.support.command import COMMAND, environment
from tests.support.fake_system import servers_of, write_system
from tests.support.namespaces import network_or_skip
from tests.support.time_limits import PATIENCE_S
from .test_measure import soon


def listening(network, number):
    server = network.open_socket(number)
    server.bind(("127.0.0.1", network.port(number, "port")))
    server.listen()
    return server


@pytest.mark.slow
def test_a_link_has_its_latency_and_can_be_cut_alone():
    with closing(network_or_skip(3, (20, 20))) as network, listening(network, 2) as server:
        network.cut([(2, 1)])
        with pytest.raises(TimeoutError):
            network.connect(1, server.getsockname(), 0.15)
        began_s = time.monotonic()
        network.connect(3, server.getsockname(), PATIENCE_S).close()
        assert time.monotonic() - began_s > 0.039
        network.cut([])
        network.connect(1, server.getsockname(), PATIENCE_S).close()


@pytest.mark.slow
def test_loss_applies_only_between_servers_and_no_route_leads_out():
    with closing(network_or_skip(2, None, 1.0)) as network, listening(network, 2) as server:
        network.connect(2, server.getsockname(), PATIENCE_S).close()
        with pytest.raises(TimeoutError):
            network.connect(1, server.getsockname(), 0.1)
        ip = [*network.prefix(1), shutil.which("ip", path=search_path())]
        routes = subprocess.check_output([*ip, "-4", "route", "show", "table", "all"], text=True)
        assert all("127." in line.partition(" dev ")[0] for line in routes.splitlines())


@pytest.mark.slow
def test_the_links_of_one_server_can_be_slowed():
    with closing(network_or_skip(3)) as network, listening(network, 2) as server:
        network.slow(1, 1e6)
        with pytest.raises(TimeoutError):
            network.connect(1, server.getsockname(), 0.1)
        network.connect(3, server.getsockname(), PATIENCE_S).close()


@pytest.mark.sampled
@pytest.mark.parametrize("has_user_namespace", [False, True])
def test_a_server_can_resolve_its_peers(monkeypatch, has_user_namespace):
    if has_user_namespace:
        monkeypatch.setattr("raftfast.harness.network._may_configure_networks", bool)
    code = "from socket import *; getaddrinfo('127.0.0.1', 1, AF_INET, flags=AI_ADDRCONFIG)"
    with closing(network_or_skip(2)) as network:
        subprocess.run([*network.prefix(1), sys.executable, "-Sc", code], check=True)


def test_root_keeps_its_access_to_the_files_of_other_users(tmp_path):
    with closing(network_or_skip(2)) as network:
        if os.geteuid() or not _may_configure_networks():
            pytest.skip("needs root")
        (home := tmp_path / "home").mkdir(0o700)
        os.chown(home, 12345, 12345)
        subprocess.run([*network.prefix(1), "ls", home], check=True)


@pytest.mark.slow
def test_servers_that_bypass_the_switch_are_rejected(tmp_path):
    network_or_skip(2).close()
    with pytest.raises(raftfast.RunError, match=r"no packet passed.*\{port\}"):
        raftfast.measure(write_system(tmp_path), latency_ms=5)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
def test_rejected_namespaces_matter_only_if_an_option_needs_them(tmp_path, monkeypatch):
    for name in ("unshare", "nsenter", "ip"):
        (tmp_path / name).write_text("#!/bin/sh\necho not permitted >&2; exit 1", "utf-8")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    system = write_system(tmp_path)
    for options in ({"loss": 0.01}, {"latency_ms": 1}, {"fault": "cut"}):
        with pytest.raises(raftfast.RunError, match=r"refused \(not permitted\); .*sysctl"):
            raftfast.measure(system, **options)
    (tmp_path / "unshare").write_text("#!/bin/sh\necho unrecognized option $1 >&2; exit 1", "utf-8")
    with pytest.raises(raftfast.RunError, match=r"need util-linux 2\.35"):
        raftfast.measure(system, fault="cut")
    assert len(raftfast.measure(system, trials=1, who="follower", for_ms=1)) == 1


@pytest.mark.slow
def test_sigkill_leaves_neither_the_switch_nor_a_server(tmp_path):
    def running():
        for path in Path("/proc").glob("[0-9]*/environ"):
            with suppress(OSError):
                yield f"TMPDIR={tmp_path}\0".encode() in path.read_bytes()

    network_or_skip(2).close()
    words = [*COMMAND, "measure", write_system(tmp_path), "--loss=1%", "-p", "habit=never", "-q"]
    with subprocess.Popen(words, env={**environment(), "TMPDIR": str(tmp_path)}) as process:
        try:
            assert soon(lambda: len(servers_of(tmp_path)) == 3 and sum(running()) >= 6)
        finally:
            process.send_signal(signal.SIGKILL)
    assert soon(lambda: not any(running()))


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("etcd", path=search_path()), reason="needs etcd")
def test_a_real_leader_that_is_cut_off_is_replaced(monkeypatch):
    network_or_skip(2).close()
    monkeypatch.setenv("ETCD_ELECTION_TIMEOUT", "1700")  # etcd refuses this beside its flag.
    (row,) = raftfast.measure("etcd", trials=1, fault="isolate", latency_ms=20).failovers
    assert row.new_leader not in (None, row.old_leader)
    assert row.terms >= 1
