"""The network between the servers of a real cluster: plain loopback, or the switch of switch.py."""

import json
import os
import random
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Iterable
from typing import Any

from raftfast.errors import RunError
from . import switch
from .processes import search_path

SERVERS_MAX = (2**16 - switch.FIRST_PORT) // switch.BLOCK - 1
_PORTS = range(20_000, 26_000)
"""These are below the ports of outgoing connections, which could take a stopped server's port."""
_SPACING = 10
"""The distance between a server's ports, because some systems also listen on the next port."""
_NEEDS = "latency, loss and cut links need"


class Loopback:
    """The machine's own loopback interface, which has no latency and cannot be cut."""

    def __init__(self) -> None:
        self._ports: dict[tuple[int, str], int] = {}
        self._locks: list[socket.socket] = []

    def port(self, number: int, name: str) -> int:
        """Return a server's port, which is chosen when it is first asked for."""
        if (number, name) not in self._ports:
            self._ports[number, name] = self._reserve()
        return self._ports[number, name]

    def prefix(self, number: int) -> list[str]:
        """Return the words that run a command in a server's network."""
        return []

    def connect(self, number: int, address: tuple[str, int], limit_s: float) -> socket.socket:
        """Open a TCP connection from within a server's network. Raises OSError."""
        return socket.create_connection(address, limit_s)

    def close(self) -> None:
        while self._locks:
            self._locks.pop().close()

    def _reserve(self) -> int:
        # Use the system's generator, because a test suite may seed `random` in all its workers.
        for port in random.SystemRandom().sample(_PORTS, 500):
            with socket.socket() as lock, socket.socket() as test:
                try:
                    # Binding a second port reserves the first for us while the server is down.
                    lock.bind(("127.0.0.1", port + len(_PORTS)))
                    test.bind(("127.0.0.1", port))
                except OSError:
                    continue
                self._locks.append(lock.dup())
                return port
        raise RunError(f"no port from {_PORTS[0]} to {_PORTS[-1]} is free; use fewer --clusters")


class SwitchedNetwork:
    """A replacement for `Loopback`, in which servers 1 to `size` have namespaces of their own.

    Raises RunError if the system does not allow namespaces.
    """

    def __init__(
        self, size: int, latency_ms: tuple[float, float] | None = None, loss: float = 0.0
    ) -> None:
        if not sys.platform.startswith("linux"):
            raise RunError(f"{_NEEDS} the network namespaces of Linux; use a virtual machine")
        unshare, self._nsenter, _ = map(_program, ("unshare", "nsenter", "ip"))
        # In a user namespace, root would lose its access to the files of other users.
        self._is_root = os.geteuid() == 0 and _may_configure_networks()
        flags = ["--net"] if self._is_root else ["--map-current-user", "--keep-caps"]
        self._names: dict[str, int] = {}
        self._lock = threading.Lock()
        self._control, child_socket = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with child_socket:
            self.process = subprocess.Popen(
                [
                    unshare,
                    *flags,
                    sys.executable,
                    "-I",
                    "-S",
                    switch.__file__,
                    json.dumps([size, latency_ms or (0, 0), loss]),
                ],
                stdin=child_socket.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                env={**os.environ, "PATH": search_path()},
                start_new_session=True,
            )
        try:
            self._namespaces = self._ask()[0]["namespaces"]
        except ConnectionError:
            self._control.close()
            reason = self.process.communicate()[1].decode(errors="replace").partition("\n")[0]
            if "--map-current-user" in reason:
                raise RunError(f"{_NEEDS} util-linux 2.35 or later, or root ({reason})") from None
            raise RunError(
                f"{_NEEDS} network namespaces, which this system refused ({reason}); on Ubuntu, "
                "run `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`, and start a "
                "container with --privileged"
            ) from None

    def port(self, number: int, name: str) -> int:
        index = self._names.setdefault(name, len(self._names))
        return switch.FIRST_PORT + switch.BLOCK * number + _SPACING * index

    def prefix(self, number: int) -> list[str]:
        proc_path = f"/proc/{self.process.pid}"
        user = [] if self._is_root else ["--preserve-credentials", f"--user={proc_path}/ns/user"]
        return [self._nsenter, *user, f"--net={proc_path}/fd/{self._namespaces[number - 1]}"]

    def open_socket(self, number: int) -> socket.socket:
        """Return a new TCP socket in a server's network."""
        return socket.socket(fileno=self._ask(socket=number)[1][0])

    def connect(self, number: int, address: tuple[str, int], limit_s: float) -> socket.socket:
        with self.open_socket(number) as link:
            link.settimeout(limit_s)
            link.connect(address)
            return link.dup()

    def cut(self, links: Iterable[tuple[int, int]]) -> None:
        """Drop the packets between these pairs of servers, and repair all other links."""
        self._ask(cut=list(links))

    def slow(self, number: int, latency_ms: float) -> None:
        """Give the links of one server their own latency, and all other links the usual latency."""
        self._ask(slow=(number, latency_ms))

    def packets(self) -> int:
        """Return the number of packets that the servers have sent to each other."""
        return int(self._ask()[0]["packets"])

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
        with self._lock:
            self._control.close()

    def _ask(self, **request: object) -> tuple[dict[str, Any], list[int]]:
        with self._lock:
            self._control.send(json.dumps(request).encode())
            text, descriptors, _, _ = socket.recv_fds(self._control, 2**16, 1)
        if not text:
            raise ConnectionError("the switch between the servers has ended")
        return json.loads(text), descriptors


def _may_configure_networks() -> bool:
    """Return whether no user namespace is needed. Root lacks that capability in most containers."""
    words = [_program("unshare"), "--net", _program("ip"), "link", "set", "lo", "up"]
    return subprocess.run(words, capture_output=True, check=False).returncode == 0


def _program(name: str) -> str:
    if path := shutil.which(name, path=search_path()):
        return path
    raise RunError(f"{_NEEDS} the program {name}; install the packages util-linux and iproute2")
