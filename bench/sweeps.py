"""Measures the CPU time of a point in each kind of sweep, and the share of the main process.

    python bench/sweeps.py --save

prints a table, and writes it into docs/background/performance.md. Each sweep is a whole command
with its report, but without the start of Python and the imports. The table has the medians.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.commits import build_commit
from bench.speed import BENCH, DOCUMENT
from bench.workloads import POINT_TRIALS, sweeps
from raftfast._util import toml

FIGURES = re.compile(r"(?<=<!-- by bench/sweeps.py -->\n).*?(?=<!-- end -->)", re.DOTALL)

_COMMAND = """
import multiprocessing, os, sys, time
import raftfast.cli.sweep, raftfast.output.reports.sweep, raftfast.sweeps.runner
from raftfast.__main__ import main
multiprocessing.set_start_method("fork")  # The time of a fork server's children would not count.
began = time.process_time()
code = main()
print(time.process_time() - began, sum(os.times()[2:4]))
sys.exit(code)
"""


class CpuTime(NamedTuple):
    main_s: float
    worker_s: float


def measure(spec: Path, package: Path) -> CpuTime:
    """Run a sweep file with the raftfast in the folder `package`."""
    variables = {**os.environ, "PYTHONPATH": str(package), "OPENBLAS_NUM_THREADS": "1"}
    command = [sys.executable, "-c", _COMMAND, "sweep", spec, "-q", "--jobs=1", "--out=results.db"]
    with tempfile.TemporaryDirectory() as folder:
        printed = subprocess.check_output(command, cwd=folder, env=variables)
    return CpuTime(*map(float, printed.split()[-2:]))


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--against", metavar="COMMIT", help="compare with an earlier commit")
    action.add_argument("--save", action="store_true", help="renew the table in the documents")
    parser.add_argument("--points", type=int, default=20_000, metavar="N")
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    options = parser.parse_args()
    if options.points < 100 or options.points % 50:
        parser.error("--points must be a multiple of 50, and at least 100")
    lines = [
        f"| {options.points:,} points of {POINT_TRIALS} trials | time per point | serial share |",
        "| --- | --: | --: |",
    ]
    print(*lines, sep="\n")
    with tempfile.TemporaryDirectory() as folder:
        spec, packages = Path(folder, "sweep.toml"), [BENCH.parent]
        if options.against:
            packages.append(build_commit(options.against, Path(folder)))
        for name, tables in sweeps(options.points).items():
            spec.write_text("\n".join(toml.pairs(tables)), encoding="utf-8")
            rounds = [[measure(spec, x) for x in packages] for _ in range(options.rounds)]
            labels = name, f"the same in {options.against}"
            for label, times in zip(labels, zip(*rounds, strict=True), strict=False):
                point_us = 1e6 * median(map(sum, times)) / options.points
                percent = 100 * median(time.main_s / sum(time) for time in times)
                lines.append(f"| {label} | {point_us:,.0f} us | {percent:.0f} % |")
                print(lines[-1], flush=True)
    if options.save:
        text = "\n".join([*lines, ""])
        DOCUMENT.write_text(FIGURES.sub(lambda _: text, DOCUMENT.read_text("utf-8")), "utf-8")


if __name__ == "__main__":
    main()
