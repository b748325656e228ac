"""A program that ends the servers of a measurement, even if raftfast itself is killed.

Each line of its input is the id of a session that has started, or the negated id of a session that
has ended. When the input closes, it kills the remaining sessions and deletes the folder that its
argument names. It imports nothing from raftfast, so that it starts at once.
"""

import contextlib
import os
import shutil
import signal
import sys
import time


def signal_session(session: int, number: int) -> None:
    """Signal every process group of a session. A wrapper such as `timeout` starts its own group."""
    with contextlib.suppress(OSError):  # On macOS, signalling a zombie fails.
        os.killpg(session, number)
    for name in os.listdir("/proc") if os.path.isdir("/proc") else ():
        with contextlib.suppress(OSError, ValueError):
            if os.getsid(int(name)) == session != (group := os.getpgid(int(name))):
                os.killpg(group, number)


def main(folder: str) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    sessions = set()
    for line in sys.stdin:
        session = int(line)
        if session == 0:  # A forked copy of raftfast may keep the input open.
            break
        if session > 0:
            sessions.add(session)
        else:
            sessions.discard(-session)
    for session in sessions:
        signal_session(session, signal.SIGKILL)
    for _ in range(20):  # A server that is being killed may still finish writing a file.
        shutil.rmtree(folder, ignore_errors=True)
        if not os.path.exists(folder):
            break
        time.sleep(0.05)


if __name__ == "__main__":
    main(sys.argv[1])
