"""Measures a sweep of 4,000 etcd points with stalls, with one worker and with two.

    python bench/many_stalls.py --save

takes about two minutes, prints a table, and writes it into bench/RESULTS.md.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

RESULTS = Path(__file__).with_name("RESULTS.md")
GENERATED_TABLE = re.compile(r"(?<=<!-- by bench/many_stalls.py -->\n).*?(?=<!-- end)", re.DOTALL)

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
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--save", action="store_true", help="update the table in the documents")
    options = parser.parse_args()
    lines = [
        "| workers | elapsed time | CPU time | memory of the largest process |",
        "| --: | --: | --: | --: |",
    ]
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
        lines.append(f"| {workers} | {elapsed_s:.0f} s | {cpu_s:.0f} s | {memory_mb:.0f} MB |")
    print(*lines, sep="\n")
    if options.save:
        text = "\n".join([*lines, ""])
        RESULTS.write_text(GENERATED_TABLE.sub(lambda _: text, RESULTS.read_text("utf-8")), "utf-8")


if __name__ == "__main__":
    main()
