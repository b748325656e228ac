"""Starts programs in process groups that cannot outlive raftfast, and reserves ports for them."""

from __future__ import annotations

import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig
import tempfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from ..errors import RunError

Process = subprocess.Popen[bytes]

_LAUNCH = 'echo $$ >&0 && exec "$@" < /dev/null'
"""A process tells the guard its own id before it becomes the server. If raftfast reported the id,
raftfast could be killed between starting the process and reporting it."""

_PORTS = range(20_000, 26_000)
"""These are below the ports of outgoing connections, which could take a stopped server's port."""


class StoppedError(Exception):
    """Ends the thread of a cluster, because the measurement is over."""


def search_path() -> str:
    """Return PATH, followed by the folders in which pip and Debian install servers."""
    folders = [os.environ.get("PATH", os.defpath), sysconfig.get_path("scripts"), "/usr/sbin"]
    return os.pathsep.join(folders)


class ProcessGroups:
    """The programs of one measurement, and the temporary `folder` in which they run."""

    def __init__(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="raftfast-measure-"))
        self.is_closed = False
        self._lock = threading.Lock()
        program = str(Path(__file__).with_name("guard.py"))
        self._guard = subprocess.Popen(
            [sys.executable, "-I", "-S", program, str(self.folder)], bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            start_new_session=True,
        )  # fmt: skip

    def start(
        self, words: Sequence[str], folder: Path, environment: Mapping[str, str], output: int
    ) -> Process:
        """Start a program. The caller must pass the result to `end`."""
        own = {"TZ": "UTC", "NO_COLOR": "1", "PATH": search_path()}
        with self._lock:
            if self.is_closed:
                raise StoppedError
            return subprocess.Popen(
                ["/bin/sh", "-c", _LAUNCH, "sh", *words], cwd=folder, stdin=self._guard.stdin,
                stdout=output, stderr=output, env={**os.environ, **own, **environment},
                start_new_session=True,
            )  # fmt: skip

    def run(
        self, words: Sequence[str], folder: Path, environment: Mapping[str, str], limit_s: float
    ) -> tuple[bool, str]:
        """Run a command for at most `limit_s`. Return whether it succeeded, and its output."""
        with tempfile.TemporaryFile() as output:
            process = self.start(words, folder, environment, output.fileno())
            timer = threading.Timer(limit_s, send, (process, signal.SIGKILL))
            timer.daemon = True
            timer.start()
            if hasattr(os, "waitid"):  # This leaves the id reserved until `end` has used it.
                os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
            else:
                process.wait()
            timer.cancel()
            timer.join()
            self.end(process)
            output.seek(0)
            return process.returncode == 0, output.read(2**22).decode(errors="replace")

    def end(self, process: Process) -> None:
        """Kill a program and its children, even if they are frozen."""
        send(process, signal.SIGKILL)
        process.wait()
        self._tell_guard(-process.pid)

    def close(self) -> None:
        """Kill all programs, and delete the folder."""
        self._tell_guard(0)
        self._guard.communicate()
        shutil.rmtree(self.folder, ignore_errors=True)

    def _tell_guard(self, number: int) -> None:
        assert self._guard.stdin is not None
        with self._lock, suppress(BrokenPipeError):
            if not self.is_closed:
                self.is_closed = number == 0
                self._guard.stdin.write(b"%d\n" % number)


def send(process: Process, number: int) -> None:
    with suppress(ProcessLookupError, PermissionError):  # macOS refuses to signal a zombie.
        os.killpg(process.pid, number)


class Ports(dict[tuple[int, str], int]):
    """The ports of a cluster, by server and name. A port is chosen when it is first looked up."""

    def __init__(self) -> None:
        self._locks: list[socket.socket] = []

    def __missing__(self, key: tuple[int, str]) -> int:
        # Use the system's generator, because a test suite may seed `random` in all its workers.
        for port in random.SystemRandom().sample(_PORTS, 500):
            lock = socket.socket()
            try:
                # Holding a twin of the port keeps other measurements away while its server is down.
                lock.bind(("127.0.0.1", port + len(_PORTS)))
                with socket.socket() as test:
                    test.bind(("127.0.0.1", port))
            except OSError:
                lock.close()
                continue
            self._locks.append(lock)
            self[key] = port
            return port
        raise RunError(f"no port from {_PORTS[0]} to {_PORTS[-1]} is free; use fewer --clusters")

    def clear(self) -> None:
        super().clear()
        while self._locks:
            self._locks.pop().close()
