"""Measures the delay and the CPU time that the network of `raftfast measure` adds."""

import os
import socket
import statistics
import time
from contextlib import closing
from pathlib import Path

from raftfast.harness.cluster import RealCluster
from raftfast.harness.network import SwitchedNetwork
from raftfast.harness.processes import ProcessGroups
from raftfast.harness.system import System
from raftfast.readers.method import Method

MESSAGES, WATCHED_S = 100, 10


def extra_ms(latency_ms: float) -> float:
    """Return the median delay of a TCP message beyond the configured latency."""
    with closing(SwitchedNetwork(2, (latency_ms, latency_ms))) as network:
        server = network.open_socket(2)
        server.bind(address := ("127.0.0.1", network.port(2, "port")))
        server.listen()
        sender, receiver, times_ms = network.connect(1, address, 10), server.accept()[0], []
        for _ in range(MESSAGES):
            sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            began_s = time.monotonic()
            sender.send(b"x")
            receiver.recv(1)
            times_ms.append(1000 * (time.monotonic() - began_s))
            sender, receiver = receiver, sender
    return statistics.median(times_ms) - latency_ms


def cpu_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def core_fraction(servers: int) -> float:
    method = Method(servers=servers, latency_ms=(75, 75))
    with (
        closing(ProcessGroups()) as processes,
        closing(RealCluster(System.load("etcd", {}), method, processes, "etcd")) as cluster,
    ):
        cluster.boot(stagger_s=0.5)
        cluster.await_all()
        assert isinstance(cluster.network, SwitchedNetwork)
        before_s = cpu_s(cluster.network.process.pid)
        cluster.sleep(WATCHED_S)
        return (cpu_s(cluster.network.process.pid) - before_s) / WATCHED_S


if __name__ == "__main__":
    for latency in (0, 10, 75):
        print(f"latency {latency} ms: the median message is {extra_ms(latency):.2f} ms late")
    for size in (3, 5):
        print(f"{size} etcd servers: the switch takes {core_fraction(size):.1%} of a core")
