"""Measures the CPU time per point in each kind of sweep, and the main process's fraction of it.

    python bench/sweeps.py --save

prints a table, and writes it into bench/RESULTS.md. Each sweep is a whole command
with its report, but without the start of Python and the imports. The table has the medians.
"""

import argparse
import re
import sys
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from bench.calls import SWEEP, program, time_of_sweep
from bench.gate import Gate
from bench.speed import RESULTS
from bench.workloads import POINT_TRIALS, sweeps

GENERATED_TABLE = re.compile(r"(?<=<!-- by bench/sweeps.py -->\n).*?(?=<!-- end -->)", re.DOTALL)


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--against", metavar="COMMIT", help="compare with an earlier commit")
    action.add_argument("--save", action="store_true", help="update the table in the documents")
    parser.add_argument("--points", type=int, default=20_000, metavar="N")
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    options = parser.parse_args()
    if options.points < 100 or options.points % 50:
        parser.error("--points must be a multiple of 50, and at least 100")
    size = f"{options.points:,} points of {POINT_TRIALS} trials"
    lines = [
        f"| {size} | time per point | serial fraction |",
        "| --- | --: | --: |",
    ]
    # With one worker, the main process would also measure the running clusters.
    command = [argument.replace("--jobs=1", "--jobs=2") for argument in SWEEP]
    kinds = {}
    for name, tables in sweeps(options.points).items():
        kinds[name] = program(command, tables, time_of_sweep)
    gate = Gate(options.against)
    gate.measure_apart(kinds, options.rounds)
    for name in kinds:
        labels = {gate.new: f"{name} ({gate.row(name).verdict})" if gate.old else name}
        if gate.old and name in gate.old.runs:
            labels[gate.old] = f"the same in {options.against}"
        for version, label in labels.items():
            point_us = 1e6 * version.median_s(name) / options.points
            percent = 100 * median(run.main_s / run.total_s for run in version.runs[name])
            lines.append(f"| {label} | {point_us:,.0f} us | {percent:.0f} % |")
    print(*lines, sep="\n")
    if options.save:
        text = "\n".join([*lines, ""])
        RESULTS.write_text(GENERATED_TABLE.sub(lambda _: text, RESULTS.read_text("utf-8")), "utf-8")


if __name__ == "__main__":
    main()
