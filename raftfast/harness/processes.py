"""Starts programs in process groups that cannot outlive raftfast."""

import os
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from .guard import signal_session

Process = subprocess.Popen[bytes]

_LAUNCH = 'echo $$ >&0 && exec "$@" < /dev/null'
"""A process tells the guard its own id before it becomes the server. If raftfast reported the id,
raftfast could be killed between starting the process and reporting it."""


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
        self._lock = threading.Condition()
        self._starting = 0
        program = str(Path(__file__).with_name("guard.py"))
        self._guard = subprocess.Popen(
            [sys.executable, "-I", "-S", program, str(self.folder)],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    def start(
        self, words: Sequence[str], folder: Path, environment: Mapping[str, str], output: int
    ) -> Process:
        """Start a program. The caller must pass the result to `end`."""
        with self._lock:
            if self.is_closed:
                raise StoppedError
            self._starting += 1
        try:  # On a busy machine, holding the lock here would make all clusters wait in line.
            return subprocess.Popen(
                ["/bin/sh", "-c", _LAUNCH, "sh", *words],
                cwd=folder,
                stdin=self._guard.stdin,
                stdout=output,
                stderr=output,
                env=environment,
                start_new_session=True,
            )
        finally:
            with self._lock:
                self._starting -= 1
                self._lock.notify_all()

    def run(
        self, words: Sequence[str], folder: Path, environment: Mapping[str, str], limit_s: float
    ) -> tuple[bool, str]:
        """Run a command for at most `limit_s`. Return whether it succeeded, and its output."""
        command = RunningCommand(self, words, folder, environment)
        timer = threading.Timer(limit_s, command.kill)
        timer.daemon = True
        timer.start()
        result = command.result()
        timer.cancel()
        return result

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
                self._lock.wait_for(lambda: not (self.is_closed and self._starting))
                self._guard.stdin.write(b"%d\n" % number)


class RunningCommand:
    """A command that has just started. One thread must call `result`, and any thread may `kill`."""

    def __init__(
        self,
        processes: ProcessGroups,
        words: Sequence[str],
        folder: Path,
        environment: Mapping[str, str],
    ) -> None:
        self._processes = processes
        self._lock = threading.Lock()
        with ExitStack() as files:
            self._output = files.enter_context(tempfile.TemporaryFile())
            self._process = processes.start(words, folder, environment, self._output.fileno())
            files.pop_all()
        self.began_s = self.ended_s = time.monotonic()

    def result(self) -> tuple[bool, str]:
        """Wait for the command, and set `ended_s`. Return whether it succeeded, and its output."""
        with self._output as output:
            # Unlike `wait`, this leaves the id reserved until `end` has used it.
            os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOWAIT)
            self.ended_s = time.monotonic()
            with self._lock:
                self._processes.end(self._process)
            output.seek(0)
            return self._process.returncode == 0, output.read(2**22).decode(errors="replace")

    def kill(self) -> None:
        with self._lock:
            if self._process.returncode is None:
                send(self._process, signal.SIGKILL)


def send(process: Process, number: int) -> None:
    signal_session(process.pid, number)
