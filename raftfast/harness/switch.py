"""A program that gives each server a network namespace, and carries the packets between them.

Every server keeps the address 127.0.0.1, and owns a block of ports, from which its outgoing
connections also take their ports. A packet for another server's block leaves through a veth device,
where this program reads it. The namespaces have no other route, and end with their last process.

The program runs as root or in a new user namespace, and imports nothing from raftfast. Its input is
a socket, on which each JSON request gets one response. It ends when that socket closes.
"""

import contextlib
import ctypes
import heapq
import json
import os
import random
import select
import socket
import struct
import subprocess
import sys
import time

FIRST_PORT = 10_000
BLOCK = 2_000
LISTENING = 300
_CLONE_NEWNET = 0x40000000
_SOL_PACKET = 263
_PACKET_VNET_HDR = 15
_SO_TIMESTAMPNS = 35
_ETH_P_IP = 0x0800
_IP = 10 + 14
"""The IP header follows the offload header, which carries unfinished checksums, and Ethernet's."""
_SETUP = """link set lo up
address add 127.0.0.2/8 dev lo
link add name wire type veth peer name plug
link set wire address 02:00:00:00:00:01 arp off mtu 65535 up
link set plug arp off mtu 65535 up
route add 127.0.0.0/8 dev wire src 127.0.0.1 table 100
rule add pref 1 iif lo dport {low}-{high} lookup local
rule add pref 2 iif lo dport {first}-{last} lookup 100
rule add pref 3 lookup local
rule del pref 0
"""
"""Without a second address, getaddrinfo with AI_ADDRCONFIG would conclude that there is no IPv4."""


def _call(name: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(f"{name}: {os.strerror(ctypes.get_errno())}")


def _make_host(number: int, size: int) -> tuple[int, socket.socket]:
    """Enter a new network namespace. Return its descriptor, and the socket for its packets."""
    _call("unshare", _CLONE_NEWNET)
    low = FIRST_PORT + BLOCK * number
    high = low + BLOCK - 1
    last = FIRST_PORT + BLOCK * (size + 1) - 1
    sysctls = {
        "conf/all/route_localnet": 1,
        "conf/all/accept_local": 1,
        "conf/all/rp_filter": 0,
        "conf/default/rp_filter": 0,
        "ip_local_port_range": f"{low + LISTENING} {high}",
        "tcp_tw_reuse": 1,
    }
    for name, value in sysctls.items():
        with open(f"/proc/sys/net/ipv4/{name}", "w", encoding="ascii") as file:
            file.write(str(value))
    script = _SETUP.format(low=low, high=high, first=FIRST_PORT + BLOCK, last=last)
    subprocess.run(["ip", "-batch", "-"], input=script.encode(), check=True)
    plug = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    plug.setsockopt(_SOL_PACKET, _PACKET_VNET_HDR, 1)
    plug.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)
    plug.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2**22)
    plug.bind(("plug", _ETH_P_IP))
    return os.open("/proc/self/ns/net", os.O_RDONLY), plug


class PacketSwitch:
    def __init__(self, size: int, latency_ms: tuple[float, float], loss: float) -> None:
        self.latency_ms = latency_ms
        self.loss = loss
        self.hosts = {number: _make_host(number, size) for number in range(1, size + 1)}
        self.cut: set[frozenset[int]] = set()
        self.slow_server = 0
        self.slow_ms = 0.0
        self.in_flight: list[tuple[float, int, int, bytes]] = []
        self.last_due_s: dict[tuple[int, int], float] = {}
        self.packets = 0

    def serve(self, control: socket.socket) -> None:
        senders = {plug: number for number, (_, plug) in self.hosts.items()}
        while True:
            wait_s = max(0.0, self.in_flight[0][0] - time.monotonic()) if self.in_flight else None
            # Unlike poll and epoll, select does not round the wait up to a millisecond.
            for ready in select.select([control, *senders], [], [], wait_s)[0]:
                if ready is not control:
                    self._receive(senders[ready], ready)
                elif request := control.recv(2**16):
                    self._respond(control, request)
                else:
                    return
            while self.in_flight and self.in_flight[0][0] <= time.monotonic():
                _, _, receiver, frame = heapq.heappop(self.in_flight)
                with contextlib.suppress(OSError):  # A full queue loses the packet.
                    self.hosts[receiver][1].send(frame)

    def _receive(self, sender: int, plug: socket.socket) -> None:
        frame, ancillary, _, _ = plug.recvmsg(2**17, 64)
        if frame[_IP + 9] not in (socket.IPPROTO_TCP, socket.IPPROTO_UDP):
            return
        (port,) = struct.unpack_from("!H", frame, _IP + 4 * (frame[_IP] & 15) + 2)
        link = sender, (port - FIRST_PORT) // BLOCK
        self.packets += 1
        if link[1] not in self.hosts or set(link) in self.cut or random.random() < self.loss:
            return
        # The delay counts from the kernel's timestamp, so a late read adds nothing.
        seconds, nanoseconds = struct.unpack("ll", ancillary[0][2])
        sent_s = time.monotonic() - max(0.0, time.time() - seconds - nanoseconds / 1e9)
        delay_ms = self.slow_ms if self.slow_server in link else random.uniform(*self.latency_ms)
        due_s = sent_s + delay_ms / 1000
        # Keep the packets of a link in order, because TCP treats reordering as loss.
        due_s = self.last_due_s[link] = max(due_s, self.last_due_s.get(link, 0.0))
        heapq.heappush(self.in_flight, (due_s, self.packets, link[1], frame))

    def _respond(self, control: socket.socket, text: bytes) -> None:
        request = json.loads(text)
        opened = []
        if "cut" in request:
            self.cut = {frozenset(link) for link in request["cut"]}
        if "slow" in request:
            self.slow_server, self.slow_ms = request["slow"]
        if "socket" in request:
            _call("setns", self.hosts[request["socket"]][0], _CLONE_NEWNET)
            opened.append(socket.socket())
        namespaces = [namespace for namespace, _ in self.hosts.values()]
        state = {"packets": self.packets, "namespaces": namespaces}
        descriptors = [opened_socket.fileno() for opened_socket in opened]
        socket.send_fds(control, [json.dumps(state).encode()], descriptors)


if __name__ == "__main__":
    try:
        PacketSwitch(*json.loads(sys.argv[1])).serve(socket.socket(fileno=0))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
