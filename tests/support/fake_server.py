"""A server with a known failover time, for the tests of `raftfast measure`. It needs Linux.

    fake_server.py ID DELAY_MS [HABIT]

It has no network. The servers of a cluster share a file with the process id of their leader. If the
leader has been dead or stopped for DELAY_MS, the first server to notice takes its place.
While a leader accepts writes, the path "writable" exists in its folder.
"""

# ruff: noqa: T201
import fcntl
import os
import sys
import time

number, delay_s, habit = sys.argv[1], float(sys.argv[2]) / 1000, [*sys.argv, ""][3]


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
            return file.read().rpartition(") ")[2][0] not in "TZX"
    except OSError:
        return False


def say(text):
    with open("role", "w", encoding="utf-8") as file:
        file.write(text)
    print(f"{time.time():.6f} \x1b[32m{text}\x1b[0m")  # Nothing flushes this line.


if habit == "exits":
    sys.exit("cannot open the port")
if habit == "forks" and not os.fork():
    time.sleep(1e4)
shared = os.open("../leader", os.O_RDWR | os.O_CREAT)
known, missing_s, writable_s = None, None, None
write_delay_s = {"late": 2, "readonly": 1e9}.get(habit, 0)
if os.path.lexists("writable"):
    os.remove("writable")
while True:
    leader = int(os.pread(shared, 20, 0) or 0)
    if habit == "floods":
        print(f"{'chatter ' * 20}\n" * 200, end="x" * 5000 + "\n")
    if leader and is_running(leader):
        missing_s = None
        if leader not in (known, os.getpid()):
            say(f"server {number} follows the leader")
    elif missing_s is None or leader != known:
        missing_s = time.monotonic()
    elif time.monotonic() - missing_s >= delay_s and habit != ("once" if leader else "never"):
        fcntl.flock(shared, fcntl.LOCK_EX)
        if int(os.pread(shared, 20, 0) or 0) == leader:
            if leader and habit == "crashes":
                os._exit(7)
            say(f"server {number} became leader in term 1")
            os.pwrite(shared, b"%20d" % os.getpid(), 0)
            writable_s = time.monotonic() + (write_delay_s if leader else 0)
        fcntl.flock(shared, fcntl.LOCK_UN)
    if writable_s and time.monotonic() >= writable_s:
        # A link to this process breaks when it ends. A file would let a restarted server accept
        # writes until it has removed the file.
        if not os.path.lexists("writable"):
            os.symlink(f"/proc/{os.getpid()}", "writable")
        writable_s = None
    known = leader
    time.sleep(0.005)
