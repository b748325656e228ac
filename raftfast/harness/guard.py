"""A program that ends the servers of a measurement, even if raftfast itself is killed.

Each line of its input is the id of a process group that has started, or the negated id of a group
that has ended. When the input closes, it kills the remaining groups and deletes the folder that its
argument names. It imports nothing from raftfast, so that it starts at once.
"""

import contextlib
import os
import shutil
import signal
import sys
import time


def main(folder: str) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    groups = set()
    for line in sys.stdin:
        group = int(line)
        if group == 0:  # A forked copy of raftfast may keep the input open.
            break
        if group > 0:
            groups.add(group)
        else:
            groups.discard(-group)
    for group in groups:
        with contextlib.suppress(OSError):
            os.killpg(group, signal.SIGKILL)
    for _ in range(20):  # A server that is being killed may still finish writing a file.
        shutil.rmtree(folder, ignore_errors=True)
        if not os.path.exists(folder):
            break
        time.sleep(0.05)


if __name__ == "__main__":
    main(sys.argv[1])
