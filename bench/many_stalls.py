"""Measures a sweep of 4,000 etcd points with stalls, with one worker and with two.

    python bench/many_stalls.py

takes a few minutes, and prints the rows for the table in docs/background/performance.md.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time

SWEEP = [
    *("sweep", "etcd", "-n", "1000", "-q"),
    *("-P", "election-timeout=500..2950:50"),
    *("-L", "heartbeat-interval=25,50,75,100"),
    *("-L", "latency=1,2,5,10,15,20,25,30,40,50"),
    *("-L", "nodes=3,5"),
    *("--stalls", "1/day", "--stall-ms", "{lognormal=[400,0.8]}"),
]


def main() -> None:
    """Run the command line."""
    print("| workers | elapsed time | CPU time | memory of the largest process |")
    print("| --: | --: | --: | --: |")
    for workers in (1, 2):
        with tempfile.TemporaryDirectory() as folder:
            command = [sys.executable, "-m", "raftfast", *SWEEP, f"--jobs={workers}", "-o", "s.db"]
            began = time.monotonic()
            process = subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL)
            _, status, usage = os.wait4(process.pid, 0)
            elapsed_s = time.monotonic() - began
        if status:
            sys.exit("the sweep failed")
        cpu_s = usage.ru_utime + usage.ru_stime
        memory_mb = usage.ru_maxrss / (1e6 if sys.platform == "darwin" else 1e3)
        print(f"| {workers} | {elapsed_s:.0f} s | {cpu_s:.0f} s | {memory_mb:.0f} MB |", flush=True)


if __name__ == "__main__":
    main()
